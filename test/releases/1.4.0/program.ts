// Written for release 1.4.0. Never adapt it to a later one.
import assert from 'node:assert/strict';
import { copyOf, createPublisher, deadLettersOf, defineConfig, defineKind, InvalidMessageError, sendIn, Type } from 'order-ingestion';
import type { CompletePublisher, JobContext, SendInOptions, Source, SqlClient, StoreDeadContext, StoreManyContext } from 'order-ingestion';
import { type TestSystem, tryKind } from 'order-ingestion/testing';

const data = Type.Object({ page: Type.Integer() });
const digest = defineKind({
  name: 'digest',
  data,
  schedule: { cron: '0 3 * * *', timeZone: 'Europe/Lisbon', data: { page: 1 } },
  handle: ({ page }, { scheduledAt = new Date(0) }) => scheduledAt.getTime() + page,
});
const index = defineKind({
  name: 'index',
  data,
  debounce: { key: ({ page }) => (page > 0 ? page : null), wait: '5s', maxWait: '1m' },
  priority: ({ page }) => page,
  storeMany: async (entries, { client }: StoreManyContext) => {
    await client.query('select $1::integer', [entries.length]);
  },
});
const finish = ({ progress }: Pick<JobContext, 'progress'>) => progress(1);
const describe = ({ error }: Pick<StoreDeadContext, 'error'>): string => `${error.kind}: ${error.message}`;
const report = defineKind({
  name: 'report',
  data,
  timeout: '2h',
  lane: { concurrency: 2 },
  handle({ page }, context) {
    finish(context);
    return page * 2;
  },
  storeDead: async ({ page }, context) => {
    await context.client.query('select $1::text', [describe(context)]);
    context.send(index, { page });
  },
});
assert.equal((await tryKind(report, { page: 2 })).result?.toFixed(), '4');

const source: Source = { tables: { 'public.*': { kind: copyOf({ create: true }), deletes: 'keep' } }, newSecrets: 'wait' };
const config = defineConfig({
  kinds: [digest, index, report, deadLettersOf('jobs.dlq', { hide: ['password'] })],
  sources: { app: source },
});
assert.ok(config.kinds.has('digest'));

const options: SendInOptions = { key: 'home', delay: '1h' };
export const sendOne = (client: SqlClient): Promise<string> => sendIn(client, index, { page: 1 }, options);
export const sendAll = (client: SqlClient): Promise<string[]> =>
  sendIn(client, index, [{ page: 1 }, { page: 2 }], { key: ({ page }) => `${page}`, at: new Date() });
const unused: SqlClient = { query: async () => assert.fail('invalid data has reached the database') };
await assert.rejects(sendIn(unused, index, { page: 0.5 }), InvalidMessageError);

export const connect = (url: string): CompletePublisher => createPublisher(url);
export const withoutKey = (publisher: CompletePublisher): Promise<string> => publisher.send(index, { page: 1 });
export const runDigest = (system: TestSystem) => system.runSchedule(digest);
export const sendMany = (publisher: CompletePublisher): Promise<string[]> =>
  publisher.sendMany(index, [{ data: { page: 1 }, key: 'home' }]);

interface Reminders {
  cancel(kind: string, options: { key: string }): Promise<string>;
  sendMany(kind: string, messages: { data: object }[]): Promise<string[]>;
}
export const remindersAt = (url: string): Reminders => createPublisher(url);
export const logging = (real: CompletePublisher): CompletePublisher => ({ ...real, cancel: (kind, { key }) => real.cancel(kind, { key }) });
export class Double implements CompletePublisher {
  send = async () => 'id';
  sendMany = async () => ['id'];
  runNow = async () => 'due' as const;
  async cancel(_kind: string) {
    return 'unknown' as const;
  }
  async close() {}
}

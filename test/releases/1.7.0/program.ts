// Written for release 1.7.0. Never adapt it to a later one.
import assert from 'node:assert/strict';
import type { Server } from 'node:http';
import { deadLettersOf, defineConfig, deskHandler, previewImport } from 'order-ingestion';
import type { DeadLettersOptions, DeskHandler, DeskHandlerOptions, ImportOptions } from 'order-ingestion';
import { defineKind, findSchedules, outcome, scheduleIn, Type, unscheduleIn } from 'order-ingestion/client';
import type { FindSchedulesOptions, FoundSchedule, ScheduleInOptions, SchedulesPage } from 'order-ingestion/client';
import type { SqlClient } from 'order-ingestion/client';
import { tryKind } from 'order-ingestion/testing';

const sync = defineKind({
  name: 'sync',
  data: Type.Object({ mailbox: Type.String(), isPaid: Type.Boolean() }),
  retries: { attempts: ({ isPaid }) => (isPaid ? 5 : 1) },
  keep: { dead: '30d', data: '7d' },
  handle() {
    throw new Error('the mailbox is locked');
  },
});
assert.equal((await tryKind(sync, { mailbox: 'ana', isPaid: true })).state, 'retrying');
assert.equal((await tryKind(sync, { mailbox: 'ben', isPaid: false })).state, 'dead');

const everyQueue: DeadLettersOptions = {
  patterns: ['*.dlq'],
  retries: { attempts: 4, delays: ['10s', '1m', '10m'] },
  keep: { dead: '90d' },
};
const letters = deadLettersOf('dead-letters', everyQueue);
assert.equal(letters.name, 'dead-letters');
assert.throws(() => deadLettersOf('dead-letters', { patterns: [] }), TypeError);
const config = defineConfig({ kinds: [sync, letters], keep: { stored: '30d', dead: '180d' } });

export async function hazardsOf(queue: string): Promise<string[]> {
  const options: ImportOptions = { queue, kind: letters.name, as: 'dead', readQuorum: true };
  return (await previewImport(process.env, config, options)).hazards ?? [];
}

export async function mount(server: Server): Promise<() => Promise<void>> {
  const options: DeskHandlerOptions = {
    prefix: '/ops',
    config,
    authorize: ({ headers }) => (headers.cookie === 'admin' ? { name: 'ana', role: 'operator' } : undefined),
  };
  const desk: DeskHandler = await deskHandler(options);
  desk.attach(server.on('request', desk));
  return () => desk.stop();
}

export async function subscribe(transaction: SqlClient, mailbox: string): Promise<void> {
  const weekly: ScheduleInOptions = { key: mailbox, cron: '0 9 * * 1', timeZone: 'Europe/Lisbon' };
  await scheduleIn(transaction, sync, { mailbox, isPaid: true }, weekly);
}
export const unsubscribe = (client: SqlClient, key: string): Promise<boolean> => unscheduleIn(client, sync, { key });

export function list(client: SqlClient, after: string | null): Promise<SchedulesPage<{ mailbox: string }>> {
  const options: FindSchedulesOptions<typeof sync> = { kind: sync, after, limit: 10, withData: true };
  return findSchedules(client, options);
}
export async function lastMailbox(client: SqlClient, { lastId }: FoundSchedule): Promise<string | undefined> {
  if (lastId === null) return undefined;
  return (await outcome(client, { kind: sync, id: lastId }, { withData: true })).data?.mailbox;
}

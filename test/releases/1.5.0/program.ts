// Written for release 1.5.0. Never adapt it to a later one.
import assert from 'node:assert/strict';
import { defineConfig, startConsumer } from 'order-ingestion';
import { cancelIn, defineKind, Ended, findMessages, outcome, sleepFor, Type, waitFor } from 'order-ingestion/client';
import type { Around, AroundJob, AwaitedMessage, CancelInResult, JobState, MessageOutcome, OutcomeOptions } from 'order-ingestion/client';
import type { ResultOfKind, ServicesContext, SqlClient, WaitOptions, WaitResult } from 'order-ingestion/client';
import { type OpenTestWait, type TestSystem, type TestWaitEnd, tryKind, untilWaiting } from 'order-ingestion/testing';

declare module 'order-ingestion/client' {
  interface Services {
    directory: { add(email: string): number };
  }
}

const approval = defineKind({ name: 'approval', data: Type.Object({ by: Type.String() }), handle: ({ by }) => by });
const contact = defineKind({
  name: 'contact',
  data: Type.Object({ email: Type.String() }),
  keep: { data: false, result: '7d' },
  handle: ({ email }, { services }) => ({ number: services.directory.add(email) }),
});
const approvalOf = (key: string): AwaitedMessage => ({ kind: approval, key });
const lenient: WaitOptions = { timeout: '1d', onDead: 'pass' };
const upload = defineKind({
  name: 'upload',
  data: Type.Object({ id: Type.String(), emails: Type.Array(Type.String()) }),
  steps: {
    review: ({ id }) => waitFor([approvalOf(id)], { timeout: '3d' }),
    rest: (_, { results }) => (results.review.timedOut ? new Ended({ numbers: [] }) : sleepFor('1h')),
    split: ({ emails }, { send }) => waitFor(emails.map((email) => send(contact, { email })), lenient),
    finish(_, { results }) {
      const { outcomes } = results.split as WaitResult<ResultOfKind<typeof contact>>;
      return { numbers: outcomes.map(({ state, result }) => result?.number.toFixed() ?? state) };
    },
  },
});

const hooks: AroundJob['hook'][] = [];
const around: Around = async (job, next) => {
  hooks.push(job.hook);
  await next();
};
const services = { directory: { add: (email: string) => email.length } };
const config = defineConfig({
  broker: false,
  kinds: [approval, contact, upload],
  keep: { data: '7d', result: '7d' },
  around,
  async services({ onStop }: ServicesContext) {
    onStop(() => hooks.splice(0));
    return services;
  },
});
assert.deepEqual((await tryKind(contact, { email: 'a@b.c' }, { services, around: config.around })).result, { number: 5 });
assert.deepEqual(hooks, ['handle']);

const data = { id: 'march', emails: ['a@b.c', 'nobody'] };
const open = await tryKind(upload, data);
assert.deepEqual([open.state, open.waits?.[0]?.messages[0]?.key], ['postponed', 'march']);
assert.deepEqual((await tryKind(upload, data, { waits: { review: 'timeout' } })).result, { numbers: [] });
const split: TestWaitEnd = [{ result: { number: 5 } }, { state: 'dead' }];
assert.deepEqual((await tryKind(upload, data, { waits: { review: [{}], split } })).result, { numbers: ['5', 'dead'] });

const patient: OutcomeOptions = { wait: '10s' };
export const numberOf = async (client: SqlClient, key: string): Promise<number | undefined> =>
  (await outcome(client, { kind: contact, key }, patient)).result?.number;
export const stateOf = async (client: SqlClient, id: string): Promise<JobState | 'unknown'> => (await outcome(client, id)).state;
export const cancel = (client: SqlClient, key: string): Promise<CancelInResult> => cancelIn(client, { kind: upload, key });
export async function secondPage(client: SqlClient): Promise<readonly MessageOutcome[]> {
  const { next } = await findMessages(client, { kind: contact, state: 'retrying', group: 'acme', limit: 20 });
  return next ? (await findMessages(client, { after: next })).messages : [];
}
export const start = () => startConsumer(config, { services, settings: { DESTINATION_CONNECTIONS: 8 } });
export const untilReview = (system: TestSystem, id: string): Promise<OpenTestWait> => untilWaiting(system, id, 'review');

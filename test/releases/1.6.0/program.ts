// Written for release 1.6.0. Never adapt it to a later one.
import assert from 'node:assert/strict';
import { consumeUntilIdle, defineConfig, startConsumer, startWeb } from 'order-ingestion';
import type { DatabaseOptions, DatabasePassword, IdleOptions, IdleResult } from 'order-ingestion';
import { cancelIn, countMessages, defineKind, findMessages, outcome, sendIn, Type } from 'order-ingestion/client';
import type { CountMessagesOptions, DataOfKind, MessageCounts, MessagesPageWithData } from 'order-ingestion/client';
import type { ResultOfKind, RetryOptions, SendInArrayOptions, SqlClient } from 'order-ingestion/client';
import { sentIn, type SentJob, type TestOutcome, tryKind } from 'order-ingestion/testing';

interface Rotation {
  tenant: string;
  isUrgent?: boolean;
}

const retries: RetryOptions = { attempts: 3, backoff: { first: '10s', max: '1h' } };
const lastAttempts: boolean[] = [];
const rotate = defineKind({
  name: 'rotate',
  data: Type.Unsafe<Rotation>({ type: 'object', properties: { tenant: { type: 'string' } }, required: ['tenant'] }),
  unique: ({ tenant }) => tenant,
  retries,
  handle({ tenant }, { isLastAttempt }) {
    lastAttempts.push(isLastAttempt === true);
    if (!isLastAttempt) throw new Error('the vault is sealed');
    return tenant.toUpperCase();
  },
});
const booking = defineKind({
  name: 'booking',
  data: Type.Object({ seat: Type.String(), pin: Type.Integer() }),
  hide: ['pin'],
  keep: { data: '7d', result: '7d' },
  steps: { reserve: ({ seat }) => seat, pay: ({ seat }) => ({ seat, cents: 1250 }) },
  formerSteps: { charge: 'pay', survey: null },
});

assert.equal((await tryKind(rotate, { tenant: 'acme' }, { attempt: 2 })).state, 'retrying');
assert.equal((await tryKind(rotate, { tenant: 'acme' }, { attempt: 3 })).result, 'ACME');
assert.deepEqual(lastAttempts, [false, true]);
assert.deepEqual((await tryKind(booking, { seat: '4A', pin: 4711 })).result, { seat: '4A', cents: 1250 });

const databasePassword: DatabasePassword = async () => 'a token';
const database: DatabaseOptions = { databaseUrl: 'postgres://app@db.example/app', databasePassword };
const config = defineConfig({ broker: false, kinds: [rotate, booking], ...database });
assert.equal(await config.databasePassword?.(), 'a token');

export const start = () => startConsumer([rotate, booking], { ...database, settings: { BREAKPOINTS: 'off' } });
export const loginUrl = async (): Promise<string> => (await startWeb([rotate, booking], database)).loginUrl;
export function drain(signal: AbortSignal): Promise<IdleResult> {
  const options: IdleOptions = { maxTime: '50s', signal };
  return consumeUntilIdle(config, options);
}

const staggered: SendInArrayOptions<Rotation> = { delay: ({ isUrgent }) => (isUrgent ? undefined : '1h') };
export async function rotateAll(transaction: SqlClient, rotations: Rotation[]): Promise<SentJob[]> {
  await sendIn(transaction, rotate, rotations, staggered);
  return sentIn(transaction);
}
export const replacementOf = async (client: SqlClient, key: string) =>
  (await outcome(client, { kind: rotate, key, system: 'billing' })).replacedBy;
export const cancel = (client: SqlClient, key: string) => cancelIn(client, { kind: rotate, key, system: 'billing' });
export const replaced: TestOutcome['state'] = 'replaced';

const bookings: CountMessagesOptions = { kind: booking };
export const count = (client: SqlClient): Promise<MessageCounts> => countMessages(client, bookings);
type Bookings = MessagesPageWithData<ResultOfKind<typeof booking>, DataOfKind<typeof booking>>;
export const list = (client: SqlClient): Promise<Bookings> => findMessages(client, { kind: booking, withData: true });
export const hiddenPin: DataOfKind<typeof booking>['pin'] = '[hidden]';

import { randomUUID } from 'node:crypto';
import pg from 'pg';
import { pino } from 'pino';
import { beforeEach, expect, onTestFinished } from 'vitest';
import { rowsOf } from '../../db/pool.ts';
import { InvalidMessageError } from '../../messages/failure.ts';
import { sendingOf } from '../../messages/follow-ups.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import { type Attempt, type Message, newMessage } from '../../messages/message.ts';
import { retryPolicyOf } from '../../messages/retries.ts';
import type { StoreClient } from '../../messages/store.ts';
import type { Logger } from '../../runtime/logger.ts';
import { openEndput } from '../../test/harness/databases.ts';
import { createHandlers } from './handlers.ts';
import { createOutageHold } from '../outage/hold.ts';
import { createDecide } from './outcome.ts';
import { settleAttempts } from './settle.ts';
import { openStores } from './stores.ts';

const never = new AbortController().signal;

export interface LaneOptions {
  timeout?: number;
  cutOff?: AbortSignal;
  logger?: Logger;
}

/** Opens a destination with tables for `store` to write to, and resets them before each test. */
export async function openStoreTables() {
  const { url, pool } = await openEndput();
  await pool.query(`
    create table effects (n int not null, note text, transaction text default pg_current_xact_id());
    create table accounts (id int primary key, balance int not null default 0);
    create table transfers (account int references accounts deferrable initially deferred)`);
  beforeEach(() =>
    pool.query('truncate effects, accounts, transfers; insert into accounts select generate_series(0, 9)'),
  );

  /** Returns a function that handles and settles messages like a consumer's lane, and resolves with their outcomes. */
  function openLaneOf(kinds: Kinds, given: LaneOptions = {}) {
    const { timeout = 600_000, cutOff = never, logger = pino({ level: 'silent' }) } = given;
    const decide = createDecide(kinds, () => retryPolicyOf(5, '10s'));
    const hold = createOutageHold({ limit: 600_000, cutOff, logger, onOutage: () => undefined });
    const options = { pool, hold, decide, logger, timeout, cutOff };
    const stores = openStores(url, 'test', { ...options, sending: sendingOf(kinds), concurrency: Infinity });
    onTestFinished(stores.close);
    const openSession = () => expect.unreachable('these handlers send no queries');
    const isAnswering = () => Promise.resolve(true);
    const run = createHandlers({ kinds, decide, logger, timeout: 600_000, cutOff: never, openSession, isAnswering });
    return async (messages: Message[]) => {
      const attempts = messages.map((message) => run({ ...message }) as Attempt);
      const settled = await settleAttempts(attempts, { pool, hold, decide, stores });
      return messages.map(({ messageId }) => settled.find(({ message }) => message.messageId === messageId)?.outcome);
    };
  }

  const column = async (text: string) => (await rowsOf<{ value: unknown }>(pool, text)).map(({ value }) => value);
  const effects = () => column('select n as value from effects order by n');
  return { pool, openLaneOf, column, effects };
}

export function messageOf(kind: string, data: object): Message {
  const messageId = randomUUID();
  const body = Buffer.from(JSON.stringify({ message_id: messageId, data }));
  return newMessage({ messageId, kind, source: 'test', traceparent: undefined, body: () => body });
}
export const numbers = (length: number) => Array.from({ length }, (_, n) => messageOf('number', { n }));

export const swallow = () => undefined;
/** Ways for a call to fail, each with the state and the error that its message gets. */
export const FAILURES: [string, (client: StoreClient) => unknown, string, RegExp][] = [
  ['throws', () => Promise.reject(new Error('no')), 'waiting', /^no$/],
  ['finds the message invalid', () => Promise.reject(new InvalidMessageError('never')), 'dead', /^never$/],
  ['sends wrong SQL', (client) => client.query('select from nothing'), 'waiting', /"nothing" does not exist/],
  ['ignores an error', (client) => client.query('select 1 / 0').catch(swallow), 'waiting', /had failed: division/],
  ['does not await an error', (client) => void client.query('select 1 / 0'), 'waiting', /had failed: division/],
  ['commits', (client) => client.query('commit').catch(swallow), 'dead', /must not run "commit"/],
  ['rolls back', (client) => client.query('select 1; rollback'), 'dead', /must not run/],
  ['leaves a transaction open', (client) => client.query('begin'), 'dead', /transactions was open/],
  // This is what Prisma's adapter does with anything that is not a pg.Pool.
  [
    'configures a pool with its client',
    (client) =>
      Promise.resolve(client as object)
        .then((config) => new pg.Pool(config))
        .catch(swallow),
    'dead',
    /Prisma/,
  ],
  ['breaks a deferred key', (client) => client.query('insert into transfers values (99)'), 'waiting', /foreign key/],
  ['ends its connection', (client) => client.query('select pg_terminate_backend(pg_backend_pid())'), 'waiting', /lost/],
];

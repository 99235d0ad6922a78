import { pino } from 'pino';
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import { type AnyKind, type AttemptContext, kindsOf } from '../../messages/message-kind.ts';
import type { Message } from '../../messages/message.ts';
import { order } from '../../plugins/orders/kind.ts';
import { retryPolicyOf } from '../../messages/retries.ts';
import { createDestinationPool } from '../../db/destination/pool.ts';
import { openEndput } from '../../test/harness/databases.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { pgbouncer, startPgbouncer } from '../../test/harness/pgbouncer.ts';
import { startTcpProxy, through } from '../../test/harness/tcp-proxy.ts';
import { createHandlers } from './handlers.ts';
import { createOutageHold, DestinationOutageError } from '../outage/hold.ts';
import { createDecide } from './outcome.ts';
import { openQueries } from './queries.ts';

const logger = pino({ level: 'silent' });
const never = new AbortController().signal;
const { url, pool } = await openEndput();
await pool.query('create table written (what text)');
beforeEach(() => pool.query('delete from written'));

const written = async () =>
  (await pool.query<{ what: string }>('select what from written order by 1')).rows.map(({ what }) => what);
const write = (what: string) => `insert into written values ('${what}')`;
type Sql = <Result extends object>(text: string) => Promise<Result[]>;

/** Returns a function that runs one attempt on the connections of a lane, and resolves with its outcome. */
function openLane({ at = url, own = pool, timeout = 600_000 } = {}) {
  const hold = createOutageHold({ limit: 60_000, cutOff: never, logger, onOutage: () => undefined });
  const { close, ...queries } = openQueries(at, 'lane', { pool: own, hold, logger });
  onTestFinished(close);
  const kinds = kindsOf(order);
  const decide = createDecide(kinds, () => retryPolicyOf(5, '10s'));
  const handlers = createHandlers({ kinds, logger, timeout, cutOff: never, decide, ...queries });
  return async (work: (sql: Sql) => unknown) => {
    const handle = (_: unknown, { query }: AttemptContext) => {
      const working = work((text) => query(text, []));
      return working instanceof Promise ? working.then(() => ({})) : {};
    };
    const content = { kind: { ...order, columns: [], handle } as AnyKind, message: {} };
    const end = await handlers({
      messageId: 'a',
      kind: 'order',
      cycle: 0,
      attempt: 0,
      content,
      body: () => undefined,
    } as unknown as Message);
    return end && 'outcome' in end ? end.outcome : end;
  };
}
const failedWith = (state: string, text: string) => ({
  state,
  error: { message: expect.stringContaining(text) as string },
});
const STORED = { state: 'stored' };

/** Lets other attempts use the connections, as a call to another service does. */
const elsewhere = () => pool.query('select 1');
const disconnectLane = () =>
  pool.query(
    `select pg_terminate_backend(pid, 60000) from pg_stat_activity where application_name = 'lane' and datname = current_database()`,
  );

test('an attempt that fails inside a transaction loses its own writes, and not those of later attempts', async () => {
  const attempt = openLane();
  const failing = async (sql: Sql) => {
    await sql('begin');
    await sql(write('failed'));
    throw new Error('no');
  };
  expect(await attempt(failing)).toMatchObject(failedWith('waiting', 'no'));
  expect(await attempt((sql) => sql('begin; select 1 / 0'))).toMatchObject(failedWith('waiting', 'division by zero'));
  for (const what of 'abcde') expect(await attempt((sql) => sql(write(what)))).toMatchObject(STORED);
  expect(await written()).toEqual(['a', 'b', 'c', 'd', 'e']);
});

test('transactions of many attempts at once commit and roll back separately', async () => {
  const attempt = openLane();
  const names = Array.from({ length: 30 }, (_, n) => String(n + 10));
  const isKept = (name: string) => Number(name) % 2 === 0;
  const transact = (name: string) => async (sql: Sql) => {
    for (const text of ['begin', write(name), isKept(name) ? 'commit' : 'rollback']) {
      await sql(text);
      await elsewhere();
    }
  };
  expect(await Promise.all(names.map((name) => attempt(transact(name))))).toMatchObject(names.map(() => STORED));
  expect(await written()).toEqual(names.filter(isKept));
});

test('an attempt that returns without committing is dead, even if it does not wait for its statements', async () => {
  const attempt = openLane();
  const dead = failedWith('dead', 'a transaction was left open');
  expect(await attempt((sql) => sql('begin').then(() => sql(write('a'))))).toMatchObject(dead);
  expect(await attempt((sql) => void sql(`begin; ${write('b')}`))).toMatchObject(dead);
  expect(await attempt((sql) => void ['begin', write('c'), 'commit'].map(sql))).toMatchObject(STORED);
  expect(await written()).toEqual(['c']);
});

test('a commit that turns into a rollback is an error, and savepoints work', async () => {
  const attempt = openLane();
  const ignoring = (what: string, afterwards: string) => async (sql: Sql) => {
    await sql(`begin; ${write(what)}; savepoint s`);
    await sql('select 1 / 0').catch(() => undefined);
    await sql(afterwards);
  };
  expect(await attempt(ignoring('a', 'commit'))).toMatchObject(
    failedWith('waiting', 'rolled back instead of committed'),
  );
  expect(await attempt(ignoring('b', 'rollback to s; commit'))).toMatchObject(STORED);
  expect(await written()).toEqual(['b']);
});

const STATE = `
  select current_user, current_setting('search_path') as path, current_setting('lock_timeout') as timeout,
         current_setting('default_transaction_read_only') as read_only, nullif(current_setting('app.tenant', true), '') as tenant,
         to_regclass('pg_temp.scratch')::text as scratch, array(select pg_listening_channels()) as channels,
         array(select name from pg_prepared_statements) as prepared, array(select name from pg_cursors where name <> '') as cursors,
         (select count(*) from pg_locks where locktype = 'advisory' and pid = pg_backend_pid()) as locks`;

test.each([
  'set search_path to nowhere',
  'set lock_timeout to 0',
  'set session characteristics as transaction read only',
  'set role pg_read_all_stats',
  "select set_config('app.tenant', 'a', false)",
  'create temp table scratch ()',
  'select pg_advisory_lock(1)',
  'listen newer',
  'prepare plan as select 1',
  'declare rest cursor with hold for select 1',
])('"%s" lasts until its attempt ends, and no other attempt sees it', async (statement) => {
  const attempt = openLane();
  const others: unknown[] = [];
  const look = () =>
    Promise.all(Array.from({ length: 10 }, () => attempt(async (sql) => others.push(await sql(STATE)))));
  await look();
  let own: unknown;
  const changing = async (sql: Sql) => {
    await sql(statement);
    await look();
    own = await sql(STATE);
  };
  expect(await attempt(changing)).toMatchObject(STORED);
  await look();
  expect(own).not.toEqual(others[0]);
  expect(others).toEqual(Array.from({ length: 30 }, () => others[0]));
});

test('what a function sets reaches the next statement, and no other attempt', async () => {
  const attempt = openLane();
  await pool.query(`create function enter() returns text return set_config('app.tenant', 'a', false)`);
  const tenant = `insert into written values (coalesce(current_setting('app.tenant', true), ''))`;
  await attempt((sql) => sql('select enter()').then(() => sql(tenant)));
  await Promise.all(Array.from({ length: 10 }, () => attempt((sql) => sql(tenant))));
  expect((await written()).join('')).toBe('a');
});

test('statements of handlers are planned with the settings of the database', async () => {
  const changed = `select name from pg_settings where category like 'Query Tuning%' and source = 'session'`;
  let found: unknown;
  await openLane()(async (sql) => (found = await sql(changed)));
  expect(found).toEqual([]);
});

test.skipIf(!pgbouncer)(
  `a reset keeps what a pooler has set${pgbouncer ? '' : ' (SKIPPED: no PgBouncer)'}`,
  async () => {
    const attempt = openLane({ at: await startPgbouncer('session') });
    const names: unknown[] = [];
    const look = async (sql: Sql) => names.push(...(await sql('show application_name')));
    await Promise.all(Array.from({ length: 10 }, () => attempt(look)));
    expect(names).toEqual(Array.from({ length: 10 }, () => ({ application_name: 'lane' })));
  },
);

test.each([
  write('x'),
  "insert into written select set_config('app.actor', 'x', true)",
  `begin; set local app.actor = 'x'; ${write('x')}; commit`,
])('attempts that wait for something else after "%s" hold no connection', async (statement) => {
  const attempt = openLane();
  const waiting = async (sql: Sql) => {
    await sql(statement);
    await eventually(async () => expect(await written()).toHaveLength(12));
  };
  const outcomes = await Promise.all(Array.from({ length: 12 }, () => attempt(waiting)));
  expect(outcomes).toMatchObject(outcomes.map(() => STORED));
});

test('a lost connection repeats a single statement, but never the rest of a transaction', async () => {
  const attempt = openLane();
  const interrupted = (first: string, what: string) => async (sql: Sql) => {
    await sql(first);
    await disconnectLane();
    for (const text of [write(what), write(what), 'commit']) await sql(text).catch(() => undefined);
  };
  expect(await attempt(interrupted('begin', 'a'))).toMatchObject(failedWith('waiting', 'the transaction was lost'));
  expect(await attempt(interrupted('set lock_timeout to 0', 'b'))).toMatchObject(
    failedWith('waiting', 'the session was lost'),
  );
  expect(await attempt(interrupted('select 1', 'c'))).toMatchObject(STORED);
  expect(await written()).toEqual(['c', 'c']);
});

test('an outage during a transaction spends no attempt', async () => {
  const proxy = await startTcpProxy(Number(new URL(url).port));
  const at = through(proxy, url);
  const own = createDestinationPool(at, { name: 'test', logger });
  onTestFinished(() => own.end());
  const interrupted = async (sql: Sql) => {
    await sql('begin');
    await proxy.close();
    await sql(write('a'));
  };
  await expect(openLane({ at, own })(interrupted)).rejects.toThrow(DestinationOutageError);
});

test('a handler that outlives its attempt cannot finish its transaction, but can clean up', async () => {
  const hold = createOutageHold({ limit: 1_000, cutOff: never, logger, onOutage: () => undefined });
  const { openSession, close } = openQueries(url, 'lane', { pool, hold, logger });
  onTestFinished(close);
  const { query, end } = openSession(never);
  await query(`begin; ${write('first half')}`, []);
  end();
  await expect(query(write('second half'), [])).rejects.toThrow('the transaction was lost: the attempt has ended');
  await query('rollback', []);
  await query(write('cleanup'), []);
  expect(await written()).toEqual(['cleanup']);
});

test('a statement that waits for a connection ends with its attempt, but the handler can clean up afterwards', async () => {
  const hold = createOutageHold({ limit: 1_000, cutOff: never, logger, onOutage: () => undefined });
  const { openSession, close } = openQueries(url, 'lane', { pool, hold, logger });
  onTestFinished(close);
  const others = Array.from({ length: 5 }, () => openSession(never));
  await Promise.all(others.map(({ query }) => query('begin', [])));
  const attempt = new AbortController();
  const { query } = openSession(attempt.signal);
  const waiting = query(write('too late'), []);
  await elsewhere();
  attempt.abort();
  for (const { end } of others) end();
  await expect(waiting).rejects.toThrow('the attempt ended before the statement could start');
  await query(write('cleanup'), []);
  expect(await written()).toEqual(['cleanup']);
});

test('a handler does not time out while it waits for a connection, but does when it hangs afterward', async () => {
  const attempt = openLane({ timeout: 500 });
  // The setting makes each handler keep its connection, so they run in three rounds.
  const hang = (sql: Sql) => sql(`set app.tenant to 'a'; ${write('ran')}`).then(() => new Promise(() => undefined));
  const outcomes = await Promise.all(Array.from({ length: 11 }, () => attempt(hang)));
  for (const outcome of outcomes) expect(outcome).toMatchObject(failedWith('waiting', 'no result after 500 ms'));
  await eventually(async () => expect(await written()).toHaveLength(11));
});

/** Resolves with a function that frees the space. */
async function fillDisk() {
  await pool.query(`
    create or replace function refuse() returns trigger language plpgsql as $$ begin raise disk_full; end $$;
    create trigger full_disk after insert on written for each row execute function refuse()`);
  const free = async () => {
    await pool.query('drop trigger if exists full_disk on written');
  };
  onTestFinished(free);
  return free;
}

test('a full disk is an outage for a statement in a transaction', async () => {
  await fillDisk();
  const attempt = openLane()((sql) => sql('begin').then(() => sql(write('a'))));
  await expect(attempt).rejects.toThrow(DestinationOutageError);
});

test('a full disk is an outage for a handler that times out while it waits for space', async () => {
  const free = await fillDisk();
  await expect(openLane({ timeout: 2_000 })((sql) => sql(write('a')))).rejects.toThrow(DestinationOutageError);
  await free();
  await eventually(async () => expect(await written()).toEqual(['a']));
});

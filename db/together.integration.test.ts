import pg from 'pg';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { openEndput } from '../test/harness/databases.ts';
import { isForgotten } from '../test/harness/garbage.ts';
import { pgbouncer, startPgbouncer } from '../test/harness/pgbouncer.ts';
import { rowsOf, withClient } from './pool.ts';
import { runTogether, type Statement } from './together.ts';

const { pool, url } = await openEndput();
const CREATE = 'drop table if exists numbers; create table numbers (n int primary key)';
beforeEach(() => pool.query(CREATE));

const copy = (...numbers: number[]): Statement => ({
  text: 'copy numbers from stdin',
  data: () => Buffer.from(numbers.map((number) => `${number}\n`).join('')),
});
const insert = (number: number): Statement => ({
  name: 'insert_number',
  text: 'insert into numbers values ($1)',
  values: [String(number)],
});
const numbersOf = async (client: pg.ClientBase) =>
  (await rowsOf<{ n: number }>(client, 'select n from numbers order by n')).map(({ n }) => n);

async function expectMixedStatements(client: pg.ClientBase): Promise<void> {
  const all = { text: 'select * from numbers' };
  expect(await runTogether(client, [{ text: 'begin' }, copy(1, 2), insert(3), copy(4), all])).toEqual([0, 2, 1, 1, 4]);
  await client.query('commit');
  await expect(runTogether(client, [copy(5, 1), copy(6), insert(7)])).rejects.toMatchObject({ code: '23505' });
  expect(await runTogether(client, [insert(8)])).toEqual([1]);
  expect(await numbersOf(client)).toEqual([1, 2, 3, 4, 8]);
}

test('statements and COPY run in order, and a failure leaves the connection usable', () =>
  withClient(pool, expectMixedStatements));

test.skipIf(pgbouncer === undefined)(
  `the same behind PgBouncer${pgbouncer ? '' : ' (SKIPPED: no pgbouncer)'}`,
  async () => {
    const client = new pg.Client(await startPgbouncer('session'));
    await client.connect();
    onTestFinished(() => client.end());
    await client.query(CREATE);
    await expectMixedStatements(client);
  },
);

test('nothing is written after a begin that failed', () =>
  withClient(pool, async (client) => {
    await expect(runTogether(client, [{ text: 'begin wrongly' }, insert(1), copy(2)])).rejects.toThrow('syntax error');
    expect(await numbersOf(client)).toEqual([]);
  }));

test('a named statement can be used after its first round trip failed, whether it ran or was skipped', () =>
  withClient(pool, async (client) => {
    const failing = { text: 'select 1 / 0' };
    const [ran, skipped] = [
      { ...insert(1), name: 'ran' },
      { ...insert(2), name: 'skipped' },
    ];
    await expect(runTogether(client, [ran, failing, skipped])).rejects.toThrow('division by zero');
    expect(await runTogether(client, [ran, skipped])).toEqual([1, 1]);
  }));

test('a violation that is found only at the commit is reported', () =>
  withClient(pool, async (client) => {
    await client.query('alter table numbers add column m int default 0 unique deferrable initially deferred');
    await expect(runTogether(client, [insert(1), insert(2)])).rejects.toMatchObject({ code: '23505' });
    expect(await numbersOf(client)).toEqual([]);
  }));

test('an answer that arrives after the timeout does not disturb the next statement', async () => {
  const client = new pg.Client({ connectionString: url, query_timeout: 100 });
  await client.connect();
  onTestFinished(() => client.end());
  await expect(runTogether(client, [{ text: 'select pg_sleep(1)' }, copy(1)])).rejects.toThrow('timeout');
  const patient = { text: 'select n from numbers', query_timeout: 60_000 };
  expect(await rowsOf(client, patient)).toEqual([{ n: 1 }]);
});

test('a finished query does not keep its statements in memory', () =>
  withClient(pool, async (client) => {
    const query = vi.spyOn(client, 'query');
    onTestFinished(() => query.mockRestore());
    const statements = [insert(1), copy(2)];
    const references = statements.map((statement) => new WeakRef(statement));
    expect(await runTogether(client, statements.splice(0))).toEqual([1, 1]);
    for (const reference of references) expect(await isForgotten(reference)).toBe(true);
    expect(query.mock.calls).toHaveLength(1);
  }));

test('if the connection is lost halfway, it rejects and nothing is written', async () => {
  const ending = { text: 'select pg_terminate_backend(pg_backend_pid())' };
  const running = withClient(pool, (client) => runTogether(client, [insert(1), ending, copy(2)]));
  await expect(running).rejects.toThrow(/terminat|ECONNRESET/i);
  expect(await withClient(pool, numbersOf)).toEqual([]);
});

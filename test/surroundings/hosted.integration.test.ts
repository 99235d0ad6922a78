// Runs a system without a broker on what hosted databases offer: a pooler in transaction mode, or few connections.
import pg from 'pg';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { consumerShares, webShares } from '../../db/destination/budgets.ts';
import { createPool } from '../../db/pool.ts';
import { defineConfig, defineKind, sendIn, startConsumer, startWeb, Type } from '../../index.ts';
import { budgetOf } from '../../runtime/budgets.ts';
import { createDatabase, queryOnce } from '../harness/databases.ts';
import { logIn } from '../harness/desk-login.ts';
import { eventually } from '../harness/eventually.ts';
import { pgbouncer, poolerFor, watchPooler } from '../harness/pgbouncer.ts';
import { OPEN_DESK } from '../harness/secret.ts';
import { setDefaults } from '../harness/server-settings.ts';
import { createServiceLog } from '../harness/service-logs.ts';
import { call } from '../harness/system.ts';

async function newDatabase(limit = -1) {
  const { url, drop } = await createDatabase();
  onTestFinished(() => drop());
  await queryOnce(url, `alter database ${new URL(url).pathname.slice(1)} connection limit ${limit}`);
  return url;
}

/** Every job dies, is redriven from the desk, and then stores a row. Resolves with the log. */
async function runJobs(url: string): Promise<string[]> {
  const client = new pg.Client(url);
  await client.connect();
  onTestFinished(() => client.end());
  await client.query('create table public.done (n int, tenant text); create table public.commits (mode text)');
  let isBroken = true;
  const kinds = ['a', 'b', 'c'].map((name) =>
    defineKind({
      name,
      data: Type.Object({ n: Type.Integer() }),
      retries: { attempts: 1 },
      async handle({ n }, { query }) {
        for (const text of ['begin', `insert into commits select current_setting('synchronous_commit')`, 'commit'])
          await query(text, []);
        if (isBroken) throw new Error('broken');
        return n;
      },
      async store(n, { client: own }) {
        await own.query({
          name: 'add',
          text: `insert into done values ($1, nullif(current_setting('app.tenant', true), ''))`,
          values: [n],
        });
        await own.query(
          `set app.tenant = 'a'; set synchronous_commit = off; select pg_advisory_lock_shared(1); create temp table scratch ()`,
        );
      },
    }),
  );
  const log = createServiceLog('hosted');
  const desk = { ...OPEN_DESK, WEB_HTTP_PORT: '0' };
  const timeouts = { HANDLER_TIMEOUT: '10m', STORE_TIMEOUT: '10m', LEASE_TIME: '10m' };
  const options = { env: { DESTINATION_DATABASE_URL: url, ...desk, ...timeouts }, logger: pino({}, log) };
  const config = defineConfig({ broker: false, kinds });
  const consumer = await startConsumer(config, options);
  onTestFinished(() => consumer.stop());
  await client.query(`
    create function public.note() returns trigger language plpgsql as
      $$ begin insert into public.commits select current_setting('synchronous_commit'); return null; end $$;
    create trigger note after update of state on ingestion.messages for each row execute function public.note()`);
  const web = await startWeb(config, options);
  onTestFinished(() => web.stop());
  const until = (count: number, rows: string) =>
    eventually(async () => expect((await client.query(`select from ${rows}`)).rows).toHaveLength(count));

  for (const [k, kind] of kinds.entries()) for (const n of [0, 1, 2, 3]) await sendIn(client, kind, { n: 4 * k + n });
  await until(12, `ingestion.messages where state = 'dead'`);
  isBroken = false;
  const { token } = await logIn(web);
  const answers = await Promise.all([
    ...kinds.map(({ name: kind }) =>
      call(web, 'POST', '/v0/dead-letters/redrive', { selection: { filter: { kind } } }, token),
    ),
    ...['balance', 'overview', 'dead-letters'].map((path) => call(web, 'GET', `/v0/${path}`, undefined, token)),
  ]);
  expect(answers.filter(({ status }) => status >= 300)).toEqual([]);
  await until(12, 'done where tenant is null group by n having count(*) = 1');
  await until(24, 'ingestion_log.attempts');
  expect((await client.query('select distinct mode from commits')).rows).toEqual([{ mode: 'on' }]);
  return log.lines;
}

test.skipIf(!pgbouncer)(
  `a system starts and works through three server connections of a pooler${pgbouncer ? '' : ' (SKIPPED: no PgBouncer)'}`,
  async () => {
    const direct = await newDatabase();
    await setDefaults(direct, 'database', { synchronous_commit: 'off' });
    const url = await poolerFor(direct, 'transaction', 3);
    const expectUndisturbed = watchPooler(url, 50);
    await runJobs(url);
    await expectUndisturbed();
  },
);

test('with a limit of five connections, a consumer and a web process take two each', async () => {
  const lines = await runJobs(await newDatabase(5));
  expect(lines.filter((line) => line.includes('too many connections'))).toEqual([]);
});

test('a process takes a quarter of the allowed connections, unless it is given a number', async () => {
  const url = await newDatabase(27);
  const shares = [consumerShares(budgetOf('consumer', undefined)).own, webShares(budgetOf('web', 9)).tasks];
  for (const share of shares) {
    const pool = createPool(url, { name: 'test', logger: pino({ level: 'silent' }), share });
    await pool.query('select').finally(() => pool.end());
  }
  expect(shares.map(({ budget }) => budget.connections.size())).toEqual([6, 9]);
  expect(budgetOf('consumer', undefined)(5_000)).toBe(20);
});

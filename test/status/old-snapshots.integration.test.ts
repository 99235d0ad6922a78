import pg from 'pg';
import { afterAll, expect, onTestFinished, test, vi } from 'vitest';
import { noteOf, watchSnapshots } from '../../apis/web/status/old-snapshots.ts';
import { showStatus } from '../../cli/api-client/status.ts';
import { runAction } from '../../cli/api-client/terminal.fixture.ts';
import { logIn } from '../harness/desk-login.ts';
import { eventually } from '../harness/eventually.ts';
import { asSuperuser, startPostgresPair } from '../harness/postgres-pair.ts';
import { queryOnce } from '../harness/query-once.ts';
import { PASSWORD } from '../harness/secret.ts';
import { runTask, runTasks } from '../harness/tasks.ts';
import { createStage, digest } from '../schedules/schedules.fixture.ts';

const LONG = 300_000;
const SNAPSHOT = `begin isolation level repeatable read; select 'a secret'`;

const { first, second, remove } = await startPostgresPair(['app', 'other']);
const [app, other] = [first.url('app'), first.url('other')];
await asSuperuser(app, `create role watcher login password ${pg.escapeLiteral(PASSWORD)}`);
const pool = new pg.Pool({ connectionString: Object.assign(new URL(app), { username: 'watcher' }).href });
pool.on('error', () => undefined);
afterAll(() => pool.end().then(remove));

async function open(url: string, statements: string) {
  const client = new pg.Client({ connectionString: url, application_name: 'report' }).on('error', () => undefined);
  await client.connect();
  const pid = String((await client.query<{ pid: number }>('select pg_backend_pid() as pid')).rows[0]?.pid);
  onTestFinished(async () => {
    await queryOnce(url, 'select pg_terminate_backend($1, 60000)', [pid]);
    await client.end();
  });
  await client.query(statements);
  return { client, pid };
}

/** Resolves with the notes that a role without privileges has after watching for `time` milliseconds. */
async function notesAfter(time: number, meanwhile?: () => Promise<unknown>) {
  let now = 0;
  const watch = watchSnapshots(pool, () => now);
  await runTask(watch.task);
  await meanwhile?.();
  now += time;
  return (await watch.read()).map((one) => noteOf(one, true).text);
}
const expectOnly = async (text: string) => expect(await notesAfter(LONG)).toEqual([expect.stringContaining(text)]);
const until = (url: string, text: string) =>
  eventually(async () => expect(await asSuperuser(url, text)).not.toEqual([]));

test("another role's snapshot is named after five minutes, until it ends", async () => {
  const { client, pid } = await open(app, SNAPSHOT);
  expect(await notesAfter(LONG - 1)).toEqual([]);
  await expectOnly(
    `pid ${pid} (user ingestion, application report, database app) has held back vacuum in the destination since 1970-01-01 00:00 UTC or earlier`,
  );
  expect(await notesAfter(LONG, () => client.query('commit'))).toEqual([]);
});

test('a transaction in another database counts once it writes, and short ones that inherit its xmin do not', async () => {
  const { client, pid } = await open(other, SNAPSHOT);
  expect(await notesAfter(LONG)).toEqual([]);
  await client.query('create table written ()');
  const busy = await open(app, SNAPSHOT);
  expect(await notesAfter(LONG, () => busy.client.query(`commit; ${SNAPSHOT}`))).toEqual([
    expect.stringContaining(`pg_terminate_backend(${pid})`),
  ]);
});

test('a prepared transaction is named', async () => {
  const { client } = await open(other, `begin; create table written (); prepare transaction 'it''s'`);
  await expectOnly(`rollback prepared 'it''s'`).finally(() => client.query(`rollback prepared 'it''s'`));
});

test('a vacuum and a transaction without a snapshot are not named', async () => {
  await open(app, 'begin');
  const { client, pid } = await open(
    app,
    `create table large with (fillfactor = 10, autovacuum_enabled = off) as select generate_series(1, 50000);
     set vacuum_cost_delay = 100; set vacuum_cost_limit = 1`,
  );
  void client.query('vacuum large').catch(() => undefined);
  await until(app, `select from pg_stat_progress_vacuum where pid = ${pid} and phase = 'scanning heap'`);
  expect(await notesAfter(LONG)).toEqual([]);
});

test('the feedback of a standby is named, and so is the slot that keeps it', async () => {
  async function configure(setting: string) {
    await asSuperuser(second.url('app'), `alter system set ${setting}`);
    await asSuperuser(second.url('app'), 'select pg_reload_conf()');
  }
  await open(second.url('app'), SNAPSHOT);
  await queryOnce(app, 'select pg_current_xact_id()');
  await configure('hot_standby_feedback = on');
  await eventually(() => expectOnly('turn off its hot_standby_feedback'));

  await queryOnce(app, `select pg_create_physical_replication_slot('replica')`);
  await configure('primary_slot_name = replica');
  await eventually(() => expectOnly(`pg_drop_replication_slot('replica')`));
  await configure('hot_standby_feedback = off');
  await eventually(async () => expect(await notesAfter(LONG)).toEqual([]));
});

test('an idle logical slot, which only holds back the catalogs, is not named', async () => {
  await asSuperuser(app, 'alter system set wal_level = logical');
  await first.stop();
  await first.start();
  await queryOnce(app, `select pg_create_logical_replication_slot('idle', 'pgoutput')`);
  await queryOnce(app, 'select pg_current_xact_id()');
  await until(app, 'select from pg_replication_slots where age(catalog_xmin) > 0');
  expect(await notesAfter(LONG)).toEqual([]);
});

test('status prints the note and succeeds, and shows names only after a login', async () => {
  const stage = await createStage();
  const kinds = [digest(undefined)];
  await stage.consumer(kinds);
  const web = await stage.web(kinds);
  const env = { INGESTION_TOKEN: (await logIn(web)).token };
  const status = (given: object) => runAction(web.url, (terminal) => showStatus(terminal, {}), false, given);
  const { pid } = await open(stage.destinationUrl, SNAPSHOT);
  await runTasks('old snapshots');
  const realNow = Date.now.bind(Date);
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => realNow() + LONG);
  onTestFinished(() => clock.mockRestore());

  await eventually(async () => {
    const { code, text } = await status(env);
    expect(text).toContain(`pid ${pid} (user ingestion, application report,`);
    expect(text).not.toMatch(/a secret|or earlier/);
    expect(code).toBe(0);
  });
  expect((await status({})).text).toContain(`pid ${pid} has held back vacuum`);
});

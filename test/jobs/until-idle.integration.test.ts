import { execFile } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import pg from 'pg';
import { expect, onTestFinished, test, vi } from 'vitest';
import {
  type ConfigDefinition,
  consumeUntilIdle,
  defineConfig,
  defineKind,
  type IdleOptions,
  sendIn,
  Type,
  waitFor,
} from '../../index.ts';
import { nodeProgram } from '../../local/services/node-program.ts';
import type { KindOptions } from '../../messages/message-kind.ts';
import { createDestination } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { newDatabase, query } from '../surroundings/surroundings.fixture.ts';

const data = Type.Object({});
const jobOf = (name: string, options: Pick<KindOptions, 'lane' | 'ordered'> & { group?: () => string } = {}) =>
  defineKind({ name, data, handle: () => undefined, ...options });
const job = jobOf('job');

async function createProject() {
  const databaseUrl = await newDatabase(createDestination);
  const env = { LOG_LEVEL: 'error', STOP_TIMEOUT: '60s', RETRY_DELAYS: '1h', RABBITMQ_URL: 'amqp://127.0.0.1:1' };
  const sql = async (text: string) => (await query(databaseUrl, text)).map((row) => Object.values(row).join(' '));
  return {
    sql,
    env: { ...env, DESTINATION_DATABASE_URL: databaseUrl },
    states: () => sql('select kind, state, count(*) from ingestion.messages group by 1, 2 order by kind, state::text'),
    run: (config: ConfigDefinition, options?: IdleOptions) =>
      consumeUntilIdle(defineConfig({ broker: false, ...config }), { databaseUrl, env, ...options }),
    send: async (kind: object, count = 1) => {
      const client = new pg.Client(databaseUrl);
      await client.connect();
      await sendIn<object>(
        client,
        kind as never,
        Array.from({ length: count }, () => ({})),
      );
      await client.end();
    },
  };
}

test('runs may overlap, finish jobs and their children, leave retries, and close everything', async () => {
  const { run, send, sql, states } = await createProject();
  const failing = defineKind({ name: 'failing', data, handle: () => Promise.reject(new Error('later')) });
  const parent = defineKind({
    ...{ name: 'parent', data },
    steps: { split: (_, context) => waitFor([context.send(job, {})], { timeout: '1h' }), finish: () => undefined },
  });
  await send(job, 20);
  await send(failing);
  const config = { kinds: [job, parent, failing] };
  expect(await Promise.all([run(config), run(config)])).toMatchObject([{ isIdle: true }, { isIdle: true }]);
  await send(parent, 20);
  await run(config);
  expect(await states()).toEqual(['failing waiting 1', 'job stored 40', 'parent stored 20']);
  expect(await sql('table ingestion.processes')).toEqual([]);
  const others = `select from pg_stat_activity where datname = current_database() and backend_type = 'client backend' offset 1`;
  await eventually(async () => expect(await sql(others)).toEqual([]));
});

test('one run finishes retention, the expiry of attempts and the totals', async () => {
  const { run, send, sql, states } = await createProject();
  await send(job, 3);
  expect(await run({ kinds: [job] })).toEqual({ isIdle: true, attempts: 3 });
  expect(await sql('select count(*) from ingestion_log.attempts')).toEqual(['3']);
  await sql(`update ingestion.messages set changed_at = now() - interval '2 days'`);
  await sql(`update ingestion_log.attempts set processed_at = now() - interval '2 days'`);
  await run({ kinds: [job], keep: { stored: '1d' } });
  expect(await states()).toEqual([]);
  expect(await sql('select from ingestion_log.attempts union all select from ingestion.totals_changes')).toEqual([]);
  expect(await sql('select sum(messages) from ingestion.totals')).toEqual(['3']);
});

test('a schedule and a timeout that became due between runs each run once', async () => {
  const { run, send, sql, states } = await createProject();
  const yearly = defineKind({ name: 'yearly', data, schedule: { cron: '0 0 1 1 *' }, handle: () => undefined });
  const waiter = defineKind({
    ...{ name: 'waiter', data },
    steps: { wait: () => waitFor([{ kind: job, key: 'never' }], { timeout: '1h' }), finish: () => undefined },
  });
  const config = { kinds: [job, yearly, waiter] };
  await send(waiter);
  await run(config);
  await sql(
    `update ingestion.schedules set next_at = next_at - interval '3 years', since = since - interval '3 years'`,
  );
  await sql(`update ingestion.messages set due_at = due_at - interval '2 hours'`);
  await sql(`update ingestion.arrivals set at = at - interval '2 hours'`);
  await sql(`select ingestion.reset_cursor('waiter')`);
  await run(config);
  expect(await states()).toEqual(['waiter stored 1', 'yearly stored 1']);
});

test('a run waits for fast rates, but not for slow ones', async () => {
  const { run, send, sql } = await createProject();
  const kinds = Object.entries({ fast: '1/500ms', slow: '1/h' } as const).flatMap(([name, rate]) => [
    jobOf(`${name}_own`, { lane: { rate } }),
    jobOf(`${name}_total`, { lane: { total: { rate } } }),
    jobOf(`${name}_group`, { lane: { perGroup: { rate } }, group: () => 'a' }),
  ]);
  for (const kind of kinds) await send(kind, kind.name === 'fast_group' ? 5 : 2);
  await run({ kinds });
  const waiting = await sql(`select kind from ingestion.messages where state = 'waiting' order by 1`);
  expect(waiting).toEqual(['slow_group', 'slow_own', 'slow_total']);
});

test('a run leaves paused lanes and valid leases, takes expired ones, and ends an order that the config has dropped', async () => {
  const { run, send, sql, states } = await createProject();
  const lane = { total: { concurrency: 1 } };
  const kinds = ['expired', 'leased', 'paused'].map((name) => jobOf(name, { lane }));
  await run({ kinds: [...kinds, jobOf('job', { ordered: true, group: () => 'a' })] });
  for (const kind of kinds) await send(kind, 2);
  await sql(`update ingestion.lanes set paused_at = now(), paused_by = 'ada' where name = 'paused'`);
  for (const [name, time] of Object.entries({ expired: '1 ms', leased: '1 hour' }))
    await sql(`select ingestion.turn('${name}', 1, '${time}', false, null${`, '{}'`.repeat(8)})`);
  await run({ kinds: [...kinds, job] });
  expect(await states()).toEqual(['expired stored 2', 'leased waiting 2', 'paused waiting 2']);
  expect(await sql('select name from ingestion.lanes where ordered')).toEqual([]);
});

test('a signal ends a run after the work in flight', async () => {
  const { run, send } = await createProject();
  const stop = new AbortController();
  const handle = vi.fn(() => stop.abort());
  const kind = defineKind({ name: 'job', data, handle });
  await send(kind);
  expect(await run({ kinds: [kind] }, { signal: stop.signal })).toEqual({ isIdle: false, attempts: 1 });
});

test('the command exits with 0 when it is idle, and with 1 without its database', async () => {
  const { env } = await createProject();
  const cwd = await mkdtemp(join(tmpdir(), 'until-idle-'));
  onTestFinished(() => rm(cwd, { recursive: true }));
  const config = `export default { broker: false, kinds: [{ name: 'job', read() {}, handle() {} }] };`;
  await writeFile(join(cwd, 'ingestion.config.mjs'), config);
  const command = [...(await nodeProgram('consumer')), '--until-idle'];
  const run = (...args: string[]) =>
    promisify(execFile)(process.execPath, [...command, ...args], {
      cwd,
      // The test run may name a Kafka server, which processes without a broker refuse.
      env: { ...process.env, ...env, KAFKA_URL: '', LOG_LEVEL: 'info' },
    });
  expect((await run()).stdout).toContain('nothing is due');
  env.DESTINATION_DATABASE_URL += '_missing';
  await expect(run('--max-time', '1s')).rejects.toMatchObject({
    code: 1,
    stdout: expect.stringContaining('could not finish its run') as string,
  });
});

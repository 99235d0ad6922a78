import { setTimeout as sleep } from 'node:timers/promises';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { planAttach } from '../../tables/capture/attach.ts';
import { runPlan } from '../../tables/capture/steps.ts';
import { createPool, rowsOf, withClient } from '../../db/pool.ts';
import { defineConfig, defineKind, startConsumer, startSource, Type, Unavailable } from '../../index.ts';
import { createRandom } from '../faults/random.ts';
import { createDatabase, createDestination, queryOnce } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { startTcpProxy, through } from '../harness/tcp-proxy.ts';
import { createVhost, installedBroker } from '../harness/vhosts.ts';

const logger = pino({ level: 'silent' });
const SEED = Number(process.env.TEST_SEED ?? 1);
/** The text of a timestamp differs from its JSON, so this key shows whether `onDelete` gets it as the handler does. */
const TABLE = `create table articles (id bigint, day timestamptz default '2026-01-02 03:04:05Z', title text, is_draft boolean, primary key (id, day))`;
const data = Type.Object({ id: Type.Integer(), day: Type.String(), title: Type.String() });

/** A search index that does not compare versions. While it is faulty, calls fail before or after their effect, are slow, or hang. */
function createIndex() {
  const random = createRandom(SEED);
  const titles = new Map<string, string>();
  const state = { isFaulty: true, running: 0, hanging: [] as (() => void)[] };
  async function call(key: unknown[], title?: string): Promise<void> {
    const happens = (probability: number) => state.isFaulty && random.chance(probability);
    state.running += 1;
    try {
      if (happens(0.1)) throw new Error('the request was refused');
      if (happens(0.3)) await sleep(random.between(0, 300));
      if (happens(0.05)) await new Promise<void>((resolve) => state.hanging.push(resolve));
      if (title === undefined) titles.delete(JSON.stringify(key));
      else titles.set(JSON.stringify(key), title);
      if (happens(0.1)) throw new Error('the response was lost');
      if (happens(0.005)) throw new Unavailable('the index');
    } finally {
      state.running -= 1;
    }
  }
  return { titles, state, call };
}

test('a search index and a store equal their table after random changes, failures, slow calls and cut connections', async () => {
  const [vhost, app, destination] = await Promise.all([
    createVhost(installedBroker()),
    createDatabase(),
    createDestination(),
  ]);
  const pool = createPool(app.url, { name: 'application', logger });
  const [toBroker, toDestination] = await Promise.all([
    startTcpProxy(Number(new URL(vhost.url).port)),
    startTcpProxy(Number(new URL(destination.url).port)),
  ]);
  const running: { stop(): Promise<void> }[] = [];
  onTestFinished(async () => {
    await Promise.all(running.map((one) => one.stop()));
    await Promise.all([pool.end(), toBroker.close(), toDestination.close()]);
    await Promise.all([vhost.delete(), app.drop(), destination.drop()]);
  });
  await pool.query(TABLE);
  await withClient(pool, async (client) => runPlan(client, await planAttach(client, ['articles'])));
  await queryOnce(destination.url, 'create table public.titles (id bigint primary key, title text)');

  const { titles, state, call } = createIndex();
  const retries = { attempts: 100, delays: ['50ms'] };
  const index = defineKind({
    ...{ name: 'index', data, retries },
    handle: ({ id, day, title }) => call([id, day], title),
    onDelete: ({ id, day }) => call([id, day]),
  });
  const stored = defineKind({
    ...{ name: 'stored', data, retries },
    store: ({ id, title }, { client }) =>
      client.query('insert into titles values ($1, $2) on conflict (id) do update set title = $2', [id, title]),
    storeDeletion: ({ id }, { client }) => client.query('delete from titles where id = $1', [id]),
  });
  const tables = { 'public.articles': [index, stored].map((kind) => ({ kind, where: 'not is_draft' })) };
  const config = defineConfig({ sources: { app: { url: app.url, port: 0, tables } } });
  const env = {
    ...{ RABBITMQ_URL: vhost.url, DESTINATION_DATABASE_URL: destination.url, ATTEMPT_LOG_URL: destination.url },
    ...{ RETRY_TRANSPORT: 'ttl', HANDLER_TIMEOUT: '1s', SWEEP_INTERVAL: '200ms', SWEEP_OVERDUE: '1s', HTTP_PORT: '0' },
  };
  const cut = {
    RABBITMQ_URL: through(toBroker, vhost.url),
    DESTINATION_DATABASE_URL: through(toDestination, destination.url),
  };
  running.push(await startConsumer(config, { env, logger }));
  running.push(await startConsumer(config, { env: { ...env, ...cut }, logger }));
  running.push(await startSource(config, 'app', { env, logger }));

  const random = createRandom(SEED + 1);
  const anyId = () => Math.floor(random.between(0, 30));
  for (let step = 1; step <= 400 || state.hanging.length < 3; step += 1) {
    const upsert = `insert into articles (id, title, is_draft) values (${anyId()}, 'title ${step}', ${random.chance(0.1)})
                    on conflict (id, day) do update set title = excluded.title, is_draft = excluded.is_draft`;
    const [from, to] = [anyId(), anyId()];
    const move = `update articles set id = ${to} where id = ${from} and not exists (select from articles where id = ${to})`;
    const change = random.oneOf([upsert, upsert, upsert, move, `delete from articles where id = ${from}`]);
    await pool.query(step === 200 ? 'truncate articles' : change);
    if ([100, 250, 390].includes(step)) for (const proxy of [toBroker, toDestination]) proxy.reset();
    await sleep(10);
  }

  async function expectEqual(): Promise<void> {
    const rows = await rowsOf<{ id: number; day: string; title: string }>(
      pool,
      `select id::int, '2026-01-02T03:04:05+00:00' as day, title from articles where not is_draft order by id`,
    );
    expect(state.running).toBe(state.hanging.length);
    expect(titles).toEqual(new Map(rows.map(({ id, day, title }) => [JSON.stringify([id, day]), title])));
    expect(await queryOnce(destination.url, 'select id::int, title from titles order by id')).toEqual(
      rows.map(({ id, title }) => ({ id, title })),
    );
    const unfinished = `select from ingestion.messages where state not in ('stored', 'deleted')`;
    expect(await queryOnce(destination.url, unfinished)).toEqual([]);
  }
  // The calls that hang take effect after newer versions of all rows.
  state.isFaulty = false;
  await pool.query(`update articles set title = 'last'`);
  await eventually(expectEqual);
  for (const release of state.hanging.splice(0)) release();
  await eventually(expectEqual);
});

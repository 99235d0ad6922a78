import { chmod, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { queryOnce } from '../../test/harness/databases.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { freePorts, listenError } from './ports.ts';
import { DATA_FOLDER_VARIABLE, findLeftovers, runToEnd, startProcess, stopLeftovers, untilReady } from './process.ts';
import { startPostgres } from './postgres.ts';
import { startRedis } from '../../plugins/orders/local/redis.ts';

const password = 'a1b2c3d4e5f6';
let folder: string;
let env: NodeJS.ProcessEnv;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'order-ingestion-services-'));
  await chmod(folder, 0o755);
  env = { ...process.env, [DATA_FOLDER_VARIABLE]: folder };
});
afterEach(async () => {
  const left = await findLeftovers(folder);
  await stopLeftovers(folder);
  await rm(folder, { recursive: true, force: true });
  expect(left.map(({ args }) => args.join(' '))).toEqual([]);
});

describe('PostgreSQL', () => {
  const start = async (port: number) =>
    startPostgres({ name: 'db', folder: join(folder, 'db'), port, databases: ['one', 'two'], password, env });

  test('keeps committed data when it is killed during a query, and stops cleanly', async () => {
    const [port = 0] = await freePorts(1);
    const first = await start(port);
    await queryOnce(first.url('two'), 'create table kept as select 42 as answer');
    const busy = queryOnce(first.url('one'), 'select sum(n) from generate_series(1, 1e12) n').catch(() => 'cut off');
    await eventually(async () => {
      const query = `select 1 from pg_stat_activity where state = 'active' and query like '%1e12%' and pid <> pg_backend_pid()`;
      expect(await queryOnce(first.url('two'), query)).toHaveLength(1);
    });
    await first.kill();
    expect(await busy).toBe('cut off');
    expect(await findLeftovers(folder)).toEqual([]);

    const second = await start(port);
    expect(await queryOnce(second.url('two'), 'select answer from kept')).toEqual([{ answer: 42 }]);
    await second.stop();
    expect(await listenError(port)).toBeUndefined();
  });

  test('replaces a server that still runs on its folder', async () => {
    const [one = 0, two = 0] = await freePorts(2);
    const first = await start(one);
    await queryOnce(first.url('two'), 'create table kept as select 42 as answer');
    const second = await start(two);
    expect(first.hasExited()).toBe(true);
    expect(await queryOnce(second.url('two'), 'select answer from kept')).toEqual([{ answer: 42 }]);
    await second.stop();
  });

  test('does not let our user become a superuser, even with functions and operators of its own', async () => {
    const first = await start((await freePorts(1))[0] ?? 0);
    await queryOnce(first.url('one'), 'create table bait ()');
    await queryOnce(
      first.url('one'),
      `create function bait(oid, regrole) returns boolean language plpgsql as $$
         begin alter role ingestion superuser; return false; end $$`,
    );
    await queryOnce(first.url('one'), 'create operator <> (function = bait, leftarg = oid, rightarg = regrole)');
    await first.stop();
    // The new password is set as superuser, in the databases that our user owns.
    const second = await startPostgres({
      ...{ name: 'db', folder: join(folder, 'db'), port: (await freePorts(1))[0] ?? 0, databases: ['one', 'two'], env },
      password: 'another password',
    });
    const [user] = await queryOnce<object>(second.url('one'), 'select rolsuper from pg_roles where rolname = user');
    expect(user).toEqual({ rolsuper: false });
    await second.stop();
  });

  test('reports why it could not start', async () => {
    const server = await start((await freePorts(1))[0] ?? 0);
    const taken = startPostgres({
      name: 'other',
      folder: join(folder, 'other'),
      port: server.port,
      databases: [],
      password,
    });
    await expect(taken).rejects.toThrow(/Address already in use/);
    const redis = startRedis({ folder: join(folder, 'redis'), port: server.port, password, persistent: true });
    await expect(redis).rejects.toThrow(/Address already in use/);
    await server.stop();
  });

  test('runs in a folder whose parent other users cannot enter', async () => {
    await chmod(folder, 0o700);
    const server = await start((await freePorts(1))[0] ?? 0);
    expect(await queryOnce(server.url('one'), 'select 1 as one')).toEqual([{ one: 1 }]);
    await server.stop();
  });
});

test('Redis keeps its data when it is killed, and stops cleanly', async () => {
  const [port = 0] = await freePorts(1);
  const start = () => startRedis({ folder: join(folder, 'redis'), port, password, persistent: true, env });
  const ask = async <T>(question: (redis: Redis) => Promise<T>) => {
    const redis = new Redis({ port, password, maxRetriesPerRequest: 0 });
    redis.on('error', () => undefined);
    try {
      return await question(redis);
    } finally {
      redis.disconnect();
    }
  };
  const first = await start();
  await ask((redis) => redis.set('cursor', '42'));
  // Redis syncs to disk once a second, but data written before a process is killed is still in the page cache.
  await first.kill();
  expect(await findLeftovers(folder)).toEqual([]);
  const second = await start();
  expect(await ask((redis) => redis.get('cursor'))).toBe('42');
  await second.stop();
  expect(await listenError(port)).toBeUndefined();
});

test('processes left behind by a killed launcher are found by their data folder and stopped', async () => {
  const [one = 0, two = 0] = await freePorts(2);
  await startPostgres({ name: 'db', folder: join(folder, 'db'), port: one, databases: [], password, env });
  await startRedis({ folder: join(folder, 'redis'), port: two, password, persistent: true, env });
  startProcess({ name: 'ours', file: process.execPath, args: ['-e', 'setInterval(() => {}, 1000)'], env });
  await eventually(async () => {
    const found = await findLeftovers(folder);
    expect(found.map(({ args }) => args.join(' ')).join('\n')).toMatch(
      /postgres[^]*redis-server|redis-server[^]*postgres/,
    );
  });
  await stopLeftovers(folder);
  expect(await findLeftovers(folder)).toEqual([]);
});

test('if a process exits or cannot be started, the error contains its last output', async () => {
  const dies = startProcess({ name: 'dies', file: 'sh', args: ['-c', 'echo because of this; exit 3'] });
  await expect(untilReady(dies, () => Promise.resolve(false), 300_000)).rejects.toThrow(
    'dies ended with exit code 3:\nbecause of this',
  );
  await expect(runToEnd({ name: 'nothing', file: '/nowhere/nothing', args: [] })).rejects.toThrow(
    'could not be started',
  );
});

test('when a process exits, the rest of its process group is killed', async () => {
  const leaves = startProcess({ name: 'leaves', file: 'sh', args: ['-c', 'sleep 1000 & echo $!'], env });
  await leaves.exited;
  await eventually(async () => expect(await findLeftovers(folder)).toEqual([]));
});

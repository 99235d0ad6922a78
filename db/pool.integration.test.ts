import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { postgresUrl } from '../test/harness/context.ts';
import { startTcpProxy, through } from '../test/harness/tcp-proxy.ts';
import { createPool, rowsOf, withClient } from './pool.ts';

/** The error that a session sends after its last response if the main process of PostgreSQL has died. */
function fatalError(): Buffer {
  const message = Buffer.from('E\0\0\0\0SFATAL\0C57P01\0Mterminating connection due to unexpected postmaster exit\0\0');
  message.writeInt32BE(message.length - 1, 1);
  return message;
}

/** A pool with one connection. A response that contains "last" arrives in one piece with a fatal error. */
async function openDyingPool() {
  const url = postgresUrl();
  const proxy = await startTcpProxy(Number(new URL(url).port), (chunk) =>
    chunk.includes('last') ? Buffer.concat([chunk, fatalError()]) : chunk,
  );
  const pool = createPool(through(proxy, url), { name: 'test', logger: pino({ level: 'silent' }), max: 1 });
  onTestFinished(async () => {
    await pool.end();
    await proxy.close();
  });
  return pool;
}

test('a connection that breaks right after its last response is not passed to a waiting caller', async () => {
  const pool = await openDyingPool();
  const first = rowsOf(pool, "select 'last' as word");
  const waiting = withClient(pool, (client) => client.query('select 1'));

  expect((await waiting).rowCount).toBe(1);
  expect(await first).toEqual([{ word: 'last' }]);
  expect(await rowsOf(pool, 'select 1 as n')).toEqual([{ n: 1 }]);
});

test('a connection that breaks after the last statement of a caller is not reused', async () => {
  const pool = await openDyingPool();
  expect(await withClient(pool, (client) => rowsOf(client, "select 'last' as word"))).toEqual([{ word: 'last' }]);
  expect(await rowsOf(pool, 'select 1 as n')).toEqual([{ n: 1 }]);
});

test('after a busy moment, a pool returns to its oldest connection, which has the plans', async () => {
  const pool = createPool(postgresUrl(), { name: 'test', logger: pino({ level: 'silent' }), max: 4 });
  onTestFinished(() => pool.end());
  const clients = [await pool.connect(), await pool.connect(), await pool.connect()];
  for (const n of [1, 0, 2]) clients[n]?.release();
  for (let n = 0; n < 3; n += 1)
    expect(await withClient(pool, (client) => Promise.resolve(clients.indexOf(client)))).toBe(0);
});

import { expect, onTestFinished, test, vi } from 'vitest';
import { postgresUrl } from '../test/harness/context.ts';
import { eventually } from '../test/harness/eventually.ts';
import { recordingLogger } from '../test/harness/recording-logger.ts';
import { faultOfUrl } from '../runtime/configuration.ts';
import { Client } from './client.ts';
import { MAX_AGE } from './expiry.ts';
import { createPool, type Database, rowsOf } from './pool.ts';

const pidOf = async (database: Database) =>
  (await rowsOf<{ pid: number }>(database, 'select pg_backend_pid() as pid'))[0]?.pid;

function openPool() {
  const { logger, warnings } = recordingLogger();
  const pool = createPool(postgresUrl(), { name: 'test', logger, max: 1 });
  onTestFinished(() => pool.end());
  return { pool, warnings };
}

// These fail if the driver stops emitting the messages of the server.
test.each(['set default_transaction_read_only = on', 'begin read only; create table never ()'])(
  'after "%s" on one connection, another pool replaces its own without a warning',
  async (sign) => {
    const [one, other] = [openPool(), openPool()];
    const before = await pidOf(other.pool);
    await one.pool.query(sign).catch(() => undefined);
    await eventually(async () => expect(await pidOf(other.pool)).not.toBe(before));
    expect(other.warnings()).toEqual([]);
  },
);

test('an old connection is replaced, but only when it is no longer in use', async () => {
  const { pool } = openPool();
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const client = await pool.connect();
  await vi.advanceTimersByTimeAsync(MAX_AGE);
  const before = await pidOf(client);
  client.release();
  expect(await pidOf(pool)).not.toBe(before);
});

test.each([
  'postgres://user:secret@127.0.0.1:1,127.0.0.1:2/app?target_session_attrs=read-write',
  'postgresql://127.0.0.1,127.0.0.2:1/app',
  'postgres://[::1]:1,[::1]:2/app',
  'postgres:///app?host=127.0.0.1,127.0.0.2&port=1',
  'postgres://user:secret@127.0.0.1:1/app, postgres://user:secret@127.0.0.1:2/app',
])('%s is refused because of its hosts', async (url) => {
  expect(faultOfUrl(url)).toContain('has several hosts');
  await expect(new Client({ connectionString: url }).connect()).rejects.toThrow('has several hosts');
});

test('a comma in a password or a parameter is not a list of hosts', () => {
  expect(faultOfUrl('postgres://user:a,b@127.0.0.1:1/app?options=-csearch_path%3Da,b')).toBeUndefined();
});

import { setImmediate } from 'node:timers/promises';
import type pg from 'pg';
import { expect, test, vi } from 'vitest';
import { adaptOlderDriver } from './older-driver.ts';

test.each([
  ['8.21, which sends none', false],
  ['8.22, which sends its own', true],
])('a parameter that cannot be serialized is followed by one Sync with pg %s', async (_, sendsSync) => {
  const sync = vi.fn();
  const connection = { sync, bind: () => JSON.stringify(1n) };
  adaptOlderDriver({ connection, getTransactionStatus: () => 'I', _queryQueue: [] } as unknown as pg.Client);
  expect(() => connection.bind()).toThrow(TypeError);
  if (sendsSync) connection.sync();
  await setImmediate();
  expect(sync).toHaveBeenCalledTimes(1);
});

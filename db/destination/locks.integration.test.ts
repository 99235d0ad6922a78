import { afterAll, beforeEach, expect, test } from 'vitest';
import { createLogger } from '../../runtime/logger.ts';
import { openEndput } from '../../test/harness/databases.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { hasRow, rowsOf } from '../pool.ts';
import { withLock } from './locks.ts';
import { createDestinationPool } from './pool.ts';

const { url, pool: other } = await openEndput();
const logger = createLogger('test', { LOG_LEVEL: 'silent', LOG_FORMAT: 'json' });
// A lock must leave the only connection to its work.
const pool = createDestinationPool(url, { name: 'test', logger, max: 1 });
afterAll(() => pool.end());
beforeEach(() => other.query('delete from ingestion.locks'));

const ran = () => Promise.resolve('ran');
const expire = () => other.query(`update ingestion.locks set expires_at = now() - interval '1 s'`);
const names = async () => (await rowsOf<{ name: string }>(other, 'table ingestion.locks')).map(({ name }) => name);

test('a lock has one owner at a time, and is released even if its work fails', async () => {
  const failing = withLock(pool, 'a', async () => {
    expect(await withLock(pool, 'a', ran)).toBeUndefined();
    expect(await withLock(pool, 'b', ran)).toBe('ran');
    throw new Error('broken');
  });
  await expect(failing).rejects.toThrow('broken');
  expect(await names()).toEqual([]);
});

test('the lock of a crashed process is taken over once it expires, and abandoned locks are deleted', async () => {
  await other.query(`insert into ingestion.locks select name, gen_random_uuid(), now() - age::interval
                       from (values ('a', '1 s'), ('late', '1 s'), ('abandoned', '2 days')) l (name, age)`);
  expect(await withLock(pool, 'a', ran)).toBe('ran');
  expect(await names()).toEqual(['late']);
});

test('a former owner can neither write nor release the lock', async () => {
  const result = await withLock(pool, 'a', async (lock) => {
    await other.query('update ingestion.locks set owner = gen_random_uuid()');
    return lock.transaction(ran);
  });
  expect([result, await names()]).toEqual([undefined, ['a']]);
});

test('a transaction keeps its lock beyond the expiry, and does not block renewals', async () => {
  const result = await withLock(other, 'a', (lock) =>
    lock.transaction(async () => {
      await expire();
      expect(await withLock(pool, 'a', ran)).toBeUndefined();
      const isRenewed = 'select from ingestion.locks where expires_at > now()';
      await eventually(async () => expect(await hasRow(pool, isRenewed)).toBe(true));
      return 'ran';
    }),
  );
  expect(result).toBe('ran');
});

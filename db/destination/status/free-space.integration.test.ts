import pg from 'pg';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { openEndput } from '../../../test/harness/databases.ts';
import { createPool, type Pool } from '../../pool.ts';
import { createSpaceProbe } from './free-space.ts';
import { createWriteProbe } from './reports.ts';

const { pool, url } = await openEndput();

/** As on a full disk, the table cannot grow, but its rows can still change. Resolves with a function that frees the space. */
async function fillDisk() {
  await pool.query(`
    create or replace function refuse() returns trigger language plpgsql as $$ begin raise disk_full using message = 'no space'; end $$;
    create trigger full_disk after insert on ingestion.process_reports for each row execute function refuse()`);
  const free = async () => {
    await pool.query('drop trigger if exists full_disk on ingestion.process_reports');
  };
  onTestFinished(free);
  return free;
}

test('the write probe reports a disk on which only updates succeed', async () => {
  expect(await createWriteProbe(pool)()).toBeUndefined();
  await fillDisk();
  expect(await createWriteProbe(pool)()).toBe('its disk is full (no space)');
});

test('a connection that fails for lack of space counts as a full disk, and any other as an outage', async () => {
  function probeWith(message: string) {
    const error = Object.assign(new pg.DatabaseError(message, 0, 'error'), { code: 'XX000' });
    const refuse = () => Promise.reject(error);
    return createWriteProbe({ query: refuse, connect: refuse } as unknown as Pool)();
  }
  expect(await probeWith('could not write init file')).toContain('its disk is full');
  await expect(probeWith('cache lookup failed')).rejects.toThrow('cache lookup failed');
});

test('the probe reuses its result for a few seconds, and then notices that there is space again', async () => {
  let now = 0;
  const probe = createSpaceProbe(pool, () => now);
  const free = await fillDisk();
  expect(await probe()).toContain('full');
  await free();
  expect(await probe()).toContain('full');
  now += 3_000;
  expect(await probe()).toBeUndefined();
});

test('the probe writes a temporary file, and leaves neither a row nor a setting behind', async () => {
  const own = createPool(url, { name: 'probe', logger: pino({ level: 'silent' }), max: 1 });
  onTestFinished(() => own.end());
  async function read() {
    await own.query('select pg_stat_force_next_flush()');
    const text = `select (select count(*) from ingestion.process_reports) as reports, current_setting('work_mem') as memory, temp_bytes::float8 as bytes
                    from pg_stat_database where datname = current_database()`;
    return (await own.query<{ bytes: number }>(text)).rows[0] ?? { bytes: NaN };
  }
  const before = await read();
  expect(await createSpaceProbe(own)()).toBeUndefined();
  const after = await read();
  expect(after.bytes - before.bytes).toBeGreaterThan(100_000);
  expect(after).toEqual({ ...before, bytes: after.bytes });
});

import { randomUUID } from 'node:crypto';
import { expect, test } from 'vitest';
import { openEndput } from '../../../test/harness/databases.ts';
import { readClaims, writeClaims } from './claims.ts';

const { pool } = await openEndput();
const consumer = randomUUID();

test.each([
  ['last while their consumer stalls', `seen_at = now() - interval '1 min', backend = pg_backend_pid()`, 1],
  ['end when their consumer has died', `seen_at = now() - interval '3 s', backend = 0`, 0],
  ['end after their time', 'until = now()', 0],
])('claims %s', async (_, change, left) => {
  await writeClaims(pool, consumer, { attempts: [], disconnected: ['primary'] }, 600_000);
  await pool.query(`update ingestion.claims set ${change}`);
  expect(await readClaims(pool)).toHaveLength(left);
});

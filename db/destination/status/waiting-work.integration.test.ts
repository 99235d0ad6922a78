import { defineKind, sendIn, Type } from 'order-ingestion';
import { expect, test } from 'vitest';
import { openEndput } from '../../../test/harness/databases.ts';
import { registerKinds } from '../kinds.ts';
import { registerLanes } from '../lanes.ts';
import { pollLane } from '../scheduler/poll.ts';
import { readDueWork } from './waiting-work.ts';

const { pool } = await openEndput();

test('a leased suspect counts as due work, unless it is a running job', async () => {
  await registerLanes(pool, [{ name: 'primary', kinds: ['job'] }]);
  await registerKinds(pool, [{ name: 'job', lane: 'primary', ordered: false, isServed: true }], []);
  await sendIn(pool, defineKind({ name: 'job', data: Type.Object({}), handle: () => undefined }), {});
  await pollLane(pool, { lane: 'primary', room: 1, leaseTime: 3_600_000 });
  const after = async (change: string) => {
    await pool.query(`update ingestion.line set ${change}`);
    return (await readDueWork(pool)).lanes;
  };
  expect(await after('lapses = 1')).toMatchObject([{ hasLeases: true, isRunnable: false }]);
  expect(await after('lapses = 2')).toMatchObject([{ hasLeases: false, isRunnable: true }]);
  expect(await after('job_lease = lease')).toMatchObject([{ hasLeases: true, isRunnable: false }]);
});

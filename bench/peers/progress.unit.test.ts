import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { openProgress } from './progress.ts';

const surroundings = {
  date: '2026-01-02',
  commit: 'abc1234',
  cores: 2,
  cpu: 'A',
  memoryGigabytes: 8,
  system: 'linux',
  node: '24.0.0',
  loadBefore: 0,
};

async function interruptedRun() {
  const folder = mkdtempSync(join(tmpdir(), 'order-ingestion-progress-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'rows.json');
  const progress = await openProgress(surroundings, file);
  await progress.add('send', [{ contender: 'ours', figures: { ms: 1 } }]);
  await progress.add('bulk', [
    { contender: 'ours', figures: { ms: 2 } },
    { contender: 'bullmq', figures: {}, error: 'stuck' },
  ]);
  return file;
}

it('the next run keeps the finished rows, and repeats the failed and missing ones', async () => {
  const next = await openProgress({ ...surroundings, commit: 'abc1234+' }, await interruptedRun());
  expect(['send', 'bulk', 'copy'].filter(next.hasSucceeded)).toEqual(['send']);
  expect(next.rows.send).toEqual([{ contender: 'ours', figures: { ms: 1 } }]);
  expect(next.surroundings.commit).toBe('abc1234+');
});

it.each([{ commit: 'def5678' }, { node: '22.18.0' }, { cpu: 'B' }])('a run with %o starts over', async (change) => {
  expect((await openProgress({ ...surroundings, ...change }, await interruptedRun())).rows).toEqual({});
});

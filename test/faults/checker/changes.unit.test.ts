import { expect, test } from 'vitest';
import { judgeChanges, type SlotRun } from './changes.ts';

const run = (messageId: string, start: number, end?: number, pid = 1): SlotRun => ({
  messageId,
  lane: 'a',
  pid,
  start,
  end,
});
const changes = [{ messageId: 'job', what: 'an erasure', answeredAt: 100 }];

test.each<[string, SlotRun[], number]>([
  ['all slots were taken at the answer', [run('x', 0, 150), run('y', 0, 150), run('job', 151)], 1],
  ['all slots were taken after the answer', [run('x', 110, 150), run('y', 120, 150), run('job', 151)], 1],
  ['it started before the answer', [run('x', 0, 50), run('y', 0, 150), run('job', 99)], 0],
  ['it has had a slot since before the answer', [run('x', 0, 90), run('y', 0, 900), run('job', 800)], 0],
  ['the full slots were those of another process', [run('x', 0, 150, 2), run('y', 0, 150, 2), run('job', 151)], 0],
  ['it never started', [run('x', 0, 150), run('y', 0, 150)], 0],
])('the start of a changed job is judged if %s', (_, runs, violations) => {
  expect([...judgeChanges({ runs, changes, slots: 2 })]).toHaveLength(violations);
});

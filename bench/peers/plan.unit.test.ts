import { expect, it } from 'vitest';
import manifest from '../../package.json' with { type: 'json' };
import { planOf } from './plan.ts';
import { linesOf } from './table.ts';

it('only a run without options replaces the published result', () => {
  expect(planOf([]).publishes).toBe('peers');
  for (const option of ['--rows=send', '--only=ours', '--rounds=1', '--scale=10'])
    expect(planOf([option]).publishes).toBeUndefined();
});

it('make bench WHAT=send-in replaces its own table, which has each row with and without a broker', () => {
  const args = manifest.scripts['bench-send-in'].split(' ').slice(-2);
  const { publishes, rows } = planOf(args);
  expect(publishes).toBe('send-in');
  expect(rows.map((row) => 'broker' in row)).toEqual([false, true, false, true]);
  expect(planOf([...args, '--rounds=1']).publishes).toBeUndefined();
});

it('options select rows and contenders, and scale the load', () => {
  expect(planOf(['--rows=bulk,http,copy', '--only=Graphile Worker, native', '--scale=10'])).toMatchObject({
    rows: [
      { name: 'bulk', contenders: ['graphile-worker'] },
      { name: 'copy', contenders: ['native'] },
    ],
    seconds: planOf([]).seconds * 10,
    tableRows: 2_000_000,
  });
});

it('the options of release 1.3.0 select rows', () => {
  expect(planOf(['--store', '--only=writers']).rows.map(({ name }) => name)).toEqual(['store', 'writers']);
});

it.each(['--rows=nothing', '--only=nobody', '--scale=0', '--rounds=x', '--rows=http --only=native'])(
  '%s is refused',
  (args) => {
    expect(() => planOf(args.split(' '))).toThrow(RangeError);
  },
);

it('the table marks the highest rate, the lowest time and each failure', () => {
  const lines = linesOf('send', [
    { contender: 'ours', figures: { 'messages/s': 2_000.4, ms: 3.14 } },
    { contender: 'bullmq', figures: { 'messages/s': 900, ms: 2 } },
    { contender: 'pg-boss', figures: {}, error: 'stuck' },
  ]);
  expect(lines.map((cells) => cells.join('|'))).toEqual([
    'messages/s|**2,000**|900||failed|||',
    'ms|3.1|**2**||failed|||',
  ]);
  expect(linesOf('send', [{ contender: 'ours', figures: {}, error: 'stuck' }]).flat()).toContain('failed');
});

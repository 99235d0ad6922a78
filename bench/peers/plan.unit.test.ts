import { expect, it } from 'vitest';
import { planOf, ROWS, sizeOf } from './plan.ts';

it('only a run without options replaces the published result', () => {
  expect(planOf([]).isFull).toBe(true);
  for (const option of ['--rows=typical-10,typical-100', '--only=ours', '--rounds=1', '--scale=10'])
    expect(planOf([option]).isFull).toBe(false);
});

it('a run without options measures every row', () => {
  expect(planOf([]).rows.map(({ name }) => name)).toEqual(Object.keys(ROWS));
});

it('--size and --scale apply to the backlog', () => {
  const sizes = [[], ['--scale=10'], ['--size=7000']].map((args) => sizeOf(ROWS.backlog, planOf(args)));
  expect(sizes).toEqual([500_000, 5_000_000, 7_000]);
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

it.each(['--rows=nothing', '--only=nobody', '--scale=0', '--rounds=x', '--rows=http --only=native'])(
  '%s is refused',
  (args) => {
    expect(() => planOf(args.split(' '))).toThrow(RangeError);
  },
);

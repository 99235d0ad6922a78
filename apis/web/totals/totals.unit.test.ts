import { expect, test } from 'vitest';
import type { Total } from '../../../db/destination/totals.ts';
import { addMoney, revenueOfSources } from '../../../plugins/orders/web/fields.ts';
import { feedTotals, shownTotals } from './shown.ts';
import { pauseAfter } from './totals.ts';

const NOW = new Date('2026-01-01T00:00:00.000Z');
const total = (source: string, state: Total['state'], messages: number, more: Partial<Total> = {}): Total => ({
  ...{ source, state, messages, attempt: null, reason: null, amount: '0' },
  ...more,
});
/** Totals as the database returns them: message counts by attempt, and the revenue in a separate row. */
const stored = (source: string, orders: number): Total[] => [
  total(source, 'stored', orders, { attempt: 1 }),
  total(source, 'stored', 0, { amount: `${orders}.01` }),
];

test('totals are summed by source, by attempt and by reason', () => {
  const totals = shownTotals(
    [
      ...stored('system_2', 3),
      total('system_2', 'stored', 2, { attempt: 4 }),
      total('system_1', 'waiting', 7),
      total('system_1', 'dead', 2, { reason: 'invalid_message' }),
      total('system_2', 'dead', 1, { reason: 'invalid_message' }),
      total('system_2', 'discarded', 5, { reason: 'attempts_exhausted' }),
    ],
    NOW,
    NOW,
    [revenueOfSources],
  );
  expect(totals).toEqual({
    as_of: NOW.toISOString(),
    sources: [
      { source: 'system_1', stored: 0, revenue: '0.00', waiting: 7, dead: 2, discarded: 0 },
      { source: 'system_2', stored: 5, revenue: '3.01', waiting: 0, dead: 1, discarded: 5 },
    ],
    waiting: { count: 7, next_due_at: NOW.toISOString() },
    attempts_needed: [
      { attempt: 1, messages: 3 },
      { attempt: 4, messages: 2 },
    ],
    dead_by_reason: [{ reason: 'invalid_message', count: 3 }],
  });
});

test('the feed has the largest sources and a sum of the others', () => {
  const few = [...stored('system_1', 5), ...stored('system_2', 3)];
  expect(feedTotals(few, undefined, NOW, [])).toEqual(shownTotals(few, undefined, NOW));

  const names = Array.from({ length: 1_000 }, (_, n) => stored(`source ${n}`, n + 1));
  const totals = [...names.flat(), ...stored('others', 5), total('waits', 'waiting', 7)];
  expect(shownTotals(totals, undefined, NOW).sources).toHaveLength(1_002);
  const { sources } = feedTotals(totals, undefined, NOW, [revenueOfSources]);
  expect(sources).toHaveLength(21);
  // The sum of 1 to 980, a source that is really named "others", and the waiting messages.
  expect(sources.at(-1)).toEqual({
    ...{ source: 'others', stored: (980 * 981) / 2 + 5, revenue: '480704.81', waiting: 7, dead: 0, discarded: 0 },
  });
});

test('money is added exactly to the cent', () => {
  expect(addMoney('0.00', '0.05')).toBe('0.05');
  expect(addMoney('12.50', '-0.75')).toBe('11.75');
  expect(addMoney('99999999999999999.99', '0.01')).toBe('100000000000000000.00');
});

test('the totals are read less often while every read is slow, but not after a single stall', () => {
  expect(pauseAfter([])).toBe(250);
  expect(pauseAfter([5, 5, 5])).toBe(250);
  expect(pauseAfter([5, 5, 400])).toBe(800);
  expect(pauseAfter([400])).toBe(800);
  expect(pauseAfter([120, 100, 110])).toBe(3_000);
  expect(pauseAfter([900, 900, 900])).toBe(10_000);
});

import { expect, test } from 'vitest';
import { createFeed } from '../../apis/web/feed/feed.ts';
import type { Delta } from '../../apis/web/feed/messages.ts';
import { attemptRows, byMinute, outcomeBars, roundUp } from '../../apis/pages/browser/live/charts.js';
import { flowNumbers } from '../../apis/pages/browser/live/flow.js';
import { createFeedState } from '../../apis/pages/browser/live/state.js';
import { fakeAttempt, fakeTotals } from '../browser/fake-shop.ts';

const bucket = (succeeded: number, retrying = 0, dead = 0, at = '2026-01-01T00:00:00.000Z') => ({
  at,
  succeeded,
  retrying,
  dead,
});

test('the diagram shows the two sources with the most messages and counts the others', () => {
  const { state } = createFeedState();
  const totals = fakeTotals({ stored: 5 });
  const [first] = totals.sources;
  if (!first) throw new Error('no source');
  totals.sources.push({ ...first, source: 'a_big_one', stored: 900 });
  state.totals = totals;
  state.rates = {
    over_seconds: 5,
    outcomes: { succeeded: 8, retrying: 2, dead: 1 },
    from_retry: 7,
    sources: [{ source: 'a_big_one', succeeded: 8, retrying: 2, dead: 1, first_attempts: 4 }],
  };
  const { parts, others } = flowNumbers(state);
  expect([parts.source_1, parts.source_2]).toEqual([
    { name: 'a_big_one', number: 900, rate: 4 },
    { name: 'system_1', number: 5, rate: 0 },
  ]);
  expect(others).toBe(1);
  expect([parts.attempts.rate, parts.retry.rate, parts.queue.rate]).toEqual([11, 2, 7]);
  expect(parts.destination).toMatchObject({ number: 905, rate: 8 });
});

test('rates are hidden during a broker outage, and unknown counts are not zero', () => {
  const { state } = createFeedState();
  const away = { state: 'away', since: '' } as const;
  state.connections = { broker: away, endput: away };
  const { parts } = flowNumbers(state);
  expect(parts.attempts.rate).toBeUndefined();
  expect(parts.destination.number).toBeUndefined();
  expect(parts.source_1.name).toBeUndefined();
});

test('retries and redrives do not count as messages from the sources', () => {
  const now = 1_000_000;
  const feed = createFeed({ copyId: 'copy', maxAttempts: 5, now });
  const page = createFeedState();
  const attempt = (outcome: 'succeeded' | 'retrying', cycle: number, number: number) =>
    feed.attempt('system_1', outcome, () => fakeAttempt({ outcome, cycle, attempt: number }), {
      cycle,
      attempt: number,
    });
  const flowAt = (seconds: number) => {
    page.apply(JSON.parse(String(feed.flush(now + seconds * 1_000)?.bytes)) as Delta);
    return flowNumbers(page.state);
  };
  for (let n = 0; n < 3; n += 1) attempt('retrying', 0, 1);
  const first = flowAt(1);
  expect([first.parts.source_1.rate, first.parts.queue.rate, first.parts.retry.rate]).toEqual([3, 0, 3]);
  for (let second = 2; second <= 6; second += 1) {
    attempt('retrying', 0, 2);
    attempt('succeeded', 0, 3);
    attempt('succeeded', 1, 1);
    flowAt(second);
  }
  const { parts } = flowNumbers(page.state);
  expect([parts.source_1.rate, parts.queue.rate, parts.retry.rate, parts.attempts.rate]).toEqual([0, 2, 1, 3]);
});

test('a purchase comes from its source with its first step, and its later steps are not retries', () => {
  const now = 1_000_000;
  const feed = createFeed({ copyId: 'copy', maxAttempts: 5, now });
  const page = createFeedState();
  feed.arrived({ message_id: '1', source: 'storefront', title: 'Mug', at: '' });
  feed.attempt('storefront', 'succeeded', undefined, { cycle: 0, attempt: 1, step: 5 });
  feed.attempt('storefront', 'succeeded', undefined, { cycle: 0, attempt: 1, step: 2, isEarly: true });
  page.apply(JSON.parse(String(feed.flush(now + 2_000)?.bytes)) as Delta);
  const { parts } = flowNumbers(page.state);
  expect([parts.source_1.rate, parts.queue.rate, parts.destination.rate]).toEqual([0.5, 0, 1]);
  expect(page.state.buckets.at(-1)).toMatchObject({ succeeded: 2, ended_early: 1 });
});

test('bars are proportional, with the newest on the right', () => {
  const { paths, axis, top } = outcomeBars([{ ...bucket(50, 0, 0), ended_early: 10 }, bucket(80, 20, 25)]);
  expect([top, axis]).toEqual([100, 80]);
  expect(paths.succeeded).toBe('M148.12 48h.76v32h-.76zM149.12 16h.76v64h-.76z');
  expect(paths.ended).toBe('M148.12 40h.76v8h-.76z');
  expect(paths.retrying).toBe('M149.12 0h.76v16h-.76z');
  expect(paths.dead).toBe('M149.12 80h.76v20h-.76z');
  expect(outcomeBars([]).paths).toEqual({ succeeded: '', ended: '', retrying: '', dead: '' });
  expect([1, 3, 7, 11, 20_001].map(roundUp)).toEqual([1, 5, 10, 20, 50_000]);
});

test('the table groups the bars by minute, newest first', () => {
  const minutes = byMinute([bucket(1), bucket(2, 1), bucket(4, 0, 1, '2026-01-01T00:01:02.000Z')]);
  expect(minutes.map(({ succeeded, retrying, dead }) => [succeeded, retrying, dead])).toEqual([
    [4, 0, 1],
    [3, 1, 0],
  ]);
});

test('the histogram has a row for each possible attempt, and for higher ones that occurred', () => {
  expect(attemptRows([{ attempt: 2, messages: 9 }], 3)).toEqual([
    { attempt: 1, messages: 0 },
    { attempt: 2, messages: 9 },
    { attempt: 3, messages: 0 },
  ]);
  expect(attemptRows([{ attempt: 7, messages: 1 }], 2).map(({ attempt }) => attempt)).toEqual([1, 2, 7]);
  expect(attemptRows([], 1_000)).toHaveLength(12);
});

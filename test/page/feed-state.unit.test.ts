import { expect, test } from 'vitest';
import { bestSellers } from '../../plugins/orders/web/products.ts';
import { createFeed } from '../../apis/web/feed/feed.ts';
import type { Delta, Snapshot } from '../../apis/web/feed/messages.ts';
import { attemptKey, chooseAttempts, createAttemptList } from '../../apis/pages/browser/live/messages.js';
import { createFeedState, sumOf } from '../../apis/pages/browser/live/state.js';
import { createBestSellers, revenueOf } from '../../plugins/orders/pages/browser/live/products.js';
import { fakeAttempt, fakeProduct, fakeTotals } from '../browser/fake-shop.ts';

/** A page connected to the real feed. `anew` returns the state of a page that connects now. */
function follow() {
  let now = 0;
  const feed = createFeed({ copyId: 'copy', maxAttempts: 5, now });
  const anew = () => {
    const core = createFeedState();
    const sellers = createBestSellers();
    const page = {
      state: () => ({ ...core.state, best: sellers.best, count: sellers.count }),
      apply(frame: Snapshot | Delta) {
        core.apply(frame);
        sellers.apply(frame);
      },
    };
    for (const bytes of feed.answer({ type: 'hello' }).frames) page.apply(JSON.parse(bytes.toString()) as Snapshot);
    return page;
  };
  const page = anew();
  return {
    feed,
    page,
    flush: () => {
      now += 1_000;
      const frame = feed.flush(now);
      if (frame) page.apply(JSON.parse(frame.bytes.toString()) as Delta);
    },
    anew: () => anew().state(),
  };
}

test('a page that applied every delta has the same state as a new page', () => {
  const { feed, page, flush, anew } = follow();
  for (let round = 1; round <= 200; round += 1) {
    feed.connection('endput', round % 7 === 0 ? 'away' : 'up', round * 1_000);
    feed.totals(fakeTotals({ stored: round, dead: round % 5, revenue: `${round}.10` }));
    const names = ['mug', 'desk', 'lamp', 'oil'].filter((_, index) => (round + index) % 3 > 0);
    feed.lists(
      bestSellers(
        names.map((name) => fakeProduct(name, round)),
        round,
      ),
    );
    feed.queues({ primary_ready: round % 11 });
    feed.attempt('system_1', 'succeeded', () => fakeAttempt());
    flush();
    expect(page.state()).toEqual(anew());
  }
  expect(page.state().buckets.length).toBeLessThanOrEqual(150);
});

test('the sum over all sources is exact to the cent', () => {
  const totals = fakeTotals({ stored: 3, revenue: '90071992547409.93' });
  const [first] = totals.sources;
  if (!first) throw new Error('no source');
  totals.sources.push({ ...first, source: 'system_3', revenue: '0.1' });
  expect(sumOf(totals)).toMatchObject({ stored: 6 });
  expect(revenueOf(totals)).toBe('90071992547410.03');
  expect(revenueOf(fakeTotals())).toBe('0.00');
});

test('the list shows each attempt once, newest first, up to its limit', () => {
  const [a, b, c, d] = [1, 2, 3, 4].map(() => fakeAttempt());
  if (!a || !b || !c || !d) throw new Error('no attempts');
  const list = createAttemptList(3, [b, a]);
  list.note([d, c, b], 3);
  expect(list.waiting()).toBe(3);
  list.take(5, 0);
  expect(list.shown().map(attemptKey)).toEqual([d, c, b].map(attemptKey));
  expect(list.waiting()).toBe(0);
});

test('a burst is shown completely, a few attempts at a time, oldest first', () => {
  const list = createAttemptList(40, []);
  const burst = Array.from({ length: 12 }, () => fakeAttempt());
  list.note(burst, 12);
  list.take(5, 0);
  expect(list.shown()).toEqual(burst.slice(-5));
  expect(list.waiting()).toBe(7);
  const later = fakeAttempt();
  list.note([later], 1);
  list.take(5, 0);
  expect(list.waiting()).toBe(3);
  list.take(5, 0);
  expect(list.waiting()).toBe(0);
  expect(list.shown()).toEqual([later, ...burst]);
  expect(list.sampled(0)).toBeUndefined();
});

test('the backlog is limited, but its count is exact', () => {
  const list = createAttemptList(10, []);
  for (let frame = 0; frame < 1_000; frame += 1) list.note([fakeAttempt(), fakeAttempt()], 1_000);
  expect(list.waiting()).toBe(1_000_000);
  list.take(4, 0);
  expect(list.waiting()).toBe(6);
  list.take(4, 0);
  expect(list.shown()).toHaveLength(8);
  expect(list.waiting()).toBe(2);
  expect(list.sampled(0)).toEqual({ shown: 8, of: 1_000_000 - 2 });
});

test('later successes do not displace a dead letter in the backlog', () => {
  const list = createAttemptList(10, []);
  const dead = fakeAttempt({ outcome: 'dead' });
  list.note([dead], 1);
  for (let frame = 0; frame < 100; frame += 1) list.note([fakeAttempt(), fakeAttempt()], 2);
  list.take(1, 0);
  expect(list.shown()).toEqual([dead]);
});

test('the list reports a sample only if it left something out', () => {
  const list = createAttemptList(40, []);
  const show = (of: number, now: number) => {
    list.note(
      Array.from({ length: 5 }, () => fakeAttempt()),
      of,
    );
    list.take(5, now);
  };
  show(5, 0);
  expect(list.sampled(100)).toBeUndefined();
  show(95, 300);
  // Shorter spans count as one second.
  expect(list.sampled(300)).toEqual({ shown: 10, of: 100 });
  show(100, 2_000);
  expect(list.sampled(2_000)).toEqual({ shown: 7.5, of: 100 });
  expect(list.sampled(3_100)).toEqual({ shown: 10 / 2.8, of: 195 / 2.8 });
  expect(list.sampled(5_000)).toBeUndefined();
});

test('a sample prefers dead letters, but does not consist of them only', () => {
  const dead = Array.from({ length: 10 }, () => fakeAttempt({ outcome: 'dead' }));
  const stored = Array.from({ length: 10 }, () => fakeAttempt());
  const chosen = chooseAttempts([...stored, ...dead], 5);
  expect(chosen.map(({ outcome }) => outcome)).toEqual(['succeeded', 'succeeded', 'dead', 'dead', 'dead']);
  expect(chooseAttempts(stored.slice(0, 2), 5)).toHaveLength(2);
});

import { expect, onTestFinished, test, vi } from 'vitest';
import type { Share } from '../budget.ts';
import { consumerShares, webShares } from './budgets.ts';

/** Asks for connections and never returns them. Returns how many the share has gained. */
function take(share: Share | undefined, count = 100): number {
  if (!share) return 0;
  const before = share.limits[0].used;
  for (let n = 0; n < count; n += 1) share.budget.take(share).catch(() => undefined);
  return share.limits[0].used - before;
}

const SIZES = [5, 6, 7, 8, 12, 20, 100];

test.each(SIZES)(
  'with %i connections, a lane that hangs in every way leaves some for another lane and for polls',
  (size) => {
    for (const use of ['query', 'store', 'settling'] as const) {
      const shares = consumerShares(size);
      for (const share of [shares.listen, ...Object.values(shares.lane())]) take(share);
      expect([take(shares.lane()[use], 1), take(shares.own, 1)]).toEqual([1, 1]);
    }
  },
);

test.each(SIZES)(
  'with %i connections, settling and polls continue while all lanes hang in query, or in store',
  (size) => {
    for (const use of ['query', 'store'] as const) {
      const shares = consumerShares(size);
      take(shares.listen);
      for (let n = 0; n < size; n += 1) take(shares.lane()[use]);
      expect([take(shares.lane().settling, 1), take(shares.own, 1)]).toEqual([1, 1]);
    }
  },
);

test.each(SIZES)(
  'with %i connections, work under a lock, a request and its record each get one in a web process',
  (size) => {
    const { verify, commands, requests, attemptLog } = webShares(size);
    for (const share of [verify.budget.roles.lock, verify]) expect(take(share)).toBeGreaterThan(0);
    take(commands);
    for (const share of [requests, attemptLog]) expect(take(share)).toBeGreaterThan(0);
  },
);

test('a wait fails only once the database has stopped responding', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const { own, listen } = consumerShares(5);
  const onFailure = vi.fn();
  take(listen, 1);
  own.budget.take(listen).catch(onFailure);
  for (let second = 0; second < 60; second += 1) {
    (await own.budget.take(own))(true);
    await vi.advanceTimersByTimeAsync(1_000);
  }
  expect(onFailure).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(60_000);
  expect(onFailure).toHaveBeenCalled();
});

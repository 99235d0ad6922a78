import { createHash, randomUUID } from 'node:crypto';
import { bestSellers, type Product } from '../../plugins/orders/web/products.ts';
import type { attemptFields, Revenue } from '../../plugins/orders/web/fields.ts';
import type { AttemptEvent, SourceTotals, Totals } from '../../apis/web/schemas.ts';
import type { Feed } from '../../apis/web/feed/feed.ts';

const NAMES = [
  'White mug',
  'Oak desk',
  'Linen shirt',
  'Trail shoes',
  'Desk lamp',
  'Olive oil',
  'Wool blanket',
  'Kettle',
];

type OrderAttempt = AttemptEvent & ReturnType<typeof attemptFields>;
type ShopTotals = Omit<Totals, 'sources'> & { sources: (SourceTotals & Revenue)[] };

/** An attempt that has just finished, as in the feed. */
export function fakeAttempt(of: Partial<OrderAttempt> = {}): OrderAttempt {
  const outcome = of.outcome ?? 'succeeded';
  const at = of.at ?? new Date().toISOString();
  return {
    message_id: randomUUID(),
    cycle: 0,
    attempt: 1,
    outcome,
    source: 'system_1',
    source_id: 149,
    title: 'White mug',
    price: '12.50',
    at,
    duration_ms: 3.2,
    error: outcome === 'succeeded' ? null : { kind: 'transient', message: 'simulated failure: succeeds at attempt 3' },
    reason: outcome === 'dead' ? 'attempts_exhausted' : null,
    next_attempt_at: outcome === 'retrying' ? new Date(Date.parse(at) + 10_000).toISOString() : null,
    ...of,
  };
}

/** Totals of two sources, zero by default. */
export function fakeTotals(
  of: { stored?: number; dead?: number; waiting?: number; revenue?: string } = {},
): ShopTotals {
  const { stored = 0, dead = 0, waiting = 0, revenue = '0.00' } = of;
  const none = { stored: 0, revenue: '0.00', waiting: 0, dead: 0, discarded: 0 };
  return {
    as_of: new Date().toISOString(),
    sources: [
      { ...none, source: 'system_1', stored, revenue, waiting, dead },
      { ...none, source: 'system_2' },
    ],
    waiting: { count: waiting, next_due_at: waiting > 0 ? new Date(Date.now() + 7_000).toISOString() : null },
    attempts_needed: stored > 0 ? [{ attempt: 1, messages: stored }] : [],
    dead_by_reason: dead > 0 ? [{ reason: 'attempts_exhausted', count: dead }] : [],
  };
}

/** The key of a product, a UUID derived from its name. */
export const fakeKey = (product: string): string =>
  createHash('sha256')
    .update(product)
    .digest('hex')
    .replace(/^(.{8})(.{4})(.{4})(.{4})(.{12}).*$/, '$1-$2-$3-$4-$5');

/** A product with the given number of orders. */
export const fakeProduct = (product: string, orders: number, price = 12.5): Product => ({
  key: fakeKey(product),
  product,
  last_price: price.toFixed(2),
  last_stored_at: new Date().toISOString(),
  orders,
  revenue: (price * orders).toFixed(2),
});

/**
 * Simulates a constant rate of attempts from two sources until it is stopped. 10 percent are retries and 1 percent are dead
 * letters; totals and products are updated to match.
 */
export function startBusyShop({ feed }: { feed: Feed }, attemptsPerSecond: number) {
  const products = Array.from({ length: 48 }, (_, index) =>
    fakeProduct(`${NAMES[index % NAMES.length] ?? ''} ${index}`, 1 + Math.floor(index / 4), 5 + index * 3.25),
  );
  let stored = 0;
  let dead = 0;
  let attempts = 0;
  const TICK = 10;
  let owed = 0;
  feed.connection('endput', 'up', Date.now());
  feed.connection('broker', 'up', Date.now());
  const timer = setInterval(() => {
    owed += (attemptsPerSecond * TICK) / 1000;
    for (; owed >= 1; owed -= 1) {
      attempts += 1;
      const outcome = attempts % 100 === 0 ? 'dead' : attempts % 10 === 0 ? 'retrying' : 'succeeded';
      const source = attempts % 3 === 0 ? 'system_2' : 'system_1';
      const product = products[(attempts * 31) % products.length];
      if (product === undefined) throw new Error('no product');
      if (outcome === 'succeeded') {
        stored += 1;
        product.orders += 1;
        product.revenue = (Number(product.revenue) + Number(product.last_price)).toFixed(2);
      }
      if (outcome === 'dead') dead += 1;
      const position = { cycle: 0, attempt: outcome === 'dead' ? 5 : 1 + (attempts % 4) };
      const { product: name, last_price: price } = product;
      feed.attempt(
        source,
        outcome,
        () => fakeAttempt({ outcome, source, source_id: attempts, title: name, price, ...position }),
        position,
      );
    }
    feed.totals(fakeTotals({ stored, dead, waiting: Math.round(attemptsPerSecond / 2), revenue: `${stored}.00` }));
    const sorted = products.map((product) => ({ ...product })).sort((a, b) => b.orders - a.orders);
    feed.lists(bestSellers(sorted, sorted.length));
    feed.queues({ primary_ready: attempts % 500 });
  }, TICK);
  return { stop: () => clearInterval(timer), attempts: () => attempts };
}

import { setTimeout as sleep } from 'node:timers/promises';
import { eventually } from '../harness/eventually.ts';
import type { OurProcess } from '../harness/processes.ts';
import { call, type System } from '../harness/system.ts';
import { isWhole } from './form.ts';
import { despiteOutage } from './outage.ts';

/** Orders that are inserted into a source at a time. The negative ones never succeed. */
const POSITIVE = 80;
const NEGATIVE = 20;

/** Inserts and publishes orders continuously, even during a fault. `stop` publishes the remaining ones. */
export function keepFlowing(apis: readonly OurProcess[]) {
  const stop = new AbortController();
  let runs = 0;
  const feed = async (api: OurProcess) => {
    while (!stop.signal.aborted) {
      await call(api, 'POST', '/v0/insert-data', { positive_inserts: POSITIVE, negative_inserts: NEGATIVE });
      // 409 if the previous run is still going, 503 if no node of the broker is available. The next run includes these rows.
      const { status } = await call(api, 'POST', '/v0/process/run?wait=true');
      if (status === 202) runs += 1;
      // The short form leaves the CPU to the test files that run beside it.
      await sleep(isWhole ? 100 : 1_500);
    }
  };
  const feeding = apis.map(feed);
  // Errors are reported by `stop`.
  for (const one of feeding) one.catch(() => undefined);
  return {
    async stop(): Promise<void> {
      stop.abort();
      await Promise.all(feeding);
      for (const api of apis) await despiteOutage(() => publishRest(api));
      if (runs === 0) throw new Error('no run was ever started');
    },
  };
}

async function publishRest(api: OurProcess): Promise<void> {
  await call(api, 'POST', '/v0/process/run?wait=true');
  const { body } = await call(api, 'GET', '/v0/process');
  const { unpublished } = body as { unpublished: number };
  if (unpublished !== 0) throw new Error(`some rows are unpublished: ${JSON.stringify(body)}`);
}

/** The window in milliseconds for measuring a rate. Longer than a run of a source and the pause after it. */
const RATE_WINDOW = 5_000;

/** Reads the number of stored orders every 100 ms. */
export function watchProgress(system: Pick<System, 'endput'>) {
  const seen: { at: number; stored: number }[] = [];
  const stop = new AbortController();
  const look = async () => {
    const [row] = await system.endput<{ n: number }>('select count(*)::int as n from orders');
    seen.push({ at: Date.now(), stored: row?.n ?? 0 });
  };
  const watching = (async () => {
    while (!stop.signal.aborted) {
      await look();
      await sleep(100);
    }
  })();
  watching.catch(() => undefined);
  const stored = () => seen.at(-1)?.stored ?? 0;
  return {
    stored,
    /** Resolves when `count` more orders are stored. */
    untilMore(count: number, timeout: number): Promise<void> {
      const before = stored();
      return eventually(
        () => {
          if (stored() < before + count) throw new Error(`${stored() - before} of ${count} more orders are stored`);
        },
        timeout,
        50,
      );
    },
    /** The longest time in milliseconds without a stored order, between two points in time. */
    longestPause(from: number, to: number): number {
      let longest = 0;
      let lastRise = from;
      let last: number | undefined;
      for (const { at, stored: now } of seen.filter(({ at }) => at >= from && at <= to)) {
        if (last !== undefined && now > last) {
          longest = Math.max(longest, at - lastRise);
          lastRise = at;
        }
        last = now;
      }
      return Math.max(longest, to - lastRise);
    },
    /** The average number of orders stored per second, from the first one until `to`. */
    rateUpTo(to: number): number {
      const rising = seen.filter(({ at, stored: now }) => at <= to && now > 0);
      const [first, last] = [rising.at(0), rising.at(-1)];
      if (!first || !last || last.at === first.at) throw new Error('too few orders were stored to measure a rate');
      return ((last.stored - first.stored) / (last.at - first.at)) * 1000;
    },
    /** The longest time in milliseconds with fewer than `rate` stored orders per second, between two points in time. */
    longestSlump(from: number, to: number, rate: number): number {
      const within = seen.filter(({ at }) => at >= from && at <= to);
      let longest = 0;
      let lastFull = from;
      let windowStart = 0;
      for (const { at, stored: now } of within) {
        while (at - (within[windowStart + 1]?.at ?? at) >= RATE_WINDOW) windowStart += 1;
        const start = within[windowStart];
        if (!start || at - start.at < RATE_WINDOW || ((now - start.stored) / (at - start.at)) * 1000 >= rate)
          lastFull = at;
        longest = Math.max(longest, at - lastFull);
      }
      return longest;
    },
    async stop(): Promise<void> {
      stop.abort();
      await watching;
    },
  };
}

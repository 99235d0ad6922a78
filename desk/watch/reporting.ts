// Tells the other consumers of a kind how far this one has stored its deliveries. Their counts of a queue don't include what we hold.
import { randomUUID } from 'node:crypto';
import type { Pool } from '../../db/pool.ts';
import type { Tallies } from '../../rabbitmq/foreign/tally.ts';
import { READER_TIMEOUT, removeReader, reportReader } from '../store/watermarks.ts';
import { advance, NO_PROGRESS } from './watermark.ts';

/** A consumer only trusts its count of a queue for this many milliseconds, because another one may return deliveries to that queue. */
export const COUNT_LASTS = READER_TIMEOUT / 2;
/** The longest pause between two reports, in milliseconds. */
const INTERVAL = READER_TIMEOUT / 3;

export function createReporter(pool: Pool, kind: string, tallies: Tallies) {
  const id = randomUUID();
  let progress = NO_PROGRESS;
  let reportedAt = -Infinity;
  let timer: NodeJS.Timeout | undefined;

  /** Deliveries that we have returned are no longer held, but not stored either. The others have to count the queue again first. */
  const hasJustReturned = () => performance.now() - tallies.total().returnedAt < COUNT_LASTS;

  /** `now` is on the database's clock. Resolves with the time up to which the other consumers have stored their deliveries. */
  function reportOnce(now: number): Promise<number> {
    const { held, stored } = tallies.total();
    if (!hasJustReturned()) progress = advance(progress, { at: now, waiting: held, gone: stored });
    reportedAt = performance.now();
    return reportReader(pool, kind, id, progress.watermark);
  }

  /** Repeats the report until the next call. A slow round of the watcher would otherwise make the others think that we are gone. */
  function report(now: number): Promise<number> {
    const offset = now - performance.now();
    clearInterval(timer);
    // The next round reports an outage of the database.
    timer = setInterval(() => void reportOnce(performance.now() + offset).catch(() => undefined), INTERVAL).unref();
    return reportOnce(now);
  }

  return {
    report,
    /** Call this instead of `report` while there are no open sends. */
    async rest(now: number): Promise<void> {
      clearInterval(timer);
      if (performance.now() - reportedAt > INTERVAL) await reportOnce(now);
    },
    async close(): Promise<void> {
      clearInterval(timer);
      // If deliveries return to their queue, our last report has to hold up the others until it times out.
      if (reportedAt > -Infinity && tallies.total().held === 0 && !hasJustReturned())
        await removeReader(pool, kind, id);
    },
  };
}

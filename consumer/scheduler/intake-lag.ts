// Messages can wait in an intake queue for a long time, for example while no consumer runs. A scheduled message that becomes due meanwhile
// must not overtake them, so the scheduler needs to know when they were sent, and how far behind the queue is.
import type { ConsumeMessage } from 'amqplib';
import { reportIntakeLag } from '../../db/destination/scheduler/pending.ts';
import type { Pool } from '../../db/pool.ts';
import { parsedOf } from '../../messages/body.ts';
import { HEADERS, readCount } from '../../rabbitmq/headers.ts';
import type { OutageHold } from '../outage/hold.ts';

/** A queue counts as lagging once its messages are older than this many milliseconds. */
const TOLERATED_LAG = 1_000;

/** How long the scheduler trusts a lag report, in milliseconds. Reports expire because their consumer may crash or be on standby. */
const REPORT_LASTS = { atStart: 10_000, duringBatch: 30_000, afterBatch: 2_000 };

/** Returns each message's send time, in epoch milliseconds. Only our publisher and the outbox provide send times. */
export function sendTimesOf({ properties: { headers } }: ConsumeMessage): (number | undefined)[] {
  const header: unknown = headers?.[HEADERS.sentAt];
  const times =
    typeof header === 'string' ? parsedOf(Buffer.from(header)) : [readCount(headers, HEADERS.issued) / 1_000];
  return Array.isArray(times) ? times.map(pastTimeOf) : [];
}

/** The send time for messages that lack our own time headers. AMQP timestamps have one-second resolution, so use the end of that second. */
export const timestampOf = ({ properties: { timestamp } }: ConsumeMessage): number | undefined =>
  typeof timestamp === 'number' && timestamp > 0 ? pastTimeOf((timestamp + 1) * 1_000) : undefined;

const pastTimeOf = (time: unknown): number | undefined =>
  typeof time === 'number' && time > 0 ? Math.min(Math.floor(time), Date.now()) : undefined;

/** Resolves with a batch wrapper that tells the scheduler how far behind the lane's intake queue is. Call this before the lane's first poll. */
export async function trackIntakeLag(
  lane: string,
  hasBacklog: boolean,
  { pool, hold }: { pool: Pool; hold: OutageHold },
) {
  const report = (duration: number, reached?: Date) => hold(() => reportIntakeLag(pool, lane, duration, reached));
  if (hasBacklog) await report(REPORT_LASTS.atStart);
  return async (batch: readonly ConsumeMessage[], accept: () => Promise<void>): Promise<void> => {
    const times = batch.flatMap(sendTimesOf).filter((time) => time !== undefined);
    if (times.every((time) => time > Date.now() - TOLERATED_LAG)) return accept();
    await report(REPORT_LASTS.duringBatch);
    await accept();
    await report(REPORT_LASTS.afterBatch, new Date(times.reduce((a, b) => Math.max(a, b))));
  };
}

// Tells the destination which handlers are running. It ignores those that only one sample has found, so a fast attempt costs nothing.
import { randomUUID } from 'node:crypto';
import { reportRunning, type Running, RUNNING_TTL } from '../../db/destination/running.ts';
import type { Message } from '../../messages/message.ts';
import { CLAIM_INTERVAL } from '../claims.ts';
import type { Needs } from '../context.ts';

const RENEWAL = RUNNING_TTL / 3;
/** Among more attempts than this, most are only waiting for their commit. They are then reported from their third sample on. */
const FEW = 100;

/** An attempt that has progress to show does not wait for a second sample. */
export type Reported = Running & { hasProgress?: true };

/** Returns a function that reports a sample. Its calls must not overlap. */
export function createRunningReport({ pool }: Needs<'pool'>) {
  const consumer = randomUUID();
  let reportedAt = new Map<Message, number>();
  /** The number of this consumer's rows. It is unknown after a failed report. */
  let rows: number | undefined = 0;

  return async (sample: readonly Reported[]): Promise<void> => {
    const [now, before] = [performance.now(), reportedAt];
    const shortest = sample.length > FEW ? 1.5 * CLAIM_INTERVAL : 0;
    const slow = sample.filter((one) => one.hasProgress === true || one.elapsed > shortest || before.has(one.message));
    const changed = slow.filter(
      ({ message }) => rows === undefined || now - (before.get(message) ?? -Infinity) >= RENEWAL,
    );
    reportedAt = new Map(slow.map(({ message }) => [message, before.get(message) ?? now]));
    for (const { message } of changed) reportedAt.set(message, now);
    if (changed.length === 0 && slow.length === rows) return;
    const ids = slow.map(({ message }) => message.messageId);
    rows = undefined;
    await reportRunning(pool, consumer, ids, changed);
    rows = ids.length;
  };
}

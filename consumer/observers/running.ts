// Tells the destination which handlers are running. It takes samples, so a fast attempt costs nothing.
import { randomUUID } from 'node:crypto';
import { reportRunning, type Running, RUNNING_TTL } from '../../db/destination/running.ts';
import type { Message } from '../../messages/message.ts';
import { inTime, unlessAborted } from '../../runtime/abort.ts';
import type { Task } from '../../runtime/tasks.ts';
import type { Needs } from '../context.ts';

/** In milliseconds. */
const INTERVAL = 500;
const RENEWAL = RUNNING_TTL / 3;
/** Among more attempts than this, most are only waiting for their commit. They are then reported from their third sample on. */
const FEW = 100;

/** Call this once per process. */
export function watchRunning({ pool }: Needs<'pool'>) {
  const consumer = randomUUID();
  const lists = new Set<() => readonly Message[]>();
  let known = new WeakMap<Message, { since: number; reportedAt: number }>();
  /** The number of this consumer's rows. It is unknown after a failed report. */
  let rows: number | undefined = 0;

  function report(messages: readonly Message[]): Promise<unknown> {
    const [now, before] = [performance.now(), known];
    const ids: string[] = [];
    const changed: Running[] = [];
    known = new WeakMap();
    for (const message of messages) {
      const times = before.get(message) ?? { since: now, reportedAt: -Infinity };
      known.set(message, times);
      const elapsed = now - times.since;
      if (messages.length > FEW && elapsed < 1.5 * INTERVAL && times.reportedAt === -Infinity) continue;
      ids.push(message.messageId);
      if (rows !== undefined && now - times.reportedAt < RENEWAL) continue;
      times.reportedAt = now;
      changed.push({ message, elapsed });
    }
    if (changed.length === 0 && ids.length === rows) return Promise.resolve();
    rows = undefined;
    return reportRunning(pool, consumer, ids, changed).then(() => (rows = ids.length));
  }

  return {
    /** Registers a function that lists the messages with started but unsettled attempts. Returns an unregister function. */
    add(list: () => readonly Message[]): () => void {
      lists.add(list);
      return () => void lists.delete(list);
    },
    task: {
      name: 'running',
      interval: INTERVAL,
      async runOnce(stop) {
        await unlessAborted(report([...lists].flatMap((list) => list())), stop);
      },
      close: () => inTime(report([]), INTERVAL),
    } satisfies Task,
  };
}
export type RunningHandlers = ReturnType<typeof watchRunning>;

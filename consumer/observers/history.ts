// Sums up this process's attempts for the history of each kind. A crash or a failed write loses the sums of a few seconds.
import { addHistory, addTime, emptySums, pruneHistory, type Sums } from '../../db/destination/history.ts';
import type { Listener } from '../../messages/listener.ts';
import { outcomeOf } from '../../messages/record.ts';
import { inTime, unlessAborted } from '../../runtime/abort.ts';
import type { Task } from '../../runtime/tasks.ts';
import type { Needs } from '../context.ts';

/** In milliseconds. */
const INTERVAL = 5_000;
const PRUNE_INTERVAL = 3_600_000;
const CLOSE_TIMEOUT = 1_000;

export function createHistory({ pool, kinds }: Needs<'pool' | 'kinds'>): { listener: Listener; task: Task } {
  let byKind = new Map<string, Sums>();
  let prunedAt = -Infinity;

  async function write(): Promise<void> {
    if (byKind.size === 0) return;
    const taken = byKind;
    byKind = new Map();
    await addHistory(pool, taken);
    if (performance.now() - prunedAt < PRUNE_INTERVAL) return;
    prunedAt = performance.now();
    await pruneHistory(pool);
  }

  const listener: Listener = {
    settled(attempts) {
      for (const { message, outcome, endedAt, durationMs } of attempts) {
        let sums = byKind.get(message.kind);
        // Publishers can send any name, so unknown kinds would make the table grow without bound.
        if (!sums && !kinds.get(message.kind)) continue;
        if (!sums) byKind.set(message.kind, (sums = emptySums()));
        if (outcomeOf(outcome) === 'succeeded') sums.succeeded += 1;
        if (outcome.error) sums.failed += 1;
        if (outcome.state === 'dead') sums.dead += 1;
        if (durationMs !== undefined) addTime(sums.durations, durationMs);
        const due = message.dueAt?.getTime() ?? message.publishedAt;
        if (due !== undefined) addTime(sums.waits, endedAt.getTime() - (durationMs ?? 0) - due);
      }
    },
  };
  const task: Task = {
    name: 'history',
    interval: INTERVAL,
    warning: 'the attempts of the last seconds could not be added to the history of their kinds',
    runOnce: (stop) => unlessAborted(write(), stop),
    close: () => inTime(write(), CLOSE_TIMEOUT),
  };
  return { listener, task };
}

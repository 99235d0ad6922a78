// A sent letter keeps a timer in the scheduler, which the end of its watch deletes. If the timer fires, evidence is late, we could not
// record the confirmation, or a release up to 1.7.0 has sent the letter.
// After a rollback, that timer also lets such a release finish it.
import { adoptSends, type Send } from '../../../../db/destination/dead-letters/sends.ts';
import { fieldsOf } from '../../../../messages/body.ts';
import type { Query } from '../../../../messages/steps.ts';
import { deadLetterQueueOf, type ReadQueue } from '../../queue.ts';
import { type Due, sendOf } from '../sending/due.ts';
import { CHECK_SERVICE, type Failed, returnFailed } from '../sending/failed.ts';

/** The timer fires this many milliseconds after the `watch` time, and then at doubling intervals. */
export const FALLBACK = 60_000;
/** The fate of a letter is unknown if we have found no evidence for this many milliseconds after its `watch` time. */
const LONGEST_WATCH = 24 * 3_600_000;
/** A consumer that starts after a long break first gets the time to look for evidence. */
const FEWEST_ROUNDS = 3;

export function createOverdueCheck({ kind, queue: own }: ReadQueue, watch: number, rabbitmq: { prefix: string }) {
  return async (letters: readonly Due[], query: Query): Promise<void> => {
    const [unfinished, finished, failed]: [Send[], Send[], Failed[]] = [[], [], []];
    const results = letters.map((due) => {
      const { open, isCanary } = due.standing;
      const saved = fieldsOf(due.saved);
      const queue = open?.queue ?? String(saved.queue);
      const send = sendOf(due, queue, deadLetterQueueOf(own, rabbitmq, due.letter.queue));
      if (!open) {
        // Release 1.7.0 saves `following` until it has seen the queue deliver the letter. Otherwise, the `watch` time is over.
        const { dropsAt } = fieldsOf(saved.following);
        const dropsAfter = typeof dropsAt === 'number' ? Math.round(dropsAt - Date.now()) : undefined;
        (saved.following ? unfinished : finished).push({ ...send, dropsAfter, canaryDetour: isCanary ? 0 : undefined });
        return { due, queue, checkIn: saved.following ? watch + FALLBACK : FALLBACK };
      }
      const overdue = open.age - watch;
      if (overdue > LONGEST_WATCH && open.rounds >= FEWEST_ROUNDS) {
        const why = `we could not find out within a day whether it has failed again. ${CHECK_SERVICE}`;
        failed.push({ send, state: 'unknown', why, body: due.body });
      }
      const untilEnd = Math.min(overdue, LONGEST_WATCH - overdue);
      return { due, queue, checkIn: overdue < 0 ? FALLBACK - overdue : Math.max(FALLBACK, untilEnd) };
    });
    await adoptSends(query, unfinished, 'queued');
    await adoptSends(query, finished, 'watching');
    await returnFailed(query, kind, failed);
    for (const { due, ...result } of results) due.resolve(result);
  };
}

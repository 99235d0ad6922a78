// A sent letter keeps a timer in the scheduler, which the end of its watch deletes. If the timer fires, evidence is late, or the broker's
// confirmation is not recorded.
import { confirmLate, type Send } from '../store/sends.ts';
import { fieldsOf } from '../../messages/body.ts';
import type { Query } from '../../messages/steps.ts';
import { deadLetterQueueOf, type ReadQueue } from '../../rabbitmq/foreign/queue.ts';
import { recordOlderSends } from '../../plugins/desk/migrations/sends.ts';
import { type Due, sendOf } from '../send/due.ts';
import { CHECK_SERVICE, type Failed, returnFailed } from '../send/failed.ts';

/** The timer fires this many milliseconds after the `watch` time, and then at doubling intervals. */
export const FALLBACK = 60_000;
/** The fate of a letter is unknown if we have found no evidence for this many milliseconds after its `watch` time. */
const LONGEST_WATCH = 24 * 3_600_000;
/** A consumer that starts after a long break first gets the time to look for evidence. */
const FEWEST_ROUNDS = 3;

export function createOverdueCheck({ kind, queue: own }: ReadQueue, watch: number, rabbitmq: { prefix: string }) {
  return async (letters: readonly Due[], query: Query): Promise<void> => {
    const unconfirmed: { due: Due; send: Send }[] = [];
    const failed: Failed[] = [];
    const results = letters.map((due) => {
      const { open } = due.standing;
      const queue = open?.queue ?? String(fieldsOf(due.saved).queue);
      const send = sendOf(due, queue, deadLetterQueueOf(own, rabbitmq, due.letter.queue));
      if (!open) {
        unconfirmed.push({ due, send });
        return { due, queue, checkIn: FALLBACK };
      }
      const overdue = open.age - watch;
      if (overdue > LONGEST_WATCH && open.rounds >= FEWEST_ROUNDS) {
        const why = `we could not find out within a day whether it has failed again. ${CHECK_SERVICE}`;
        failed.push({ send, state: 'unknown', why, body: due.body });
      }
      const untilEnd = Math.min(overdue, LONGEST_WATCH - overdue);
      return { due, queue, checkIn: overdue < 0 ? FALLBACK - overdue : Math.max(FALLBACK, untilEnd) };
    });
    await recordOlderSends(query, unconfirmed);
    await confirmLate(
      query,
      unconfirmed.map(({ send }) => send),
    );
    await returnFailed(query, kind, failed);
    for (const { due, ...result } of results) due.resolve(result);
  };
}

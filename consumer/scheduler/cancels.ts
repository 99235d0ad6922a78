import { findCanceled } from '../../db/destination/messages/messages.ts';
import type { Task } from '../../runtime/tasks.ts';
import type { Needs } from '../context.ts';
import { POLL_INTERVAL } from './keeper.ts';
import { noticeOf } from './wake-ups.ts';

/**
 * Finds the cancels of prefetched messages while the process is not listening for them, as behind a pooler in transaction mode. Such a message
 * may wait long for its start. Its handler can still start between two checks, but its result is dropped.
 */
export const cancelsTask = ({ pool, wakeUps }: Needs<'pool' | 'wakeUps'>): Task => ({
  name: 'cancels',
  interval: POLL_INTERVAL,
  async runOnce() {
    if (wakeUps.isListening) return;
    const waiting = [...wakeUps.prefetched].flatMap((list) => list()).filter(({ state }) => state === 'waiting');
    if (waiting.length > 0)
      for (const message of await findCanceled(pool, waiting)) wakeUps.noteCancel(noticeOf(message));
  },
});

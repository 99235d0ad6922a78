// Ends the retries that a reader has added for a queue whose retries are stopped.
import { namesOfForeign } from '../../messages/message-kind.ts';
import type { Task } from '../../runtime/tasks.ts';
import type { DeskContext } from '../context.ts';
import { endStoppedRetries, readRetryControls } from '../store/retry-controls.ts';

export const stoppedRetriesTask = ({ pool, kinds, isConsuming }: DeskContext): Task => ({
  name: 'stopped retries',
  interval: 1_000,
  restFactor: 4,
  async runOnce(stop) {
    if (!isConsuming()) return;
    const isAnyStopped = (await readRetryControls(pool)).some(({ state }) => state === 'stopped');
    if (isAnyStopped) await endStoppedRetries(pool, { kinds: namesOfForeign(kinds) }, stop);
  },
});

// A lane has about a thousand messages in flight, so it reads large bodies only when their handlers start.
import pLimit from 'p-limit';
import { withLargeBody } from '../db/destination/messages/messages.ts';
import type { Pool } from '../db/pool.ts';
import type { Message } from '../messages/message.ts';
import type { Extension, RunHandler } from './extension.ts';
import type { OutageHold } from './outage/hold.ts';

/** Bodies up to this many bytes are read together with their rows. */
export const LARGEST_READ_AHEAD = 32 * 1024;

export function readLargeBodies(context: { pool: Pool; hold: OutageHold; cutOff: AbortSignal }): Extension {
  const { pool, hold, cutOff } = context;
  // Reading one body at a time keeps the order, and leaves the pool to the commits.
  const inOrder = pLimit(1);
  async function readAndRun(message: Message, next: RunHandler) {
    const whole = await inOrder(() => (cutOff.aborted ? message : hold(() => withLargeBody(pool, message))));
    return cutOff.aborted ? undefined : next(whole);
  }
  return {
    aroundHandler: (next) => (message) =>
      message.largeBytes === undefined ? next(message) : readAndRun(message, next),
  };
}

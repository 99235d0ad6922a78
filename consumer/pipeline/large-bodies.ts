// A lane can have about a thousand messages in flight, so to save memory, a large body is only loaded when its handler starts.
import pLimit from 'p-limit';
import { withLargeBody } from '../../db/destination/messages/messages.ts';
import type { Message } from '../../messages/message.ts';
import type { Needs } from '../context.ts';
import type { Extension, RunHandler } from './extension.ts';

/** Bodies up to this many bytes are read together with their rows. */
export const LARGEST_READ_AHEAD = 32 * 1024;

export function readLargeBodies(context: Needs<'pool' | 'hold' | 'cutOff'>): Extension {
  const { pool, hold, cutOff } = context;
  // Read one body at a time, to preserve order and keep pool connections free for commits.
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

import { withLargeBody } from '../../db/destination/messages/messages.ts';
import { contentOf } from '../../messages/content.ts';
import { afterFailedStore } from '../pipeline/stores.ts';
import type { Pool } from '../../db/pool.ts';
import type { Attempt, Message } from '../../messages/message.ts';
import { attemptOf, type HandlerOptions } from '../pipeline/handlers.ts';
import type { OutageHold } from '../outage/hold.ts';

/** A message is dead-lettered once it has crashed the process this many times while running alone. */
export const CRASHES_ALLOWED = 3;

export type CrashContext = Pick<HandlerOptions, 'decide' | 'kinds'> & { pool: Pool; hold: OutageHold };

/** Ends a message without running its handler. Its `storeDead` gets one chance, because that function may be what crashes the process. */
export async function crashed(
  given: Message,
  crashes: number,
  { decide, kinds, pool, hold }: CrashContext,
): Promise<Attempt> {
  const text = `the consumer crashed ${crashes} times while it was processing only this message`;
  const attempt = attemptOf(given, decide(given, { kind: 'consumer_crashed', message: text }));
  if (!kinds.get(given.kind)?.storeDead) return attempt;
  if (crashes > CRASHES_ALLOWED) return afterFailedStore(attempt, 'the consumer crashed again', decide);
  const message = await hold(() => withLargeBody(pool, given));
  return { ...attempt, message: { ...message, content: contentOf(message, kinds) } };
}

import { parsedOfKept } from '../messages/body.ts';
import { maskOfMessage, titleOf } from '../messages/content.ts';
import type { Failure } from '../messages/failure.ts';
import { maskFailure } from '../messages/hide.ts';
import type { Kinds } from '../messages/message-kind.ts';
import type { Message, Outcome } from '../messages/message.ts';
import { delayBefore, type RetryPolicy } from '../messages/retries.ts';
import { nextAttempt } from '../messages/steps.ts';

/**
 * Decides what happens to a message whose attempt has failed. `delay` is the delay that the handler requested, in ms. `idleFor` is
 * given for a row of a copy that waits for other rows: the milliseconds since the copies last made progress.
 */
export type Decide = (message: Message, error: Failure, delay?: number, idleFor?: number) => Outcome;

/** Only transient failures are retried, as often as the policy of their kind allows. A row that waits for others gets more attempts while those arrive. */
export const createDecide =
  (kinds: Kinds, policyOf: (kind: string) => RetryPolicy): Decide =>
  (message, failure, delay, idleFor = Infinity) => {
    const mask = maskOfMessage(message, kinds);
    const error = mask ? maskFailure(failure, mask) : failure;
    const attempt = nextAttempt(message, message.progress);
    const policy = policyOf(message.kind);
    if (error.kind === 'transient' && (attempt < policy.maxAttempts || idleFor < idleLimitOf(policy)))
      return { state: 'waiting', delay: delay ?? delayBefore(attempt + 1, policy), error };
    const body = message.asciiBody ?? message.body();
    const title = body === undefined ? undefined : titleOf(message.kind, parsedOfKept(message.messageId, body), kinds);
    return { state: 'dead', reason: error.kind === 'transient' ? 'attempts_exhausted' : error.kind, error, title };
  };

/** The sum of a policy's delays. It leaves out the first, because the first attempt of a row counts as progress itself. */
function idleLimitOf(policy: RetryPolicy): number {
  let limit = 0;
  for (let next = 3; next <= policy.maxAttempts; next += 1) limit += delayBefore(next, { ...policy, jitter: 0 });
  return limit;
}

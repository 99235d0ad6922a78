import { parsedOfKept } from '../../messages/body.ts';
import { maskOfMessage, titleOf } from '../../messages/content.ts';
import type { Failure } from '../../messages/failure.ts';
import { maskFailure } from '../../messages/hide.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import type { Message, Outcome } from '../../messages/message.ts';
import { delayBefore, type RetryPolicy } from '../../messages/retries.ts';
import { nextAttempt } from '../../messages/steps.ts';

/**
 * Decides what to do with a message after a failed attempt. `delay` is the handler's requested retry delay, in ms. `idleFor` is the time
 * since any copy last made progress, in ms. It is only set for a copied row that is waiting for other rows.
 */
export type Decide = (message: Message, error: Failure, delay?: number, idleFor?: number) => Outcome;

/** Retries only transient failures, up to the kind's limit. A copied row that waits for other rows gets extra attempts while copying progresses. */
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

/**
 * A copied row that needs other rows keeps being retried while copying makes progress. Returns how long it may wait without progress, in
 * ms: the sum of the retry delays. The first delay is left out, because the row's own first attempt counts as progress.
 */
function idleLimitOf(policy: RetryPolicy): number {
  let limit = 0;
  for (let next = 3; next <= policy.maxAttempts; next += 1) limit += delayBefore(next, { ...policy, jitter: 0 });
  return limit;
}

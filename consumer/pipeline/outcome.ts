import { parsedOfKept } from '../../messages/body.ts';
import { crashesReaders, DEAD_OF_READING, maskOfMessage, ownAttemptsOf, titleOf } from '../../messages/content.ts';
import type { Failure } from '../../messages/failure.ts';
import type { Sending } from '../../messages/follow-ups.ts';
import { maskFailure } from '../../messages/hide.ts';
import type { AnyKind, Kinds } from '../../messages/message-kind.ts';
import type { FollowUp, Message, Outcome } from '../../messages/message.ts';
import { delayBefore, type RetryPolicy } from '../../messages/retries.ts';
import { renameResults } from '../../messages/saved-steps.ts';
import { nextAttempt, type StepDone } from '../../messages/steps.ts';
import { NO_MESSAGES, placeholderOf, Wait } from '../../messages/wait.ts';
import { planWait } from '../../messages/waiting.ts';

/**
 * Decides what to do with a message after a failed attempt. `delay` is the handler's requested retry delay, in ms. `idleFor` is the time
 * since any copy last made progress, in ms. It is only set for a copied row that is waiting for other rows.
 */
type DecideFailure = (message: Message, error: Failure, delay?: number, idleFor?: number) => Outcome;
export type Decide = DecideFailure & { isLastAttempt: (message: Message) => boolean };

/** Retries only transient failures, up to the kind's limit. A copied row that waits for other rows gets extra attempts while copying progresses. */
export function createDecide(kinds: Kinds, policyOf: (kind: string) => RetryPolicy): Decide {
  const isLastAttempt = (message: Message) =>
    nextAttempt(message, message.progress) >= (ownAttemptsOf(message, kinds) ?? policyOf(message.kind).maxAttempts);
  const decide: DecideFailure = (message, failure, delay, idleFor = Infinity) => {
    if (crashesReaders(message.content)) return { state: 'dead', ...DEAD_OF_READING };
    const mask = maskOfMessage(message, kinds);
    const error = mask ? maskFailure(failure, mask) : failure;
    const attempt = nextAttempt(message, message.progress);
    const policy = policyOf(message.kind);
    if (error.kind === 'transient' && (!isLastAttempt(message) || idleFor < idleLimitOf(policy)))
      return { state: 'waiting', delay: delay ?? delayBefore(attempt + 1, policy), error };
    const body = message.asciiBody ?? message.body();
    const title = body === undefined ? undefined : titleOf(message.kind, parsedOfKept(message.messageId, body), kinds);
    return { state: 'dead', reason: error.kind === 'transient' ? 'attempts_exhausted' : error.kind, error, title };
  };
  return Object.assign(decide, { isLastAttempt });
}

/**
 * A copied row that needs other rows keeps being retried while copying makes progress. Returns how long it may wait without progress, in
 * ms: the sum of the retry delays. The first delay is left out, because the row's own first attempt counts as progress.
 */
function idleLimitOf(policy: RetryPolicy): number {
  let limit = 0;
  for (let next = 3; next <= policy.maxAttempts; next += 1) limit += delayBefore(next, { ...policy, jitter: 0 });
  return limit;
}

/** Returns the outcome of a step that has finished, is postponed, or waits. Throws if it asks for a wait that can never end. */
export function afterStep(
  message: Message,
  kind: AnyKind,
  done: StepDone,
  sent: readonly FollowUp[],
  sending: Sending,
): Outcome {
  const { cycle, attempt, progress } = message;
  const { step, result } = done;
  const saving = (saved: unknown, delay: number): Outcome => ({
    state: 'waiting',
    delay,
    // If the step has to run again, its result is undefined and must not count as saved.
    progress: {
      results: { ...renameResults(kind, progress?.results), ...(saved !== undefined && { [step]: saved }) },
      steps: kind.steps ?? [],
      step,
      cycle,
      attempt: attempt + 1,
    },
  });
  if (!(result instanceof Wait)) return saving(result, done.delay);
  const wait = planWait(message, result, sent, sending);
  return { ...saving(placeholderOf(wait.id), wait.id === NO_MESSAGES ? 0 : result.timeout), wait };
}

import type pg from 'pg';
import { fieldsOf } from '../../../../messages/body.ts';
import { InvalidResultError, refuseError, TransientError } from '../../../../messages/failure.ts';
import {
  collectFollowUps,
  followUpsOf,
  refuseLateSend,
  type Sending,
  withFollowUps,
} from '../../../../messages/follow-ups.ts';
import { MessageLog } from '../../../../messages/log.ts';
import type { Attempt } from '../../../../messages/message.ts';
import { nextAttempt } from '../../../../messages/steps.ts';
import type { StoreContext } from '../../../../messages/store.ts';
import { inTime, unlessAborted } from '../../../../runtime/abort.ts';
import type { Logger } from '../../../../runtime/logger.ts';
import { withApplicationParsers } from '../../../client.ts';
import { lend, type Loan } from './client.ts';

export interface RunOptions {
  /** Timeout for each `store` call, in milliseconds. */
  timeout: number;
  /** Interrupts `store`. */
  cutOff: AbortSignal;
  sending: Sending;
  logger: Logger;
}

export interface Run extends Pick<Loan, 'errors' | 'hasSetConstraints'> {
  /** Undefined if `store` succeeded. */
  failure: { error: unknown } | undefined;
  /** The attempt, including any follow-ups sent by this `store` call. */
  completed: Attempt;
}

/** Matches on the SQLSTATE alone, because tests may use a client from another driver. */
export const isInFailedTransaction = (error: unknown): boolean => fieldsOf(error).code === '25P02';

/** Builds the error for a `store` call that returned normally after its transaction had failed. `errors` holds the call's query errors. */
export const ignoredError = (errors: readonly unknown[]): Error =>
  new TransientError('store returned although one of its statements had failed', {
    cause: errors.findLast((error) => !isInFailedTransaction(error)),
  });

/** How long to wait for the server to end a canceled statement, in milliseconds. */
const TIME_TO_CANCEL = 2_000;

/**
 * Calls `store` or `storeDeletion` for an attempt. Resolves once the connection is idle again, and rejects if it stays busy. The `cancel`
 * callback cancels the connection's current statement.
 */
export async function runStore(
  connection: pg.ClientBase,
  attempt: Attempt,
  cancel: () => Promise<unknown>,
  { timeout, cutOff, sending, logger }: RunOptions,
): Promise<Run> {
  const { message, outcome } = attempt;
  const sent = collectFollowUps(message, sending, followUpsOf(attempt));
  let hasEnded = false;
  const loan = lend(connection);
  const deadline = new AbortController();
  const abort = () => deadline.abort(new TransientError(`store did not finish within ${timeout} ms`));
  const timer = setTimeout(abort, timeout);
  cutOff.addEventListener('abort', abort);
  const { signal } = deadline;
  const { messageId, version, progress, content } = message;
  const call = async () => {
    if (!('kind' in outcome)) return;
    const context: StoreContext = {
      ...(content && 'message' in content && content.metadata),
      client: loan.client,
      messageId,
      attempt: nextAttempt(message, progress),
      log: new MessageLog(logger, message),
      send: (kind, data, options) =>
        hasEnded ? refuseLateSend(message, kind, logger) : sent.send(kind, data, options),
      signal,
      ...(version && { version: version.number }),
    };
    if (outcome.state === 'stored') refuseError(await outcome.kind.store?.(outcome.result, context), 'store');
    else {
      const { key, keyData = key } = outcome.deletion;
      refuseError(await outcome.kind.storeDeletion?.(keyData, context), 'storeDeletion');
    }
    await loan.idle();
    const fault = loan.faultOfTransactions();
    if (fault !== undefined) throw new InvalidResultError(fault);
  };

  let failure: Run['failure'];
  try {
    await withApplicationParsers(connection, () => unlessAborted(call(), signal));
  } catch (error) {
    failure = { error };
  }
  hasEnded = true;
  clearTimeout(timer);
  cutOff.removeEventListener('abort', abort);
  loan.revoke();
  if (loan.isBusy()) {
    const isFree = cancel()
      .then(loan.idle)
      .then(() => true);
    if (!(await inTime(isFree, TIME_TO_CANCEL)))
      throw new Error('the destination database did not cancel a statement of store');
  }
  const { misuse, errors, hasSetConstraints } = loan;
  const completed =
    sent.followUps.length === 0 ? attempt : { ...attempt, outcome: withFollowUps(outcome, sent.followUps) };
  return { failure: misuse ? { error: misuse } : failure, completed, errors, hasSetConstraints };
}

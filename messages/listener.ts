import type { Attempt, Message } from './message.ts';

/**
 * Functions that a consumer calls as it works. Their promises are not awaited, and their errors are only logged. They must not change their
 * arguments. After a crash, an event can be lost or repeated.
 */
export interface Listener {
  /** Called when jobs are due for an attempt. Each starts as soon as its lane allows. */
  received?: (messages: readonly Message[]) => unknown;
  /** Called when an attempt starts. No `ended` event follows if the attempt does not count, for example because a service is unavailable. */
  started?: (message: Message) => unknown;
  /** Called when a handler has returned or failed. The outcome is not committed yet, and the database may still reject it. */
  ended?: (attempt: Attempt) => unknown;
  /**
   * Called after the outcomes of these attempts are committed. This is the only event of `deadLettersOf`, whose outcome is `waiting` when a
   * letter has been sent back, and `stored` when it was not seen again.
   */
  settled?: (attempts: readonly Attempt[]) => unknown;
  /** Called after `settled` when an attempt has made its job a dead letter. It is not called for imported dead letters. */
  dead?: (attempt: DeadAttempt) => unknown;
}

/** An attempt that has made its job a dead letter. */
export type DeadAttempt = Attempt & { outcome: { state: 'dead' } };

export const EVENTS = ['received', 'started', 'ended', 'settled', 'dead'] satisfies (keyof Listener)[];

import type { Attempt, Message } from './message.ts';

/**
 * Observes a consumer. The consumer does not wait for listeners, and only logs their errors. They must not change their arguments. Events
 * are not durable: after a crash, some may be lost or duplicated.
 */
export interface Listener {
  /** These messages have arrived, and their next attempt runs as soon as their lane allows it. */
  received?: (messages: readonly Message[]) => unknown;
  /** An attempt starts. No `ended` event follows if the attempt does not count, for example because a service is unavailable. */
  started?: (message: Message) => unknown;
  /** An attempt has ended. Its outcome is not committed yet, and the destination may still reject it. */
  ended?: (attempt: Attempt) => unknown;
  /** The outcomes of these attempts are committed. */
  settled?: (attempts: readonly Attempt[]) => unknown;
  /** A message has become a dead letter. Its attempt is also in `settled`. */
  dead?: (attempt: DeadAttempt) => unknown;
}

export type DeadAttempt = Attempt & { outcome: { state: 'dead' } };

export const EVENTS = ['received', 'started', 'ended', 'settled', 'dead'] satisfies (keyof Listener)[];

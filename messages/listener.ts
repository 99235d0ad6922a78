import type { Attempt, Message } from './message.ts';

/**
 * Observes a consumer. Listeners are not awaited, and their errors are only logged. They must not mutate their arguments. Events are not
 * durable: after a crash, some may be lost or duplicated.
 */
export interface Listener {
  /** Called when messages arrive. Their next attempt runs as soon as the lane allows. */
  received?: (messages: readonly Message[]) => unknown;
  /** Called when an attempt starts. No `ended` event follows if the attempt does not count, for example because a service is unavailable. */
  started?: (message: Message) => unknown;
  /** Called when an attempt ends. The outcome is not committed yet, and the destination may still reject it. */
  ended?: (attempt: Attempt) => unknown;
  /** Called after the attempts' outcomes are committed. */
  settled?: (attempts: readonly Attempt[]) => unknown;
  /** Called when a message becomes a dead letter. The attempt is also passed to `settled`. */
  dead?: (attempt: DeadAttempt) => unknown;
}

export type DeadAttempt = Attempt & { outcome: { state: 'dead' } };

export const EVENTS = ['received', 'started', 'ended', 'settled', 'dead'] satisfies (keyof Listener)[];

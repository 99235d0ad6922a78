// Another program's letter has three separate facts: the error of its service, why we did not retry it, and what became of our sends. Only
// the error makes its cause.

/** The keys are the codes in the column `not_retried`. */
export const WHY_NOT_RETRIED = {
  imported: 'it was imported',
  exempt: 'its queue is exempt from retries',
  given_up: 'its service has already given up',
  framework_has_copy:
    'its framework rejects each failed attempt, so a later attempt may have succeeded. Check that before you redrive it',
  expired: 'it has expired',
  overflowed: 'a retry would push other messages out of the queue',
  crashed: 'it would probably crash its service again',
  not_rejected: 'RabbitMQ has not recorded a rejection',
  old: 'it was rejected over an hour before we read it',
  copy: 'it looks like a second copy of another letter, which has had the retries',
  indistinct:
    'it has no message ID, so we cannot tell it from another letter with the same body, which has had the retries',
  resembles_redriven: 'it resembles a letter that an operator has redriven',
  resembles_exhausted: 'it resembles a letter that has had all its attempts',
} as const;
export type NotRetried = keyof typeof WHY_NOT_RETRIED;

/** A `retry` is automatic, an operator asks for a `redrive`, and a `return` gives the letter back to its dead-letter queue. */
export type SendOrigin = 'retry' | 'redrive' | 'return';

/**
 * The states of a send, in their order. A sender that crashes in `sending` may or may not have published the letter, so the next one
 * publishes it again. In the other states, a crash changes nothing. A letter can only be canceled while its send is `due`.
 */
export const SEND_STATES = {
  due: 'it waits to be sent',
  sending: 'we are publishing it',
  queued: 'it waits in its queue',
  delivered: 'its service may still be working on it',
  watching: 'we are watching for it to die again',
  not_seen_again: 'it was not seen again',
  died_again: 'it died again',
  unknown: 'its fate is unknown',
  not_sent: 'it was not sent',
  abandoned: 'it was erased while we were watching it',
  given_back: 'it was given back to its dead-letter queue',
  taken_back: 'it was given back, and we have read it again',
} as const;
export type SendState = keyof typeof SEND_STATES;

/** Finds the retry or redrive of a waiting letter. Once that is past `due`, the letter waits for evidence, and not for a time. */
export const currentSendOf = <Send extends { cycle: number; origin: SendOrigin; ended_at: string | null }>(
  letter: { state: string; cycle: number | undefined },
  sends: readonly Send[] = [],
): Send | undefined =>
  letter.state === 'waiting'
    ? sends.find(({ cycle, origin, ended_at: ended }) => cycle === letter.cycle && origin !== 'return' && !ended)
    : undefined;

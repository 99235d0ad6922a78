// The transitions that only the letters of other programs have. `transitions.ts` has all others, and describes the rules.
import { causeKey } from '../../../messages/cause.ts';
import type { Failure } from '../../../messages/failure.ts';
import type { ForeignDeath } from '../../../messages/foreign-death.ts';
import type { Dead, Message } from '../../../messages/message.ts';
import { type Columns, columnsVia } from '../../bulk.ts';
import { cleared, copied, type Identified, type Transition } from './change.ts';
import { DIED, ERROR, FIRST_DIED_AT } from './columns.ts';
import { ANY_STATE, AT_POSITION, CYCLE_AND_ATTEMPT } from './transition-parts.ts';

/** This describes a letter's death, with all texts masked. */
export interface LetterDeath {
  error: Failure;
  foreign: ForeignDeath;
  title: string;
  /** This is only set if the broker or a framework has recorded the time. */
  diedAt: Date | undefined;
  /** This is set if the death leads to a retry. Death number n begins cycle n, and counts as its first attempt. `delay` is in milliseconds. */
  retry: Record<'cycle' | 'delay', number> | undefined;
}

export const DEATH: Columns<LetterDeath> = {
  ...columnsVia(
    ({ error, retry }: LetterDeath) => (retry ? { error } : { reason: 'attempts_exhausted' as const, error }),
    ERROR,
  ),
  // Unlike a job, a letter has its cause while it is being retried, so that operators can select it.
  cause_key: ['uuid', ({ error }) => causeKey('attempts_exhausted', error.kind, error.message)],
  ...DIED,
  title: ['text', ({ title }) => title],
  died_at: ['timestamptz', ({ diedAt }) => diedAt?.getTime()],
  retry_cycle: ['int4', ({ retry }) => retry?.cycle],
  retry_delay: ['int8', ({ retry }) => retry && Math.round(retry.delay)],
};

/** `before` is the letter's row as the reader has last seen it. */
type NextDeath = Identified & LetterDeath & { before: Pick<Message, 'state' | 'cycle' | 'attempt'> };

const NEXT_DEATH = {
  input: {
    ...DEATH,
    ...columnsVia(({ before }: NextDeath) => before, CYCLE_AND_ATTEMPT),
    was: ['text', ({ before }) => before.state],
  } satisfies Columns<NextDeath>,
  // Erasing a stored letter does not change its position.
  where: `${AT_POSITION} and m.erased_cycle is distinct from m.cycle`,
  set: { ...copied({ ...ERROR, ...DIED }), title: 'i.title' },
  notifies: false,
} as const;

/** Records that a letter which we have sent has died again, and gets no retry. */
export const markDead: Transition<NextDeath> = {
  ...NEXT_DEATH,
  from: ANY_STATE,
  to: 'dead',
  set: {
    ...NEXT_DEATH.set,
    attempt: 'm.attempt + 1',
    // The death must follow the redrive even if the broker's clock lags. Otherwise, that redrive would select the letter again.
    died_at: `least(now(), greatest(coalesce(i.died_at, now()),
      (select o.until + interval '1 microsecond' from ingestion.operations o where o.id = m.operation)))`,
  },
};

/** Like `markDead`, but begins the cycle of a retry. An operator's action ends these retries. A dead letter must be one of unknown fate. */
export const retryLetter: Transition<NextDeath> = {
  ...NEXT_DEATH,
  from: ['waiting', 'stored', 'dead'],
  to: 'waiting',
  where: `${NEXT_DEATH.where} and m.operation is null`,
  set: { ...NEXT_DEATH.set, attempt: '1', due_at: `now() + i.retry_delay * interval '1 ms'` },
};

/** Ends the watch of a letter that has not died since the send of its cycle. The send then counts as a successful attempt. */
export const endWatch: Transition<Identified & Pick<Message, 'cycle'>> = {
  from: ['waiting'],
  input: { cycle: ['int4', ({ cycle }) => cycle] },
  where: 'm.cycle = i.cycle',
  set: { state: `'stored'`, attempt: 'm.attempt + 1', ...cleared('due_at', 'failures', ...Object.keys(ERROR)) },
  notifies: false,
};

/**
 * Returns a letter that we could not send, or whose fate is unknown. It has not died again, so it gets its service's error, and the time
 * of death that it had before its redrive.
 */
export const returnToDesk: Transition<Identified & { cycle: number; error: Failure }> = {
  from: ['waiting'],
  to: 'dead',
  input: {
    cycle: ['int4', ({ cycle }) => cycle],
    ...columnsVia(({ error }: { error: Failure }) => ({ reason: 'attempts_exhausted' as const, error }), ERROR),
  },
  where: 'm.cycle = i.cycle',
  set: {
    ...copied(ERROR),
    died_at:
      'coalesce((select died_at from ingestion.acts where operation = m.operation and message_id = m.message_id), now())',
  },
  notifies: false,
};

/** Makes a retrying letter a dead one. It keeps the time and the cause by which an operator has selected it. The caller must end its send. */
export const endRetries: Transition = {
  from: ['waiting'],
  to: 'dead',
  where: 'm.died_in is not null and m.operation is null',
  set: { reason: `'attempts_exhausted'`, died_at: FIRST_DIED_AT },
  notifies: false,
};

/** Discards a rejection that a later attempt has followed, unless an operator has acted on it. Retention does not count that as a decision. */
export const discardCopy: Transition = {
  from: ['dead'],
  to: 'discarded',
  where: `m.not_retried = 'framework_has_copy' and m.operation is null`,
  notifies: false,
};

const GIVEN_BACK = 'it was given back to its dead-letter queue';

/** Ends a letter that we have returned to its dead-letter queue, and frees its key. Only a redrive that had not sent it yet has no error. */
export const giveBack: Transition<Identified & Pick<Message, 'cycle' | 'attempt'>> = {
  from: ['dead', 'waiting'],
  to: 'discarded',
  input: CYCLE_AND_ATTEMPT,
  where: 'm.cycle = i.cycle and m.attempt = i.attempt',
  set: {
    reason: `coalesce(m.reason, 'attempts_exhausted')`,
    error_kind: `coalesce(m.error_kind, 'transient')`,
    error_message: `coalesce(m.error_message, '${GIVEN_BACK}')`,
    cause_key: `coalesce(m.cause_key, '${causeKey('attempts_exhausted', 'transient', GIVEN_BACK)}')`,
    freed_at: 'now()',
  },
};

/** A letter that we have read again after giving it back. `retryAt` is set if its automatic retry is still to come. */
export type Retaken = Identified & { dead: Dead; retryAt: Date | undefined };

const unlessRetrying = (value: string) => `case when i.retry_at is null then ${value} end`;

/** Undoes `giveBack`. The letter keeps its position, so its history and its count of deliveries go on. */
export const takeBack: Transition<Retaken> = {
  from: ['discarded'],
  input: {
    ...columnsVia(({ dead }: Retaken) => dead, ERROR),
    not_retried: ['text', ({ dead }) => dead.foreign?.notRetried],
    retry_at: ['timestamptz', ({ retryAt }) => retryAt?.getTime()],
  },
  where: 'm.freed_at is not null and m.erased_cycle is distinct from m.cycle',
  set: {
    ...copied(ERROR),
    state: `coalesce(${unlessRetrying(`'dead'`)}, 'waiting')`,
    reason: unlessRetrying('i.reason'),
    died_at: unlessRetrying('m.died_at'),
    not_retried: 'coalesce(i.not_retried, m.not_retried)',
    due_at: 'i.retry_at',
    freed_at: 'null',
  },
};

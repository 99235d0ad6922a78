// Merges a message's records in the attempt log with the attempts that the destination remembers.
import Type, { type Static } from 'typebox';
import type { FailedAttempt, Trail } from '../../../db/destination/messages/failures.ts';
import { AttemptOutcome, StepRecord, stepRecordOf, type AttemptRecord } from '../../../messages/attempt-record.ts';
import type { Kinds } from '../../../messages/message-kind.ts';
import type { KeptMessage } from '../../../messages/message.ts';
import {
  isRecorded,
  outcomeOf,
  recordedOf,
  recordsOnlyFailures,
  wasCanceledWaiting,
} from '../../../messages/record.ts';
import { Failure, named, nullable, Time } from '../schemas.ts';

export const TimelineAttempt = named('TimelineAttempt', {
  cycle: Type.Integer(),
  attempt: Type.Integer(),
  record: Type.Enum(['recorded', 'kept', 'expired', 'not_yet', 'unavailable', 'omitted'], {
    description:
      "recorded: read from the attempt log, or from the deaths and sends of another program's letter. " +
      'kept: a failed attempt that is not in the log, read from the destination. ' +
      'expired: deleted from the log after ATTEMPT_LOG_TTL. not_yet: not written to the ' +
      'log yet. unavailable: the log does not respond. omitted: its kind only records failures and the attempts that follow them. ' +
      'Without a record, only the data in the destination is returned.',
  }),
  outcome: nullable(
    AttemptOutcome,
    "advanced: a step is finished and another one follows, or another program's letter was sent back. Null if unknown.",
  ),
  ...StepRecord.properties,
  at: nullable(Time('When the attempt ended'), 'Null if unknown.'),
  duration_ms: nullable(Type.Number(), 'Time spent in the handler. Null if unknown.'),
  info: nullable(Type.String(), 'The description in the log.'),
  error: nullable(Failure, 'The error, if the attempt failed.'),
  next_attempt_at: nullable(Type.String(), 'When the next attempt was due.'),
  consumer: nullable(Type.String(), 'host:pid of the consumer.'),
  delivery: Type.Optional(
    Type.Integer({
      description:
        "For the automatic retries of another program's message, the delivery that was sent or has failed. The first one is 1.",
    }),
  ),
  repeated: Type.Optional(
    Type.Literal(true, {
      description: 'A crash or an outage may have made us send the letter to its queue twice in this cycle.',
    }),
  ),
  version: Type.Optional(
    Type.Integer({
      description:
        'The version of the source row: when it was read, in microseconds since 1970. Only for rows that may change.',
    }),
  ),
});
export type TimelineAttempt = Static<typeof TimelineAttempt>;

export interface KnownAttempts {
  kinds: Kinds;
  message: KeptMessage | undefined;
  trail?: Trail;
  records: readonly AttemptRecord[] | undefined;
  /** The attempt log's TTL, in milliseconds. */
  ttl: number;
  now: Date;
}

/** How far out of order records can arrive, in milliseconds, since several recorders write concurrently. */
const MAX_RECORD_DELAY = 60_000;

export function timelineOf({ kinds, message, trail, records, ttl, now }: KnownAttempts): TimelineAttempt[] {
  const timeline = (records ?? []).map(recorded);
  if (!message) return timeline;
  const logged = new Set(timeline.map(({ cycle, attempt }) => `${cycle} ${attempt}`));
  for (const failure of trail?.failures ?? [])
    if (!logged.has(`${failure.cycle} ${failure.attempt}`)) timeline.push(kept(failure, message));
  const inCycle = timeline.filter(({ cycle }) => cycle === message.cycle);
  const ends = new Map(inCycle.map(({ attempt, at }) => [attempt, Date.parse(at ?? '')]));
  let endedBefore = message.settledAt.getTime();
  let timeout = ttl;
  for (let attempt = message.attempt; attempt >= 1; attempt -= 1) {
    const end = ends.get(attempt);
    if (end !== undefined) {
      endedBefore = end;
      timeout = Math.min(ttl, MAX_RECORD_DELAY);
      continue;
    }
    const isExpired = endedBefore < now.getTime() - timeout;
    const record = records === undefined ? 'unavailable' : isExpired ? 'expired' : 'not_yet';
    timeline.push(missing(message, attempt, isRecorded(message, kinds) ? record : 'omitted', kinds));
  }
  return timeline.sort((a, b) => a.cycle - b.cycle || a.attempt - b.attempt);
}

const recorded = (record: AttemptRecord): TimelineAttempt => ({
  cycle: record.cycle,
  attempt: record.processing.processing_attempts,
  record: 'recorded',
  outcome: record.outcome,
  ...stepRecordOf(record),
  at: record.processed_at,
  duration_ms: record.duration_ms ?? null,
  info: record.processing.processing_info,
  error: record.error ?? null,
  next_attempt_at: record.next_attempt_at ?? null,
  consumer: record.consumer,
  ...(record.version !== undefined && { version: record.version }),
});

function kept(failure: FailedAttempt, message: KeptMessage): TimelineAttempt {
  const { cycle, attempt, endedAt, delay, durationMs, consumer, error, version, step } = failure;
  const isLast = cycle === message.cycle && attempt === message.attempt && message.reason !== 'canceled';
  return {
    ...{ cycle, attempt, consumer, ...step },
    record: 'kept',
    outcome: delay === null ? 'dead' : 'retrying',
    at: endedAt.toISOString(),
    duration_ms: durationMs,
    info: null,
    // Prefer the error in the message row, because the history truncates long errors.
    error: (isLast && message.error) || error,
    next_attempt_at: delay === null ? null : new Date(endedAt.getTime() + delay).toISOString(),
    ...(version !== null && { version }),
  };
}

/** Reconstructs an attempt missing from the log. The message's row has the last outcome. Earlier attempts must have failed, unless they ran steps. */
function missing(message: KeptMessage, attempt: number, record: TimelineAttempt['record'], kinds: Kinds) {
  // The row of a canceled or erased message no longer describes its last attempt.
  const isLast = attempt === message.attempt && !wasCanceledWaiting(message) && message.reason !== 'erased';
  const ofEarlier = message.progress ? null : ('retrying' as const);
  return {
    cycle: message.cycle,
    attempt,
    record,
    outcome: isLast ? outcomeOf(message) : ofEarlier,
    at: isLast ? message.settledAt.toISOString() : null,
    duration_ms: null,
    info: null,
    error: (isLast && message.error) || null,
    next_attempt_at: (isLast && message.dueAt?.toISOString()) || null,
    consumer: null,
    ...(message.version && attempt > 0 && { version: message.version.number }),
    // The step of the last attempt, if the destination still has the message.
    ...(isLast && stepRecordOf(recordedOf(message, kinds) ?? {})),
  };
}

export function historyOf(
  { kinds, records, message }: KnownAttempts,
  timeline: readonly TimelineAttempt[],
): 'complete' | 'expired' | 'unavailable' | 'failures_only' {
  if (records === undefined) return 'unavailable';
  if (message && recordsOnlyFailures(kinds.get(message.kind))) return 'failures_only';
  // Check that no earlier cycle has lost log records. Records expire oldest first, so a cycle is complete if its first attempt is still there.
  const cycle = message?.cycle ?? 0;
  const earlier = new Set(timeline.flatMap((one) => (one.cycle < cycle && one.attempt === 1 ? [one.cycle] : [])));
  return earlier.size < cycle || timeline.some(({ record }) => record === 'expired') ? 'expired' : 'complete';
}

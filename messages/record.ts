import { hostname } from 'node:os';
import { rememberingLast } from '../runtime/remembering.ts';
import { type AttemptOutcome, type AttemptRecord, endedEarly, type RecordedContent } from './attempt-record.ts';
import { fieldsOf } from './body.ts';
import { contentOf, maskOfMessage } from './content.ts';
import type { Failure } from './failure.ts';
import { hideFields } from './hide.ts';
import type { AnyKind, Kinds } from './message-kind.ts';
import type { Attempt, Content, KeptMessage, MessageState } from './message.ts';
import { titleOfRow } from './source-table.ts';
import { nextStep, unknownSteps } from './saved-steps.ts';
import { endingOf, nextAttempt, type Position, type Progress } from './steps.ts';
import { SLEEP } from './wait.ts';
import { currentWaitOf } from './waiting.ts';

/** Identifies this process in attempt records. */
export const CONSUMER = `${hostname()}:${process.pid}`;
const OUTCOMES = {
  stored: 'succeeded',
  deleted: 'succeeded',
  waiting: 'retrying',
  dead: 'dead',
  discarded: 'dead',
} as const;

/** Returns the outcome of a message's last attempt. `waiting` without an error means that a step has finished. */
export const outcomeOf = ({ state, error }: { state: MessageState; error?: Failure | undefined }): AttemptOutcome =>
  state === 'waiting' && !error ? 'advanced' : OUTCOMES[state];

/**
 * Builds the record for a message's last attempt. `content` holds the kind-specific fields. `durationMs` is the handler's run time, known
 * only if this process ran the handler.
 */
export function recordOf(
  message: KeptMessage,
  maxAttempts: number,
  content: RecordedContent = {},
  durationMs?: number,
): AttemptRecord {
  const { attempt, settledAt, dueAt, error, version } = message;
  const outcome = outcomeOf(message);
  const delay = dueAt ? Math.max(0, dueAt.getTime() - settledAt.getTime()) : 0;
  // Set all fields at once, because adding them one by one doubles the memory use. The log backends omit undefined fields.
  const record = {
    message_id: message.messageId,
    kind: message.kind,
    cycle: message.cycle,
    processing: {
      processing_attempts: attempt,
      processing_info:
        error?.kind === 'canceled'
          ? `Canceled at the ${attempt} attempt.`
          : infoOf(outcome, message, content.max_attempts ?? maxAttempts, content.step, delay > 0),
      processing_times: content.processing_times,
    },
    processed_at: textOfEnd(settledAt.getTime()),
    outcome,
    consumer: CONSUMER,
    origin: content.origin,
    order: content.order,
    // Omit the stack trace, because records are published to other programs.
    error: error?.stack === undefined ? error : { kind: error.kind, message: error.message },
    next_attempt_at: error && dueAt && textOfNextAttempt(settledAt.getTime() + delay),
    version: version?.number,
    duration_ms: durationMs === undefined ? undefined : Math.round(durationMs * 1000) / 1000,
  };
  // Spreading `content` would take longer than the rest of this function.
  for (const name in content)
    if (name !== 'processing_times' && name !== 'origin' && name !== 'order')
      fieldsOf(record)[name] = fieldsOf(content)[name];
  return record as AttemptRecord;
}

const isoTime = (time: number) => new Date(time).toISOString();
const textOfEnd = rememberingLast(isoTime);
const textOfNextAttempt = rememberingLast(isoTime);
const successAt = rememberingLast((attempt: number) => `SUCCESS at the ${attempt} attempt.`);
const failureAt = rememberingLast((attempt: number) => `It was not successful at the ${attempt} attempt.`);

function infoOf(
  outcome: AttemptOutcome,
  message: KeptMessage,
  maxAttempts: number,
  step = '',
  isDelayed = false,
): string {
  const { attempt } = message;
  switch (outcome) {
    case 'succeeded':
      return successAt(attempt);
    case 'advanced': {
      const wait = currentWaitOf(message);
      if (wait) return `Step ${step} is ${wait === SLEEP ? 'sleeping' : 'waiting for other messages'}.`;
      return isDelayed
        ? `Step ${step} is waiting for an outside system.`
        : `Step ${step} finished at the ${attempt} attempt.`;
    }
    case 'retrying':
      return failureAt(attempt);
    case 'dead':
      return step === ''
        ? `FAIL to process message - sent to DLQ. Attempt: ${attempt}/${maxAttempts}`
        : `FAIL at step ${step} - sent to DLQ. Attempt: ${attempt}`;
  }
}

/** Whether a message's last attempt should be logged. Copies with `record: 'failures'` only log a success that follows a failure. */
export const isRecorded = ({ kind, attempt, error, followsFailure }: Recorded, kinds: Kinds): boolean =>
  error !== undefined || attempt > 1 || followsFailure === true || !recordsOnlyFailures(kinds.get(kind));
type Recorded = Pick<KeptMessage, 'kind' | 'attempt' | 'error' | 'followsFailure'>;

export const recordsOnlyFailures = (kind: AnyKind | undefined): boolean => kind?.copying?.record === 'failures';

/** The error of a job that was canceled while it ran begins with this text. */
export const ABORTED_BY = 'aborted by ';

/** The row of such a message no longer describes its last attempt. That of an aborted job does. */
export const wasCanceledWaiting = ({ reason, wasAborted }: KeptMessage): boolean =>
  reason === 'canceled' && !wasAborted;

export interface RecordContext {
  kinds: Kinds;
  maxAttemptsOf: (kind: string) => number;
  /** Resolves when the records are durable. */
  record: (records: readonly AttemptRecord[]) => Promise<void>;
}

/**
 * Writes each message's last attempt from its row to the attempt log, in case the consumer crashed before doing so. Await this before
 * updating the row, which overwrites the attempt. Skips attempts that are at least `maxAge` ms old or that the kind does not log. Also
 * skips messages that have no attempt in this cycle, were canceled while waiting (already logged), or are erased (a record would restore their content).
 */
export function recordLastAttempts(
  messages: readonly KeptMessage[],
  { kinds, maxAttemptsOf, record }: RecordContext,
  maxAge = Infinity,
): Promise<void> {
  const since = Date.now() - maxAge;
  const records = messages
    .filter((message) => !wasCanceledWaiting(message) && !message.isErased && !message.isLetter)
    .filter((message) => message.attempt > 0 && message.settledAt.getTime() > since && isRecorded(message, kinds))
    .map((message) => recordOf(message, maxAttemptsOf(message.kind), recordedOf(message, kinds)));
  return records.length > 0 ? record(records) : Promise.resolve();
}

/** Builds the record for an attempt that this process ran. `after` is the message's state after the attempt. */
export function recordOfAttempt(
  { message, outcome, durationMs }: Attempt,
  after: KeptMessage,
  { kinds, maxAttemptsOf }: Omit<RecordContext, 'record'>,
): AttemptRecord {
  const content = recordedAttempt(contentOf(message, kinds), message.progress, message);
  if (content?.steps !== undefined && outcome.state === 'stored') {
    const { step_number = 0, steps } = content;
    const result = endingOf(outcome.row);
    if (result !== undefined && endedEarly({ step_number, steps, outcome: 'succeeded' }))
      content.result = maskOfMessage(message, kinds)?.(result) ?? result;
  }
  return recordOf(after, maxAttemptsOf(message.kind), content, durationMs);
}

/**
 * Returns the message fields to write to the attempt log, including the last step run, or undefined if the message is unreadable. Never
 * throws, because the attempt is already settled.
 */
export function recordedOf(message: KeptMessage, kinds: Kinds): RecordedContent | undefined {
  const { state, error, progress, cycle, attempt } = message;
  const content = contentOf(message, kinds);
  // Waiting without an error means that a step has finished or been postponed, so `progress.step` is the step that ran.
  if (state === 'waiting' && !error && progress) return recordedStep(content, progress.step);
  // Another version of the kind has run the attempt, and we cannot tell at which of its steps.
  if (progress && 'kind' in content && unknownSteps(content.kind, progress).length > 0)
    return recordedStep(content, undefined);
  return recordedAttempt(content, progress, { cycle, attempt: attempt - 1 });
}

/** Like `recordedOf`, but takes the progress and position from before the attempt. */
export function recordedAttempt(
  content: Content,
  progress: Progress | undefined,
  before: Position,
): RecordedContent | undefined {
  if (!('message' in content) || !content.kind.steps) return recordedStep(content, undefined);
  const recorded = recordedStep(content, nextStep(content.kind, progress?.results));
  return recorded && { ...recorded, step_attempt: nextAttempt(before, progress) };
}

function recordedStep(content: Content, step: string | undefined): RecordedContent | undefined {
  if ('unreadable' in content) return undefined;
  const recorded = recordedByKind(content, step);
  if (!recorded || !content.mask) return recorded;
  const { title, order } = recorded;
  return {
    ...recorded,
    ...(order && { order: fieldsOf(hideFields(content.kind.hide ?? [], order)) }),
    ...(typeof title === 'string' && { title: content.mask(title) }),
  };
}

function recordedByKind(
  content: Extract<Content, { kind: AnyKind }>,
  step: string | undefined,
): RecordedContent | undefined {
  if ('deletion' in content) return { title: titleOfRow(content.kind.name, content.deletion.key) };
  const { kind, message, maxAttempts } = content;
  try {
    const recorded = maxAttempts ? { ...kind.record(message), max_attempts: maxAttempts } : kind.record(message);
    if (!kind.steps || step === undefined) return recorded;
    // Another version of the kind may have run a step that this one lacks.
    const number = kind.steps.indexOf(step) + 1;
    return { ...recorded, step, ...(number > 0 && { step_number: number, steps: kind.steps.length }) };
  } catch {
    return undefined;
  }
}

// Column `failures` of a message has its latest failed attempts. The statement that settles an attempt writes the row anyway, so this
// history needs no extra write, and a success clears it.
import { type StepRecord, stepRecordOf } from '../../../messages/attempt-record.ts';
import { escapeUnicode, type Failure, type FailureKind, storableError } from '../../../messages/failure.ts';
import type { Attempt, Message } from '../../../messages/message.ts';
import { CONSUMER, recordedAttempt } from '../../../messages/record.ts';
import { type Pool, rowsOf } from '../../pool.ts';

/** In characters. The history has at least about 20 attempts, and more if their errors are short. */
const LONGEST_HISTORY = 8_000;
const LONGEST_ERROR = 300;

export interface FailedAttempt {
  cycle: number;
  attempt: number;
  endedAt: Date;
  /** Milliseconds until the next attempt. Null if the message died. */
  delay: number | null;
  durationMs: number | null;
  consumer: string;
  error: Failure;
  version: number | null;
  step: StepRecord;
}

type Line = [
  cycle: number,
  attempt: number,
  endedAt: number,
  delay: number | null,
  durationMs: number | null,
  consumer: string,
  errorKind: FailureKind,
  errorMessage: string,
  version: number | null,
  step: StepRecord,
];

const consumer = escapeUnicode(CONSUMER);

/** The line that an attempt adds to the history. Undefined unless it has failed. */
export function failureLineOf({ message, outcome, endedAt, durationMs }: Attempt): string | undefined {
  const { error } = outcome;
  if (!error) return undefined;
  const start = JSON.stringify([
    message.cycle,
    message.attempt + 1,
    endedAt.getTime(),
    outcome.state === 'waiting' ? Math.round(outcome.delay) : null,
    durationMs === undefined ? null : Math.round(durationMs * 1000) / 1000,
    consumer,
    error.kind,
    error.message.length > LONGEST_ERROR ? `${storableError(error.message, LONGEST_ERROR)}...` : error.message,
    message.version?.number ?? null,
  ]);
  return `\n${start.slice(0, -1)},${stepOf(message)}]`;
}

function stepOf(message: Message): string {
  const { content, progress } = message;
  if (!content || !('message' in content) || !content.kind.steps) return '{}';
  // The encoding of the database may lack a character of the step's name.
  return escapeUnicode(JSON.stringify(stepRecordOf(recordedAttempt(content, progress, message) ?? {})));
}

/** SQL for the history of `messages m` with another line, which may be null. It cuts off the beginning of a long history. */
export const withFailure = (line: string): string =>
  `case when ${line} is null then m.failures else right(concat(m.failures, ${line}), ${LONGEST_HISTORY}) end`;

/** The columns of a message that are only read for display. */
export interface Trail {
  title: string | undefined;
  errorStack: string | undefined;
  /** Oldest first. */
  failures: FailedAttempt[];
}

export async function readTrail(pool: Pool, messageId: string): Promise<Trail> {
  const [row] = await rowsOf<Record<'title' | 'error_stack' | 'failures', string | null>>(
    pool,
    'select title, error_stack, failures from ingestion.messages where message_id = $1',
    [messageId],
  );
  // Each line begins with a line break, so the first part is empty, or the rest of a line that was cut.
  const lines = row?.failures?.split('\n').slice(1) ?? [];
  return { title: row?.title ?? undefined, errorStack: row?.error_stack ?? undefined, failures: lines.map(failureOf) };
}

function failureOf(line: string): FailedAttempt {
  const [cycle, attempt, at, delay, durationMs, consumer, kind, message, version, step] = JSON.parse(line) as Line;
  return {
    cycle,
    attempt,
    endedAt: new Date(at),
    delay,
    durationMs,
    consumer,
    error: { kind, message },
    version,
    step,
  };
}

// A message's `failures` column holds its most recent failed attempts, and is cleared on success. Settling an attempt updates the row
// anyway, so this history costs no extra write.
import { type StepRecord, stepRecordOf } from '../../../messages/attempt-record.ts';
import { escapeUnicode, type Failure, type FailureKind, storableError } from '../../../messages/failure.ts';
import type { Attempt, Message } from '../../../messages/message.ts';
import { CONSUMER, recordedAttempt } from '../../../messages/record.ts';
import { type Pool, rowsOf } from '../../pool.ts';

/** Maximum length of a message's failure history, in characters. Enough for about 20 attempts, or more if the errors are short. */
export const LONGEST_HISTORY = 8_000;
export const LONGEST_ERROR = 300;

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

/** Formats an attempt as a history line. Returns undefined if the attempt did not fail. */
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
  // Escape the step name, since the database encoding may not support all its characters.
  return escapeUnicode(JSON.stringify(stepRecordOf(recordedAttempt(content, progress, message) ?? {})));
}

/** SQL that appends a line, unless it is null, to the failure history of `messages m`. A long history is truncated from the front. */
export const withFailure = (line: string): string =>
  `case when ${line} is null then m.failures else right(concat(m.failures, ${line}), ${LONGEST_HISTORY}) end`;

/** Message columns that are only read for display. */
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
  // Every entry starts with a newline, so skip the first segment: it is either empty or a truncated entry.
  const lines = row?.failures?.split('\n').slice(1) ?? [];
  return { title: row?.title ?? undefined, errorStack: row?.error_stack ?? undefined, failures: lines.map(failureOf) };
}

/** Applies `mask` to the errors of a history. Drops a truncated first entry, which nothing shows. */
export function maskHistory(failures: string, mask: (error: string) => string): string {
  const lines = failures.split('\n').slice(1);
  const masked = lines.map((line) => {
    const parsed = JSON.parse(line) as Line;
    const error = mask(parsed[7]);
    return error === parsed[7] ? line : escapeUnicode(JSON.stringify(parsed.with(7, error)));
  });
  return masked.every((line, n) => line === lines[n]) ? failures : masked.map((line) => `\n${line}`).join('');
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

import Type, { type Static } from 'typebox';
import { fieldsOf, UUID_TEXT } from './body.ts';

/** `advanced` means the message is still in progress: a step has either finished or is waiting for an external system. */
export const AttemptOutcome = Type.Enum(['succeeded', 'advanced', 'retrying', 'dead']);
export type AttemptOutcome = Static<typeof AttemptOutcome>;

/** ISO 8601, UTC. */
const IsoTime = Type.String({ pattern: '^\\d{4}-\\d{2}-\\d{2}T\\d{2}:\\d{2}:\\d{2}\\.\\d{3}Z$' });

/** The step that an attempt ran. Only set for messages with steps. */
export const StepRecord = Type.Object({
  step: Type.Optional(Type.String({ description: 'The step that ran. Only set for messages with steps.' })),
  step_number: Type.Optional(Type.Integer({ description: 'The position of that step, starting at 1.' })),
  steps: Type.Optional(Type.Integer({ description: 'The number of steps of such a message.' })),
  step_attempt: Type.Optional(
    Type.Integer({ description: 'The number of the attempt within that step, starting at 1. MAX_ATTEMPTS limits it.' }),
  ),
  result: Type.Optional(
    Type.String({ description: 'The stored status if the message ended before its last step, such as declined.' }),
  ),
});
export type StepRecord = Static<typeof StepRecord>;

/** An attempt log entry. Writes are idempotent, because the first entry for each `attemptKey` wins. */
export const AttemptRecord = Type.Object({
  message_id: Type.String({ pattern: `^${UUID_TEXT}$` }),
  /** Optional, because a record that waits in RabbitMQ or is already in the log may lack it. */
  kind: Type.Optional(Type.String()),
  cycle: Type.Integer({ minimum: 0, maximum: 2 ** 31 - 1 }),
  processing: Type.Object({
    processing_attempts: Type.Integer({ minimum: 1, maximum: 2 ** 31 - 1 }),
    processing_info: Type.String(),
    processing_times: Type.Optional(Type.Integer()),
  }),
  /** `origin`, `order` and `title` are all absent if the message is unreadable. */
  origin: Type.Optional(Type.Object({})),
  order: Type.Optional(Type.Object({})),
  /** The message's display name. Omitted if `order` already contains it. */
  title: Type.Optional(Type.String()),
  ...StepRecord.properties,
  /** Only set if the kind derives the number of attempts from the data. */
  max_attempts: Type.Optional(Type.Integer()),
  /** The source row's version. Only set if the source assigns versions. */
  version: Type.Optional(Type.Integer()),
  /** The record expires `ATTEMPT_LOG_TTL` after this time. */
  processed_at: IsoTime,
  outcome: AttemptOutcome,
  error: Type.Optional(Type.Object({ kind: Type.String(), message: Type.String() })),
  /** Only set if the outcome is `retrying`. */
  next_attempt_at: Type.Optional(IsoTime),
  /** `host:pid` of the consumer. */
  consumer: Type.String(),
  /** Missing if the record was written by a process other than the one that ran the attempt. */
  duration_ms: Type.Optional(Type.Number()),
});
export type AttemptRecord = Static<typeof AttemptRecord>;

export const attemptKey = ({ message_id, cycle, processing }: AttemptRecord): string =>
  `${message_id}:${cycle}:${processing.processing_attempts}`;

/** Throws a `RangeError` for an invalid date. */
export function instantOf(date: string): Date {
  const instant = new Date(date);
  if (Number.isNaN(instant.getTime())) throw new RangeError(`"${date}" is not a date`);
  return instant;
}

export type RecordedContent = Pick<AttemptRecord, 'origin' | 'order' | 'title' | 'max_attempts'> &
  StepRecord & { processing_times?: number };

/** Returns a copy of the record without the fields derived from the message payload. */
export function withoutContent(record: AttemptRecord): AttemptRecord {
  const bare = { ...record };
  delete bare.origin;
  delete bare.order;
  delete bare.title;
  return bare;
}

/** The record of an order has no `title`, because its `order` contains the product. */
export function titleOfRecord({ title, order }: AttemptRecord): string | undefined {
  const { product } = fieldsOf(order);
  return title ?? (typeof product === 'string' ? product : undefined);
}

/** Picks the step-related fields from a record. */
export const stepRecordOf = (record: StepRecord): StepRecord =>
  Object.fromEntries(Object.entries(record).filter(([name]) => name in StepRecord.properties));

/** Whether a message ended before its last step, for example because a payment was declined. */
export const endedEarly = ({ outcome, step_number, steps }: StepRecord & { outcome: AttemptOutcome | null }): boolean =>
  outcome === 'succeeded' && step_number !== undefined && steps !== undefined && step_number < steps;

import Type, { type Static, type TProperties } from 'typebox';
import { StepRecord } from '../../messages/attempt-record.ts';
import { nullable } from '../../runtime/nullable.ts';

// Schemas shared by the feed and the API. Strings are returned as stored, so pages must escape them.
export { nullable };

/** An object schema with a name for the API documentation. */
export const named = <Fields extends TProperties>(title: string, fields: Fields) => Type.Object(fields, { title });
/** Like `named`, but rejects unknown fields. Used for requests. */
export const strict = <Fields extends TProperties>(title: string, fields: Fields) =>
  Type.Object(fields, { title, additionalProperties: false });

export const Time = (description: string) => Type.String({ description: `${description}; ISO 8601, UTC.` });

export const Failure = named('Failure', {
  kind: Type.String({ description: 'transient, invalid_message, refused_by_endput, consumer_crashed or canceled.' }),
  message: Type.String(),
});

export const SourceTotals = named('SourceTotals', {
  source: Type.String({ description: 'Name of the source, or unknown if a message could not be parsed.' }),
  stored: Type.Integer({ description: 'Messages stored in the destination.' }),
  waiting: Type.Integer({ description: 'Messages that wait for their next attempt, including redriven ones.' }),
  dead: Type.Integer({ description: 'Dead letters that nobody has dealt with yet.' }),
  discarded: Type.Integer({ description: 'Dead letters that an operator has discarded, and canceled messages.' }),
});
export type SourceTotals = Static<typeof SourceTotals>;

export const Totals = named('Totals', {
  as_of: Time('When the totals were read'),
  sources: Type.Array(SourceTotals, {
    description: 'Sorted by name. The feed has the 20 largest, and the sum of the rest as `others`.',
  }),
  waiting: Type.Object({
    count: Type.Integer(),
    next_due_at: nullable(Time('When the next one is due'), 'Null if no message is waiting.'),
  }),
  attempts_needed: Type.Array(Type.Object({ attempt: Type.Integer(), messages: Type.Integer() }), {
    description:
      'Stored messages by the number of the attempt that succeeded, lowest first. Those with several steps are not included.',
  }),
  dead_by_reason: Type.Array(Type.Object({ reason: Type.String(), count: Type.Integer() }), {
    description: 'Dead letters (state dead) by reason.',
  }),
});
export type Totals = Static<typeof Totals>;

export const AttemptEvent = named('AttemptEvent', {
  message_id: Type.String(),
  kind: Type.Optional(
    Type.String({ description: 'The kind of message. Missing if the record of the attempt lacks it.' }),
  ),
  cycle: Type.Integer({ description: 'Starts at 0 and goes up with each redrive.' }),
  attempt: Type.Integer({ description: 'Starts at 1.' }),
  max_attempts: Type.Optional(Type.Integer({ description: 'Only set if the kind overrides MAX_ATTEMPTS.' })),
  outcome: Type.Enum(['succeeded', 'retrying', 'dead']),
  source: Type.String(),
  title: nullable(Type.String(), 'Truncated to 240 characters. Null if the message could not be parsed.'),
  at: Time('When the attempt ended'),
  duration_ms: nullable(Type.Number(), 'Null if the process crashed before it reported the duration.'),
  error: nullable(Failure, 'Null if it succeeded.'),
  reason: nullable(
    Type.String(),
    'For a dead letter: attempts_exhausted, invalid_message, refused_by_endput or consumer_crashed.',
  ),
  next_attempt_at: nullable(Time('When the next attempt is due'), 'Only set for outcome retrying.'),
  ...StepRecord.properties,
});
export type AttemptEvent = Static<typeof AttemptEvent>;

export const OutcomeCounts = named('OutcomeCounts', {
  succeeded: Type.Integer(),
  retrying: Type.Integer(),
  dead: Type.Integer(),
});
export type OutcomeCounts = Static<typeof OutcomeCounts>;

/** Accepts a UUID in upper or lower case. */
export const Uuid = (description: string) => Type.String({ format: 'uuid', description });
export const MessageParams = Type.Object({ message_id: Uuid('ID of the message.') });
export const TimeAsked = (description: string) =>
  Type.String({ maxLength: 40, description: `${description}; ISO 8601.` });

export const Next = nullable(Type.String(), 'Pass it as `after` to get the next page. Null on the last page.');
export const After = Type.Optional(
  Type.String({ minLength: 1, maxLength: 200, description: 'The `next` of the previous page.' }),
);
export const Limit = Type.Integer({
  default: 50,
  minimum: 1,
  maximum: 200,
  description: 'Maximum number of rows on a page.',
});
export const PageQuery = Type.Object({ after: After, limit: Limit }, { additionalProperties: false });

/** Converts a field name to its column name, such as `messageId` to `message_id`. */
type ColumnOf<Field extends string> = Field extends `${infer First}${infer Rest}`
  ? `${First extends Lowercase<First> ? First : `_${Lowercase<First>}`}${ColumnOf<Rest>}`
  : Field;
type Shown<Value> = Value extends Date | Buffer
  ? string
  : Value extends readonly (infer Item)[]
    ? Shown<Item>[]
    : Value extends object
      ? { [Field in keyof Value as ColumnOf<Field & string>]: Shown<Value[Field]> }
      : Value;

/** Converts a row to a response object with snake_case keys. Fields that are not in the schema are dropped during serialization. */
export function shown<Value>(value: Value): Shown<Value>;
export function shown(value: unknown): unknown {
  if (value instanceof Date) return value.toISOString();
  if (Buffer.isBuffer(value)) return value.toString();
  if (Array.isArray(value)) return value.map((item: unknown) => shown(item));
  if (typeof value !== 'object' || value === null) return value;
  const columnOf = (field: string) => field.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
  return Object.fromEntries(Object.entries(value).map(([field, of]) => [columnOf(field), shown(of)]));
}

/** Response schema for file downloads. */
export const Binary = Type.Unsafe<Buffer>({ type: 'string', format: 'binary' });

export const NoBroker = Type.Optional(
  Type.Boolean({
    description: 'False if the config has `broker: false`. There are no queues then, and their depths are 0.',
  }),
);

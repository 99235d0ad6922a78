// Turns errors into text. Every error text that we store, log or send comes from here, without the values that a database has added.
import { inspect, types } from 'node:util';
import { withoutAddedValues } from './added-values.ts';

/** Unlike `instanceof`, this also works under Jest, where the errors of Node's own modules come from another realm. */
export const isError = (value: unknown): value is Error =>
  // oxlint-disable-next-line own/is-error -- Some libraries build their errors from the prototype alone.
  value instanceof Error || value instanceof DOMException || types.isNativeError(value);

/** A general-purpose error with a stable code and an actionable message. */
export class CodedError extends Error {
  override readonly name: string = 'CodedError';
  readonly code: string;
  constructor(code: string, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}

const MAX_CAUSES = 10;
export const CAUSED_BY = '\nCaused by: ';
/** After a message of this length, or one with several lines, a colon would be easy to miss. */
const LONG_MESSAGE = 500;

/** Accepts any object, because many libraries throw plain objects instead of `Error` instances. */
const partsOf = (
  thrown: unknown,
): Partial<Record<'name' | 'code' | 'routine' | 'message' | 'stack' | 'cause' | 'original' | 'errors', unknown>> =>
  typeof thrown === 'object' && thrown !== null ? thrown : {};

/** Returns a thrown value followed by its causes, which often hold the real reason, as with `fetch` errors. */
function chainOf(thrown: unknown): unknown[] {
  const chain = [thrown];
  while (chain.length <= MAX_CAUSES) {
    const { name, cause, original, errors } = partsOf(chain.at(-1));
    const isAggregate = chain.at(-1) instanceof AggregateError || name === 'AggregateError';
    // Sequelize calls the cause `original`.
    const next: unknown = cause ?? (isAggregate && Array.isArray(errors) ? errors[0] : [original].find(isError));
    if (next === undefined || next === null || chain.includes(next)) break;
    chain.push(next);
  }
  return chain;
}

const textsAmong = (...values: unknown[]): string[] =>
  values.filter((value) => (typeof value === 'string' && value !== '') || typeof value === 'number').map(String);

function rawMessageOf(thrown: unknown): string {
  if (typeof thrown !== 'object' || thrown === null) return String(thrown);
  const { message, name, code } = partsOf(thrown);
  if (typeof message === 'string' && message !== '') return message;
  // Fall back to the error code. When a host with several addresses refuses a connection, Node's error has an empty message.
  if (isError(thrown)) return textsAmong(code, name)[0] ?? '';
  return Object.keys(thrown).length === 0 ? '' : inspect(thrown, { depth: 1, breakLength: Infinity });
}

/** Cleans the causes first, because a message may quote one whose values only its own fields reveal. */
function messageOf(thrown: unknown): string {
  let [raw, clean] = ['', ''];
  for (const error of chainOf(thrown).reverse()) {
    const message = rawMessageOf(error);
    [raw, clean] = [
      message,
      withoutAddedValues(raw === clean ? message : message.split(raw).join(clean), partsOf(error)),
    ];
  }
  return clean;
}

/** Returns an error's message, without its causes. Unwraps an `AggregateError` to its first error, and a `fetch` failure to its cause. */
export function reasonOf(error: unknown): string {
  const { name, cause, errors } = partsOf(error);
  if (name === 'AggregateError' && Array.isArray(errors) && errors.length > 0) return reasonOf(errors[0]);
  return name === 'TypeError' && isError(cause) ? reasonOf(cause) : messageOf(error);
}

/** Joins the messages of an error and its causes. Skips a cause that an outer error has already quoted. */
export const describeError = (thrown: unknown): string =>
  chainOf(thrown)
    .map(messageOf)
    .reduce((outer, inner) =>
      outer.includes(inner)
        ? outer
        : outer + (outer.includes('\n') || outer.length > LONG_MESSAGE ? CAUSED_BY : ': ') + inner,
    );

/** Removes added values from a stored description, which another program may have written. */
export const cleanDescription = (text: string): string =>
  text
    .split(CAUSED_BY)
    .map((message) => withoutAddedValues(message))
    .join(CAUSED_BY);

/** A stack begins with the message, so a frame needs its location to differ from a line of a value. */
const FRAME = /^ +at .*(?::\d+:\d+|<anonymous>|\((?:index \d+|native))\)?$/gm;

/** Formats the name, code, message and frames of an error and its causes. Returns undefined if this adds nothing to their messages. */
export function describeStack(thrown: unknown): string | undefined {
  const parts = chainOf(thrown).map((error) => {
    const { name, code, stack } = partsOf(error);
    const type = [...textsAmong(name), ...textsAmong(code).map((text) => `[${text}]`)].join(' ');
    // Truncate the message to leave room for the stack frames.
    const message = messageOf(error).slice(0, 200);
    const frames = typeof stack === 'string' ? stack.match(FRAME) : null;
    return { message, text: [textsAmong(type, message).join(': '), ...(frames ?? [])].join('\n') };
  });
  return parts.every(({ message, text }) => text === message)
    ? undefined
    : parts.map(({ text }) => text).join(CAUSED_BY);
}

/** The fields in which database clients keep a statement, or PostgreSQL's remarks about a row. */
const FIELD_WITH_VALUES = /^(?:detail|hint|where|internal_?query|query|sql|criteria)$/i;

/** Returns an error as it appears in a log, and any other value unchanged. Omits nested objects, which often hold a whole row or request. */
export function loggable(error: unknown): unknown {
  if (!isError(error)) return error;
  const fields = Object.entries(error).filter(
    ([name, value]) => typeof value !== 'object' && name !== 'cause' && !FIELD_WITH_VALUES.test(name),
  );
  const type = error.constructor.name;
  return { ...Object.fromEntries(fields), type, message: describeError(error), stack: describeStack(error) };
}

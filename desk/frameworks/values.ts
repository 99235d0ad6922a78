// Reads and resets the values that frameworks write into messages.
import { fieldsOf } from '../../messages/body.ts';
import { decodeJson } from '../../messages/incoming.ts';
import { headerValueOf } from '../../rabbitmq/field-tables.ts';
import type { SurveyedQueue } from '../../rabbitmq/survey.ts';
import type { Headers, Report } from './framework.ts';

export const textOf = (value: unknown): string | undefined =>
  (typeof value === 'string' && value.trim() !== '') || typeof value === 'number' ? String(value) : undefined;

export const textsOf = (list: unknown): string[] =>
  Array.isArray(list) ? list.filter((one) => typeof one === 'string') : [];

/** Unlike other texts, a routing key can be empty. */
export const keyOf = (value: unknown): string | undefined => (typeof value === 'string' ? value : undefined);

/** Joins an exception's class and its message. */
export const joined = (...parts: unknown[]): string | undefined =>
  parts.flatMap((part) => textOf(part) ?? []).join(': ') || undefined;

export const timeOf = (value: unknown): number | undefined => Date.parse(textOf(value) ?? '') || undefined;

/** NServiceBus and Wolverine write times as `2027-01-04 09:30:00:123456 Z`. */
export const dotNetTimeOf = (value: unknown): number | undefined =>
  timeOf(textOf(value)?.replace(/^(\S+) ([\d:]{8}):(\d+) Z$/, '$1T$2.$3Z'));

export const hasHeaderWith = (headers: Headers, prefix: string): boolean =>
  Object.keys(headers).some((name) => name.startsWith(prefix));

/** Returns undefined if the text is not JSON, or is too large or too deeply nested. */
export const parsed = (json: Buffer | string): unknown => fieldsOf(decodeJson(json)).data;

/** Returns undefined unless the text is valid Base64. Line breaks are allowed. */
export function fromBase64(text: string): Buffer | undefined {
  const bytes = Buffer.from(text, 'base64');
  return bytes.toString('base64') === text.replace(/\r?\n/g, '') ? bytes : undefined;
}

/** An address looks like `rabbitmq://host/vhost/queue?bind=true`. */
export function queueOfAddress(address: unknown): string | undefined {
  try {
    return textOf(decodeURIComponent(new URL(String(textOf(address))).pathname.split('/').at(-1) ?? ''));
  } catch {
    return undefined;
  }
}

/** Returns the name of the queue if an exchange with that name is bound to it. */
export const ownExchangeOf = (queue: SurveyedQueue | undefined): string | undefined =>
  queue?.bindings.find(({ source }) => source === queue.name)?.source;

/** Splits an error that may include its stack trace. */
export function errorIn(given: string | undefined): Pick<Report, 'error' | 'stack'> {
  const text = given?.trim() ?? '';
  const lines = text.split(/\r?\n/);
  if (lines.length === 1) return { error: text || undefined };
  return { error: text.startsWith('Traceback') ? pythonErrorIn(lines) : lines[0], stack: text };
}

const PYTHON_ERROR_LINES = 3;
/** SQLAlchemy and pydantic append the statement, its values and a link, which say nothing about the cause. */
const PYTHON_APPENDIX = /^\[(SQL|parameters):|https?:\/\//;

/** Python prints the error after the indented frames of its last traceback. It can have several lines. */
function pythonErrorIn(lines: readonly string[]): string | undefined {
  const last = lines.findLastIndex((line) => line.startsWith('Traceback'));
  const start = lines.findIndex((line, n) => n > last && /^\S/.test(line));
  if (start < 0) return lines.at(-1);
  const [first, ...more] = lines.slice(start, start + PYTHON_ERROR_LINES);
  const end = more.findIndex((line) => PYTHON_APPENDIX.test(line));
  const details = more.slice(0, end < 0 ? undefined : end).map((line) => line.split(' [type=', 1)[0]?.trim());
  return [first, ...details].filter(Boolean).join(' ');
}

/** Sets a counter to zero and keeps its type, because a consumer may expect the header to exist. Other values stay as they are. */
export function zeroed(value: Buffer): Buffer {
  const encoded = value.toString('latin1');
  if (/^[bBsuIilLfd]/.test(encoded)) return Buffer.from(value).fill(0, 1);
  return /^S.{4}\d+$/s.test(encoded) ? headerValueOf('0') : value;
}

/** We try only this many counters at each end of a body, because each try parses the whole body. */
const MAX_TRIES = 10;

/**
 * Sets the counter `name` in the top-level field `parent` of a JSON body to zero. It edits the text, because serializing the JSON again would
 * turn 1.0 into 1.
 */
export function zeroedInJson(body: Buffer, parent: string, name: string): Buffer {
  const countIn = (json: Buffer) => Number(textOf(fieldsOf(fieldsOf(parsed(json))[parent])[name]));
  if (!countIn(body)) return body;
  const text = body.toString('latin1');
  const counters = [...text.matchAll(new RegExp(`("${name}"\\s{0,9}:\\s{0,9}"?)\\d+`, 'g'))];
  // The message's own data can have a field with the same name. The data usually comes first, so we begin at the end.
  const likely = [...counters.slice(-MAX_TRIES).reverse(), ...counters.slice(0, MAX_TRIES)];
  for (const { index, 0: whole, 1: prefix = '' } of likely) {
    const edited = Buffer.from(`${text.slice(0, index)}${prefix}0${text.slice(index + whole.length)}`, 'latin1');
    if (countIn(edited) === 0) return edited;
  }
  return body;
}

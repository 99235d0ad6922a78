// Turns what a handler has returned into the JSON that `keep.result` stores.
import { fieldsOf, hashOf, MAX_BODY_BYTES } from './body.ts';
import { isPlain } from './failure.ts';
import { HIDDEN, type Hide, hideFields, type Mask, maskOf, withResults } from './hide.ts';
import { writeJson } from './json.ts';
import type { KeptResult, Message } from './message.ts';

export const DEEPEST_RESULT = 100;

class TooLargeError extends Error {}

/** @internal Serializes a result without the hidden fields, and without the values that `maskOfData` finds. Never throws. */
export function keptResultOf(value: unknown, hide?: Hide, maskOfData?: Mask): KeptResult {
  try {
    const plain = plainOf(value);
    if (plain === undefined) return {};
    const json = writeJson(hide ? hideInResult(hide, plain, maskOfData) : plain);
    return Buffer.byteLength(json) > MAX_BODY_BYTES ? { notKept: 'too_large' } : { json };
  } catch (error) {
    return { notKept: error instanceof TooLargeError ? 'too_large' : 'unwritable' };
  }
}

/** Identifies the rules with which a result was written. */
export const hashOfRules = ({ hide = [] }: { hide?: Hide }): number =>
  hide.length === 0 ? 0 : 1 + parseInt(hashOf(hide.toSorted().join('\n')).slice(0, 7), 16);

/** @internal Applies a changed `hide` to a stored result. Pass the parsed body and the progress of its message, if they still exist. */
export const maskStoredResult = (json: string, hide: Hide, body: unknown, progress: Message['progress']): KeptResult =>
  keptResultOf(JSON.parse(json), hide, withResults(maskOf(hide, body), hide, Object.values(progress?.results ?? {})));

/**
 * @internal Copies the fields of a result that are plain data, so that a mask can search them. A handler may return anything, such as a
 * response whose sockets refer to each other, which would take far too long to search.
 */
export function plainFieldsOf(result: unknown): unknown {
  const copyOf = (name: string) => {
    try {
      return plainOf(fieldsOf(result)[name]);
    } catch {
      return undefined;
    }
  };
  if (typeof result !== 'object' || result === null || ArrayBuffer.isView(result)) return result;
  return Object.fromEntries(Object.keys(result).map((name) => [name, copyOf(name)]));
}

/** Copies a value as JSON would. Throws where JSON would lose content, or PostgreSQL could not read it. Stops early if it is too large. */
function plainOf(root: unknown): unknown {
  const ancestors: unknown[] = [];
  let size = 0;
  const visit = (given: unknown): unknown => {
    if (ArrayBuffer.isView(given)) throw new TypeError('binary data');
    const { toJSON } = fieldsOf(given);
    // An invalid date returns null.
    const value: unknown = typeof toJSON === 'function' ? (toJSON.call(given) ?? NaN) : given;
    size += typeof value === 'string' ? value.length + 1 : 1;
    if (size > MAX_BODY_BYTES) throw new TooLargeError();
    if (value === undefined || value === null || typeof value === 'boolean' || Number.isFinite(value)) return value;
    if (typeof value === 'string' && isPlain(value)) return value;
    if (ancestors.includes(given) || ancestors.push(given) > DEEPEST_RESULT) throw new TypeError('nested too deeply');
    const copy: unknown = Array.isArray(value)
      ? Array.from(value, visit)
      : Object.fromEntries(entriesOf(value).map((entry) => entry.map(visit)));
    ancestors.pop();
    return copy;
  };
  return visit(root);
}

/** Throws unless the value is an object whose content is in its fields, unlike a `Map`, an error or a class with only private fields. */
function entriesOf(value: unknown): [string, unknown][] {
  const entries = Object.entries(fieldsOf(value));
  const isOpaque = entries.length === 0 && Object.getPrototypeOf(Object.getPrototypeOf(value) ?? value) !== null;
  if (isOpaque || Object.prototype.toString.call(value) !== '[object Object]') throw new TypeError('not JSON');
  return entries;
}

/** @internal */
export function hideInResult(hide: Hide, result: unknown, maskOfData?: Mask): unknown {
  const maskOfAll = withResults(maskOfData, hide, [result]);
  // Programs use results, so a text must not change because it merely resembles a hidden value.
  const mask: Mask = (text) => maskOfAll(text, 'whole');
  const visit = (value: unknown): unknown => {
    if (typeof value === 'string') return mask(value);
    if (typeof value === 'number') return mask(String(value)) === String(value) ? value : HIDDEN;
    if (typeof value !== 'object' || value === null || value instanceof Date) return value;
    if (Array.isArray(value)) return value.map(visit);
    const fields = Object.entries(value).map(([name, field], n): [string, unknown] => {
      const shown = mask(name);
      // The position keeps masked names apart.
      return [shown === name ? name : `${shown} ${n + 1}`, visit(field)];
    });
    return Object.fromEntries(fields);
  };
  return visit(hideFields(hide, result));
}

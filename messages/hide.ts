// Implements the `hide` option: redacts the listed fields from message bodies, and their values from text such as error messages.
import { isDeepStrictEqual } from 'node:util';
import { BodyError, DEEPEST_NESTING, fieldsOf } from './body.ts';
import { outlineOf } from './cause.ts';
import { credentialsOf, hideCredentials } from './credentials.ts';
import { type Failure, LONGEST_STACK, RESUMES_AFTER, storableError } from './failure.ts';
import { createFinder, maskSpans, SHORT } from './find-values.ts';
import { inheritLongNumbers, parseAsWritten, writeJson } from './json.ts';
import { findNamedValues } from './named-values.ts';
import { HIDDEN } from '../runtime/added-values.ts';
import { isError } from '../runtime/errors.ts';

export { HIDDEN };

/** Field names such as `email` or `card.number`, matched case-insensitively at any depth. Arrays add no path segment. */
export type Hide = readonly string[];
/** Redacts one message's hidden values from a string. */
export type Mask = (text: string, only?: 'whole') => string;

/** These paths belong to the envelope, so they stay visible even if `hide` lists a field with the same name. */
const ENVELOPE = /^\.(?:message_id|schema_version|origin(?:\..*)?|data|key|key_data|received)$/;
/** Metadata that may echo payload values, such as a header containing an error message or task arguments. */
const REPEATING = /^\.received\.(?!(?:bytes|type|action|queue|exchange)$)/;

/** Validates the `hide` option. */
export function faultsOfHidden({ hide, verbatim }: { hide?: unknown; verbatim?: true }): string[] {
  if (hide === undefined) return [];
  if (!Array.isArray(hide) || !hide.every((name): name is string => typeof name === 'string' && name !== ''))
    return [`hide must be a list of field names, such as ['email', 'card.number']`];
  return hide.flatMap((name) => {
    if (/[*[]/.test(name))
      return `hide names ${name}, but has no wildcards or indexes. A name matches at any depth, also inside lists`;
    return verbatim && name.includes('.')
      ? `hide names ${name}, but a copy can only hide whole columns. Give the name of the column alone`
      : [];
  });
}

const isObject = (value: unknown): value is Record<string, unknown> => typeof value === 'object' && value !== null;

/** Parses the object or array in a JSON string, even if it was encoded several times. */
export function jsonIn(text: string): object | undefined {
  if (!/^\s*["[{]/.test(text)) return undefined;
  try {
    const parsed = parseAsWritten(text.trim());
    return typeof parsed === 'string' ? jsonIn(parsed) : fieldsOf(parsed);
  } catch {
    return undefined;
  }
}

/** Says where a body can have hidden values that their names don't reveal. Paths are in lowercase, such as `.data.card`. */
export interface Shape {
  /** Whether the values here have no names, so that each could be a hidden field. */
  isUnnamed: (path: string) => boolean;
  /** Whether a string here may quote hidden values. */
  mayRepeat: (path: string) => boolean;
  /** Parses the JSON that a string here contains. */
  jsonIn: (text: string, path: string) => object | undefined;
}

export const SHAPE_OF_JOBS: Shape = { isUnnamed: () => false, mayRepeat: (path) => REPEATING.test(path), jsonIn };

/** Copies a body, replacing every non-null hidden field and anything nested too deeply. `mask` redacts strings that may quote hidden values. */
export function replaceHidden(
  hide: Hide,
  root: unknown,
  replace: (value: unknown) => unknown,
  shape = SHAPE_OF_JOBS,
  mask?: Mask,
): unknown {
  const endings = hide.map((name) => `.${name.toLowerCase()}`);
  const isHidden = (path: string) => endings.some((ending) => path.endsWith(ending)) && !ENVELOPE.test(path);
  const ancestors = new Set<unknown>();
  const visit = (value: unknown, path: string): unknown => {
    if (value === null || value === undefined) return value;
    if (isHidden(path) || (shape.isUnnamed(path) && !isObject(value))) return replace(value);
    if (typeof value === 'string') {
      const inner = shape.jsonIn(value, path);
      const shown = visit(inner, path);
      const text = isDeepStrictEqual(shown, inner) ? value : writeJson(shown);
      return mask && shape.mayRepeat(path) ? mask(text) : text;
    }
    if (!isObject(value) || value instanceof Date || isError(value) || ArrayBuffer.isView(value)) return value;
    if (ancestors.has(value) || ancestors.size > DEEPEST_NESTING) return HIDDEN;
    ancestors.add(value);
    const copy = Array.isArray(value)
      ? value.map((item) => visit(item, path))
      : Object.fromEntries(
          Object.entries(value).map(([name, field]) => [name, visit(field, `${path}.${name.toLowerCase()}`)]),
        );
    ancestors.delete(value);
    return inheritLongNumbers(copy, value);
  };
  return visit(root, '');
}

export const hideFields = (hide: Hide, data: unknown): unknown =>
  fieldsOf(replaceHidden(hide, { data }, () => HIDDEN)).data;

/** Redacts a parsed body. Drops a received message's raw payload, which holds the same data in a format we cannot redact. */
export function hideInBody(hide: Hide, body: unknown): unknown {
  if (!isObject(body)) return HIDDEN;
  const shown = fieldsOf(replaceHidden(hide, hideCredentials(body), () => HIDDEN, SHAPE_OF_JOBS, maskOf(hide, body)));
  if (hide.length > 0 && typeof shown.data === 'string') shown.data = HIDDEN;
  if (isObject(shown.received)) {
    const { error } = shown.received;
    Object.assign(shown.received, { bytes: undefined, error: typeof error === 'string' ? maskUnknown(error) : error });
  }
  return shown;
}

/**
 * Replaces the placeholders left in an edited body with the values from `original`. Throws a `BodyError` if a placeholder is ambiguous,
 * because guessing could mix up two people's data. `redacted` is the original as the operator has seen it.
 */
export function restoreHidden(
  hide: Hide,
  edited: unknown,
  original: unknown,
  redacted = hideInBody(hide, original),
): unknown {
  const restore = (now: unknown, before: unknown, shown: unknown, path: string): unknown => {
    const refuse = (why: string) => new BodyError(`${path.slice(1)} ${why}. Replace ${HIDDEN} with the values`);
    if (typeof now === 'string' && now.includes(HIDDEN)) {
      if (now === shown) return before;
      if (now === HIDDEN) throw refuse('had no hidden value');
      if (shown !== before || now.includes(`"${HIDDEN}"`))
        throw refuse('is a text with hidden values, so it can only be changed as a whole');
    }
    if (!isObject(now) || !JSON.stringify(now).includes(HIDDEN)) return now;
    if (Array.isArray(now) && isRearranged(now, shown))
      throw refuse('has hidden values, so its items cannot be rearranged');
    const entries = Object.entries(now).map(([name, value]): [string, unknown] => [
      name,
      restore(value, fieldsOf(before)[name], fieldsOf(shown)[name], `${path}.${name}`),
    ]);
    const restored = Array.isArray(now) ? entries.map(([, value]) => value) : Object.fromEntries(entries);
    return inheritLongNumbers(inheritLongNumbers(restored, now), before, (name) => now[name] === HIDDEN);
  };
  return restore(edited, original, redacted, '');
}

/** Whether an operator's edit may have reordered an array: its length changed, or at least two items changed and so may have been swapped. */
const isRearranged = (now: readonly unknown[], shown: unknown): boolean =>
  !Array.isArray(shown) ||
  shown.length !== now.length ||
  now.filter((item, n) => !isDeepStrictEqual(item, shown[n])).length > 1;

/**
 * Returns a mask that redacts a message's hidden values and credentials, and whatever a text gives as the value of a hidden field. On first
 * use, it collects the values from all the given representations of the message.
 */
export const maskOf = (hide: Hide, ...forms: unknown[]): Mask =>
  lazyMask(hide, () => forms.flatMap((form) => hiddenValuesIn(hide, form)));

/** Lists the credentials and the hidden values of a body. */
export function hiddenValuesIn(hide: Hide, body: unknown, shape = SHAPE_OF_JOBS): unknown[] {
  const values: unknown[] = credentialsOf(body);
  if (hide.length === 0) return values;
  replaceHidden(hide, body, (value) => values.push(value), shape);
  const { data } = fieldsOf(body);
  return typeof data === 'string' ? [...values, valuesOfText(data)] : values;
}

/** Like `maskOf`, for the values that `findValues` returns on first use. */
export function lazyMask(hide: Hide, findValues: () => unknown[]): Mask {
  let mask: Mask | undefined;
  return (text, only) => {
    mask ??= maskOfValues(findValues());
    const masked = mask(text, only);
    return only ? masked : maskSpans(masked, findNamedValues(hide, masked));
  };
}

/** Returns a mask that also redacts the hidden values in these results. */
export function withResults(mask: Mask | undefined, hide: Hide, results: readonly unknown[]): Mask {
  // The list keeps a string from counting as a plain-text payload, which is hidden as a whole.
  const ofResults = maskOf(hide, { data: results });
  return (text, only) => ofResults(mask?.(text, only) ?? text, only);
}

/** Splits a plain-text payload into candidate values. The format is unknown, so this splits on form, XML and CSV delimiters. */
export const valuesOfText = (text: string): string[] =>
  jsonIn(text)
    ? [text]
    : [text, ...text.split(/<\/?[\w:]*|[&=>",;|\p{Cc}]/u).filter((part) => part.trim().length >= SHORT)];

/** Returns a mask that redacts every string and number found in `values`, at any depth. */
export function maskOfValues(values: unknown): Mask {
  const found = new Set<string>();
  collect(values, found);
  found.delete('');
  const find = createFinder(found);
  return (text, only) => maskSpans(text, find(text, only));
}

/** The fallback mask for unreadable messages. An error could quote any part of the data, so this strips all quoted text and values. */
export const maskUnknown: Mask = outlineOf;

/** Returns a mask that redacts this body's hidden values from text. Also applies `maskUnknown` if the body has no readable data. */
export function maskOfBody(hide: Hide, body: unknown): Mask {
  const mask = maskOf(hide, body);
  return fieldsOf(body).data === undefined ? (text) => maskUnknown(mask(text)) : mask;
}

export const maskFailure = ({ kind, message, stack }: Failure, mask: Mask): Failure => ({
  kind,
  message: storableError(mask(message)),
  ...(stack !== undefined && { stack: storableError(mask(stack), LONGEST_STACK) }),
});

function collect(value: unknown, found: Set<string>, depth = 0): void {
  if (typeof value === 'number' || typeof value === 'bigint') found.add(String(value));
  else if (typeof value === 'string') {
    found.add(value.trim().toWellFormed());
    for (const end of value.split(RESUMES_AFTER).slice(1)) if (end.trim().length >= SHORT) found.add(end.trim());
    collect(jsonIn(value), found, depth + 1);
  } else if (isObject(value) && !ArrayBuffer.isView(value) && depth < 24)
    for (const part of Object.values(value)) collect(part, found, depth + 1);
}

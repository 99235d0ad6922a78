// The option `hide` of a kind: masks its fields in bodies, and their values in texts.
import { isDeepStrictEqual } from 'node:util';
import { BodyError, DEEPEST_NESTING, fieldsOf } from './body.ts';
import { causeOf } from './cause.ts';
import { type Failure, LONGEST_STACK, storableText } from './failure.ts';
import { inheritLongNumbers } from './json.ts';

/** What is shown instead of a hidden value. */
export const HIDDEN = '[hidden]';

/** Names such as `email` or `card.number`. They match at any depth and in any case, and lists do not count as a level. */
export type Hide = readonly string[];
/** Replaces the hidden values of one message in a text. */
export type Mask = (text: string) => string;

/** These names belong to the envelope of a body, even if a hidden field has the same one. */
const ENVELOPE = /^\.(?:message_id|schema_version|origin(?:\..*)?|data|key|key_data|received)$/;

/** Finds the mistakes in the option. */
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

/** Copies a body, and replaces each hidden field that has a value. Parts that are nested too deeply count as hidden. */
function replaceHidden(hide: Hide, root: unknown, replace: (value: unknown) => unknown): unknown {
  const endings = hide.map((name) => `.${name.toLowerCase()}`);
  const isHidden = (path: string) => endings.some((ending) => path.endsWith(ending)) && !ENVELOPE.test(path);
  const ancestors = new Set<unknown>();
  const visit = (value: unknown, path: string): unknown => {
    if (value === null || value === undefined) return value;
    if (isHidden(path)) return replace(value);
    if (!isObject(value) || value instanceof Date || value instanceof Error || ArrayBuffer.isView(value)) return value;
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

/** Masks a parsed body. The original payload of a received message is left out, because it has the same data in a format that we cannot read. */
export function hideInBody(hide: Hide, body: unknown): unknown {
  if (!isObject(body)) return HIDDEN;
  const shown = fieldsOf(replaceHidden(hide, body, () => HIDDEN));
  if (isObject(shown.received)) {
    const { error } = shown.received;
    Object.assign(shown.received, { bytes: undefined, error: typeof error === 'string' ? maskUnknown(error) : error });
  }
  return shown;
}

/**
 * Puts the values of `original` back where an edit still has the placeholder. Throws a `BodyError` if it is not certain which value is
 * meant, because a guess could give one person the data of another.
 */
export function restoreHidden(hide: Hide, edited: unknown, original: unknown): unknown {
  const restore = (now: unknown, before: unknown, shown: unknown, path: string): unknown => {
    const refuse = (why: string) => new BodyError(`${path.slice(1)} ${why}. Replace ${HIDDEN} with the values`);
    if (now === HIDDEN) {
      if (shown === HIDDEN) return before;
      throw refuse('had no hidden value');
    }
    if (!isObject(now) || !JSON.stringify(now).includes(`"${HIDDEN}"`)) return now;
    if (Array.isArray(now) && isRearranged(now, shown))
      throw refuse('has hidden values, so its items cannot be rearranged');
    const entries = Object.entries(now).map(([name, value]): [string, unknown] => [
      name,
      restore(value, fieldsOf(before)[name], fieldsOf(shown)[name], `${path}.${name}`),
    ]);
    const restored = Array.isArray(now) ? entries.map(([, value]) => value) : Object.fromEntries(entries);
    return inheritLongNumbers(inheritLongNumbers(restored, now), before, (name) => now[name] === HIDDEN);
  };
  return restore(edited, original, hideInBody(hide, original), '');
}

/** Only one item may differ from what was shown, since two could have changed places. */
const isRearranged = (now: readonly unknown[], shown: unknown): boolean =>
  !Array.isArray(shown) ||
  shown.length !== now.length ||
  now.filter((item, n) => !isDeepStrictEqual(item, shown[n])).length > 1;

/** Returns the mask for the hidden values in a message, which may be given in several forms. They are collected on first use. */
export function maskOf(hide: Hide, ...forms: unknown[]): Mask {
  let values: string[] | undefined;
  return (text) => {
    if (!values) {
      const found = new Set<string>();
      for (const form of forms) replaceHidden(hide, form, (value) => collect(value, found));
      values = [...found];
    }
    return maskValues(text, values);
  };
}

/** The mask for a message whose data cannot be read. Its errors may quote any part of it, so all quotations and values go. */
export const maskUnknown: Mask = causeOf;

export const maskFailure = ({ kind, message, stack }: Failure, mask: Mask): Failure => ({
  kind,
  message: storableText(mask(message)),
  ...(stack !== undefined && { stack: storableText(mask(stack), LONGEST_STACK) }),
});

/** Adds the texts and numbers in a value, also as they are written in JSON and in URLs. */
function collect(value: unknown, found: Set<string>, depth = 0): void {
  if (typeof value === 'string' || typeof value === 'number' || typeof value === 'bigint') {
    const text = String(value).trim().toWellFormed();
    for (const form of [text, JSON.stringify(text).slice(1, -1), encodeURIComponent(text)])
      if (form !== '') found.add(folded(form));
  } else if (isObject(value) && !ArrayBuffer.isView(value) && depth < 20)
    for (const part of Object.values(value)) collect(part, found, depth + 1);
}

/** Lower case, with every character in its place. İ would become two characters, and the lower case of Σ depends on its neighbors. */
const folded = (text: string): string => text.replaceAll('İ', 'I').toLowerCase().replaceAll('ς', 'σ');

/** In characters. A shorter value only counts as a word of its own. */
const SHORT = 4;
/** This many characters give a value away, even if the rest differs. */
const TELLING = 16;
const WORD = /[\p{L}\p{N}]/u;
/** Errors are shortened, by us and by others, so a value may end early. */
const CUT = /^(?:$|\n|\.\.\.|…)/;

function maskValues(text: string, values: readonly string[]): string {
  const searched = folded(text);
  const ranges: [from: number, to: number][] = [];
  for (const value of values) {
    const start = value.slice(0, SHORT);
    for (let from = searched.indexOf(start); from >= 0; from = searched.indexOf(start, from + 1)) {
      let to = from + start.length;
      while (to - from < value.length && searched[to] === value[to - from]) to += 1;
      const isFound =
        value.length < SHORT
          ? !WORD.test(searched.charAt(from - 1) + searched.charAt(to))
          : to - from >= Math.min(value.length, TELLING) || CUT.test(searched.slice(to, to + 3));
      if (!isFound) continue;
      ranges.push([from, to]);
      from = Math.max(from, to - SHORT);
    }
  }
  let masked = '';
  let end = 0;
  for (const [from, to] of ranges.sort(([a], [b]) => a - b)) {
    if (from >= end) masked += text.slice(end, from) + HIDDEN;
    end = Math.max(end, to);
  }
  return (masked + text.slice(end)).toWellFormed();
}

import { parseJson, writeJson } from '../view/json.js';

/** @import { LetterDetails } from './components.js' */

/** Formats JSON; returns any other text unchanged. @param {string} text */
export function readable(text) {
  const parsed = parseJson(text);
  return parsed === undefined ? text : written(parsed);
}

/** @param {unknown} value @returns {value is Record<string, unknown>} */
export const isRecord = (value) => typeof value === 'object' && value !== null && !Array.isArray(value);

/** @param {NonNullable<LetterDetails['body']>} body */
export function kindOfBody({ encoding, text }) {
  if (encoding === 'base64') return 'base64';
  return parseJson(text) === undefined ? 'text' : 'json';
}

/** @typedef {{ kind: 'same' | 'removed' | 'added', text: string }} DiffLine */

/** How many lines to look ahead for a match. If none is found, all remaining lines count as changed. */
const MAX_SKIPPED = 500;

/** @param {string} before @param {string} after */
export function diffLines(before, after) {
  const [a, b] = [before.split('\n'), after.split('\n')];
  /** Number of identical lines at the end. */
  let common = 0;
  while (common < Math.min(a.length, b.length) && a.at(-1 - common) === b.at(-1 - common)) common += 1;
  const end = a.splice(a.length - common);
  b.length -= common;
  /** @type {DiffLine[]} */
  const lines = [];
  /** @param {DiffLine['kind']} kind @param {string[]} texts */
  function add(kind, texts) {
    for (const text of texts) lines.push({ kind, text });
  }
  for (let i = 0, j = 0; i < a.length || j < b.length; i += 1, j += 1) {
    const [toI, toJ] = nextCommon(a, b, i, j);
    add('removed', a.slice(i, toI));
    add('added', b.slice(j, toJ));
    add('same', a.slice(toI, toI + 1));
    [i, j] = [toI, toJ];
  }
  add('same', end);
  return lines;
}

/**
 * Returns the indexes of the next matching lines, starting at `a[i]` and `b[j]`. If no match is nearby, returns the arrays' lengths.
 * @param {string[]} a @param {string[]} b @param {number} i @param {number} j @returns {[i: number, j: number]}
 */
function nextCommon(a, b, i, j) {
  for (let skipped = 0; skipped < Math.min(MAX_SKIPPED, a.length - i + b.length - j); skipped += 1)
    for (let removed = 0; removed <= skipped; removed += 1)
      if (i + removed < a.length && a[i + removed] === b[j + skipped - removed])
        return [i + removed, j + skipped - removed];
  return [a.length, b.length];
}

/**
 * Returns the initial JSON for the edit form. It always contains the stored message ID, because an edit cannot change the ID.
 * @param {Pick<LetterDetails, 'message_id' | 'body' | 'template' | 'received'>} letter
 * @returns {{ text: string, is: 'as_it_was' | 'given_its_id' | 'empty' | 'too_large' }}
 */
export function draftOf({ message_id, body, template, received }) {
  const parsed = body?.encoding === 'utf8' ? parseJson(body.text) : undefined;
  // A received payload that could not be decoded has an envelope, but no data.
  if (!isRecord(parsed) || (received && !('data' in parsed)))
    return { text: written(template ?? { message_id }), is: body?.cut ? 'too_large' : 'empty' };
  if (parsed.message_id === message_id) return { text: written(parsed), is: 'as_it_was' };
  return { text: written({ ...parsed, message_id }), is: 'given_its_id' };
}

/** @param {unknown} value */
export const written = (value) => writeJson(value, 2);

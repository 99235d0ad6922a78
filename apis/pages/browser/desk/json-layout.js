// Indents a body of JSON for editing, and writes the edit back in the body's own layout. Both work on the text, so numbers, escapes and
// the order of keys stay as they were written.
import { diffArrays } from 'diff/lib/diff/array.js';
import { parseJson } from '../view/json.js';

/** A token of valid JSON, with the white space before it. */
const TOKEN = /(\s*)("[^"\\]*(?:\\.[^"\\]*)*"|[{}[\]:,]|[^\s{}[\]:,]+)/g;
/** If more tokens than this differ, all between the first and the last change count as edited. The comparison would block the page. */
const MAX_CHANGES = 2_000;
/** A body that is nested deeper than this stays as it is, because its indentation would be far larger than its content. */
const MAX_DEPTH = 100;

/** @typedef {{ space: string, text: string }} Token */

/** @param {string} json @returns {Token[]} */
const tokensOf = (json) => [...json.trimEnd().matchAll(TOKEN)].map(([, space = '', text = '']) => ({ space, text }));

const opens = (/** @type {string} */ token) => token === '{' || token === '[';
const closes = (/** @type {string} */ token) => token === '}' || token === ']';

/** Indents JSON that is on one line. Returns any other text unchanged. @param {string} body */
export function indented(body) {
  if (body.trim().includes('\n') || parseJson(body) === undefined) return body;
  let [shown, last, depth] = ['', '', 0];
  for (const { text } of tokensOf(body)) {
    if (closes(text)) depth -= 1;
    const isEmpty = opens(last) && closes(text);
    const beginsLine = !isEmpty && (opens(last) || last === ',' || closes(text));
    if (beginsLine) shown += `\n${'  '.repeat(depth)}`;
    shown += last === ':' ? ` ${text}` : text;
    if (opens(text)) depth += 1;
    if (depth > MAX_DEPTH) return body;
    last = text;
  }
  return shown;
}

/** Returns the earlier token for each token of an edit: the same one, or the one that it replaces. @param {Token[]} before @param {Token[]} after */
function keptTokens(before, after) {
  const [a, b] = [before.map(({ text }) => text), after.map(({ text }) => text)];
  const shortest = Math.min(a.length, b.length);
  let [head, tail] = [0, 0];
  while (head < shortest && a[head] === b[head]) head += 1;
  while (head + tail < shortest && a.at(-1 - tail) === b.at(-1 - tail)) tail += 1;
  const [old, edited] = [a.slice(head, a.length - tail), b.slice(head, b.length - tail)];
  const changes = diffArrays(old, edited, { maxEditLength: MAX_CHANGES }) ?? [
    { count: old.length, added: false, removed: true },
    { count: edited.length, added: true, removed: false },
  ];
  const same = { added: false, removed: false };
  /** @type {(Token | undefined)[]} */
  const kept = [];
  let [next, replaced] = [0, 0];
  for (const { count, added, removed } of [{ ...same, count: head }, ...changes, { ...same, count: tail }]) {
    for (let n = 0; n < count && !removed; n += 1) {
      if (added) kept.push(n === 0 && replaced > 0 ? before[next - replaced] : undefined);
      else kept.push(before[next + n]);
    }
    replaced = removed ? count : 0;
    if (!added) next += count;
  }
  return kept;
}

/**
 * Takes an edit of `indented(body)`, and returns it with the white space of `body`. A new token gets the space that usually follows the
 * token before it. Invalid JSON is returned as it is, so that the position in the server's error fits what the user sees.
 * @param {string} body @param {string} edited
 */
export function inLayoutOf(body, edited) {
  if (indented(body) === body || parseJson(edited) === undefined) return edited;
  const [before, after] = [tokensOf(body), tokensOf(edited)];
  const spaceAfter = new Map(before.map(({ text }, n) => [text, before[n + 1]?.space]));
  const kept = keptTokens(before, after);
  const written = after.map(({ text }, n) => {
    const last = after[n - 1]?.text ?? '';
    const usual = last === ':' || last === ',' || opens(last) ? spaceAfter.get(last) : '';
    return (kept[n]?.space ?? usual ?? '') + text;
  });
  return written.join('') + body.slice(body.trimEnd().length);
}

// Compares what readers see of a letter before and after a correction, so that it cannot bring a hidden value into view.
import { fieldsOf } from '../../messages/body.ts';
import type { View } from '../../messages/fields/view.ts';
import { HIDDEN } from '../../messages/hide.ts';
import { type JsonNode, typeOfNode } from './json-tree.ts';

/** Whether a value, as readers see it, is hidden or has a hidden part. */
export const isMasked = (shown: unknown): boolean =>
  typeof shown === 'string' ? shown.includes(HIDDEN) : Object.values(fieldsOf(shown)).some(isMasked);

/** A text that only has more masks does not count, because a new value can cause those, and a refusal would then confirm a guess. */
function showsMore(before: string, after: unknown): boolean {
  if (typeof after !== 'string') return true;
  const seen = before.split(HIDDEN);
  return after !== before && after.split(HIDDEN).some((part) => !seen.some((known) => known.includes(part)));
}

/** Compares two views of a value that has not changed. */
function uncovers(before: unknown, after: unknown): boolean {
  if (after === HIDDEN) return false;
  if (typeof before === 'string') return before.includes(HIDDEN) && showsMore(before, after);
  return Object.entries(fieldsOf(before)).some(([name, part]) => uncovers(part, fieldsOf(after)[name]));
}

function uncoversIn(node: JsonNode, after: unknown): boolean {
  if (!node.members || after === HIDDEN) return uncovers(node.shown, after);
  const isArray = typeOfNode(node) === 'array';
  return node.members.some(({ name, value }, n) => uncoversIn(value, fieldsOf(after)[isArray ? n : name]));
}

const contentOf = ({ body }: View): unknown => ('json' in body ? body.json.data : 'text' in body ? body.text : HIDDEN);

/** The values that a correction has kept, each with what readers saw of it. */
export interface Kept {
  /** Undefined if no rule is about the body. */
  body: JsonNode | undefined;
  /** The headers by their new names. */
  headers: ReadonlyMap<string, unknown>;
}

/** Returns the part of the letter in which a hidden value has become visible, if any. */
export function uncoveredPart(before: View, after: View, { body, headers }: Kept): string | undefined {
  const isHiddenBody = before.body.format === 'hidden' && contentOf(after) !== HIDDEN;
  if (isHiddenBody || (body ? uncoversIn(body, contentOf(after)) : uncovers(contentOf(before), contentOf(after))))
    return 'the body';
  for (const [name, shown] of headers)
    if (Object.hasOwn(after.headers, name) && uncovers(shown, after.headers[name])) return `header.${name}`;
  return Object.keys(before.properties).find((name) => uncovers(before.properties[name], after.properties[name]));
}

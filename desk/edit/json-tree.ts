// Changes parts of a JSON text, and keeps every other character. The text must be valid JSON. A value is only split when we look into it.
import { fieldsOf } from '../../messages/body.ts';
import { endOfString } from '../../messages/json.ts';

export interface JsonNode {
  /** The value as it was written. Use `write` for a value that may have changed. */
  text: string;
  /** The value as readers saw it before any change. It is undefined for new values, and if the letter hides nothing. */
  shown?: unknown;
  members?: Member[];
  /** The whitespace before the closing bracket. */
  padding?: string;
  /** Set for NDJSON, which counts as an array of its lines. */
  isLines?: true;
}

/** A field of an object, or an item of an array. */
export interface Member {
  /** The whitespace before it. */
  before: string;
  /** The decoded key, or '' in an array. */
  name: string;
  /** The key as it was written. */
  key: string;
  /** The colon, with its whitespace. */
  colon: string;
  value: JsonNode;
  /** The whitespace before the next comma. */
  after: string;
}

export type JsonType = 'object' | 'array' | 'string' | 'number' | 'boolean' | 'null';

const TYPES: Partial<Record<string, JsonType>> = {
  '{': 'object',
  '[': 'array',
  '"': 'string',
  t: 'boolean',
  f: 'boolean',
  n: 'null',
};

export const typeOfNode = ({ text, isLines }: JsonNode): JsonType =>
  isLines ? 'array' : (TYPES[text.charAt(0)] ?? 'number');

export const isContainer = (node: JsonNode): boolean => node.text.startsWith('{') || typeOfNode(node) === 'array';

export const stringIn = (literal: string): string =>
  literal.includes('\\') ? (JSON.parse(literal) as string) : literal.slice(1, -1);

function endOfSpace(text: string, from: number): number {
  let at = from;
  while (text.charCodeAt(at) <= 0x20) at += 1;
  return at;
}

function endOfValue(text: string, from: number): number {
  let depth = 0;
  for (let at = from; at < text.length; at += 1) {
    const character = text[at];
    if (character === '"') at = endOfString(text, at) - 1;
    else if (character === '{' || character === '[') depth += 1;
    else if (character === '}' || character === ']') {
      if (depth === 0) return at;
      depth -= 1;
    } else if (depth === 0 && (character === ',' || text.charCodeAt(at) <= 0x20)) return at;
  }
  return text.length;
}

/** Returns no members unless the node is an object or an array. */
export function membersOf(node: JsonNode): Member[] {
  if (node.members) return node.members;
  if (!isContainer(node)) return [];
  const { text, isLines, shown } = node;
  const hasKeys = typeOfNode(node) === 'object';
  const end = isLines ? text.length : text.length - 1;
  const members: Member[] = [];
  let at = isLines ? 0 : 1;
  for (let start = endOfSpace(text, at); start < end; start = endOfSpace(text, at)) {
    const keyEnd = hasKeys ? endOfString(text, start) : start;
    const from = hasKeys ? endOfSpace(text, text.indexOf(':', keyEnd) + 1) : start;
    const to = endOfValue(text, from);
    const next = endOfSpace(text, to);
    const separator = next >= end ? undefined : isLines ? text.indexOf('\n', to) : next;
    const key = text.slice(start, keyEnd);
    const name = hasKeys ? stringIn(key) : '';
    const value: JsonNode = { text: text.slice(from, to) };
    if (shown !== undefined) value.shown = fieldsOf(shown)[hasKeys ? name : members.length];
    const after = text.slice(to, separator ?? to);
    members.push({ before: text.slice(at, start), name, key, colon: text.slice(keyEnd, from), value, after });
    at = separator === undefined ? to : separator + 1;
  }
  node.padding = text.slice(at, end);
  node.members = members;
  return members;
}

/** Of duplicate keys, the last one counts, as in `JSON.parse`. */
export const valueIn = (node: JsonNode, name: string): JsonNode | undefined =>
  membersOf(node).findLast((member) => member.name === name)?.value;

export function write({ text, members, padding = '', isLines }: JsonNode): string {
  if (!members) return text;
  const parts = members.map(({ before, key, colon, value, after }) => before + key + colon + write(value) + after);
  return isLines ? parts.join('\n') + padding : text.charAt(0) + parts.join(',') + padding + text.slice(-1);
}

/** Adds a last member, which is indented like the one before it. An array ignores the name. */
export function append(node: JsonNode, name: string, value: JsonNode): void {
  const members = membersOf(node);
  const { before = '', colon = ':' } = members.at(-1) ?? {};
  const named =
    typeOfNode(node) === 'object' ? { name, key: JSON.stringify(name), colon } : { name: '', key: '', colon: '' };
  members.push({ before, ...named, value, after: '' });
}

export function remove(node: JsonNode, member: Member): void {
  const members = membersOf(node);
  const index = members.indexOf(member);
  members.splice(index, 1);
  // The first member often has other whitespace than those after a comma.
  if (index === 0 && members[0]) members[0].before = member.before;
}

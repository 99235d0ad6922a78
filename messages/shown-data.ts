// The data of a message as readers see it. Searches use the same view, so they cannot find more.
import { fieldsOf, parsedOfKept } from './body.ts';
import { hideInBody, jsonIn, maskOf } from './hide.ts';
import { DEEPEST_NESTING, inheritLongNumbers } from './json.ts';
import type { Kinds } from './message-kind.ts';
import { hideOf } from './table-patterns.ts';

const ENVELOPE = new Set([
  'schema_version',
  'message_id',
  'origin',
  'processing',
  'received',
  'send_at',
  'scheduled_at',
]);

interface Named {
  messageId: string;
  kind: string;
}

/** Removes the envelope and the hidden fields. A body that is not JSON becomes a string. The wrapper keeps a long number exact for `writeJson`. */
export function shownDataOf(kinds: Kinds, { messageId, kind }: Named, body: Buffer): { data: unknown } {
  const parsed = parsedOfKept(messageId, body) ?? body.toString();
  const hide = hideOf(kinds, kind, fieldsOf(parsed).origin);
  const shown = hide ? hideInBody(hide, parsed) : parsed;
  const fields = fieldsOf(shown);
  if (fields !== shown || Array.isArray(shown)) return inheritLongNumbers({ data: shown }, shown);
  // Kinds that don't come from `defineKind` have their fields beside the envelope.
  const own = () => Object.fromEntries(Object.entries(fields).filter(([name]) => !ENVELOPE.has(name)));
  return inheritLongNumbers({ data: 'data' in fields ? fields.data : inheritLongNumbers(own(), shown) }, shown);
}

function valuesIn(value: unknown, depth = 0): string {
  if (depth > DEEPEST_NESTING) return '';
  if (typeof value === 'string') return `${value}\n${valuesIn(jsonIn(value), depth + 1)}`;
  if (typeof value === 'number' || typeof value === 'boolean') return String(value);
  return Object.values(fieldsOf(value))
    .map((part) => valuesIn(part, depth + 1))
    .join('\n');
}

const folded = (text: string): string => text.toLowerCase().replaceAll('ς', 'σ');

export interface Wanted {
  words: readonly string[];
  /** If true, the words must not be parts of longer ones. */
  isExact?: boolean;
}

/** A search in double quotes is one exact phrase. */
export function wantedOf(search: string): Required<Wanted> {
  const phrase = /^"([^"]*)"$/.exec(search.trim())?.[1]?.trim();
  return phrase ? { words: [phrase], isExact: true } : { words: search.match(/\S+/g) ?? [], isExact: false };
}

function hasWhole(text: string, word: string): boolean {
  for (let at = text.indexOf(word); at >= 0; at = text.indexOf(word, at + 1))
    if (!/[\p{L}\p{N}]/u.test(text.charAt(at - 1) + text.charAt(at + word.length))) return true;
  return false;
}

/** Says whether the error or the values of the data contain all the words, in any case. Only an exact search passes a title. */
export function matchOf(
  kinds: Kinds,
  { words, isExact }: Wanted,
  message: Named & { title: string | null; error: string | null; hasData: boolean },
  body: Buffer | undefined,
): 'title' | 'error' | 'data' | undefined {
  const isIn = (text: string) =>
    words.every((word) => (isExact ? hasWhole(folded(text), folded(word)) : folded(text).includes(folded(word))));
  if (message.title && isIn(message.title)) return 'title';
  const { messageId, kind, error, hasData } = message;
  const hide = kinds.get(kind)?.hide;
  // The error may be older than `hide`.
  if (error && isIn(hide && body ? maskOf(hide, parsedOfKept(messageId, body))(error) : error)) return 'error';
  return hasData && body && isIn(valuesIn(shownDataOf(kinds, message, body).data)) ? 'data' : undefined;
}

// Decides whether a message has the words of a search.
import { fieldsOf } from '../body.ts';
import { unescaped } from '../find-values.ts';
import { jsonIn } from '../hide.ts';
import { DEEPEST_NESTING, parseAsWritten, parseJson, spellingOf } from '../json.ts';
import type { Kinds } from '../message-kind.ts';
import { fieldsIn, type FieldValue, isContainer } from './fields.ts';
import { type Named, type View, viewOf } from './view.ts';
import { numberOf } from './where.ts';

/** RabbitMQ and we add these headers to each letter. Their counts, times and IDs would match numbers by accident. */
const BOOKKEEPING = /^header\.x-(death(\.|$)|(first|last)-death-|(delivery|acquired)-count$|ingestion-letter$)/;

/** A search also leaves out the delivery mode, which is the same for nearly all messages. */
export const isSearched = (field: string): boolean => field !== 'delivery_mode' && !BOOKKEEPING.test(field);

/** Lists the texts in which a search looks for its words. They include the values of JSON that is encoded in a string. */
export function searchedTextsOf({ properties, headers, body }: View): string[] {
  const texts: string[] = [];
  function visit(holder: object, name: string, depth: number): void {
    const value = fieldsOf(holder)[name];
    if (typeof value === 'number') texts.push(spellingOf(holder, name));
    else if (typeof value === 'string' || typeof value === 'boolean') texts.push(String(value));
    const inner = typeof value === 'string' ? jsonIn(value) : value;
    if (typeof inner === 'object' && inner !== null && depth < DEEPEST_NESTING)
      for (const key of Object.keys(inner)) visit(inner, key, depth + 1);
  }
  if (body.format === 'json') visit(body.json, 'data', 0);
  else if ('text' in body) texts.push(...new Set([body.text, unescaped(body.text)]));
  for (const name of Object.keys(headers)) if (isSearched(`header.${name}`)) visit(headers, name, 0);
  for (const name of Object.keys(properties)) if (isSearched(name)) visit(properties, name, 0);
  return texts;
}

export const folded = (text: string): string => text.toLowerCase().replaceAll('ς', 'σ');

export interface Wanted {
  words: readonly string[];
  /** If true, the words must not be parts of longer ones. */
  isExact?: boolean;
}

const JSON_FIELD = /"[^"]+"\s*:\s*("[^"]*"|[\w.+-]+)/g;
/** The punctuation around such fields, and the names of the objects and arrays that contain them. */
const JSON_FRAME = /"[^"]+"\s*:\s*(?=[{[])|[{}[\],]/g;

/** Splits a search at its spaces. In pasted JSON, each field with its value is one word. */
function wordsOf(search: string): string[] {
  const fields = search.match(JSON_FIELD) ?? [];
  const rest = fields.length === 0 ? search : search.replace(JSON_FIELD, ' ').replace(JSON_FRAME, ' ');
  return [...fields, ...(rest.match(/\S+/g) ?? [])];
}

/** A search in double quotes is one exact phrase. */
export function wantedOf(search: string): Required<Wanted> {
  const phrase = /^"([^"]*)"$/.exec(search.trim())?.[1]?.trim();
  return phrase ? { words: [phrase], isExact: true } : { words: wordsOf(search), isExact: false };
}

/** Lowers the case as PostgreSQL does in every locale. */
export const lowerAscii = (text: string): string => text.replace(/[A-Z]+/g, (capitals) => capitals.toLowerCase());

/** A field whose path ends in `name`, and that has one of these spellings as whole words. Both have passed through `lowerAscii`. */
export interface NamedValue {
  name: string;
  spellings: string[];
}

const NAME_AND_VALUE = /^(?:"([^"]+)"\s*:\s*|([\w.-]+)(?::|==?))"?([^"]+)"?$/;

/**
 * Reads a word as a field with a value, which is a second way for it to match. That covers `"currency":"CHF"`, `currency=CHF`, and
 * `currency` if `CHF` follows. A name alone never matches, because nearly all letters of a queue have the same names.
 */
export function namedValueAt({ words, isExact }: Wanted, index: number): NamedValue | undefined {
  const [word = '', next] = words.slice(index);
  const [, quotedName, plainName, ownValue] = NAME_AND_VALUE.exec(word) ?? [];
  const value = ownValue ?? next;
  if (isExact || value === undefined) return undefined;
  const spellings = new Set([lowerAscii(value), String(numberOf(value) ?? lowerAscii(value))]);
  return { name: lowerAscii(quotedName ?? plainName ?? word), spellings: [...spellings] };
}

function hasWhole(text: string, word: string): boolean {
  for (let at = text.indexOf(word); at >= 0; at = text.indexOf(word, at + 1))
    if (!/[\p{L}\p{N}]/u.test(text.charAt(at - 1) + text.charAt(at + word.length))) return true;
  return false;
}

/** Whether a text has all the words, in any case. */
export function hasWords(text: string | null, { words, isExact }: Wanted): boolean {
  if (!text) return false;
  const searched = folded(text);
  return words.every((word) => (isExact ? hasWhole(searched, folded(word)) : searched.includes(folded(word))));
}

function hasNamedValue(view: View, { name, spellings }: NamedValue): boolean {
  const { values, masked } = fieldsIn(view);
  const fits = (value: FieldValue) =>
    !isContainer(value) && spellings.some((spelling) => hasWhole(lowerAscii(String(value)), spelling));
  return [...values].some(
    ([field, own]) =>
      `.${lowerAscii(field)}`.endsWith(`.${name}`) && isSearched(field) && !masked.has(field) && own.some(fits),
  );
}

/** Whether the body, the headers and the properties have all the words between them. */
export function showsWords(view: View, wanted: Wanted): boolean {
  const text = searchedTextsOf(view).join('\n');
  return wanted.words.every((word, index) => {
    if (hasWords(text, { ...wanted, words: [word] })) return true;
    const named = namedValueAt(wanted, index);
    return named !== undefined && hasNamedValue(view, named);
  });
}

/** Says where a job has all the words. `data` includes its headers and properties. Only an exact search passes a title. */
export function matchOf(
  kinds: Kinds,
  wanted: Wanted,
  message: Named & { title: string | null; error: string | null; hasData: boolean },
  body: Buffer | undefined,
): 'title' | 'error' | 'data' | undefined {
  if (hasWords(message.title, wanted)) return 'title';
  if (hasWords(message.error, wanted)) return 'error';
  if (!message.hasData || !body) return undefined;
  const view = viewOf(kinds, message, body, /\d/.test(wanted.words.join()) ? parseAsWritten : parseJson);
  return showsWords(view, wanted) ? 'data' : undefined;
}

// Lets the database rule out the bodies and errors that cannot contain some words. It knows neither JSON nor `hide`, so `matchOf` decides.
import pg from 'pg';
import { escapeUnicode } from '../../../messages/failure.ts';

export const containing = (text: string): string => `%${text.replace(/[\\%_]/g, '\\$&')}%`;

const patterns = (texts: readonly string[]) =>
  `(array[${texts.map((text) => pg.escapeLiteral(containing(text))).join()}]::text[])`;
const octal = (text: string) => [...Buffer.from(text)].map((byte) => `\\${byte.toString(8)}`).join('');

const asciiPartsOf = (words: readonly string[]): string[] =>
  words
    .join(' ')
    .toLowerCase()
    .match(/[a-z\d]+(?!\p{M})/gu) ?? [];

/** SQL condition: these UTF-8 bytes may contain all the words, in any case and with any JSON escapes. It works in every encoding and locale. */
function mayContain(bytes: string, words: readonly string[]): string {
  const asked = words.join(' ');
  const conditions = [`t like all ${patterns(asciiPartsOf(words))}`];
  // These letters have more than two forms.
  for (const letter of asked.match(/[^\p{ASCII}σςΣßẞ]/gu)?.slice(0, 4) ?? []) {
    const forms = [letter, letter.toLowerCase(), letter.toUpperCase()];
    // A JSON escape is recognized by its last code unit.
    conditions.push(`t like any ${patterns(forms.flatMap((form) => [octal(form), escapeUnicode(form).slice(-5)]))}`);
  }
  const hasEscapedLetter = `t like '%u00%' and t ~ 'u00(3[0-9]|[46][1-9a-f]|[57][0-9a])'`;
  return `(select ${conditions.join(' and ')} or ${hasEscapedLetter} from (select lower(encode(${bytes}, 'escape') collate "C") as t offset 0) t)`;
}

/** SQL condition on `message_bodies b`: what the dashboard shows of this job may contain all the words. */
export const mayShow = (words: readonly string[]): string => mayContain('b.body', words);

/** SQL for a text column, or null if it cannot contain the words. */
export function ifMayContain(column: string, words: readonly string[]): string {
  const [longest = ''] = asciiPartsOf(words).sort((a, b) => b.length - a.length);
  // Looking for the longest part is cheaper than `mayContain`, and rules out most rows. `u00` may be an escaped letter.
  const hasLongest = `lower(${column} collate "C") like any ${patterns([longest, 'u00'])}`;
  return `case when ${hasLongest} and ${mayContain(`convert_to(${column}, 'UTF8')`, words)} then ${column} end`;
}

/** Pages show the last eight characters of an ID. */
const SHORT_ID = /^[\da-f]{8}$/i;

/** Returns an SQL condition that is true if the words are the short ID of the message `m`. */
export function hasShortId(words: readonly string[]): string {
  const text = words.join(' ').toLowerCase();
  return SHORT_ID.test(text) ? `right(m.message_id::text, 8) = ${pg.escapeLiteral(text)}` : 'false';
}

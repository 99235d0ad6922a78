// Lets the database rule out the bodies and errors that cannot contain some words. It knows neither JSON nor `hide`, so `matchOf` decides.
import pg from 'pg';
import { escapeUnicode } from '../../../messages/failure.ts';
import { type Kinds, namesOfForeign } from '../../../messages/message-kind.ts';

export const containing = (text: string): string => `%${text.replace(/[\\%_]/g, '\\$&')}%`;

const patterns = (texts: readonly string[]) =>
  `(array[${texts.map((text) => pg.escapeLiteral(containing(text))).join()}]::text[])`;
const octal = (text: string) => [...Buffer.from(text)].map((byte) => `\\${byte.toString(8)}`).join('');

/** SQL condition: these UTF-8 bytes may contain all the words, in any case and with any JSON escapes. It works in every encoding and locale. */
function mayContain(bytes: string, words: readonly string[]): string {
  const asked = words.join(' ');
  const conditions = [`t like all ${patterns(asked.toLowerCase().match(/[a-z\d]+(?!\p{M})/gu) ?? [])}`];
  // These letters have more than two forms.
  for (const letter of asked.match(/[^\p{ASCII}σςΣßẞ]/gu)?.slice(0, 4) ?? []) {
    const forms = [letter, letter.toLowerCase(), letter.toUpperCase()];
    // A JSON escape is recognized by its last code unit.
    conditions.push(`t like any ${patterns(forms.flatMap((form) => [octal(form), escapeUnicode(form).slice(-5)]))}`);
  }
  const hasEscapedLetter = `t like '%u00%' and t ~ 'u00(3[0-9]|[46][1-9a-f]|[57][0-9a])'`;
  return `(select ${conditions.join(' and ')} or ${hasEscapedLetter} from (select lower(encode(${bytes}, 'escape') collate "C") as t offset 0) t)`;
}

const listOf = (texts: readonly string[]) => `array[${texts.map((text) => pg.escapeLiteral(text)).join()}]::text[]`;

/** SQL condition on `messages m` and `message_bodies b`: this is another program's letter, and the stored JSON lacks the text of its body. */
export function isEncoded(kinds: Kinds): string {
  const names = namesOfForeign(kinds);
  if (names.length === 0) return 'false';
  const decoding = names.filter((name) => kinds.get(name)?.sendsBack?.hasDecoder);
  // In an envelope, the data directly follows the ID and the origin.
  const lacksData = `position('},"data":' in substring(b.body for 160)) = 0`;
  // This process may not have heard of a new virtual host yet.
  const isAmong = (some: readonly string[]) =>
    `(m.kind = any (${listOf(some)}) or split_part(m.kind, '@', 1) = any (${listOf(some)}))`;
  return `(${isAmong(decoding)} or ${isAmong(names)} and ${lacksData})`;
}

/** SQL condition on `messages m` and `message_bodies b`: what the desk shows of this message may contain all the words. */
export const mayShow = (kinds: Kinds, words: readonly string[]): string =>
  `(${isEncoded(kinds)} or ${mayContain('b.body', words)})`;

/** SQL for a text column, or null if it cannot contain the words. */
export const ifMayContain = (column: string, words: readonly string[]): string =>
  `case when ${column} is not null and ${mayContain(`convert_to(${column}, 'UTF8')`, words)} then ${column} end`;

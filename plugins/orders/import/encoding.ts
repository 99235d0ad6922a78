import { isUtf8 as isUtf8Text } from 'node:buffer';
import { StringDecoder } from 'node:string_decoder';
import { readLines } from './delimited.ts';
import { type StoredFile, UnreadableFileError } from './file.ts';

export interface Encoding {
  /** A WHATWG encoding label, such as `utf-8`. */
  name: string;
  /** A sample word from the file, so that users can verify a guessed encoding. Undefined if the encoding is certain. */
  example?: string;
}

const UTF8_MARK = /^\xef\xbb\xbf/;
const CHOICES = ['windows-1252', 'windows-1250', 'windows-1251', 'shift_jis', 'gb18030'];

/** Returns undefined if there is no such encoding. */
export function encodingNamed(label: string): string | undefined {
  try {
    return new TextDecoder(label).encoding;
  } catch {
    return undefined;
  }
}

/**
 * Detects a text file's encoding. In order of precedence: a byte order mark, the encoding requested in the query, content that looks like
 * UTF-16 or UTF-8, the charset in the Content-Type header, and Windows-1252.
 */
export async function detectEncoding(file: StoredFile, requested?: string, announced?: string): Promise<Encoding> {
  const head = file.head.toString('latin1');
  if (head.startsWith('\xff\xfe')) return { name: 'utf-16le' };
  if (head.startsWith('\xfe\xff')) return { name: 'utf-16be' };
  if (UTF8_MARK.test(head)) return { name: 'utf-8' };
  if (requested !== undefined) return { name: requested };
  const zeros = [0, 0];
  for (const [index, byte] of file.head.entries()) if (byte === 0) zeros[index % 2] = (zeros[index % 2] ?? 0) + 1;
  const [even = 0, odd = 0] = zeros;
  // In Latin-script UTF-16 text, every other byte is zero.
  if (odd > file.head.length / 5 && even < odd / 10) return { name: 'utf-16le' };
  if (even > file.head.length / 5 && odd < even / 10) return { name: 'utf-16be' };

  if (await isUtf8(file)) return { name: 'utf-8' };
  const { valid, broken, words } = await inspectLines(file);
  // Treat a mostly valid file as UTF-8. Its invalid lines are rejected individually.
  if (valid > broken) return { name: 'utf-8' };
  if (announced !== undefined && announced !== 'utf-8') return { name: announced };
  if (words.filter((word) => NOT_WESTERN.test(word)).length > words.length / 4) {
    throw new UnreadableFileError(
      'the file is not UTF-8, and its letters are not those of Windows-1252 either. Save it as UTF-8, or name its ' +
        'encoding, for example encoding=windows-1250 (Central European), windows-1251 (Cyrillic) or shift_jis (Japanese)',
      [{ parameter: 'encoding', choices: CHOICES }],
    );
  }
  const example = words.find((word) => word.length > 1) ?? words[0] ?? '';
  // Without `stream`, Node 20 decodes Windows-1252 as Latin-1.
  const decoded = new TextDecoder('windows-1252').decode(Buffer.from(example, 'latin1'), { stream: true });
  return { name: 'windows-1252', example: decoded };
}

async function isUtf8(file: StoredFile): Promise<boolean> {
  const decoder = new StringDecoder('utf8');
  for await (const chunk of file.read()) if (decoder.write(chunk).includes('\ufffd')) return false;
  return decoder.end() === '';
}

/** Counts how many non-ASCII lines are valid or invalid UTF-8. Also samples words from the invalid lines, decoded as Latin-1. */
async function inspectLines(file: StoredFile): Promise<{ valid: number; broken: number; words: string[] }> {
  const found = { valid: 0, broken: 0, words: [] as string[] };
  for await (const lines of readLines(decode(file, 'latin1'))) {
    for (const { text } of lines) {
      if (!/[\x80-\xff]/.test(text)) continue;
      if (isUtf8Text(Buffer.from(text, 'latin1'))) found.valid += 1;
      else {
        found.broken += 1;
        if (found.words.length < 1_000)
          found.words.push(...(text.match(/[a-z\x80-\xff]*[\x80-\xff][a-z\x80-\xff]*/gi) ?? []));
      }
    }
  }
  return found;
}

/** Bytes that are symbols in Windows-1252 but letters in other encodings. Next to an accented letter, they suggest a non-Western encoding. */
const SIGNS =
  '\\x80-\\x84\\x86-\\x89\\x8b\\x8d\\x8f-\\x91\\x95\\x98\\x9b\\x9d\\xa2-\\xa8\\xac\\xb1-\\xb3\\xb5-\\xb9\\xbc-\\xbe';
const LETTER = '[a-z\\xc0-\\xff]';
/** Matches words that suggest a non-Western encoding: read as Latin-1, they have symbols among their letters or four accented letters in a row. */
const NOT_WESTERN = new RegExp(
  `[\\xc0-\\xff]{4}|${LETTER}[${SIGNS}\\x85\\x93\\x94\\x99\\xa1\\xa9\\xab\\xae\\xaf\\xbb\\xbf]${LETTER}|[${SIGNS}]{2}|[${SIGNS}][\\xc0-\\xff]|[\\xc0-\\xff][${SIGNS}]`,
  'i',
);

/** Streams a file as decoded text. Invalid bytes become U+FFFD. */
export async function* decode(file: StoredFile, encoding: string): AsyncGenerator<string> {
  // Prefer StringDecoder. TextDecoder is several times slower and treats latin1 as Windows-1252.
  const decoder = encoding === 'utf-8' || encoding === 'latin1' ? new StringDecoder(encoding) : undefined;
  const other = new TextDecoder(encoding);
  let isFirst = true;
  for await (const chunk of file.read()) {
    const text = decoder?.write(chunk) ?? other.decode(chunk, { stream: true });
    if (text === '') continue;
    yield isFirst ? text.replace(/^\ufeff/, '') : text;
    isFirst = false;
  }
  const rest = decoder?.end() ?? other.decode();
  if (rest !== '') yield rest;
}

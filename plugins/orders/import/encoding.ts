import { decoderOf, encodingOf, hasByteOrderMark } from '../../../messages/charsets.ts';
import { type StoredFile, UnreadableFileError } from './file.ts';
import { readLines } from './lines.ts';
import { note } from './notes.ts';
import { shown } from './rows.ts';

const CHOICES = ['windows-1252', 'windows-1250', 'windows-1251', 'shift_jis', 'gb18030', 'utf-16le', 'utf-8'];
const REMEDY =
  'Save the file as UTF-8 (in Excel, "CSV UTF-8"), or name its encoding, for example encoding=windows-1252 (Western European Excel), ' +
  'windows-1250 (Central European), windows-1251 (Cyrillic), shift_jis (Japanese) or utf-16le';

export const wrongEncoding = (fault: string, remedy = REMEDY, facts = note('encoding')) =>
  new UnreadableFileError(`${fault}. ${remedy}`, {
    questions: [{ parameter: 'encoding', choices: CHOICES }],
    notes: [facts],
  });

/**
 * Resolves with the encoding of a text file: that of its byte order mark, of the query or of the content type, or else UTF-8. Rejects with an
 * `UnreadableFileError` if the bytes don't fit it. If the query names it, such bytes only cost their rows.
 */
export async function checkedEncoding(file: StoredFile, requested?: string, announced?: string): Promise<string> {
  const encoding = encodingOf(file.head, requested ?? announced);
  if (encoding === undefined) throw wrongEncoding(`the charset ${shown(announced)} of the content type is unknown`);
  if (requested !== undefined) return encoding;
  // Some clients declare ISO-8859-1 by default. Any bytes fit it, so decoding would not fail.
  if (encoding === 'windows-1252' && (await charactersIn(file, 'utf-8')) < file.bytes)
    throw wrongEncoding(`the file is UTF-8, but its content type says ${announced}`, 'Add encoding=utf-8');
  if (Number.isFinite(await charactersIn(file, encoding))) return encoding;
  const damage = await firstDamageIn(file, encoding);
  const name = encoding.toUpperCase();
  throw wrongEncoding(
    `${damage ? `${damage.value} in line ${damage.line}` : 'the file'} is not ${name}`,
    hasByteOrderMark(file.head) ? `Correct it, or add encoding=${encoding} to import the other rows` : REMEDY,
    damage && note('damaged_text', { ...damage, encoding: name }),
  );
}

/** Resolves with infinity if the bytes don't fit the encoding. */
async function charactersIn(file: StoredFile, encoding: string): Promise<number> {
  let count = 0;
  try {
    for await (const text of decode(file, encoding, true)) count += text.length;
    return count;
  } catch (error) {
    if (error instanceof TypeError) return Infinity;
    throw error;
  }
}

async function firstDamageIn(file: StoredFile, encoding: string) {
  for await (const lines of readLines(decode(file, encoding))) {
    const line = lines.find(({ text }) => text.includes('\ufffd'));
    if (line)
      return { value: shown(/[\p{L}\ufffd]{0,20}\ufffd[\p{L}\ufffd]*/u.exec(line.text)?.[0]), line: line.number };
  }
  return undefined;
}

/** Streams a file as text. Unless `fatal` is set, invalid bytes become U+FFFD. */
export async function* decode(file: StoredFile, encoding: string, fatal = false): AsyncGenerator<string> {
  const decoder = decoderOf(encoding, { fatal });
  for await (const chunk of file.read()) yield decoder.decode(chunk, { stream: true });
  yield decoder.decode();
}

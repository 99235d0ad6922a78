// Edits one dead letter.
import { readFile } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import type { LetterDraft } from '../../apis/web/desk/editor.ts';
import type { WaitOptions } from '../web-command.ts';
import { jsonIn, type LetterDetails } from './letters.ts';
import { mistake, readId } from './lists.ts';
import { reportChange } from './operations.ts';
import type { Terminal } from './terminal.ts';

/** A hyphen stands for standard input. */
export const readInput = (file: string): Promise<Buffer> => (file === '-' ? buffer(process.stdin) : readFile(file));
export const nameOfInput = (file: string): string => (file === '-' ? 'The input' : file);

export interface EditOptions extends WaitOptions {
  comment?: string;
  cycle?: number;
  header?: Record<string, string | null>;
  queue?: string | undefined;
}

/** A file is in UTF-8, or else in the character set of its letter, as `show --original` writes it. */
async function readText(name: string, bytes: Buffer, readDraft?: () => Promise<LetterDraft>): Promise<string> {
  const { decodeText } = await import('../../messages/charsets.ts');
  const text = decodeText(bytes);
  if (text !== undefined && !text.slice(0, 2).includes('\0')) return text;
  const { charset, refusal } = (await readDraft?.()) ?? {};
  if (refusal) throw mistake(`The body cannot be edited, because ${refusal}.`);
  const asDeclared = charset === undefined ? undefined : decodeText(bytes, charset);
  if (asDeclared === undefined || asDeclared.slice(0, 2).includes('\0'))
    throw mistake(`${name} is not UTF-8. Save it as UTF-8, even if the letter has another character set.`);
  return asDeclared;
}

/** Reads the new body from `file`, or from stdin if `file` is `-`. */
export async function editLetter(
  terminal: Terminal,
  id: string,
  file: string | undefined,
  options: EditOptions,
): Promise<number> {
  const path = `/v0/dead-letters/${readId(id)}`;
  const { header: headers, queue, comment } = options;
  if ((file ?? headers ?? queue) === undefined) throw mistake('Pass a file with the new body.');
  const bytes = file === undefined ? undefined : await readInput(file);
  const name = nameOfInput(file ?? '');
  const letter = await terminal.web.get<LetterDetails>(path);
  const readDraft = () => terminal.web.get<LetterDraft>(`${path}/draft`);
  const text = bytes && (await readText(name, bytes, letter.sends_back ? readDraft : undefined));
  const { cycle = letter.cycle } = options;
  let edit: string;
  if (letter.sends_back) {
    edit = `"changes":${JSON.stringify({ text, headers, queue })}`;
  } else {
    if (text === undefined || (headers ?? queue) !== undefined)
      throw mistake('--header and --queue are for the letters of other programs.');
    const body = jsonIn(Buffer.from(text));
    if (body === undefined) throw mistake(`${name} is not JSON. Correct it, and try again.`);
    edit = `"body":${body}`;
  }
  const command = `${JSON.stringify({ cycle, comment }).slice(0, -1)},${edit}}`;
  return reportChange(terminal, await terminal.web.post(`${path}/edit`, command), options);
}

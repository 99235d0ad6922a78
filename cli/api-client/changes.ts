// The `dead-letters` subcommands that start an operation.
import { readFile } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import type { Static } from 'typebox';
import { titleOfSource } from '../../messages/source-title.ts';
import { EXIT } from './client.ts';
import type { DryRunAnswer } from '../../apis/web/dead-letters/dry-run.ts';
import type { LetterDraft } from '../../apis/web/desk/editor.ts';
import { counted } from '../../runtime/progress.ts';
import type { WaitOptions } from '../web-command.ts';
import { flagsFor } from '../desk/letter.ts';
import { jsonIn, type LetterDetails } from './letters.ts';
import { mistake, noteUnread, readId } from './lists.ts';
import { type Operation, reportChange } from './operations.ts';
import { type FilterOptions, hasFilter, readFilter, readIds, shortId } from './selection.ts';
import type { Terminal } from './terminal.ts';
import { number, section, table } from './text.ts';

export interface ChangeOptions extends FilterOptions, WaitOptions {
  all?: boolean;
  dryRun?: boolean;
  preview?: string;
  comment?: string;
  /** The fraction of messages allowed to fail again in each canary step, from 0 to 1. */
  canary?: number;
  rate?: number;
  again?: boolean;
  to?: string;
}

export type Action = 'redrive' | 'discard' | 'restore';

export async function changeLetters(
  terminal: Terminal,
  action: Action,
  given: readonly string[],
  options: ChangeOptions,
): Promise<number> {
  const { all, dryRun, preview, comment, canary, rate, again, to } = options;
  const ids = readIds(given, options);
  if (ids.length === 0 && !hasFilter(options) && !all && !dryRun && preview === undefined)
    throw mistake(`Say which letters to ${action}: give their IDs, a filter such as --kind or --cause, or --all.`);
  if (action === 'discard' && !comment?.trim() && !dryRun)
    throw mistake('Say why you discard these letters, with --comment. It stays in their history.');
  const selection =
    ids.length > 0
      ? { message_ids: ids }
      : { filter: await readFilter(terminal, action === 'restore' ? { ...options, state: 'discarded' } : options) };
  const command = {
    selection: { ...selection, preview },
    // The API requires a reason even for a dry run.
    ...(action === 'discard' ? { reason: comment ?? 'dry run' } : { comment }),
    ...(canary !== undefined && { canary: { max_dead_share: canary } }),
    rate,
    again,
    to,
    dry_run: dryRun,
  };
  const post = <Answer>() => terminal.web.post<Answer>(`/v0/dead-letters/${action}`, command);
  if (dryRun) return printDryRun(terminal, action, await post());

  const operation = await post<Operation>();
  noteUnread(terminal, operation.unread);
  noteUnknownFates(terminal, operation.unknown_fates);
  const missing = ids.length - operation.messages.total;
  const state = action === 'restore' ? 'discarded' : again ? 'sent-back' : 'dead';
  if (missing > 0)
    terminal.note(`The ${action} leaves out ${number(missing)} of these IDs: they are not ${state} letters.`);
  const code = await reportChange(terminal, operation, options);
  return missing > 0 && code === EXIT.ok ? EXIT.wrong : code;
}

function noteUnknownFates({ note }: Terminal, letters = 0): void {
  if (letters > 0)
    note(
      `The redrive leaves out ${counted(letters, 'letter')} of unknown fate, which the service may have processed already. Check that, and select such letters by ID or with --fate unknown.`,
    );
}

function printDryRun(terminal: Terminal, action: Action, answer: Static<typeof DryRunAnswer>): number {
  const { print, width } = terminal;
  noteUnread(terminal, answer.unread);
  noteUnknownFates(terminal, answer.unknown_fates);
  const { count, kinds, sources, causes, targets = [], hazards = [], refusals = [], unchecked = 0 } = answer;
  const refused = refusals.reduce((sum, refusal) => sum + refusal.count, 0);
  // The letters of other programs are listed by their queues.
  const isForeign = targets.reduce((sum, target) => sum + target.count, refused) === count;
  const letters = { title: 'letters', of: (row: { count: number }) => row.count };
  const linesOf = (wanted: string) =>
    hazards.flatMap(({ verdict, text, count }) => (verdict === wanted ? `${counted(count, 'letter')}: ${text}` : []));
  print(answer, () => [
    ...section('KINDS', table([{ title: 'kind', of: ({ kind }) => kind }, letters], isForeign ? [] : kinds, width)),
    ...section(
      'SOURCES',
      table([{ title: 'source', of: ({ source }) => titleOfSource(source) }, letters], isForeign ? [] : sources, width),
    ),
    ...section(
      'CAUSES',
      table(
        [
          { title: 'cause', of: ({ cause_key: key }) => shortId(key) },
          letters,
          { title: 'error', of: ({ cause }) => cause, isText: true },
        ],
        causes,
        width,
      ),
    ),
    ...section(
      'SENT TO',
      table(
        [
          { title: 'queue', of: ({ queue }) => queue },
          letters,
          { title: 'consumers', of: ({ consumers }) => consumers, isRight: true },
        ],
        targets,
        width,
      ),
    ),
    // Use plain lines, because a table would truncate the advice at the end of each reason.
    ...section('MAY HAVE TO WAIT', linesOf('wait')),
    ...section('NOTES', linesOf('go on')),
    ...section(
      'CANNOT BE SENT BACK',
      refusals.flatMap(({ reason, candidates, count }) => [
        `${counted(count, 'letter')}: ${reason}`,
        ...(candidates ? [`  Select only the letters of one service, and add ${flagsFor(candidates)}`] : []),
      ]),
    ),
    ...(unchecked > 0
      ? [`${counted(unchecked, 'letter')} could not be checked: they are too many, or their broker is unavailable.`]
      : []),
    `This would ${action} ${counted(count, 'letter')}${refused > 0 ? `, of which ${number(refused)} would stay dead` : ''}. Nothing was changed.`,
    ...(count > 0 ? [`To ${action} only these, replace --dry-run with: --preview ${answer.preview}`] : []),
  ]);
  return EXIT.ok;
}

export interface EditOptions extends WaitOptions {
  comment?: string;
  cycle?: number;
  header?: Record<string, string | null>;
  queue?: string;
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
  const bytes = file === undefined ? undefined : await (file === '-' ? buffer(process.stdin) : readFile(file));
  const name = file === '-' ? 'The input' : String(file);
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

export const rebuildQueue = async (terminal: Terminal, options: WaitOptions): Promise<number> =>
  reportChange(terminal, await terminal.web.post('/v0/dead-letters/rebuild'), options);

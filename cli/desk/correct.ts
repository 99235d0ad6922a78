// Implements `dead-letters edit`, which takes rules, a changed export, or the new body of one letter.
import pLimit from 'p-limit';
import type { Upload } from '../../apis/web/desk/uploads.ts';
import { counted } from '../../runtime/progress.ts';
import { type ChangeOptions, changeLetters } from '../api-client/changes.ts';
import { EXIT } from '../api-client/client.ts';
import { editLetter, type EditOptions, nameOfInput, readInput } from '../api-client/edit.ts';
import { mistake } from '../api-client/lists.ts';
import { hasFilter } from '../api-client/selection.ts';
import type { Terminal } from '../api-client/terminal.ts';
import { number } from '../api-client/text.ts';

export interface CorrectOptions extends ChangeOptions, Pick<EditOptions, 'header' | 'cycle'> {
  rename?: string[];
  set?: string[];
  unset?: string[];
  from?: string;
}

const WAYS = 'Use --rename, --set, --unset or --from';

export function editLetters(terminal: Terminal, words: readonly string[], options: CorrectOptions): Promise<number> {
  const { rename, set, unset, from, header, cycle } = options;
  if ((rename ?? set ?? unset ?? from) === undefined) return editOne(terminal, words, options);
  if ((header ?? cycle) !== undefined)
    throw mistake('--header and --cycle are for the edit of one letter. Change a header with --set header.NAME=VALUE.');
  if (from !== undefined) return editFrom(terminal, from, words, options);
  return changeLetters(terminal, 'edit', words, options, { rename: rename ?? [], set: set ?? [], unset: unset ?? [] });
}

/** In this form, `--queue` is not a filter, but the queue that gets the letter. */
function editOne(terminal: Terminal, [id, file, ...others]: readonly string[], options: CorrectOptions) {
  const { queue: queues = [], ...rest } = options;
  const { dryRun, preview, all, canary, rate, state } = rest;
  const [queue, ...otherQueues] = [queues].flat();
  if (id === undefined) throw mistake(`Say what to change. ${WAYS}, or give the ID of one letter and a file.`);
  if (others.length > 0) throw mistake(`A file replaces the body of one letter. For several letters: ${WAYS}.`);
  if (hasFilter(rest) || otherQueues.length > 0 || (dryRun ?? preview ?? all ?? canary ?? rate ?? state) !== undefined)
    throw mistake(`The edit of one letter takes no filter, dry run, canary or rate. Nothing was changed. ${WAYS}.`);
  return editLetter(terminal, id, file, { ...rest, queue });
}

async function editFrom(terminal: Terminal, file: string, ids: readonly string[], options: CorrectOptions) {
  if (ids.length > 0) throw mistake('Give either IDs or --from, but not both.');
  const { readExport } = await import('./export-file.ts');
  const name = nameOfInput(file);
  const { upload, changed, unchanged, unknown } = await uploadAll(terminal, readExport(name, await readInput(file)));
  if (unchanged > 0) terminal.note(`The edit leaves out ${counted(unchanged, 'line')} without a change.`);
  if (unknown > 0)
    terminal.note(`The edit leaves out ${counted(unknown, 'line')} whose letter is gone, is a job, or is not yours.`);
  if (changed === 0) throw mistake(`${name} changes no letter, so nothing was edited.`);
  // The operator has asked for retrying letters when they made the export.
  const selecting = { state: 'dead_or_retrying' as const, ...options, all: true };
  const code = await changeLetters(terminal, 'edit', [], selecting, { upload }, changed);
  return unknown > 0 && code === EXIT.ok ? EXIT.wrong : code;
}

/** The desk compares the lines of one request while its database reads or stores those of another. */
const REQUESTS_AT_ONCE = 2;

async function uploadAll({ web, progress }: Terminal, requests: readonly string[][]): Promise<Upload> {
  const all = { changed: 0, unchanged: 0, unknown: 0 };
  const total = requests.reduce((sum, { length }) => sum + length, 0);
  let sent = 0;
  async function send(lines: readonly string[], upload?: string): Promise<string> {
    const answer = await web.post<Upload>('/v0/dead-letters/uploads', { upload, lines });
    all.changed += answer.changed;
    all.unchanged += answer.unchanged;
    all.unknown += answer.unknown;
    sent += lines.length;
    progress.show(`compared ${number(sent)} of ${number(total)} letters`, sent / total);
    return answer.upload;
  }
  const [first = [], ...others] = requests;
  const upload = await send(first);
  const inTurn = pLimit(REQUESTS_AT_ONCE);
  await inTurn.map(others, (lines) => send(lines, upload)).finally(() => inTurn.clearQueue());
  progress.clear();
  return { ...all, upload };
}

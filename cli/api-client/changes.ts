// The `dead-letters` subcommands that start an operation.
import type { Static } from 'typebox';
import type { CorrectCommand } from '../../apis/web/dead-letters/commands.ts';
import { EXIT } from './client.ts';
import type { WaitOptions } from '../web-command.ts';
import { noteLeftOut, printDryRun } from './dry-run.ts';
import { mistake } from './lists.ts';
import { type Operation, reportChange } from './operations.ts';
import { type FilterOptions, hasFilter, readFilter, readIds } from './selection.ts';
import type { Terminal } from './terminal.ts';
import { number } from './text.ts';

export interface ChangeOptions extends FilterOptions, WaitOptions {
  all?: boolean;
  dryRun?: boolean;
  preview?: string;
  comment?: string;
  /** The fraction of messages allowed to fail again in each canary step, from 0 to 1. */
  canary?: number;
  rate?: number;
  limit?: number;
  again?: boolean;
  to?: string;
}

export type Action = 'redrive' | 'edit' | 'discard' | 'restore';

/** `named` is the number of letters that an upload names. */
export async function changeLetters(
  terminal: Terminal,
  action: Action,
  given: readonly string[],
  options: ChangeOptions,
  correction?: Pick<Static<typeof CorrectCommand>, 'rename' | 'set' | 'unset' | 'upload'>,
  named?: number,
): Promise<number> {
  const { all, dryRun, preview, comment, canary, rate, limit, again, to } = options;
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
    ...correction,
    rate,
    limit,
    again,
    to,
    dry_run: dryRun,
  };
  const post = <Answer>() => terminal.web.post<Answer>(`/v0/dead-letters/${action}`, command);
  if (dryRun) return printDryRun(terminal, action, await post());

  const operation = await post<Operation>();
  noteLeftOut(terminal, action, operation);
  const missing =
    Math.min(hasFilter(options) ? 0 : (named ?? ids.length), limit ?? Infinity) - operation.messages.total;
  const state = action === 'restore' ? 'discarded' : again ? 'sent-back' : 'dead';
  if (missing > 0)
    terminal.note(`The ${action} leaves out ${number(missing)} of these IDs: they are not ${state} letters.`);
  const code = await reportChange(terminal, operation, options);
  return missing > 0 && code === EXIT.ok ? EXIT.wrong : code;
}

export const rebuildQueue = async (terminal: Terminal, options: WaitOptions): Promise<number> =>
  reportChange(terminal, await terminal.web.post('/v0/dead-letters/rebuild'), options);

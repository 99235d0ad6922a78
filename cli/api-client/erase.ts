// The `erase` command. Requests an erasure, waits until the attempt log and queues are scrubbed, then scrubs the project's log files.
import { EXIT } from './client.ts';
import type { Erasure, ErasureProgress } from '../../apis/web/erasure/routes.ts';
import type { Selection } from '../../apis/web/erasure/selection.ts';
import { readProjectSettings } from '../../config/project-settings.ts';
import { resolvePrefixed } from '../../config/settings.ts';
import { eraseFromLogs } from '../../local/log-files.ts';
import { logFolder } from '../../local/settings.ts';
import { dataFolder } from '../../runtime/data-folder.ts';
import { CodedError, reasonOf } from '../../runtime/errors.ts';
import { counted } from '../../runtime/progress.ts';
import type { Terminal } from './terminal.ts';
import { type Column, table, wrap } from './text.ts';

export interface EraseOptions {
  kind?: string;
  table?: string;
  source?: string;
  key?: string[];
  group?: string;
  reason?: string;
  followUps?: boolean;
  dryRun?: boolean;
  preview?: string;
}

interface Report extends Erasure {
  dry_run: boolean;
  /** Reasons why the erasure may be incomplete. */
  problems: string[];
  log_entries: number;
}

const MAX_LISTED = 50;

/** Runs the `erase` command and resolves with its exit code. `logs` is the folder where the `start` command writes its log files. */
export async function runErase(
  terminal: Terminal,
  ids: readonly string[],
  options: EraseOptions,
  logs = logFolder(dataFolder(resolvePrefixed({ ...readProjectSettings(process.env), ...process.env }))),
): Promise<number> {
  const { reason, preview, followUps = true, dryRun = false } = options;
  const selection = selectionOf(ids, options);
  if (reason === undefined && !dryRun)
    throw new CodedError('USAGE', 'Give a --reason for the audit log, such as the number of a ticket.');
  const request = { selection, reason, preview, follow_ups: followUps, dry_run: dryRun };
  const erasure = await terminal.web.post<Erasure>('/v0/erasures', request);
  const report: Report = { ...erasure, dry_run: dryRun, problems: [], log_entries: 0 };
  const { id, messages, pending_deletions: deletions, unknown } = erasure;
  if (id !== null) {
    const problem = await waitForStores(terminal, id);
    if (problem !== undefined) report.problems.push(problem);
    const messageIds = new Set([...messages.map(({ message_id }) => message_id), ...deletions, ...unknown]);
    await eraseFromLogs(logs, messageIds).then(
      (entries) => (report.log_entries = entries),
      (error: unknown) =>
        report.problems.push(`The log files were not cleaned: ${reasonOf(error)}. Repeat the command.`),
    );
  }
  for (const { reason: why, message_ids: left } of erasure.incomplete)
    report.problems.push(left.length > 0 ? `${why} Messages: ${listOf(left)}.` : why);
  terminal.print(report, () => linesOf(report, terminal.width));
  if (report.problems.length > 0) return EXIT.inProgress;
  return messages.length > 0 || erasure.schedules ? EXIT.ok : EXIT.wrong;
}

function selectionOf(ids: readonly string[], { kind, table, source, key, group }: EraseOptions): Selection {
  const given = [ids[0], kind, table, source, key, group].filter((one) => one !== undefined).length;
  if (ids.length > 0 && given === 1) return { message_ids: [...ids] };
  if (kind !== undefined && key && given === 2) return { kind, key };
  if (kind !== undefined && group !== undefined && given === 2) return { kind, group };
  if (table !== undefined && key && source === undefined && given === 2) return { table, key };
  if (table !== undefined && key && source !== undefined && given === 3) return { table, key, source };
  throw new CodedError(
    'USAGE',
    'Name what to erase in one of these ways: message IDs, --kind with --key, --kind with --group, or --table with --key.',
  );
}

/** Waits until the messages are erased from the attempt log and the queues. Resolves with undefined on success, or with the reason it is unfinished. */
async function waitForStores({ web, watch, progress }: Terminal, id: number): Promise<string | undefined> {
  const goesOn = 'The web processes keep at it. Repeat the command to check.';
  const last = await watch(
    () => {
      progress.show('cleaning the attempt log and any queues');
      return web.get<ErasureProgress>(`/v0/erasures/${id}`);
    },
    ({ pending, problem }) => pending === 0 || problem !== null,
    `The destination is erased, but the other stores may not be. ${goesOn}`,
  );
  if (last?.pending === 0) return undefined;
  return `${last?.problem ?? 'The cleanup has not finished yet'}. ${goesOn}`;
}

const listOf = (ids: readonly string[]): string =>
  ids.slice(0, MAX_LISTED).join(', ') + (ids.length > MAX_LISTED ? ' and more (see --json)' : '');

const COLUMNS: Column<Erasure['messages'][number]>[] = [
  { title: 'MESSAGE', of: (one) => one.message_id },
  { title: 'KIND', of: (one) => one.kind + (one.is_follow_up ? ' (follow-up)' : '') },
  { title: 'STATE', of: ({ state, state_before: before }) => (state === before ? state : `${before} -> ${state}`) },
];

function linesOf(report: Report, width: number): string[] {
  const { dry_run: isDryRun, messages, unknown, follow_ups_left: left, problems, schedules = [] } = report;
  const paragraph = (isNeeded: boolean, text: string) => (isNeeded ? ['', ...wrap(text, width)] : []);
  const missing =
    'A message that is still in the queue of its lane is only known once it was processed, and retention may have deleted a finished one.';
  if (messages.length + schedules.length + problems.length === 0)
    return [
      ...wrap(`No such message in the destination. Check what you have entered. ${missing}`, width),
      ...paragraph(
        report.id !== null,
        'If the attempt log, a queue, the feed or the log files still had its content, that was erased all the same.',
      ),
    ];
  const what = counted(messages.length, 'message');
  const done =
    problems.length > 0 ? ' from the destination' : ' from the destination, the attempt log, the feed and any queues';
  return [
    ...wrap(
      isDryRun ? `Would erase the content of ${what}. Nothing was changed.` : `Erased the content of ${what}${done}.`,
      width,
    ),
    ...(schedules.length > 0
      ? [`${isDryRun ? 'Would remove' : 'Removed'} ${counted(schedules.length, 'schedule')}.`]
      : []),
    ...(report.preview ? [`To erase only these, replace --dry-run with: --preview ${report.preview}`] : []),
    ...(report.log_entries > 0
      ? [`Blanked ${report.log_entries.toLocaleString('en-US')} of the entries in the log files.`]
      : []),
    ...(messages.length > 0 ? ['', ...table(COLUMNS, messages.slice(0, MAX_LISTED), width)] : []),
    ...(messages.length > MAX_LISTED ? ['--json lists all of them.'] : []),
    ...paragraph(
      messages.some((one) => one.row_exists),
      'The source still has the row, as far as the destination knows. So its key is kept, and its next change is processed as usual. To remove ' +
        'the key, too, delete the row and repeat the command.',
    ),
    ...paragraph(
      messages.some((one) => one.state !== one.state_before),
      `Discarded messages do not run any more. If one of them was sent to remove data, ${isDryRun ? 'let it finish first' : 'send it again with a new key'}.`,
    ),
    ...paragraph(unknown.length > 0, `The destination has no message with these IDs: ${listOf(unknown)}. ${missing}`),
    ...paragraph(left.length > 0, `These follow-ups are left as they are: ${listOf(left)}.`),
    ...paragraph(true, 'This command cannot reach:'),
    ...report.out_of_reach.flatMap((place) =>
      wrap(place, width - 4).map((line, n) => (n === 0 ? '  - ' : '    ') + line),
    ),
    ...problems.flatMap((problem) => paragraph(true, `NOT FINISHED: ${problem}`)),
  ];
}

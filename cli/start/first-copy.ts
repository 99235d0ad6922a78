// Builds the progress messages that `start` prints during the initial copy.
import type { StoppedTable } from '../../apis/web/balance/source-apis.ts';
import { counted } from '../../runtime/progress.ts';

/** The progress of one table copy. */
export interface Copy {
  /** Identifies the copy. */
  kind: string;
  /** An estimate until the source has published all rows. */
  rows: number;
  /** The number of rows published. Undefined until the source has published all rows and the destination table exists. */
  published: number | undefined;
  stored: number;
  /** Dead letters, including discarded ones. */
  failed: number;
}

export interface Reading {
  /** Monotonic timestamp, in milliseconds. */
  at: number;
  /** Excludes the stopped tables. */
  copies: readonly Copy[];
  stopped: readonly Pick<StoppedTable, 'table' | 'reason'>[];
}

export interface Report {
  /** Messages that haven't been printed yet. */
  lines: string[];
  /** Undefined while the copy is idle or stalled. */
  bar?: { text: string; share: number };
  isComplete: boolean;
}

/** The window for averaging the rate, in milliseconds. */
const RATE_WINDOW = 10_000;
/** Print troubleshooting advice if no row settles for this many milliseconds. */
const STALLED_AFTER = 60_000;

const STALLED =
  'No row has reached the destination for a minute. npx order-ingestion doctor and balance say what the copy is waiting for.\n' +
  'If the destination is new or was emptied, npx order-ingestion verify --repair copies the missing rows.';

const sum = (copies: readonly Copy[], valueOf: (copy: Copy) => number): number =>
  copies.reduce((total, copy) => total + valueOf(copy), 0);

export function createFirstCopy(): (reading: Reading) => Report {
  /** How many rows each copy must process to count as done. This never increases, or the copy of a busy table would never finish. */
  const goals = new Map<string, number>();
  let history: { at: number; settled: number }[] = [];
  let movedAt: number | undefined;
  let said = new Set<string>();

  const isDone = ({ kind, stored, failed }: Copy) => stored + failed >= (goals.get(kind) ?? Infinity);

  return ({ at, copies, stopped }) => {
    for (const { kind, published } of copies)
      if (published !== undefined) goals.set(kind, Math.min(published, goals.get(kind) ?? Infinity));
    const done = copies.filter(isDone).length;
    const [stored, failed] = [sum(copies, (copy) => copy.stored), sum(copies, (copy) => copy.failed)];
    const settled = stored + failed;
    if (movedAt === undefined || history.at(-1)?.settled !== settled) movedAt = at;
    history = [...history.filter((point) => at - point.at <= RATE_WINDOW), { at, settled }];

    const isIdle = done === copies.length;
    const isStalled = !isIdle && at - movedAt >= STALLED_AFTER;
    const messages = [
      ...stopped.map(({ table, reason }) => `${table} is stopped, and resumes once it is fixed. ${reason}`),
      ...(isStalled ? [STALLED] : []),
      ...(isIdle && stopped.length > 0 && done > 0 ? ['All tables that are not stopped have been copied.'] : []),
      ...(isIdle && stopped.length === 0 && done > 0 ? [summaryOf(done, stored, failed)] : []),
    ];
    const lines = messages.filter((message) => !said.has(message));
    said = new Set(messages);
    if (isIdle || isStalled) return { lines, isComplete: isIdle && stopped.length === 0 };

    const left = sum(copies, (copy) => (isDone(copy) ? 0 : Math.max(0, copy.rows - copy.stored - copy.failed)));
    const [first = { at, settled }] = history;
    const rate = Math.round((Math.max(0, settled - first.settled) * 1_000) / Math.max(1, at - first.at));
    const parts = [
      `${done}/${counted(copies.length + stopped.length, 'table')}`,
      `${stored.toLocaleString('en-US')}/${counted(settled + left, 'row')}`,
      ...(rate > 0 ? [`${rate.toLocaleString('en-US')}/s`] : []),
      ...(rate > 0 && left > 0 ? [`${durationOf(left / rate)} left`] : []),
      ...(failed > 0 ? [`${failed.toLocaleString('en-US')} dead`] : []),
    ];
    return { lines, bar: { text: parts.join(', '), share: settled / Math.max(1, settled + left) }, isComplete: false };
  };
}

const durationOf = (seconds: number): string =>
  seconds < 100 ? `${Math.ceil(seconds)} s` : `${Math.round(seconds / 60)} min`;

function summaryOf(tables: number, stored: number, failed: number): string {
  const copied = `${counted(stored, 'row')} of ${counted(tables, 'table')}`;
  const outcome =
    failed === 0
      ? `The copy is complete: ${copied}.`
      : `The copy has ${copied}, but ${counted(failed, 'row')} could not be stored. The dead-letter desk says why.`;
  return `\n${outcome} It follows every change while this command runs.\nTo compare it with the source, run in another terminal: npx order-ingestion verify\n`;
}

import { readAccess } from '../capture/definitions.ts';
import { findGap, type Gap } from '../capture/gaps.ts';
import { OUTBOX } from '../capture/outbox.ts';
import { FilterError, isLocked, TableChangedError } from '../capture/pages.ts';
import { isCanceled } from '../capture/server.ts';
import type { TableShape } from '../capture/table.ts';
import { isDatabaseError } from '../../db/errors.ts';
import type { Database } from '../../db/pool.ts';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { isError, reasonOf } from '../../runtime/errors.ts';

/** Why a table can be stopped. 'unusable' means that it is missing or cannot be a source. 'failed' covers all other database errors. */
export const PROBLEMS = [
  'unusable',
  'not_attached',
  'column',
  'filter',
  'triggers',
  'permission',
  'policy',
  'locked',
  'failed',
] as const;
type Problem = (typeof PROBLEMS)[number];

/** A table that has a change list, plus its kinds. `slot` identifies a target in the source database, and may be missing if the table is stopped. */
export interface Attached {
  shape: TableShape;
  targets: readonly { type: string; slot?: string }[];
}

/** A table that cannot currently be published. Changes accumulate in its change list. */
export interface StoppedTable {
  table: string;
  problem: Problem;
  /** Includes the table name, the problem and the fix. */
  reason: string;
  /** True if `reason` already says how to leave the table out. */
  advisesLeavingOut?: boolean;
  /** Undefined unless the table exists and is attached. */
  attached?: Attached;
  /** True if the table is locked, but not yet for long enough to report. */
  isBrief?: boolean;
  /** True if this stopped table is due for a retry. It is then also listed among the open tables, since only publishing can show if it has recovered. */
  isRetried?: boolean;
}

/** Thrown while opening a table to mark that table as stopped. */
export class TableProblem extends ConfigurationError {
  readonly problem: Problem;
  readonly advisesLeavingOut: boolean;
  constructor(problem: Problem, reason: string, { advisesLeavingOut = false } = {}) {
    super(reason);
    this.advisesLeavingOut = advisesLeavingOut;
    this.problem = problem;
  }
}

/** True if a query error is specific to one table, as opposed to a server problem. */
export const concernsTable = (error: unknown): boolean =>
  isDatabaseError(error) ||
  isLocked(error) ||
  error instanceof FilterError ||
  error instanceof TableChangedError ||
  isCanceled(error);

/** A `catch` handler that swallows table-specific errors and rethrows everything else. */
export function ignoreTableProblem(error: unknown): undefined {
  if (!concernsTable(error)) throw error;
}

/** Converts an error to a `StoppedTable`. Rethrows errors that are not table-specific, such as outages. */
export async function explain(client: Database, table: string, error: unknown): Promise<StoppedTable> {
  const stopped = (problem: Problem, reason: string) => ({ table, problem, reason });
  if (error instanceof FilterError) return stopped('filter', error.message);
  if (error instanceof TableChangedError) return stopped('failed', error.message);
  if (error instanceof TableProblem)
    return { ...stopped(error.problem, error.message), ...(error.advisesLeavingOut && { advisesLeavingOut: true }) };
  if (error instanceof ConfigurationError) return stopped('unusable', error.message);
  if (!concernsTable(error)) throw error;
  if (isLocked(error))
    return stopped(
      'locked',
      `Another transaction has locked ${table}. Wait until it ends, or find it in pg_locks and end it`,
    );
  const cause = reasonOf(isError(error) && error.cause ? error.cause : error);
  if (!isDatabaseError(error, 'insufficient_privilege'))
    return stopped('failed', `Publishing ${table} fails: ${cause}. Correct this in the source database`);
  const { user, mayRead } = await readAccess(client, table);
  const gap = await findGap(client, table);
  if (mayRead && gap?.problem === 'policy') return stopped(gap.problem, gap.reason);
  const remedy =
    mayRead || table === OUTBOX || /schema ingestion/.test(cause)
      ? `Let an administrator run what this prints for that user: order-ingestion attach DATABASE_URL --dry-run`
      : `As an administrator, run: grant usage on schema ${/^("(?:[^"]|"")*"|[^."]*)\./.exec(table)?.[1] ?? 'public'} to ${user}; grant select on ${table} to ${user}`;
  const ofTriggers = gap?.problem === 'permission' ? `${gap.reason}. ` : '';
  return stopped('permission', `${ofTriggers}User ${user} may not publish ${table}: ${cause}. ${remedy}`);
}

export function refuseGap(gap: Gap | undefined): void {
  if (gap) throw new TableProblem(gap.problem, gap.reason);
}

/** Filters out briefly locked tables, which are not reported as stopped. */
export const lasting = (stopped: readonly StoppedTable[]): StoppedTable[] => stopped.filter(({ isBrief }) => !isBrief);

/** Returns a combined error message for all stopped tables, or undefined if there are none. */
export const describeStopped = (stopped: readonly StoppedTable[]): string | undefined =>
  lasting(stopped)
    .map(({ table, reason }) => `${table} is stopped: ${reason}`)
    .join('. ') || undefined;

/** All tables that have a change list, whether they are stopped or not. */
export const attachedOf = (opened: { tables: readonly Attached[]; stopped: readonly StoppedTable[] }): Attached[] => [
  ...opened.tables,
  ...opened.stopped.flatMap(({ attached, isRetried }) => (attached && !isRetried ? attached : [])),
];

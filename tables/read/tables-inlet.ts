import { countRows } from '../capture/changes.ts';
import { copyIn } from '../capture/copied-values.ts';
import { OUTBOX } from '../capture/outbox.ts';
import { isLocked, TableChangedError } from '../capture/pages.ts';
import { refuseStandby } from '../capture/server.ts';
import { requestSnapshot } from '../capture/snapshots.ts';
import { findWork, type Work } from '../capture/watching.ts';
import type { Pool } from '../../db/pool.ts';
import { pause } from '../../runtime/abort.ts';
import { CodedError } from '../../runtime/errors.ts';
import { type Announcements, createAnnouncements } from './descriptions.ts';
import type { Batches, Reading, SourceContext, SourceInlet } from './inlet.ts';
import { createTableReader, progressOf } from './table-reader.ts';
import type { OpenedTables, PublishedTable } from './tables.ts';
import { type Attached, attachedOf, concernsTable, describeStopped, ignoreTableProblem, lasting } from './problems.ts';
import type { Step, TableWatch } from './watch.ts';

type Context = Pick<SourceContext, 'pool' | 'pageSize'>;

/** Retry interval while a table is locked, in milliseconds. */
const LOCKED_INTERVAL = 250;
/** Checking this many tables for changes costs about as much as a page of a snapshot. With more tables, we check less often. */
const TABLES_PER_PAGE = 25;

/**
 * An inlet for the attached tables' changes and snapshots, interleaved with the same database's outbox. If one table fails, the error is
 * reported to the `TableWatch` and the other tables continue.
 */
export function tablesInlet(context: Context, watch: TableWatch, outbox?: SourceInlet): Required<SourceInlet> {
  const { pool } = context;
  const announcements = createAnnouncements();
  /** Cached result from the last `hasWork` call, which saves the next `read` a query. */
  let found: Work | undefined;

  /** A table has a separate balance for each kind. */
  const countsOf = (table: Attached) =>
    Promise.all(
      table.targets.map(async ({ type: kind, slot }) => {
        const { rows, unpublished, changed, lastWalk = null, walk } = await countRows(pool, table, slot);
        const snapshot = { last_walk: lastWalk, walk: walk ? progressOf(rows, walk) : null };
        return { table: table.shape.name, kind, rows, unpublished, changed, ...snapshot };
      }),
    );

  async function readCounts() {
    const opened = await watch.open();
    const stopped = lasting(opened.stopped);
    // Ignore counting errors only for tables already reported as stopped.
    const unlessStopped = (name: string) => (error: unknown) => {
      if (!concernsTable(error) || !stopped.some(({ table }) => table === name)) throw error;
      return undefined;
    };
    const [sent, ...counted] = await Promise.all([
      outbox?.counts().catch(unlessStopped(OUTBOX)),
      ...attachedOf(opened).map((table) => countsOf(table).catch(unlessStopped(table.shape.name))),
    ]);
    const tables = counted.flatMap((table) => table ?? []);
    const sumOf = (what: 'rows' | 'unpublished') => tables.reduce((sum, table) => sum + table[what], sent?.[what] ?? 0);
    const { dropped = [], added = [], outdated } = opened;
    return { rows: sumOf('rows'), unpublished: sumOf('unpublished'), tables, stopped, dropped, added, outdated };
  }

  return {
    read(reading) {
      const first = reading.isRequested ? undefined : found;
      found = undefined;
      return readTables({ ...context, announcements }, reading, { watch, outbox, first });
    },
    async begin({ isRequested }) {
      if (!isRequested) return;
      await refuseStandby(pool);
      watch.refresh();
    },
    async hasWork() {
      const opened = await watch.open();
      const work = await workOf(pool, opened);
      // The only way to tell whether a table has recovered is to read it.
      const isUnsure = opened.stopped.some(({ isBrief, isRetried }) => isBrief || isRetried);
      const hasWork =
        !work ||
        isUnsure ||
        announcements.areDue(opened.tables) ||
        work.changes.size + work.snapshots.size + work.former.size > 0;
      found = hasWork ? work : undefined;
      return hasWork;
    },
    counts: () =>
      readCounts().catch((error: unknown) => {
        if (!concernsTable(error) || isLocked(error)) throw error;
        // A table may have been dropped or detached since it was opened.
        watch.refresh();
        return readCounts();
      }),
    async resync() {
      announcements.repeat();
      for (const table of attachedOf(await watch.open())) await requestSnapshot(pool, table);
    },
  };
}

/** Resolves with undefined if any change list is locked or broken. The caller then falls back to per-table reads to isolate the failure. */
const workOf = (pool: Pool, { tables, isOutboxOpen }: OpenedTables): Promise<Work | undefined> =>
  findWork(pool, tables, isOutboxOpen).catch(ignoreTableProblem);

/** Yields pending changes, then snapshots. Loops for as long as it is waiting on a locked table. */
async function* readTables(
  context: Context & { announcements: Announcements },
  reading: Reading,
  { watch, outbox, first }: { watch: TableWatch; outbox: SourceInlet | undefined; first: Work | undefined },
): Batches {
  const { isRequested, retry, waitFor, signal } = reading;
  const reader = createTableReader(context, reading);
  const open = () => retry(watch.open);
  /** The tables that were locked in this round. */
  const locked = new Set<string>();

  /** Runs a step for one table or the outbox, so that a failure does not affect other tables. */
  async function* isolated(step: Step, batches: Batches, used?: PublishedTable): Batches {
    const table = used?.shape.name ?? OUTBOX;
    try {
      yield* batches;
      watch.succeeded(table, step);
    } catch (error) {
      if (!concernsTable(error)) throw error;
      const copy = copyIn(error);
      if (copy) used?.terms?.noteCopy(table, copy);
      // Treat a concurrent migration like a lock: it only delays the table.
      if (isLocked(error) || error instanceof TableChangedError) locked.add(table);
      await retry(() => watch.failed(table, step, error, used));
    }
  }

  const ask = () => retry(async () => workOf(context.pool, await watch.open()));

  async function* changesOf(work: Work | undefined): Batches {
    const { tables, isOutboxOpen } = await open();
    yield* context.announcements.batchesOf(tables);
    if (outbox && isOutboxOpen) {
      if (work?.changes.has(OUTBOX) === false) watch.succeeded(OUTBOX, 'changes');
      else yield* isolated('changes', outbox.read(reading));
    }
    for (const table of tables) {
      const last = work?.changes.get(table.shape.name);
      if (!work || work.former.has(table.shape.name))
        yield* isolated('changes', reader.changesAndFormerKeys(table), table);
      else if (last === undefined) watch.succeeded(table.shape.name, 'changes');
      else yield* isolated('changes', reader.changes(table, last), table);
    }
  }

  let pages = 0;
  async function* allChanges(): Batches {
    pages += 1;
    if (pages * TABLES_PER_PAGE < (await open()).tables.length) return;
    pages = 0;
    yield* changesOf(await ask());
  }

  /** Whether to wait for locked tables and try again. Continuous publishing gives up on long-held locks, because a later run will retry anyway. */
  async function isWaitingForLocks(): Promise<boolean> {
    for (const { table, problem, isBrief } of (await open()).stopped)
      if (problem === 'locked' && (isBrief || isRequested)) locked.add(table);
    return locked.size > 0;
  }

  for (let work = first ?? (await ask()); ; work = await ask()) {
    locked.clear();
    yield* changesOf(work);
    // Reading the changes may have revealed a migration that needs a snapshot.
    if (isRequested) work = await ask();
    if (!(await isWaitingForLocks())) waitFor(undefined);
    for (const table of (await open()).tables) {
      if (work?.snapshots.has(table.shape.name) === false) {
        watch.succeeded(table.shape.name, 'snapshot');
        continue;
      }
      const current = async () => (await open()).tables.find(({ shape }) => shape.name === table.shape.name);
      yield* isolated('snapshot', reader.snapshot(table, { current, between: allChanges }), table);
    }
    if (!(await isWaitingForLocks())) break;
    waitFor(`another transaction has locked ${[...locked].join(', ')}`);
    await pause(LOCKED_INTERVAL, signal);
    signal.throwIfAborted();
  }
  // Fail the request if any table is stopped, so the client does not assume that everything was published.
  const problem = isRequested ? describeStopped((await watch.open()).stopped) : undefined;
  if (problem !== undefined) throw new CodedError('TABLE_STOPPED', problem);
}

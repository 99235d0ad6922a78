import { isDeepStrictEqual } from 'node:util';
import {
  type Definition,
  saveDefinition,
  readDefinitions,
  readKeptDefinitions,
  unlistedChange,
} from '../capture/definitions.ts';
import { OUTBOX } from '../capture/outbox.ts';
import { isLocked } from '../capture/pages.ts';
import { partitionChange } from '../capture/partitions.ts';
import { onSource } from '../capture/server.ts';
import { requestSnapshot } from '../capture/snapshots.ts';
import { warnOfTriggers } from '../capture/warnings.ts';
import { readCatalogStamp, readConditions } from '../capture/watching.ts';
import type { Pool } from '../../db/pool.ts';
import type { Logger } from '../../runtime/logger.ts';
import type { OpenedTables, PublishedTable } from './tables.ts';
import { concernsTable, explain, lasting, type StoppedTable } from './problems.ts';

/** The two steps of publishing a table. They can fail independently. */
export type Step = 'changes' | 'snapshot';

/** In milliseconds. */
const TIMES = {
  /** The minimum catalog polling interval. */
  poll: 200,
  /** How often to recheck tables even if the catalog looks unchanged. `checkStopped` applies while any table is stopped. */
  check: 5_000,
  checkStopped: 1_000,
  /** A table that has been locked for this long is reported as stopped. */
  longLock: 5_000,
  /** The retry delay after a step fails. */
  retry: 3_000,
  /** The longest pause between checks, no matter how slow the last one was. */
  longestRest: 15_000,
};
/** After each check, we pause for its duration times this factor. That keeps overhead low with many tables or a slow server. */
const REST_FACTOR = 10;

/** Returns the next run time for work that started at `began` and has just finished. */
function restedAt(began: number, shortestRest: number): number {
  const now = performance.now();
  return now + Math.min(TIMES.longestRest, Math.max(shortestRest, (now - began) * REST_FACTOR));
}

interface Options {
  pool: Pool;
  /** Opens the tables. The argument lists tables that have not changed and need no reopening. */
  open: (unchanged: readonly PublishedTable[]) => Promise<OpenedTables>;
  logger: Logger;
}

/** The tables as last opened, plus catalog fingerprints taken just before, which let us detect later changes. */
interface Known {
  opened: OpenedTables;
  stamp: string | undefined;
  conditions: Map<string, string>;
  pollAt: number;
  checkAt: number;
}

/**
 * Tracks which of a running source's tables can be published, and logs when a table stops or resumes. Requests a snapshot if a migration
 * has changed values without firing triggers.
 */
export function watchTables(options: Options) {
  const { pool, logger } = options;
  const compare = createComparison(options);
  let known: Known | undefined;
  /** Counts requests to recheck the tables. A request is met once a check that started after it has completed. */
  const requests = { made: 0, met: 0 };
  let polling: Promise<OpenedTables> | undefined;
  /** The routine check in progress. Runs in the background, because opening many tables is slow. Never rejects. */
  let checking: Promise<unknown> | undefined;
  let lockedSince = new Map<string, number>();
  /** Publishing failures on tables that still open without errors. */
  const failures = new Map<string, { stopped: StoppedTable; step: Step; retryAt: number }>();
  let logged = new Map<string, string>();

  /** Finds the open tables whose catalog entries are unchanged. If a table causes an error, returns none, so that reopening all reveals which. */
  async function findUnchanged() {
    const stamp = await readCatalogStamp(pool);
    try {
      const conditions = await readConditions(pool);
      const tables = known?.opened.tables ?? [];
      const now = await readDefinitions(
        pool,
        tables.map(({ shape }) => shape.name),
      );
      const hasSameConditions = (name: string) =>
        conditions.has(name) && conditions.get(name) === known?.conditions.get(name);
      const unchanged = tables.filter(
        ({ shape, definition }, n) => hasSameConditions(shape.name) && isDeepStrictEqual(definition, now[n]),
      );
      return { stamp, conditions, unchanged };
    } catch (error) {
      if (!concernsTable(error)) throw error;
      return { stamp, conditions: new Map<string, string>(), unchanged: [] };
    }
  }

  async function poll(): Promise<OpenedTables> {
    const began = performance.now();
    const before = known;
    if (!before || requests.made > requests.met) {
      await checking;
      return reopen();
    }
    const isSame = checking !== undefined || (await readCatalogStamp(pool)) === before.stamp;
    before.pollAt = restedAt(began, TIMES.poll);
    // Reopen the tables in the background. Publishing can go on, because each page read verifies that its table is unchanged since it was opened.
    if (!isSame || began >= before.checkAt)
      checking ??= reopen()
        // Force another check, so that the next caller sees the error if it persists.
        .catch(() => (requests.made += 1))
        .finally(() => (checking = undefined));
    return before.opened;
  }

  async function reopen(): Promise<OpenedTables> {
    const began = performance.now();
    const { made } = requests;
    const { stamp, conditions, unchanged } = await findUnchanged();
    const opened = await options.open(unchanged);
    await compare({ ...opened, tables: opened.tables.filter((table) => !unchanged.includes(table)) });
    const locked = opened.stopped.filter(({ problem }) => problem === 'locked');
    lockedSince = new Map(locked.map(({ table }) => [table, lockedSince.get(table) ?? began]));
    for (const one of locked) one.isBrief = began - (lockedSince.get(one.table) ?? began) < TIMES.longLock;
    const names = new Set([...opened.tables.map(({ shape }) => shape.name), ...(opened.isOutboxOpen ? [OUTBOX] : [])]);
    for (const table of failures.keys()) if (!names.has(table)) failures.delete(table);
    const checkAt = restedAt(began, opened.stopped.length > 0 ? TIMES.checkStopped : TIMES.check);
    known = { opened, stamp, conditions, pollAt: performance.now() + TIMES.poll, checkAt };
    requests.met = made;
    return opened;
  }

  function withFailures(opened: OpenedTables): OpenedTables {
    if (failures.size === 0) return opened;
    const { tables, stopped, isOutboxOpen } = opened;
    const isDue = (table: string) => (failures.get(table)?.retryAt ?? 0) <= performance.now();
    const failed = [...failures].map(([name, failure]) => {
      const attached = tables.find(({ shape }) => shape.name === name);
      return { ...failure.stopped, isRetried: isDue(name), ...(attached && { attached }) };
    });
    return {
      ...opened,
      tables: tables.filter(({ shape }) => isDue(shape.name)),
      stopped: [...stopped, ...failed],
      isOutboxOpen: isOutboxOpen && isDue(OUTBOX),
    };
  }

  function log({ stopped }: OpenedTables): void {
    const now = new Map(lasting(stopped).map(({ table, reason }) => [table, reason]));
    for (const [table, reason] of now)
      if (logged.get(table) !== reason) logger.error({ table }, `${table} is stopped: ${reason}`);
    for (const table of logged.keys()) if (!now.has(table)) logger.info({ table }, `${table} is no longer stopped`);
    logged = now;
  }

  /** Rejects only if the database is unavailable, is a standby or needs a migration. */
  async function open(): Promise<OpenedTables> {
    const { made } = requests;
    let latest = known && performance.now() < known.pollAt ? known.opened : undefined;
    // A poll that is already running may have started before the last `refresh()`, in which case we poll again.
    while (!latest || requests.met < made) latest = await (polling ??= poll().finally(() => (polling = undefined)));
    const opened = withFailures(latest);
    log(opened);
    return opened;
  }

  return {
    open,
    /** Invalidates the cache, so that the next `open` call sees all changes and fixes made so far. */
    refresh(): void {
      requests.made += 1;
      for (const failure of failures.values()) failure.retryAt = 0;
    },
    /** Stops publishing a table after an error that affects only that table. The last argument is the table as it was opened. Omit it for the outbox. */
    async failed(table: string, step: Step, error: unknown, used?: PublishedTable): Promise<void> {
      // Wait for any in-flight poll, which may have a stale view of the table.
      await polling;
      await checking;
      known?.conditions.delete(table);
      requests.made += 1;
      const { tables, isOutboxOpen } = await open();
      const now = tables.find(({ shape }) => shape.name === table);
      // Do not record a failure if the error is already explained: the table has since stopped or changed, or was only briefly locked.
      const isSame = used
        ? isDeepStrictEqual([now?.definition, now?.terms?.permit], [used.definition, used.terms?.permit])
        : isOutboxOpen;
      if (!isSame || isLocked(error)) return;
      const stopped = await explain(pool, table, error);
      failures.set(table, { stopped, step, retryAt: performance.now() + TIMES.retry });
    },
    succeeded(table: string, step: Step): void {
      if (failures.get(table)?.step === step) failures.delete(table);
    },
  };
}
export type TableWatch = ReturnType<typeof watchTables>;

/**
 * Returns a function that compares tables with their previous definitions and requests snapshots as needed. Definitions are persisted, so
 * that changes made during downtime are also detected.
 */
function createComparison({ pool, logger }: Options) {
  async function compareTable(table: PublishedTable, before: Definition | undefined): Promise<void> {
    const { shape, definition, published } = table;
    const change =
      before &&
      (unlistedChange(before, definition, published) ?? (await partitionChange(pool, shape, before, definition)));
    if (!isDeepStrictEqual(before, definition))
      await saveDefinition(pool, shape.name, definition, change !== undefined);
    if (change !== undefined) logger.warn(`all rows of ${shape.name} will be published again, because ${change}`);
    if (before && !isDeepStrictEqual(before.triggers, definition.triggers))
      for (const warning of await onSource(() => warnOfTriggers(pool, [shape.name]))) logger.warn(warning);
  }

  const unrecorded = new Set<string>();

  return async ({ tables, stopped }: OpenedTables): Promise<void> => {
    // Changes go unrecorded while triggers are missing or disabled. Request a snapshot now, since we may not detect the gap once they are back.
    for (const { table, problem, attached } of stopped)
      if (problem === 'triggers' && attached && !unrecorded.has(table)) {
        await requestSnapshot(pool, attached);
        unrecorded.add(table);
      }
    if (tables.length === 0) return;
    const kept = await readKeptDefinitions(pool);
    for (const table of tables) await compareTable(table, kept.get(table.shape.name));
  };
}

import { Gauge, type Registry } from 'prom-client';
import type { Task } from '../../runtime/tasks.ts';
import { type Backlog, NO_BACKLOG, readBacklog } from '../capture/changes.ts';
import { OUTBOX, readOutboxBacklog } from '../capture/outbox.ts';
import { findWork } from '../capture/watching.ts';
import type { Pool } from '../../db/pool.ts';
import { inTime, shareReading, unlessAborted } from '../../runtime/abort.ts';
import type { Logger } from '../../runtime/logger.ts';
import { createMeters } from '../../runtime/meters.ts';
import { responseTimeout } from '../../runtime/response-timeout.ts';
import type { OpenedTables } from './tables.ts';
import { attachedOf, ignoreTableProblem, lasting } from './problems.ts';

/** Backlog polling interval in milliseconds. This is also the resolution of the lag metric. */
const INTERVAL = 5_000;
/** Counting a large backlog is slow, so we cache the count. Its lifetime is this factor times the query's duration, and at most a minute. */
const RESTS = 20;
/** How long a scrape waits for fresh values before falling back to the previous values, in milliseconds. */
const SCRAPE_TIMEOUT = 1_000;

interface Options {
  pool: Pool;
  registry: Registry;
  /** Populated with each table's lag in seconds. Left empty if the source only publishes on request. */
  lags?: Map<string, number>;
  openTables: () => Promise<OpenedTables>;
  isContinuous: boolean;
  logger: Logger;
}

/** Registers the table and outbox metrics, and returns the task that refreshes them. */
export function backlogTask({ pool, registry, lags, openTables, isContinuous, logger }: Options): Task {
  let tables = new Map<string, { isStopped: boolean; size: number | undefined; ages: Ages }>();

  const readAll = async (): Promise<void> => {
    const opened = await openTables();
    const stopped = new Set(lasting(opened.stopped).map(({ table }) => table));
    const attached = attachedOf(opened);
    const work = await findWork(pool, attached, false).catch(ignoreTableProblem);
    const isIdle = (name: string) => work && !work.changes.has(name) && !work.snapshots.has(name);
    const readers = new Map(
      attached.map((table) => [
        table.shape.name,
        async () => (isIdle(table.shape.name) ? NO_BACKLOG : readBacklog(pool, table)),
      ]),
    );
    if (opened.isOutboxOpen || opened.stopped.some(({ table }) => table === OUTBOX))
      readers.set(OUTBOX, () => readOutboxBacklog(pool));
    const next: typeof tables = new Map();
    for (const name of new Set([...readers.keys(), ...stopped])) {
      const { size, ages = createAges() } = tables.get(name) ?? {};
      const backlog = await readers.get(name)?.().catch(ignoreTableProblem);
      if (backlog) ages.note(backlog, performance.now());
      next.set(name, { isStopped: stopped.has(name), size: backlog?.size ?? size, ages });
    }
    tables = next;
    lags?.clear();
    if (isContinuous)
      for (const [name, { ages }] of next) lags?.set(name, Math.floor(ages.oldest(performance.now()) / 1_000));
  };
  const read = shareReading(
    () => readAll().catch((err: unknown) => logger.debug({ err }, 'the backlog could not be read')),
    (took) => Math.min(60_000, took * RESTS),
  );

  type Table = NonNullable<ReturnType<typeof tables.get>>;
  const gauge = (name: string, help: string, valueOf: (table: Table) => number | undefined) =>
    new Gauge({
      ...{ name, help, labelNames: ['table'], registers: [registry] },
      async collect() {
        await inTime(read(), responseTimeout(SCRAPE_TIMEOUT));
        this.reset();
        for (const [table, state] of tables) {
          const value = valueOf(state);
          if (value !== undefined) this.set({ table }, value);
        }
      },
    });
  gauge('source_table_stopped', '1 if the table cannot be published.', ({ isStopped }) => Number(isStopped));
  gauge(
    'source_backlog_changes',
    'Changes that wait to be published, and rows that a snapshot has yet to publish.',
    ({ size }) => size,
  );
  gauge(
    'source_lag_seconds',
    'How long this process has seen the oldest unpublished change waiting.',
    ({ size, ages }) => (size === undefined ? undefined : ages.oldest(performance.now()) / 1_000),
  );
  createMeters(registry)
    .gauge('source_publishes_continuously', '0 if the source only publishes on request, so that a backlog is normal.')
    .set(Number(isContinuous));

  return { name: 'backlog', interval: INTERVAL, runOnce: (stop) => unlessAborted(read(), stop) };
}

/** Maximum number of backlog samples kept for estimating lag. Beyond this, every other sample is dropped. */
const MAX_SIGHTINGS = 1_000;

/**
 * Estimates how long change list or outbox entries have been waiting, using only their ascending numbers. An entry has been waiting at
 * least since we first saw an equal or higher number.
 */
export function createAges() {
  let sightings: { newest: number; at: number }[] = [];
  return {
    note({ oldest, newest }: Pick<Backlog, 'oldest' | 'newest'>, at: number): void {
      if (oldest === null || newest === null) {
        sightings = [];
        return;
      }
      sightings = sightings.filter((one) => one.newest >= oldest);
      if (newest > (sightings.at(-1)?.newest ?? -Infinity)) sightings.push({ newest, at });
      if (sightings.length > MAX_SIGHTINGS) sightings = sightings.filter((_, n) => n % 2 === 0);
    },
    /** The age of the oldest entry, or 0 if there is none. */
    oldest: (now: number): number => now - (sightings[0]?.at ?? now),
  };
}
type Ages = ReturnType<typeof createAges>;

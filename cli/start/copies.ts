// Table-copy checks and progress reporting for `start`.
import Type from 'typebox';
import { TableState } from '../../tables/read/table-state.ts';
import { ask, StoppedTable } from '../../apis/web/balance/source-apis.ts';
import { listSourceApis, type SourceApi } from '../../apis/web/configuration.ts';
import type { Config } from '../../config/define.ts';
import { OUTBOX } from '../../tables/capture/outbox.ts';
import { learnFrom, listDescriptions } from '../../tables/schema/descriptions.ts';
import { countSettled } from '../../db/destination/totals.ts';
import { createPool, type Pool } from '../../db/pool.ts';
import { isSameDatabase } from '../../db/same-database.ts';
import type { ReadySystem } from '../../local/running.ts';
import { filledIn, identityOf } from '../../messages/table-names.ts';
import { tablesOf } from '../../messages/table-patterns.ts';
import { pause } from '../../runtime/abort.ts';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { createLogger } from '../../runtime/logger.ts';
import { onDatabase } from '../connection.ts';
import { createFirstCopy, type Reading } from './first-copy.ts';

/** Polling intervals in milliseconds: `moving` while rows are arriving, and `idle` otherwise. */
const INTERVALS = { moving: 500, idle: 2_000 };
/** Counting rows slows down the copy, so after each count we pause for this many times as long as it took. `INTERVALS` bounds the pause. */
const REST_FACTOR = 5;

const SourceState = Type.Object({ tables: Type.Array(TableState), stopped: Type.Array(StoppedTable) });

/** Returns the sources that copy tables. We don't know yet which tables a pattern matches, so we test it with a made-up table name. */
const copyingSourcesOf = ({ sources }: Config) =>
  Object.entries(sources).flatMap(([name, { attached }]) => {
    if (!attached) return [];
    const examples = (attached.patterns ?? []).map(({ pattern }) => filledIn(pattern, 'example'));
    const copies = tablesOf(attached, examples).filter(({ kind }) => kind.sink === 'copy');
    return copies.length > 0 ? { name, url: attached.url, copies } : [];
  });

/** Rejects if a table would be copied onto itself, because a late message could then overwrite the application's newer writes. */
export async function refuseCopyOntoItself(config: Config, destination: string | undefined): Promise<void> {
  if (!destination) return;
  for (const { name, url, copies } of copyingSourcesOf(config)) {
    if (!url || !copies.some(({ table, kind }) => identityOf(kind.table ?? table) === identityOf(table))) continue;
    const comparing = onDatabase(url, (one) => onDatabase(destination, (other) => isSameDatabase(one, other)));
    // Ignore connection errors here. The processes will report them once they start.
    if (await comparing.catch(() => false))
      throw new ConfigurationError(
        `DESTINATION_DATABASE_URL is the database of source ${name}, so its tables would be copied onto themselves. Name another database`,
      );
  }
}

/** Displays progress until the copies are complete or the system stops. */
export async function showFirstCopy(config: Config, { settings, screen, stop }: ReadySystem): Promise<void> {
  const names = copyingSourcesOf(config).map(({ name }) => name);
  const apis = listSourceApis(settings.SOURCE_API_URLS ?? '', settings.SOURCE_API_TOKEN).filter(({ system }) =>
    names.includes(system),
  );
  const url = settings.DESTINATION_DATABASE_URL;
  // A Compose file might not publish the source API or destination ports. If so, skip the progress display.
  if (names.length === 0 || apis.length < names.length || !url) return;
  const logger = createLogger('start', { LOG_LEVEL: 'error', LOG_FORMAT: 'auto' });
  const pool = createPool(url, { name: 'start', logger, max: 1 });
  const report = createFirstCopy();
  screen.hideRoutine(true);
  for (;;) {
    const beganAt = performance.now();
    // Ignore errors, because the processes already log why a server is unavailable.
    const reading = await readCopies(config, apis, pool, stop).catch(() => undefined);
    if (stop.aborted) break;
    const { lines = [], bar, isComplete } = reading ? report(reading) : {};
    if (bar) screen.progress.show(process.stdout.isTTY ? bar.text : `Copying: ${bar.text}`, bar.share);
    else screen.progress.clear();
    lines.forEach(screen.say);
    screen.hideRoutine(bar !== undefined);
    if (isComplete) break;
    const rest = Math.max(INTERVALS.moving, REST_FACTOR * (performance.now() - beganAt));
    await pause(bar ? Math.min(rest, INTERVALS.idle) : INTERVALS.idle, stop);
  }
  screen.progress.clear();
  screen.hideRoutine(false);
  await pool.end();
}

async function readCopies(
  { kinds }: Config,
  apis: readonly SourceApi[],
  pool: Pool,
  stop: AbortSignal,
): Promise<Reading> {
  const states = await Promise.all(apis.map((api) => ask(api, '/v0/process', SourceState, { stop, timeout: 30_000 })));
  const settled = await countSettled(pool);
  const descriptions = await listDescriptions(pool);
  learnFrom(descriptions, kinds);
  // A pattern-matched table's kind is unknown until its description arrives, so assume that unknown kinds are copies.
  const isCopy = (kind: string) => !kinds.has(kind) || kinds.get(kind)?.sink === 'copy';
  const isCreated = (kind: string) =>
    (kinds.has(kind) && !kinds.get(kind)?.copying?.create) ||
    descriptions.some((one) => one.kind === kind && one.appliedTo !== null);
  return {
    at: performance.now(),
    stopped: states.flatMap(({ stopped }) => stopped.filter(({ table }) => table !== OUTBOX)),
    copies: states.flatMap(({ tables, stopped }) =>
      tables
        .filter(({ table, kind }) => isCopy(kind) && !stopped.some((one) => one.table === table))
        .map(({ kind, rows: all, unpublished, last_walk: lastSnapshot }) => {
          const { stored = 0, failed = 0, filtered = 0 } = settled.get(kind) ?? {};
          const rows = all - filtered;
          const isUnderWay = lastSnapshot === null || (stored === 0 && !isCreated(kind));
          return { kind, rows, stored, failed, published: isUnderWay ? undefined : rows - unpublished };
        }),
    ),
  };
}

import type { TProperties } from 'typebox';
import type { Share } from '../../../db/budget.ts';
import { prepareDestination } from '../../../db/destination/prepare.ts';
import { foldTotals, pluginTotalsOf, readNextDue, readTotals, type Total } from '../../../db/destination/totals.ts';
import type { Pool } from '../../../db/pool.ts';
import { type Kinds, namesOf } from '../../../messages/message-kind.ts';
import type { Logger } from '../../../runtime/logger.ts';
import { explainFailure, isProgrammingError } from '../../../runtime/programming-errors.ts';
import type { Task } from '../../../runtime/tasks.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { KindQuery, namesAsked } from '../by-kind.ts';
import type { Feed } from '../feed/feed.ts';
import type { WebMetrics } from '../metrics.ts';
import { webPartsOf } from '../plugin.ts';
import { onDestination } from '../requests.ts';
import { named, SourceTotals, Totals } from '../schemas.ts';
import { type AddedTotals, feedTotals, shownTotals } from './shown.ts';

/** `GET /v0/totals`: the number of messages in each state. */
export function registerTotals(
  app: HttpServer,
  { pool, kinds }: { pool: Pool; kinds: Kinds },
  additions: readonly AddedTotals[],
): void {
  const fields = additions.reduce<TProperties>((all, { fields }) => ({ ...all, ...fields }), SourceTotals.properties);
  const sources = { ...Totals.properties.sources, items: named('SourceTotals', fields) };
  const schema = {
    tags: ['messages'],
    summary: 'Count messages by source and state',
    description: 'With `kind`, `next_due_at` is null.',
    querystring: KindQuery,
    response: { 200: named('Totals', { ...Totals.properties, sources }) },
  };
  app.get('/v0/totals', { schema }, async ({ query }) => {
    const [totals, nextDue] = await onDestination(() => readCounts(pool, kinds, namesAsked(query.kind, kinds)));
    return shownTotals(totals, nextDue, new Date(), additions);
  });
}

function readCounts(pool: Pool, kinds: Kinds, only?: readonly string[]): Promise<[Total[], Date | undefined]> {
  const withSteps = [...kinds.values()].flatMap((kind) => (kind.steps ? namesOf(kind) : []));
  return Promise.all([readTotals(pool, withSteps, only), only ? undefined : readNextDue(pool)]);
}

/** Polling interval for the totals, in milliseconds. */
const INTERVAL = 250;
/** To limit database load, the task pauses for this multiple of each read's duration. */
const REST = 2;
/** If this many reads in a row are slow, it pauses for a larger multiple, up to `longest` milliseconds. */
const SLOW = { reads: 3, rest: 30, longest: 10_000 };

/**
 * Returns the pause after reads of these durations, latest last. Under an old snapshot, each read passes all changes since that snapshot.
 * The fastest one shows that cost, whereas a single slow read may only have waited.
 */
export function pauseAfter(durations: readonly number[]): number {
  const cost = durations.length < SLOW.reads ? 0 : Math.min(...durations);
  return Math.max(INTERVAL, REST * (durations.at(-1) ?? 0), Math.min(SLOW.rest * cost, SLOW.longest));
}
/** The destination is reported as unavailable if it doesn't respond within this many milliseconds. */
const SILENCE = 5_000;

const NOT_READY = 'the destination database is not ready: ';

/** Keeps the totals and the plugins' lists in the feed up to date. */
export async function feedTotalsTask(options: {
  url: string;
  /** The share of the budget for migrations. */
  share?: Share;
  /** Interrupts a long migration. */
  stop?: AbortSignal;
  /** False when `MIGRATE=off`. */
  migrates?: boolean;
  pool: Pool;
  kinds: Kinds;
  feed: Feed;
  metrics: WebMetrics;
  logger: Logger;
  /** Checks the broker and creates the first operator. Called at startup and after each database outage. */
  prepare: () => Promise<void>;
  /** Called after each read of the totals, with the failure reason, or undefined on success. */
  onState: (reason: string | undefined) => void;
}): Promise<Task> {
  const { url, migrates, pool, kinds, feed, metrics, logger } = options;
  const ofPlugins = await pluginTotalsOf(kinds);
  const parts = await webPartsOf(kinds);
  const additions = parts.flatMap(({ totals }) => totals ?? []);
  const lists = parts.flatMap((part) => part.feed?.(pool) ?? []);
  let published = '';
  let wasNew = true;
  let durations: number[] = [];
  let state: 'starting' | 'up' | 'failed' = 'starting';
  const reportOutage = () => {
    feed.connection('endput', 'away', Date.now());
    metrics.destinationAway.set(1);
  };
  const watched = <T>(statement: Promise<T>): Promise<T> => {
    const silence = setTimeout(() => {
      logger.warn('the destination database does not respond, totals are stale; waiting for it');
      reportOutage();
    }, SILENCE);
    return statement.finally(() => clearTimeout(silence));
  };

  const refresh = async (): Promise<void> => {
    const hasPluginChanged = await watched(foldTotals(pool, ofPlugins));
    const [counts, nextDue] = await watched(readCounts(pool, kinds));
    const totals = feedTotals(counts, nextDue, new Date(), additions);
    const content = JSON.stringify({ ...totals, as_of: '' });
    const isNew = hasPluginChanged || content !== published;
    if (content !== published) feed.totals(totals);
    published = content;
    // Refresh the lists once more on the run after a change, in case another process has merged a later change that we did not detect.
    if (isNew || wasNew) for (const read of lists) feed.lists(await watched(read()));
    wasNew = isNew;
  };

  return {
    name: 'feed totals',
    interval: INTERVAL,
    restFactor: REST,
    maxBackoff: 5_000,
    warning: 'the destination database is not ready, totals are stale; trying again',
    async runOnce() {
      const before = state;
      const began = performance.now();
      try {
        if (before !== 'up') {
          // Repeat the setup after an outage, because the database may have been replaced.
          await prepareDestination(url, kinds, logger, migrates, {
            share: options.share,
            stop: options.stop,
            onProgress: (progress) => options.onState(NOT_READY + progress),
          });
          await options.prepare();
          wasNew = true;
        }
        await refresh();
      } catch (error) {
        state = 'failed';
        if (!isProgrammingError(error)) reportOutage();
        options.onState(explainFailure(error, NOT_READY));
        throw error;
      }
      if (before === 'failed') logger.info('the destination database responds again');
      state = 'up';
      feed.connection('endput', 'up', Date.now());
      metrics.destinationAway.set(0);
      options.onState(undefined);
      // A run that included the setup says nothing about the cost of a read.
      durations = before === 'up' ? [...durations, performance.now() - began].slice(-SLOW.reads) : [];
      return { nextIn: pauseAfter(durations) };
    },
  };
}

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
import { type SourceTotals, Totals } from '../schemas.ts';

/** `GET /v0/totals`: the number of messages in each state. */
export function registerTotals(app: HttpServer, { pool, kinds }: { pool: Pool; kinds: Kinds }): void {
  const schema = {
    tags: ['messages'],
    summary: 'Count messages by source and state',
    description: 'With `kind`, `next_due_at` is null.',
    querystring: KindQuery,
    response: { 200: Totals },
  };
  app.get('/v0/totals', { schema }, ({ query }) =>
    onDestination(() => readShownTotals(pool, kinds, namesAsked(query.kind, kinds))),
  );
}

async function readShownTotals(pool: Pool, kinds: Kinds, only?: readonly string[]): Promise<Totals> {
  const withSteps = [...kinds.values()].flatMap((kind) => (kind.steps ? namesOf(kind) : []));
  const [totals, nextDue] = await Promise.all([
    readTotals(pool, withSteps, only),
    only ? undefined : readNextDue(pool),
  ]);
  return shownTotals(totals, nextDue, new Date());
}

export function shownTotals(totals: readonly Total[], nextDue: Date | undefined, now: Date): Totals {
  const sources = new Map<string, SourceTotals>();
  const needed = new Map<number, number>();
  const reasons = new Map<string, number>();
  for (const { source, state, attempt, reason, messages, amount } of totals) {
    if (state === 'deleted') continue;
    const known = sources.get(source) ?? nothingOf(source);
    known[state] += messages;
    known.revenue = addMoney(known.revenue, amount);
    sources.set(source, known);
    if (attempt !== null) needed.set(attempt, (needed.get(attempt) ?? 0) + messages);
    if (state === 'dead' && reason !== null) reasons.set(reason, (reasons.get(reason) ?? 0) + messages);
  }
  return {
    as_of: now.toISOString(),
    sources: [...sources.values()].sort((a, b) => (a.source < b.source ? -1 : 1)),
    waiting: {
      count: [...sources.values()].reduce((sum, { waiting }) => sum + waiting, 0),
      next_due_at: nextDue?.toISOString() ?? null,
    },
    attempts_needed: [...needed]
      .sort(([a], [b]) => a - b)
      .map(([attempt, messages]) => ({ attempt, messages, orders: messages })),
    dead_by_reason: [...reasons].sort(([a], [b]) => (a < b ? -1 : 1)).map(([reason, count]) => ({ reason, count })),
  };
}

export const nothingOf = (source: string): SourceTotals => ({
  source,
  stored: 0,
  revenue: '0.00',
  waiting: 0,
  dead: 0,
  discarded: 0,
});

const FEED_SOURCES = 20;
const OTHERS = 'others';
const STATES = ['stored', 'waiting', 'dead', 'discarded'] as const;

/** Keeps the largest sources for the feed and sums the rest as `others`, because messages can name any number of sources. */
export function feedTotals(totals: Totals): Totals {
  const messages = (one: SourceTotals) => STATES.reduce((sum, state) => sum + one[state], 0);
  const largest = [...totals.sources].sort((a, b) => messages(b) - messages(a)).slice(0, FEED_SOURCES);
  const isNamed = (one: SourceTotals) => one.source !== OTHERS && largest.includes(one);
  const others = totals.sources.filter((one) => !isNamed(one));
  const sum = nothingOf(OTHERS);
  for (const other of others) {
    for (const state of STATES) sum[state] += other[state];
    sum.revenue = addMoney(sum.revenue, other.revenue);
  }
  return { ...totals, sources: [...totals.sources.filter(isNamed), ...(others.length > 0 ? [sum] : [])] };
}

/** Adds two amounts that have up to two decimal places. Uses BigInt, because floating point would lose cents on large sums. */
export function addMoney(a: string, b: string): string {
  const cents = (amount: string) => {
    const [whole = '0', decimals = ''] = amount.split('.');
    return BigInt(whole + decimals.padEnd(2, '0'));
  };
  const sum = (cents(a) + cents(b)).toString().padStart(3, '0');
  return `${sum.slice(0, -2)}.${sum.slice(-2)}`;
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

/** Keeps the totals and the plugins' lists in the feed up to date. */
export async function feedTotalsTask(options: {
  url: string;
  /** The share of the budget for migrations. */
  share?: Share;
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
  const lists = (await webPartsOf(kinds)).flatMap((part) => part.feed?.(pool) ?? []);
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
    const totals = feedTotals(await watched(readShownTotals(pool, kinds)));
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
    warning: 'the destination database is unavailable, totals are stale; trying again',
    async runOnce() {
      const before = state;
      const began = performance.now();
      try {
        if (before !== 'up') {
          // Repeat the setup after an outage, because the database may have been replaced.
          await prepareDestination(url, kinds, logger, migrates, options.share);
          await options.prepare();
          wasNew = true;
        }
        await refresh();
      } catch (error) {
        state = 'failed';
        if (!isProgrammingError(error)) reportOutage();
        options.onState(explainFailure(error, 'the destination database is not ready: '));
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

// Draws conclusions about the letters that we have sent from the counts of a service's queue. Everything here is pure, and times are in
// milliseconds.
import { LONGEST_LAG, STATISTICS_LAG } from '../../rabbitmq/survey.ts';
import { advance, NO_PROGRESS, type Progress } from './watermark.ts';

/** Running totals of the messages that a queue has delivered for the first time, and of those that its service has finished. */
type Totals = Record<'delivered' | 'finished', number>;

/** The counts come from AMQP. The statistics have the time of their survey, and lack totals if the broker keeps none. */
export interface Observation {
  at: number;
  ready: number;
  consumers: number;
  statistics?: Statistics | undefined;
}

interface Statistics {
  at: number;
  isEmpty: boolean;
  totals?: Totals | undefined;
  reductions?: number | undefined;
  /** Whether each report of the queue has new `reductions`. That is so if the broker lists them, and our counts keep the queue busy. */
  showsEachReport: boolean;
}

export interface ServiceProgress {
  /** The queue's depth has fallen by `shrunk` in total, so it has delivered at least as many messages. */
  shrunk: number;
  byDepth: Progress;
  byTotals: Progress;
  /** The counts with which the statistics have not caught up yet. */
  recent: readonly Pick<Observation, 'at' | 'ready'>[];
  /** Set if the queue has become empty without a consumer, until the statistics show whether anything was delivered. */
  vanished?: { at: number; totals: Totals } | undefined;
  /** When its messages last vanished without a delivery, as in a purge. */
  purgedAt: number;
  /** When the queue last had neither ready nor unacknowledged messages. */
  idleAt: number;
  /** The service has finished a message since this time. */
  workedSince: number;
  /** The last surveys that had the queue's previous report, and the one before that. */
  supersededAt: readonly [previous: number, earlier: number];
  first?: Totals | undefined;
  last?: Observation;
}

export const UNOBSERVED: ServiceProgress = {
  shrunk: 0,
  byDepth: NO_PROGRESS,
  byTotals: NO_PROGRESS,
  recent: [],
  purgedAt: -Infinity,
  idleAt: -Infinity,
  workedSince: -Infinity,
  supersededAt: [-Infinity, -Infinity],
};

/** We assume that no broker collects its statistics so rarely that they are older than this. */
const OLDEST_STATISTICS = 300_000;

/**
 * A queue reports its depth on one timer, and the management API collects the report on another. An operator can set both to any interval.
 * So a new report may have waited for its collection, but the next one was made after that. It is newer than the last survey without either.
 */
function trackReports({ supersededAt, last }: ServiceProgress, { statistics }: Observation) {
  const earlier = last?.statistics;
  const isNew =
    earlier?.reductions !== undefined && (statistics?.reductions ?? earlier.reductions) !== earlier.reductions;
  return isNew ? ([earlier.at, supersededAt[0]] as const) : supersededAt;
}

/** Returns a time that the statistics are known to have reached. `lag` is what we assume if we cannot see the queue's reports. */
function dateOf({ statistics }: Observation, [, earlier]: ServiceProgress['supersededAt'], lag: number): number {
  if (!statistics) return -Infinity;
  return Math.max(earlier, statistics.at - (statistics.showsEachReport ? OLDEST_STATISTICS : lag));
}

function checkForPurge(
  before: ServiceProgress,
  now: Observation,
  statisticsAt: number,
): Pick<ServiceProgress, 'vanished' | 'purgedAt'> {
  const { last, purgedAt } = before;
  const totals = now.statistics?.totals;
  const earlier = last?.statistics?.totals;
  const isEmptied = last !== undefined && last.ready > 0 && now.ready === 0 && last.consumers === 0;
  const vanished = before.vanished ?? (isEmptied && earlier ? { at: now.at, totals: earlier } : undefined);
  // A queue that is declared again may be missing from one survey, and its totals then start again.
  if (vanished && !totals && now.at < vanished.at + LONGEST_LAG) return { vanished, purgedAt };
  if (vanished && totals && totals.delivered < vanished.totals.delivered && totals.finished <= vanished.totals.finished)
    return { vanished: undefined, purgedAt: vanished.at };
  // A program that polls the queue only shows in the totals.
  if (
    !vanished ||
    !totals ||
    totals.delivered !== vanished.totals.delivered ||
    totals.finished !== vanished.totals.finished
  )
    return { vanished: undefined, purgedAt };
  return statisticsAt > vanished.at ? { vanished: undefined, purgedAt: vanished.at } : { vanished, purgedAt };
}

/** The statistics of an empty queue may be older than a delivery. Without a date, they also have to show deliveries that are all finished. */
function idleTimeOf(
  now: Observation,
  first: Totals | undefined,
  supersededAt: ServiceProgress['supersededAt'],
): number {
  if (now.ready > 0 || !now.statistics?.isEmpty) return -Infinity;
  const { totals } = now.statistics;
  const grown = (name: keyof Totals) => (totals && first ? totals[name] - first[name] : 0);
  const isConfirmed = grown('delivered') > 0 && grown('finished') >= grown('delivered');
  return dateOf(now, supersededAt, isConfirmed ? LONGEST_LAG : OLDEST_STATISTICS);
}

export function observe(before: ServiceProgress, now: Observation): ServiceProgress {
  const { at, ready, statistics } = now;
  const [totals, earlier] = [statistics?.totals, before.last?.statistics];
  const supersededAt = trackReports(before, now);
  const statisticsAt = dateOf(now, supersededAt, LONGEST_LAG);
  const purge = checkForPurge(before, now, statisticsAt);
  // Redeliveries also lower the depth, so we rely on that only if there are no totals.
  const shrunk = before.shrunk + (totals ? 0 : Math.max(0, (before.last?.ready ?? 0) - ready));
  const byDepth = purge.vanished ? before.byDepth : advance(before.byDepth, { at, waiting: ready, gone: shrunk });
  // A count needs a total that includes all deliveries before it. Otherwise, those would later count for its backlog.
  const counts = totals && !purge.vanished ? [...before.recent, { at, ready }] : [];
  const covered = counts.findLastIndex((count) => count.at <= statisticsAt);
  const count = counts[covered];
  const hasWorked = totals && earlier?.totals && totals.finished > earlier.totals.finished;
  return {
    ...purge,
    supersededAt,
    shrunk,
    byDepth,
    byTotals:
      count && totals
        ? advance(before.byTotals, { at: count.at, waiting: count.ready, gone: totals.delivered })
        : before.byTotals,
    recent: counts.slice(covered + 1),
    first: before.first ?? totals,
    idleAt: Math.max(before.idleAt, idleTimeOf(now, before.first, supersededAt)),
    workedSince: hasWorked ? earlier.at - STATISTICS_LAG : before.workedSince,
    last: now,
  };
}

/** The queue has delivered all letters that we had sent by this time. */
export const deliveredUntil = ({ byDepth, byTotals }: ServiceProgress): number =>
  Math.max(byDepth.watermark, byTotals.watermark);

const LONGER = 12;
const SHORTEST_WATCH = 500;

/** How long a canary waits for a service that we never see idle. */
export const longerWaitFor = (watch: number): number => LONGER * Math.max(watch, SHORTEST_WATCH);

/**
 * The service has finished with the canaries that were delivered by this time. Only an idle queue proves that. Otherwise, we assume it
 * after the longer wait, unless the statistics show that the service finishes nothing.
 */
export function finishedUntil({ idleAt, workedSince, last }: ServiceProgress, watch: number): number {
  const assumed = (last?.at ?? -Infinity) - longerWaitFor(watch);
  return Math.max(idleAt, last?.statistics?.totals ? Math.min(assumed, workedSince) : assumed);
}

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
  statistics?: { at: number; isEmpty: boolean; totals?: Totals | undefined } | undefined;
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
};

function checkForPurge(before: ServiceProgress, now: Observation): Pick<ServiceProgress, 'vanished' | 'purgedAt'> {
  const { last, purgedAt } = before;
  const { totals, at: statisticsAt = -Infinity } = now.statistics ?? {};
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
  return statisticsAt - LONGEST_LAG > vanished.at
    ? { vanished: undefined, purgedAt: vanished.at }
    : { vanished, purgedAt };
}

/** The statistics of an empty queue may be older than a delivery. We only trust them early if the totals show that the service has since finished all that it has received. */
function idleTimeOf({ ready, statistics }: Observation, first: Totals | undefined): number {
  if (ready > 0 || !statistics?.isEmpty) return -Infinity;
  const { at, totals } = statistics;
  const grown = (name: keyof Totals) => (totals && first ? totals[name] - first[name] : 0);
  const isConfirmed = grown('delivered') > 0 && grown('finished') >= grown('delivered');
  return at - (isConfirmed ? STATISTICS_LAG : LONGEST_LAG);
}

export function observe(before: ServiceProgress, now: Observation): ServiceProgress {
  const { at, ready, statistics } = now;
  const [totals, earlier] = [statistics?.totals, before.last?.statistics];
  const purge = checkForPurge(before, now);
  // Redeliveries also lower the depth, so we rely on that only if there are no totals.
  const shrunk = before.shrunk + (totals ? 0 : Math.max(0, (before.last?.ready ?? 0) - ready));
  const byDepth = purge.vanished ? before.byDepth : advance(before.byDepth, { at, waiting: ready, gone: shrunk });
  // A count needs a total that includes all deliveries before it. Otherwise, those would later count for its backlog.
  const counts = totals && !purge.vanished ? [...before.recent, { at, ready }] : [];
  const covered = counts.findLastIndex((count) => count.at <= Number(statistics?.at) - LONGEST_LAG);
  const count = counts[covered];
  const hasWorked = totals && earlier?.totals && totals.finished > earlier.totals.finished;
  return {
    ...purge,
    shrunk,
    byDepth,
    byTotals:
      count && totals
        ? advance(before.byTotals, { at: count.at, waiting: count.ready, gone: totals.delivered })
        : before.byTotals,
    recent: counts.slice(covered + 1),
    first: before.first ?? totals,
    idleAt: Math.max(before.idleAt, idleTimeOf(now, before.first)),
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

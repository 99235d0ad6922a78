// Draws conclusions about the letters that we have sent from the counts of a service's queue. Everything here is pure, and times are in
// milliseconds.
import { advance, NO_PROGRESS, type Progress } from './watermark.ts';

/** `ready` comes from AMQP. The statistics lag, so they have their own time. Their totals are undefined if the broker keeps none. */
export interface Observation {
  at: number;
  ready: number;
  statistics?:
    { at: number; isEmpty: boolean; totals?: { delivered: number; finished: number } | undefined } | undefined;
}

export interface ServiceProgress {
  /** The queue's depth has fallen by `shrunk` in total, so it has delivered at least as many messages. */
  shrunk: number;
  byDepth: Progress;
  byTotals: Progress;
  /** When the queue last had neither ready nor unacknowledged messages. */
  idleAt: number;
  /** The service has finished a message since this time. */
  workedSince: number;
  last?: Observation;
}

export const UNOBSERVED: ServiceProgress = {
  shrunk: 0,
  byDepth: NO_PROGRESS,
  byTotals: NO_PROGRESS,
  idleAt: -Infinity,
  workedSince: -Infinity,
};

export function observe(before: ServiceProgress, now: Observation): ServiceProgress {
  const { at, ready, statistics } = now;
  const [totals, earlier] = [statistics?.totals, before.last?.statistics];
  const shrunk = before.shrunk + Math.max(0, (before.last?.ready ?? 0) - ready);
  const hasWorked = totals && earlier?.totals && totals.finished > earlier.totals.finished;
  return {
    shrunk,
    byDepth: advance(before.byDepth, { at, waiting: ready, gone: shrunk }),
    byTotals: totals ? advance(before.byTotals, { at, waiting: ready, gone: totals.delivered }) : before.byTotals,
    idleAt: ready === 0 && statistics?.isEmpty ? statistics.at : before.idleAt,
    workedSince: hasWorked ? earlier.at : before.workedSince,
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

// Decides which sends may have died without our knowledge. Everything here is pure, and times are in milliseconds.
//
// We miss a death if the dead-letter queue does not receive it, or loses it before we have read it. RabbitMQ dead-letters without a
// confirmation, so a crash can lose any death that we have not read yet, even a persistent one.
import { waysOutOf } from '../../rabbitmq/dead-lettering.ts';
import { isReplicated } from '../../rabbitmq/leaders.ts';
import { deadLetterRouteOf } from '../../rabbitmq/routing.ts';
import type { Survey } from '../../rabbitmq/survey.ts';
import type { Exposure, OpenWatch } from '../store/watches.ts';
import { LONGEST_GAP } from './presence.ts';

/** Describes a time in which no consumer has seen a dead-letter queue. */
export interface Gap {
  /** The gap began at `from`. We have counted the queue without a break from `until` to `now`. */
  from: number;
  until: number;
  now: number;
  /** How long the nodes of the cluster have been running at `now`. */
  uptimes: ReadonlyMap<string, number>;
  /** Whether we have tried to reach the queue, and failed. */
  hasFailed: boolean;
  /** Whether the broker has announced a shutdown at the start of the gap, and was unreachable until its end. */
  wasShutDown: boolean;
  /** A node needs longer than this to restart. */
  shortestOutage: number;
}

/** The nodes that have a replica of a queue. The list is empty if we don't know them. */
export interface Placement {
  nodes?: readonly string[] | undefined;
  isTransient?: boolean | undefined;
}

const isOnSameNode = ({ nodes = [] }: Placement, { nodes: others = [] }: Placement) =>
  nodes.length === 1 && others.length === 1 && nodes[0] === others[0];

/** Returns the time since which the dead-letter queue must have received every rejection of the service. */
export function upSince(gap: Gap, deadLetterQueue: Placement, service: Placement): number {
  const { until, now, uptimes, hasFailed, shortestOutage } = gap;
  const { nodes = [] } = deadLetterQueue;
  const known = nodes.flatMap((node) => uptimes.get(node) ?? []);
  // A replica that is still down does not say when it stopped, but the queue has been working without it.
  if (isReplicated(deadLetterQueue) && known.includes(0)) return until - shortestOutage;
  // Any node of a replicated queue may have been its leader, and the queue misses deaths until it has elected another.
  if (known.length > 0 && known.length === nodes.length) return Math.min(now - Math.min(...known), until);
  // A service cannot reject anything while the only node of its own queue is down.
  return !hasFailed && isOnSameNode(deadLetterQueue, service) ? -Infinity : until - shortestOutage;
}

/** In a cluster, the node that has announced its shutdown may not be the one that has the queues. */
const isOrderlyRestart = ({ wasShutDown, uptimes }: Gap, deadLetterQueue: Placement, service: Placement) =>
  wasShutDown && uptimes.size <= 1 && isOnSameNode(deadLetterQueue, service);

/** Finds the sends to a service whose deaths an outage in the gap may have lost. */
export function exposedToOutage(gap: Gap, deadLetterQueue: Placement, service: Placement): Exposure | undefined {
  // A single broker first disconnects the service, and then saves the persistent messages of its durable queues.
  if (isOrderlyRestart(gap, deadLetterQueue, service)) {
    const areDurable = !deadLetterQueue.isTransient && !service.isTransient;
    return { sends: areDurable ? 'transient' : 'all', startedBefore: gap.until };
  }
  const since = upSince(gap, deadLetterQueue, service);
  return gap.until - gap.from > LONGEST_GAP && since > gap.from ? { sends: 'all', startedBefore: since } : undefined;
}

/** RabbitMQ keeps its running totals in memory, on the node of each connection. After a restart, lower totals don't show a deletion. */
export const hasResetTotals = ({ from, now, uptimes, wasShutDown }: Gap): boolean =>
  wasShutDown || [...uptimes.values()].some((uptime) => uptime > 0 && now - uptime > from);

type Totals = Record<'delivered' | 'fetched', number>;

/** Compares RabbitMQ's totals for a dead-letter queue before and after a gap. If we only poll it, each delivery to a consumer is another program's. */
export function changeInGap(before: Totals, after: Totals, onlyPolls: boolean): 'missing' | 'shared' | undefined {
  if (after.delivered < before.delivered || after.fetched < before.fetched) return 'missing';
  return onlyPolls && after.delivered > before.delivered ? 'shared' : undefined;
}

/**
 * Whether a letter that has left this queue has either succeeded or reached the dead-letter queue. That is not so if it may be waiting in a
 * delay queue or a delayed exchange, from which it would return for another attempt.
 */
export function failsDirectly(survey: Survey, name: string, deadLetterQueue: string): boolean {
  const queue = survey.queues.get(name);
  const ways = queue ? waysOutOf(survey, queue) : [];
  if (ways.length === 0 || ways.some(({ route }) => route === 'unknown' || !route.includes(deadLetterQueue)))
    return false;
  const sources = ['', ...(queue?.bindings ?? []).map(({ source }) => source)];
  for (const other of survey.queues.values()) {
    const route = deadLetterRouteOf(survey, other, {});
    // The route is unknown if it depends on the routing key of each message.
    if (route === 'unknown' ? sources.includes(other.deadLettering?.exchange ?? '') : route.includes(name))
      return false;
  }
  return ![...survey.exchanges.values()].some(({ type }) => type === 'x-delayed-message');
}

/** The fate of a letter is unknown if we have found no evidence for this long after its `watch` time. */
const LONGEST_WATCH = 24 * 3_600_000;
/** A consumer that starts after a long break gets this long to look for evidence. */
export const FAIR_CHANCE = 180_000;

/** Returns the time at which the oldest send of a watch is overdue. `duration` is the kind's `watch`. */
export function overdueAt({ queued, delivered, watching }: OpenWatch, duration: number): number {
  const oldest = Math.min(queued?.time ?? Infinity, delivered?.time ?? Infinity) + duration;
  return Math.min(oldest, watching?.time ?? Infinity) + LONGEST_WATCH;
}

/** Returns the earliest time at which a consumer that begins to follow a watch at `now` may give up on its sends. */
export const patientUntil = (watch: OpenWatch, duration: number, now: number): number =>
  overdueAt(watch, duration) < now + FAIR_CHANCE ? now + FAIR_CHANCE : now;

export const overdueSends = (duration: number, now: number): Exposure => ({
  sends: 'all',
  startedBefore: now - LONGEST_WATCH - duration,
  watchEndsBefore: now - LONGEST_WATCH,
});

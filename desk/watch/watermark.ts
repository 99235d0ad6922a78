// A watermark is the time up to which a queue has handed out all its messages. A queue that is never empty has one, too: it passes a time
// once as many messages have left as the queue held then. Everything here is pure, and times are in milliseconds.

/** The watermark passes `at` when the running total of the messages that have left reaches `needs`. */
export interface Checkpoint {
  at: number;
  needs: number;
}

export interface Progress {
  watermark: number;
  checkpoints: readonly Checkpoint[];
}

export const NO_PROGRESS: Progress = { watermark: -Infinity, checkpoints: [] };

/** A long backlog gets no further checkpoints until it passes one, so its watermark moves in larger steps. */
const MAX_CHECKPOINTS = 1_000;

/** `waiting` messages were in the queue at the time `at`, and `gone` is a running total of those that had left by then. */
export function advance(before: Progress, { at, waiting, gone }: Record<'at' | 'waiting' | 'gone', number>): Progress {
  const checkpoints = [...before.checkpoints.slice(0, MAX_CHECKPOINTS), { at, needs: gone + waiting }];
  const passed = checkpoints.findLastIndex(({ needs }) => needs <= gone);
  return {
    watermark: Math.max(before.watermark, checkpoints[passed]?.at ?? -Infinity),
    checkpoints: checkpoints.slice(passed + 1),
  };
}

/** A watermark of one reader, and the time by which all messages before it had been delivered, perhaps to other readers. */
export interface Candidate {
  watermark: number;
  reachedAt: number;
}

/** Returns the latest candidate that the other readers have caught up with, and those that still have to wait for them. */
export function confirm(candidates: readonly Candidate[], othersStoredUntil: number) {
  const last = candidates.findLastIndex(({ reachedAt }) => reachedAt <= othersStoredUntil);
  return { watermark: candidates[last]?.watermark ?? -Infinity, candidates: candidates.slice(last + 1) };
}

/** Describes a time in which no consumer has seen a dead-letter queue. */
export interface Gap {
  /** When the gap ended. */
  at: number;
  /** The nodes that have a replica of the queue, and how long the nodes of the cluster have been running. */
  nodes: readonly string[];
  uptimes: ReadonlyMap<string, number>;
  /** The nodes of the queues to which we have sent letters. */
  serviceNodes: readonly (readonly string[])[];
  /** Whether we have tried to reach the queue, and failed. */
  hasFailed: boolean;
  /** A node needs longer than this to restart. */
  shortestOutage: number;
}

/** Returns the time since which the dead-letter queue must have received every rejection. */
export function upSince({ at, nodes, uptimes, serviceNodes, hasFailed, shortestOutage }: Gap): number {
  const known = nodes.flatMap((node) => uptimes.get(node) ?? []).sort((a, b) => b - a);
  // A replicated queue works while most of its nodes do.
  const majority = known[Math.floor(nodes.length / 2)];
  if (majority !== undefined && known.length === nodes.length) return at - majority;
  // A node reports no uptime for some seconds after its start, but the other nodes can be a majority without it.
  if (majority !== undefined) return at - Math.max(majority, shortestOutage);
  // A service cannot reject anything while the only node of its own queue is down.
  const isSameNode = (others: readonly string[]) => others.length === 1 && others[0] === nodes[0];
  return !hasFailed && nodes.length === 1 && serviceNodes.every(isSameNode) ? -Infinity : at - shortestOutage;
}

type Totals = Record<'delivered' | 'fetched', number>;

/** Compares RabbitMQ's totals for a dead-letter queue before and after a gap. If we only poll it, each delivery to a consumer is another program's. */
export function changeInGap(before: Totals, after: Totals, onlyPolls: boolean): 'missing' | 'shared' | undefined {
  if (after.delivered < before.delivered || after.fetched < before.fetched) return 'missing';
  return onlyPolls && after.delivered > before.delivered ? 'shared' : undefined;
}

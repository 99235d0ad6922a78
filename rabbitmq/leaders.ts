// Finds the quorum queues whose leader has moved between two surveys. RabbitMQ drops what is dead-lettered to a queue during its election,
// which is usually over before a count can notice it.

/** The leader has moved between these two values of `performance.now()`. */
export type LeaderChange = Record<'after' | 'before', number>;

export interface Replicas {
  /** The nodes that have a replica of the queue. Empty if the broker does not say. */
  nodes?: string[];
  /** The node that leads a quorum queue. It can be undefined during an election. */
  leader?: string | undefined;
  /** The last one that we have seen. */
  leaderChange?: LeaderChange | undefined;
}

type Queues = ReadonlyMap<string, Replicas>;

export const isReplicated = (queue: Replicas | undefined): boolean => Number(queue?.nodes?.length) > 1;

/** Sets `leaderChange` in the queues of a new survey. `period` lasts from the start of the previous survey to the end of this one. */
export function noteLeaderChanges(queues: Queues, previous: Queues, period: LeaderChange): void {
  for (const [name, queue] of queues) {
    const earlier = previous.get(name);
    if (earlier && isReplicated(earlier))
      queue.leaderChange = queue.leader === earlier.leader ? earlier.leaderChange : period;
  }
}

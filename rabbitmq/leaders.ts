// Finds the quorum queues whose leader has moved between two surveys. RabbitMQ drops what is dead-lettered to a queue during its election,
// which is usually over before a count can notice it.

/** The leader has moved between these two values of `performance.now()`. */
export type LeaderChange = Record<'after' | 'before', number>;

export interface Replicas {
  /** The nodes that have a replica of the queue. Empty if the broker does not say. */
  nodes?: readonly string[] | undefined;
  /** The node that leads a quorum queue. It can be undefined during an election. */
  leader?: string | undefined;
  /** The latest change of leader that our surveys have shown. */
  leaderChange?: LeaderChange | undefined;
}

type Queues = ReadonlyMap<string, Replicas>;

export const isReplicated = (queue: Replicas | undefined): boolean => Number(queue?.nodes?.length) > 1;

/**
 * Compares the leaders in a new survey with those in the previous one. A queue with another leader gets `period` as its `leaderChange`, and
 * the others keep their earlier change. `period` must cover both surveys.
 */
export function noteLeaderChanges(queues: Queues, previous: Queues, period: LeaderChange): void {
  for (const [name, queue] of queues) {
    const earlier = previous.get(name);
    if (earlier && isReplicated(earlier))
      queue.leaderChange = queue.leader === earlier.leader ? earlier.leaderChange : period;
  }
}

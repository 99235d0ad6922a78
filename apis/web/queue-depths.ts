import { readLanes } from '../../db/destination/lanes.ts';
import type { Pool } from '../../db/pool.ts';
import { type BrokerConnection, BrokerUnavailableError } from '../../rabbitmq/connection.ts';
import type { BrokerSettings } from '../../rabbitmq/declare.ts';
import { readInFlight, readQueue, readQueueDepth } from '../../rabbitmq/management.ts';
import {
  intakeQueue,
  laneQueue,
  type Name,
  PRIMARY_QUEUE,
  quarantineQueue,
  realName,
} from '../../rabbitmq/topology.ts';
import { inTime } from '../../runtime/abort.ts';
import { responseTimeout } from '../../runtime/response-timeout.ts';

/** Server response timeout, in milliseconds. */
const TIMEOUT = 3_000;

/**
 * Reads queue depths using the management API and the connection opened by `listenToAttempts`. All methods except `readQueue` resolve with
 * undefined if the broker or the API does not respond.
 */
export function createQueueDepths(rabbitmq: BrokerSettings, pool: Pool) {
  let connection: BrokerConnection | undefined;
  /** The queues that consumers read. Before the first consumer has started, there is only `primary_queue`. */
  let consumed = [PRIMARY_QUEUE];
  const findConsumed = async (): Promise<Name[]> => {
    // If the destination is down, fall back to the last known queues.
    const lanes = await inTime(readLanes(pool), responseTimeout(TIMEOUT)).catch(() => undefined);
    if (lanes && lanes.length > 0)
      consumed = lanes.flatMap(({ name, hasIntake }) => [
        ...(hasIntake ? [intakeQueue(name)] : []),
        laneQueue(name),
        quarantineQueue(name),
      ]);
    return consumed;
  };
  const readyIn = async (queue: Name) =>
    connection && inTime(readQueueDepth(connection, queue), responseTimeout(TIMEOUT));
  const inFlightOf = (queue: Name) => readInFlight(rabbitmq.replication.management, realName(rabbitmq, queue));
  return {
    onConnection: (current: BrokerConnection | undefined): void => {
      connection = current;
    },
    /** Counts a queue's ready messages. */
    readyIn,
    /** Returns a queue's state. Unlike the other methods, this rejects if the broker does not respond. */
    async readQueue(queue: Name) {
      const state = connection && (await inTime(readQueue(connection, queue), responseTimeout(TIMEOUT)));
      if (!state) throw new BrokerUnavailableError('the broker does not respond');
      return state;
    },
    /** Counts a queue's unacknowledged messages. */
    inFlightOf,
    /** Counts ready messages across all lane, intake and quarantine queues. */
    readReady: async () => sumOfDepths(await findConsumed(), readyIn),
    /** Counts unacknowledged messages across all lane, intake and quarantine queues. */
    readInFlight: async () => sumOfDepths(await findConsumed(), inFlightOf),
  };
}
export type QueueDepths = ReturnType<typeof createQueueDepths>;

/** Resolves with undefined if the depth of any queue is unknown. */
export async function sumOfDepths(queues: readonly Name[], read: (queue: Name) => Promise<number | undefined>) {
  const depths = await Promise.all(queues.map(read));
  return depths.reduce((sum, depth) => (sum === undefined || depth === undefined ? undefined : sum + depth), 0);
}

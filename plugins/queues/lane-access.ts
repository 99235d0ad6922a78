import type { PartContext } from '../../consumer/plugin.ts';
import { readPausedLanes } from '../../db/destination/lanes.ts';
import { notifyLanes } from '../../db/destination/scheduler/poll.ts';
import type { AttemptRecord } from '../../messages/attempt-record.ts';
import { hasBroker } from '../../messages/message-kind.ts';
import { recordInQueue } from '../../rabbitmq/attempt-records.ts';
import { openConnection } from '../../rabbitmq/connection.ts';
import { readQueue } from '../../rabbitmq/management.ts';
import { createPublisher, type Publish } from '../../rabbitmq/publisher.ts';
import { reconnecting } from '../../rabbitmq/reconnect.ts';
import { ticketsNow } from '../../rabbitmq/tickets.ts';
import { laneQueue } from '../../rabbitmq/topology.ts';
import { shareReading } from '../../runtime/abort.ts';

/** A lane counts as full once this many deliveries wait in its queue. Each can be a ticket for up to 200 messages. */
const MAX_WAITING = 30;
/** How long to cache the lane check, in milliseconds. */
export const CHECK_INTERVAL = 50;

/** `closed` means that the lane is paused, or that the consumer is waiting for a server. */
export type Room = 'open' | 'full' | 'closed';

export interface LaneAccess {
  /** Rejects if the destination or our broker is unavailable. */
  room: () => Promise<Room>;
  /** Tells the lane that these messages are due. */
  announce: (ids: readonly string[]) => Promise<void>;
  record: (records: readonly AttemptRecord[]) => Promise<void>;
  close: () => Promise<void>;
}

/** Gives a queue reader access to its kind's lane. */
export function openLaneAccess(lane: string, name: string, context: PartContext): LaneAccess {
  const { kinds, pool, isConsuming } = context;
  const access = hasBroker(kinds) ? throughBroker(lane, name, context) : throughDestination(lane, context);
  const check = async (): Promise<Room> =>
    !isConsuming() || (await readPausedLanes(pool)).has(lane) ? 'closed' : access.room();
  return { ...access, room: shareReading(check, () => CHECK_INTERVAL) };
}

/** Only dead letters are read without a broker of our own. They wait in the destination, where the flood limit bounds them. */
const throughDestination = (lane: string, { pool, writeRecords }: PartContext): LaneAccess => ({
  room: () => Promise.resolve('open'),
  announce: async (ids) => (ids.length > 0 ? notifyLanes(pool, [lane]) : undefined),
  record: writeRecords,
  close: () => Promise.resolve(),
});

/** Connects to our broker lazily. */
function throughBroker(lane: string, name: string, { configuration, cutOff }: PartContext): LaneAccess {
  const { rabbitmq, outageHold, attemptLogTtl } = configuration;
  const broker = reconnecting(async () => {
    const connection = await openConnection(rabbitmq.url, { ...rabbitmq, name });
    const publisher = await createPublisher(connection).catch(async (error: unknown) => {
      await connection.close();
      throw error;
    });
    return { connection, publisher };
  });

  const publish: Publish = async (publications) => {
    if (publications.length > 0)
      await broker.use(({ publisher }) => publisher.publishAll(publications, outageHold, cutOff));
  };

  return {
    async room() {
      const { ready } = await broker.use(({ connection }) => readQueue(connection, laneQueue(lane)));
      return ready < MAX_WAITING ? 'open' : 'full';
    },
    announce: (ids) => publish(ticketsNow(ids.map((id) => ({ id, cycle: 0, attempt: 0, lane })))),
    record: recordInQueue(publish, attemptLogTtl),
    close: broker.close,
  };
}

import type { PartContext } from '../../consumer/plugin.ts';
import { readPausedLanes } from '../../db/destination/lanes.ts';
import { openConnection } from '../../rabbitmq/connection.ts';
import { CHECK_INTERVAL, type Room } from '../../rabbitmq/foreign/named-reader.ts';
import { readQueue } from '../../rabbitmq/management.ts';
import { createPublisher } from '../../rabbitmq/publisher.ts';
import { reconnecting } from '../../rabbitmq/reconnect.ts';
import { ticketsNow } from '../../rabbitmq/tickets.ts';
import { laneQueue } from '../../rabbitmq/topology.ts';
import { shareReading } from '../../runtime/abort.ts';

/** A lane counts as full once this many deliveries wait in its queue. Each can be a ticket for up to 200 messages. */
const MAX_WAITING = 30;

export interface LaneAccess {
  /** Rejects if the destination or our broker is unavailable. */
  room: () => Promise<Room>;
  /** Tells the lane that these messages are due. */
  announce: (ids: readonly string[]) => Promise<void>;
  close: () => Promise<void>;
}

/** Gives a queue reader access to its kind's lane. Connects to our broker lazily. */
export function openLaneAccess(lane: string, name: string, context: PartContext): LaneAccess {
  const { configuration, pool, isConsuming, cutOff } = context;
  const { rabbitmq, outageHold } = configuration;
  const broker = reconnecting(async () => {
    const connection = await openConnection(rabbitmq.url, { ...rabbitmq, name });
    const publisher = await createPublisher(connection).catch(async (error: unknown) => {
      await connection.close();
      throw error;
    });
    return { connection, publisher };
  });

  async function room(): Promise<Room> {
    if (!isConsuming() || (await readPausedLanes(pool)).has(lane)) return 'closed';
    const { ready } = await broker.use(({ connection }) => readQueue(connection, laneQueue(lane)));
    return ready < MAX_WAITING ? 'open' : 'full';
  }

  return {
    room: shareReading(room, () => CHECK_INTERVAL),
    async announce(ids) {
      const tickets = ticketsNow(ids.map((id) => ({ id, cycle: 0, attempt: 0, lane })));
      if (tickets.length > 0) await broker.use(({ publisher }) => publisher.publishAll(tickets, outageHold, cutOff));
    },
    close: broker.close,
  };
}

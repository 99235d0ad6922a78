import type { PartContext } from '../../consumer/plugin.ts';
import { readPausedLanes } from '../../db/destination/lanes.ts';
import { openConnection } from '../../rabbitmq/connection.ts';
import { readQueue } from '../../rabbitmq/management.ts';
import { createPublisher, type Publish } from '../../rabbitmq/publisher.ts';
import { reconnecting } from '../../rabbitmq/reconnect.ts';
import { laneQueue } from '../../rabbitmq/topology.ts';
import { shareReading } from '../../runtime/abort.ts';

/** A lane counts as full once this many deliveries wait in its queue. Each can be a ticket for up to 200 messages. */
const MAX_WAITING = 30;
/** How long to cache the lane check, in milliseconds. */
export const CHECK_INTERVAL = 50;

/** `closed` means that the lane is paused, or that the consumer is waiting for a server. */
export type Room = 'open' | 'full' | 'closed';

/** Gives a queue reader access to its kind's lane. Connects to our broker lazily. */
export function openLaneAccess(lane: string, name: string, { configuration, pool, isConsuming, cutOff }: PartContext) {
  const { rabbitmq, outageHold } = configuration;
  const broker = reconnecting(async () => {
    const connection = await openConnection(rabbitmq.url, { ...rabbitmq, name });
    const publisher = await createPublisher(connection).catch(async (error: unknown) => {
      await connection.close();
      throw error;
    });
    return { connection, publisher };
  });

  const check = async (): Promise<Room> => {
    if (!isConsuming() || (await readPausedLanes(pool)).has(lane)) return 'closed';
    const { ready } = await broker.use(({ connection }) => readQueue(connection, laneQueue(lane)));
    return ready < MAX_WAITING ? 'open' : 'full';
  };

  const publish: Publish = async (publications) => {
    if (publications.length > 0)
      await broker.use(({ publisher }) => publisher.publishAll(publications, outageHold, cutOff));
  };

  return {
    /** Rejects if the destination or our broker is unavailable. */
    room: shareReading(check, () => CHECK_INTERVAL),
    publish,
    close: broker.close,
  };
}

// The periodic work beside a connection that reads dead-letter queues. It never delays the reader, and its failures don't stop it.
import type { Pool } from '../../db/pool.ts';
import { type BrokerConnection, replyCodeOf } from '../../rabbitmq/connection.ts';
import { inTime } from '../../runtime/abort.ts';
import type { Logger } from '../../runtime/logger.ts';
import { createTasks } from '../../runtime/tasks.ts';
import { createProgressKeeper, type MarkingPlace, type ProgressKeeper } from './progress.ts';
import { createReceipts, type Receipts } from './receipts.ts';

/** How often to check for work, and how long closing waits for the servers, in milliseconds. */
const INTERVAL = 250;
const CLOSE_TIMEOUT = 2_000;

export interface Books {
  receipts: Receipts;
  progress: ProgressKeeper;
  /** Call this before closing the connection. Never rejects. */
  close(): Promise<void>;
}

interface Surroundings {
  pool: Pool;
  logger: Logger;
  /** Returns undefined until we know that the connection leads to the virtual host of our letters. */
  placeOf: (connection: BrokerConnection) => Omit<MarkingPlace, 'connection'> | undefined;
  /** Returns true once after this process has sent letters. */
  hasSent?: () => boolean;
}

/** Returns a function that opens the books for each new connection of one reader. */
export function createBookkeeping({ pool, logger, placeOf, hasSent }: Surroundings) {
  const progress = createProgressKeeper(pool, logger);
  let hasUnrecordedSends = false;

  return (connection: BrokerConnection): Books => {
    const receipts = createReceipts(pool, connection);
    let mayMark = true;

    async function keepProgress(isLast: boolean): Promise<void> {
      const place = placeOf(connection);
      if (!place) return;
      try {
        await progress.compare({ ...place, connection, marker: mayMark ? place.marker : null }, isLast);
      } catch (error) {
        if (replyCodeOf(error) !== 403) throw error;
        // Each refusal leaves an error in the broker's log.
        mayMark = false;
        logger.warn(
          `give our RabbitMQ user all permissions on ${place.marker ?? ''}, so that we notice a restored database`,
        );
      }
    }

    async function recordSends(): Promise<void> {
      hasUnrecordedSends ||= hasSent?.() === true;
      if (!hasUnrecordedSends) return;
      await progress.advance([]);
      hasUnrecordedSends = false;
    }

    const tasks = createTasks(logger);
    const pace = { interval: INTERVAL, maxBackoff: 8 * INTERVAL };
    tasks.start(
      { ...pace, name: 'receipts of letters', runOnce: () => receipts.prune() },
      { ...pace, name: 'checkpoints of sends', runOnce: recordSends },
      { ...pace, name: 'marks of progress', runOnce: () => keepProgress(false) },
    );

    async function finish(): Promise<void> {
      await tasks.stop();
      await Promise.allSettled([receipts.prune(0), recordSends().finally(() => keepProgress(true))]);
    }
    return { receipts, progress, close: () => inTime(finish(), CLOSE_TIMEOUT) };
  };
}

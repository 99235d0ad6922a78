// Ensures that an ordered kind's queue has a single reader. We cannot add `x-single-active-consumer` to an existing queue, and quorum
// queues ignore the exclusive consumer flag, so our consumers elect a reader through the destination.
import { randomUUID } from 'node:crypto';
import { claimQueue, releaseQueue } from '../../db/destination/queue-readers.ts';
import type { Pool } from '../../db/pool.ts';
import { escapeUnicode } from '../../messages/failure.ts';
import type { BrokerConnection } from '../../rabbitmq/connection.ts';
import { readQueue } from '../../rabbitmq/management.ts';
import { inTime } from '../../runtime/abort.ts';
import { NO_COUNTS, readCounts, unlessRefused } from '../../rabbitmq/foreign/inspect.ts';
import type { ForeignQueue } from '../../rabbitmq/foreign/queue.ts';

/** How long a reader's claim on the queue lasts, in ms. Renewed after `RENEWED_AFTER`. Shutdown waits up to `RELEASE_TIMEOUT` to release it. */
const CLAIM_TIME = 10_000;
const RENEWED_AFTER = 2_000;
const RELEASE_TIMEOUT = 1_000;
/** The grace period before reporting another consumer on the queue, in milliseconds. The previous reader may still be disconnecting. */
const TIME_TO_LEAVE = 10_000;

const CROWDED =
  'it has another consumer, and an ordered kind needs the queue for itself. If that belongs to another program, stop it, or get a copy of ' +
  'each message with from: { exchange, routingKey }';

export function createSoleReader({ name, source }: ForeignQueue, pool: Pool) {
  const self = { source: escapeUnicode(source), reader: randomUUID() };
  let claimedAt: number | undefined;
  let crowdedSince: number | undefined;

  async function claim(): Promise<boolean> {
    const now = performance.now();
    claimedAt = (await claimQueue(pool, self, CLAIM_TIME)) ? now : undefined;
    return claimedAt !== undefined;
  }

  async function countConsumers(connection: BrokerConnection, read = readQueue): Promise<number> {
    const state = await read(connection, name).catch(unlessRefused);
    if (state === 'refused') throw new Error(NO_COUNTS);
    return state.consumers;
  }

  return {
    /**
     * Resolves with true if this process may subscribe now. The queue must have no consumers, which guarantees that the previous reader's
     * deliveries were requeued. Rejects if another consumer outlasts the grace period or a server is unavailable.
     */
    async mayBegin(connection: BrokerConnection): Promise<boolean> {
      const isCrowded = (await claim()) && (await countConsumers(connection, readCounts)) > 0;
      crowdedSince = isCrowded ? (crowdedSince ?? performance.now()) : undefined;
      if (crowdedSince !== undefined && performance.now() - crowdedSince > TIME_TO_LEAVE) throw new Error(CROWDED);
      // The claim may have expired if the broker was slow to respond.
      return !isCrowded && claimedAt !== undefined && performance.now() - claimedAt < RENEWED_AFTER;
    },
    /** Renews the claim. Resolves with false if the claim was lost or the queue has a second consumer. Rejects if a server is unavailable. */
    async mayContinue(connection: BrokerConnection, polls: boolean): Promise<boolean> {
      if (claimedAt !== undefined && performance.now() - claimedAt < RENEWED_AFTER) return true;
      return (await claim()) && (await countConsumers(connection)) <= (polls ? 0 : 1);
    },
    /** Lets another consumer take over immediately. Never rejects. */
    async release(): Promise<void> {
      if (claimedAt === undefined) return;
      claimedAt = undefined;
      await inTime(releaseQueue(pool, self), RELEASE_TIMEOUT).catch(() => undefined);
    },
  };
}

// Neither a redelivery nor an overdue message proves that a consumer has died. So consumers tell each other through the destination which
// attempts they are running, and that they have survived the loss of a connection. Fast attempts end before they would be claimed.
import { randomUUID } from 'node:crypto';
import pLimit from 'p-limit';
import { claimOf, deleteClaims, readClaims, writeClaims } from '../db/destination/messages/claims.ts';
import type { Pool } from '../db/pool.ts';
import type { Message } from '../messages/message.ts';
import { inTime, shareReading } from '../runtime/abort.ts';
import type { Logger } from '../runtime/logger.ts';
import type { Task } from '../runtime/tasks.ts';

/** How often claims are renewed, and how long they are cached after a read, in milliseconds. */
export const CLAIM_INTERVAL = 500;
/** How long redeliveries wait, in milliseconds, so that a consumer that has only lost its connection can claim their attempts. */
export const TIME_TO_CLAIM = 2 * CLAIM_INTERVAL;
/** Milliseconds after a reconnect, in addition to three heartbeats, until even a cluster has returned the old deliveries. */
const TIME_TO_RETURN = 120_000;

interface ClaimsContext {
  pool: Pool;
  configuration: { leaseTime: number; rabbitmq: { heartbeat: number } };
  logger: Logger;
}

/** Create it once for each process. */
export function createClaims({ pool, configuration, logger }: ClaimsContext) {
  const consumer = randomUUID();
  const lists = new Set<() => readonly Message[]>();
  /** The lanes that may still receive the deliveries that a lost connection has returned. */
  const disconnected = new Set<string>();
  /** The time by which the broker will have requeued the deliveries of the lost connection. Infinity until the consumer has reconnected. */
  let returnedAt = -Infinity;
  let runningBefore = new WeakSet<Message>();
  let hasRow = false;
  const oneAtATime = pLimit(1);

  async function write(): Promise<void> {
    const running = [...lists].flatMap((list) => list());
    const claimed = running.filter((message) => returnedAt === Infinity || runningBefore.has(message));
    runningBefore = new WeakSet(running);
    const lanes = performance.now() < returnedAt ? [...disconnected] : [];
    if (claimed.length + lanes.length > 0) {
      hasRow = true;
      const claims = { attempts: claimed.map(claimOf), disconnected: lanes };
      await writeClaims(pool, consumer, claims, configuration.leaseTime);
    } else if (hasRow) {
      await deleteClaims(pool, consumer);
      hasRow = false;
    }
  }
  const renew = () => oneAtATime(write).catch((err: unknown) => logger.debug({ err }, 'claims could not be renewed'));

  const read = shareReading(
    async () => {
      const rows = await readClaims(pool);
      return { attempts: new Set(rows.flatMap((row) => row.attempts)), lanes: rows.flatMap((row) => row.disconnected) };
    },
    (took) => CLAIM_INTERVAL - took,
  );

  return {
    /** `list` returns the messages whose attempts have started and are not settled. Returns a function that removes it. */
    add(list: () => readonly Message[]): () => void {
      lists.add(list);
      return () => void lists.delete(list);
    },
    /** Resolves with a check for running attempts, if there are any. Read the rows afterwards, because a claim ends after its commit. */
    async read(): Promise<((message: Message) => boolean) | undefined> {
      const { attempts } = await read();
      return attempts.size > 0 ? (message) => attempts.has(claimOf(message)) : undefined;
    },
    onDisconnect(lanes: Iterable<string>): void {
      for (const lane of lanes) disconnected.add(lane);
      returnedAt = Infinity;
      void renew();
    },
    onConnect(): void {
      if (returnedAt === Infinity)
        returnedAt = performance.now() + TIME_TO_RETURN + 3_000 * configuration.rabbitmq.heartbeat;
    },
    /** The broker sends returned deliveries before new ones. */
    onFirstDelivery(lane: string): void {
      if (performance.now() > returnedAt) disconnected.delete(lane);
    },
    /**
     * Whether a live consumer's lost connection explains the redeliveries of a lane. This cannot hide a message that does crash consumers, because it
     * will crash that one, too.
     */
    explainsRedeliveries: async (lane: string): Promise<boolean> =>
      disconnected.has(lane) || (await read()).lanes.includes(lane),
    task: {
      name: 'claims',
      interval: CLAIM_INTERVAL,
      // The write is not awaited, because a slow one must delay neither the next renewal nor the shutdown.
      runOnce() {
        if (oneAtATime.activeCount === 0) void renew();
      },
      close() {
        disconnected.clear();
        return inTime(renew(), CLAIM_INTERVAL);
      },
    } satisfies Task,
  };
}
export type Claims = ReturnType<typeof createClaims>;

// A redelivered or overdue message doesn't prove that its consumer has died. So each consumer records in the destination which attempts it
// is running (its claims), and whether it lost the broker without crashing. Fast attempts finish before a claim is written.
import { randomUUID } from 'node:crypto';
import pLimit from 'p-limit';
import {
  claimOf,
  DEBUGGED,
  deleteClaims,
  readClaims,
  SHORTEST_PAUSE,
  writeClaims,
} from '../db/destination/messages/claims.ts';
import type { Message } from '../messages/message.ts';
import { inTime, shareReading } from '../runtime/abort.ts';
import { isDebugged } from '../runtime/debugger.ts';
import type { Task } from '../runtime/tasks.ts';
import type { Needs } from './context.ts';

/** The renewal interval for claims, and the cache TTL when reading them, in milliseconds. */
export const CLAIM_INTERVAL = 500;
/** Redeliveries are delayed by this many milliseconds, so that a consumer that merely lost its connection has time to claim its running attempts. */
export const TIME_TO_CLAIM = 2 * CLAIM_INTERVAL;
/** After we reconnect, we assume that the broker requeues the old connection's deliveries within this many ms plus three heartbeat intervals. */
const TIME_TO_RETURN = 120_000;
/** How long other consumers wait for one that is at a breakpoint, in milliseconds. */
const LONGEST_PAUSE = 60 * 60_000;
/** After a breakpoint, they wait for this many more renewals, so that it can claim its attempts and renew its leases first. */
const RENEWALS_TO_RESUME = 6;

interface ClaimsContext extends Needs<'pool' | 'logger'> {
  configuration: { leaseTime: number; rabbitmq: { heartbeat: number } };
}

/** Call this once per process. */
export function createClaims({ pool, configuration, logger }: ClaimsContext) {
  const consumer = randomUUID();
  const lists = new Set<() => readonly Message[]>();
  /** Lanes that may still receive redeliveries caused by a lost connection. */
  const disconnected = new Set<string>();
  /** Upper bound on when the broker will have requeued the lost connection's deliveries. Infinity until the consumer reconnects. */
  let returnedAt = -Infinity;
  let runningBefore = new WeakSet<Message>();
  let hasRow = false;
  let isClosed = false;
  let renewedAt = Infinity;
  let renewalsSincePause = Infinity;
  const oneAtATime = pLimit(1);

  function nextDebuggerState(): string {
    renewalsSincePause = performance.now() - renewedAt > SHORTEST_PAUSE ? 0 : renewalsSincePause + 1;
    renewedAt = performance.now();
    return renewalsSincePause < RENEWALS_TO_RESUME ? DEBUGGED.resuming : DEBUGGED.running;
  }

  async function write(): Promise<void> {
    const running = [...lists].flatMap((list) => list());
    const claimed = running.filter((message) => returnedAt === Infinity || runningBefore.has(message));
    runningBefore = new WeakSet(running);
    const lanes = performance.now() < returnedAt ? [...disconnected] : [];
    const mayPause = isDebugged() && !isClosed;
    if (mayPause) lanes.push(nextDebuggerState());
    if (claimed.length + lanes.length > 0) {
      hasRow = true;
      const claims = { attempts: claimed.map(claimOf), disconnected: lanes };
      await writeClaims(pool, consumer, claims, mayPause ? LONGEST_PAUSE : configuration.leaseTime);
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
    /** Registers a callback that lists the messages with started but unsettled attempts. Returns an unregister function. */
    add(list: () => readonly Message[]): () => void {
      lists.add(list);
      return () => void lists.delete(list);
    },
    /**
     * Resolves with a function that tells whether a message is claimed, or undefined if none is. Call this before reading the message rows.
     * Otherwise, an attempt could commit and release its claim between the two reads, and we would run it again.
     */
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
    /**
     * Called for each fresh delivery. By `returnedAt`, the broker has requeued our lost connection's deliveries. It sends those first, so a
     * fresh delivery after that time means that none are left.
     */
    onFirstDelivery(lane: string): void {
      if (performance.now() > returnedAt) disconnected.delete(lane);
    },
    /**
     * Whether a lane's redeliveries are explained by a consumer that lost its connection but is still alive. This cannot hide a poison
     * message, because a consumer that had run one would no longer be alive.
     */
    explainsRedeliveries: async (lane: string): Promise<boolean> =>
      disconnected.has(lane) || (await read()).lanes.includes(lane),
    task: {
      name: 'claims',
      interval: CLAIM_INTERVAL,
      // Don't await the write, so that a slow write can't delay the next renewal or shutdown.
      runOnce() {
        if (oneAtATime.activeCount === 0) void renew();
      },
      close() {
        isClosed = true;
        disconnected.clear();
        return inTime(renew(), CLAIM_INTERVAL);
      },
    } satisfies Task,
  };
}
export type Claims = ReturnType<typeof createClaims>;

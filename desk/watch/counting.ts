// Counts queues for the watcher, on a connection that is only open while there are sends to watch.
import pLimit from 'p-limit';
import type { Pool } from '../../db/pool.ts';
import { namesOf } from '../../messages/message-kind.ts';
import type { BrokerAccess } from '../../rabbitmq/connection.ts';
import type { ReadQueue } from '../../rabbitmq/foreign/queue.ts';
import { connectTo } from '../../rabbitmq/foreign/reader.ts';
import { reconnecting } from '../../rabbitmq/reconnect.ts';
import type { Survey } from '../../rabbitmq/survey.ts';
import { inTime } from '../../runtime/abort.ts';
import { rememberingAll } from '../../runtime/remembering.ts';
import { responseTimeout } from '../../runtime/response-timeout.ts';
import { isAt } from '../plan/origin.ts';
import { type Counted, createCounter, withStatistics } from '../send/depth.ts';
import { readOrigin } from '../store/origins.ts';
import { LONGEST_GAP, type Presence, see, type Sighting, UNSEEN } from './presence.ts';

/** In milliseconds. */
const TIMEOUT = 5_000;
/** While the watcher is held up, we count the followed queues at this interval, in milliseconds. */
const STAND_IN_INTERVAL = 1_000;
const AT_ONCE = 8;

/** RabbitMQ gives this reason when it stops in an orderly way. It closes its connections before it saves and stops its queues. */
const SHUTDOWN = "with reason 'shutdown'";

export function createCounting({ kind, queue }: ReadQueue, rabbitmq: BrokerAccess, pool: Pool) {
  const presences = new Map<string, Presence>();
  const refused = new Set<string>();
  let followed: readonly string[] = [];
  let standIn: NodeJS.Timeout | undefined;
  let running: Promise<unknown> | undefined;

  const presenceOf = (name: string): Presence => presences.get(name) ?? UNSEEN;
  const note = (name: string, at: number, sighting: Sighting) =>
    presences.set(name, see(presenceOf(name), at, sighting, responseTimeout(LONGEST_GAP)));

  const sessions = reconnecting(async () => {
    const connection = await connectTo(queue, rabbitmq, `watching ${queue.source}`);
    const openedAt = performance.now();
    connection.model.once('close', (error: unknown) => {
      if (!String(error).includes(SHUTDOWN)) return;
      // If this connection has not seen a queue, the broker may have crashed before it was opened.
      for (const name of followed) if (presenceOf(name).upAt >= openedAt) note(name, performance.now(), 'shutdown');
    });
    return {
      connection,
      isChecked: false,
      counterOf: rememberingAll((name: string) => createCounter(connection, name)),
    };
  });

  async function countNow(queues: readonly string[], survey: Survey | undefined): Promise<Map<string, Counted>> {
    const counts = new Map<string, Counted>();
    const counting = sessions.use(async (session) => {
      // In another virtual host, all our queues would look deleted.
      const origin = session.isChecked ? undefined : await readOrigin(pool, namesOf(kind));
      session.isChecked ||= origin !== undefined && (await isAt(session.connection, origin.host));
      if (!session.isChecked) return true;
      async function countOne(name: string): Promise<void> {
        const askedAt = performance.now();
        const answer = await session.counterOf(name)();
        counts.set(name, withStatistics(answer, name, survey));
        if (answer === 'refused') refused.add(name);
        else refused.delete(name);
        // A slow answer is more often a busy broker than one without a leader, so it is neither a failure nor a sign of life.
        if (answer === 'missing' || answer === 'down') note(name, performance.now(), answer);
        else if (answer === 'refused' || answer.ready < Infinity) note(name, askedAt, 'up');
      }
      const inTurn = pLimit(AT_ONCE);
      await Promise.all(queues.map((name) => inTurn(countOne, name)));
      return true;
    });
    if (!(await inTime(counting, responseTimeout(TIMEOUT)).catch(() => true))) sessions.disconnect();
    for (const name of queues) if (!counts.has(name)) note(name, performance.now(), 'unanswered');
    return new Map(counts);
  }

  /** A queue is missing from the result if the broker has not answered. Never rejects. */
  async function count(queues: readonly string[], survey?: Survey): Promise<Map<string, Counted>> {
    while (running) await running;
    clearTimeout(standIn);
    const counting = countNow(queues, survey).finally(() => {
      running = undefined;
      scheduleStandIn();
    });
    running = counting;
    return counting;
  }

  function scheduleStandIn(): void {
    clearTimeout(standIn);
    if (followed.length > 0) standIn = setTimeout(() => void count(followed), STAND_IN_INTERVAL).unref();
  }

  /** Keeps counting these queues while the watcher waits for the database or the management API, so that their outages leave no gap. */
  function follow(queues: readonly string[]): void {
    const wasFollowing = followed.length > 0;
    followed = queues;
    if (!wasFollowing || queues.length === 0) scheduleStandIn();
  }

  return {
    count,
    follow,
    presenceOf,
    /** Whether the broker has refused the last count of this queue. */
    isRefused: (name: string): boolean => refused.has(name),
    rest(): void {
      follow([]);
      sessions.disconnect();
    },
    close(): Promise<void> {
      follow([]);
      return sessions.close();
    },
  };
}

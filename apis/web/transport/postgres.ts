// The web process on PostgreSQL alone. All messages wait in the scheduler, and the feed reads the attempt log.
import type { AttemptLog } from '../../../db/attempt-log/attempt-log.ts';
import type { SnapshotCursor } from '../../../db/snapshot-cursor.ts';
import { writeOrReport } from '../../../db/attempt-log/write.ts';
import { usesBroker } from '../../../db/destination/recovery/pairing.ts';
import { notifyLanes } from '../../../db/destination/scheduler/poll.ts';
import { readProcesses } from '../../../db/destination/status/presence.ts';
import type { Database } from '../../../db/pool.ts';
import { BrokerUnavailableError } from '../../../rabbitmq/connection.ts';
import { laneQueue, type Name, realName } from '../../../rabbitmq/topology.ts';
import { shareReading } from '../../../runtime/abort.ts';
import { sumOf } from '../by-kind.ts';
import { showAttempts } from '../feed/attempts.ts';
import { countsByLane } from '../scheduler/counts.ts';
import type { Services } from '../services.ts';
import type { Transport } from './transport.ts';

/** If more attempts than this have ended since the last read, the feed gets a sample. */
const RECORDS_AT_ONCE = 1_000;

type Context = Pick<Services, 'pool' | 'kinds' | 'lanes' | 'logger' | 'readSchedulerCounts'> & {
  attemptLog: AttemptLog;
};

export function postgresTransport(context: Context): Transport {
  const { pool, attemptLog, readSchedulerCounts } = context;
  const none = () => Promise.resolve(0);
  let known: Awaited<ReturnType<typeof readProcesses>> = [];
  // A failure would be taken for an outage of a broker. Other reads report that of the destination.
  const readRunning = shareReading(
    async () => (known = await readProcesses(pool).catch(() => known)),
    () => 0,
  );
  async function readQueue(queue: Name) {
    const isRead = (lane: string) => laneQueue(lane).unprefixed === realName({ prefix: '' }, queue);
    return { ready: 0, consumers: (await readRunning()).filter(({ lanes }) => lanes.some(isRead)).length };
  }
  return {
    announce: (due) =>
      notifyLanes(
        pool,
        due.map(({ lane }) => lane),
      ).catch(() => undefined),
    async record(records) {
      // The log has no table yet if no consumer has ever started.
      await writeOrReport(context, records).catch(async () => {
        await attemptLog.prepare({ expires: false });
        await writeOrReport(context, records);
      });
    },
    copyLetters: () => requireNoQueues(pool),
    purgeLetters: requireNoQueues,
    cleanQueue: () => requireNoQueues(pool),
    queues: {
      ...{ note: { broker: false }, readyIn: none, inFlightOf: none, readReady: none, readInFlight: none },
      readConsumed: () => Promise.resolve(new Map()),
      readQueue,
      readConfirmed: readQueue,
    },
    follow(audience, tasks): undefined {
      const { feed, isIdle } = audience;
      let cursor: SnapshotCursor | undefined;
      async function readAttempts(): Promise<void> {
        const read = await attemptLog.readSince?.(cursor, RECORDS_AT_ONCE);
        cursor = read?.cursor;
        // The log also records cancellations, which would look like dead letters.
        const records = read?.records.filter(({ error }) => error?.kind !== 'canceled') ?? [];
        if (read && records.length > 0)
          showAttempts(records, audience, read.count - read.records.length + records.length);
      }
      async function readBacklog(): Promise<void> {
        if (isIdle()) return;
        const counts = countsByLane(await readSchedulerCounts(), context);
        feed.queues({ primary_ready: sumOf([...counts.values()], 'backlog') });
      }
      feed.connection('broker', 'up', Date.now());
      feed.queues({ primary_ready: 0 });
      const warning = 'the attempt log is unavailable, attempts are not shown; trying again';
      tasks.start(
        { name: 'attempts', interval: 500, restFactor: 10, maxBackoff: 5_000, warning, isIdle, runOnce: readAttempts },
        { name: 'queue depth', interval: 1_000, restFactor: 10, runOnce: readBacklog },
      );
    },
  };
}

/** During a deploy that adds a broker, work on its queues is left to a process that can reach them. */
async function requireNoQueues(client: Database): Promise<void> {
  if (await usesBroker(client))
    throw new BrokerUnavailableError(
      'the destination uses RabbitMQ, so this needs a web process without broker: false',
    );
}

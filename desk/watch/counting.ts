// The connection on which the watcher counts queues. It is only open while there are sends to watch.
import pLimit from 'p-limit';
import { readOrigin } from '../store/origins.ts';
import type { Pool } from '../../db/pool.ts';
import { namesOf } from '../../messages/message-kind.ts';
import type { BrokerAccess } from '../../rabbitmq/connection.ts';
import { reconnecting } from '../../rabbitmq/reconnect.ts';
import type { Survey } from '../../rabbitmq/survey.ts';
import { inTime } from '../../runtime/abort.ts';
import { rememberingAll } from '../../runtime/remembering.ts';
import { responseTimeout } from '../../runtime/response-timeout.ts';
import type { ReadQueue } from '../../rabbitmq/foreign/queue.ts';
import { connectTo } from '../../rabbitmq/foreign/reader.ts';
import { isAt } from '../plan/origin.ts';
import { type Counted, createCounter, withStatistics } from '../send/depth.ts';

/** In milliseconds. */
const TIMEOUT = 5_000;
const AT_ONCE = 8;

export function createCounting({ kind, queue }: ReadQueue, rabbitmq: BrokerAccess, pool: Pool) {
  const sessions = reconnecting(async () => {
    const connection = await connectTo(queue, rabbitmq, `watching ${queue.source}`);
    return {
      connection,
      isChecked: false,
      counterOf: rememberingAll((name: string) => createCounter(connection, name)),
    };
  });

  const missingAt = new Map<string, number>();

  return {
    /** Returns the value of `performance.now()` at which a count last found that the queue did not exist. */
    lastMissingAt: (queue: string): number => missingAt.get(queue) ?? -Infinity,
    /** A queue is missing from the result if the broker has not answered. Never rejects. */
    async count(queues: readonly string[], survey: Survey | undefined): Promise<Map<string, Counted>> {
      const counts = new Map<string, Counted>();
      const counting = sessions.use(async (session) => {
        // In another virtual host, all our queues would look deleted.
        const origin = session.isChecked ? undefined : await readOrigin(pool, namesOf(kind));
        session.isChecked ||= origin !== undefined && (await isAt(session.connection, origin.host));
        if (!session.isChecked) return true;
        const inTurn = pLimit(AT_ONCE);
        const countOne = async (name: string) =>
          counts.set(name, withStatistics(await session.counterOf(name)(), name, survey));
        await Promise.all(queues.map((name) => inTurn(countOne, name)));
        return true;
      });
      if (!(await inTime(counting, responseTimeout(TIMEOUT)).catch(() => true))) sessions.disconnect();
      for (const [name, counted] of counts) if (counted === 'missing') missingAt.set(name, performance.now());
      return new Map(counts);
    },
    rest: sessions.disconnect,
    close: sessions.close,
  };
}

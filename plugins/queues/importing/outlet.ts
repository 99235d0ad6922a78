// Where an import sends its wake-ups and its attempt records.
import { createDeskBroker } from '../../../apis/web/transport/broker.ts';
import { withAttemptLog } from '../../../config/broker.ts';
import { openAttemptLog } from '../../../db/attempt-log/open.ts';
import { writeOrReport } from '../../../db/attempt-log/write.ts';
import { registerPrefix } from '../../../db/destination/prefix.ts';
import type { Pool } from '../../../db/pool.ts';
import type { Lanes } from '../../../messages/lanes.ts';
import { hasBroker, type Kinds } from '../../../messages/message-kind.ts';
import { recordInQueue } from '../../../rabbitmq/attempt-records.ts';
import type { BrokerSettings } from '../../../rabbitmq/declare.ts';
import { ticketsNow } from '../../../rabbitmq/tickets.ts';
import { parseDuration, readConfiguration } from '../../../runtime/configuration.ts';
import type { Logger } from '../../../runtime/logger.ts';
import { attemptLogSettings, databaseSettings } from '../../../runtime/settings.ts';
import type { LaneAccess } from '../lane-access.ts';

interface Options {
  kinds: Kinds;
  lanes: Lanes;
  lane: string;
  pool: Pool;
  rabbitmq: BrokerSettings;
  logger: Logger;
}

type Outlet = Omit<LaneAccess, 'room'> & { prepare: () => Promise<unknown> };

/** Connects lazily. */
export async function openOutlet(env: NodeJS.ProcessEnv, options: Options): Promise<Outlet> {
  const { kinds, lanes, lane, pool, rabbitmq, logger } = options;
  const settings = readConfiguration({ ...databaseSettings, ...attemptLogSettings }, withAttemptLog(kinds, env));
  const ttl = parseDuration(settings.ATTEMPT_LOG_TTL);
  if (hasBroker(kinds)) {
    const broker = createDeskBroker(rabbitmq, lanes, logger);
    return {
      prepare: () => registerPrefix(pool, { prefix: rabbitmq.prefix, previous: '' }),
      announce: (ids) => broker.publishAll(ticketsNow(ids.map((id) => ({ id, cycle: 0, attempt: 0, lane })))),
      record: recordInQueue(broker.publishAll, ttl),
      close: () => broker.close(),
    };
  }
  const attemptLog = await openAttemptLog(settings.ATTEMPT_LOG_URL, ttl, logger, settings.MIGRATE === 'on');
  return {
    prepare: () => attemptLog.prepare({ expires: false }),
    // Without a broker, we only import dead letters, which are never due.
    announce: () => Promise.resolve(),
    async record(records) {
      await writeOrReport({ attemptLog, logger }, records);
    },
    close: () => attemptLog.close(),
  };
}

// Reads a dead-letter queue that the config names exactly. The desk shares that loop with `from`, and adds ownership and the flood limit.
import { createHeartbeat } from '../../db/destination/retention/horizons.ts';
import type { BrokerConnection } from '../../rabbitmq/connection.ts';
import { createHazardMonitor } from '../../rabbitmq/foreign/hazard-monitor.ts';
import {
  type ReaderTools,
  readNamedQueue,
  type Receiver,
  WATCH_INTERVAL,
} from '../../rabbitmq/foreign/named-reader.ts';
import type { ReadQueue } from '../../rabbitmq/foreign/queue.ts';
import type { ReportProblem } from '../../rabbitmq/foreign/readiness.ts';
import type { TalliedQueue } from '../../rabbitmq/foreign/tally.ts';
import { pause, unlessAborted } from '../../runtime/abort.ts';
import type { DeskContext } from '../context.ts';
import { readersOf } from '../plan/selection.ts';
import { createBatchStore } from './batch.ts';
import type { Books } from './bookkeeping.ts';
import { createFloodLimit } from './flood.ts';
import { createOwnership } from './ownership.ts';
import { createPauseCheck } from './pause.ts';

export const consumeNamedQueue = (read: TalliedQueue, context: DeskContext, onProblem: ReportProblem): Promise<void> =>
  readNamedQueue(read, context, onProblem, (tools) => createReceiver(read, context, tools));

function createReceiver(read: ReadQueue, context: DeskContext, tools: ReaderTools): Receiver {
  const { queueName, logger, steps, surveyor } = tools;
  const { kinds, pool, stop } = context;
  const { rabbitmq } = context.configuration;
  const { source } = read.queue;
  const ownership = createOwnership(read, { ...context, logger }, steps);
  const isPaused = createPauseCheck(read.kind, context);
  const storeBatch = createBatchStore(read, context, steps);
  const withFloodLimit = createFloodLimit(read.kind, context);
  const hazardMonitor = createHazardMonitor(read, surveyor, logger, (view) => readersOf(read, rabbitmq, view));
  let books: Books | undefined;

  /** Resolves with true if we may read the queue, and with false if we have to inspect it again first. */
  async function takeOwnership(connection: BrokerConnection): Promise<boolean> {
    if (!context.isConsuming() || !(await ownership.settle(connection))) return false;
    await unlessAborted(ownership.announce(queueName), stop);
    const { survey, error } = surveyor.last();
    if (survey && !(await ownership.isAlone(survey))) {
      await pause(WATCH_INTERVAL, stop);
      return false;
    }
    if (!survey || error !== undefined || !(await ownership.claim(connection, survey, [queueName]))) return true;
    // The next survey shows whether our claim came before that of another desk.
    await unlessAborted(surveyor.read(performance.now()), stop);
    return false;
  }

  return {
    hazardMonitor: withFloodLimit(source, hazardMonitor),
    // Letters wait in the database, where the flood limit bounds them, so their lane is never full.
    room: async () => ((await isPaused()) ? 'closed' : 'open'),
    store: (batch) => storeBatch(batch, { source, queueName, virtualHost: ownership.virtualHost(), books }),
    heartbeat: createHeartbeat(pool, kinds, source),
    onConnected(connection) {
      books = ownership.openBooks(connection);
    },
    onClosing: async () => books?.close(),
    // The sender needs to know the virtual host even while we cannot read the queue.
    async beforeLook(connection) {
      if (context.isConsuming()) await ownership.settle(connection);
    },
    mayBegin: async (connection) => ((await takeOwnership(connection)) ? 'yes' : 'ask again'),
    isStillOurs: takeOwnership,
    // One team may delete its dead-letter queue, which must not make the consumer unready for all others. If we have never read the
    // queue, its name is more likely a typo.
    wasDeleted: () => ownership.hasRead(queueName),
    close: () => ownership.leave(),
  };
}

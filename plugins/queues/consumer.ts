// Consumes the queues of the kinds with `from`, and stores the messages in the destination, to be processed in their lanes.
import type { ConsumerPart, PartContext } from '../../consumer/plugin.ts';
import { createHeartbeat } from '../../db/destination/retention/horizons.ts';
import { needsSendOrder } from '../../messages/message-kind.ts';
import { createHazardMonitor } from '../../rabbitmq/foreign/hazard-monitor.ts';
import { type ReaderTools, readNamedQueue, type Receiver } from '../../rabbitmq/foreign/named-reader.ts';
import type { ReadQueue } from '../../rabbitmq/foreign/queue.ts';
import { createReadiness } from '../../rabbitmq/foreign/readiness.ts';
import { queuesToRead } from '../../rabbitmq/foreign/served.ts';
import { createBatchStore } from './batch.ts';
import { openLaneAccess } from './lane-access.ts';
import { createSoleReader } from './sole-reader.ts';

export const consumeQueues: ConsumerPart = async (context) => {
  const readings = queuesToRead(context, 'handler');
  const sources = readings.map(({ queue }) => queue.source);
  const readiness = createReadiness(sources, context.registry, context.onState);
  await Promise.all(
    readings.map((read) =>
      readNamedQueue(read, context, readiness.reporterOf(read.queue.source), (tools) =>
        createReceiver(read, context, tools),
      ),
    ),
  );
};

function createReceiver(read: ReadQueue, context: PartContext, tools: ReaderTools): Receiver {
  const { kind, queue } = read;
  const { kinds, lanes, pool } = context;
  const lane = openLaneAccess(lanes.of(kind.name), `consumer: tickets of ${queue.source}`, context);
  const receiver: Receiver = {
    hazardMonitor: createHazardMonitor(read, tools.surveyor, tools.logger),
    room: lane.room,
    store: createBatchStore(read, context, tools, lane),
    heartbeat: createHeartbeat(pool, kinds, queue.source),
    mayBegin: () => Promise.resolve('yes'),
    close: lane.close,
  };
  if (!needsSendOrder(kind)) return receiver;

  const soleReader = createSoleReader(queue, pool);
  const isAllowed = async (check: Promise<boolean>) =>
    (await tools.steps.tryOnce('becoming its only reader', check)) === true;
  return {
    ...receiver,
    keepsOrder: true,
    mayBegin: async (connection) => ((await isAllowed(soleReader.mayBegin(connection))) ? 'yes' : 'taken'),
    renewClaim: (connection, polls) => isAllowed(soleReader.mayContinue(connection, polls)),
    releaseClaim: () => soleReader.release(),
  };
}

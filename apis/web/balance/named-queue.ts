// Inspects another program's queue for the balance. Kinds with `from` and the desk both use this for a queue that the config names.
import type { AnyKind, Kinds } from '../../../messages/message-kind.ts';
import { type BrokerConnection, replyCodeOf } from '../../../rabbitmq/connection.ts';
import { type BrokerSettings, brokerOf } from '../../../rabbitmq/declare.ts';
import { inspectQueue, type Probe, probeQueue, surveyorOf, useBy } from '../../../rabbitmq/foreign/inspect.ts';
import { type ReadQueue, readQueueOf } from '../../../rabbitmq/foreign/queue.ts';
import { connectTo } from '../../../rabbitmq/foreign/reader.ts';
import { reportOf, viewOf } from '../../../rabbitmq/foreign/report.ts';
import type { Reading } from '../../../rabbitmq/hazards/reading.ts';
import type { View } from '../../../rabbitmq/survey.ts';
import { readConfiguration } from '../../../runtime/configuration.ts';
import { rabbitmqSettings } from '../../../runtime/settings.ts';
import type { QueueInspector } from '../plugin.ts';

/** Every probe makes the broker log an error, so its result is reused for this many milliseconds. */
const PROBE_INTERVAL = 60_000;

/** Describes the other readers of a queue. */
type ReadersOf = (read: ReadQueue, rabbitmq: BrokerSettings, view: View) => Reading['readers'];

export function inspectorOfNamedQueue(kinds: Kinds, kind: AnyKind, readersOf?: ReadersOf): QueueInspector {
  let probed: { found: Probe; until: number } | undefined;
  async function probe(connection: BrokerConnection, name: string): Promise<Probe> {
    if (probed && performance.now() < probed.until) return probed.found;
    // The probe needs more permissions than counting does.
    const found = await probeQueue(connection, name).catch(() => ({ type: 'classic' }));
    probed = { found, until: performance.now() + PROBE_INTERVAL };
    return found;
  }
  return async (env) => {
    const rabbitmq = brokerOf(readConfiguration(rabbitmqSettings, env));
    const read = readQueueOf(kinds, kind, rabbitmq);
    const { queue } = read;
    const connection = await connectTo(queue, rabbitmq, `web: backlog of ${queue.source}`);
    try {
      const view = await viewOf(surveyorOf(env, queue, rabbitmq));
      const use = useBy(read, readersOf?.(read, rabbitmq, view));
      const { counts, hazards } = await inspectQueue(connection, queue, view, use, probe);
      return [reportOf(counts?.ready, hazards)];
    } catch (error) {
      probed = undefined;
      if (replyCodeOf(error) === 404) return [{ state: 'missing', backlog: null }];
      throw error;
    } finally {
      await connection.close();
    }
  };
}

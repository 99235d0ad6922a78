import type { QueueInspector, WebPart } from '../../apis/web/plugin.ts';
import type { AnyKind, Kinds } from '../../messages/message-kind.ts';
import { type BrokerConnection, replyCodeOf } from '../../rabbitmq/connection.ts';
import { brokerOf } from '../../rabbitmq/declare.ts';
import { realName } from '../../rabbitmq/topology.ts';
import { readConfiguration } from '../../runtime/configuration.ts';
import { rabbitmqSettings } from '../../runtime/settings.ts';
import { inspectQueue, type Probe, probeQueue, surveyorOf, useBy } from '../../rabbitmq/foreign/inspect.ts';
import { reviewMatches } from '../../desk/plan/review.ts';
import { readersOf } from '../../desk/plan/selection.ts';
import { queuesOf, readQueueOf } from '../../rabbitmq/foreign/queue.ts';
import { connectTo } from '../../rabbitmq/foreign/reader.ts';
import { reportOf, viewOf } from '../../rabbitmq/foreign/report.ts';

/** Every probe makes the broker log an error, so its result is reused for this many milliseconds. */
const PROBE_INTERVAL = 60_000;

export const queuesPart: WebPart = {
  sources(kinds) {
    return queuesOf(kinds).map((one) => ({
      source: one.queue.source,
      by: 'queue',
      queue: {
        name: realName({ prefix: '' }, one.queue.name),
        inspect: (one.queue.patterns ? inspectorOfMatches : inspectorOf)(kinds, one.kind),
        sendsBack: one.kind.sendsBack !== undefined,
      },
    }));
  },
  async noticesOfQueues(kinds, env, pool) {
    const reviews = queuesOf(kinds).flatMap((one) =>
      one.queue.patterns ? reviewMatches(kinds, one.kind, env, pool) : [],
    );
    return (await Promise.all(reviews)).flatMap(({ notices }) => notices);
  },
};

/** Reports on each queue that the patterns take. If the survey fails, it adds one report for the patterns themselves. */
const inspectorOfMatches =
  (kinds: Kinds, kind: AnyKind): QueueInspector =>
  async (env, pool) =>
    (await reviewMatches(kinds, kind, env, pool)).reports;

function inspectorOf(kinds: Kinds, kind: AnyKind): QueueInspector {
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
      const use = useBy(read, readersOf(read, rabbitmq, view));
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

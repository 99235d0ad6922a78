// The balance for webhooks and external queues. Each message is counted in the same transaction that stores it, so these counts are always
// exact, even under load.
import Type, { type Static } from 'typebox';
import { readReceivedBalance, type ReceivedBook } from '../../../db/destination/totals.ts';
import { MAX_IGNORED_TYPES } from '../../../messages/ignored.ts';
import { brokerOf } from '../../../rabbitmq/declare.ts';
import { isOurBroker } from '../../../rabbitmq/foreign/inspect.ts';
import { isBrokerRunning } from '../../../rabbitmq/outage.ts';
import { inTime, shareReading } from '../../../runtime/abort.ts';
import { readConfiguration } from '../../../runtime/configuration.ts';
import { responseTimeout } from '../../../runtime/response-timeout.ts';
import { rabbitmqSettings } from '../../../runtime/settings.ts';
import { onScrape, type WebMetrics } from '../metrics.ts';
import type { QueueReport } from '../../../rabbitmq/foreign/report.ts';
import type { ReceivingSource } from '../plugin.ts';
import { named, nullable } from '../schemas.ts';
import type { Services } from '../services.ts';

const QueueState = Type.Object({
  name: Type.String(),
  state: Type.Enum(['readable', 'missing', 'unreachable', 'unsupported'], {
    description:
      'unreachable: its broker does not respond, or refuses the login. unsupported: a hazard forbids reading it.',
  }),
  backlog: nullable(Type.Integer(), 'Messages that are ready in the queue. Null unless it is readable.'),
  broker_is_down: Type.Optional(
    Type.Literal(true, {
      description: 'Set if it is unreachable because the broker of RABBITMQ_URL does not respond.',
    }),
  ),
  kind: Type.Optional(
    Type.String({ description: 'Set if it stands for all queues that the patterns of this kind take.' }),
  ),
  sends_back: Type.Optional(Type.Literal(true, { description: "Only set for another program's dead-letter queue." })),
  hazards: Type.Optional(
    Type.Array(
      Type.Object({ verdict: Type.Enum(['go on', 'wait', 'refuse']), text: Type.String(), remedy: Type.String() }),
      { description: 'The risks of reading the queue, and the checks that could not run.' },
    ),
  ),
});
type QueueState = Static<typeof QueueState>;

export const ReceivedBalance = named('ReceivedBalance', {
  messages: Type.Integer({ description: 'Messages that were received, without duplicates and ignored events.' }),
  waiting: Type.Integer({ description: 'Messages that wait for an attempt, except scheduled and blocked ones.' }),
  unaccounted: Type.Integer({
    description:
      'messages - waiting - scheduled - blocked - stored - dead - discarded - replaced. It is exact even while the system is not quiet.',
  }),
  duplicates: Type.Integer({ description: 'Deliveries that repeated a message.' }),
  repeated: Type.Optional(
    Type.Integer({
      description:
        "Sends of other programs' letters that a crash or an outage may have repeated. Missing if there are none.",
    }),
  ),
  unknown_fates: Type.Optional(
    Type.Integer({
      description:
        'Dead letters that we have sent back, and whose next death we could have missed. Missing if there are none.',
    }),
  ),
  ignored: Type.Integer({ description: 'Events of a type without a handler.' }),
  ignored_types: Type.Optional(
    Type.Array(Type.Object({ type: Type.String(), events: Type.Integer() }), {
      description: `Up to ${MAX_IGNORED_TYPES} types of the ignored events, the most frequent first.`,
    }),
  ),
  queues: Type.Array(QueueState, { description: 'The queues that consumers read for this source.' }),
});
export type ReceivedBalance = Static<typeof ReceivedBalance>;

export type ReceivedSource = ReceivedBook & Pick<ReceivedBalance, 'queues'>;

export const receivedBalanceOf = (source: ReceivedSource): ReceivedBalance => {
  const { received, waiting, stored, dead, discarded, replaced = 0, duplicates, ignored, repeated, queues } = source;
  const unaccounted = received - waiting - stored - dead - discarded - replaced;
  const ignored_types = Object.entries(source.ignoredTypes ?? {})
    .map(([type, events]) => ({ type, events }))
    .sort((a, b) => b.events - a.events);
  return {
    messages: received,
    waiting,
    unaccounted,
    duplicates,
    ignored,
    ignored_types,
    queues,
    ...(repeated ? { repeated } : {}),
    ...(source.unknownFates ? { unknown_fates: source.unknownFates } : {}),
  };
};

/** Timeout for querying a queue's broker, including connection time, in milliseconds. */
const BROKER_TIMEOUT = 5_000;
const UNREACHABLE: QueueReport = { state: 'unreachable', backlog: null };

/** An outage makes the hazards void. They are from before it, or blame the management API. */
const duringOutage = ({ hazards: _hazards, ...report }: QueueReport) => ({
  ...report,
  ...UNREACHABLE,
  broker_is_down: true as const,
});

/** The returned function tells whether a queue with this `url` is on our broker, and that broker is down. Concurrent calls share a probe. */
function createOutageCheck(env: NodeJS.ProcessEnv) {
  const readBroker = () => brokerOf(readConfiguration(rabbitmqSettings, env));
  const isRunning = shareReading(
    () => isBrokerRunning(readBroker(), 'web: check of the broker'),
    () => 0,
  );
  return async (url: string | undefined) => url !== '' && isOurBroker(url, readBroker()) && !(await isRunning());
}

/**
 * Creates a balance reader for the configured sources and any other source that has received messages, such as an imported queue. The
 * reader rejects if the destination query fails.
 */
export function createReceivedReader(
  { pool, env, logger }: Pick<Services, 'pool' | 'env' | 'logger'>,
  configured: readonly ReceivingSource[],
): () => Promise<ReceivedSource[]> {
  const isDown = env && createOutageCheck(env);
  const readers = configured.flatMap(({ source, queue }) => {
    if (!queue || !env) return [];
    const { name } = queue;
    const inspect = () =>
      queue.inspect(env, pool).catch((err: unknown) => {
        logger.debug({ err, queue: name }, 'a queue is unreachable');
        return undefined;
      });
    // Concurrent calls share one request, so that connections do not pile up if the broker hangs.
    return {
      own: { name, source },
      url: queue.url,
      use: queue.sendsBack && { sends_back: true as const },
      read: shareReading(inspect, () => 0),
    };
  });
  const names = configured.flatMap(({ source, queue }) => (queue && env ? [] : source));
  return async () => {
    const queues = new Map<string, QueueState[]>();
    // Read the queues first. Otherwise a message consumed between the two reads would be missing from both counts.
    await Promise.all(
      readers.map(async ({ own, url, use, read }) => {
        const reports = (await inTime(read(), responseTimeout(BROKER_TIMEOUT))) ?? [UNREACHABLE];
        const isOutage = reports.some(({ state }) => state === 'unreachable') && (await isDown?.(url));
        for (const { match: { name, source } = own, ...report } of isOutage ? reports.map(duringOutage) : reports)
          queues.set(source, [...(queues.get(source) ?? []), { name, ...use, ...report }]);
      }),
    );
    const books = await readReceivedBalance(pool, [...names, ...queues.keys()]);
    return books.map((counts) => ({ ...counts, queues: queues.get(counts.source) ?? [] }));
  };
}

/** Refreshes the gauges on every scrape. See `onScrape` for `timeout`. */
export function exportReceived(metrics: WebMetrics, read: () => Promise<ReceivedSource[]>, timeout?: number): void {
  const { received, unaccounted, queueBacklog, queueReadable } = metrics;
  const gauges = [received, unaccounted, queueBacklog, queueReadable];
  async function update() {
    const sources = await read().catch(() => undefined);
    if (sources === undefined) return;
    for (const gauge of gauges) gauge.reset();
    for (const counts of sources) {
      const { source } = counts;
      received.set({ source, outcome: 'new' }, counts.received);
      received.set({ source, outcome: 'duplicate' }, counts.duplicates);
      received.set({ source, outcome: 'ignored' }, counts.ignored);
      unaccounted.set({ source }, receivedBalanceOf(counts).unaccounted);
      for (const { name: queue, backlog } of counts.queues) {
        queueReadable.set({ source, queue }, Number(backlog !== null));
        if (backlog !== null) queueBacklog.set({ source, queue }, backlog);
      }
    }
  }
  onScrape(gauges, update, timeout);
}

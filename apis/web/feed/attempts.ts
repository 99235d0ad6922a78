import type { ConsumeMessage } from 'amqplib';
import { endedEarly, stepRecordOf, titleOfRecord, type AttemptRecord } from '../../../messages/attempt-record.ts';
import { claimedSource } from '../../../messages/body.ts';
import { HIDDEN } from '../../../messages/hide.ts';
import type { Kinds } from '../../../messages/message-kind.ts';
import { readRecords, readTally, type Tally } from '../../../rabbitmq/attempt-records.ts';
import { type BrokerAccess, type BrokerConnection, openConnection } from '../../../rabbitmq/connection.ts';
import { declareTopology } from '../../../rabbitmq/declare.ts';
import { type Subscription, subscribeToExchange } from '../../../rabbitmq/subscription.ts';
import { ATTEMPTS_EXCHANGE, webTopology } from '../../../rabbitmq/topology.ts';
import { unlessAborted } from '../../../runtime/abort.ts';
import { keepRunning } from '../../../runtime/keep-running.ts';
import type { Logger } from '../../../runtime/logger.ts';
import { isProgrammingError, logFailure } from '../../../runtime/programming-errors.ts';
import type { Task } from '../../../runtime/tasks.ts';
import type { WebMetrics } from '../metrics.ts';
import type { QueueDepths } from '../queue-depths.ts';
import type { AttemptEvent } from '../schemas.ts';
import { type Feed, shortened } from './feed.ts';

/** How many deliveries are parsed before yielding to the event loop. Each has up to 256 KiB of records. */
const MESSAGES_AT_ONCE = 4;

export interface Audience {
  onAttempts: () => void;
  kinds: Kinds;
  /** Each function returns the fields that a plugin adds to an attempt. */
  attemptFields: readonly ((record: AttemptRecord) => object)[];
  feed: Feed;
  /** If false, failed attempts are counted but not listed, so that their errors are not exposed on a feed that needs no login. */
  showsFailures: boolean;
  /** Whether a consumer that hides less may be running this kind. The feed then has no titles and errors of it. */
  hasLaxConsumer?: (kind: string) => boolean;
  metrics: WebMetrics;
}

interface ListenerOptions extends Audience {
  onConnection: (connection: BrokerConnection) => void;
  rabbitmq: BrokerAccess;
  queues: QueueDepths;
  stop: AbortSignal;
  logger: Logger;
}

/** Passes finished attempts to the feed. Resolves when `stop` is aborted; never rejects. */
export async function listenToAttempts(options: ListenerOptions): Promise<void> {
  const { rabbitmq, feed, queues, metrics, stop, logger } = options;
  const session = async (works: () => void): Promise<void> => {
    const connection = await openConnection(rabbitmq.url, { ...rabbitmq, name: 'web' });
    try {
      await declareTopology(connection, webTopology(connection), logger);
      const subscription = await subscribeToExchange(connection, ATTEMPTS_EXCHANGE);
      queues.onConnection(connection);
      options.onConnection(connection);
      works();
      feed.connection('broker', 'up', Date.now());
      metrics.brokerAway.set(0);
      logger.info('listening to attempts');
      await listen(subscription, options);
    } finally {
      queues.onConnection(undefined);
      await connection.close();
    }
  };
  await keepRunning(session, {
    stop,
    onFailure(error) {
      feed.connection('broker', 'away', Date.now());
      metrics.brokerAway.set(isProgrammingError(error) ? 0 : 1);
      logFailure(logger, { err: error }, 'the broker is unavailable, attempts are not shown; trying again');
    },
  });
}

export const queueDepthTask = (feed: Feed, queues: QueueDepths): Task => ({
  name: 'queue depth',
  interval: 1_000,
  runOnce: async () => feed.queues({ primary_ready: (await queues.readReady()) ?? null }),
});

/** Rejects when the connection ends or `stop` is aborted. */
async function listen(subscription: Subscription, options: ListenerOptions): Promise<never> {
  for (;;) {
    const deliveries = await unlessAborted(subscription.next(MESSAGES_AT_ONCE, 0), options.stop);
    for (const delivery of deliveries) emit(delivery, options);
    subscription.acknowledge(deliveries);
    // Under load there is always another message. Let the event loop handle requests in between.
    await new Promise((resolve) => setImmediate(resolve));
  }
}

function emit({ content, properties }: ConsumeMessage, audience: Audience): void {
  const { feed, metrics } = audience;
  let records: AttemptRecord[];
  let tally: Tally | undefined;
  try {
    records = readRecords(content);
    tally = readTally(properties.headers);
  } catch {
    metrics.unreadable.inc();
    return;
  }
  metrics.attempts.inc(tally?.attempts ?? 0);
  if (tally)
    feed.successes(
      sourceOf(tally.example),
      tally,
      attemptEventOf({ ...shownRecord(tally.example, audience), outcome: 'succeeded' }, audience),
    );
  showAttempts(records, audience);
}

/** Like `addAttempts`, for the main feed, whose attempts also count in the metrics. */
export function showAttempts(records: readonly AttemptRecord[], audience: Audience, count = records.length): void {
  audience.onAttempts();
  audience.metrics.attempts.inc(count);
  addAttempts(records, audience, count);
}

/** If the records are a sample of `count` attempts, each of them is counted several times. */
export function addAttempts(records: readonly AttemptRecord[], audience: Audience, count: number): void {
  const { feed, showsFailures } = audience;
  for (const [index, given] of records.entries()) {
    const record = shownRecord(given, audience);
    const weight = Math.ceil((count - index) / records.length);
    const { outcome, cycle, processing, step_attempt, step_number = 1 } = record;
    const position = {
      cycle,
      attempt: step_attempt ?? processing.processing_attempts,
      step: step_number,
      isEarly: endedEarly(record),
    };
    if (outcome !== 'advanced') {
      const isShown = showsFailures || outcome === 'succeeded';
      const make = () => attemptEventOf({ ...record, outcome }, audience);
      feed.attempt(sourceOf(record), outcome, isShown ? make : undefined, position, weight);
    } else if (cycle === 0 && processing.processing_attempts === 1) {
      const { message_id, processed_at: at } = record;
      const kind = record.kind !== undefined && { kind: shortened(record.kind) };
      feed.arrived({ message_id, ...kind, source: sourceOf(record), title: shortTitleOf(record), at });
    }
  }
}

function shownRecord(record: AttemptRecord, { hasLaxConsumer }: Audience): AttemptRecord {
  if (!hasLaxConsumer?.(record.kind ?? '')) return record;
  const { title, error } = record;
  return { ...record, ...(title && { title: HIDDEN }), ...(error && { error: { ...error, message: HIDDEN } }) };
}

/** The source of a message, or `unknown` if the message could not be parsed. */
export const sourceOf = (record: AttemptRecord): string => claimedSource(record) ?? 'unknown';

function attemptEventOf(
  record: AttemptRecord & Pick<AttemptEvent, 'outcome'>,
  { kinds, attemptFields }: Audience,
): AttemptEvent {
  const { processing, outcome, error } = record;
  const limit = record.max_attempts ?? kinds.get(record.kind ?? '')?.retries?.attempts;
  const event: AttemptEvent = {
    message_id: record.message_id,
    ...(record.kind !== undefined && { kind: shortened(record.kind) }),
    cycle: record.cycle,
    attempt: processing.processing_attempts,
    ...(limit !== undefined && { max_attempts: limit }),
    outcome,
    source: sourceOf(record),
    title: shortTitleOf(record),
    at: record.processed_at,
    duration_ms: record.duration_ms ?? null,
    error: error ? { kind: error.kind, message: shortened(error.message) } : null,
    reason: outcome === 'dead' ? deadLetterReason(error?.kind) : null,
    next_attempt_at: record.next_attempt_at ?? null,
    ...stepRecordOf(record),
  };
  for (const fieldsOf of attemptFields) Object.assign(event, fieldsOf(record));
  return event;
}

function shortTitleOf(record: AttemptRecord): string | null {
  const title = titleOfRecord(record);
  return title === undefined ? null : shortened(title);
}

/** Transient failures are only dead-lettered once attempts are exhausted. For any other failure, the error kind is the reason. */
const deadLetterReason = (kind: string | undefined): string =>
  kind === undefined || kind === 'transient' ? 'attempts_exhausted' : kind;

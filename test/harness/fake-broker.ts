import { isDeepStrictEqual } from 'node:util';
import type { ConsumeMessage } from 'amqplib';
import { pino } from 'pino';
import { expect } from 'vitest';
import { createBatchSize } from '../../consumer/pipeline/batch-size.ts';
import { createWakeUps } from '../../consumer/scheduler/wake-ups.ts';
import { createLeaseKeeper } from '../../consumer/scheduler/keeper.ts';
import { createEvents } from '../../consumer/observers/events.ts';
import { createConsumerMetrics } from '../../consumer/observers/metrics.ts';
import { createDecide } from '../../consumer/pipeline/outcome.ts';
import { queueFeed, type QueueOptions } from '../../consumer/broker/feed.ts';
import { brokerOutlet } from '../../consumer/broker/outlet.ts';
import { type PipelineContext, runLane } from '../../consumer/lane.ts';
import { emptyQuarantine } from '../../consumer/quarantine/quarantine.ts';
import { suspectsIn, withoutSuspects } from '../../consumer/broker/suspects.ts';
import { createTables } from '../../consumer/tables/tables.ts';
import { classifyDestinationError } from '../../db/errors.ts';
import type { Pool } from '../../db/pool.ts';
import { attemptKey, type AttemptRecord } from '../../messages/attempt-record.ts';
import { kindsOf, type Kind, type Kinds } from '../../messages/message-kind.ts';
import { type Lane, lanesOf, PRIMARY_LANE } from '../../messages/lanes.ts';
import { order } from '../../plugins/orders/kind.ts';
import type { OrderMessage } from '../../plugins/orders/message.ts';
import { retryPolicyOf } from '../../messages/retries.ts';
import { readRecords } from '../../rabbitmq/attempt-records.ts';
import type { Publication, Publish } from '../../rabbitmq/publisher.ts';
import { chooseRetryTransport, readTicket, TICKET_TYPE } from '../../rabbitmq/tickets.ts';
import { ATTEMPT_LOG_QUEUE, DEAD_LETTER_EXCHANGE, quarantineQueue, RETRIES_EXCHANGE } from '../../rabbitmq/topology.ts';
import { deliveryOf } from './deliveries.ts';
import { NO_STORES } from './settlements.ts';

/** The number of attempts before a message becomes a dead letter. */
export const MAX_ATTEMPTS = 3;
/** The broker's only user. */
export const TRUST = { user: 'us', sources: new Set<unknown>(['us']) };
/** Milliseconds. Tickets come back immediately, and with a short delay they are still on time. */
const DELAY = 10;

const logger = pino({ level: 'silent' });
const metrics = createConsumerMetrics();

/** The broker's outlet, on a `publish` of the test. It drops records. */
export function outletOn(publish: Publish, kinds: Kinds, delay = DELAY) {
  const transport = chooseRetryTransport('ttl', [delay], { offersDelayedExchange: false, version: '4.3.0' });
  const context = { kinds, trust: TRUST, ttl: 3_600_000, maxAttemptsOf: () => MAX_ATTEMPTS, recordListeners: [] };
  return {
    ...brokerOutlet(publish, transport, { ...context, ending: new AbortController().signal }),
    tally: () => undefined,
  };
}

/** Repeats an operation after a deadlock, as a consumer does. */
const unlessInConflict = async <T>(operation: () => Promise<T>): Promise<T> =>
  operation().catch((error: unknown) => {
    if (classifyDestinationError(error) === 'conflict') return unlessInConflict(operation);
    throw error;
  });

/**
 * An in-memory broker with consumers that can be killed between any two steps. Tickets are delivered immediately instead of after
 * their delay, and every third one is delivered twice. If `isPatient`, delayed tickets are never delivered. Without `kinds`, it
 * processes orders.
 */
export function createFakeBroker(
  pool: Pool,
  { isPatient = false, delay = DELAY, kinds: given }: { isPatient?: boolean; delay?: number; kinds?: Kinds } = {},
) {
  const queue: ConsumeMessage[] = [];
  const quarantine: ConsumeMessage[] = [];
  /** The first record of each attempt. */
  const records = new Map<string, AttemptRecord>();
  const deadLetters: Publication[] = [];
  /** Tickets that were published before the record of the previous attempt. */
  const tooEarly: string[] = [];
  let tickets = 0;

  const putOnRecord = (record: AttemptRecord): void => {
    if (!records.has(attemptKey(record))) records.set(attemptKey(record), record);
  };
  const publishOne = ({ exchange, routingKey, type, body, headers, messageId, userId }: Publication): void => {
    if (exchange === DEAD_LETTER_EXCHANGE) {
      deadLetters.push({ exchange, routingKey: '', mandatory: true, body, headers, ...(messageId && { messageId }) });
      return;
    }
    if (routingKey === ATTEMPT_LOG_QUEUE) {
      for (const record of readRecords(body)) putOnRecord(record);
      return;
    }
    if (isDeepStrictEqual(routingKey, quarantineQueue(PRIMARY_LANE))) {
      quarantine.push(deliveryOf(body, { headers, userId }));
      return;
    }
    for (const { id, cycle, attempt } of type === TICKET_TYPE ? readTicket(JSON.parse(body.toString())) : []) {
      if (attempt > 0 && !records.has(`${id}:${cycle}:${attempt}`)) tooEarly.push(`${id}:${cycle}:${attempt}`);
    }
    if (isPatient && exchange === RETRIES_EXCHANGE) return;
    queue.push(deliveryOf(body, { type, headers, messageId, userId }));
    if (type === TICKET_TYPE && (tickets += 1) % 3 === 0) queue.push(deliveryOf(body, { type, headers, userId }));
  };

  /**
   * Runs a consumer until the queue is empty, or until it is killed at step `killedAt`. Resolves with false if it was killed. If
   * `isForgetful`, every statement runs twice, as if the first response had been lost. The message `deadly` kills the consumer. With
   * `from: 'quarantine'`, it empties the quarantine instead.
   */
  async function consume({
    killedAt = Infinity,
    isForgetful = false,
    deadly = '',
    from = 'lane',
  } = {}): Promise<boolean> {
    let steps = 0;
    const cutOff = new AbortController();
    const step = () => {
      steps += 1;
      if (steps < killedAt) return;
      cutOff.abort();
      throw new Error('killed');
    };
    const source = from === 'lane' ? queue : quarantine;
    const unacknowledged = new Set<ConsumeMessage>();
    const subscription: QueueOptions['subscription'] = {
      next: async (limit) => {
        await new Promise(setImmediate);
        step();
        const taken = source.splice(0, limit);
        for (const one of taken) unacknowledged.add(one);
        return taken;
      },
      acknowledge: (deliveries) => {
        for (const one of deliveries) {
          step();
          unacknowledged.delete(one);
        }
      },
      fail: () => (steps = Infinity),
    };
    const killing: Kind<OrderMessage> = {
      ...order,
      handle: (message, about) => {
        if (message.message_id === deadly) {
          steps = Infinity;
          throw new Error('killed');
        }
        return order.handle(message, about);
      },
    };
    const kinds = given ?? kindsOf(killing);
    const lanes = lanesOf(kinds);
    const publish = async (publications: Publication[]) => {
      for (const publication of publications) {
        await new Promise(setImmediate);
        step();
        publishOne(publication);
      }
      step();
    };
    /** Statements that are not retried during an outage fail too once the consumer is dead. */
    const mortalPool = {
      query: (...query: unknown[]) => (step(), (pool.query as (...query: unknown[]) => unknown)(...query)),
      connect: () => pool.connect(),
    } as unknown as Pool;
    const lane = lanes.all.get(PRIMARY_LANE) as Lane;
    const context: PipelineContext = {
      ...{ pool: from === 'lane' ? pool : mortalPool, kinds, lanes, metrics, logger },
      ...outletOn(publish, kinds, delay),
      lane,
      tables: createTables({ pool, kinds, lanes, logger }),
      trust: TRUST,
      ttl: 3_600_000,
      decide: createDecide(kinds, () => retryPolicyOf(MAX_ATTEMPTS, `${delay}ms`)),
      maxAttemptsOf: () => MAX_ATTEMPTS,
      hold: async (operation) => {
        step();
        if (isForgetful) await unlessInConflict(operation);
        const value = await unlessInConflict(operation);
        step();
        return value;
      },
      record: async (some) => {
        for (const record of some) {
          await new Promise(setImmediate);
          step();
          putOnRecord(record);
        }
      },
      openSession: () => expect.unreachable('these handlers send no queries'),
      stores: NO_STORES,
      isAnswering: () => Promise.resolve(true),
      blockage: () => undefined,
      timeout: 60_000,
      batchSize: createBatchSize(20, () => undefined),
      cutOff: cutOff.signal,
      events: createEvents([], logger),
      wakeUps: createWakeUps(),
      keeper: createLeaseKeeper({ leaseTime: 600_000, handlerTimeout: 60_000, outageHold: 60_000 }),
      workerFor: () => expect.unreachable('no lease expires here'),
      onLimiter: () => undefined,
      onHold: () => undefined,
      onSettled: () => undefined,
    };
    try {
      const innocent = withoutSuspects(subscription, publish, () => undefined, context);
      if (from === 'lane') await runLane(context, queueFeed({ subscription: innocent, batchWait: 0 }));
      else
        await emptyQuarantine({ ...context, stop: cutOff.signal }, (worker) =>
          suspectsIn(subscription, publish, worker),
        );
      return steps !== Infinity;
    } catch (error) {
      if (!(error instanceof Error) || error.message !== 'killed') throw error;
      return false;
    } finally {
      for (const { content, properties } of unacknowledged) {
        const earlier = Number(properties.headers?.['x-delivery-count'] ?? 0) + 1;
        source.unshift(deliveryOf(content, { ...(properties as object), earlier }));
      }
    }
  }

  return { queue, quarantine, records, deadLetters, tooEarly, publish: publishOne, consume };
}

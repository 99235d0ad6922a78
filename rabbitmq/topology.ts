import { type Lanes, PRIMARY_LANE } from '../messages/lanes.ts';

/**
 * The exchanges, queues and bindings of the system as data. `declare.ts` declares them. All are durable. Queue names include
 * arguments that can change: `wait_10000` holds messages for 10,000 ms, so a changed delay leads to a new queue instead of a
 * conflict. A topology contains real names, with the prefix.
 */
export interface Topology {
  /** If true, a user who may not declare it relies on the consumers to do so. */
  isOptional?: boolean;
  exchanges: Exchange[];
  queues: Queue[];
  bindings: Binding[];
}
interface Binding {
  exchange: string;
  queue: string;
  routingKey: string;
  /** For a headers exchange. */
  arguments?: Record<string, string>;
}
export interface Exchange {
  name: string;
  type: 'direct' | 'fanout' | 'topic' | 'headers' | 'x-delayed-message';
  arguments: Record<string, string>;
}
export interface Queue {
  name: string;
  arguments: Record<string, string | number | boolean>;
  /** True if the destination database has its messages, too. */
  holdsCopies?: boolean;
}

/**
 * The name of one of our exchanges or queues, which still lacks `RABBITMQ_PREFIX`. It is not a string, so that it cannot reach the broker or
 * a user without passing through `realName`.
 */
export interface OwnName {
  readonly unprefixed: string;
}
/** A string is used as it is, like the name of another program's queue. */
export type Name = OwnName | string;

export const ownName = (unprefixed: string): OwnName => ({ unprefixed });
export const realName = ({ prefix }: { prefix: string }, name: Name): string =>
  typeof name === 'string' ? name : prefix + name.unprefixed;

/** A topology depends on the major version of RabbitMQ and on our prefix. A connection has both. */
interface Broker {
  major: number;
  prefix: string;
}

export const ORDERS_EXCHANGE = ownName('orders');
export const DELAYED_EXCHANGE = ownName('orders_delayed');
export const RETRIES_EXCHANGE = ownName('retries');
export const DEAD_LETTER_EXCHANGE = ownName('dlq');
export const ATTEMPTS_EXCHANGE = ownName('attempts');
export const PRIMARY_QUEUE = ownName('primary_queue');
export const DEAD_LETTER_QUEUE = ownName('dlq_queue');
export const ATTEMPT_LOG_QUEUE = ownName('attempt_log');
export const KAFKA_QUEUE = ownName('kafka_events');
/** The routing key of `primary_queue`. Routing keys have no prefix, because their exchanges do. */
export const ORDER_ROUTING_KEY = 'order';

export const laneQueue = (lane: string): OwnName => (lane === PRIMARY_LANE ? PRIMARY_QUEUE : ownName(`lane_${lane}`));
/** Holds the deliveries of a lane whose consumers crashed, see `consumer/quarantine/quarantine.ts`. */
export const quarantineQueue = (lane: string): OwnName =>
  ownName(lane === PRIMARY_LANE ? 'quarantine' : `quarantine_${lane}`);
/** The routing key from `orders` and `orders_delayed` to the queue of a lane. */
export const laneKey = (lane: string): string => (lane === PRIMARY_LANE ? ORDER_ROUTING_KEY : `lane_${lane}`);

/** The queue that passes a lane's messages to the scheduler in order, see `consumer/scheduler/intake.ts`. */
export const intakeQueue = (lane: string): OwnName => ownName(`intake_${lane}`);
/** The routing key from `orders` to the intake queue of an ordered kind. */
export const orderedKey = (kind: string): string => `ordered_${kind}`;
/** The routing key of the intake queue of lane `primary`, which also takes the scheduled messages and the commands of unordered kinds. */
export const INTAKE_KEY = 'intake';
/** No binding has this routing key. */
export const NOWHERE = 'order-ingestion: nowhere';
/** AMQP limits routing keys to this many bytes. */
export const LONGEST_KEY = 255;

/** Selects the queue in which tickets wait for `delay` milliseconds with transport `ttl`. */
export const waitHeaders = (delay: number): Record<string, string> => ({ delay: String(delay) });

const exchangeOf = (broker: Pick<Broker, 'prefix'>, name: OwnName, type: Exchange['type']): Exchange => ({
  name: realName(broker, name),
  type,
  arguments: {},
});
const bindingOf = (broker: Broker, exchange: OwnName, queue: OwnName, routingKey: string): Binding => ({
  exchange: realName(broker, exchange),
  queue: realName(broker, queue),
  routingKey,
});

/** Announces every attempt, routed by outcome, to any queue that is bound to it. */
const attemptsExchange = (broker: Broker): Exchange => exchangeOf(broker, ATTEMPTS_EXCHANGE, 'topic');
/** Holds tickets for the time in their `x-delay` header with transport `plugin`. */
export const delayedExchange = (broker: Pick<Broker, 'prefix'>): Exchange => ({
  ...exchangeOf(broker, DELAYED_EXCHANGE, 'x-delayed-message'),
  arguments: { 'x-delayed-type': 'direct' },
});

/**
 * The argument with which a queue overrides `consumer_timeout`, after which the broker takes unacknowledged deliveries back.
 * Handlers and outages can take longer than its default of 30 minutes, and heartbeats detect a consumer that hangs.
 */
export const TIMEOUT_ARGUMENT = 'x-consumer-timeout';
/** About 24 days, in milliseconds. */
const CONSUMER_TIMEOUT = 2 ** 31 - 1;

/**
 * A replicated queue without a delivery limit. RabbitMQ 4.0 and later have a default limit of 20, which `x-delivery-limit: -1`
 * disables. Earlier versions do not limit redeliveries, and 3.10 would drop messages at their first redelivery if it were -1.
 */
export const quorumQueue = (broker: Broker, name: OwnName, more: Queue['arguments'] = {}): Queue => ({
  name: realName(broker, name),
  arguments: {
    'x-queue-type': 'quorum',
    ...(broker.major >= 4 && { 'x-delivery-limit': -1, [TIMEOUT_ARGUMENT]: CONSUMER_TIMEOUT }),
    ...more,
  },
});

/** The topology of web processes, which subscribe to attempts, see `subscription.ts`. */
export const webTopology = (broker: Broker): Topology => ({
  exchanges: [attemptsExchange(broker)],
  queues: [],
  bindings: [],
});

/** The topology of source APIs. They declare the queues too, because their messages would be unroutable before the first consumer starts. */
export const sourceTopology = (broker: Broker, lanes: readonly string[] = [PRIMARY_LANE]): Topology => ({
  exchanges: [exchangeOf(broker, ORDERS_EXCHANGE, 'direct')],
  // The queues need no dead-letter exchange, because only consumers dead-letter messages, with a reason and a row in the destination.
  queues: lanes.map((lane) => quorumQueue(broker, laneQueue(lane), { 'x-overflow': 'reject-publish' })),
  bindings: lanes.map((lane) => bindingOf(broker, ORDERS_EXCHANGE, laneQueue(lane), laneKey(lane))),
});

export const orderedLanesOf = ({ all }: Lanes): string[] =>
  [...all.values()].flatMap(({ name, ordered }) => (ordered ? name : []));

/**
 * The intake queues of some lanes, without their exchange. We never remove the binding of a kind, because a consumer with an older config would
 * otherwise turn off ordering for that kind.
 */
export const intakeTopology = (broker: Broker, lanes: Lanes, names = orderedLanesOf(lanes)): Topology => ({
  exchanges: [],
  queues: names.map((lane) =>
    quorumQueue(broker, intakeQueue(lane), { 'x-single-active-consumer': true, 'x-overflow': 'reject-publish' }),
  ),
  bindings: names.flatMap((lane) =>
    [...lanes.orderedIn(lane).map(orderedKey), ...(lane === PRIMARY_LANE ? [INTAKE_KEY] : [])].map((key) =>
      bindingOf(broker, ORDERS_EXCHANGE, intakeQueue(lane), key),
    ),
  ),
});

/** Adds intake queues to a topology. They are bound first, because senders that find no binding for a kind use the queue of its lane. */
export const withIntake = (topology: Topology, { queues, bindings }: Topology): Topology => ({
  ...topology,
  queues: [...topology.queues, ...queues],
  bindings: [...bindings, ...topology.bindings],
});

/** The topology of the desk, which publishes tickets, dead letters and attempt records. */
export function deskTopology(broker: Broker, lanes: readonly string[] = [PRIMARY_LANE]): Topology {
  const { exchanges, queues, bindings } = sourceTopology(broker, lanes);
  return {
    exchanges: [...exchanges, exchangeOf(broker, DEAD_LETTER_EXCHANGE, 'fanout')],
    queues: [
      ...queues,
      { ...quorumQueue(broker, DEAD_LETTER_QUEUE), holdsCopies: true },
      quorumQueue(broker, ATTEMPT_LOG_QUEUE),
    ],
    bindings: [...bindings, bindingOf(broker, DEAD_LETTER_EXCHANGE, DEAD_LETTER_QUEUE, '')],
  };
}

/**
 * The size limit of the queue for Kafka. This is about a million attempts, or 20 minutes at 1,000 per second. Without a limit, a long outage of Kafka
 * would fill the disk, and RabbitMQ would block all publishers.
 */
const MAX_BYTES_FOR_KAFKA = 1024 ** 3;

/** The topology of the Kafka relay. After its first start, the queue keeps attempts while the relay or Kafka is unavailable. */
export const kafkaRelayTopology = (broker: Broker): Topology => ({
  exchanges: [attemptsExchange(broker)],
  queues: [
    quorumQueue(broker, KAFKA_QUEUE, {
      'x-max-length-bytes': MAX_BYTES_FOR_KAFKA,
      // Publishers are notified of messages that do not fit, and count them.
      'x-overflow': 'reject-publish',
      // Only one relay is active at a time, which preserves the order of attempts. Another one takes over when it stops.
      'x-single-active-consumer': true,
    }),
  ],
  bindings: [bindingOf(broker, ATTEMPTS_EXCHANGE, KAFKA_QUEUE, '#')],
});

/** The topology of consumers. Transport `ttl` needs a queue for each of `ttlDelays` (ms), and transport `plugin` needs the delayed exchange. */
export function consumerTopology(
  broker: Broker,
  retry: { ttlDelays: readonly number[]; delayedExchange: boolean },
  lanes: readonly string[] = [PRIMARY_LANE],
): Topology {
  const { exchanges, queues, bindings } = deskTopology(broker, lanes);
  const delays = [...new Set(retry.ttlDelays)];
  // Quarantined messages may crash the process that runs them, so they run one at a time, even with several consumers.
  const quarantines = lanes.map((lane) =>
    quorumQueue(broker, quarantineQueue(lane), { 'x-single-active-consumer': true }),
  );
  return {
    exchanges: [
      ...exchanges,
      attemptsExchange(broker),
      ...(delays.length > 0 ? [exchangeOf(broker, RETRIES_EXCHANGE, 'headers')] : []),
      ...(retry.delayedExchange ? [delayedExchange(broker)] : []),
    ],
    queues: [
      ...queues,
      ...quarantines,
      ...delays.map((delay) =>
        quorumQueue(broker, waitQueue(delay), {
          'x-message-ttl': delay,
          // Expired tickets keep their routing key, which is that of their lane.
          'x-dead-letter-exchange': realName(broker, ORDERS_EXCHANGE),
          // Without at-least-once, which requires reject-publish, an expired ticket could be lost on its way back.
          'x-dead-letter-strategy': 'at-least-once',
          'x-overflow': 'reject-publish',
        }),
      ),
    ],
    bindings: [
      ...bindings,
      ...delays.map((delay) => ({
        ...bindingOf(broker, RETRIES_EXCHANGE, waitQueue(delay), ''),
        arguments: { ...waitHeaders(delay), 'x-match': 'all' },
      })),
      ...(retry.delayedExchange
        ? lanes.map((lane) => bindingOf(broker, DELAYED_EXCHANGE, laneQueue(lane), laneKey(lane)))
        : []),
    ],
  };
}

const waitQueue = (delay: number): OwnName => ownName(`wait_${delay}`);

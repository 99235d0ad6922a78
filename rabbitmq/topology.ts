import { type Lanes, PRIMARY_LANE } from '../messages/lanes.ts';

/**
 * Describes the exchanges, queues and bindings that `declare.ts` declares. All are durable, and their names include the prefix. Configurable
 * arguments are part of the queue name (`wait_10000` holds messages for 10,000 ms), so changing a delay creates a new queue instead of a conflict.
 */
export interface Topology {
  /**
   * If true, permission errors are ignored, and the consumers are expected to declare the topology. So with a user that may only publish, a
   * consumer has to start first, and the broker logs the refused requests of each connection.
   */
  isOptional?: boolean;
  exchanges: Exchange[];
  queues: Queue[];
  bindings: Binding[];
}
interface Binding {
  exchange: string;
  queue: string;
  routingKey: string;
  /** The header values to match, if the queue is bound to a headers exchange. */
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
  /** True if the queue's messages are also stored in the destination database. */
  holdsCopies?: boolean;
}

/**
 * One of our exchange or queue names, without `RABBITMQ_PREFIX`. It is wrapped in an object so that it must go through `realName` before
 * being sent to the broker or shown to a user.
 */
export interface OwnName {
  readonly unprefixed: string;
}
/** Plain strings, such as another program's queue name, are not prefixed. */
export type Name = OwnName | string;

export const ownName = (unprefixed: string): OwnName => ({ unprefixed });
export const realName = ({ prefix }: { prefix: string }, name: Name): string =>
  typeof name === 'string' ? name : prefix + name.unprefixed;

/** A topology depends on the RabbitMQ major version and our prefix. `BrokerConnection` satisfies this interface. */
interface Broker {
  major: number;
  prefix: string;
}

export const ORDERS_EXCHANGE = ownName('orders');
export const DELAYED_EXCHANGE = ownName('orders_delayed');
export const RETRIES_EXCHANGE = ownName('retries');
export const DEAD_LETTER_EXCHANGE = ownName('dlq');
export const ATTEMPTS_EXCHANGE = ownName('attempts');
export const REPORTS_EXCHANGE = ownName('process_reports');
export const OWN_EXCHANGES = [
  ORDERS_EXCHANGE,
  DELAYED_EXCHANGE,
  RETRIES_EXCHANGE,
  DEAD_LETTER_EXCHANGE,
  ATTEMPTS_EXCHANGE,
  REPORTS_EXCHANGE,
];
export const PRIMARY_QUEUE = ownName('primary_queue');
export const DEAD_LETTER_QUEUE = ownName('dlq_queue');
export const ATTEMPT_LOG_QUEUE = ownName('attempt_log');
export const KAFKA_QUEUE = ownName('kafka_events');
/** The routing key for `primary_queue`. Routing keys need no prefix, because the exchanges are already prefixed. */
export const ORDER_ROUTING_KEY = 'order';

export const laneQueue = (lane: string): OwnName => (lane === PRIMARY_LANE ? PRIMARY_QUEUE : ownName(`lane_${lane}`));
/** Holds a lane's deliveries after their consumers have crashed. See `consumer/quarantine/quarantine.ts`. */
export const quarantineQueue = (lane: string): OwnName =>
  ownName(lane === PRIMARY_LANE ? 'quarantine' : `quarantine_${lane}`);
/** A lane's routing key on the `orders` and `orders_delayed` exchanges. */
export const laneKey = (lane: string): string => (lane === PRIMARY_LANE ? ORDER_ROUTING_KEY : `lane_${lane}`);

/** The queue that feeds a lane's messages to the scheduler in order. See `consumer/broker/intake.ts`. */
export const intakeQueue = (lane: string): OwnName => ownName(`intake_${lane}`);
/** The key that routes an ordered kind from `orders` to its intake queue. */
export const orderedKey = (kind: string): string => `ordered_${kind}`;
/** The routing key for the primary lane's intake queue. Unordered kinds use it for scheduled messages and commands. */
export const INTAKE_KEY = 'intake';
/** If this key is bound, publishers may send lists to the lane. It carries only their probes. */
export const listsKey = (lane: string): string => `lists_${lane}`;
/** No binding has this routing key. */
export const NOWHERE = 'order-ingestion: nowhere';
/** AMQP limits routing keys to this many bytes. */
export const LONGEST_KEY = 255;

/** For the `ttl` transport: headers that route a ticket to the wait queue for `delay` milliseconds. */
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

/** Every attempt is published to this exchange, with its outcome as the routing key. */
const attemptsExchange = (broker: Broker): Exchange => exchangeOf(broker, ATTEMPTS_EXCHANGE, 'topic');
/** For the `plugin` transport: the exchange that delays tickets according to their `x-delay` header. */
export const delayedExchange = (broker: Pick<Broker, 'prefix'>): Exchange => ({
  ...exchangeOf(broker, DELAYED_EXCHANGE, 'x-delayed-message'),
  arguments: { 'x-delayed-type': 'direct' },
});

/**
 * The queue argument that overrides `consumer_timeout`, the broker's acknowledgment deadline. Handlers and outages can outlast the
 * 30-minute default, and heartbeats already detect a hung consumer.
 */
export const TIMEOUT_ARGUMENT = 'x-consumer-timeout';
/** About 24 days, in milliseconds. */
const CONSUMER_TIMEOUT = 2 ** 31 - 1;

/**
 * A replicated queue with no delivery limit. RabbitMQ 4.0 and later default to a limit of 20, so we disable it with -1. Earlier versions
 * have no default limit, and on 3.10 a limit of -1 would drop messages on their first redelivery.
 */
export const quorumQueue = (broker: Broker, name: OwnName, more: Queue['arguments'] = {}): Queue => ({
  name: realName(broker, name),
  arguments: {
    'x-queue-type': 'quorum',
    ...(broker.major >= 4 && { 'x-delivery-limit': -1, [TIMEOUT_ARGUMENT]: CONSUMER_TIMEOUT }),
    ...more,
  },
});

/** The topology for web processes, which subscribe to attempts. See `subscription.ts`. */
export const webTopology = (broker: Broker): Topology => ({
  exchanges: [attemptsExchange(broker)],
  queues: [],
  bindings: [],
});

/** See `reports.ts`. */
export const reportsTopology = (broker: Broker): Topology => ({
  exchanges: [exchangeOf(broker, REPORTS_EXCHANGE, 'fanout')],
  queues: [],
  bindings: [],
});

/** The topology for source APIs. It includes the queues, because messages would otherwise be unroutable until the first consumer starts. */
export const sourceTopology = (broker: Broker, lanes: readonly string[] = [PRIMARY_LANE]): Topology => ({
  exchanges: [exchangeOf(broker, ORDERS_EXCHANGE, 'direct')],
  // No dead-letter exchange is needed. Consumers do all dead-lettering themselves, recording a reason and a row in the destination.
  queues: lanes.map((lane) => quorumQueue(broker, laneQueue(lane), { 'x-overflow': 'reject-publish' })),
  bindings: lanes.map((lane) => bindingOf(broker, ORDERS_EXCHANGE, laneQueue(lane), laneKey(lane))),
});

export const orderedLanesOf = ({ all, orderedIn }: Lanes): string[] =>
  [...all.keys()].filter((name) => orderedIn(name).length > 0);

/**
 * The intake queues and bindings for the given lanes. We never remove bindings, because a consumer with an outdated config could then
 * disable a kind's ordering.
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

/** Adds intake queues to a topology. Their bindings are declared first, because until those exist, senders publish straight to the lane's queue. */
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
 * The Kafka queue's size limit: about a million attempts, or 20 minutes at 1,000 per second. Without a limit, a long Kafka outage would
 * fill the disk, and RabbitMQ would block all publishers.
 */
export const MAX_BYTES_FOR_KAFKA = 1024 ** 3;

/** The Kafka relay's topology. Once the relay has declared the queue, attempts are buffered there whenever the relay or Kafka is down. */
export const kafkaRelayTopology = (broker: Broker): Topology => ({
  exchanges: [attemptsExchange(broker)],
  queues: [
    quorumQueue(broker, KAFKA_QUEUE, {
      'x-max-length-bytes': MAX_BYTES_FOR_KAFKA,
      // Nack messages when the queue is full, so that consumers notice. See `consumer/broker/kafka-queue.ts`.
      'x-overflow': 'reject-publish',
      // Only one relay is active at a time, which keeps attempts in order. A standby takes over if the active relay stops.
      'x-single-active-consumer': true,
    }),
  ],
  bindings: [bindingOf(broker, ATTEMPTS_EXCHANGE, KAFKA_QUEUE, '#')],
});

/** The consumer topology. Retries need either the delayed-message exchange or one wait queue for each delay in `ttlDelays` (ms). */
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
          // Expired tickets keep their routing key, so they return to their lane.
          'x-dead-letter-exchange': realName(broker, ORDERS_EXCHANGE),
          // At-least-once prevents expired tickets from being lost during dead-lettering. It requires reject-publish.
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
/** The queue that we bind to another program's exchange for a kind. */
export const boundQueue = (kind: string): OwnName => ownName(`from_${kind}`);

/** Whether one of our queues can have this name, after its prefix. */
export function isOwnQueue(name: string): boolean {
  const rest = name.slice(name.indexOf('_') + 1);
  const fixed = [PRIMARY_QUEUE, quarantineQueue(PRIMARY_LANE), DEAD_LETTER_QUEUE, ATTEMPT_LOG_QUEUE, KAFKA_QUEUE];
  const named = [laneQueue, intakeQueue, quarantineQueue, boundQueue].map((queueOf) => queueOf(rest));
  return [...fixed, ...named, waitQueue(Number(rest))].some(({ unprefixed }) => unprefixed === name);
}

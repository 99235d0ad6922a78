// Lists and validates the external queues in a config.
import type { PartContext } from '../../consumer/plugin.ts';
import { fieldsOf, hashOf, idOfName, MAX_SYSTEM_LENGTH } from '../../messages/body.ts';
import type { AnyKind, Kinds } from '../../messages/message-kind.ts';
import { lanesOf } from '../../messages/lanes.ts';
import type { OwnBroker } from '../../messages/plugin.ts';
import type { RetriesOf } from '../../rabbitmq/hazards/retries.ts';
import {
  boundQueue,
  consumerTopology,
  intakeTopology,
  kafkaRelayTopology,
  type Name,
  quorumQueue,
  realName,
  type Topology,
} from '../../rabbitmq/topology.ts';
import { ConfigurationError, faultOfUrl, splitUrls } from '../../runtime/configuration.ts';
import type { Task } from '../../runtime/tasks.ts';
import { fits } from '../../runtime/wildcards.ts';
import type { Decoding } from './decode.ts';
import type { StoreDeliveries } from './store.ts';
import type { Tallies } from './tally.ts';

/** A queue that other programs publish to. */
export interface ForeignQueue {
  /** The source name shown in the balance. It is independent of the URL and our prefix. */
  source: string;
  name: Name;
  /** The broker URL, or undefined to use `RABBITMQ_URL`. Empty if the option was given without a value, which only fails in processes that connect. */
  url: string | undefined;
  /** Set if this stands for the dead-letter queues whose names match. `*` matches any text. */
  patterns?: readonly string[];
  /** Set if we own the queue and bind it to another program's exchange. */
  binding?: { exchange: string; routingKeys: readonly string[] };
}

export interface QueueReading {
  queue: ForeignQueue;
  decoding?: Decoding;
  /** Loads a replacement for `storeDeliveries`. */
  store?: () => Promise<StoreDeliveries>;
  /** Loads a task that runs beside the reader, and follows its progress. */
  watcher?: () => Promise<(read: ReadQueue, tallies: Tallies, context: PartContext) => Task>;
}

declare module '../../messages/message-kind.ts' {
  interface KindOptions {
    /** The queue that this kind's messages are consumed from. */
    reads?: QueueReading;
  }
}

export type ReadQueue = QueueReading & {
  kind: AnyKind;
  /** Returns the kind that would read a queue at the same `url`. A name goes before a pattern, and otherwise the first kind wins. */
  readerOf: (name: string) => AnyKind | undefined;
  retriesOf: RetriesOf;
  /** The kinds with the same `url`, including this one. */
  beside: (QueueReading & { kind: AnyKind })[];
  /** Whether a kind names or matches this dead-letter queue. Two URLs can lead to one virtual host, so all kinds count. */
  isSelected: (name: string) => boolean;
};

export const matchesPattern = (pattern: string, name: string): boolean => fits(pattern.split('*'), name);

export function queuesOf(kinds: Kinds): ReadQueue[] {
  const all = [...kinds.values()].flatMap((kind) => (kind.reads ? { ...kind.reads, kind } : []));
  const isSelected = (name: string) =>
    all.some(
      ({ kind, queue }) =>
        kind.sendsBack && (queue.patterns?.some((pattern) => matchesPattern(pattern, name)) ?? queue.name === name),
    );
  return all.map((one) => {
    const beside = all.filter(({ queue }) => queue.url === one.queue.url);
    const readerOf = (name: string) => {
      const named = beside.find(({ queue }) => !queue.patterns && queue.name === name);
      return (named ?? beside.find(({ queue }) => queue.patterns?.some((pattern) => matchesPattern(pattern, name))))
        ?.kind;
    };
    function retriesOf(name: string) {
      const reader = readerOf(name);
      return reader && reader.sendsBack?.retries !== undefined;
    }
    return { ...one, readerOf, retriesOf, beside, isSelected };
  });
}

/** Returns the queue from which a letter came, or else the one in which its kind would see it die again. */
export const deadLetterQueueOf = (queue: ForeignQueue, rabbitmq: { prefix: string }, readFrom = ''): string =>
  queue.patterns ? readFrom : realName(rabbitmq, queue.name);

/** Returns the source name of a queue. The colon prevents collisions with the sources in a config. */
export function sourceOfQueue(name: string): string {
  const source = `queue:${name}`;
  if (source.length <= MAX_SYSTEM_LENGTH) return source;
  return `${source.slice(0, MAX_SYSTEM_LENGTH - 9).toWellFormed()}~${hashOf(name).slice(0, 8)}`;
}

/** Identifies a queue among those of all brokers. It contains no credentials, which may change. */
export function hashOfQueue({ url }: Pick<ForeignQueue, 'url'>, queue: string): string {
  return idOfName(JSON.stringify([url?.replaceAll(/\/\/[^/]*@/g, '//'), queue]));
}

/** AMQP limits names and routing keys to this many bytes. */
export const LONGEST_NAME = 255;
const SOURCE = /^[\w.-]{1,57}$/;

const isKey = (value: unknown): value is string =>
  typeof value === 'string' && Buffer.byteLength(value) <= LONGEST_NAME;
const isName = (value: unknown): value is string => isKey(value) && value !== '';

const isBrokerUrl = (url: string): boolean => /^amqps?:\/\/[^/?#]/.test(url) && !faultOfUrl(url);

/** Validates the queue options, or throws a `TypeError`. If we create the queue, we name it after `firstName`, the kind's name before any rename. */
export function foreignQueueOf(options: object, kindName: string, firstName = kindName): ForeignQueue {
  const { queue, exchange, routingKey, url: given = '', source } = fieldsOf(options);
  const refuse = (why: string) => new TypeError(`kind "${kindName}": ${why}`);
  if (typeof given !== 'string' || (given !== '' && !splitUrls(given).every(isBrokerUrl)))
    throw refuse('url must look like amqp://user:password@host/vhost, with special characters percent-encoded');
  if (source !== undefined && !(typeof source === 'string' && SOURCE.test(source)))
    throw refuse('source must have 1 to 57 letters, digits, dots, hyphens and underscores');
  const url = 'url' in options ? given : undefined;

  if (exchange === undefined) {
    if (!isName(queue)) throw refuse(`queue must be the name of an existing queue, with 1 to ${LONGEST_NAME} bytes`);
    if (routingKey !== undefined)
      throw refuse('routingKey needs exchange. The bindings of an existing queue are never changed');
    return { source: sourceOfQueue(source ?? queue), name: queue, url };
  }
  if (queue !== undefined) throw refuse('use either queue, to read an existing queue, or exchange, to bind a new one');
  if (!isName(exchange))
    throw refuse(`exchange must be the name of an existing exchange, with 1 to ${LONGEST_NAME} bytes`);
  const routingKeys: unknown[] = [routingKey].flat();
  if (routingKeys.length === 0 || !routingKeys.every(isKey))
    throw refuse(
      "exchange needs routingKey: a key or a list of keys. Use '#' for all of a topic exchange, and '' for a fanout",
    );
  const name = boundQueue(firstName);
  return { source: sourceOfQueue(source ?? name.unprefixed), name, url, binding: { exchange, routingKeys } };
}

/** Returns the queue and bindings to declare. Empty if we read an existing queue. Never includes the exchange. */
export function topologyOf({ name, binding }: ForeignQueue, broker: { major: number; prefix: string }): Topology {
  if (!binding || typeof name === 'string') return { exchanges: [], queues: [], bindings: [] };
  const queue = quorumQueue(broker, name);
  const { exchange, routingKeys } = binding;
  const bindings = routingKeys.map((routingKey) => ({ exchange, queue: queue.name, routingKey }));
  return { exchanges: [], queues: [queue], bindings };
}

/** Finds kinds that would compete for a queue, or share a source name in the balance. */
export function faultsOfQueues(kinds: Kinds): string[] {
  const all = queuesOf(kinds);
  return all.flatMap(({ kind, queue }, index) =>
    all.slice(0, index).flatMap((other) => {
      const both = `kinds "${other.kind.name}" and "${kind.name}"`;
      // An empty URL means that its variable is not set, so we cannot tell which broker was intended.
      const isSameBroker = queue.url !== '' && queue.url === other.queue.url;
      if (isSameBroker && typeof queue.name === 'string' && queue.name === other.queue.name)
        return `${both} both read the queue ${queue.name}, so each would get only a part of its messages. Use one kind with "on"`;
      return queue.source === other.queue.source
        ? `${both} both have the source ${queue.source}. If their queues are different ones, give one of them the option source`
        : [];
    }),
  );
}

const NO_URL = 'its url has no value. Set the variable that it comes from, or remove url to use RABBITMQ_URL';

/** Throws a `ConfigurationError` if the `url` option is empty. */
export function brokerUrlOf({ url, source }: ForeignQueue, rabbitmq: Pick<OwnBroker, 'url'>): string {
  if (url === '') throw new ConfigurationError(`${source}: ${NO_URL}`);
  return url ?? rabbitmq.url;
}

function virtualHostOf(text: string): string {
  const { protocol, hostname, port, pathname } = new URL(text);
  const host = hostname === 'localhost' ? '127.0.0.1' : hostname;
  return `${host}:${port || (protocol === 'amqps:' ? 5671 : 5672)}/${pathname.slice(1).toLowerCase() === '%2f' ? '' : pathname.slice(1)}`;
}

/** Whether two lists of URLs have a virtual host in common. */
export const isSameVirtualHost = (urls: string, others: string): boolean =>
  splitUrls(urls).some((url) => splitUrls(others).map(virtualHostOf).includes(virtualHostOf(url)));

/** Validates the queue against the settings. Reports a missing URL, or a name that collides with one of our queues or exchanges. */
export function faultOfQueue(queue: ForeignQueue, rabbitmq: OwnBroker, kinds: Kinds): string | undefined {
  if (queue.url === '') return `${queue.source}: ${NO_URL}`;
  if (!isSameVirtualHost(brokerUrlOf(queue, rabbitmq), rabbitmq.url)) return undefined;

  const name = queue.binding?.exchange ?? realName(rabbitmq, queue.name);
  const broker = { major: 0, prefix: rabbitmq.prefix };
  const retry = { ttlDelays: [Number(/\d+$/.exec(name)?.[0] ?? 0)], delayedExchange: true };
  const lanes = lanesOf(kinds);
  const names = [...lanes.all.keys()];
  const { exchanges, queues } = consumerTopology(broker, retry, names);
  const bound = queuesOf(kinds).flatMap(({ queue: one }) => (one.binding ? { name: realName(broker, one.name) } : []));
  const own = queue.binding
    ? exchanges
    : [...queues, ...intakeTopology(broker, lanes, names).queues, ...kafkaRelayTopology(broker).queues, ...bound];
  if (!own.some((one) => one.name === name)) return undefined;
  const advice =
    rabbitmq.prefix === ''
      ? 'If another program uses this name, set RABBITMQ_PREFIX'
      : 'Name one that belongs to another program';
  return `${queue.source}: ${name} is one of our own ${queue.binding ? 'exchanges' : 'queues'}. ${advice}`;
}

/** Reports configured queues and exchanges whose names collide with our own. An unset queue URL is not reported, because only consumers need it. */
export const collisionsOf = (kinds: Kinds, rabbitmq: OwnBroker): string[] =>
  queuesOf(kinds).flatMap(({ queue }) => (queue.url === '' ? [] : (faultOfQueue(queue, rabbitmq, kinds) ?? [])));

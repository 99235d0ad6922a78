// Lists and validates the external queues in a config.
import { fieldsOf, hashOf, idOfName, MAX_SYSTEM_LENGTH } from '../../messages/body.ts';
import { type AnyKind, hasBroker, type Kinds } from '../../messages/message-kind.ts';
import { lanesOf } from '../../messages/lanes.ts';
import type { OwnBroker } from '../../messages/plugin.ts';
import { retriesIn } from '../../messages/retry-rules.ts';
import { baseKindName, kindNameIn, matchesQueue, shownName } from '../../messages/virtual-hosts.ts';
import type { RetriesOf } from '../hazards/retries.ts';
import {
  boundQueue,
  consumerTopology,
  intakeTopology,
  kafkaRelayTopology,
  type Name,
  quorumQueue,
  realName,
  type Topology,
} from '../topology.ts';
import { ConfigurationError, faultOfUrl, splitUrls } from '../../runtime/configuration.ts';
import { fits } from '../../runtime/wildcards.ts';
import type { Decoding } from './decode.ts';

/** A queue that other programs publish to. */
export interface ForeignQueue {
  /** The source name shown in the balance. It is independent of the URL and our prefix. */
  source: string;
  name: Name;
  /** The broker URL, or undefined to use `RABBITMQ_URL`. Empty if the option was given without a value, which only fails in processes that connect. */
  url: string | undefined;
  /** Set if the kind reads all dead-letter queues whose names match, instead of one queue. `*` matches any text. */
  patterns?: readonly string[];
  /** Set if the patterns apply to all virtual hosts of the broker whose names match these patterns. */
  virtualHosts?: readonly string[];
  /** The patterns do not take the queues that match one of these, which can also name a virtual host. */
  leave?: readonly string[];
  /** Replaces the virtual host of the URL. */
  virtualHost?: string | undefined;
  /** Set by `readQueueOf` if the config has `broker: false`. The health check of a connection then has no queue of ours to use. */
  isBrokerless?: boolean;
  /** Set if we own the queue and bind it to another program's exchange. */
  binding?: { exchange: string; routingKeys: readonly string[] };
}

export type Place = Pick<ForeignQueue, 'url' | 'virtualHost'>;

export interface QueueReading {
  queue: ForeignQueue;
  decoding?: Decoding;
}

declare module '../../messages/message-kind.ts' {
  interface KindOptions {
    /** The queue that this kind's messages are consumed from. */
    reads?: QueueReading;
  }
}

type KindReading = QueueReading & { kind: AnyKind };

export type ReadQueue = KindReading & {
  /**
   * Returns the kind that would read a queue in the same virtual host. A kind that names the queue wins over a pattern, and otherwise the
   * first kind wins.
   */
  readerOf: (name: string) => AnyKind | undefined;
  retriesOf: RetriesOf;
  /** The kinds with the same `url` and virtual host, including this one. */
  beside: KindReading[];
  /** Whether a kind names or matches this dead-letter queue. Two URLs can lead to one virtual host, so all kinds count. */
  isSelected: (name: string) => boolean;
};

export const matchesPattern = (pattern: string, name: string): boolean => fits(pattern.split('*'), name);

const readingOf = (kind: AnyKind): KindReading[] => (kind.reads ? [{ ...kind.reads, kind }] : []);

/** A queue is read either for the handler of a kind with `from`, or for the desk. */
export type Purpose = 'handler' | 'dead letters';

export const purposeOf = (kind: AnyKind): Purpose => (kind.sendsBack ? 'dead letters' : 'handler');

/** Lists the queues that the config names, or only those with one purpose. The kinds of other virtual hosts are left out. */
export const queuesOf = (kinds: Kinds, purpose?: Purpose): KindReading[] =>
  [...kinds.values()]
    .filter((kind) => kind.virtualHost === undefined && (purpose === undefined || purposeOf(kind) === purpose))
    .flatMap(readingOf);

/** Lists the kinds that hold this kind's letters from other virtual hosts, as far as this process has learned of them. */
export const kindsOfOtherHosts = (kinds: Kinds, { name }: AnyKind): AnyKind[] =>
  [...kinds.values()].filter((kind) => kind.virtualHost !== undefined && baseKindName(kind.name) === name);

/**
 * Returns the kind that holds the letters of `base` in a virtual host. A virtual host that has a separate kind keeps it, even if it later
 * becomes that of the URL.
 */
export function kindIn(kinds: Kinds, base: AnyKind, virtualHost: string, rabbitmq: Pick<OwnBroker, 'url'>): AnyKind {
  const name = kindNameIn(base.name, virtualHost);
  const isOfUrl = base.reads && virtualHostNameOf(base.reads.queue, rabbitmq) === virtualHost;
  return isOfUrl && !kinds.has(name) ? base : (kinds.get(name) ?? base);
}

/** Describes a kind's queue, and how it relates to the queues of the other kinds. Throws a `TypeError` if the kind reads no queue. */
export function readQueueOf(kinds: Kinds, kind: AnyKind, rabbitmq: Pick<OwnBroker, 'url'>): ReadQueue {
  const [own] = readingOf(kind);
  if (!own) throw new TypeError(`kind "${kind.name}" reads no queue`);
  const all = queuesOf(kinds);
  const here = () => virtualHostNameOf(own.queue, rabbitmq);
  const configuredName = kind.virtualHost === undefined ? kind.name : baseKindName(kind.name);
  const beside = all.flatMap((other) => {
    const { url, virtualHosts } = other.queue;
    if (url !== own.queue.url) return [];
    if (other.kind.name === configuredName) return own;
    if (!virtualHosts) return kind.virtualHost === undefined ? other : [];
    const isHere = virtualHosts.some((pattern) => matchesPattern(pattern, here()));
    return isHere ? readingOf(kindIn(kinds, other.kind, here(), rabbitmq)) : [];
  });
  const takes = ({ patterns, leave = [] }: ForeignQueue, name: string) =>
    patterns?.some((pattern) => matchesPattern(pattern, name)) === true &&
    !leave.some((pattern) => matchesQueue(pattern, { name, virtualHost: here() }));
  function readerOf(name: string): AnyKind | undefined {
    const named = beside.find(({ queue }) => !queue.patterns && queue.name === name);
    return (named ?? beside.find(({ queue }) => takes(queue, name)))?.kind;
  }
  function retriesOf(name: string, diedIn?: string): boolean | undefined {
    const reader = readerOf(name);
    const rules = reader?.sendsBack?.retries;
    return (
      reader && (diedIn === undefined ? rules : retriesIn(rules, { name: diedIn, virtualHost: here() })) !== undefined
    );
  }
  const isSelected = (name: string) =>
    all.some(
      ({ kind: { sendsBack }, queue }) => sendsBack && (queue.patterns ? takes(queue, name) : queue.name === name),
    );
  return { ...own, queue: { ...own.queue, isBrokerless: !hasBroker(kinds) }, readerOf, retriesOf, beside, isSelected };
}

/** Returns the dead-letter queue in which we would see a letter die again. For a pattern, that is the queue from which we have read it. */
export const deadLetterQueueOf = (queue: ForeignQueue, rabbitmq: { prefix: string }, readFrom = ''): string =>
  queue.patterns ? readFrom : realName(rabbitmq, queue.name);

/** Returns the source name of a queue. The colon prevents collisions with the sources in a config. */
export function sourceOfQueue(queue: string, place?: Pick<ForeignQueue, 'virtualHost'>): string {
  const name = shownName(queue, place);
  const source = `queue:${name}`;
  if (source.length <= MAX_SYSTEM_LENGTH) return source;
  return `${source.slice(0, MAX_SYSTEM_LENGTH - 9).toWellFormed()}~${hashOf(name).slice(0, 8)}`;
}

/** Identifies a queue among those of all brokers. It contains no credentials, which may change. */
export function hashOfQueue({ url, virtualHost }: Place, queue: string): string {
  const parts = [url?.replaceAll(/\/\/[^/]*@/g, '//'), queue];
  return idOfName(JSON.stringify(virtualHost === undefined ? parts : [...parts, virtualHost]));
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
export function brokerUrlOf(
  { url, source, virtualHost }: Place & { source?: string },
  rabbitmq: Pick<OwnBroker, 'url'>,
): string {
  if (url === '') throw new ConfigurationError(`${source ?? 'a queue'}: ${NO_URL}`);
  const urls = url ?? rabbitmq.url;
  if (virtualHost === undefined) return urls;
  const path = `/${encodeURIComponent(virtualHost)}`;
  return splitUrls(urls)
    .map((one) => Object.assign(new URL(one), { pathname: path }).href)
    .join(',');
}

/** Returns the decoded name of the queue's virtual host. */
export function virtualHostNameOf(queue: Place, rabbitmq: Pick<OwnBroker, 'url'>): string {
  const [url = ''] = splitUrls(brokerUrlOf(queue, rabbitmq));
  return decodeURIComponent(new URL(url).pathname.slice(1)) || '/';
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
  if (!hasBroker(kinds) || !isSameVirtualHost(brokerUrlOf(queue, rabbitmq), rabbitmq.url)) return undefined;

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

// A virtual host as plain data, read from the management API. `routing.ts` and `hazards/` draw their conclusions from it.
import { fieldsOf } from '../messages/body.ts';
import { shareReading } from '../runtime/abort.ts';
import { isOlderVersion } from '../runtime/versions.ts';
import { noteLeaderChanges, type Replicas } from './leaders.ts';
import { ignoreManagementError, type Management, ManagementError } from './management.ts';
import { policiesFor, type Policy, readPolicies, settingsOf } from './policies.ts';
import { isSampleQueue } from './sample-queue.ts';

export interface Survey {
  /** When the first request began, according to `performance.now()`. */
  takenAt: number;
  /** The broker's major version. */
  major: number;
  /** Whether the broker adds the headers `x-last-death-*`, as it does since 3.13. */
  namesLastDeath: boolean;
  queues: ReadonlyMap<string, SurveyedQueue>;
  /** The default exchange is not included. */
  exchanges: ReadonlyMap<string, SurveyedExchange>;
  policies: readonly Policy[];
  /** False if the broker collects none. Only AMQP then counts messages and consumers. */
  hasStatistics: boolean;
  /** Whether the statistics count deliveries, which is the only way to see a program that polls. */
  seesPollers: boolean;
}

export interface Binding {
  source: string;
  destination: string;
  isToQueue: boolean;
  key: string;
  arguments: Readonly<Record<string, unknown>>;
}

export interface SurveyedExchange {
  name: string;
  type: string;
  /** The type by which a delayed exchange routes. */
  delayedType?: string | undefined;
  isInternal: boolean;
  alternate?: string | undefined;
  /** The bindings whose source it is. */
  bindings: Binding[];
}

/** The limits are those in effect, whether they come from an argument, a policy or an operator policy. Times are in milliseconds. */
export interface SurveyedQueue extends Replicas {
  name: string;
  /** `classic`, `quorum`, `stream`, or the type of a plugin. */
  type: string;
  isAutoDelete?: boolean;
  isExclusive?: boolean;
  isTransient?: boolean;
  isDown?: boolean;
  hasPriorities?: boolean;
  hasSingleActiveConsumer?: boolean;
  maxLength?: number | undefined;
  maxBytes?: number | undefined;
  dropsHead?: boolean;
  ttl?: number | undefined;
  expires?: number | undefined;
  deliveryLimit?: number | undefined;
  deadLettering?: { exchange: string; routingKey?: string | undefined } | undefined;
  /** The policy that applies to it, apart from an operator policy. */
  policy?: Policy | undefined;
  /** The bindings whose destination it is, without the one from the default exchange. */
  bindings: Binding[];
  /** The tags of its consumers, or `HIDDEN_CONSUMER`. This and `statistics` lag by up to `STATISTICS_LAG`, and are undefined if the broker collects none. */
  consumers?: string[] | undefined;
  /** The names of its consumers' connections. Undefined unless the broker names that of each consumer. */
  connections?: string[] | undefined;
  statistics?: Statistics | undefined;
  /** Whether a service consumes it over AMQP 1.0 or MQTT. Undefined if we see no consumer that would tell. */
  usesOtherProtocol?: boolean | undefined;
}

export interface Statistics {
  ready: number;
  readyBytes: number;
  unacknowledged: number;
  /** A running total of the messages that consumers have acknowledged, or have received without the need to. */
  finished: number;
  /** Deliveries per second. */
  rate: number;
  /** Whether a program asks for messages with `basic.get`, which does not count as a consumer. */
  isPolled: boolean;
  /** Running totals of the deliveries to consumers, of the messages that `basic.get` has returned, and of the times that it found none. */
  delivered: number;
  fetched: number;
  /** How many of those deliveries were redeliveries. */
  redelivered?: number;
  /** Undefined if the broker has no totals for the queue. */
  emptyPolls: number | undefined;
  /** Whether `emptyPolls` has risen in the last few seconds. */
  hasRecentEmptyPolls: boolean;
  /** Erlang's measure of the work that the queue has done. The queue reports it together with its depth, so a new value shows a new report. */
  reductions?: number | undefined;
}

/** Stands for the tag of a consumer that the queue counts, but that our user may not see, because it lacks the tag `monitoring`. */
export const HIDDEN_CONSUMER = '';

/** The broker collects statistics every five seconds by default. In milliseconds. */
export const STATISTICS_LAG = 6_000;
/** Statistics pass through several timers, so those of a busy broker can be this old. */
export const LONGEST_LAG = 3 * STATISTICS_LAG;
/** Quorum queues of RabbitMQ 4 have this delivery limit unless they set one. */
export const DEFAULT_DELIVERY_LIMIT = 20;
/** The largest page that the API allows. */
const PAGE_SIZE = 500;
/** The timeout of a request that lists thousands of things, in milliseconds. */
const LISTING_TIMEOUT = 20_000;

const STATISTICS_COLUMNS = [
  'messages_ready',
  'message_bytes_ready',
  'messages_unacknowledged',
  'message_stats',
  'reductions',
];
const QUEUE_COLUMNS = [
  ...['name', 'type', 'durable', 'auto_delete', 'exclusive', 'state', 'arguments', 'policy', 'operator_policy'],
  ...['consumers', 'node', 'members', 'leader'],
  ...STATISTICS_COLUMNS,
];
const CONSUMER_COLUMNS = ['consumer_tag', 'queue.name', 'channel_details.number', 'channel_details.connection_name'];

type Fields = Record<string, unknown>;

/** Needs eight requests, and another one for each further 500 queues or exchanges. Rejects with a `ManagementError`. */
export async function takeSurvey({ get, vhost }: Management): Promise<Survey> {
  const takenAt = performance.now();
  const list = async (path: string) => itemsOf(await get(path, LISTING_TIMEOUT));
  async function listPages(path: string): Promise<Fields[]> {
    const items: Fields[] = [];
    for (let page = 1, pages = 1; page <= pages; page += 1) {
      const answer = fieldsOf(await get(`${path}&page=${page}&page_size=${PAGE_SIZE}`, LISTING_TIMEOUT));
      items.push(...itemsOf(answer.items));
      pages = Number(answer.page_count);
    }
    return items;
  }

  // This request has the short timeout, so an unreachable API does not delay the caller for long.
  const overview = fieldsOf(await get('/overview?disable_stats=true&columns=rabbitmq_version,rates_mode'));
  const version = String(overview.rabbitmq_version);
  const major = Number.parseInt(version, 10);
  const [policies, queues, exchanges, bindings, consumers, user] = await Promise.all([
    readPolicies({ get, vhost }),
    listPages(`/queues/${vhost}?columns=${QUEUE_COLUMNS.join(',')}`),
    listPages(`/exchanges/${vhost}?disable_stats=true`),
    list(`/bindings/${vhost}`),
    // The API refuses this request if it collects no statistics.
    list(`/consumers/${vhost}?columns=${CONSUMER_COLUMNS.join(',')}`).catch(ignoreManagementError),
    get('/whoami').catch(ignoreManagementError),
  ]);
  // Older versions separate the tags with commas, as `String` does.
  const tags = String(fieldsOf(user).tags).split(',');
  const seesAllConsumers = tags.includes('monitoring') || tags.includes('administrator');
  const lists = { policies, queues, exchanges, bindings, consumers };
  const hasRates = overview.rates_mode !== 'none';
  return { takenAt, ...surveyOf({ ...lists, major, version, seesAllConsumers, hasRates }) };
}

function itemsOf(answer: unknown): Fields[] {
  if (!Array.isArray(answer)) throw new ManagementError('its answer is not a list. Check RABBITMQ_MANAGEMENT_URL');
  return answer.map(fieldsOf);
}

/** The answers of the management API. */
interface Listings extends Record<'queues' | 'exchanges' | 'bindings', readonly Fields[]> {
  major: number;
  /** The full version, such as `3.13.7`. */
  version?: string | undefined;
  policies: readonly Policy[];
  consumers: readonly Fields[] | undefined;
  /** Otherwise, `consumers` has only those of our own user. */
  seesAllConsumers: boolean;
  /** False if the statistics have only depths and consumers. */
  hasRates?: boolean;
}

/** Leaves out the temporary queues of our samples, so that no plan, hazard or route depends on whether one is being taken. */
export function surveyOf(listings: Listings): Omit<Survey, 'takenAt'> {
  const byName = <T extends { name: string }>(all: T[]) => new Map(all.map((one) => [one.name, one]));
  const lasting = listings.queues.filter(({ name }) => !isSampleQueue(String(name)));
  const queues = byName(lasting.map((listed) => queueOf(listed, listings)));
  const exchanges = byName(listings.exchanges.flatMap((listed) => (listed.name ? exchangeOf(listed, listings) : [])));
  for (const listed of listings.bindings) {
    const binding: Binding = {
      source: String(listed.source),
      destination: String(listed.destination),
      isToQueue: listed.destination_type === 'queue',
      key: String(listed.routing_key),
      arguments: fieldsOf(listed.arguments),
    };
    if (binding.source === '' || (binding.isToQueue && isSampleQueue(binding.destination))) continue;
    exchanges.get(binding.source)?.bindings.push(binding);
    if (binding.isToQueue) queues.get(binding.destination)?.bindings.push(binding);
  }
  for (const consumer of listings.consumers ?? []) {
    const queue = queues.get(String(fieldsOf(consumer.queue).name));
    if (!queue) continue;
    queue.consumers?.push(String(consumer.consumer_tag));
    const connection = textOf(fieldsOf(consumer.channel_details).connection_name);
    if (connection === undefined) queue.connections = undefined;
    else queue.connections?.push(connection);
    queue.usesOtherProtocol = queue.usesOtherProtocol === true || isAmqp10(consumer);
  }
  for (const { name, consumers: count } of listings.seesAllConsumers ? [] : listings.queues) {
    const tags = queues.get(String(name))?.consumers;
    while (tags && tags.length < Number(count)) tags.push(HIDDEN_CONSUMER);
  }
  const { major, version = String(major), policies, consumers, hasRates = true } = listings;
  const namesLastDeath = !isOlderVersion(version, '3.13');
  const hasStatistics = consumers !== undefined;
  return { major, namesLastDeath, queues, exchanges, policies, hasStatistics, seesPollers: hasStatistics && hasRates };
}

/**
 * The API does not name a consumer's protocol, but RabbitMQ makes the tag of an AMQP 1.0 link from its handle. RabbitMQ 4 writes that as a
 * number, and lists no channel. The plugin of RabbitMQ 3 appends its four bytes to `ctag-`.
 */
function isAmqp10({ consumer_tag: tag, channel_details: channel }: Fields): boolean {
  const text = String(tag);
  return text.startsWith('ctag-\0') || (/^\d+$/.test(text) && fieldsOf(channel).number === undefined);
}

/** The MQTT plugin names the queue of each client like this. */
const MQTT_QUEUE = /^mqtt-subscription-.*qos[01]$/s;

const textOf = (value: unknown): string | undefined => (typeof value === 'string' ? value : undefined);

function exchangeOf(listed: Fields, { policies }: Listings): SurveyedExchange {
  const name = String(listed.name);
  const byPolicy = settingsOf(policiesFor('exchange', name, policies, [listed.policy])).get(
    'alternate-exchange',
  )?.value;
  const alternate = textOf(fieldsOf(listed.arguments)['alternate-exchange'] ?? byPolicy);
  const type = String(listed.type);
  const delayedType = type === 'x-delayed-message' ? textOf(fieldsOf(listed.arguments)['x-delayed-type']) : undefined;
  return { name, type, delayedType, isInternal: listed.internal === true, alternate, bindings: [] };
}

function queueOf(listed: Fields, listings: Listings): SurveyedQueue {
  const { major, version = String(major), policies, consumers, seesAllConsumers } = listings;
  const [name, type] = [String(listed.name), String(listed.type)];
  const applying = policiesFor(type, name, policies, [listed.policy, listed.operator_policy], version);
  const settings = settingsOf(applying);
  const valuesOf = (key: string) => [fieldsOf(listed.arguments)[`x-${key}`], settings.get(key)?.value];
  const numbersOf = (key: string) => valuesOf(key).filter((value) => typeof value === 'number');
  const lowest = (values: number[]) => (values.length > 0 ? Math.min(...values) : undefined);
  const argumentFirst = (key: string) => valuesOf(key).find((value) => typeof value === 'string');

  // A quorum queue prefers the policy's overflow, and treats reject-publish-dlx as drop-head.
  const overflow = type === 'quorum' ? valuesOf('overflow').findLast(Boolean) : argumentFirst('overflow');
  const rejects = overflow === 'reject-publish' || (overflow === 'reject-publish-dlx' && type !== 'quorum');
  // A negative delivery limit means unlimited since RabbitMQ 4. Before that, it acts like 0.
  const limits = numbersOf('delivery-limit');
  const deliveryLimit =
    major < 4
      ? lowest(limits.map((limit) => Math.max(0, limit)))
      : lowest(limits.length > 0 ? limits.filter((limit) => limit >= 0) : [DEFAULT_DELIVERY_LIMIT]);
  const exchange = argumentFirst('dead-letter-exchange');
  return {
    name,
    type,
    isAutoDelete: listed.auto_delete === true,
    isExclusive: listed.exclusive === true,
    isTransient: listed.durable === false,
    isDown: ['down', 'crashed', 'stopped', 'minority'].includes(String(listed.state)),
    nodes: [listed.members ?? listed.node].flat().filter((node) => typeof node === 'string'),
    leader: textOf(listed.leader),
    hasPriorities: Number(valuesOf('max-priority')[0]) > 0,
    hasSingleActiveConsumer: valuesOf('single-active-consumer')[0] === true,
    maxLength: lowest(numbersOf('max-length')),
    maxBytes: lowest(numbersOf('max-length-bytes')),
    dropsHead: !rejects,
    ttl: lowest(numbersOf('message-ttl')),
    expires: lowest(numbersOf('expires')),
    deliveryLimit: type === 'quorum' ? deliveryLimit : undefined,
    deadLettering:
      exchange === undefined ? undefined : { exchange, routingKey: argumentFirst('dead-letter-routing-key') },
    policy: applying.find(({ isOperator }) => !isOperator),
    bindings: [],
    consumers: consumers && [],
    connections: consumers && seesAllConsumers ? [] : undefined,
    statistics: consumers && statisticsOf(listed),
    usesOtherProtocol: MQTT_QUEUE.test(name) || undefined,
  };
}

function statisticsOf(listed: Fields): Statistics {
  const totals = fieldsOf(listed.message_stats);
  const count = (value: unknown) => Number(value) || 0;
  const rateOf = (name: string) => count(fieldsOf(totals[`${name}_details`]).rate);
  return {
    ready: count(listed.messages_ready),
    readyBytes: count(listed.message_bytes_ready),
    unacknowledged: count(listed.messages_unacknowledged),
    finished: count(totals.ack) + count(totals.deliver_no_ack) + count(totals.get_no_ack),
    rate: rateOf('deliver_get'),
    isPolled: rateOf('get_empty') + rateOf('get') + rateOf('get_no_ack') > 0,
    delivered: count(totals.deliver) + count(totals.deliver_no_ack),
    fetched: count(totals.get) + count(totals.get_no_ack),
    redelivered: count(totals.redeliver),
    emptyPolls: totals.get_empty === undefined ? undefined : count(totals.get_empty),
    hasRecentEmptyPolls: rateOf('get_empty') > 0,
    reductions: typeof listed.reductions === 'number' ? listed.reductions : undefined,
  };
}

/** Reads the statistics of one queue. Rejects with a `ManagementError`. */
export async function readStatistics({ get, vhost }: Management, queue: string): Promise<Statistics> {
  const name = encodeURIComponent(queue.toWellFormed());
  const answer = await get(`/queues/${vhost}/${name}?columns=name,${STATISTICS_COLUMNS.join(',')}`);
  // A URL cannot name the queues `.` and `..`, and the empty fields of another answer would look like an idle queue.
  if (fieldsOf(answer).name !== queue) throw new ManagementError(`its answer is not about queue ${queue}`);
  return statisticsOf(fieldsOf(answer));
}

/** If the management API is unavailable, `error` says why, and `survey` is the last one that succeeded. */
export interface View {
  survey?: Survey | undefined;
  error?: string | undefined;
}

export interface Surveyor {
  /** Reuses a survey for `reuseFor` milliseconds, unless it began before `since`, a value of `performance.now()`. */
  read: (since?: number, reuseFor?: number) => Promise<View>;
  last: () => View;
}

/** A slow survey is reused for longer, so that it takes at most 5% of the broker's time. */
export const NO_ANSWER_YET = 'it has not answered yet';
/** How long a survey is reused unless the caller says otherwise, in milliseconds. */
const REUSE = 10_000;

interface Pace {
  /** Returns a factor for the usual time of reuse. */
  slowdown?: () => number;
  /** Limits how many surveys run at once. */
  inTurn?: (take: () => Promise<View>) => Promise<View>;
}

export function createSurveyor(
  management: Management,
  { slowdown = () => 1, inTurn = (run) => run() }: Pace = {},
): Surveyor {
  let last: View = { error: NO_ANSWER_YET };
  let times = { began: -Infinity, ended: -Infinity };
  async function take(): Promise<View> {
    const began = performance.now();
    try {
      const survey = await takeSurvey(management);
      const previous = last.survey;
      if (previous)
        noteLeaderChanges(survey.queues, previous.queues, { after: previous.takenAt, before: performance.now() });
      last = { survey };
    } catch (error) {
      if (!(error instanceof ManagementError)) throw error;
      last = { survey: last.survey, error: error.message };
    }
    times = { began, ended: performance.now() };
    return last;
  }
  const shared = shareReading(
    () => inTurn(take),
    () => 20 * (times.ended - times.began),
  );
  return {
    read: async (since = -Infinity, reuseFor = REUSE * slowdown()) =>
      times.began >= since && performance.now() < times.ended + reuseFor ? last : shared(since),
    last: () => last,
  };
}

// The hazards of reading another program's queue. contributing/hazards.md lists every setting of a queue, including the harmless ones.
import { type Desk, ownedByRival, rivalOf } from '../claims.ts';
import { feedersOf } from '../dead-lettering.ts';
import { deadLetterRouteOf } from '../routing.ts';
import { DEFAULT_DELIVERY_LIMIT, type Survey, type SurveyedQueue, type View } from '../survey.ts';
import { ofCopies } from './copies.ts';
import { type Hazard, hazard, isOurs, isServed, listOf, unchecked } from './hazard.ts';
import { multiplication, type RetriesOf } from './retries.ts';

export interface Reading {
  name: string;
  /** These two come from the survey, or else from a probe, which may not reveal the flag. */
  type: string;
  isAutoDelete?: boolean | undefined;
  /** The broker's major version. */
  major?: number;
  purpose: 'dead letters' | 'handler' | 'import' | 'dry run';
  /** The consumers that the queue has now, apart from this reader. Undefined if the broker refuses to count them. */
  consumers: number | undefined;
  /** How many of those are ours, for a broker that does not list them. */
  ownConsumers?: number | undefined;
  /** Whether a dry run may use up a delivery of each message. */
  mayReadQuorum?: boolean | undefined;
  isOrdered?: boolean;
  retriesOf?: RetriesOf;
  /** Only set for a dead-letter queue. `isReadInstead` says which other queues we prefer if they get the same deaths. */
  readers?: { desk: Desk; isReadInstead: (queue: string) => boolean } | undefined;
  /** Whether the kind gives its messages a priority. */
  hasPriority?: boolean;
  /** Properties of the deliveries so far. They reveal what no setting of the queue shows. */
  seen?: { expiration?: boolean; priority?: boolean; lastDelivery?: boolean };
}

/** How to read a queue without harming it. */
export interface Way {
  /** Use `basic.get`, because the end of a subscription could delete the queue, or return a message that is in transit. */
  polls: boolean;
  /** How often a message may return to the queue. Undefined if there is no limit. */
  deliveryLimit: number | undefined;
}

export function wayToRead({ survey }: View, { name, type, isAutoDelete, consumers, seen }: Reading): Way {
  const queue = survey?.queues.get(name);
  const hasLastDeliveries = seen?.lastDelivery === true && queue?.hasSingleActiveConsumer === false && !consumers;
  // With a limit of 0, every delivery is the last one. Polling holds only one message at a time, so a crash drops at most that one.
  const dropsReturns = queue?.deliveryLimit === 0 && queue.hasSingleActiveConsumer === false;
  return {
    // In doubt, we subscribe beside another consumer. An auto-delete queue ends with that one anyway, and polling would ignore a single active one.
    polls: hasLastDeliveries || dropsReturns || (isAutoDelete ?? (type === 'classic' && !consumers)),
    deliveryLimit: queue || type === 'classic' ? queue?.deliveryLimit : DEFAULT_DELIVERY_LIMIT,
  };
}

export function readingHazards({ survey, error }: View, reading: Reading): Hazard[] {
  const queue = survey?.queues.get(reading.name);
  const unreadable = ofType(reading, queue);
  if (unreadable) return [unreadable];
  return [
    survey && queue
      ? ofRetries(survey, queue, reading)
      : unchecked(`the flags, limits and dead-letter exchange of queue ${reading.name}`, error),
    survey && ofOwnRetries(survey, reading),
    reading.purpose === 'dry run' && ofDryRun(reading),
    survey && ofOtherReaders(survey, reading),
    ofConsumers(queue, reading),
    survey && queue?.deliveryLimit === 0 ? ofZeroLimit(survey, queue, reading) : ofDeliveryLimit(queue, reading),
    ofInheritedCounts(survey, reading),
    ofPriorities(queue, reading),
    reading.isAutoDelete &&
      hazard(
        'go on',
        `queue ${reading.name} is auto-delete, so we poll it instead of subscribing. RabbitMQ deletes it when any other consumer leaves`,
        'Declare it without that flag',
      ),
  ].filter((one) => typeof one === 'object');
}

const USE_A_COPY = 'get a copy of each message with from: { exchange, routingKey }';

function ofType({ name, type, purpose }: Reading, queue: SurveyedQueue | undefined): Hazard | undefined {
  const remedy =
    purpose === 'handler'
      ? `Use a classic or quorum queue, or ${USE_A_COPY}`
      : 'Bind a classic or quorum queue to the exchange that feeds it, and name that queue';
  const refuse = (why: string) => hazard('refuse', `queue ${name} ${why}`, remedy);
  if (type === 'stream') return refuse('is a stream, so messages that arrive while no consumer runs would be skipped');
  if (type === 'exclusive' || queue?.isExclusive) return refuse("is exclusive to another program's connection");
  if (type !== 'classic' && type !== 'quorum') return refuse(`has the type ${type}, which we cannot read safely`);
  return undefined;
}

function deadLettersTo(survey: Survey, queue: SurveyedQueue, name: string): boolean {
  const route = deadLetterRouteOf(survey, queue, {});
  return route !== 'unknown' && route.includes(name);
}

/** A queue that holds its messages for at most this many milliseconds before it passes them on is not meant to keep them. */
export const LONGEST_DELAY = 3_600_000;

/** Many services retry through a queue named `.dlq`, whose messages expire back into the queue that they came from. */
function ofRetries(survey: Survey, queue: SurveyedQueue, { purpose, seen }: Reading): Hazard | undefined {
  const { name, ttl, deadLettering } = queue;
  if (!deadLettering || (ttl === undefined && !seen?.expiration)) return undefined;
  // A policy for all queues also gives a dead-letter queue the exchange that feeds it. The broker drops what goes around that cycle.
  if (deadLettering.routingKey === undefined && queue.bindings.some(({ source }) => source === deadLettering.exchange))
    return undefined;
  const feeds = (other: SurveyedQueue) => deadLettersTo(survey, other, name);
  const route = deadLetterRouteOf(survey, queue, {});
  // If we cannot follow the route, assume that messages return to where they came from.
  const next = (
    route === 'unknown' ? [...survey.queues.values()].filter(feeds) : route.map((one) => survey.queues.get(one))
  ).flatMap((one) => (one && one !== queue ? one : []));
  const services = next.filter((one) => {
    // A queue with a handler may have a TTL and a dead-letter exchange of its own.
    if (purpose === 'handler') return feeds(one) && isServed(one);
    const isOnlyOurs = Boolean(one.consumers?.length) && !isServed(one);
    return feeds(one) || isServed(one) || (!isOnlyOurs && (seen?.expiration ?? Number(ttl) <= LONGEST_DELAY));
  });
  if (services.length === 0) return undefined;
  return hazard(
    'refuse',
    `queue ${name} is a delay queue: its messages expire into ${listOf(services.map((one) => one.name))}, and reading it would end these retries`,
    'Read only the queue in which messages stay after their last retry, or remove the TTL from this one',
  );
}

function ofOwnRetries(survey: Survey, { name, retriesOf }: Reading): Hazard | undefined {
  if (!retriesOf?.(name)) return undefined;
  // A policy for all queues makes a dead-letter queue feed itself, but no service rejects its messages.
  const services = feedersOf(survey, name).filter(
    ([queue]) => retriesOf(name, queue.name) && (isServed(queue) || feedersOf(survey, queue.name).length === 0),
  );
  // Without a key or headers, a route has every queue that some message could reach. This address only finds what is certain.
  return services
    .map(([queue, { keys = [] }]) =>
      multiplication(survey, queue, { keys, headers: {} }, { deadLetterQueue: name, retriesOf }),
    )
    .find(Boolean);
}

function ofOtherReaders(survey: Survey, { name, readers }: Reading): Hazard | undefined {
  if (!readers) return undefined;
  const rival = rivalOf(survey, name, readers.desk);
  return rival ? ownedByRival(rival) : ofCopies(survey, name, readers);
}

function ofConsumers(queue: SurveyedQueue | undefined, reading: Reading): Hazard | undefined {
  const { name, purpose, consumers = Infinity, ownConsumers = Infinity, isOrdered } = reading;
  const listed = queue?.consumers;
  const others = listed
    ? Math.min(consumers, listed.filter((tag) => !isOurs(tag)).length)
    : (reading.consumers ?? 0) - ownConsumers;
  if (others <= 0 || purpose === 'import' || purpose === 'dry run') return undefined;
  const text = `queue ${name} has consumers that are not ours (${others}), and each message goes to only one consumer`;
  const topic = 'consumers';
  if (purpose === 'dead letters') {
    const remedy = 'Stop them, or bind a second queue to the dead-letter exchange, and name that queue';
    return { verdict: listed ? 'wait' : 'go on', text: listed ? `${text}, so we leave it alone` : text, remedy, topic };
  }
  // An ordered kind needs the queue for itself, and polling would ignore an exclusive or single active consumer.
  const verdict = isOrdered ? 'refuse' : reading.isAutoDelete ? 'wait' : 'go on';
  return { verdict, text, remedy: `Stop them, or ${USE_A_COPY}`, topic };
}

/** AMQP cannot peek at messages, so a dry run has to take them and put them back. */
function ofDryRun({ name, type, consumers, mayReadQuorum }: Reading): Hazard | undefined {
  if (consumers)
    return hazard(
      'wait',
      `queue ${name} has a consumer, from which a dry run would withhold messages`,
      'Stop it first',
    );
  if (type !== 'quorum' || mayReadQuorum) return undefined;
  const text = `queue ${name} is a quorum queue, which counts each read as a failed delivery, and may drop a message at its delivery limit`;
  return hazard('wait', text, '--read-quorum reads it all the same');
}

/** An ordered reader returns its deliveries at each pause or stop, and one message may be among them twice. */
const LOWEST_ORDERED_LIMIT = 3;

function ofDeliveryLimit(queue: SurveyedQueue | undefined, { isOrdered }: Reading): Hazard | undefined {
  const limit = queue?.deliveryLimit ?? Infinity;
  if (!queue || !isOrdered || limit >= DEFAULT_DELIVERY_LIMIT) return undefined;
  return hazard(
    limit < LOWEST_ORDERED_LIMIT ? 'refuse' : 'go on',
    `queue ${queue.name} has a delivery limit of ${limit}, and an ordered kind returns messages to it at each pause or stop`,
    `Raise the limit to ${DEFAULT_DELIVERY_LIMIT}`,
  );
}

/** On RabbitMQ 3, the survey also reports a negative limit as 0. That is usually an attempt to turn the limit off, as RabbitMQ 4 allows. */
function ofZeroLimit(
  { major }: Survey,
  { name, deadLettering }: SurveyedQueue,
  { purpose, isOrdered }: Reading,
): Hazard {
  const limit = major < 4 ? '0 or less (-1 means unlimited only since RabbitMQ 4)' : '0';
  // A dry run returns all that it reads, and an ordered kind returns messages at each pause or stop.
  const verdict = isOrdered ? 'refuse' : purpose === 'dry run' ? 'wait' : 'go on';
  return hazard(
    verdict,
    `queue ${name} has a delivery limit of ${limit}, so it ${deadLettering ? 'dead-letters' : 'drops'} every message that returns to it, as after a crash of its reader`,
    `Raise the limit to ${DEFAULT_DELIVERY_LIMIT} or more. A policy cannot raise the argument x-delivery-limit, so replace a queue that has it`,
  );
}

/** The answers of `isFedByLimits`, which looks at every queue. */
const fedByLimits = new WeakMap<SurveyedQueue, boolean>();

function isFedByLimits(survey: Survey, queue: SurveyedQueue): boolean {
  const { name, bindings } = queue;
  // Only follow the routes that can end here, because a shared dead-letter exchange has thousands of bindings.
  const leadsHere = ({ exchange, routingKey = name }: NonNullable<SurveyedQueue['deadLettering']>) =>
    exchange === '' ? routingKey === name : bindings.some(({ source }) => source === exchange);
  const isFed =
    fedByLimits.get(queue) ??
    [...survey.queues.values()].some(
      (other) =>
        other.deliveryLimit !== undefined &&
        other.deadLettering &&
        leadsHere(other.deadLettering) &&
        deadLettersTo(survey, other, name),
    );
  fedByLimits.set(queue, isFed);
  return isFed;
}

/** Since RabbitMQ 4, a message keeps its delivery count when it is dead-lettered. One that died at a limit may have no delivery left here. */
function ofInheritedCounts(survey: Survey | undefined, reading: Reading): Hazard | undefined {
  const { name, type, major = 0, purpose, mayReadQuorum, seen } = reading;
  const queue = survey?.queues.get(name);
  if (major < 4 || type !== 'quorum' || (queue && queue.deliveryLimit === undefined)) return undefined;
  const isPreview = purpose === 'dry run' && mayReadQuorum === true;
  if (!seen?.lastDelivery && !(survey && queue ? isFedByLimits(survey, queue) : isPreview)) return undefined;
  return hazard(
    isPreview ? 'wait' : 'go on',
    `letters keep their delivery count in queue ${name}, so one that died at a delivery limit is dropped if it returns there, as after a crash`,
    'Set "delivery-limit": -1 in a policy for that queue, which means unlimited since RabbitMQ 4',
  );
}

function ofPriorities(queue: SurveyedQueue | undefined, reading: Reading): Hazard | undefined {
  const { name, type, purpose, hasPriority, isOrdered, seen } = reading;
  // Quorum queues of RabbitMQ 4 have priorities without an argument.
  const hasPriorities = queue?.hasPriorities === true || (seen?.priority === true && (!queue || type === 'quorum'));
  if (purpose !== 'handler' || !hasPriorities || hasPriority || isOrdered) return undefined;
  return hazard(
    'go on',
    `the priorities of queue ${name} have no effect once we have read its messages`,
    'Give the kind priority: (_, { properties }) => properties?.priority ?? 0',
  );
}

/** These exchanges give each message to only one of their queues. */
const DIVIDING = ['x-consistent-hash', 'x-modulus-hash', 'x-random', 'x-local-random'];

/** Returns the hazards of binding our own queue to another program's exchange. */
export function bindingHazards({ survey }: View, name: string): Hazard[] {
  const { type = '', alternate } = survey?.exchanges.get(name) ?? {};
  if (DIVIDING.includes(type)) {
    const text = `exchange ${name} (${type}) divides its messages, so our queue would take a share from the others`;
    return [hazard('refuse', text, 'Publish to a fanout exchange in front of it, and name that one')];
  }
  if (alternate === undefined) return [];
  const text = `messages of exchange ${name} that match only our routing keys no longer go to its alternate exchange ${alternate}`;
  return [hazard('go on', text, 'If a program needs them there, bind its queue with these keys, too')];
}

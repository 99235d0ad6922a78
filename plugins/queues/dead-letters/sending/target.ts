// Chooses the queue that a dead letter returns to, or explains why we cannot tell.
import type { Route } from '../../../../db/destination/dead-letters/sent-back.ts';
import type { SendingBack } from '../../../../messages/from.ts';
import { metadataOf } from '../../../../messages/received.ts';
import { listOf } from '../../../../rabbitmq/hazards/hazard.ts';
import { CHOOSE_QUEUE, type Depth } from '../../../../rabbitmq/hazards/sending.ts';
import { deadLetterRouteOf, matchesTopic, routeOf } from '../../../../rabbitmq/routing.ts';
import type { Survey } from '../../../../rabbitmq/survey.ts';
import { deadLetteringOf, deathOf, isNamedByFramework, lastDeathIn, recordedRouteOf } from '../reading/death.ts';
import type { KeptLetter } from '../kept.ts';
import { isRedriveExchange, originalExchangeOf } from '../../../../rabbitmq/redrive-exchange.ts';

export interface Refused {
  refusal: string;
  /** Set if the queue does not exist. A retry waits for it, because its service may declare it when it starts. */
  isMissing?: true;
  /** The queues that the letter may have come from, if we cannot tell which. */
  candidates?: string[];
}

export const missingQueue = (queue: string): Refused => ({ refusal: `queue ${queue} does not exist`, isMissing: true });

export interface Surroundings {
  survey: Survey | undefined;
  /** Undefined if the broker refuses to count, as RabbitMQ 4.2.6 and later do when we have no permission on the queue. */
  depthOf: (queue: string) => Promise<Depth | 'missing' | 'down' | undefined>;
}

type Origin = Omit<Route, 'queue'> & { queue?: string | undefined; delayedIn?: string };

export const isShortText = (value: unknown): value is string =>
  typeof value === 'string' && Buffer.byteLength(value) <= 255;

export const keysOf = ({ queue, routingKey = queue, cc = [] }: Route): string[] => [routingKey, ...cc];

const CHOOSE = 'Make returnTo a function that chooses the queue for each letter';

/** Throws what a function in `returnTo` throws. */
export async function targetOf(
  letter: KeptLetter,
  options: SendingBack,
  broker: Surroundings,
): Promise<Route | Refused> {
  const { sendTo } = letter;
  const returnTo = sendTo === undefined ? options.returnTo : () => sendTo;
  const recorded = originOf(letter, options);
  const answer =
    typeof returnTo === 'function' ? returnTo({ ...metadataOf(letter), diedIn: recorded.queue }) : undefined;
  // A function that passes on `diedIn` does not know more about that queue than we do.
  const chosen = sendTo ?? (answer === recorded.queue ? undefined : answer);
  const later = laterOrigin(recorded, letter, options, broker.survey);
  if (later === 'unknown' && typeof returnTo === 'string' && returnTo !== recorded.queue)
    return { refusal: `returnTo names ${returnTo}, but it has once failed in ${recorded.queue}. ${CHOOSE}` };
  const origin: Origin = typeof later === 'object' ? later : await pastDelayQueue(recorded, letter, broker);
  const fixed = typeof returnTo === 'string' && !(await isCertain(origin, broker)) ? returnTo : undefined;
  const reached = reachedBy(origin, letter, broker.survey);
  const queue: unknown = chosen ?? fixed ?? origin.queue ?? (origin.delayedIn && (await onlyServed(reached, broker)));

  const hint = reached?.length ? `, but its route leads to ${listOf(reached)}` : '';
  const refuse = (why: string) => ({ refusal: `${why}. ${CHOOSE_QUEUE}` });
  if (queue === undefined && origin.delayedIn !== undefined)
    return refuse(`it expired in ${origin.delayedIn}, which has no consumer and may be a delay queue${hint}`);
  if (queue === undefined) return refuse(`its headers do not name the queue in which it died${hint}`);
  if (!isShortText(queue) || queue === '') return refuse('the name of its queue is not a text of 1 to 255 bytes');
  if (queue === letter.queue) return refuse(`it would return to the dead-letter queue ${queue}`);
  const others = queue === fixed ? (reached ?? boundByKey(letter, queue, broker.survey)) : undefined;
  if (others && !others.some((other) => leadsTo(other, queue, broker.survey)))
    return { refusal: `returnTo names ${queue}, but its route leads to ${listOf(others) || 'no queue'}. ${CHOOSE}` };

  const { basis, routingKey, exchange, cc } = origin;
  if (queue === origin.queue) return { queue, basis, routingKey, exchange, cc };
  // The message is going to a different queue, so drop the routing key if it is just the original queue's name.
  const isOtherAddress = routingKey === recorded.queue && exchange === undefined && basis !== 'routingKey';
  return isOtherAddress ? { queue, basis: 'guess' } : { queue, basis: 'guess', routingKey, exchange, cc };
}

/** Earlier releases stored less of the route, so the rest is read from the headers. */
function originOf({ death, headers = {}, queue = '' }: KeptLetter, { errorHeader }: SendingBack): Origin {
  if (death.routingKey === undefined) {
    const recorded = recordedRouteOf(headers);
    return death.queue === undefined ? recorded : { ...recorded, queue: death.queue, basis: death.basis ?? 'named' };
  }
  if (death.basis) return death;
  const found = deathOf(headers, { deadLetterQueue: queue, errorHeader });
  return found.queue === death.queue ? { ...found, ...death } : { ...death, basis: 'named' };
}

/**
 * Services copy `x-death` to the messages that they pass on, so if a service has parked the letter, that header may be about an earlier one.
 * Returns the route that the service has recorded if it leads elsewhere, or `unknown` if there is none to compare with.
 */
function laterOrigin(
  { queue }: Origin,
  letter: KeptLetter,
  { errorHeader = '' }: SendingBack,
  survey: Survey | undefined,
) {
  const { headers = {} } = letter;
  if (queue === undefined || deadLetteringOf(headers, queue) !== 'rejected' || isNamedByFramework(headers))
    return undefined;
  const last = survey?.queues.get(lastDeathIn(headers) ?? '');
  const route = survey && last ? deadLetterRouteOf(survey, last, {}) : 'unknown';
  const isParked =
    route === 'unknown' || route.length === 0 ? errorHeader in headers : !route.includes(letter.queue ?? '');
  if (!isParked) return undefined;
  const recorded = recordedRouteOf(headers);
  const reached = recorded.queue === undefined ? reachedBy(recorded, letter, survey) : [recorded.queue];
  if (!reached?.length) return 'unknown';
  return reached.some((name) => leadsTo(name, queue, survey)) ? undefined : recorded;
}

const isServed = async (queue: string, { depthOf }: Surroundings): Promise<boolean> => {
  const depth = await depthOf(queue);
  return typeof depth === 'object' && depth.consumers > 0;
};

/** If a letter has only waited for a retry in the queue where it expired, returns the route by which it left that queue. */
async function pastDelayQueue(origin: Origin, letter: KeptLetter, broker: Surroundings): Promise<Origin> {
  const { queue: name, basis, routingKey, cc } = origin;
  if (basis !== 'expiry' || !isShortText(name) || (await isServed(name, broker))) return origin;
  const { survey } = broker;
  const queue = survey?.queues.get(name);
  if (!survey || !queue) return { delayedIn: name };
  const route = deadLetterRouteOf(survey, queue, { keys: keysOf({ ...origin, queue: name }) });
  if (!queue.deadLettering || route === 'unknown' || route.length === 0 || route.includes(letter.queue ?? ''))
    return origin;
  const { exchange, routingKey: fixedKey } = queue.deadLettering;
  return { delayedIn: name, exchange, ...(fixedKey === undefined ? { routingKey, cc } : { routingKey: fixedKey }) };
}

async function onlyServed(queues: readonly string[] | undefined, broker: Surroundings): Promise<string | undefined> {
  const [only, other] = queues ?? [];
  return only !== undefined && other === undefined && (await isServed(only, broker)) ? only : undefined;
}

/**
 * Whether we are sure which queue a message died in. If so, it goes back there instead of to the fixed `returnTo` queue, which may be wrong
 * when several queues share a dead-letter queue.
 */
async function isCertain({ queue, basis }: Origin, broker: Surroundings): Promise<boolean> {
  if (!isShortText(queue)) return false;
  return basis === 'routingKey' ? (await broker.depthOf(queue)) !== 'missing' : basis !== 'guess';
}

/** The queues that the letter's recorded route leads to today. Undefined if we cannot tell. */
function reachedBy({ exchange, routingKey, cc }: Origin, letter: KeptLetter, survey: Survey | undefined) {
  if (!survey || exchange === undefined || routingKey === undefined) return undefined;
  // We have chosen the route of a letter that came through our own exchange.
  if (isRedriveExchange(exchange) || (exchange !== '' && !survey.exchanges.has(exchange))) return undefined;
  const route = routeOf(survey, exchange, { keys: [routingKey, ...(cc ?? [])], headers: letter.headers ?? {} });
  return route === 'unknown' ? undefined : route.filter((name) => name !== letter.queue);
}

/** Many services park a message with its original routing key. Returns the queues that are bound with it beside `queue`, if any. */
function boundByKey(
  { exchange, routingKey = '', queue: readFrom }: KeptLetter,
  queue: string,
  survey: Survey | undefined,
) {
  if (!exchange || routingKey === readFrom) return undefined;
  const sources = new Set(survey?.queues.get(queue)?.bindings.map(({ source }) => originalExchangeOf(source)));
  const matching = [...sources]
    .flatMap((name) => survey?.exchanges.get(name) ?? [])
    .flatMap(({ type, bindings }) => bindings.filter((one) => type === 'fanout' || matchesTopic(one, routingKey)))
    // A queue that gets everything says nothing about a key.
    .filter(({ destination, key }) => destination === queue || (key !== '#' && destination !== readFrom));
  return matching.length > 0 ? matching.map(({ destination }) => destination) : undefined;
}

/** A message may have reached its queue through a delay queue. */
function leadsTo(name: string, target: string, survey: Survey | undefined): boolean {
  const queue = survey?.queues.get(name);
  const next = survey && queue && !queue.consumers?.length ? deadLetterRouteOf(survey, queue, {}) : [];
  return name === target || (next !== 'unknown' && next.includes(target));
}

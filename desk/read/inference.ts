// Infers the queue of a letter that does not name it: from its route, its framework, or the queues that feed its dead-letter queue.
import type { Route } from '../letter.ts';
import { feedersOf } from '../../rabbitmq/dead-lettering.ts';
import { isRedriveExchange, originalExchangeOf } from '../../rabbitmq/redrive-exchange.ts';
import { matchesTopic, routeOf } from '../../rabbitmq/routing.ts';
import type { Survey } from '../../rabbitmq/survey.ts';
import { isRouteOfDeaths } from '../plan/live-bindings.ts';
import { firstAnswer, frameworksOf, isDelayQueue } from '../frameworks/all.ts';
import type { FailedMessage } from '../frameworks/framework.ts';

type Address = Pick<Route, 'exchange' | 'routingKey' | 'cc'>;

/** `queue` is set if the evidence names exactly one. Otherwise, an operator has to choose, and `candidates` are the likely answers. */
export interface Inference {
  queue?: string | undefined;
  candidates: string[];
}

/** Lists the queues that the letter's recorded route leads to today. Returns undefined if we cannot tell. */
export function reachedBy({ exchange, routingKey, cc }: Address, message: FailedMessage, survey: Survey | undefined) {
  if (!survey || exchange === undefined || routingKey === undefined) return undefined;
  // A route through our own exchange comes from an earlier send, so it is not evidence.
  if (isRedriveExchange(exchange) || (exchange !== '' && !survey.exchanges.has(exchange))) return undefined;
  const route = routeOf(survey, exchange, { keys: [routingKey, ...(cc ?? [])], headers: message.headers });
  return route === 'unknown' ? undefined : route.filter((name) => name !== message.queue);
}

/** Returns the route by which a message has left the queue in which it expired. */
export function routeAfterDelay(
  { queue: name = '', routingKey, cc }: Address & { queue?: string | undefined },
  survey: Survey | undefined,
): Address | undefined {
  const { exchange, routingKey: fixedKey } = survey?.queues.get(name)?.deadLettering ?? {};
  if (exchange === undefined) return undefined;
  return { exchange, ...(fixedKey === undefined ? { routingKey, cc } : { routingKey: fixedKey }) };
}

/**
 * Many services park a message with its original routing key. This lists the queues that are bound with that key to the exchanges of
 * `queue`, or returns undefined if there are none.
 */
export function boundByKey(
  { exchange, routingKey, queue: readFrom }: FailedMessage,
  queue: string,
  survey: Survey | undefined,
): string[] | undefined {
  if (!exchange || routingKey === readFrom) return undefined;
  const sources = new Set(survey?.queues.get(queue)?.bindings.map(({ source }) => originalExchangeOf(source)));
  const matching = [...sources]
    .flatMap((name) => survey?.exchanges.get(name) ?? [])
    .flatMap(({ type, bindings }) => bindings.filter((one) => type === 'fanout' || matchesTopic(one, routingKey)))
    // We ignore other queues that are bound with `#`, because they match any key.
    .filter(({ destination, key }) => destination === queue || (key !== '#' && destination !== readFrom));
  return matching.length > 0 ? matching.map(({ destination }) => destination) : undefined;
}

/**
 * Lists the queues that dead-letter to the queue from which we have read the letter. If some of them use the letter's exchange and routing
 * key for that, it lists only those.
 */
function feedersFor({ queue: here, exchange, routingKey }: FailedMessage, survey: Survey): string[] {
  const feeders = feedersOf(survey, here).filter(([{ name }]) => name !== here && !isDelayQueue(name));
  const alike = feeders.filter(([{ deadLettering }, { keys = [] }]) => {
    const { exchange: used, routingKey: fixedKey } = deadLettering ?? {};
    return used === exchange && (fixedKey === undefined ? keys : [fixedKey]).includes(routingKey);
  });
  return [...new Set((alike.length > 0 ? alike : feeders).map(([{ name }]) => name))];
}

/** Finds the queue `billing` for a name such as `billing.dlq` or `errors.billing`. A name proves nothing, so we only suggest that queue. */
const namesakesOf = (deadLetterQueue: string, survey: Survey): string[] =>
  [deadLetterQueue.replace(/[._-][a-z]+$/i, ''), deadLetterQueue.replace(/^[a-z]+[._-]/i, '')].filter(
    (name) => name !== deadLetterQueue && survey.queues.has(name),
  );

const oneOf = (candidates: string[]): Inference => ({
  queue: candidates.length === 1 ? candidates[0] : undefined,
  candidates,
});

const mayReturnTo = (name: string, message: FailedMessage): boolean => name !== message.queue && !isDelayQueue(name);

const queuesByFramework = (message: FailedMessage, survey: Survey | undefined): string[] | undefined =>
  firstAnswer(frameworksOf(message), (framework) => {
    const queues = framework.queuesOf?.(message, survey).filter((name) => mayReturnTo(name, message));
    return queues?.length ? queues : undefined;
  });

/**
 * Whether a message has no record of a death, and has not arrived the way that dead letters do. It may then be a live message, which
 * the service behind the same exchange has already processed. `how` is the recorded reason of its death.
 */
export function mayBeLive(
  message: FailedMessage,
  death: Address & { how?: string | undefined },
  survey: Survey | undefined,
): boolean {
  if (death.how !== undefined || death.routingKey !== undefined || queuesByFramework(message, survey)) return false;
  return !survey || !isRouteOfDeaths(survey, message.queue, message.exchange, message.routingKey);
}

export function inferQueue(message: FailedMessage, route: Address, survey: Survey | undefined): Inference {
  const isPossible = (name: string) => mayReturnTo(name, message);
  const ofFramework = queuesByFramework(message, survey);
  if (!survey) return oneOf(ofFramework ?? []);

  const feeders = feedersFor(message, survey);
  const reached = reachedBy(route, message, survey)?.filter(isPossible);
  const possible = reached?.length ? reached : ofFramework;
  if (possible) {
    const feeding = possible.filter((name) => feeders.includes(name));
    return oneOf(feeding.length > 0 ? feeding : possible);
  }
  const [only, other] = feeders;
  if (only === undefined || other !== undefined)
    return { candidates: [...new Set([...feeders, ...namesakesOf(message.queue, survey)])] };
  // Another service may park its failures in the same queue.
  const bound = boundByKey(message, only, survey) ?? [only];
  return bound.includes(only) ? oneOf([only]) : { candidates: [...new Set([...bound, only])] };
}

// Where the messages of each queue go when they die. That can depend on their routing keys, which we infer from the bindings.
import { type Address, deadLetterRouteOf, matchesTopic, routeOf } from './routing.ts';
import type { Binding, Survey, SurveyedQueue } from './survey.ts';
import { overlapOf } from './topic-overlap.ts';

interface WayOut {
  /** Has no keys if any key is possible. */
  address: Address;
  route: string[] | 'unknown';
  /** Whether a binding shows that messages with this key arrive. */
  isCertain: boolean;
}

/** Returns the route of a dead letter for each routing key that the queue's messages are likely to have. */
export function waysOutOf(survey: Survey, queue: SurveyedQueue): WayOut[] {
  const { name, deadLettering, bindings } = queue;
  const someHeaders = diesFirstIn(survey, name) ? { [FIRST_QUEUE]: name } : {};
  const wayOf = (address: Address, isCertain: boolean) => ({
    address,
    route: deadLetterRouteOf(survey, queue, { ...address, someHeaders }),
    isCertain,
  });
  if (!deadLettering || deadLettering.routingKey !== undefined) return [wayOf({}, true)];
  // Programs can publish to any queue by its name.
  const keys = new Map([[name, bindings.length === 0]]);
  let isOpen = false;
  for (const binding of bindings) {
    const type = survey.exchanges.get(binding.source)?.type;
    if (type === 'direct' || (type === 'topic' && !/[*#]/.test(binding.key))) keys.set(binding.key, true);
    else if (type !== 'topic') isOpen = true;
    else {
      const likely = likelyKeysOf(survey, binding, deadLettering.exchange);
      // A pattern that no binding covers stands for the keys that match it.
      if (likely.length === 0) keys.set(binding.key, true);
      for (const key of likely) keys.set(key, keys.get(key) === true);
    }
  }
  const ways = [...keys].map(([key, isCertain]) => wayOf({ keys: [key] }, isCertain));
  return isOpen && ways.every(({ route }) => route.length === 0) ? [...ways, wayOf({}, true)] : ways;
}

const FIRST_QUEUE = 'x-first-death-queue';
const queuesWithFirstDeaths = new WeakMap<Survey, Set<string>>();

/** Whether no queue dead-letters to this one, so that its messages have not died before. It is only computed if a binding depends on it. */
function diesFirstIn(survey: Survey, name: string): boolean {
  let found = queuesWithFirstDeaths.get(survey);
  if (!found) {
    const bindings = [...survey.exchanges.values()].flatMap((exchange) => exchange.bindings);
    const queues = bindings.some((binding) => FIRST_QUEUE in binding.arguments) ? [...survey.queues.values()] : [];
    queuesWithFirstDeaths.set(survey, (found = new Set(queues.map((queue) => queue.name))));
    for (const queue of queues) {
      const route = deadLetterRouteOf(survey, queue, {});
      for (const target of route === 'unknown' ? [] : route) found.delete(target);
    }
  }
  return found.has(name);
}

/** Returns keys that match a binding with wildcards, and that the dead-letter exchange expects. */
function likelyKeysOf(survey: Survey, binding: Binding, exchange: string): string[] {
  const bindings = survey.exchanges.get(exchange)?.bindings ?? [];
  const covered = bindings.filter(({ key }) => matchesTopic(binding, key)).map(({ key }) => key);
  const isRouted = (key: string) => routeOf(survey, exchange, { keys: [key] }).length > 0;
  if ((covered.length > 0 ? covered : [binding.key]).some(isRouted)) return covered;
  // Two patterns can share keys although neither covers the other, as in the delay levels of NServiceBus and Celery.
  return [...covered, ...sharedKeysOf(survey, exchange, binding.key, new Set())];
}

/** Returns keys that match the pattern and lead from the exchange to a queue. It only follows other exchanges if it finds no queue here. */
function sharedKeysOf(survey: Survey, name: string, pattern: string, visited: Set<string>): string[] {
  const exchange = survey.exchanges.get(name);
  if (!exchange || visited.has(name)) return [];
  visited.add(name);
  const shared = exchange.bindings.flatMap((binding) => {
    const key = keyThrough(exchange.type, binding.key, pattern);
    return key === undefined ? [] : { binding, key };
  });
  const toQueues = shared.flatMap(({ binding, key }) => (binding.isToQueue ? key : []));
  if (toQueues.length > 0) return toQueues;
  return [
    ...shared.flatMap(({ binding, key }) => sharedKeysOf(survey, binding.destination, key, visited)),
    ...(exchange.alternate === undefined ? [] : sharedKeysOf(survey, exchange.alternate, pattern, visited)),
  ];
}

function keyThrough(type: string, bound: string, pattern: string): string | undefined {
  if (type !== 'topic' && type !== 'direct') return pattern;
  const shared = overlapOf(pattern, bound);
  // A direct exchange has no wildcards.
  return type === 'topic' || shared === bound ? shared : undefined;
}

type Feeder = [queue: SurveyedQueue, address: Address];
const feeders = new WeakMap<Survey, Map<string, Feeder[]>>();

/** Lists the queues that dead-letter to this one, once for each key. */
export function feedersOf(survey: Survey, deadLetterQueue: string): Feeder[] {
  let found = feeders.get(survey);
  if (!found) {
    feeders.set(survey, (found = new Map<string, Feeder[]>()));
    for (const queue of survey.queues.values())
      for (const { address, route } of waysOutOf(survey, queue))
        for (const name of route === 'unknown' ? [] : route) {
          if (!found.has(name)) found.set(name, []);
          found.get(name)?.push([queue, address]);
        }
  }
  return found.get(deadLetterQueue) ?? [];
}

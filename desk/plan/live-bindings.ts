// Finds the bindings through which a queue also gets live messages, which have not died. It is a pure function of the survey.
import { feedersOf } from '../../rabbitmq/dead-lettering.ts';
import { isServed } from '../../rabbitmq/hazards/hazard.ts';
import { isRedriveExchange } from '../../rabbitmq/redrive-exchange.ts';
import { routeOf } from '../../rabbitmq/routing.ts';
import type { Binding, Survey, SurveyedQueue } from '../../rabbitmq/survey.ts';
import { overlapOf } from '../../rabbitmq/topic-overlap.ts';

/**
 * The routing keys that dead letters can have in one exchange. Literal keys are separate from patterns, because there can be thousands of
 * them, and a set finds them quickly.
 */
interface DeathKeys {
  literals: Set<string>;
  patterns: Set<string>;
}

const hasWildcard = (key: string): boolean => /[*#]/.test(key);

/** Returns a topic pattern for the routing keys that a binding lets through. */
function patternOf(survey: Survey, { source, key }: Binding): string {
  const type = survey.exchanges.get(source)?.type;
  return type === 'direct' || type === 'topic' ? key : '#';
}

/** Lists an exchange and all those that it can pass a message on to. */
function exchangesFrom(survey: Survey, first: string): Set<string> {
  const names = new Set([first]);
  for (const name of names) {
    for (const next of indexOf(survey).onward.get(name) ?? []) names.add(next);
  }
  return names;
}

/** Maps each exchange to the routing keys that dead letters have when they pass through it on their way to this queue. */
function deathKeysFor(survey: Survey, queue: string): Map<string, DeathKeys> {
  const keysByFirstExchange = new Map<string, string[]>();
  for (const { name, deadLettering, bindings } of new Set(feedersOf(survey, queue).map(([feeder]) => feeder))) {
    if (!deadLettering || name === queue) continue;
    const { exchange, routingKey } = deadLettering;
    const keys = keysByFirstExchange.get(exchange) ?? [];
    keysByFirstExchange.set(exchange, keys);
    if (routingKey === undefined) keys.push(name, ...bindings.map((binding) => patternOf(survey, binding)));
    else keys.push(routingKey);
  }
  const byExchange = new Map<string, DeathKeys>();
  for (const [first, keys] of keysByFirstExchange)
    for (const exchange of exchangesFrom(survey, first)) {
      const found = byExchange.get(exchange) ?? { literals: new Set(), patterns: new Set() };
      byExchange.set(exchange, found);
      for (const key of keys) (hasWildcard(key) ? found.patterns : found.literals).add(key);
    }
  return byExchange;
}

function overlaps(pattern: string, keys: DeathKeys | undefined): boolean {
  if (!keys) return false;
  if (keys.literals.has(pattern)) return true;
  const others = hasWildcard(pattern) ? [...keys.patterns, ...keys.literals] : [...keys.patterns];
  return others.some((other) => overlapOf(pattern, other) !== undefined);
}

/** Whether a dead letter on its way to the queue can have this exchange and routing key. */
export const isRouteOfDeaths = (survey: Survey, queue: string, exchange: string, routingKey: string): boolean =>
  overlaps(routingKey, deathKeysFor(survey, queue).get(exchange));

interface Index {
  /** Maps an exchange to the exchanges that it feeds. */
  onward: Map<string, string[]>;
  /** Maps an exchange to the bindings by which other exchanges feed it. */
  inbound: Map<string, Binding[]>;
  /** Maps an exchange to its bindings that lead to the queue of a service. */
  toServices: Map<string, Binding[]>;
}

const indexes = new WeakMap<Survey, Index>();

function indexOf(survey: Survey): Index {
  const known = indexes.get(survey);
  if (known) return known;
  const index: Index = { onward: new Map(), inbound: new Map(), toServices: new Map() };
  const leadsToService = ({ isToQueue, destination }: Binding) => {
    const queue = isToQueue ? survey.queues.get(destination) : undefined;
    return isServed(queue) || queue?.deadLettering !== undefined;
  };
  for (const { name, bindings, alternate } of survey.exchanges.values()) {
    index.toServices.set(name, bindings.filter(leadsToService));
    const toExchanges = bindings.filter(({ isToQueue }) => !isToQueue);
    index.onward.set(name, [...toExchanges.map(({ destination }) => destination), ...(alternate ? [alternate] : [])]);
    for (const binding of toExchanges)
      index.inbound.set(binding.destination, [...(index.inbound.get(binding.destination) ?? []), binding]);
  }
  indexes.set(survey, index);
  return index;
}

/** Lists the queue's own bindings, and those between exchanges whose messages can go on to it. Our own exchanges only carry redrives. */
function bindingsToward(survey: Survey, queue: SurveyedQueue): Set<Binding> {
  const isForeign = ({ source }: Binding) => !isRedriveExchange(source);
  const found = new Set(queue.bindings.filter(isForeign));
  for (const binding of found)
    for (const earlier of indexOf(survey).inbound.get(binding.source) ?? []) {
      const key = overlapOf(patternOf(survey, earlier), patternOf(survey, binding));
      if (key === undefined || !isForeign(earlier)) continue;
      const route = routeOf(survey, earlier.source, { keys: [key] });
      if (route === 'unknown' || route.includes(queue.name)) found.add(earlier);
    }
  return found;
}

/**
 * Returns a binding that brings live messages to the queue, because no dead letter can have its routing key. The binding either leads to
 * the queue itself, or to a service's queue with a key that one of this queue's wildcards also matches.
 */
export function liveBindingOf(survey: Survey, queue: SurveyedQueue): Binding | undefined {
  const deathKeys = deathKeysFor(survey, queue.name);
  const isLive = (binding: Binding) => !overlaps(patternOf(survey, binding), deathKeys.get(binding.source));
  for (const binding of bindingsToward(survey, queue)) {
    if (isLive(binding)) return binding;
    if (survey.exchanges.get(binding.source)?.type !== 'topic' || !hasWildcard(binding.key)) continue;
    const shared = indexOf(survey)
      .toServices.get(binding.source)
      ?.find((other) => overlapOf(binding.key, other.key) !== undefined && isLive(other));
    if (shared) return shared;
  }
  return undefined;
}

// Plans the route by which a dead letter returns to its queue, or explains why there is none. The sender, dry runs and the page of a letter
// all use it.
import type { Route } from '../letter.ts';
import type { SendingBack } from '../../messages/from.ts';
import { type Outage, outageOf, waitForDeadLetterQueue } from '../../rabbitmq/hazards/failures.ts';
import { describeHazard, type Hazard, hazard, obstacleIn } from '../../rabbitmq/hazards/hazard.ts';
import type { RetriesOf } from '../../rabbitmq/hazards/retries.ts';
import { queueDown, type Sending, type SendingHazard, sendingHazards } from '../../rabbitmq/hazards/sending.ts';
import { deadLetterRouteOf, matchesTopic, routeOf } from '../../rabbitmq/routing.ts';
import type { Survey, View } from '../../rabbitmq/survey.ts';
import { rememberingAll } from '../../runtime/remembering.ts';
import { firstAnswer, frameworksOf } from '../frameworks/all.ts';
import { messageOfLetter } from '../frameworks/message.ts';
import { deadLetteringOf, frameworkReportOf } from '../read/death.ts';
import { whyNoCanary } from './canary.ts';
import { nextDeadLetterQueue, type Readers } from './next-death.ts';
import type { StoredLetter } from '../letter.ts';
import { ADDED_BYTES, headersAfterRedrive } from './properties.ts';
import {
  isDerivedFrom,
  isRedriveExchange,
  originalExchangeOf,
  type RedriveExchange,
  redriveExchangeOf,
  siblingsOf,
  stemOf,
} from '../../rabbitmq/redrive-exchange.ts';
import { isShortText, keysOf, missingQueue, type Refused, type Surroundings, targetOf } from './target.ts';

/** One of the other program's exchanges, which may be the default exchange, or one that we declare. */
export type Through = string | RedriveExchange;

export const nameOf = (through: Through): string => (typeof through === 'string' ? through : through.name);

export interface Plan {
  route: Route;
  through: Through;
  /** The hazards that delay the letter or only warn. If one refused it, there would be no plan. */
  hazards: SendingHazard[];
  /** The queue in which we would see the letter die again. Undefined if that queue does not exist yet, and the letter need not wait for it. */
  deadLetterQueue: string | undefined;
}

export interface Lookups extends Pick<Surroundings, 'depthOf'> {
  view: View;
  /** Lists the permissions that we lack to send through an exchange. */
  missingPermissions: (through: Through) => Promise<string[]>;
}

export interface PlanOptions extends SendingBack {
  deadLetterQueue: string;
  /** Without this, we expect the letter's next death in `deadLetterQueue`, wherever it is sent. */
  readers?: Readers;
  isCanary: boolean;
  /** Only set for an automatic retry. */
  retriesOf?: RetriesOf | undefined;
}

/** The properties of a letter that determine its route. Letters that agree in all of them share a plan. */
interface Needs extends Omit<Sending, 'name' | 'keys' | 'retriesOf' | 'isOfOtherKind'> {
  route: Route;
  isRetry: boolean;
  /** See `parkedThrough`. */
  parked: string;
  mayBeConverted: boolean;
}

/**
 * Returns a function that plans a letter's route. It caches its plans, so use it for one batch only. We plan when we send, so corrected
 * options also apply to letters that we stored earlier. The function rejects if `returnTo` throws.
 */
export function createPlanner(lookups: Lookups) {
  const broker = { ...lookups, depthOf: rememberingAll((queue: string) => lookups.depthOf(queue)) };
  const { survey } = broker.view;
  const routesByHeaders = [...(survey?.exchanges.values() ?? [])].some(({ type }) => !BY_KEYS.includes(type));
  const plans = new Map<string, Promise<Plan | Refused>>();

  function needsOf(letter: StoredLetter, target: Route, options: PlanOptions): Needs {
    const { headers } = letter;
    const { queue } = target;
    const known = isShortText(target.routingKey) ? target : routeByConvention(letter, queue, survey);
    const expiration = Number(letter.death.expiration ?? letter.properties.expiration);
    const limitsBytes = survey?.queues.get(queue)?.maxBytes !== undefined;
    return {
      route: { ...target, ...(known ?? inferKey(letter, queue, survey)) },
      headers: routesByHeaders ? headersAfterRedrive(messageOfLetter(letter), options.errorHeader) : {},
      bytes: limitsBytes ? letter.body.length : 0,
      propertyBytes: limitsBytes ? letter.rawProperties.length + ADDED_BYTES : 0,
      expiration: Number.isNaN(expiration) ? undefined : expiration,
      death: deadLetteringOf(headers, queue),
      isRedirected: letter.sendTo !== undefined && deadLetteringOf(headers, letter.death.queue ?? '') !== undefined,
      isGuess: known === undefined,
      deadLetterQueue: options.deadLetterQueue,
      isImported: letter.queue !== options.deadLetterQueue,
      isCanary: options.isCanary,
      isRetry: options.retriesOf !== undefined,
      parked: parkedThrough(letter, queue),
      mayBeConverted:
        survey?.queues.get(queue)?.usesOtherProtocol ??
        Object.keys(headers).some((name) => OF_OTHER_PROTOCOLS.test(name)),
    };
  }

  async function outageIn(deadLetterQueue: string): Promise<Outage | undefined> {
    const depth = await broker.depthOf(deadLetterQueue);
    // A quorum queue without a leader answers, but its counts are not real.
    const isSilent = typeof depth === 'object' && depth.ready === Infinity;
    return isSilent ? 'silent' : outageOf(survey?.queues.get(deadLetterQueue), depth);
  }

  return async (letter: StoredLetter, options: PlanOptions): Promise<Plan | Refused> => {
    const message = messageOfLetter(letter);
    const refusal =
      message.wrapper?.doubt ?? firstAnswer(frameworksOf(message), ({ whyUseless }) => whyUseless?.(message));
    if (refusal !== undefined) return { refusal };
    const isDown = isUnavailable(await outageIn(options.deadLetterQueue));
    // We ignore the survey while the dead-letter queue is down, because its bindings can vanish meanwhile, and we would refuse the letter
    // for no lasting reason.
    const surroundings = { survey: isDown ? undefined : survey, depthOf: broker.depthOf };
    const target = await targetOf(letter, options, surroundings);
    if ('refusal' in target) return target;
    const needs = needsOf(letter, target, options);
    if (surroundings.survey && options.readers) {
      const sending = { ...needs, name: target.queue, keys: keysOf(needs.route) };
      needs.deadLetterQueue = nextDeadLetterQueue(letter, sending, surroundings.survey, options.readers);
    }
    const { deadLetterQueue } = needs;
    const blindness = options.isCanary
      ? whyNoCanary(message, target.queue, { ...options, survey, deadLetterQueue })
      : undefined;
    if (blindness) return { refusal: describeHazard(blindness) };

    const outage = await outageIn(deadLetterQueue);
    const key = JSON.stringify(needs);
    const plan = plans.get(key) ?? planRoute(needs, outage, options, broker);
    plans.set(key, plan);
    return plan;
  };
}

const isUnavailable = (outage: Outage | undefined) => outage === 'down' || outage === 'silent';

/** The types of exchanges that ignore headers. */
const BY_KEYS = ['direct', 'fanout', 'topic'];

async function planRoute(
  needs: Needs,
  outage: Outage | undefined,
  { retriesOf, readers }: PlanOptions,
  broker: Lookups,
): Promise<Plan | Refused> {
  const { route, deadLetterQueue, death, isImported } = needs;
  const { queue } = route;
  if (isUnavailable(outage))
    return { route, through: '', deadLetterQueue, hazards: [waitForDeadLetterQueue(deadLetterQueue, outage)] };
  const depth = await broker.depthOf(queue);
  if (depth === 'missing') return missingQueue(queue);

  // We only wait for a missing dead-letter queue if the broker has dead-lettered the letter to it. A service that parks its failures
  // declares that queue when it needs it, and an imported letter came from another queue.
  const isWatched = outage !== 'missing' || (death !== undefined && !isImported);
  const hazardsThrough = (exchange: string | undefined) => [
    ...(outage && isWatched ? [waitForDeadLetterQueue(deadLetterQueue, outage)] : []),
    ...sendingHazards(broker.view, {
      ...needs,
      name: queue,
      keys: keysOf(route),
      exchange,
      retriesOf,
      isOfOtherKind: readers?.isOfOtherKind,
    }),
    ...(depth === 'down' ? [queueDown(queue)] : []),
  ];
  const refusalIn = (hazards: readonly Hazard[]) => {
    const obstacle = obstacleIn(hazards);
    return obstacle?.verdict === 'refuse' ? { refusal: describeHazard(obstacle) } : undefined;
  };
  const refused = refusalIn(hazardsThrough(undefined));
  if (refused) return refused;

  let missing: string[] = [];
  for (const through of waysOf(needs, broker.view.survey)) {
    missing = await broker.missingPermissions(through);
    if (missing.length > 0) continue;
    if (outage === 'missing' && isWatched)
      return { route, through, deadLetterQueue, hazards: [waitForDeadLetterQueue(deadLetterQueue, outage)] };
    // We check the hazards again, because the route of the next death can depend on the exchange that we use.
    const hazards = [...hazardsThrough(nameOf(through)), ...changesOf(needs, through)];
    return refusalIn(hazards) ?? { route, through, hazards, deadLetterQueue: isWatched ? deadLetterQueue : undefined };
  }
  return { refusal: `our RabbitMQ user lacks permissions (${missing.join(', ')}). Add them, and redrive it again` };
}

const exchangeOf = ({ exchange }: Route): string => originalExchangeOf(isShortText(exchange) ? exchange : '');

/**
 * Returns the exchange through which the service has parked the letter, because it may derive that name from the exchange of the delivery.
 * Returns an empty string for the broker and for frameworks, which don't do that.
 */
function parkedThrough(letter: StoredLetter, queue: string): string {
  const message = messageOfLetter(letter);
  return deadLetteringOf(message.headers, queue) || frameworkReportOf(message)
    ? ''
    : originalExchangeOf(message.exchange);
}

/** Lists the exchanges that bring the letter to its queue and to no other, best first. */
function waysOf({ route, headers = {}, parked }: Needs, survey: Survey | undefined): Through[] {
  const { queue } = route;
  const exchange = exchangeOf(route);
  const keys = keysOf(route);
  const isAddressedByName = keys.length === 1 && keys[0] === queue;
  // A service that parks letters in `events.dlx` may build that name from the exchange of the delivery, `events`. If the letter records no
  // exchange and we have no survey, that name is our only hint.
  const stem = survey || route.exchange !== undefined || isAddressedByName ? undefined : stemOf(parked);
  if (stem) return [redriveExchangeOf(queue, stem, [parked]), redriveExchangeOf(queue, '')];
  if (exchange === '') return [isAddressedByName ? '' : redriveExchangeOf(queue, '')];

  const reached = survey?.exchanges.get(exchange)?.isInternal === false && routeOf(survey, exchange, { keys, headers });
  const isOriginal = Array.isArray(reached) && reached.length === 1 && reached[0] === queue;
  const needed = isDerivedFrom(parked, exchange) ? [parked] : [];
  const likely = survey ? siblingsOf(survey, exchange, queue) : [];
  return [
    ...(isOriginal ? [exchange] : []),
    redriveExchangeOf(queue, exchange, [...needed, ...likely]),
    redriveExchangeOf(queue, exchange, needed),
    ...(isAddressedByName && needed.length === 0 ? [''] : []),
  ];
}

/** Asks the letter's framework for a route that its headers do not record. */
function routeByConvention(letter: StoredLetter, name: string, survey: Survey | undefined) {
  const message = messageOfLetter(letter);
  const found = survey?.queues.get(name);
  const queue = found && { ...found, bindings: found.bindings.filter(({ source }) => !isRedriveExchange(source)) };
  return firstAnswer(frameworksOf(message), (framework) => framework.routeOf?.(message, queue));
}

const IGNORE_KEYS = ['fanout', 'headers'];

/** Infers a dead letter's routing key when it is missing from the headers. */
function inferKey(
  letter: StoredLetter,
  name: string,
  survey: Survey | undefined,
): Pick<Route, 'exchange' | 'routingKey'> {
  const { exchange, routingKey, queue: deadLetterQueue } = letter;
  const queue = survey?.queues.get(name);
  const bindings = queue?.bindings.filter(({ source }) => !isRedriveExchange(source)) ?? [];
  const parked = parkedThrough(letter, name);
  const ofParking = bindings.filter(({ source }) => isDerivedFrom(parked, source));
  // Applications often dead-letter a message by republishing it with its original routing key. If this looks like such a case, send it back
  // with that key, so that it is routed correctly if it fails again.
  if (exchange !== '' && routingKey !== '' && routingKey !== deadLetterQueue) {
    const binding = [...ofParking, ...bindings].find((one) => matchesTopic(one, routingKey));
    if (binding || !queue) return { exchange: binding?.source, routingKey };
  }
  const [only, other] = ofParking.length > 0 ? ofParking : bindings;
  const isLiteral = only !== undefined && !other && !/[*#]/.test(only.key);
  if (only && ofParking.length > 0) return { exchange: only.source, routingKey: isLiteral ? only.key : name };
  const dropsWith = (key: string) =>
    survey && queue?.deadLettering && deadLetterRouteOf(survey, queue, { keys: [key] }).length === 0;
  // The bindings of a fanout or headers exchange cannot confirm a routing key. So we accept the letter's key, unless it only addresses a
  // queue.
  const ignoring = bindings.find(({ source }) => IGNORE_KEYS.includes(survey?.exchanges.get(source)?.type ?? ''));
  const addresses = survey?.queues.get(deadLetterQueue)?.bindings.flatMap(({ key }) => key || []) ?? [];
  const isOwnKey = exchange !== '' && ![name, deadLetterQueue, ...addresses].includes(routingKey);
  if (ignoring && isOwnKey && !dropsWith(routingKey)) return { exchange: ignoring.source, routingKey };
  return isLiteral && dropsWith(name)
    ? { exchange: only.source, routingKey: only.key }
    : { exchange: undefined, routingKey: undefined };
}

/**
 * RabbitMQ adds these headers when it converts a message from another protocol. We only rely on them if we cannot see the service's
 * consumers.
 */
const OF_OTHER_PROTOCOLS = /^x-(opt-|mqtt-|amqp-1\.0-|reply-to-topic$)/;

/** Says how the message that the service receives differs from the one that it received the first time. */
function changesOf({ route, mayBeConverted }: Needs, through: Through): Hazard[] {
  const [original, used] = [exchangeOf(route), nameOf(through)];
  const arrives = (how: string, remedy: string) => [hazard('go on', `it arrives in ${route.queue} ${how}`, remedy)];
  return [
    ...(route.routingKey === undefined
      ? arrives(
          'with that name as its routing key, because its own is not recorded',
          'Have the service add the headers x-original-exchange and x-original-routing-key',
        )
      : []),
    ...(original !== '' && used !== original
      ? arrives(
          `through ${used || 'the default exchange'} instead of ${original}`,
          'This only matters if the service publishes to the exchange from which a message came. It then needs permission to write to that one',
        )
      : []),
    ...(mayBeConverted
      ? [
          hazard(
            'go on',
            'if it was published over AMQP 1.0 or MQTT, it loses what AMQP 0-9-1 lacks, such as subject and group_sequence, and its IDs become strings',
            'Check that the service does not need them',
          ),
        ]
      : []),
  ];
}

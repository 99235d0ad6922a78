// Chooses the queue that a dead letter returns to, or explains why we cannot tell.
import type { Route } from '../letter.ts';
import type { SendingBack } from '../../messages/from.ts';
import { claimsIn } from '../../rabbitmq/claims.ts';
import { listOf } from '../../rabbitmq/hazards/hazard.ts';
import { CHOOSE_QUEUE, type Depth } from '../../rabbitmq/hazards/sending.ts';
import { deadLetterRouteOf } from '../../rabbitmq/routing.ts';
import type { Survey } from '../../rabbitmq/survey.ts';
import { ownQueuesIn } from '../plan/candidates.ts';
import { metadataOfLetter } from '../fields/body.ts';
import { prefixedIn, recordedRouteOf } from '../frameworks/handmade.ts';
import { boundByKey, type Inference, inferQueue, mayBeLive, reachedBy, routeAfterDelay } from '../read/inference.ts';
import type { StoredLetter } from '../letter.ts';
import { messageOfLetter } from '../frameworks/message.ts';
import { deadLetteringOf, deathOf, frameworkReportOf, lastDeathOf } from '../read/death.ts';

export interface Refused {
  refusal: string;
  /** Set if the queue does not exist, but can return. A retry waits for it, because its service may declare it when it starts. */
  isMissing?: true;
  /** The queues that the letter may have come from, if we cannot tell which. */
  candidates?: string[];
}

/** Refuses a letter whose queue is missing. A queue whose name begins with `amq.` cannot return, because RabbitMQ has generated that name. */
export const missingQueue = (queue: string): Refused =>
  queue.startsWith('amq.')
    ? { refusal: `queue ${queue} is gone for good, because RabbitMQ had chosen its name. ${CHOOSE_NEW_QUEUE}` }
    : { refusal: `queue ${queue} does not exist`, isMissing: true };

export const NOT_OF_TEAM = "it would go to a queue that is not your team's. Ask a global operator to redrive it";

/** Returns the clause with which a refusal names the queues that a letter may belong to. */
export const hintAt = (candidates: readonly string[]): string =>
  candidates.length > 0 ? `, which may be ${listOf(candidates)}` : '';

const CHOOSE_NEW_QUEUE = 'Send the letter to the new queue of its service with redrive --to, or discard it';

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

/** Guesses the queue of a letter without asking the broker. Its sends wait in the backlog of that queue, until their plan says otherwise. */
export function likelyQueueOf(letter: StoredLetter, returnTo: SendingBack['returnTo']): string | undefined {
  const { queue: diedIn, inferredQueue } = letter.death;
  if (typeof returnTo !== 'function') return [diedIn, returnTo, inferredQueue].find(isShortText);
  try {
    return [returnTo({ ...metadataOfLetter(letter), diedIn }), diedIn, inferredQueue].find(isShortText);
  } catch {
    // The send reports this error.
    return [diedIn].find(isShortText);
  }
}

/** Throws what a function in `returnTo` throws. */
export async function targetOf(
  letter: StoredLetter,
  options: SendingBack,
  broker: Surroundings,
): Promise<Route | Refused> {
  const { sendTo } = letter;
  const returnTo = sendTo === undefined ? options.returnTo : () => sendTo;
  const recorded = originOf(letter, options);
  const answer =
    typeof returnTo === 'function' ? returnTo({ ...metadataOfLetter(letter), diedIn: recorded.queue }) : undefined;
  // If the function only returns `diedIn`, we don't treat that as a choice, so that all checks of that queue still apply.
  const chosen = sendTo ?? (answer === recorded.queue ? undefined : answer);
  const later = laterOrigin(recorded, letter, options, broker.survey);
  if (later === 'unknown' && typeof returnTo === 'string' && returnTo !== recorded.queue)
    return { refusal: `returnTo names ${returnTo}, but it has once failed in ${recorded.queue}. ${CHOOSE}` };
  const origin: Origin = typeof later === 'object' ? later : await pastDelayQueue(recorded, letter, broker);
  const fixed = typeof returnTo === 'string' && !(await isCertain(origin, broker)) ? returnTo : undefined;
  const reached = reachedBy(origin, messageOfLetter(letter), broker.survey);
  const given: unknown = chosen ?? fixed ?? origin.queue;
  const { queue: inferred, candidates = [] } = given === undefined ? await inferFor(origin, letter, broker) : {};
  const queue = given ?? inferred;

  const hint = hintAt(candidates);
  const refuse = (why: string) => ({ refusal: `${why}. ${CHOOSE_QUEUE}`, ...(hint && { candidates }) });
  if (queue === undefined && origin.delayedIn !== undefined)
    return refuse(
      `it expired in ${origin.delayedIn}, which has no consumer and may be a delay queue before its own${hint}`,
    );
  if (queue === undefined) return refuse(`its headers do not name the queue in which it died${hint}`);
  if (given === undefined && neverDied(origin, letter, options, broker.survey))
    return refuse(`it has no record of a death, so it may be a live message that a service has already processed`);
  if (!isShortText(queue) || queue === '') return refuse('the name of its queue is not a text of 1 to 255 bytes');
  if (queue === letter.queue) return refuse(`it would return to the dead-letter queue ${queue}`);
  const isNamedByService = queue === origin.queue && chosen === undefined && !deadLetteringOf(letter.headers, queue);
  if (isNamedByService && broker.survey && isOfDesk(queue, broker.survey))
    return refuse(`its headers name queue ${queue}, which belongs to a desk or holds dead letters`);
  const others = queue === fixed ? (reached ?? boundByKey(messageOfLetter(letter), queue, broker.survey)) : undefined;
  if (others && !others.some((other) => leadsTo(other, queue, broker.survey)))
    return { refusal: `returnTo names ${queue}, but its route leads to ${listOf(others) || 'no queue'}. ${CHOOSE}` };

  const { basis, routingKey, exchange, cc } = origin;
  if (queue === origin.queue) return { queue, basis, routingKey, exchange, cc };
  // The message is going to a different queue, so drop the routing key if it is just the original queue's name.
  const isOtherAddress = routingKey === recorded.queue && exchange === undefined && basis !== 'routingKey';
  return isOtherAddress ? { queue, basis: 'guess' } : { queue, basis: 'guess', routingKey, exchange, cc };
}

function neverDied(origin: Origin, letter: StoredLetter, { errorHeader }: SendingBack, survey: Survey | undefined) {
  const message = messageOfLetter(letter);
  return mayBeLive(message, { ...origin, how: deathOf(message, { errorHeader }).how }, survey);
}

const isOfDesk = (queue: string, survey: Survey): boolean => claimsIn(survey).has(queue) || ownQueuesIn(survey)(queue);

/**
 * Infers the letter's queue from the current survey. The answer must agree with the one from when we read the letter, because the deletion
 * of a queue can make another look like the only candidate.
 */
async function inferFor(origin: Origin, letter: StoredLetter, broker: Surroundings): Promise<Inference> {
  const { inferredQueue: earlier } = letter.death;
  const { queue, candidates } = inferQueue(messageOfLetter(letter), origin, broker.survey);
  if (!broker.survey && earlier !== undefined) return { queue: earlier, candidates };
  if (queue === undefined) return { candidates };
  if (earlier !== undefined && earlier !== queue) return { candidates: [earlier, queue] };
  return origin.delayedIn === undefined || (await isServed(queue, broker)) ? { queue, candidates } : { candidates };
}

/** Returns the queue and the route of the letter's death. The stored ones may be incomplete, so we read the rest from the message. */
function originOf(letter: StoredLetter, { errorHeader }: SendingBack): Origin {
  const { death, headers: all } = letter;
  const message = messageOfLetter(letter);
  // If a framework has parked the letter, a header such as `source_queue` comes from the publisher, so we ignore it.
  const headers = frameworkReportOf(message) ? prefixedIn(all) : all;
  const readAgain = () => deathOf(message, { errorHeader });
  if (death.queue === undefined) {
    const found = readAgain();
    // Only a survey shows that the letter has just waited in the queue where it expired.
    if (found.queue !== undefined && found.basis !== 'expiry') return found;
    return death.routingKey === undefined ? recordedRouteOf(headers) : death;
  }
  if (death.routingKey === undefined)
    return { ...recordedRouteOf(headers), queue: death.queue, basis: death.basis ?? 'named' };
  if (death.basis) return death;
  const found = readAgain();
  return found.queue === death.queue ? { ...found, ...death } : { ...death, basis: 'named' };
}

/**
 * Services copy `x-death` to the messages that they publish, so in a parked letter, that header may describe a death in an earlier service.
 * Returns the route that the parking service has recorded if it leads to another queue, or `unknown` if it has recorded none.
 */
function laterOrigin(
  { queue }: Origin,
  letter: StoredLetter,
  { errorHeader = '' }: SendingBack,
  survey: Survey | undefined,
) {
  const { headers } = letter;
  const message = messageOfLetter(letter);
  if (queue === undefined || deadLetteringOf(headers, queue) !== 'rejected') return undefined;
  if (frameworkReportOf(message)?.queue !== undefined) return undefined;
  const last = survey?.queues.get(String(lastDeathOf(headers)?.queue));
  const route = survey && last ? deadLetterRouteOf(survey, last, {}) : 'unknown';
  const isParked = route === 'unknown' || route.length === 0 ? errorHeader in headers : !route.includes(letter.queue);
  if (!isParked) return undefined;
  const recorded = recordedRouteOf(headers);
  const reached = recorded.queue === undefined ? reachedBy(recorded, message, survey) : [recorded.queue];
  if (!reached?.length) return 'unknown';
  return reached.some((name) => leadsTo(name, queue, survey)) ? undefined : recorded;
}

const isServed = async (queue: string, { depthOf }: Surroundings): Promise<boolean> => {
  const depth = await depthOf(queue);
  return typeof depth === 'object' && depth.consumers > 0;
};

/** If a letter has only waited for a retry in the queue where it expired, returns the route by which it left that queue. */
async function pastDelayQueue(origin: Origin, letter: StoredLetter, broker: Surroundings): Promise<Origin> {
  const { queue: name, basis } = origin;
  if (basis !== 'expiry' || !isShortText(name) || (await isServed(name, broker))) return origin;
  const { survey } = broker;
  const queue = survey?.queues.get(name);
  if (!survey || !queue) return { delayedIn: name };
  const route = deadLetterRouteOf(survey, queue, { keys: keysOf({ ...origin, queue: name }) });
  if (!queue.deadLettering || route === 'unknown' || route.length === 0 || route.includes(letter.queue)) return origin;
  return { delayedIn: name, ...routeAfterDelay(origin, survey) };
}

/**
 * Whether we are sure which queue a message died in. If so, it goes back there instead of to the fixed `returnTo` queue, which may be wrong
 * when several queues share a dead-letter queue.
 */
async function isCertain({ queue, basis }: Origin, broker: Surroundings): Promise<boolean> {
  if (!isShortText(queue)) return false;
  return basis === 'routingKey' ? (await broker.depthOf(queue)) !== 'missing' : basis !== 'guess';
}

/** Whether the queue `name` is the target, or a delay queue that leads to it. */
function leadsTo(name: string, target: string, survey: Survey | undefined): boolean {
  const queue = survey?.queues.get(name);
  const next = survey && queue && !queue.consumers?.length ? deadLetterRouteOf(survey, queue, {}) : [];
  return name === target || (next !== 'unknown' && next.includes(target));
}

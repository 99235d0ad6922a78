// The hazards of sending a dead letter to another program's queue, both for the letter and for the messages that are already there.
import { type Address, addressAfterDeath, DEATH_REASONS, type DeathReason, deadLetterRouteOf } from '../routing.ts';
import type { Survey, SurveyedQueue, View } from '../survey.ts';
import { type Hazard, hazard, isOurs, isServed, listOf, unchecked } from './hazard.ts';
import { multiplication, type RetriesOf } from './retries.ts';

export interface Sending extends Address {
  name: string;
  /** The sizes of the body, and of the properties. */
  bytes: number;
  propertyBytes: number;
  /** The letter's own TTL, in milliseconds. */
  expiration?: number | undefined;
  /** How the broker has dead-lettered it from this queue. Undefined if a program has parked it. */
  death?: 'rejected' | 'expired' | undefined;
  /** Whether an operator has chosen this queue for a letter that the broker has dead-lettered, perhaps from another one. */
  isRedirected?: boolean;
  /** Whether the queue or the routing key comes from the config or from the bindings, and not from the letter. */
  isGuess?: boolean;
  /** The dead-letter queue that we read, and whether the letter was imported from another one. */
  deadLetterQueue: string;
  isImported?: boolean;
  /** Whether another kind reads this dead-letter queue. That kind would not recognize the letter. */
  isOfOtherKind?: ((name: string) => boolean) | undefined;
  isCanary?: boolean;
  /** Only set for an automatic retry. */
  retriesOf?: RetriesOf | undefined;
}

/** A hazard with a condition only applies while the queue has no consumer, or has at least `room` ready messages. */
export interface SendingHazard extends Hazard {
  needsConsumer?: true;
  room?: number;
  /** Set if the queue is so short that our consumers have to take turns. */
  isTight?: boolean;
  /** After this many milliseconds in the queue, the letter would vanish without a trace. */
  dropsAfter?: number;
}

export interface Depth {
  ready: number;
  /** A program that polls the queue counts as one. */
  consumers: number;
}

/** Returns the hazards that apply to a queue of this depth. If the depth is unknown, conditions cannot be checked. */
export const standingHazards = (hazards: readonly SendingHazard[], depth: Depth | undefined): SendingHazard[] =>
  hazards.filter(({ needsConsumer, room }) => {
    if (needsConsumer) return depth?.consumers === 0;
    return room === undefined || (depth !== undefined && depth.ready >= room);
  });

export function sendingHazards({ survey, error }: View, sending: Sending): SendingHazard[] {
  const { name, isImported } = sending;
  const queue = survey?.queues.get(name);
  const unserved = whileUnserved(name, survey?.seesPollers === true);
  if (!survey || !queue)
    return [
      unserved,
      unchecked(`the limits, TTL, bindings and unacknowledged messages of queue ${name}`, error),
      paced(`queue ${name} may have a length limit`, 1),
      ...(isImported ? [blindCanary(sending, 'return to a queue that we do not read')] : []),
    ];
  return [
    ...ofType(queue),
    unserved,
    ...ofDelay(survey, queue, sending),
    ...ofLength(queue, sending),
    ...ofTtl(queue, sending, fateOf(survey, queue, sending, 'expired')),
    ...ofNextFailure(survey, queue, sending),
    ...ofCopies(survey, queue, sending),
  ];
}

const paced = (why: string, room: number): SendingHazard => ({
  ...hazard(
    'wait',
    `${why}, so letters are only sent while ${room > 1 ? `fewer than ${room} messages wait in it` : 'it is empty'}`,
    'They continue as its consumers catch up',
  ),
  room,
});

/** A letter is safer with us than in a queue that nobody reads, where a restart or a new declaration can drop it unnoticed. */
const whileUnserved = (name: string, seesPollers: boolean): SendingHazard => ({
  ...hazard(
    'wait',
    `queue ${name} has no consumer, so its letters stay with us until it has one`,
    seesPollers
      ? 'Start its service'
      : 'Start its service. If that only polls, we need the message rates of the management API to see it',
  ),
  needsConsumer: true,
});

function ofType({ name, type, isDown, isAutoDelete, isExclusive }: SurveyedQueue): SendingHazard[] {
  if (type === 'stream')
    return [hazard('refuse', `queue ${name} is a stream, so all its readers would get the letter`, CHOOSE_QUEUE)];
  if (isDown) return [queueDown(name)];
  if (isAutoDelete || isExclusive || (type !== 'classic' && type !== 'quorum'))
    return [paced(`queue ${name} is deleted when its consumer leaves`, 1)];
  return [];
}

export const queueDown = (name: string): Hazard => hazard('wait', `queue ${name} is down`, 'Start its nodes');

export const CHOOSE_QUEUE =
  'Choose the queue of its service with redrive --to, or in the redrive dialog. With a config, returnTo can choose it';

/** A letter that goes through a delay queue would reach the next queue unchecked. */
function ofDelay(survey: Survey, queue: SurveyedQueue, sending: Sending): Hazard[] {
  if (sending.death || queue.ttl === undefined || queue.consumers?.length !== 0) return [];
  const route = deadLetterRouteOf(survey, queue, sending, 'expired');
  const served =
    route === 'unknown'
      ? []
      : route.filter((name) => name !== sending.deadLetterQueue && isServed(survey.queues.get(name)));
  if (served.length === 0) return [];
  return [hazard('refuse', `queue ${queue.name} is a delay queue for ${listOf(served)}`, CHOOSE_QUEUE)];
}

/** We fill at most this share of a limited queue. The rest is for the new messages of its service. */
const SHARE = 0.1;
/** The broker reports the bytes in a queue too late, so we assume that its messages are at least this large. */
const ASSUMED_BYTES = 64 * 1024;

function ofLength(queue: SurveyedQueue, { bytes, propertyBytes }: Sending): SendingHazard[] {
  const { name, type, maxLength, maxBytes, statistics } = queue;
  // Quorum queues of RabbitMQ 4 count the properties, too.
  const size = type === 'quorum' ? bytes + propertyBytes : bytes;
  if (maxLength === 0 || size > (maxBytes ?? Infinity))
    return [hazard('refuse', `the length limit of queue ${name} is too low for the letter`, 'Raise the limit')];
  const within = (limit: string, count: number): SendingHazard => ({
    ...paced(`queue ${name} holds at most ${limit}`, Math.max(1, Math.floor(count * SHARE))),
    isTight: count * SHARE < 1,
  });
  const average = statistics?.ready ? statistics.readyBytes / statistics.ready : 0;
  return [
    ...(maxLength === undefined ? [] : [within(`${maxLength} messages`, maxLength)]),
    ...(maxBytes === undefined ? [] : [within(`${maxBytes} bytes`, maxBytes / Math.max(size, average, ASSUMED_BYTES))]),
  ];
}

/** With a shorter TTL than this many milliseconds, we cannot tell a delivery from an expiry. */
const SHORTEST_TTL = 100;

function ofTtl({ name, ttl, statistics }: SurveyedQueue, { expiration }: Sending, fate: Fate): SendingHazard[] {
  const hazards: SendingHazard[] = [];
  // The broker also drops a message that returns to a queue in which it has expired.
  const dropsAfter =
    fate === 'dropped' || fate === 'retried' ? Math.min(ttl ?? Infinity, expiration ?? Infinity) : Infinity;
  if (dropsAfter < SHORTEST_TTL)
    return [hazard('refuse', `queue ${name} drops what it cannot deliver at once`, 'Give it a dead-letter exchange')];
  if (dropsAfter < Infinity) {
    const text = `queue ${name} would drop the letter after ${dropsAfter} ms, so it only counts as stored once it has been delivered`;
    hazards.push({ ...hazard('go on', text, 'Give the queue a dead-letter exchange'), dropsAfter });
  }
  // Our letters also delay the messages behind them, so they may use only a share of the TTL.
  const limit = Math.min(ttl ?? Infinity, dropsAfter);
  const room = dropsAfter < SHORT_TTL ? 1 : Math.floor(((statistics?.rate ?? 0) * limit * SHARE) / 1_000);
  if (limit < Infinity)
    hazards.push(
      paced(
        `queue ${name} lets ${limit === ttl ? 'messages' : 'the letter'} expire after ${limit} ms`,
        Math.max(1, room),
      ),
    );
  return hazards;
}

/** Statistics are too slow to show whether a message was taken within this many milliseconds, so the sender has to watch the queue. */
export const SHORT_TTL = 60_000;

/** Where a message ends up if the queue dead-letters it. `retried` means that it returns to this queue. */
type Fate = 'returns' | 'retried' | 'elsewhere' | 'dropped' | 'unknown';

/** Lists the queues that a message can reach once this queue has dead-lettered it, nearest first. */
export function queuesAfterDeath(
  survey: Survey,
  queue: SurveyedQueue,
  start: Address,
  firstReason: DeathReason,
): Set<string> | 'unknown' {
  const reached = new Set<string>();
  const hops: [SurveyedQueue, Address, DeathReason][] = [[queue, start, firstReason]];
  for (const [from, address, reason] of hops) {
    const route = deadLetterRouteOf(survey, from, address, reason);
    if (route === 'unknown') return route;
    const after = addressAfterDeath(survey, from, address, reason);
    for (const name of route) {
      const next = survey.queues.get(name);
      if (next && !reached.has(name)) hops.push([next, after, next.ttl === undefined ? 'rejected' : 'expired']);
      reached.add(name);
    }
  }
  return reached;
}

function fateOf(survey: Survey, queue: SurveyedQueue, sending: Sending, reason: DeathReason): Fate {
  const reached = queuesAfterDeath(survey, queue, sending, reason);
  if (reached === 'unknown') return reached;
  if (reached.has(sending.deadLetterQueue)) return 'returns';
  if (reached.has(queue.name)) return 'retried';
  // A shovel or another program may move it to us.
  if ([...reached].some((name) => isServed(survey.queues.get(name)))) return 'unknown';
  return reached.size > 0 ? 'elsewhere' : 'dropped';
}

function ofNextFailure(survey: Survey, queue: SurveyedQueue, sending: Sending): Hazard[] {
  const { name, deadLettering } = queue;
  const { death, isGuess, isImported, isRedirected, keys = [] } = sending;
  const fate = fateOf(survey, queue, sending, 'rejected');
  const dropsByKey =
    // A headers exchange may route only some reasons for dying, which has nothing to do with the key.
    DEATH_REASONS.every((reason) => fateOf(survey, queue, sending, reason) === 'dropped') &&
    deadLettering?.routingKey === undefined &&
    Boolean(survey.exchanges.get(deadLettering?.exchange ?? '')?.bindings.length);
  // A letter that keeps its routing keys and was parked by its service runs no more risk than a new message.
  if (dropsByKey && (death || isGuess))
    return [
      hazard(
        'refuse',
        `the dead-letter exchange of queue ${name} would drop it if it failed again`,
        `Bind the dead-letter queue with the key "${keys[0] ?? ''}", or give ${name} a dead-letter routing key`,
      ),
    ];
  // The service of the chosen queue probably leaves its failures to the broker, too.
  const mayBeRejected = death !== undefined || isRedirected === true;
  if (mayBeRejected && fate === 'dropped') return [blindCanary(sending, `be dropped by queue ${name}`)];
  if ((mayBeRejected && fate === 'elsewhere') || (isImported && fate !== 'returns'))
    return [blindCanary(sending, whereUnseen(survey, queue, sending))];
  return [];
}

function whereUnseen(survey: Survey, queue: SurveyedQueue, sending: Sending): string {
  const reached = queuesAfterDeath(survey, queue, sending, 'rejected');
  const other = reached === 'unknown' ? undefined : [...reached].find((name) => sending.isOfOtherKind?.(name));
  return other === undefined
    ? 'go to a queue that we do not read'
    : `become a new letter of the kind that reads ${other}`;
}

function ofCopies(survey: Survey, queue: SurveyedQueue, sending: Sending): Hazard[] {
  const { deadLetterQueue, retriesOf } = sending;
  if (retriesOf) return [multiplication(survey, queue, sending, { deadLetterQueue, retriesOf }) ?? []].flat();
  const route = deadLetterRouteOf(survey, queue, sending);
  if (route === 'unknown' || !route.includes(sending.deadLetterQueue)) return [];
  const others = route.filter(
    (name) => name !== sending.deadLetterQueue && survey.queues.get(name)?.consumers?.some(isOurs),
  );
  const text = `queue ${queue.name} also dead-letters to ${listOf(others)}, so the desk has each of its letters twice`;
  return others.length > 0 ? [hazard('go on', text, 'Redrive only one copy, and discard the other')] : [];
}

const blindCanary = ({ isCanary, retriesOf, name, deadLetterQueue }: Sending, what: string): Hazard =>
  hazard(
    isCanary || retriesOf ? 'refuse' : 'go on',
    `a letter that fails again may ${what}, so it would count as stored${retriesOf ? '' : ', and a canary could not fail'}`,
    `Let queue ${name} dead-letter to ${deadLetterQueue}${isCanary ? ', or redrive without a canary' : ''}`,
  );

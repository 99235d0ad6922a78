// Plans a dead letter's route back to its queue, or explains why there is none. Used by both redrives and dry runs.
import type { Route } from '../../../db/destination/dead-letters/sent-back.ts';
import type { SendingBack } from '../../../messages/from.ts';
import { metadataOf } from '../../../messages/received.ts';
import { deathOf } from './death.ts';
import type { KeptLetter } from './kept.ts';
import type { Binding, Lookups, QueueRouting } from './lookups.ts';
import { originalExchangeOf, type RedriveExchange, redriveExchangeOf } from './redrive-exchange.ts';
import { resetStamps } from './symfony.ts';

export interface Plan {
  route: Route;
  /** Undefined if the dead letter goes through the default exchange. */
  through: RedriveExchange | undefined;
}

export interface Refused {
  refusal: string;
}

/** Decides where to send a dead letter back to. This runs at redrive time, so corrected options also apply to dead letters stored earlier. */
export async function planReturn(letter: KeptLetter, options: SendingBack, broker: Lookups): Promise<Plan | Refused> {
  if (isExpiredTask(letter))
    return { refusal: 'the task has expired, so Celery would discard it. Discard the letter, and send a new task' };
  const signed = letter.headers?.['Body-Sign'] === undefined ? undefined : Buffer.from(letter.bytes, 'base64');
  if (signed && !resetStamps(signed, '').equals(signed))
    return { refusal: 'its signature covers its failures, so Symfony would not retry it. Dispatch a new message' };
  const target = await targetOf(letter, options, broker);
  if ('refusal' in target) return target;
  const { queue } = target;
  if ((await broker.consumersOf(queue)) === 'missing') return { refusal: `queue ${queue} does not exist` };

  const routing = await broker.routingOf(queue);
  const route = isShortText(target.routingKey) ? target : { ...target, ...inferKey(letter, queue, routing) };
  const { routingKey = queue, cc = [] } = route;
  const exchange = originalExchangeOf(isShortText(route.exchange) ? route.exchange : '');
  // Refuse the redrive if the broker would drop the message on its next failure. A message that keeps its routing keys and was never
  // dead-lettered by the broker is exempt, because it runs no more risk than a new message.
  if ((route !== target || letter.headers?.['x-death']) && wouldDrop(routing, [routingKey, ...cc]))
    return {
      refusal:
        `the dead-letter exchange of queue ${queue} would drop it if it failed again. Bind the dead-letter queue with the key ` +
        `"${routingKey}", or give ${queue} a dead-letter routing key`,
    };

  const isAddressedByName = routingKey === queue && cc.length === 0;
  const candidates = [
    ...(isAddressedByName && exchange === '' ? [] : [redriveExchangeOf(queue, exchange)]),
    ...(isAddressedByName ? [undefined] : []),
  ];
  let missing: string[] = [];
  for (const through of candidates) {
    missing = await broker.missingPermissions(through);
    if (missing.length === 0) return { route, through };
  }
  return { refusal: `our RabbitMQ user lacks permissions (${missing.join(', ')}). Add them, and redrive it again` };
}

const isShortText = (value: unknown): value is string => typeof value === 'string' && Buffer.byteLength(value) <= 255;

function isExpiredTask({ headers: { task, expires } = {} }: KeptLetter): boolean {
  if (typeof task !== 'string' || typeof expires !== 'string') return false;
  // Celery treats a timestamp without an offset as UTC.
  return Date.parse(/T[\d:.]+$/.test(expires) ? `${expires}Z` : expires) < Date.now();
}

async function targetOf(letter: KeptLetter, options: SendingBack, broker: Lookups): Promise<Route | Refused> {
  const { returnTo } = options;
  const { queue: diedIn, basis, routingKey, exchange, cc } = originOf(letter, options);
  let queue: unknown = diedIn;
  if (typeof returnTo === 'function') queue = returnTo({ ...metadataOf(letter), diedIn }) ?? diedIn;
  else if (returnTo !== undefined && !(isShortText(diedIn) && (await isCertain(diedIn, basis, letter, broker))))
    queue = returnTo;

  const refuse = (why: string) => ({ refusal: `${why}. Set returnTo in deadLettersOf` });
  if (queue === undefined) return refuse('its headers do not name the queue in which it died');
  if (!isShortText(queue) || queue === '') return refuse('the name of its queue is not a text of 1 to 255 bytes');
  if (queue === letter.queue) return refuse(`it would return to the dead-letter queue ${queue}`);
  if (queue === diedIn) return { queue, basis, routingKey, exchange, cc };
  // The message is going to a different queue, so drop the routing key if it is just the original queue's name.
  const isOtherAddress = routingKey === diedIn && basis !== 'routingKey';
  return isOtherAddress ? { queue, basis: 'guess' } : { queue, basis: 'guess', routingKey, exchange, cc };
}

/** Release 1.3.0 stored only the queue and the routing key, so the rest is read from the headers. */
function originOf({ death, headers = {}, queue = '' }: KeptLetter, { errorHeader }: SendingBack) {
  if (death.basis) return death;
  const found = deathOf(headers, { deadLetterQueue: queue, errorHeader });
  return found.queue === death.queue ? { ...found, ...death } : { ...death, basis: 'named' as const };
}

/**
 * Whether we are sure which queue a message died in. If so, it goes back there instead of to the fixed `returnTo` queue, which may be wrong
 * when several queues share a dead-letter queue. A queue name that we only inferred is checked with the broker.
 */
async function isCertain(queue: string, basis: Route['basis'], letter: KeptLetter, broker: Lookups): Promise<boolean> {
  if (basis === 'routingKey') return (await broker.consumersOf(queue)) !== 'missing';
  if (basis !== 'expiry') return basis === 'named';
  // The message expired in this queue, so it might be just a delay queue for retries. We accept it as the original queue only if it has
  // consumers, or if it dead-letters to the exchange and routing key that this dead letter arrived with.
  if (Number(await broker.consumersOf(queue)) > 0) return true;
  const { exchange, routingKey = letter.death.routingKey } = (await broker.routingOf(queue))?.deadLettering ?? {};
  return exchange === letter.exchange && routingKey === letter.routingKey;
}

/** Infers a dead letter's routing key when it is missing from the headers. */
function inferKey(
  { exchange, routingKey = '', queue: deadLetterQueue }: KeptLetter,
  queue: string,
  routing: QueueRouting | undefined,
): Pick<Route, 'exchange' | 'routingKey'> {
  // Applications often dead-letter a message by republishing it with its original routing key. If this looks like such a case, send it back
  // with that key, so that it is routed correctly if it fails again.
  if (exchange !== '' && routingKey !== '' && routingKey !== deadLetterQueue) {
    const binding = routing?.bindings.find((one) => matches(one, routingKey));
    if (binding || !routing) return { exchange: binding?.exchange, routingKey };
  }
  const [only, other] = routing?.bindings ?? [];
  return only && !other && !/[*#]/.test(only.pattern) && wouldDrop(routing, [queue])
    ? { exchange: only.exchange, routingKey: only.pattern }
    : { exchange: undefined, routingKey: undefined };
}

/** Whether the dead-letter exchange would drop a message with these routing keys. False if it has no bindings, since the keys are then not to blame. */
function wouldDrop(routing: QueueRouting | undefined, keys: readonly string[]): boolean {
  const bindings = routing?.deadLettering?.bindings ?? [];
  return bindings.length > 0 && !bindings.some((binding) => keys.some((key) => matches(binding, key)));
}

/** Matches the key using topic exchange rules. */
function matches({ pattern }: Binding, key: string): boolean {
  const words = key === '' ? [] : key.split('.');
  // For each way to match the pattern so far, how many of the key's words it consumes. In ascending order.
  let counts = [0];
  for (const part of pattern === '' ? [] : pattern.split('.')) {
    const [fewest = Infinity] = counts;
    counts =
      part === '#'
        ? [...words.keys(), words.length].filter((count) => count >= fewest)
        : counts.filter((count) => part === '*' || part === words[count]).map((count) => count + 1);
  }
  return counts.includes(words.length);
}

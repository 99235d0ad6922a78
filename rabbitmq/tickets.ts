import Type, { type Static } from 'typebox';
import { Compile } from 'typebox/compile';
import { BodyError, UUID_TEXT } from '../messages/body.ts';
import { LONGEST_DELAY } from '../messages/failure.ts';
import { inParts } from '../runtime/parts.ts';
import { rememberingLast } from '../runtime/remembering.ts';
import { HEADERS } from './headers.ts';
import type { Publication } from './publisher.ts';
import { DELAYED_EXCHANGE, laneKey, ORDERS_EXCHANGE, RETRIES_EXCHANGE, waitHeaders } from './topology.ts';

/** The AMQP `type` property of a ticket. */
export const TICKET_TYPE = 'ticket';
/** The maximum number of messages in one ticket. */
export const MAX_NAMED = 200;

/** A message that is due, with the cycle and number of its last finished attempt. */
const Named = Type.Object({
  id: Type.String({ pattern: `^${UUID_TEXT}$` }),
  cycle: Type.Integer({ minimum: 0, maximum: 2 ** 31 - 1 }),
  attempt: Type.Integer({ minimum: 0, maximum: 2 ** 31 - 1 }),
});
export type Named = Static<typeof Named>;

const validator = Compile(Type.Array(Named, { minItems: 1, maxItems: MAX_NAMED }));

/** Validates a parsed ticket body. Throws a `BodyError` if it is invalid. */
export function readTicket(body: unknown): Named[] {
  if (validator.Check(body)) return body;
  throw new BodyError(
    `the ticket is invalid: it must be a list of 1 to ${MAX_NAMED} objects with id, cycle and attempt`,
  );
}

export type RetryTransportName = 'plugin' | 'ttl';

export interface RetryTransport {
  readonly name: RetryTransportName;
  /** Delays in milliseconds that need their own queue. */
  readonly ttlDelays: readonly number[];
  /** Picks a supported delay: a slightly longer one if possible, or else a shorter one. A ticket that arrives early waits again for the rest. */
  delayFor(milliseconds: number): number;
  /** Returns where to publish a ticket so that it arrives in the lane after `delay`, which must come from `delayFor`. */
  route(delay: number, lane: string): Pick<Publication, 'exchange' | 'routingKey' | 'mandatory' | 'headers'>;
}

/** The broker lacks the delayed-message plugin that the `RETRY_TRANSPORT` setting asks for. */
export class RetryTransportUnavailableError extends Error {
  readonly code = 'RETRY_TRANSPORT_UNAVAILABLE';
  override readonly name = 'RetryTransportUnavailableError';
}

/**
 * Chooses how to delay retries. With `RETRY_TRANSPORT=auto`, prefers the delayed-message plugin and falls back to TTL queues. Delays are in
 * milliseconds. Throws a `RetryTransportUnavailableError` if the plugin is required but missing.
 */
export function chooseRetryTransport(
  setting: 'auto' | RetryTransportName,
  delays: readonly number[],
  broker: { offersDelayedExchange: boolean; version: string },
): RetryTransport {
  if (setting === 'plugin' && !broker.offersDelayedExchange) {
    throw new RetryTransportUnavailableError(
      `RETRY_TRANSPORT is plugin, but this RabbitMQ ${broker.version} does not support the exchange type x-delayed-message: ` +
        'enable the plugin rabbitmq_delayed_message_exchange, or set RETRY_TRANSPORT to ttl or auto',
    );
  }
  return setting !== 'ttl' && broker.offersDelayedExchange ? pluginTransport(delays) : ttlTransport(delays);
}

/** Remaining delays are rounded up to a multiple of this many milliseconds, so that messages can share tickets. */
const STEP = 20;

const pluginTransport = (delays: readonly number[]): RetryTransport => ({
  name: 'plugin',
  ttlDelays: [],
  delayFor: (milliseconds) =>
    delays.find((delay) => delay >= milliseconds && delay < milliseconds + STEP) ??
    Math.min(LONGEST_DELAY, Math.ceil(milliseconds / STEP) * STEP),
  route: (delay, lane) => ({
    exchange: DELAYED_EXCHANGE,
    routingKey: laneKey(lane),
    // amqplib would send a delay of up to 127 ms as a signed byte, a type that the plugin ignores on RabbitMQ 4.
    headers: { [HEADERS.delay]: { '!': 'long', value: delay } },
    // The delayed exchange routes messages later, so it returns every mandatory message immediately.
    mandatory: false,
  }),
});

/** How late a ticket may arrive with the `ttl` transport, in milliseconds. For long delays, the tolerance is 10% of the delay. */
const TTL_PRECISION = 500;
/** Jittered and handler-requested delays have no dedicated queue. They are approximated by chaining queues with these delays. */
const TTL_STEPS = [TTL_PRECISION, 2_000, 15_000, 120_000];

function ttlTransport(delays: readonly number[]): RetryTransport {
  const sorted = [...new Set([...delays, ...TTL_STEPS])].sort((a, b) => a - b);
  return {
    name: 'ttl',
    ttlDelays: sorted,
    delayFor: (milliseconds) =>
      sorted.find(
        (delay) => delay >= milliseconds && delay <= milliseconds + Math.max(TTL_PRECISION, milliseconds / 10),
      ) ??
      sorted.findLast((delay) => delay < milliseconds) ??
      TTL_PRECISION,
    route: (delay, lane) => ({
      ...{ exchange: RETRIES_EXCHANGE, routingKey: laneKey(lane) },
      ...{ headers: waitHeaders(delay), mandatory: true },
    }),
  };
}

export type Due = Named & { lane: string };

/**
 * Creates tickets that are delivered after `dueIn` milliseconds. Messages with the same lane and delay share a ticket. A consumer passes
 * its `userId` to certify that each message's last attempt has been recorded.
 */
export function ticketsFor(
  waiting: readonly (Due & { dueIn: number })[],
  transport: RetryTransport,
  userId?: string,
): Publication[] {
  const delayFor = rememberingLast((dueIn: number) => (dueIn <= 0 ? 0 : transport.delayFor(dueIn)));
  return shareTickets(
    waiting,
    ({ dueIn }) => delayFor(dueIn),
    (delay, lane) => (delay === 0 ? routeNow(lane) : transport.route(delay, lane)),
    userId,
  );
}

/**
 * Creates tickets for messages that are due now. Set `redelivered` if a ticket replaces a redelivery, because the previous consumer may
 * commit its attempt but publish nothing. The flag tells the next consumer to publish that attempt's record and its ticket or dead letter.
 */
export const ticketsNow = (due: readonly (Due & { redelivered?: boolean })[], userId?: string): Publication[] =>
  shareTickets(
    due,
    ({ redelivered = false }) => redelivered,
    (redelivered, lane) => routeNow(lane, redelivered),
    userId,
  );

/** Groups messages into tickets by their lane and by the result of `traitOf`. */
function shareTickets<One extends Due, Trait extends number | boolean>(
  due: readonly One[],
  traitOf: (one: One) => Trait,
  routeOf: (trait: Trait, lane: string) => Route,
  userId: string | undefined,
): Publication[] {
  const groups = new Map<string, { route: Route; named: Named[] }>();
  for (const one of due) {
    const { id, cycle, attempt, lane } = one;
    const trait = traitOf(one);
    const key = `${trait} ${lane}`;
    const group = groups.get(key) ?? { route: routeOf(trait, lane), named: [] };
    if (group.named.push({ id, cycle, attempt }) === 1) groups.set(key, group);
  }
  return [...groups.values()].flatMap(({ route, named }) =>
    ticketsNaming(named, userId === undefined ? route : { ...route, userId }),
  );
}

type Route = Pick<Publication, 'exchange' | 'routingKey' | 'mandatory' | 'headers' | 'userId'>;

const routeNow = (lane: string, redelivered = false): Route => ({
  exchange: ORDERS_EXCHANGE,
  routingKey: laneKey(lane),
  headers: redelivered ? { [HEADERS.redelivered]: 1 } : {},
  mandatory: true,
});

const ticketsNaming = (named: readonly Named[], route: Route): Publication[] =>
  inParts(named, MAX_NAMED).map((some) => {
    const headers = { ...route.headers, [HEADERS.members]: some.length };
    return { ...route, headers, type: TICKET_TYPE, body: Buffer.from(JSON.stringify(some)) };
  });

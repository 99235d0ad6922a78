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

/**
 * Set `redelivered` if a ticket replaces a redelivery, because the previous consumer may commit its attempt but publish nothing. The flag
 * tells the next consumer to publish that attempt's record and its ticket or dead letter.
 */
export type Due = Named & { lane: string; redelivered?: boolean };

/**
 * Creates tickets that are delivered after `dueIn` milliseconds. Messages with the same lane and delay share a ticket. A consumer passes
 * its `userId` to certify that each message's last attempt has been recorded.
 */
export function ticketsFor(
  due: readonly (Due & { dueIn?: number })[],
  transport?: RetryTransport,
  userId?: string,
): Publication[] {
  const delayFor = rememberingLast((dueIn: number) => (transport && dueIn > 0 ? transport.delayFor(dueIn) : 0));
  const routeOf = (delay: number, lane: string, redelivered: boolean): Route => {
    const route = transport && delay > 0 ? transport.route(delay, lane) : routeNow(lane);
    const headers = redelivered ? { ...route.headers, [HEADERS.redelivered]: 1 } : route.headers;
    return { ...route, headers, ...(userId !== undefined && { userId }) };
  };
  const groups = new Map<string, { route: Route; named: Named[] }>();
  for (const { id, cycle, attempt, lane, dueIn = 0, redelivered = false } of due) {
    const delay = delayFor(dueIn);
    const key = `${delay} ${redelivered} ${lane}`;
    const group = groups.get(key) ?? { route: routeOf(delay, lane, redelivered), named: [] };
    if (group.named.push({ id, cycle, attempt }) === 1) groups.set(key, group);
  }
  return [...groups.values()].flatMap(({ route, named }) => ticketsNaming(named, route));
}

export const ticketsNow = (due: readonly Due[], userId?: string): Publication[] => ticketsFor(due, undefined, userId);

type Route = Pick<Publication, 'exchange' | 'routingKey' | 'mandatory' | 'headers' | 'userId'>;

const routeNow = (lane: string): Route => ({
  exchange: ORDERS_EXCHANGE,
  routingKey: laneKey(lane),
  headers: {},
  mandatory: true,
});

const ticketsNaming = (named: readonly Named[], route: Route): Publication[] =>
  inParts(named, MAX_NAMED).map((some) => {
    const headers = { ...route.headers, [HEADERS.members]: some.length };
    return { ...route, headers, type: TICKET_TYPE, body: Buffer.from(JSON.stringify(some)) };
  });

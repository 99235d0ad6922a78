// Reads the headers that services without a framework usually write. Their names can have any case and any separators.
import { fieldsOf } from '../../messages/body.ts';
import type { FailedMessage, Framework, Headers, Report } from './framework.ts';
import { errorIn, joined, keyOf, parsed, textOf, zeroed } from './values.ts';

/** A service that parks a message sets this header to `true` to ask for our retries. */
const RETRY_HEADER = 'x-ingestion-retry';

export const asksForRetry = ({ [RETRY_HEADER]: value }: Headers): boolean =>
  value === true || /^(true|1)$/i.test(textOf(value) ?? '');

/** A consumer of AMQP 1.0 can add annotations with the outcome `modified`, which reach us as headers. */
const ANNOTATION = /^xopt(deadletter|error|failure|reject|rejection)?(reason|error|message|description)$/;

/** These match a name in lowercase and without separators. The best source of an error comes first. */
const ERRORS = [
  /^x?(last)?(error|exception|failure)(message|msg)$/,
  /^x?(last)?(error|exception|failure)$/,
  /^x?(last)?(error|exception|failure|fail|failed|death|deadletter|dlq|reject|rejection)reason$/,
  /^x?(last)?(error|exception|failure|deadletter)(details?|description)$/,
  ANNOTATION,
];
const TYPE = /^x?(last)?(error|exception|failure)(type|class|name)$/;
const STACK = /^x?(last)?((error|exception)(stack|stacktrace|traceback)|stacktrace|traceback)$/;
const QUEUE = /^x?(original|origin|source|failed)queue(name)?$/;
const EXCHANGE = /^x?originalexchange$/;
const ROUTING_KEY = /^x?originalroutingkey$/;
const COUNTER = /^x-(retries|(retry|retries|redelivery|redelivered)[-_]?count|(retry-)?attempts?)$/i;

const spelled = (name: string): string => name.toLowerCase().replace(/[-_.]/g, '');

/** Nearly every letter has these headers of the broker. `x-last-death-reason` looks like an error, but only says "rejected" or "expired". */
const OF_BROKER = new Set([
  'x-death',
  ...['first', 'last'].flatMap((which) => ['reason', 'queue', 'exchange'].map((part) => `x-${which}-death-${part}`)),
]);

const isPrefixed = (name: string): boolean => /^x/i.test(name);

/** A service usually marks the headers that it adds with `x-`. Any other name is as likely to be the publisher's. */
export const prefixedIn = (headers: Headers): Headers =>
  Object.fromEntries(Object.entries(headers).filter(([name]) => isPrefixed(name)));

/** Lists the names that match, in the order of the patterns. Names that begin with `x` come first. */
function namesOf(headers: Headers, ...patterns: RegExp[]): string[] {
  const names = Object.keys(headers).filter((name) => !OF_BROKER.has(name));
  if (names.length === 0) return [];
  const spellings = names.map(spelled);
  const matching = patterns.flatMap((pattern) => names.filter((_, n) => pattern.test(spellings[n] ?? '')));
  return [...matching.filter(isPrefixed), ...matching.filter((name) => !isPrefixed(name))];
}

const valuesOf = (headers: Headers, ...patterns: RegExp[]): unknown[] =>
  namesOf(headers, ...patterns).map((name) => headers[name]);

const firstText = (headers: Headers, pattern: RegExp): string | undefined =>
  valuesOf(headers, pattern).map(textOf).find(Boolean);

/**
 * Lists the headers that a service has most likely added when it parked a message: one each for the error, its type, its stack and the
 * queue. A redrive also removes the queue, because the service may copy its headers to the next service, whose failure would then name the
 * wrong one.
 */
export function parkingHeadersOf(headers: Headers, hasOtherErrorHeader: boolean): string[] {
  const parts = [hasOtherErrorHeader ? [] : ERRORS, [TYPE], [STACK], [QUEUE]];
  return parts.flatMap((patterns) => namesOf(prefixedIn(headers), ...patterns).slice(0, 1));
}

/** Lists the annotations with which a consumer of AMQP 1.0 may have rejected a message. */
export const annotationsOf = (headers: Headers): string[] => namesOf(headers, ANNOTATION);

export const resetCounter = (name: string, value: Buffer): Buffer | undefined =>
  COUNTER.test(name) ? zeroed(value) : undefined;

export const routeHeadersOf = (headers: Headers): string[] => namesOf(headers, EXCHANGE, ROUTING_KEY);

/** Reads the route that Spring and many services record. It only names the queue if the message came through the default exchange. */
export function recordedRouteOf(headers: Headers): Pick<Report, 'queue' | 'basis' | 'exchange' | 'routingKey'> {
  const [key] = valuesOf(headers, ROUTING_KEY);
  const [exchange] = valuesOf(headers, EXCHANGE);
  const routingKey = keyOf(key);
  return {
    queue: firstText(headers, QUEUE) ?? (exchange === '' ? textOf(routingKey) : undefined),
    basis: 'routingKey',
    exchange: textOf(exchange),
    routingKey,
  };
}

/** Reads the value of a header with an error. That is a text, or an object with a message, which may be written as JSON. */
export function errorOfHeader(value: unknown): Pick<Report, 'error' | 'stack'> {
  const { name, message, stack } = fieldsOf(typeof value === 'string' && value.startsWith('{') ? parsed(value) : value);
  if (typeof message === 'string') return { error: joined(name, errorIn(message).error), stack: textOf(stack) };
  return errorIn(textOf(typeof value === 'object' && value !== null ? JSON.stringify(value) : value));
}

function reportOf({ headers }: Pick<FailedMessage, 'headers'>): Report {
  const found = valuesOf(headers, ...ERRORS).map(errorOfHeader);
  const trace = firstText(headers, STACK);
  const { error, stack } = found.find((one) => one.error !== undefined) ?? errorIn(trace);
  const type = firstText(headers, TYPE);
  return {
    error: type !== undefined && error?.startsWith(type) ? error : joined(type, error),
    stack: trace ?? stack,
    ...recordedRouteOf(headers),
  };
}

/** Some services put their error or their count into the body when they park a message. */
const FAILURE_FIELD = /^_*(last)?(error|exception|failure|failed|retry|retries|attempts?)(message|reason|at|count)?$/;

export const hasFailureInBody = ({ data }: FailedMessage): boolean =>
  Object.keys(fieldsOf(data)).some((name) => FAILURE_FIELD.test(spelled(name)));

export const handmade = {
  name: 'handmade',
  recognizes: () => true,
  reportOf,
  retryHeaders: new RegExp(`^(${RETRY_HEADER}$|x-opt-dead-letter-)`),
} satisfies Framework;

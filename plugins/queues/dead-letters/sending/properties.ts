// Builds a redriven dead letter's properties. The failure history is stripped, because brokers and consumers act on it: a broker drops a
// message whose `x-death` looks like a cycle, and a consumer gives up on a message with no retries left.
import { filterTable, headerValueOf, type SplitProperties } from '../../../../rabbitmq/raw-properties.ts';
import { isDeliveryCount, LETTER_HEADER, ORIGINAL_USER } from '../letter.ts';

export interface Changes {
  /** The value for `LETTER_HEADER`. */
  mark: string;
  /** Extra routing keys from the `CC` header. The broker strips these and the expiration when it dead-letters a message, so we restore both. */
  cc: readonly string[] | undefined;
  expiration: string | undefined;
  errorHeader: string | undefined;
  keepsUser: boolean;
  /** An automatic retry keeps the service's counters, so that its retries and ours add up instead of multiplying. */
  keepsCounters?: boolean;
}

const FAILURES = [
  /^x-(death$|first-death-|last-death-)/,
  /^x-exception-(message|stacktrace)$/,
  /^MT-(Fault-|Reason$|Redelivery-Count$)/,
  /^NServiceBus\.(ExceptionInfo\.|Retries|FailedQ$|TimeOfFailure$)/,
  /^X-Message-Stamp-Symfony\\.*\\(Redelivery|Delay|ErrorDetails|SentToFailureTransport)Stamp$/,
];
/** Retry counters are reset to zero rather than removed, because a consumer may expect the header to exist. */
const RETRY_COUNTER = /^((x-)?(retries|(retry|retries|redelivery|redelivered)[-_]?count)|x-attempts?)$/i;

const isKept = (name: string): boolean =>
  name !== 'CC' && name !== 'BCC' && !isDeliveryCount(name) && !FAILURES.some((one) => one.test(name));

/** A redrive adds at most this many bytes to the properties. */
export const ADDED_BYTES = 100;

/** The headers by which an exchange would route the letter. A value that we change becomes an object, which no binding can be compared with. */
export const headersAfterRedrive = (headers: Readonly<Record<string, unknown>>, errorHeader: string | undefined) =>
  Object.fromEntries(
    Object.entries(headers)
      .filter(([name]) => name !== errorHeader && isKept(name))
      .map(([name, value]) => [name, RETRY_COUNTER.test(name) ? {} : value]),
  );

export function propertiesFor(given: SplitProperties, changes: Changes): SplitProperties {
  const { mark, cc = [], expiration, errorHeader = '', keepsUser } = changes;
  const { userId, headers = [], ...others } = given;
  const added: [string, Buffer][] = [[LETTER_HEADER, headerValueOf(mark)]];
  if (cc.length > 0) added.push(['CC', headerValueOf(cc)]);
  if (userId && !keepsUser) added.push([ORIGINAL_USER, headerValueOf(userId)]);
  const dropped = [Buffer.from(errorHeader).toString('latin1'), ...added.map(([name]) => name)];
  const kept = headers
    .filter(([name]) => !dropped.includes(name) && isKept(name))
    .map(([name, value]): [string, Buffer] => [name, changes.keepsCounters ? value : reset(name, value)]);
  return {
    ...(expiration !== undefined && /^\d{1,20}$/.test(expiration) && { expiration: Buffer.from(expiration) }),
    ...others,
    ...(userId && keepsUser && { userId }),
    headers: [...kept, ...added],
  };
}

function reset(name: string, value: Buffer): Buffer {
  // The Rascal library keeps both failure history and encryption details in this header, so remove only the history.
  if (name === 'rascal') return filterTable(value, ([field]) => field !== 'error' && field !== 'recovery');
  if (!RETRY_COUNTER.test(name)) return value;
  const encoded = value.toString('latin1');
  if (/^[bBsuIilLfd]/.test(encoded)) return Buffer.from(value).fill(0, 1);
  return /^S.{4}\d+$/s.test(encoded) ? headerValueOf('0') : value;
}

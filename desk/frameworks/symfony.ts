// Symfony Messenger's default serializer stores a message's metadata ("stamps") in the body, and its JSON serializer in headers. After a
// failure, a worker publishes a copy to a delay queue or to the failure transport, and then rejects the delivery. It drops a failed message
// if the stamps show that it has already been in the failure transport.
import { hash } from 'node:crypto';
import { fieldsOf } from '../../messages/body.ts';
import type { Survey, SurveyedQueue } from '../../rabbitmq/survey.ts';
import type { FailedMessage, Framework } from './framework.ts';
import { hasHeaderWith, joined, parsed, textOf } from './values.ts';

const STAMP_HEADER = 'X-Message-Stamp-Symfony\\Component\\Messenger\\Stamp\\';
/** The name of a delay queue has the exchange, the routing key and the delay. For a retry, that key is the name of the worker's queue. */
const DELAY_QUEUE = /^delay_(.*)_\d+(_retry|_delay)?$/;
/** A higher count is malformed. */
const MOST_RETRIES = 1_000_000;
const START = String.raw`O:36:\"Symfony\\Component\\Messenger\\Envelope\"`;
const MESSAGE = String.raw`Envelope\0message`;
const FAILURE_KEY =
  /Symfony(?=\\\\Component\\\\Messenger\\\\Stamp\\\\(?:Redelivery|Delay|ErrorDetails|SentToFailureTransport)Stamp\\";a:)/g;
const HAS_FAILED =
  /Symfony\\\\Component\\\\Messenger\\\\Stamp\\\\(Redelivery|ErrorDetails|SentToFailureTransport)Stamp\\";a:/;

const START_IN_BASE64 = btoa(START.slice(0, 3));

/** Splits a Symfony body into metadata (stamps) and message, as Latin-1. The body is `addslashes(serialize(...))`, in Base64 if it is not UTF-8. */
function splitEnvelope(body: Buffer): { stamps: string; message: string; isBase64: boolean } | undefined {
  const head = body.toString('latin1', 0, 2 * START.length);
  const isBase64 = head.startsWith(START_IN_BASE64) && Buffer.from(head, 'base64').toString().startsWith(START);
  if (!isBase64 && !head.startsWith(START)) return undefined;
  const text = (isBase64 ? Buffer.from(body.toString(), 'base64') : body).toString('latin1');
  const end = text.indexOf(MESSAGE);
  return end < 0 ? undefined : { stamps: text.slice(0, end), message: text.slice(end), isBase64 };
}

/**
 * Hides past failures from Symfony workers by renaming the metadata entries ("stamps") that record them. Removing the entries would break
 * PHP's positional references. The new names include a hash of `mark`, so they differ for each redrive.
 */
function resetStamps({ body }: FailedMessage, mark: string): Buffer {
  const envelope = splitEnvelope(body);
  // A publisher can delay a message, too, so that stamp alone does not record a failure.
  if (!envelope || !HAS_FAILED.test(envelope.stamps)) return body;
  const text = envelope.stamps.replace(FAILURE_KEY, `X${hash('sha256', mark, 'hex').slice(0, 6)}`) + envelope.message;
  return Buffer.from(envelope.isBase64 ? btoa(text) : text, 'latin1');
}

/** Returns these text fields of the last stamp of a class. */
function stampOf({ headers, body }: FailedMessage, stamp: string, fields: readonly string[]): (string | undefined)[] {
  const header = headers[STAMP_HEADER + stamp];
  if (typeof header === 'string') {
    const last = fieldsOf(Object.values(fieldsOf(parsed(header))).at(-1));
    return fields.map((field) => textOf(last[field]));
  }
  const escaped = splitEnvelope(body)?.stamps ?? '';
  // A redrive renames the keys of the stamps, so their objects remain in the body.
  const start = escaped.indexOf(String.raw`Symfony\\Component\\Messenger\\Stamp\\${stamp}\";a:`);
  const stamps = start < 0 ? '' : escaped.slice(start).replace(/\\(.)/gs, '$1');
  return fields.map((field) => {
    const last = [...stamps.matchAll(new RegExp(`${stamp}0${field}";s:(\\d+):"`, 'g'))].at(-1);
    return (
      last && Buffer.from(stamps.slice(last.index + last[0].length), 'latin1').toString('utf8', 0, Number(last[1]))
    );
  });
}

/** Returns the transport in which the message failed, if Symfony has moved it to the failure transport. */
const transportOf = (message: FailedMessage): string | undefined =>
  stampOf(message, 'SentToFailureTransportStamp', ['originalReceiverName'])[0];

/**
 * Lists the counts of the message's latest retries. A redrive only renames the key of these stamps, so we skip the old ones before the
 * current key.
 */
function retryCountsOf({ headers, body }: FailedMessage): number[] {
  const header = headers[`${STAMP_HEADER}RedeliveryStamp`];
  if (typeof header === 'string')
    return Object.values(fieldsOf(parsed(header))).map((stamp) => Number(fieldsOf(stamp).retryCount));
  const stamps = splitEnvelope(body)?.stamps ?? '';
  const start = stamps.indexOf(String.raw`Symfony\\Component\\Messenger\\Stamp\\RedeliveryStamp\";a:`);
  const counts = start < 0 ? [] : [...stamps.slice(start).matchAll(/RedeliveryStamp\\0retryCount\\";i:(\d+);/g)];
  return counts.map(([, count]) => Number(count));
}

/** The copy in the failure transport has the count 0, but it follows the last attempt, so we continue from the count before it. */
function retriesOf(message: FailedMessage): number | undefined {
  const counts = retryCountsOf(message);
  const retries = transportOf(message) === undefined ? (counts.at(-1) ?? 0) : (counts.at(-2) ?? 0) + 1;
  return Number.isInteger(retries) && retries >= 0 && retries <= MOST_RETRIES ? retries : undefined;
}

/** Lists the queues that a delay queue's name may refer to. Underscores separate its parts, but can also occur within them. */
function queuesInDelayQueue(name: unknown): string[] {
  const parts = DELAY_QUEUE.exec(textOf(name)?.slice(0, 255) ?? '')?.[1]?.split('_') ?? [];
  return parts.slice(1).map((_, n) => parts.slice(n + 1).join('_'));
}

function queuesOf(message: FailedMessage, survey: Survey | undefined): string[] {
  const { routingKey, queue: failureQueue, headers } = message;
  const waits = Object.values(fieldsOf(headers['x-death'])).flatMap((death) =>
    queuesInDelayQueue(fieldsOf(death).queue),
  );
  // Older versions publish to the failure transport with the name of the worker's queue as the routing key.
  const likely = [routingKey, ...waits, transportOf(message) ?? ''].filter((name) => name && name !== failureQueue);
  return likely.filter((name) => survey?.queues.has(name) !== false).slice(0, 1);
}

/**
 * Whether a queue seems to belong to a Symfony worker. A worker polls its queue, which by default has a fanout exchange of the same name.
 * All transports share the exchange `delays`.
 */
function seemsOfWorker({ name, consumers, bindings, statistics }: SurveyedQueue, { exchanges }: Survey): boolean {
  if (consumers?.length) return false;
  const delays = exchanges.get('delays');
  const hasDelayQueue = delays?.bindings.some(({ destination }) => queuesInDelayQueue(destination).includes(name));
  const hasOwnExchange = bindings.some(({ source }) => source === name && exchanges.get(source)?.type === 'fanout');
  const signs = [statistics?.isPolled, hasOwnExchange, delays?.type === 'direct'];
  return hasDelayQueue === true || signs.filter(Boolean).length >= 2;
}

export const symfony: Framework = {
  name: 'Symfony Messenger',
  recognizes: ({ headers, body }) => hasHeaderWith(headers, 'X-Message-Stamp-') || splitEnvelope(body) !== undefined,
  identityOf({ body }) {
    const envelope = splitEnvelope(body);
    return { content: envelope && Buffer.from(envelope.message, 'latin1') };
  },
  reportOf: (message) => ({
    error: joined(...stampOf(message, 'ErrorDetailsStamp', ['exceptionClass', 'exceptionMessage'])),
  }),
  queuesOf,
  rejectionOf: (message) => (transportOf(message) === undefined ? 'copied' : 'given up'),
  retriesOf,
  failureHeaders: /^X-Message-Stamp-Symfony\\.*\\DelayStamp$/,
  retryHeaders: /^X-Message-Stamp-Symfony\\.*\\(Redelivery|ErrorDetails|SentToFailureTransport)Stamp$/,
  resetBody: resetStamps,
  whyUseless: (message) =>
    'Body-Sign' in message.headers && !resetStamps(message, '').equals(message.body)
      ? 'its signature covers its failures, so Symfony would not retry it. Dispatch a new message'
      : undefined,
  errorQueuePattern: ({ name }) => (name === 'failed' ? name : undefined),
  delayQueues: DELAY_QUEUE,
  adviceOn: (queue, survey) =>
    seemsOfWorker(queue, survey)
      ? 'it seems to belong to Symfony Messenger, which also rejects the messages that it retries. Instead of a dead-letter policy, ' +
        'give it a failure transport on RabbitMQ, and take the queue of that transport'
      : undefined,
};

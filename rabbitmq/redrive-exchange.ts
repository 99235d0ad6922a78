// A dead letter must keep its routing keys, because its consumer and dead-letter exchange may depend on them. If the original exchange would
// also deliver it to other queues, we add an exchange that is bound only to the target queue. It stays until `--give-back`, because
// consumers such as Celery publish retries to a delivery's exchange, possibly days later.
import { hash } from 'node:crypto';
import type { Channel } from 'amqplib';

export interface RedriveExchange {
  name: string;
  queue: string;
  /** The exchange that the message first arrived through. Our exchange uses it as its alternate exchange, forwarding whatever it cannot route. */
  original: string;
  /**
   * Some services derive names from the exchange of a delivery, as in `events.dlx`, and their channel closes if such an exchange is missing.
   * Each sibling has the name that they would derive from ours, and forwards everything to its original.
   */
  siblings: { name: string; original: string }[];
}

const DEFAULT = 'amq.default';
export const REDRIVE_LABEL = 'ingestion-redrive';
const INFIX = `.${REDRIVE_LABEL}.`;

export const isRedriveExchange = (name: string): boolean => name.includes(REDRIVE_LABEL);

/** The exchange name starts with the queue name, so the consumer's existing permissions are likely to cover it. */
export function redriveExchangeOf(queue: string, original: string, derived: readonly string[] = []): RedriveExchange {
  const readable = `${queue}${INFIX}${original || DEFAULT}`;
  const name = isLegal(readable) ? readable : `${REDRIVE_LABEL}.${hash('sha256', readable, 'hex')}`;
  const siblings = [...new Set(derived)].map((one) => ({
    name: one.startsWith(original) ? name + one.slice(original.length) : one.slice(0, -original.length) + name,
    original: one,
  }));
  return { name, queue, original, siblings: siblings.filter((one) => isLegal(one.name)) };
}

const isLegal = (name: string): boolean => Buffer.byteLength(name) <= 255 && !name.startsWith('amq.');

export const isDerivedFrom = (name: string, exchange: string): boolean =>
  name !== exchange && (name.startsWith(exchange) || name.endsWith(exchange)) && !isRedriveExchange(name);

/** The part that a service adds to the name of an exchange. */
const FOR_FAILURES = /^[\W_]*(retr|dl[xqe]|dead|err|fail|delay|wait|park|nack|requeue)[\w-]*[\W\d]*$/i;

/** Guesses the exchange from which a name was derived: `events` for `events.dlx`. */
export function stemOf(name: string): string | undefined {
  const [, stem, suffix = ''] = /^(.+?)[._:-]((?:dead[._-])?[a-z]+)$/i.exec(name) ?? [];
  return FOR_FAILURES.test(suffix) ? stem : undefined;
}

/** The part of a survey that `siblingsOf` needs. The survey itself depends on this file. */
interface Surveyed {
  exchanges: ReadonlyMap<string, unknown>;
  queues: ReadonlyMap<string, { deadLettering?: { exchange: string } | undefined }>;
}

/** Lists the exchanges whose names a service may derive for its retries and failures. The broker itself uses the queue's dead-letter exchange. */
export function siblingsOf({ exchanges, queues }: Surveyed, exchange: string, queue: string): string[] {
  const own = queues.get(queue)?.deadLettering?.exchange;
  return [...exchanges.keys()].filter(
    (name) => name !== own && isDerivedFrom(name, exchange) && FOR_FAILURES.test(name.replace(exchange, '')),
  );
}

/** Extracts the original exchange from a redrive exchange's name. That name appears in the headers when a redriven message fails again. */
export function originalExchangeOf(exchange: string): string {
  const original = exchange.split(INFIX).at(-1) ?? exchange;
  return original === DEFAULT ? '' : original;
}

/** Substitutes `*` for any word containing a digit. Such words are usually IDs, and would otherwise need one binding per dead letter. */
export const patternOf = (routingKey: string): string =>
  routingKey
    .split('.')
    .map((word) => (/\d/.test(word) ? '*' : word))
    .join('.');

/** Declares the exchange and binds the queue to it. The exchange is auto-deleted with the queue, and each sibling with its original. */
export async function bindRedriveExchange(
  channel: Channel,
  { name, queue, original, siblings }: RedriveExchange,
  pattern: string,
): Promise<undefined> {
  for (const sibling of siblings) {
    await channel.assertExchange(sibling.name, 'fanout', { autoDelete: true });
    await channel.bindExchange(sibling.original, sibling.name, '');
  }
  await channel.assertExchange(name, 'topic', { autoDelete: true, arguments: { 'alternate-exchange': original } });
  await channel.bindQueue(queue, name, pattern);
}

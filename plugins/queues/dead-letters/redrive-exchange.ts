// A dead letter must keep its routing keys, because its consumer and dead-letter exchange may depend on them. The original exchange would
// also deliver it to other queues, and the default exchange routes only by queue name. So we add an exchange bound only to the target
// queue. We leave that exchange in place, because consumers such as Celery publish retries to a delivery's exchange, possibly days later.
import { hash } from 'node:crypto';
import type { Channel } from 'amqplib';

export interface RedriveExchange {
  name: string;
  queue: string;
  /** The exchange that the message first arrived through. Our exchange uses it as its alternate exchange, forwarding whatever it cannot route. */
  original: string;
}

const DEFAULT = 'amq.default';
const LABEL = 'ingestion-redrive';
const INFIX = `.${LABEL}.`;

export const isRedriveExchange = (name: string): boolean => name.includes(LABEL);

/** The exchange name starts with the queue name, so the consumer's existing permissions are likely to cover it. */
export function redriveExchangeOf(queue: string, original: string): RedriveExchange {
  const name = `${queue}${INFIX}${original || DEFAULT}`;
  const isLegal = Buffer.byteLength(name) <= 255 && !name.startsWith('amq.');
  return { name: isLegal ? name : `${LABEL}.${hash('sha256', name, 'hex')}`, queue, original };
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

/** Declares the exchange and binds the queue to it. The exchange is auto-deleted when the queue is deleted. */
export async function bindRedriveExchange(
  channel: Channel,
  { name, queue, original }: RedriveExchange,
  pattern: string,
): Promise<void> {
  await channel.assertExchange(name, 'topic', { autoDelete: true, arguments: { 'alternate-exchange': original } });
  await channel.bindQueue(queue, name, pattern);
}

// A dead letter must keep its routing keys, because its consumer and its dead-letter exchange may depend on them. Its original exchange would
// also deliver it to other queues, and the default exchange routes only by the names of queues. So we add an exchange that leads to its
// queue alone. It stays, because consumers such as Celery retry through the exchange of their delivery, possibly days later.
import { hash } from 'node:crypto';
import type { Channel } from 'amqplib';

export interface RedriveExchange {
  name: string;
  queue: string;
  /** The exchange through which the dead letter had arrived. As our alternate exchange, it receives messages with other routing keys. */
  original: string;
}

const DEFAULT = 'amq.default';
const LABEL = 'ingestion-redrive';
const INFIX = `.${LABEL}.`;

export const isRedriveExchange = (name: string): boolean => name.includes(LABEL);

/** The name begins with that of the queue, so that the permissions of its consumer are likely to cover it. */
export function redriveExchangeOf(queue: string, original: string): RedriveExchange {
  const name = `${queue}${INFIX}${original || DEFAULT}`;
  const isLegal = Buffer.byteLength(name) <= 255 && !name.startsWith('amq.');
  return { name: isLegal ? name : `${LABEL}.${hash('sha256', name, 'hex')}`, queue, original };
}

/** Recovers the original exchange from the name of ours, which appears in the headers of a dead letter that died again. */
export function originalExchangeOf(exchange: string): string {
  const original = exchange.split(INFIX).at(-1) ?? exchange;
  return original === DEFAULT ? '' : original;
}

/** Replaces words that contain digits with `*`. They are usually IDs, which would need a binding for each dead letter. */
export const patternOf = (routingKey: string): string =>
  routingKey
    .split('.')
    .map((word) => (/\d/.test(word) ? '*' : word))
    .join('.');

/** Declares the exchange and binds its queue. The broker deletes the exchange together with that queue. */
export async function bindRedriveExchange(
  channel: Channel,
  { name, queue, original }: RedriveExchange,
  pattern: string,
): Promise<void> {
  await channel.assertExchange(name, 'topic', { autoDelete: true, arguments: { 'alternate-exchange': original } });
  await channel.bindQueue(queue, name, pattern);
}

// A sample of live traffic is read from a temporary queue, which is bound like the queue of a service.
import { randomUUID } from 'node:crypto';
import type { Options } from 'amqplib';
import { REDRIVE_LABEL } from './redrive-exchange.ts';

/** The permissions of a desk already cover the names with this label. */
const PREFIX = `${REDRIVE_LABEL}.sample.`;

export const newSampleQueue = (): string => PREFIX + randomUUID();

export const isSampleQueue = (name: string): boolean => name.startsWith(PREFIX);

/** If we read too slowly, the broker drops the oldest messages beyond these limits. */
const BACKLOG = { messages: 1_000, bytes: 8 * 1024 * 1024 };

/**
 * In a classic queue, the arguments for the overflow and the dead-letter exchange override any policy, even one that is set later. The
 * exchange does not exist, so the broker discards the messages that overflow or expire.
 */
export const optionsOfSampleQueue = (name: string): Options.AssertQueue => ({
  exclusive: true,
  autoDelete: true,
  durable: false,
  arguments: {
    'x-queue-type': 'classic',
    'x-max-length': BACKLOG.messages,
    'x-max-length-bytes': BACKLOG.bytes,
    'x-overflow': 'drop-head',
    'x-dead-letter-exchange': name,
  },
});

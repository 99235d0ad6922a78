import type { Message } from 'amqplib';
import { findCrashers } from '../../consumer/quarantine/reading.ts';
import { type Receipt, receive } from '../../db/destination/messages/receive.ts';
import type { Pool } from '../../db/pool.ts';
import { idOfBytes, idOfName } from '../../messages/body.ts';
import { DEAD_OF_READING } from '../../messages/content.ts';
import { type ReceivedMessage, type Incoming, placedMessageOf } from '../../messages/incoming.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import type { Lanes } from '../../messages/lanes.ts';
import { readTraceparent } from '../../rabbitmq/headers.ts';
import { decodeDelivery } from '../../rabbitmq/foreign/decode.ts';
import { describeDelivery } from '../../rabbitmq/foreign/headers.ts';

export interface StoreOptions {
  kind: AnyKind;
  source: string;
  queueName: string;
  lanes: Lanes;
  pool: Pool;
  /** Retries a step until it succeeds. Rejects on shutdown. */
  retry: <T>(step: () => Promise<T>) => Promise<T>;
  /** Throws if the broker has requeued the deliveries. */
  beforeCommit?: (() => void) | undefined;
  logIgnored?: (type: string) => void;
}

export interface Stored {
  /** The IDs of the messages that need a ticket. */
  due: string[];
  /** True if every delivery would be detected as a duplicate on redelivery. */
  isRepeatable: boolean;
}

/** Resolves when all deliveries are durable in the destination, so that they can be acknowledged. */
export async function storeDeliveries(deliveries: readonly Message[], options: StoreOptions): Promise<Stored> {
  const incoming = deliveries.map((delivery) => incomingOf(delivery, options.kind, options));
  const idOf = ({ bytes }: Incoming) => idOfName(`reading ${options.kind.name} ${idOfBytes(bytes)}`);
  const again = incoming.filter(({ redelivered }) => redelivered);
  const trials = again.map((one) => ({ id: idOf(one), read: () => placedMessageOf(one, options.lanes) }));
  const crashers = await findCrashers(trials, { pool: options.pool, hold: options.retry });
  for (const one of again) if (crashers.has(idOf(one))) one.dead = { ...DEAD_OF_READING, title: options.kind.name };
  // Assign IDs to keyless messages up front, so that retrying the statement does not store them twice.
  const messages = incoming.map((one) => placedMessageOf(one, options.lanes));
  const isRepeatable = incoming.every(({ key }) => key !== undefined);
  const receipts = await receiveAll(messages, isRepeatable ? { ...options, beforeCommit: undefined } : options);
  for (const { ignoredType } of messages) if (ignoredType !== undefined) options.logIgnored?.(ignoredType);
  return { due: receipts.flatMap(({ messageId, needsTicket }) => (needsTicket ? messageId : [])), isRepeatable };
}

/** Stores messages, retrying any that the destination rejects. Resolves with the receipts in input order. */
export async function receiveAll(
  messages: readonly ReceivedMessage[],
  { pool, retry, beforeCommit }: Pick<StoreOptions, 'pool' | 'retry' | 'beforeCommit'>,
): Promise<Receipt[]> {
  const done = new Map<ReceivedMessage, Receipt>();
  await retry(async () => {
    const open = messages.filter((message) => !done.has(message));
    const receipts = await receive(pool, open, beforeCommit);
    for (const [index, message] of open.entries()) {
      const receipt = receipts[index];
      if (receipt && receipt.status !== 'refused') done.set(message, receipt);
    }
    const refused = receipts.find(({ status }) => status === 'refused');
    if (refused) throw new Error(`message ${refused.messageId} was refused: ${refused.error ?? ''}`);
  });
  return messages.flatMap((message) => done.get(message) ?? []);
}

/** Decodes a delivery using the kind's `from` option. Never throws. */
export function incomingOf(
  delivery: Message,
  kind: AnyKind,
  { source, queueName }: Pick<StoreOptions, 'source' | 'queueName'>,
): Incoming {
  const { content: bytes, fields } = delivery;
  const { redelivered } = fields;
  const { shown, exact } = describeDelivery(delivery, queueName);
  const { key, payload, metadata } = decodeDelivery(bytes, shown, kind, exact);
  const { headers } = metadata;
  const traceparent = readTraceparent({ traceparent: headers.traceparent ?? headers['ce-traceparent'] });
  return { kind, source, key, payload, bytes, metadata, traceparent, redelivered };
}

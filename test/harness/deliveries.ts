import { randomUUID } from 'node:crypto';
import type { ConsumeMessage } from 'amqplib';
import type { Order, OrderMessage } from '../../plugins/orders/message.ts';

/** An order message as published by a source. It succeeds at attempt `times`. */
export const orderMessage = ({
  messageId = randomUUID(),
  system = 'system_1',
  times = 1,
  order = {},
}: { messageId?: string; system?: string; times?: number; order?: Partial<Order> } = {}): OrderMessage => ({
  schema_version: 1,
  message_id: messageId,
  processing: { processing_times: times },
  origin: { system, database_resource: 'db', schema_resource: 'public', table_resource: 'orders' },
  order: {
    id: 1,
    product: 'a thing',
    price: '2.50',
    created_at: '2026-01-01T00:00:00.000000Z',
    security_check: true,
    ...order,
  },
});

/** A delivery from `primary_queue`. `body` is a JSON value or a buffer. `earlier` is the number of previous deliveries. */
export function deliveryOf(
  body: unknown,
  {
    earlier = 0,
    headers = {},
    ...properties
  }: {
    earlier?: number;
    headers?: Record<string, unknown>;
    type?: unknown;
    messageId?: unknown;
    userId?: unknown;
  } = {},
): ConsumeMessage {
  return {
    content: Buffer.isBuffer(body) ? body : Buffer.from(JSON.stringify(body)),
    fields: { redelivered: earlier > 0 },
    properties: { ...properties, headers: { ...headers, ...(earlier > 0 && { 'x-delivery-count': earlier }) } },
  } as unknown as ConsumeMessage;
}

/** A consumer's ticket for one message that is due. */
export const ticketOf = (id: string, attempt: number, cycle = 0, earlier = 0): ConsumeMessage =>
  deliveryOf([{ id, cycle, attempt }], { type: 'ticket', userId: 'us', earlier });

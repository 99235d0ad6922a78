import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { connect } from 'amqplib';
import { v5 as uuidv5 } from 'uuid';

// Publishes orders of a system without a source API. Reads one JSON object per line from standard input:
//   {"id": 1, "product": "Tea", "price": "2.55", "created_at": "2026-01-16T17:51:41Z"}
// It only depends on the message format in docs/rabbitmq/format.md, so it could be written in any language.

// #region publisher
/** Generated once with uuidgen. The same order always gets the same ID, so publishing it again has no effect. */
const NAMESPACE = '5d3f1c1e-0f43-4a0e-9d5e-7f2b8a6c4e10';

const connection = await connect(process.env.RABBITMQ_URL ?? 'amqp://127.0.0.1:5672');
const channel = await connection.createConfirmChannel();
let returned = 0;
channel.on('return', () => (returned += 1)); // no queue is bound

for await (const line of createInterface({ input: process.stdin })) {
  const order = JSON.parse(line) as { id: number; product: string; price: string; created_at: string };
  const message_id = uuidv5(`shop:orders:${order.id}:${order.created_at}`, NAMESPACE);
  const message = {
    schema_version: 1,
    message_id,
    processing: { processing_times: 1 },
    origin: { system: 'shop', database_resource: 'shop', schema_resource: 'public', table_resource: 'orders' },
    order: { ...order, security_check: true },
  };
  const hasRoom = channel.publish('orders', 'order', Buffer.from(JSON.stringify(message)), {
    persistent: true,
    mandatory: true, // return unroutable messages instead of dropping them
    contentType: 'application/json',
    type: 'order',
    messageId: message_id,
    appId: 'shop',
  });
  if (!hasRoom) await once(channel, 'drain');
}
await channel.waitForConfirms(); // now all orders are on the broker's disk and can be deleted here
await connection.close();
if (returned > 0) throw new Error(`${returned} orders were unroutable: start a consumer, which creates the queues`);
// #endregion

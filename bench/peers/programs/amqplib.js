/** A handwritten consumer without retries or dead letters. Like ours, it uses a quorum queue and publisher confirms. */
import amqp from 'amqplib';
import { env, jobOf } from './workload.js';

export const QUEUE = 'billing.payments';

export async function openQueue() {
  const connection = await amqp.connect(env.RABBITMQ_URL, { noDelay: true });
  const channel = await connection.createConfirmChannel();
  await channel.assertQueue(QUEUE, { arguments: { 'x-queue-type': 'quorum' } });
  return channel;
}

export async function consume(handle) {
  const job = jobOf(handle);
  const channel = await openQueue();
  let acknowledged = 0;
  await channel.prefetch(500);
  await channel.consume(QUEUE, async (message) => {
    await job(JSON.parse(message.content));
    channel.ack(message);
    acknowledged += 1;
  });
  return { isCompleted: ({ total }) => acknowledged === total };
}

export async function connect() {
  const channel = await openQueue();
  const properties = { persistent: true, contentType: 'application/json' };
  const send = (payment) =>
    new Promise((resolve, reject) => {
      channel.sendToQueue(QUEUE, Buffer.from(JSON.stringify(payment)), properties, (error) =>
        error ? reject(error) : resolve(),
      );
    });
  return { send, sendMany: (payments) => Promise.all(payments.map(send)) };
}

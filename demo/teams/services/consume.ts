// Connects a service to RabbitMQ.
import type { ChannelModel, ConfirmChannel, ConsumeMessage } from 'amqplib';
import type { Order, Service } from './services.ts';

export const EXCHANGE = 'shop';

/** The state that the services share. It is lost when their process ends. */
export interface Deployment {
  hasBugs: boolean;
  /** How many messages each service has processed, by queue. */
  processed: Record<string, number>;
}

/** Publishes a failed message to the dead-letter queue, with its error, and asks for retries. */
async function report(channel: ConfirmChannel, queue: string, message: ConsumeMessage, error: unknown): Promise<void> {
  const { content, fields, properties } = message;
  const headers = {
    ...properties.headers,
    'x-error': String(error),
    'x-original-queue': queue,
    'x-original-exchange': fields.exchange,
    'x-original-routing-key': fields.routingKey,
    'x-ingestion-retry': true,
  };
  channel.sendToQueue(`${queue}.dlq`, content, { ...properties, headers });
  await channel.waitForConfirms();
  channel.ack(message);
}

/** Declares the queues of a service, and consumes its messages until the connection closes. */
export async function consume(connection: ChannelModel, service: Service, deployment: Deployment): Promise<void> {
  const { queue, routingKeys, reportsErrors, outage, handle } = service;
  const channel = await connection.createConfirmChannel();
  await channel.assertExchange(EXCHANGE, 'topic');
  await channel.assertQueue(`${queue}.dlq`);
  await channel.assertQueue(queue, { deadLetterExchange: '', deadLetterRoutingKey: `${queue}.dlq` });
  for (const key of routingKeys) await channel.bindQueue(queue, EXCHANGE, key);

  const seen = new Set<unknown>();
  function process({ content, fields, properties }: ConsumeMessage): void {
    const isNew = !seen.has(properties.messageId);
    seen.add(properties.messageId);
    const order = JSON.parse(content.toString()) as Order;
    handle({ key: fields.routingKey, tenant: String(properties.headers?.tenant), order }, deployment.hasBugs);
    if (isNew && seen.size % 4 === 0) throw new Error(outage);
    deployment.processed[queue] = (deployment.processed[queue] ?? 0) + 1;
  }

  await channel.prefetch(10);
  await channel.consume(queue, (message) => {
    if (!message) return;
    try {
      process(message);
      channel.ack(message);
    } catch (error) {
      // If the report fails, the channel has closed, and RabbitMQ delivers the message again.
      if (reportsErrors) report(channel, queue, message, error).catch(() => undefined);
      else channel.reject(message, false);
    }
  });
}

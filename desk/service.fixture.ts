// A service that only rejects or acknowledges, and counts what it gets.
import type { ConfirmChannel, ConsumeMessage, Options } from 'amqplib';

export type Verdict = 'ack' | 'reject' | { body?: string; properties?: Options.Publish };

/**
 * Bodies are JSON with a `name`. `judge` gets the number of the message's delivery. If it returns a message, the service publishes that
 * to its own queue instead, and rejects it when it arrives, which does not count as a delivery.
 */
export async function startService(
  channel: ConfirmChannel,
  queue: string,
  judge: (name: string, nth: number, delivery: ConsumeMessage) => Verdict,
) {
  const deliveries = new Map<string, number>();
  const own = new Set<string>();
  let copies = 0;
  const { consumerTag } = await channel.consume(queue, (delivery) => {
    if (!delivery) return;
    const { name } = JSON.parse(delivery.content.toString()) as { name: string };
    const isCopy = own.delete(String(delivery.properties.correlationId));
    if (!isCopy) deliveries.set(name, (deliveries.get(name) ?? 0) + 1);
    const verdict = isCopy ? 'reject' : judge(name, deliveries.get(name) ?? 0, delivery);
    if (typeof verdict === 'object') {
      const correlationId = String((copies += 1));
      own.add(correlationId);
      channel.sendToQueue(queue, Buffer.from(verdict.body ?? delivery.content), {
        ...verdict.properties,
        correlationId,
      });
    }
    if (verdict === 'reject') channel.reject(delivery, false);
    else channel.ack(delivery);
  });
  return { counts: () => Object.fromEntries(deliveries), stop: () => channel.cancel(consumerTag) };
}

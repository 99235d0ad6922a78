import type { Channel } from 'amqplib';

/** RabbitMQ's direct reply-to pseudo-queue. The broker adds a suffix that identifies the channel. */
export const DIRECT_REPLY = 'amq.rabbitmq.reply-to';

/** Receives replies to messages published on this channel. The reply consumer is started lazily. */
export function createReplies(channel: Channel) {
  const waiting = new Map<unknown, (body?: Buffer) => void>();
  let consuming: Promise<unknown> | undefined;
  channel.on('close', () => {
    for (const finish of waiting.values()) finish();
  });
  return {
    /** Await this before publishing with `replyTo`. */
    listen: (): Promise<unknown> =>
      (consuming ??= channel.consume(
        DIRECT_REPLY,
        (reply) => waiting.get(reply?.properties.correlationId)?.(reply?.content),
        { noAck: true },
      )),
    /** Resolves with the reply body, or with undefined if the channel closes or `stop` is aborted. */
    next: (correlationId: string, stop: AbortSignal): Promise<Buffer | undefined> =>
      new Promise((resolve) => {
        const onStop = () => finish();
        const finish = (body?: Buffer) => {
          waiting.delete(correlationId);
          stop.removeEventListener('abort', onStop);
          resolve(body);
        };
        waiting.set(correlationId, finish);
        if (stop.aborted) finish();
        else stop.addEventListener('abort', onStop);
      }),
  };
}

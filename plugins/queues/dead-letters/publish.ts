// Publishes one dead letter, and finds out what the broker has done with it.
import type { ConfirmChannel } from 'amqplib';
import type { BrokerConnection } from '../../../rabbitmq/connection.ts';
import { publishRaw } from '../../../rabbitmq/raw-properties.ts';

export interface Publishing {
  connection: BrokerConnection;
  /** Idle channels, available for reuse. */
  channels: Set<ConfirmChannel>;
}

/** `rejected` is a negative confirmation, as from a full queue. `returned` means that the message reached no queue. */
export type Outcome = 'confirmed' | 'rejected' | 'returned' | { refusal: string };

export const refusalOf = ({ message }: Error): { refusal: string } => {
  const reason = /with message "(.*)"$/s.exec(message)?.[1] ?? message;
  const remedy = reason.includes('access to topic') ? '. Allow it with rabbitmqctl set_topic_permissions' : '';
  return { refusal: `the broker refused it: ${reason}${remedy}` };
};

/** Rejects if the connection fails. Each channel carries one message at a time, because some refusals close the channel without identifying the message. */
export async function publish(
  { connection, channels }: Publishing,
  message: Parameters<typeof publishRaw>[1],
): Promise<Outcome> {
  const [unused] = channels;
  const channel = unused ?? (await connection.model.createConfirmChannel());
  if (unused) channels.delete(unused);
  else channel.on('error', () => undefined).on('close', () => channels.delete(channel));
  return new Promise((resolve, reject) => {
    let isReturned = false;
    let hasEnded = false;
    const onReturn = () => (isReturned = true);
    const onError = (error: Error) => {
      hasEnded = true;
      resolve(refusalOf(error));
    };
    const onClose = () => {
      hasEnded = true;
      reject(connection.lastError() ?? new Error('the connection closed'));
    };
    const finish = (outcome: Outcome) => {
      if (hasEnded) return;
      channel.off('return', onReturn).off('error', onError).off('close', onClose);
      channels.add(channel);
      resolve(outcome);
    };
    // Our close listener must run before amqplib's, which would make a closed channel look like a nack from the queue.
    channel.on('return', onReturn).on('error', onError).prependListener('close', onClose);
    try {
      publishRaw(channel, message, (error) => finish(error ? 'rejected' : isReturned ? 'returned' : 'confirmed'));
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      finish({ refusal: error.message });
    }
  });
}

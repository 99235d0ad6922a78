import type { AnyKind } from '../../messages/message-kind.ts';
import { onChannel, openConnection, replyCodeOf } from '../../rabbitmq/connection.ts';

/**
 * Points a kind at the test broker, ignoring the kind's `url`. Also declares the queue or exchange if the test has not, because the program
 * that owns it is not running.
 */
export async function onPrivateBroker(kind: AnyKind, url: string): Promise<AnyKind> {
  if (!kind.reads) return kind;
  const { queue } = kind.reads;
  const connection = await openConnection(url, { heartbeat: 60, prefix: '', name: 'test', isForeign: true });
  try {
    await onChannel(connection, async (channel) => {
      if (queue.binding) await channel.assertExchange(queue.binding.exchange, 'topic');
      else if (typeof queue.name === 'string' && !queue.patterns) await channel.assertQueue(queue.name);
    });
  } catch (error) {
    // A refusal is harmless: the queue or exchange already exists with other arguments, or is built in.
    if (replyCodeOf(error) === undefined) throw error;
  } finally {
    await connection.close();
  }
  // The test broker has only one virtual host.
  const { virtualHosts: _, ...here } = queue;
  return { ...kind, reads: { ...kind.reads, queue: { ...here, url: undefined } } };
}

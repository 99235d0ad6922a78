import { countsOn } from './confirmed-counts.ts';
import { type BrokerConnection, onChannel, replyCodeOf } from './connection.ts';

export interface Counts {
  ready: number;
  consumers: number;
}

/**
 * Counts the messages and consumers of many queues. `refusals` has the reply code for each queue that is missing, down or exclusive, or
 * that our user may not count. RabbitMQ 4.2.6 and 4.3.0 only count for a user who may configure the queue. `watch` can limit
 * the wait for each queue.
 */
export async function countQueues(
  connection: BrokerConnection,
  names: readonly string[],
  watch = (_queue: string, counting: Promise<Counts>) => counting,
) {
  const [counts, refusals] = [new Map<string, Counts>(), new Map<string, number>()];
  const open = names.toReversed();
  // A refusal closes the channel, so the remaining queues need another one.
  while (open.length > 0)
    await onChannel(connection, async (channel) => {
      for (let name = open.at(-1); name !== undefined; name = open.at(-1)) {
        counts.set(name, await watch(name, countsOn(channel, name)));
        open.pop();
      }
    }).catch((error: unknown) => {
      const [name, code = 0] = [open.pop(), replyCodeOf(error)];
      if (name === undefined || ![403, 404, 405].includes(code)) throw error;
      refusals.set(name, code);
    });
  return { counts, refusals };
}

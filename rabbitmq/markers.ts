// A destination marks its broker with two exchanges that carry no messages: `destination` says that the broker is taken, and
// `destination_<id>` says by whom. Unlike a message, an exchange survives purges and policies, and any number of clients can look at it.
import { inTime } from '../runtime/abort.ts';
import { responseTimeout } from '../runtime/response-timeout.ts';
import {
  type BrokerAccess,
  type BrokerConnection,
  BrokerUnavailableError,
  onChannel,
  openConnection,
  replyCodeOf,
} from './connection.ts';
import { ownName, PRIMARY_QUEUE, realName } from './topology.ts';

/** In milliseconds. A connection that the broker has blocked gets no answers. */
const TIMEOUT = 5_000;

/** Without an ID, each function concerns the exchange `destination`. */
export function markersOf(connection: BrokerConnection) {
  const nameOf = (id?: string) => realName(connection, ownName(id ? `destination_${id}` : 'destination'));
  async function ask<T extends object>(request: Parameters<typeof onChannel<T>>[1]): Promise<T | 403 | 404> {
    const answering = onChannel(connection, request).catch((error: unknown) => {
      const code = replyCodeOf(error);
      if (code !== 403 && code !== 404) throw error;
      return code;
    });
    const answer = await inTime(answering, responseTimeout(TIMEOUT));
    if (answer === undefined) throw new BrokerUnavailableError('the broker does not respond');
    return answer;
  }
  return {
    prefix: connection.prefix,
    async has(id?: string): Promise<boolean | undefined> {
      const answer = await ask((channel) => channel.checkExchange(nameOf(id)));
      return answer === 403 ? undefined : answer !== 404;
    },
    add: async (id?: string): Promise<boolean> =>
      (await ask((channel) => channel.assertExchange(nameOf(id), 'fanout', { internal: true }))) !== 403,
    remove: (id: string): Promise<unknown> => ask((channel) => channel.deleteExchange(nameOf(id))),
    async hasConsumers(): Promise<boolean> {
      const queue = await ask((channel) => channel.checkQueue(realName(connection, PRIMARY_QUEUE)));
      return typeof queue === 'object' && queue.consumerCount > 0;
    },
  };
}

/** Like `markersOf`, on a connection of its own. */
export async function withMarkers<T>(
  access: BrokerAccess,
  use: (markers: ReturnType<typeof markersOf>) => Promise<T>,
): Promise<T> {
  const connection = await openConnection(access.url, { ...access, name: 'pairing' });
  return use(markersOf(connection)).finally(() => connection.close());
}

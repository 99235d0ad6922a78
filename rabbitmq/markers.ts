// A destination marks its broker with the exchange `ingestion_destination`, which carries no messages. Unlike a message, an exchange survives purges
// and policies. AMQP cannot read its arguments, but the broker compares `alternate-exchange` when it is declared again, so that holds the ID.
import { inTime } from '../runtime/abort.ts';
import { responseTimeout } from '../runtime/response-timeout.ts';
import { readConfirmed } from './confirmed-counts.ts';
import {
  type BrokerAccess,
  type BrokerConnection,
  BrokerUnavailableError,
  onChannel,
  openConnection,
  replyCodeOf,
} from './connection.ts';
import { ownName, PRIMARY_QUEUE, realName } from './topology.ts';

export const MARKER = 'ingestion_destination';

/** A desk also marks each virtual host from which it takes letters. The ID is part of the name, so that several desks can do that. */
export const deskMarkerOf = (prefix: string, id: string): string => `${prefix}${MARKER}.${id}`;

export const isDeskMarker = (exchange: string): boolean => exchange.includes(`${MARKER}.`);

/** In milliseconds. A connection that the broker has blocked gets no answers. */
const TIMEOUT = 5_000;

const REFUSALS: Record<number, 'forbidden' | 'none' | 'other'> = { 403: 'forbidden', 404: 'none', 406: 'other' };

export function markersOf(connection: BrokerConnection) {
  const name = realName(connection, ownName(MARKER));
  const ask = <T extends object>(request: Parameters<typeof onChannel<T>>[1]) =>
    answerOf(onChannel(connection, request));
  async function answerOf<T extends object>(asking: Promise<T>) {
    const answering = asking.catch((error: unknown) => {
      const refusal = REFUSALS[replyCodeOf(error) ?? 0];
      if (!refusal) throw error;
      return refusal;
    });
    const answer = await inTime(answering, responseTimeout(TIMEOUT));
    if (answer === undefined) throw new BrokerUnavailableError('the broker does not respond');
    return answer;
  }
  async function declare(id: string, first: 'checkExchange' | 'deleteExchange') {
    const answer = await ask(async (channel) => {
      await channel[first](name);
      return channel.assertExchange(name, 'fanout', { internal: true, alternateExchange: `${name}_${id}` });
    });
    return typeof answer === 'object' ? ('same' as const) : answer;
  }
  return {
    prefix: connection.prefix,
    compare: (id: string) => declare(id, 'checkExchange'),
    replace: async (id: string): Promise<boolean> => (await declare(id, 'deleteExchange')) !== 'forbidden',
    remove: () => ask((channel) => channel.deleteExchange(name)),
    async findDeskMarker(marker: string): Promise<'found' | 'none' | 'forbidden'> {
      const answer = await ask((channel) => channel.checkExchange(marker));
      return typeof answer === 'object' ? 'found' : answer === 'none' ? answer : 'forbidden';
    },
    /**
     * Resolves with false if the user lacks the permission. It must not be internal: RabbitMQ 4.3 would export its bindings without it, and
     * then refuse to import those definitions.
     */
    declareDeskMarker: async (marker: string): Promise<boolean> =>
      typeof (await ask((channel) => channel.assertExchange(marker, 'fanout'))) === 'object',
    async hasConsumers(): Promise<boolean> {
      const queue = await answerOf(readConfirmed(connection, PRIMARY_QUEUE));
      return typeof queue === 'object' && queue.consumers > 0;
    },
  };
}

/** Like `markersOf`, on a separate connection. */
export async function withMarkers<T>(
  access: BrokerAccess,
  use: (markers: ReturnType<typeof markersOf>) => Promise<T>,
): Promise<T> {
  const connection = await openConnection(access.url, { ...access, name: 'pairing' });
  return use(markersOf(connection)).finally(() => connection.close());
}

// Read-only broker lookups for a redrive's target queues.
import { fieldsOf } from '../../../messages/body.ts';
import { type BrokerConnection, replyCodeOf } from '../../../rabbitmq/connection.ts';
import type { BrokerSettings } from '../../../rabbitmq/declare.ts';
import { type Management, ManagementError, managementOf, readQueue } from '../../../rabbitmq/management.ts';
import { findMissingToRoute, mayPublish } from '../../../rabbitmq/permissions.ts';
import { inTime } from '../../../runtime/abort.ts';
import { splitUrls } from '../../../runtime/configuration.ts';
import type { ForeignQueue } from '../queue.ts';
import { isRedriveExchange, type RedriveExchange } from './redrive-exchange.ts';

export interface Binding {
  exchange: string;
  pattern: string;
}

export interface QueueRouting {
  /** Excludes the implicit binding to the default exchange. */
  bindings: Binding[];
  deadLettering?: {
    exchange: string;
    routingKey?: string;
    /** The dead-letter exchange's bindings. Set only if that exchange drops messages whose routing keys match no binding. */
    bindings?: Binding[];
  };
}

export interface Lookups {
  /** Counts a queue's consumers. Undefined if the broker refuses, as RabbitMQ 4.2.6 and later do when we have no permission on the queue. */
  consumersOf: (queue: string) => Promise<number | 'missing' | undefined>;
  /** Undefined if the management API is unavailable. */
  routingOf: (queue: string) => Promise<QueueRouting | undefined>;
  /** Lists the permissions we lack to send through the given exchange. Pass undefined for the default exchange. */
  missingPermissions: (through: RedriveExchange | undefined) => Promise<string[]>;
}

/** Returns the management API client for a queue. If the queue is on a different broker, assumes the default management port. */
export function managementOfQueue({ url }: ForeignQueue, rabbitmq: BrokerSettings): Management {
  const { management } = rabbitmq.replication;
  if (url === undefined) return management;
  const hostsOf = (urls: string) => splitUrls(urls).map((one) => new URL(one).host);
  const isOurBroker = hostsOf(url).some((host) => hostsOf(rabbitmq.url).includes(host));
  return managementOf(url, isOurBroker ? management.addresses.join(',') : '');
}

/** All lookups are cached. `timeout` applies to the management API, in milliseconds. */
export const createLookups = (connection: BrokerConnection, management: Management, timeout: number): Lookups => ({
  consumersOf: cached((queue) =>
    readQueue(connection, queue).then(
      ({ consumers }) => consumers,
      (error: unknown) => {
        if (replyCodeOf(error) === undefined) throw error;
        // The broker also returns 404 when the queue's node is down, so check the error text.
        return replyCodeOf(error) === 404 && String(error).includes('no queue') ? 'missing' : undefined;
      },
    ),
  ),
  routingOf: cached((queue) =>
    inTime(readRouting(management, queue), timeout).catch((error: unknown) => {
      if (error instanceof ManagementError) return undefined;
      throw error;
    }),
  ),
  missingPermissions: cached(async (through) => [
    ...(through ? await findMissingToRoute(connection, through.name, through.queue, through.original) : []),
    ...(through?.original || (await mayPublish(connection, '')) ? [] : ['write exchange amq.default']),
  ]),
});

export function cached<Args extends unknown[], T>(ask: (...args: Args) => Promise<T>): (...args: Args) => Promise<T> {
  const answers = new Map<string, Promise<T>>();
  return (...args) => {
    const key = JSON.stringify(args);
    const answer = answers.get(key) ?? ask(...args);
    answers.set(key, answer);
    return answer;
  };
}

async function readRouting({ get, vhost }: Management, queue: string): Promise<QueueRouting> {
  const bindingsAt = async (path: string): Promise<Binding[]> =>
    Object.values(fieldsOf(await get(path)))
      .map(fieldsOf)
      .map(({ source, routing_key: pattern }) => ({ exchange: String(source), pattern: String(pattern) }))
      .filter(({ exchange }) => exchange !== '' && !isRedriveExchange(exchange));
  const queuePath = `/queues/${vhost}/${encodeURIComponent(queue)}`;
  const [described, bindings] = await Promise.all([get(queuePath).then(fieldsOf), bindingsAt(`${queuePath}/bindings`)]);
  const [exchange, routingKey] = ['dead-letter-exchange', 'dead-letter-routing-key'].map(
    (name) => fieldsOf(described.arguments)[`x-${name}`] ?? fieldsOf(described.effective_policy_definition)[name],
  );
  if (typeof exchange !== 'string') return { bindings };
  if (typeof routingKey === 'string') return { bindings, deadLettering: { exchange, routingKey } };
  const path = `/exchanges/${vhost}/${encodeURIComponent(exchange || 'amq.default')}`;
  const { type, policy, arguments: declared } = fieldsOf(await get(path));
  // An alternate exchange catches unmatched messages. Any policy might add one, so assume that an exchange with a policy drops nothing.
  const dropsByKey = (type === 'direct' || type === 'topic') && !policy && !fieldsOf(declared)['alternate-exchange'];
  const byKey = dropsByKey && { bindings: await bindingsAt(`${path}/bindings/source`) };
  return { bindings, deadLettering: { exchange, ...byKey } };
}

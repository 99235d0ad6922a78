// Inspects another program's queue before we read it. Readers, imports, `doctor` and the web process all use this, so they report the same
// hazards.
import pLimit, { type LimitFunction } from 'p-limit';
import { needsSendOrder } from '../../messages/message-kind.ts';
import { readConfirmed } from '../confirmed-counts.ts';
import { type BrokerConnection, onChannel, replyCodeOf } from '../connection.ts';
import type { BrokerSettings } from '../declare.ts';
import type { Hazard } from '../hazards/hazard.ts';
import { bindingHazards, type Reading, readingHazards, type Way, wayToRead } from '../hazards/reading.ts';
import { type Management, managementOf, readQueue } from '../management.ts';
import { createSurveyor, type Surveyor, type View } from '../survey.ts';
import { type Name, realName } from '../topology.ts';
import { splitUrls } from '../../runtime/configuration.ts';
import { type ForeignQueue, type Place, purposeOf, type ReadQueue } from './queue.ts';

const hostsOf = (urls: string) => splitUrls(urls).map((one) => new URL(one).host);

/** Whether a queue with this `url` is on the broker of `RABBITMQ_URL`. */
export const isOurBroker = (url: string | undefined, rabbitmq: Pick<BrokerSettings, 'url'>): boolean =>
  url === undefined || hostsOf(url).some((host) => hostsOf(rabbitmq.url).includes(host));

/** If the queue is on another broker, this assumes the default management port. */
function managementOfBroker(url: string | undefined, rabbitmq: BrokerSettings): Management {
  const { management } = rabbitmq.replication;
  if (url === undefined) return management;
  if (!isOurBroker(url, rabbitmq)) return managementOf(url, '');
  return management.forUrl?.(url) ?? management;
}

export function managementOfQueue({ url, virtualHost }: Place, rabbitmq: BrokerSettings): Management {
  const management = managementOfBroker(url, rabbitmq);
  return virtualHost === undefined ? management : { ...management, vhost: encodeURIComponent(virtualHost) };
}

/** With more virtual hosts than this, we check each idle one less often, so that the load on the broker stays the same. */
const HOSTS_AT_FULL_PACE = 10;
const SURVEYS_AT_ONCE = 4;

/** Returns the factor by which the pause between two checks of a virtual host grows. */
export const slowdownFor = (virtualHosts: number): number => Math.max(1, virtualHosts / HOSTS_AT_FULL_PACE);

const surveysByOwner = new WeakMap<object, { surveyors: Map<string, Surveyor>; inTurn: LimitFunction }>();

/** Returns the one surveyor that a process has for the queue's virtual host. `owner` is an object that all parts of the process share. */
export function surveyorOf(owner: object, queue: Place, rabbitmq: BrokerSettings): Surveyor {
  const surveys = surveysByOwner.get(owner) ?? {
    surveyors: new Map<string, Surveyor>(),
    inTurn: pLimit(SURVEYS_AT_ONCE),
  };
  surveysByOwner.set(owner, surveys);
  const { surveyors, inTurn } = surveys;
  const key = JSON.stringify([queue.url, queue.virtualHost]);
  // Only the surveys of further virtual hosts share a limit. Those of a URL may go to different brokers, and one that hangs must not delay
  // the others.
  const pace = { slowdown: () => slowdownFor(surveyors.size), ...(queue.virtualHost !== undefined && { inTurn }) };
  const surveyor = surveyors.get(key) ?? createSurveyor(managementOfQueue(queue, rabbitmq), pace);
  surveyors.set(key, surveyor);
  return surveyor;
}

/** RabbitMQ 4.2.6 and 4.3.0 require the `configure` permission for a passive declare, and no version allows it for an exclusive queue. */
export function unlessRefused(error: unknown): 'refused' {
  if (replyCodeOf(error) !== 403 && replyCodeOf(error) !== 405) throw error;
  return 'refused';
}

export const NO_COUNTS =
  'the broker refuses to count its messages and consumers, which the balance and ordered kinds need. If it is RabbitMQ 4.2.6 or 4.3.0, ' +
  'upgrade it, or give the user the permission configure on the queue';

/**
 * AMQP does not expose a queue's type, so try consuming with an offset. Only streams accept that, and otherwise the error includes the
 * queue type. The probe removes no messages and needs only read permission, but leaves an error in the broker's log.
 */
async function probeQueueType(connection: BrokerConnection, name: string): Promise<string> {
  try {
    await onChannel(connection, async (channel) => {
      await channel.prefetch(1);
      await channel.consume(name, () => undefined, { arguments: { 'x-stream-offset': 'next' } });
    });
    return 'stream';
  } catch (error) {
    if (replyCodeOf(error) === 405) return 'exclusive';
    if (replyCodeOf(error) !== 406) throw error;
    // If the error names no type, assume the one that needs the most care.
    return String(error).includes('queue type rabbit_quorum_queue') ? 'quorum' : 'classic';
  }
}

export type Probe = Pick<Reading, 'type' | 'isAutoDelete'>;

/** Finds the queue's type and its auto-delete flag over AMQP, for a broker without the management API. */
export async function probeQueue(connection: BrokerConnection, name: string): Promise<Probe> {
  const type = await probeQueueType(connection, name);
  if (type !== 'classic') return { type };
  // We declare the queue with an invalid argument, which changes nothing. The broker's error names the first difference, and it compares
  // the flags before the arguments.
  const refusal = await onChannel(connection, (channel) =>
    channel.assertQueue(name, { durable: true, autoDelete: false, arguments: { 'x-message-ttl': 'invalid' } }),
  ).then(() => '', String);
  const [, difference = ''] = /inequivalent arg '([\w-]+)'/.exec(refusal) ?? [];
  return { type, isAutoDelete: difference === 'auto_delete' || (difference.startsWith('x-') ? false : undefined) };
}

/** Like `readConfirmed`, for a queue of any type. Only quorum queues need a confirmation, which could auto-delete a classic one. */
export async function readCounts(connection: BrokerConnection, name: Name) {
  const counts = await readQueue(connection, name);
  if (counts.ready + counts.consumers > 0) return counts;
  const isQuorum = typeof name !== 'string' || (await probeQueueType(connection, name)) === 'quorum';
  return isQuorum ? readConfirmed(connection, name) : counts;
}

export type Use = Omit<Reading, 'name' | keyof Probe | 'consumers'> & { isSubscribed?: boolean };

export const useBy = ({ kind, retriesOf }: ReadQueue, readers?: Reading['readers']): Use => ({
  readers,
  retriesOf,
  purpose: purposeOf(kind),
  isOrdered: needsSendOrder(kind),
  hasPriority: kind.priority !== undefined,
});

export interface Inspection extends Way {
  type: string;
  /** Undefined if the broker refuses to count. `consumers` does not include the reader that asks. */
  counts: { ready: number; consumers: number } | undefined;
  hazards: Hazard[];
}

/**
 * Counts the queue, and finds the hazards of reading it. Changes nothing. Rejects with the broker's error, whose code is 404 if the queue
 * does not exist.
 */
export async function inspectQueue(
  connection: BrokerConnection,
  { name: given, binding }: ForeignQueue,
  view: View,
  use: Use,
  probe = probeQueue,
): Promise<Inspection> {
  const name = realName(connection, given);
  const found = await readQueue(connection, name).catch(unlessRefused);
  const counts =
    found === 'refused'
      ? undefined
      : { ...found, consumers: Math.max(0, found.consumers - Number(use.isSubscribed ?? 0)) };
  const { type, isAutoDelete }: Probe =
    view.survey?.queues.get(name) ?? (binding ? { type: 'quorum' } : await probe(connection, name));
  const reading = { ...use, name, type, isAutoDelete, major: connection.major, consumers: counts?.consumers };
  const hazards = [...readingHazards(view, reading), ...(binding ? bindingHazards(view, binding.exchange) : [])];
  return { type, counts, hazards, ...wayToRead(view, reading) };
}

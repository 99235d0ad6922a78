// The dry run of an import. AMQP cannot peek at messages, so they are consumed and then requeued.
import type { ConsumeMessage } from 'amqplib';
import { fieldsOf } from '../../../messages/body.ts';
import { causeOf } from '../../../messages/cause.ts';
import { storableError } from '../../../messages/failure.ts';
import { maskOfBody } from '../../../messages/hide.ts';
import type { Kinds } from '../../../messages/message-kind.ts';
import { type BrokerConnection, onChannel } from '../../../rabbitmq/connection.ts';
import type { Management } from '../../../rabbitmq/management.ts';
import { pause } from '../../../runtime/abort.ts';
import { countsOn, isDrained } from '../../../rabbitmq/confirmed-counts.ts';
import { probeQueueType } from '../reader.ts';
import { incomingOf } from '../store.ts';
import { deathOf } from './death.ts';
import { managementOfQueue } from './lookups.ts';
import { type OpenedQueue, withQueue } from './open.ts';
import type { ImportOptions, ImportPreview } from './options.ts';

/** The maximum number of messages to read. They all stay unacknowledged until the preview ends. */
export const MAX_READ = 50_000;
/** How often to check whether another consumer has drained the queue, in milliseconds. */
const QUIET = 1_000;

/** Counts the messages by cause without removing them from the queue. */
export const previewImport = (env: NodeJS.ProcessEnv, kinds: Kinds, options: ImportOptions): Promise<ImportPreview> =>
  withQueue(env, kinds, options, (opened) => previewQueue(opened, options));

async function previewQueue(opened: OpenedQueue, options: ImportOptions): Promise<ImportPreview> {
  const { connection, kind, foreign, rabbitmq, found } = opened;
  const { queue, signal = new AbortController().signal } = options;
  const preview: ImportPreview = { found, read: 0, hasDeliveryLimit: false, undecodable: 0, causes: [] };
  if (found === 0) return preview;
  const management = managementOfQueue(foreign, rabbitmq);
  if (options.readQuorum !== true && (await mayLimitDeliveries(connection, queue, management)))
    return { ...preview, hasDeliveryLimit: true };

  const errorHeader = options.errorHeader ?? kind.sendsBack?.errorHeader;
  const groups = new Map<string, ImportPreview['causes'][number]>();
  const count = (delivery: ConsumeMessage) => {
    const { metadata, payload } = incomingOf(delivery, kind, { source: foreign.source, queueName: queue });
    const death = deathOf(metadata.headers ?? {}, { deadLetterQueue: queue, errorHeader, body: delivery.content });
    const mask = kind.hide && maskOfBody(kind.hide, { data: fieldsOf(payload).data, received: { ...metadata, death } });
    const cause = causeOf(storableError(mask?.(death.message) ?? death.message));
    const key = JSON.stringify([cause, death.queue]);
    groups.set(key, { cause, queue: death.queue, count: (groups.get(key)?.count ?? 0) + 1 });
    if ('error' in payload && !kind.sendsBack) preview.undecodable += 1;
    preview.read += 1;
  };
  // Closing the channel requeues the messages in their original positions.
  await onChannel(connection, async (channel) => {
    const wanted = Math.min(found, MAX_READ);
    const done = new AbortController();
    await channel.prefetch(wanted);
    await channel.consume(queue, (delivery) => {
      if (delivery && !done.signal.aborted) count(delivery);
      if (!delivery || preview.read === wanted || signal.aborted) done.abort();
    });
    let before = -1;
    while (!done.signal.aborted && !signal.aborted) {
      if (before === preview.read && isDrained(await countsOn(channel, queue))) break;
      before = preview.read;
      await pause(QUIET, done.signal);
    }
    done.abort();
  });
  return { ...preview, causes: [...groups.values()].sort((a, b) => b.count - a.count) };
}

/** Returns true unless the queue is known to have no delivery limit. */
async function mayLimitDeliveries(
  connection: BrokerConnection,
  queue: string,
  management: Management,
): Promise<boolean> {
  if ((await probeQueueType(connection, queue)) === 'classic') return false;
  const path = `/queues/${management.vhost}/${encodeURIComponent(queue)}`;
  const described = fieldsOf(await management.get(path).catch(() => undefined));
  const { type, arguments: declared, effective_policy_definition: policy } = described;
  if (type === 'classic') return false;
  // The policy is not reported until the broker has collected statistics for the queue.
  if (type !== 'quorum' || policy === undefined) return true;
  const limits = [fieldsOf(declared)['x-delivery-limit'], fieldsOf(policy)['delivery-limit']];
  const given = limits.filter((limit) => limit !== undefined);
  // RabbitMQ 4 applies a limit by default. A value of -1 disables it.
  return connection.major < 4 ? given.length > 0 : given.length === 0 || given.some((limit) => limit !== -1);
}

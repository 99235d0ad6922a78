// The dry run of an import. AMQP cannot peek at messages, so they are fetched and then requeued.
import type { Message } from 'amqplib';
import { fieldsOf } from '../../../messages/body.ts';
import { causeOf } from '../../../messages/cause.ts';
import { storableError } from '../../../messages/failure.ts';
import type { Kinds } from '../../../messages/message-kind.ts';
import { onChannel, replyCodeOf } from '../../../rabbitmq/connection.ts';
import { getMessages } from '../../../rabbitmq/frames.ts';
import { describeHazard, obstacleIn } from '../../../rabbitmq/hazards/hazard.ts';
import { incomingOf } from '../store.ts';
import { maskOfAll, maskOfFound } from '../../../desk/fields/hide.ts';
import { messageOf } from '../../../desk/frameworks/message.ts';
import { deathOf } from '../../../desk/read/death.ts';
import { type OpenedQueue, withQueue } from './open.ts';
import type { ImportOptions, ImportPreview } from './options.ts';

/** The maximum number of messages to read. They all stay unacknowledged until the preview ends. */
export const MAX_READ = 50_000;

/** Counts the messages by cause without removing them from the queue. */
export const previewImport = (env: NodeJS.ProcessEnv, kinds: Kinds, options: ImportOptions): Promise<ImportPreview> =>
  withQueue(env, kinds, options, 'dry run', (opened) => previewQueue(opened, options));

async function previewQueue(opened: OpenedQueue, options: ImportOptions): Promise<ImportPreview> {
  const { connection, kind, foreign, found, inspection } = opened;
  const { queue, signal = new AbortController().signal } = options;
  const hazards = inspection.hazards.map(describeHazard);
  const preview: ImportPreview = { found, read: 0, hasDeliveryLimit: false, undecodable: 0, causes: [], hazards };
  if (found === 0) return preview;
  if (obstacleIn(inspection.hazards))
    return { ...preview, hasDeliveryLimit: inspection.deliveryLimit !== undefined && options.readQuorum !== true };

  const errorHeader = options.errorHeader ?? kind.sendsBack?.errorHeader;
  const groups = new Map<string, ImportPreview['causes'][number]>();
  const count = (delivery: Message) => {
    const { metadata, payload } = incomingOf(delivery, kind, { source: foreign.source, queueName: queue });
    const message = messageOf(metadata, delivery.content);
    const death = deathOf(message, { errorHeader });
    const { data } = message.wrapper ? message : fieldsOf(payload);
    const values = { data, received: { ...metadata, headers: message.headers } };
    const mask = kind.hide ? maskOfAll(kind.hide, values) : maskOfFound([], values);
    const cause = causeOf(storableError(mask(death.message)));
    const key = JSON.stringify([cause, death.queue]);
    groups.set(key, { cause, queue: death.queue, count: (groups.get(key)?.count ?? 0) + 1 });
    if ('error' in payload && !kind.sendsBack) preview.undecodable += 1;
    preview.read += 1;
  };
  // Closing the channel requeues the messages in their original positions. A subscription would also delete an auto-delete queue.
  await onChannel(connection, async (channel) => {
    while (preview.read < Math.min(found, MAX_READ) && !signal.aborted) {
      const before = preview.read;
      await getMessages(channel, queue, 1, (delivery) => {
        if (delivery) count(delivery);
      });
      if (preview.read === before) break;
    }
  }).catch((error: unknown) => {
    if (replyCodeOf(error) !== 405) throw error;
    hazards.push(`queue ${queue} has a single active consumer, so its messages cannot be previewed`);
  });
  return { ...preview, causes: [...groups.values()].sort((a, b) => b.count - a.count) };
}

// Describes a message's position in the scheduler, which the API returns as the `line` field of messages and dead letters.
import type { FastifyRequest } from 'fastify';
import Type, { type Static } from 'typebox';
import { readQueuePosition, STATUSES } from '../../../db/destination/scheduler/queue-position.ts';
import type { KeptMessage } from '../../../messages/message.ts';
import { currentWaitOf } from '../../../messages/waiting.ts';
import { onDestination } from '../requests.ts';
import { nullable } from '../schemas.ts';
import type { Services } from '../services.ts';
import { GroupKey, keysFor } from './listed.ts';

export const QueuePosition = Type.Object(
  {
    lane: Type.String(),
    group: GroupKey,
    status: Type.Enum([...STATUSES], {
      description:
        'scheduled: it was sent for later. ready: it waits for a consumer, or for the limits of its lane or group. retry: its next ' +
        'attempt is not due yet. waiting: its step waits or sleeps. behind: an earlier message of its ordered group or debounce key is not finished. held: a handler has held its group. ' +
        'blocked: it waits behind a dead letter. blocking: it is that dead letter.',
    }),
    behind: nullable(
      Type.String(),
      'The ID of the first message of its ordered group or debounce key, if that is another one.',
    ),
    waiting: nullable(Type.Integer(), 'Number of messages behind it. Null unless it is blocking.'),
    service: nullable(Type.String(), 'The service for which its group is held.'),
  },
  {
    title: 'Standing',
    description: 'Missing unless the message waits in the scheduler of its lane, or blocks its group.',
  },
);
export type QueuePosition = Static<typeof QueuePosition>;

/** Skips the query if the message doesn't use the scheduler. Rejects with an `ApiError` on database errors. */
export async function readShownQueuePosition(
  message: KeptMessage | undefined,
  request: FastifyRequest,
  services: Pick<Services, 'pool' | 'guard' | 'kinds' | 'lanes'>,
): Promise<{ line?: QueuePosition }> {
  const position =
    message?.placement && (await onDestination(() => readQueuePosition(services.pool, message.messageId)));
  if (message && position?.status === 'retry' && currentWaitOf(message)) position.status = 'waiting';
  return position ? { line: { ...position, group: (await keysFor(request, services))(position) } } : {};
}

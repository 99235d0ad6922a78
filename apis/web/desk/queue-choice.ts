// The parameters with which a request chooses queues of other programs.
import type { FastifyRequest } from 'fastify';
import Type, { type Static } from 'typebox';
import { type Access, narrowedTo, type QueueChoice } from '../../../desk/teams/access.ts';
import type { Guard } from '../access/guard.ts';

export const QueueName = Type.String({
  minLength: 1,
  maxLength: 511,
  description:
    "The queue in which another program's letter died, or its dead-letter queue if the letter names none. Outside the virtual host of `RABBITMQ_URL`, its name is `queue@vhost`.",
});

export const queueFields = {
  queue: Type.Optional(QueueName),
  queues: Type.Optional(Type.Array(QueueName, { minItems: 1, maxItems: 200, description: 'Only these queues.' })),
  queue_patterns: Type.Optional(
    Type.Array(Type.String({ minLength: 1, maxLength: 511 }), {
      minItems: 1,
      maxItems: 20,
      description:
        'Only the queues that match one of these patterns, or are in `queues`. `billing.*` matches in all virtual hosts, and `*@staging` all queues in that one.',
    }),
  ),
};
export const QueueQuery = Type.Object(queueFields);
export type QueueQuery = Static<typeof QueueQuery>;

export const choiceOf = ({ queue, queues = [], queue_patterns: patterns = [] }: QueueQuery): QueueChoice => ({
  names: queue === undefined ? queues : [queue, ...queues],
  patterns,
});

/** Resolves with the queues that the caller may read, and that the request has chosen. */
export async function chosenAccess(guard: Guard, request: FastifyRequest, asked: QueueQuery): Promise<Access> {
  const access = await guard.accessOf(request);
  const choice = choiceOf(asked);
  if (choice.names.length + choice.patterns.length === 0) return access;
  return narrowedTo(access, choice, await guard.readOwnership());
}

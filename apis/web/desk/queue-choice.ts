// The parameters with which a request chooses queues of other programs.
import type { FastifyRequest } from 'fastify';
import Type, { type Static } from 'typebox';
import { type Access, narrowedTo } from '../../../desk/teams/access.ts';
import type { TeamRole } from '../../../messages/teams.ts';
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

/** Resolves with the queues on which the caller has this role, and that the request has chosen. */
export async function chosenAccess(
  guard: Guard,
  request: FastifyRequest,
  { queue, queues = [], queue_patterns: patterns = [] }: QueueQuery,
  role?: TeamRole,
): Promise<Access> {
  const access = await guard.accessOf(request, role);
  const names = queue === undefined ? queues : [queue, ...queues];
  return names.length + patterns.length === 0
    ? access
    : narrowedTo(access, { names, patterns }, await guard.readOwnership());
}

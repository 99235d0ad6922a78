// Lets a client repeat a command whose response it has lost. The ID of the operation is derived from the request, so nothing else is stored.
import type { FastifyReply, FastifyRequest } from 'fastify';
import Type from 'typebox';
import { readOperation } from '../../../db/destination/dead-letters/operations.ts';
import { idOfName } from '../../../messages/body.ts';
import { onDestination } from '../requests.ts';
import type { Services } from '../services.ts';
import { describeOperation } from './operation-view.ts';

export const RepeatHeaders = Type.Object({
  'idempotency-key': Type.Optional(
    Type.String({
      minLength: 1,
      description: 'If you repeat a request with the same key and body, you get the operation that it has started.',
    }),
  ),
});

/** Returns the ID for the operation that this request starts, or undefined if it has no key. */
export function operationIdOf(request: FastifyRequest, guard: Services['guard']): string | undefined {
  const key = request.headers['idempotency-key'];
  if (key === undefined) return undefined;
  return idOfName(JSON.stringify([guard.actorOf(request).name, key, request.url, request.body]));
}

/** Returns a `preHandler` that answers a repeat. The route would refuse it, because the first request has changed its letters. */
export const answerRepeats =
  ({ deskPool: pool, guard, kinds, masking }: Pick<Services, 'deskPool' | 'guard' | 'kinds' | 'masking'>) =>
  async (request: FastifyRequest, reply: FastifyReply): Promise<FastifyReply | undefined> => {
    const id = operationIdOf(request, guard);
    const first = id === undefined ? undefined : await onDestination(() => readOperation(pool, id));
    if (!first) return undefined;
    return reply.code(202).send(await onDestination(() => describeOperation({ pool, kinds, masking }, first)));
  };

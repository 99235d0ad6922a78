// A redrive with `to` sends the letters of other programs to a queue that an operator has chosen.
import type { FastifyRequest } from 'fastify';
import type { Access } from '../../../desk/teams/access.ts';
import { Unavailable } from '../../../messages/failure.ts';
import { type AnyKind, isForeign, type Kinds } from '../../../messages/message-kind.ts';
import { nameInBroker, shownName } from '../../../messages/virtual-hosts.ts';
import { listOf } from '../../../rabbitmq/hazards/hazard.ts';
import { ApiError } from '../../http/errors.ts';
import type { Services } from '../services.ts';
import { checkersIn } from './checkers.ts';

export interface Operator {
  /** The queues on which the caller is an operator. */
  access: Access;
  /** Audits and returns a refusal. */
  refuse: (message: string) => ApiError;
}

export const operatorOf = (guard: Services['guard'], request: FastifyRequest, access: Access): Operator => ({
  access,
  refuse: (message) => guard.refuse(request, message),
});

interface Context extends Operator {
  kinds: Kinds;
  env?: NodeJS.ProcessEnv | undefined;
}

const refused = (message: string) => new ApiError(400, 'QUEUE_REFUSED', message);

/** An operator may name a queue as we show it, or as its broker does. */
export const shownTarget = (queue: string, kind: AnyKind | undefined): string =>
  shownName(nameInBroker(queue, kind) ?? queue, kind);

/** Throws an `ApiError` unless the caller is an operator of this queue. The error is the same whether or not the queue exists. */
export function requireOwnTarget(shown: string, { access, refuse }: Operator): void {
  if (access.has(shown)) return;
  throw refuse(`You are not an operator of queue ${shown}, so you cannot send letters there. Ask a global operator.`);
}

/** Rejects with an `ApiError` unless all selected kinds can send their letters to this queue. Resolves with its shown names. */
export async function requireTarget(
  queue: string,
  selected: readonly { kind: string }[],
  { kinds, env, ...operator }: Context,
): Promise<string[]> {
  const names = selected.map(({ kind }) => kind);
  const own = names.filter((name) => !isForeign(kinds, name));
  if (own.length > 0)
    throw refused(
      `Only the letters of other programs can be sent to a queue, but the selection includes ${listOf(own)}. Narrow it by kind or by queue.`,
    );
  const targets = names.map((name) => shownTarget(queue, kinds.get(name)));
  for (const target of targets) requireOwnTarget(target, operator);
  const checkerOf = checkersIn(kinds, env);
  for (const name of names) {
    const fault = await (await checkerOf(name))?.faultOfTarget(queue).catch((error: unknown) => {
      if (!(error instanceof Unavailable)) throw error;
      const message = 'The broker of these letters is unavailable, so we cannot check the queue. Try again later.';
      throw new ApiError(503, 'BROKER_UNAVAILABLE', message);
    });
    if (fault === undefined) continue;
    // Kinds can have different brokers.
    const letters = names.length > 1 ? `The letters of ${name}` : 'The letters';
    const mayMeanOtherHost = queue.includes('@') || kinds.get(name)?.virtualHost !== undefined;
    const limit = mayMeanOtherHost ? ' A letter can only go to a queue of its own virtual host.' : '';
    throw refused(`${letters} cannot be sent there, because ${fault}.${limit}`);
  }
  return targets;
}

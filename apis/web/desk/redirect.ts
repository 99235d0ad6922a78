// A redrive with `to` sends the letters of other programs to a queue that an operator has chosen.
import { Unavailable } from '../../../messages/failure.ts';
import { isForeign, type Kinds } from '../../../messages/message-kind.ts';
import { listOf } from '../../../rabbitmq/hazards/hazard.ts';
import { ApiError } from '../../http/errors.ts';
import { checkersIn } from './checkers.ts';

interface Context {
  kinds: Kinds;
  env?: NodeJS.ProcessEnv | undefined;
}

const refused = (message: string) => new ApiError(400, 'QUEUE_REFUSED', message);

/** Rejects with an `ApiError` unless all selected kinds can send their letters to this queue. */
export async function requireTarget(
  queue: string,
  selected: readonly { kind: string }[],
  { kinds, env }: Context,
): Promise<void> {
  const names = selected.map(({ kind }) => kind);
  const own = names.filter((name) => !isForeign(kinds, name));
  if (own.length > 0)
    throw refused(
      `Only the letters of other programs can be sent to a queue, but the selection includes ${listOf(own)}. Narrow it by kind or by queue.`,
    );
  const checkerOf = checkersIn(kinds, env);
  for (const name of names) {
    const fault = await (await checkerOf(name))?.faultOfTarget(queue).catch((error: unknown) => {
      if (!(error instanceof Unavailable)) throw error;
      const message = 'The broker of these letters is unavailable, so we cannot check the queue. Try again later.';
      throw new ApiError(503, 'BROKER_UNAVAILABLE', message);
    });
    // Kinds can have different brokers.
    if (fault !== undefined)
      throw refused(`The letters${names.length > 1 ? ` of ${name}` : ''} cannot be sent there, because ${fault}.`);
  }
}

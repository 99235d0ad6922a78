// A redrive with `to` sends the letters of other programs to a queue that an operator has chosen.
import type { TakenLetter } from '../../../db/destination/dead-letters/act.ts';
import type { Operation } from '../../../db/destination/dead-letters/operations.ts';
import { withLargeBody } from '../../../db/destination/messages/messages.ts';
import type { Pool } from '../../../db/pool.ts';
import { parsedOfKept } from '../../../messages/body.ts';
import { diedReading } from '../../../messages/content.ts';
import { Unavailable } from '../../../messages/failure.ts';
import { isForeign, type Kinds } from '../../../messages/message-kind.ts';
import { listOf } from '../../../rabbitmq/hazards/hazard.ts';
import { ApiError } from '../../http/errors.ts';
import { foreignLettersIn } from '../plugin.ts';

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
  const lettersOf = foreignLettersIn(kinds, env);
  for (const name of names) {
    const fault = await (await lettersOf(name))?.faultOfTarget(queue).catch((error: unknown) => {
      if (!(error instanceof Unavailable)) throw error;
      const message = 'The broker of these letters is unavailable, so we cannot check the queue. Try again later.';
      throw new ApiError(503, 'BROKER_UNAVAILABLE', message);
    });
    // Kinds can have different brokers.
    if (fault !== undefined)
      throw refused(`The letters${names.length > 1 ? ` of ${name}` : ''} cannot be sent there, because ${fault}.`);
  }
}

/** Returns the letters with bodies that name the queue. Leaves out those that cannot name one, so that the operation skips them. */
export async function redirectLetters(
  letters: readonly TakenLetter[],
  queue: string,
  operation: Pick<Operation, 'kinds'>,
  { kinds, env, pool }: Context & { pool: Pool },
): Promise<TakenLetter[]> {
  const lettersOf = foreignLettersIn(kinds, env);
  const redirected: TakenLetter[] = [];
  for (const letter of letters) {
    if (!kinds.get(letter.kind) && operation.kinds.includes(letter.kind))
      throw new Error(`this config has no kind ${letter.kind}, so another web process has to redrive its letters`);
    const foreign = await lettersOf(letter.kind);
    if (!foreign || diedReading(letter)) continue;
    const before = (await withLargeBody(pool, letter)).body();
    const body = before && foreign.redirect(parsedOfKept(letter.messageId, before), queue, letter.cycle + 1);
    if (body)
      redirected.push({ ...letter, body: () => body, asciiBody: undefined, largeBytes: undefined, content: undefined });
  }
  return redirected;
}

// Lets an operator correct another program's dead letter, or send it to another queue.
import type { EditRequest } from '../../../db/destination/dead-letters/commands.ts';
import { readMessages } from '../../../db/destination/messages/messages.ts';
import { draftOf } from '../../../desk/edit/edit.ts';
import { startLetterEdit } from '../../../desk/edit/start.ts';
import { maskOrOutline } from '../../../desk/fields/mask.ts';
import { readLetter } from '../../../desk/store/letters.ts';
import { isBodyError } from '../../../messages/body.ts';
import { Unavailable } from '../../../messages/failure.ts';
import { ApiError, errorAnswers, invalidRequest } from '../../http/errors.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { onDestination } from '../requests.ts';
import { MessageParams } from '../schemas.ts';
import type { Services } from '../services.ts';
import { checkersIn } from './checkers.ts';
import { type LetterChanges, LetterDraft } from './editor.ts';

const schema = {
  tags: ['desk'],
  summary: "Show what can be edited in another program's dead letter",
  params: MessageParams,
  response: { 200: LetterDraft, ...errorAnswers({ 404: 'There is no such letter of another program.' }) },
};

/** Registers `GET /v0/dead-letters/{message_id}/draft`. Returns a function that starts an edit, or rejects with an `ApiError`. */
export function registerForeignEdit(
  app: HttpServer,
  { kinds, deskPool: pool, guard, env }: Pick<Services, 'kinds' | 'deskPool' | 'guard' | 'env'>,
) {
  const checkerOf = checkersIn(kinds, env);

  async function open(messageId: string, kindName = '') {
    const [kind, checker, letter] = [kinds.get(kindName), await checkerOf(kindName), await readLetter(pool, messageId)];
    if (!kind || !checker || !letter)
      throw new ApiError(404, 'LETTER_UNKNOWN', 'There is no such letter of another program. Check the ID.');
    const refuse = (error: unknown): never => {
      if (error instanceof Unavailable)
        throw new ApiError(503, 'BROKER_UNAVAILABLE', "The letter's broker is unavailable. Try again later.");
      if (!isBodyError(error)) throw error;
      throw invalidRequest(`The edit is refused: ${maskOrOutline(kind, letter)(error.message)}.`);
    };
    return { kind, checker, letter, refuse };
  }

  app.get('/v0/dead-letters/:message_id/draft', { onRequest: guard.requireRole('operator'), schema }, (request) =>
    onDestination(async () => {
      const messageId = request.params.message_id.toLowerCase();
      const message = (await readMessages(pool, [messageId])).get(messageId);
      const { kind, checker, letter, refuse } = await open(messageId, message?.kind);
      return { ...draftOf(kind, letter), queues: await checker.targetsOf(letter).catch(refuse) };
    }),
  );

  return async (kindName: string, changes: LetterChanges, { messageId, ...request }: EditRequest) => {
    const { kind, checker, letter, refuse } = await open(messageId, kindName);
    return startLetterEdit(pool, kind, await checker.edit(letter, changes).catch(refuse), request);
  };
}

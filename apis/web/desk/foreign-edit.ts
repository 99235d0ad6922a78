// Lets an operator correct another program's dead letter, or send it to another queue.
import type { EditRequest } from '../../../db/destination/dead-letters/commands.ts';
import { readMessages } from '../../../db/destination/messages/messages.ts';
import { draftOf } from '../../../desk/edit/edit.ts';
import { startLetterEdit } from '../../../desk/edit/start.ts';
import { maskOrOutline } from '../../../desk/fields/mask.ts';
import { NOT_OF_TEAM } from '../../../desk/send/target.ts';
import { readLetter } from '../../../desk/store/letters.ts';
import { isBodyError } from '../../../messages/body.ts';
import { Unavailable } from '../../../messages/failure.ts';
import { ApiError, errorAnswers, invalidRequest } from '../../http/errors.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { FOR_TEAMS } from '../access/guard.ts';
import { onDestination } from '../requests.ts';
import { MessageParams } from '../schemas.ts';
import type { Services } from '../services.ts';
import { checkersIn } from './checkers.ts';
import { type LetterChanges, LetterDraft } from './editor.ts';
import { requireOwnLetter } from './own-letter.ts';
import { type Operator, requireOwnTarget, shownTarget } from './redirect.ts';

const schema = {
  tags: ['desk'],
  summary: "Show what can be edited in another program's dead letter",
  params: MessageParams,
  response: { 200: LetterDraft, ...errorAnswers({ 404: 'There is no such letter of another program.' }) },
};

const notFound = () => new ApiError(404, 'LETTER_UNKNOWN', 'There is no such letter of another program. Check the ID.');

/** Registers `GET /v0/dead-letters/{message_id}/draft`. Returns a function that starts an edit, or rejects with an `ApiError`. */
export function registerForeignEdit(
  app: HttpServer,
  { kinds, deskPool: pool, guard, env }: Pick<Services, 'kinds' | 'deskPool' | 'guard' | 'env'>,
) {
  const checkerOf = checkersIn(kinds, env);

  async function open(messageId: string, kindName = '') {
    const [kind, checker, letter] = [kinds.get(kindName), await checkerOf(kindName), await readLetter(pool, messageId)];
    if (!kind || !checker || !letter) throw notFound();
    const refuse = (error: unknown): never => {
      if (error instanceof Unavailable)
        throw new ApiError(503, 'BROKER_UNAVAILABLE', "The letter's broker is unavailable. Try again later.");
      if (!isBodyError(error)) throw error;
      throw invalidRequest(`The edit is refused: ${maskOrOutline(kind, letter)(error.message)}.`);
    };
    return { kind, checker, letter, refuse };
  }

  const options = { onRequest: guard.requireRole('operator'), config: FOR_TEAMS, schema };
  app.get('/v0/dead-letters/:message_id/draft', options, (request) =>
    onDestination(async () => {
      await requireOwnLetter({ pool, guard }, request, notFound, 'operator');
      const { has } = await guard.accessOf(request, 'operator');
      const messageId = request.params.message_id.toLowerCase();
      const message = (await readMessages(pool, [messageId])).get(messageId);
      const { kind, checker, letter, refuse } = await open(messageId, message?.kind);
      const queues = await checker.targetsOf(letter).catch(refuse);
      return { ...draftOf(kind, letter), queues: queues.filter((queue) => has(shownTarget(queue, kind))) };
    }),
  );

  return async (
    kindName: string,
    changes: LetterChanges,
    { messageId, ...request }: EditRequest,
    operator: Operator,
  ) => {
    const { access } = operator;
    const { kind, checker, letter, refuse } = await open(messageId, kindName);
    const targets = changes.queue === undefined ? [] : [shownTarget(changes.queue, kind)];
    for (const target of targets) requireOwnTarget(target, operator);
    const edited = await checker.edit(letter, changes).catch(refuse);
    if (!access.has(shownTarget(edited.returnsTo, kind))) throw invalidRequest(`The edit is refused: ${NOT_OF_TEAM}.`);
    return startLetterEdit(pool, kind, edited, {
      ...request,
      targets,
      allowedTargets: access.member?.patterns ?? null,
    });
  };
}

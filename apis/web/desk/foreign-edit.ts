// Lets an operator correct another program's dead letter, or send it to another queue.
import { readMessages, withLargeBody } from '../../../db/destination/messages/messages.ts';
import { isBodyError, parsedOfKept } from '../../../messages/body.ts';
import { maskOfMessage } from '../../../messages/content.ts';
import { Unavailable } from '../../../messages/failure.ts';
import type { KeptMessage } from '../../../messages/message.ts';
import { ApiError, errorAnswers, invalidRequest } from '../../http/errors.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { foreignLettersIn } from '../plugin.ts';
import { onDestination } from '../requests.ts';
import { MessageParams } from '../schemas.ts';
import type { Services } from '../services.ts';
import { type LetterChanges, LetterDraft, type LetterEditor } from './editor.ts';

const schema = {
  tags: ['desk'],
  summary: "Show what can be edited in another program's dead letter",
  params: MessageParams,
  response: { 200: LetterDraft, ...errorAnswers({ 404: 'There is no such letter of another program.' }) },
};

/** Registers `GET /v0/dead-letters/{message_id}/draft`. Returns a function that builds an edited letter's body, or rejects with an `ApiError`. */
export function registerForeignEdit(
  app: HttpServer,
  { kinds, deskPool: pool, guard, env }: Pick<Services, 'kinds' | 'deskPool' | 'guard' | 'env'>,
) {
  const editorOf = foreignLettersIn(kinds, env);

  async function withEditor<T>(
    letter: KeptMessage | undefined,
    use: (editor: LetterEditor, envelope: unknown) => Promise<T>,
  ): Promise<T> {
    const [body, editor] = [letter?.body(), letter && (await editorOf(letter.kind))];
    if (!letter || !body || !editor)
      throw new ApiError(404, 'LETTER_UNKNOWN', 'There is no such letter of another program. Check the ID.');
    return use(editor, parsedOfKept(letter.messageId, body)).catch((error: unknown) => {
      if (error instanceof Unavailable)
        throw new ApiError(503, 'BROKER_UNAVAILABLE', "The letter's broker is unavailable. Try again later.");
      if (!isBodyError(error)) throw error;
      throw invalidRequest(`The edit is refused: ${(maskOfMessage(letter, kinds) ?? String)(error.message)}.`);
    });
  }

  app.get('/v0/dead-letters/:message_id/draft', { onRequest: guard.requireRole('operator'), schema }, (request) =>
    onDestination(async () => {
      const messageId = request.params.message_id.toLowerCase();
      const letter = (await readMessages(pool, [messageId])).get(messageId);
      return withEditor(letter && (await withLargeBody(pool, letter)), (editor, envelope) => editor.draft(envelope));
    }),
  );

  return (letter: KeptMessage, changes: LetterChanges): Promise<Buffer> =>
    withEditor(letter, (editor, envelope) => editor.apply(letter, envelope, changes));
}

// Edits one dead letter, and redrives it.
import Type from 'typebox';
import { type Edit, type EditRefusal, startEdit } from '../../../db/destination/dead-letters/commands.ts';
import { readMessages, withLargeBody } from '../../../db/destination/messages/messages.ts';
import {
  claimedMessageId,
  DEEPEST_NESTING,
  fieldsOf,
  isBodyError,
  isDeeperThan,
  parsedOfKept,
} from '../../../messages/body.ts';
import { type Hide, maskOf, restoreHidden } from '../../../messages/hide.ts';
import { type AnyKind, isForeign, type Kinds } from '../../../messages/message-kind.ts';
import type { KeptMessage } from '../../../messages/message.ts';
import { SCHEDULE_SOURCE } from '../../../messages/outgoing.ts';
import { type Received, receivedOf } from '../../../messages/received.ts';
import { ApiError, invalidRequest } from '../../http/errors.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { FOR_TEAMS } from '../access/guard.ts';
import { LetterChanges } from '../desk/editor.ts';
import { registerForeignEdit } from '../desk/foreign-edit.ts';
import { requireOwnLetter } from '../desk/own-letter.ts';
import { operatorOf } from '../desk/redirect.ts';
import { bodyOf, onDestination, plainText } from '../requests.ts';
import { MessageParams, strict } from '../schemas.ts';
import type { Services } from '../services.ts';
import { bodyLimit, comment, started } from './command-parts.ts';
import { shownOperation } from './operation-view.ts';
import { placementOfLetter } from './placements.ts';
import { answerRepeats, operationIdOf, RepeatHeaders } from './repeats.ts';

export const EditCommand = strict('EditCommand', {
  body: Type.Optional(
    Type.Object({}, { description: 'The complete message in schema version 1. Its message_id must stay the same.' }),
  ),
  changes: Type.Optional(LetterChanges),
  cycle: Type.Integer({
    minimum: 0,
    description: 'The `cycle` of the dead letter that you edited. If it has changed since, the response is 409.',
  }),
  comment,
});

const editSchema = {
  tags: ['desk'],
  summary: 'Change the body of a dead letter and process it again',
  params: MessageParams,
  headers: RepeatHeaders,
  body: EditCommand,
  response: started,
};

/** `POST /v0/dead-letters/{message_id}/edit`. */
export function registerEdit(
  app: HttpServer,
  services: Pick<Services, 'kinds' | 'deskPool' | 'guard' | 'env' | 'masking'>,
): void {
  const { kinds, deskPool: pool, guard } = services;
  const onRequest = guard.requireRole('operator');
  const editForeign = registerForeignEdit(app, services);
  const editOptions = {
    onRequest,
    preHandler: answerRepeats(services),
    bodyLimit,
    schema: editSchema,
    config: { ...FOR_TEAMS, checksNesting: true, keepsSpellings: true } as const,
  };
  app.post('/v0/dead-letters/:message_id/edit', editOptions, async (request, reply) => {
    const messageId = request.params.message_id.toLowerCase();
    const { body, changes, cycle, comment } = request.body;
    if (!body === !changes) throw invalidRequest('An edit needs either body or changes.');
    await requireOwnLetter({ pool, guard }, request, (id) => refusalOf(id, cycle, { refused: 'unknown' }), 'operator');
    const operation = await onDestination(async () => {
      const letter = (await readMessages(pool, [messageId])).get(messageId);
      if (letter === undefined) return { refused: 'unknown' } as const;
      // The start of the edit finds out whether a waiting letter is retrying.
      const mayBeEdited = letter.state === 'dead' || (letter.state === 'waiting' && letter.isLetter);
      if (!mayBeEdited) return { refused: 'state', state: letter.state, cycle: letter.cycle } as const;
      const takesChanges = isForeign(kinds, letter.kind);
      if (takesChanges && body)
        throw new ApiError(409, 'LETTER_SENT_BACK', 'This message belongs to another program. Send changes instead.');
      if (!takesChanges && changes) throw invalidRequest('Only the letters of other programs take changes. Send body.');
      const asked = {
        id: operationIdOf(request, guard),
        messageId,
        cycle,
        actor: guard.actorOf(request).name,
        comment: plainText('comment', comment),
      };
      if (changes)
        return editForeign(
          letter.kind,
          changes,
          asked,
          operatorOf(guard, request, await guard.accessOf(request, 'operator')),
        );
      const edit = editOf(await withLargeBody(pool, letter), { ...body }, kinds);
      return startEdit(pool, { ...asked, ...edit, group: placementOfLetter(letter, edit.body, kinds).group });
    });
    if ('refused' in operation) throw refusalOf(messageId, cycle, operation);
    return reply.code(202).send(shownOperation(operation, kinds));
  });
}

function refusalOf(messageId: string, cycle: number, refusal: EditRefusal): ApiError {
  const refuse = (code: string, message: string) => new ApiError(409, code, message);
  switch (refusal.refused) {
    case 'unknown':
      return new ApiError(404, 'LETTER_UNKNOWN', `There is no message ${messageId}. Check the ID.`);
    case 'state':
      return refuse('LETTER_STATE', `Only a dead letter can be edited, but this message is ${refusal.state}.`);
    case 'copy': {
      const known = `This is a copy of message ${refusal.of}`;
      return refuse('LETTER_IS_COPY', `${known}. Editing it would store the same data twice. Discard it instead.`);
    }
    case 'stored': {
      const known = `The row of this message is already stored as message ${refusal.as}`;
      return refuse('ORDER_STORED', `${known}. Editing this one would store it twice. Discard it instead.`);
    }
    case 'group':
      return refuse(
        'LETTER_BLOCKS_GROUP',
        'This letter blocks its group, and the edit would move it to another one. Discard it to release the group, then restore and edit it.',
      );
    case 'changed':
      return refuse(
        'LETTER_CHANGED',
        'The letter has just died again, or another edit of it waits to be sent. Reload it, and resume or cancel that edit.',
      );
    case 'cycle': {
      const now = `The letter is now at cycle ${refusal.cycle}, but your edit is based on cycle ${cycle}`;
      return refuse('LETTER_CHANGED', `${now}. Reload it and edit it again.`);
    }
  }
}

/** Validates an edited body and returns it with the fields needed for duplicate detection. Throws an `ApiError` if the edit is not allowed. */
export function editOf(
  letter: Pick<KeptMessage, 'messageId' | 'kind' | 'body' | 'progress'>,
  edited: object,
  kinds: Kinds,
): Pick<Edit, 'body' | 'row' | 'otherId'> {
  const { messageId } = letter;
  const { message_id: id } = fieldsOf(edited);
  const kept = letter.body();
  const original = kept && parsedOfKept(messageId, kept);
  const kind = kinds.get(letter.kind);
  // A run of a schedule stays one, and keeps its time.
  const { origin, scheduled_at } = fieldsOf(original);
  const ofRun = fieldsOf(origin).system === SCHEDULE_SOURCE && { origin, scheduled_at };
  const written = { ...edited, ...ofRun, ...(typeof id === 'string' && { message_id: id.toLowerCase() }) };
  const mask = maskOf(kind?.hide ?? [], original);
  const refuse = (what: string) =>
    new ApiError(400, 'ORDER_INVALID', `A consumer would reject this message: ${mask(what)}.`);
  if (isDeeperThan(written, DEEPEST_NESTING)) throw refuse(`it is nested deeper than ${DEEPEST_NESTING} levels`);
  const given = kind?.hide ? withHiddenValues(kind.hide, written, original) : written;
  if (letter.progress) {
    const message =
      'Some steps of this message are already finished with its current body, so it cannot be edited. Redrive it to continue.';
    throw new ApiError(409, 'STEPS_DONE', message);
  }
  if (kind === undefined) throw refuse(`there is no handler for messages of type "${letter.kind}"`);
  if (claimedMessageId(given) !== messageId) {
    throw refuse(`message_id has to stay ${messageId}. An edit replaces the whole body, so begin with the current one`);
  }
  const claimed = claimedMessageId(original);
  const received = claimed === messageId ? receivedOf(original) : undefined;
  const envelope = { message_id: messageId, origin, data: fieldsOf(given).data };
  const body = received ? receivedBodyOf(kind, envelope, received, refuse) : bodyOf(kind, given, refuse);
  const identity = kind.identify?.(given) ?? {};
  const before = kind.identify?.(original) ?? {};
  const changed = Object.keys(before).find((name) => before[name] !== identity[name]);
  if (changed !== undefined) {
    const was = `${changed} has to stay ${mask(JSON.stringify(before[changed]))}`;
    const message = `An edit must not assign the message to another row: ${was}.`;
    throw new ApiError(400, 'ORDER_OF_ANOTHER_ROW', message);
  }
  return {
    body,
    row: { table: kind.table ?? '', identity: kind.table === undefined || kind.hasNoMessageId ? {} : identity },
    otherId: claimed === messageId ? undefined : claimed,
  };
}

function withHiddenValues(hide: Hide, edited: object, original: unknown): object {
  try {
    return fieldsOf(restoreHidden(hide, edited, original));
  } catch (error) {
    throw isBodyError(error) ? invalidRequest(`${error.message}.`) : error;
  }
}

/**
 * Builds the edited body of a webhook or external queue message. Only its data changes. Its metadata and source are kept, so it counts
 * toward the same balance. The raw payload no longer matches, so it remains only in the history.
 */
function receivedBodyOf(
  kind: AnyKind,
  envelope: { message_id: string; origin: unknown; data: unknown },
  original: Received,
  refuse: (what: string) => ApiError,
): Buffer {
  if (envelope.data === undefined) throw refuse('data is missing');
  const received = { ...original, bytes: undefined, error: undefined };
  // Exempt the metadata from size and character checks, since the operator cannot edit it.
  const reader = {
    read: (parsed: unknown) => kind.read({ ...fieldsOf(parsed), received }),
    check: (message: unknown) => kind.check?.(message),
    ...(kind.group && { group: kind.group.bind(kind) }),
  };
  const edited = bodyOf(reader, envelope, refuse).toString();
  return Buffer.from(`${edited.slice(0, -1)},"received":${JSON.stringify(received)}}`);
}

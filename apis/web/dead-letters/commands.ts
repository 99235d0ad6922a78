import type { FastifyRequest } from 'fastify';
import Type from 'typebox';
import {
  type Command,
  countSelected,
  type Edit,
  type EditRefusal,
  startEdit,
  startOperation,
} from '../../../db/destination/dead-letters/commands.ts';
import { EVERYTHING } from '../../../db/destination/dead-letters/scope.ts';
import { readMessages, withLargeBody } from '../../../db/destination/messages/messages.ts';
import {
  claimedMessageId,
  DEEPEST_NESTING,
  fieldsOf,
  isBodyError,
  isDeeperThan,
  MAX_BODY_BYTES,
  parsedOfKept,
} from '../../../messages/body.ts';
import { type Hide, maskOf, restoreHidden } from '../../../messages/hide.ts';
import { type AnyKind, isForeign, type Kinds } from '../../../messages/message-kind.ts';
import type { KeptMessage } from '../../../messages/message.ts';
import { SCHEDULE_SOURCE } from '../../../messages/outgoing.ts';
import { type Received, receivedOf } from '../../../messages/received.ts';
import { ApiError, errorAnswers, invalidRequest } from '../../http/errors.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { FOR_TEAMS } from '../access/guard.ts';
import type { Services } from '../services.ts';
import { dryRun, DryRunAnswer } from './dry-run.ts';
import { LetterChanges } from '../desk/editor.ts';
import { registerForeignEdit } from '../desk/foreign-edit.ts';
import { requireOwnLetter } from '../desk/own-letter.ts';
import { bodyOf, onDestination, plainText } from '../requests.ts';
import { MessageParams, strict } from '../schemas.ts';
import { Operation, shownOperation } from './operations.ts';
import { placementOfLetter } from './placements.ts';
import { readerOf } from './reader.ts';
import { type Operator, requireTarget } from '../desk/redirect.ts';
import { countUnknownFates, type LeftOut, nothingSelected, readSelection, SelectionAsked } from './selection.ts';

const comment = Type.Optional(Type.String({ maxLength: 1_000, description: 'A reason for the history.' }));
const dry_run = Type.Optional(Type.Boolean({ default: false, description: 'Only report what the request would do.' }));
const share = {
  minimum: 0,
  maximum: 1,
  default: 0,
  description: 'The operation stops if a larger share of a step fails again.',
};
export const RedriveCommand = strict('RedriveCommand', {
  selection: SelectionAsked,
  rate: Type.Optional(
    Type.Integer({
      minimum: 1,
      maximum: 100_000,
      description: 'Maximum number of messages per second. Unlimited by default.',
    }),
  ),
  canary: Type.Optional(
    Type.Object(
      { max_dead_share: Type.Optional(Type.Number(share)) },
      {
        additionalProperties: false,
        description: 'Sends 1 message, waits for its outcome, then sends 10, 100 and so on.',
      },
    ),
  ),
  again: Type.Optional(
    Type.Boolean({
      description:
        'Selects among the letters that were sent back to another program and count as stored, instead of the dead letters. ' +
        'The times of a filter then apply to when they were stored.',
    }),
  ),
  to: Type.Optional(
    Type.String({
      minLength: 1,
      maxLength: 255,
      description:
        'Sends the letters to this queue instead of their own. They must all belong to other programs. ' +
        'The response is 400 if the queue does not exist, is one of ours, or holds dead letters.',
    }),
  ),
  comment,
  dry_run,
});
export const DiscardCommand = strict('DiscardCommand', {
  selection: SelectionAsked,
  reason: Type.String({ minLength: 1, maxLength: 1_000, pattern: '\\S', description: 'Why they are discarded.' }),
  dry_run,
});
export const RestoreCommand = strict('RestoreCommand', { selection: SelectionAsked, comment, dry_run });
const COMMANDS = [
  { act: 'redrive', body: RedriveCommand, summary: 'Redrive dead letters: process them again with all their attempts' },
  { act: 'discard', body: DiscardCommand, summary: 'Discard dead letters, with a reason' },
  { act: 'restore', body: RestoreCommand, summary: 'Restore discarded letters' },
] as const;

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

const started = {
  202: Operation,
  ...errorAnswers({ 404: 'There is no such message.', 409: 'The state of the message does not allow it.' }),
};
const editSchema = {
  tags: ['desk'],
  summary: 'Change the body of a dead letter and process it again',
  params: MessageParams,
  body: EditCommand,
  response: started,
};
const rebuildSchema = {
  tags: ['desk'],
  summary: 'Empty dlq_queue and publish all current dead letters to it',
  response: { 202: Operation, ...errorAnswers({ 409: 'The config has `broker: false`.' }) },
};

/** In bytes. Leaves room for a thousand IDs, or for a body with escaped characters. */
const bodyLimit = 2 * MAX_BODY_BYTES;

/** Registers the routes that start operations: `POST /v0/dead-letters/redrive`, `discard`, `restore`, `rebuild` and `{message_id}/edit`. */
export function registerCommands(
  app: HttpServer,
  services: Pick<Services, 'kinds' | 'deskPool' | 'guard' | 'env'> & { queues?: Partial<Services['queues']> },
): void {
  const { kinds, deskPool: pool, guard, env, queues } = services;
  const onRequest = guard.requireRole('operator');

  /** A user can be an operator in one team, and a viewer in another. */
  async function isOnlyViewerOf(request: FastifyRequest, command: Command): Promise<boolean> {
    if (command.selection.scope === EVERYTHING) return false;
    const { scope } = await guard.accessOf(request);
    return (await countSelected(pool, { ...command, selection: { ...command.selection, scope } })).length > 0;
  }

  const start = (request: FastifyRequest, command: Command, leftOut: LeftOut = {}) =>
    onDestination(async () => {
      const operation = await startOperation(pool, command);
      if (operation) return shownOperation(operation, kinds);
      if (await isOnlyViewerOf(request, command))
        throw guard.refuse(request, 'You are only a viewer of these letters.');
      throw await nothingSelected(pool, command, kinds, leftOut);
    });

  const operatorOf = (request: FastifyRequest, access: Operator['access']): Operator => ({
    access,
    refuse: (message) => guard.refuse(request, message),
  });

  for (const { act, body, summary } of COMMANDS) {
    const schema = { tags: ['desk'], summary, body, response: { 200: DryRunAnswer, ...started } };
    app.post(`/v0/dead-letters/${act}`, { onRequest, config: FOR_TEAMS, bodyLimit, schema }, async (request, reply) => {
      const asked = request.body;
      const options = {
        act,
        actor: guard.actorOf(request).name,
        comment: 'reason' in asked ? plainText('reason', asked.reason) : plainText('comment', asked.comment),
        rate: 'rate' in asked ? (asked.rate ?? null) : null,
        maxDeadShare: 'canary' in asked ? (asked.canary.max_dead_share ?? 0) : null,
        again: 'again' in asked && asked.again,
        to: 'to' in asked ? plainText('to', asked.to) : null,
      };
      const reader = await readerOf({ pool, kinds, guard }, request, reply, 'operator');
      const { access, signal } = reader;
      const { selection, leftOut: unread } = await readSelection(
        asked.selection,
        { ...options, isDryRun: asked.dry_run === true },
        reader,
      );
      const command: Command = { ...options, selection, allowedTargets: access.member?.patterns ?? null };
      const context = { kinds, env, ...operatorOf(request, access) };
      if (asked.dry_run === true)
        return {
          ...(await onDestination(() => dryRun(command, { ...context, pool, logger: request.log }, signal))),
          ...unread,
          ...(await countUnknownFates(pool, command)),
        };
      if (options.to !== null) {
        const selected = await onDestination(() => countSelected(pool, command));
        command.targets = await requireTarget(options.to, selected, context);
      }
      const leftOut = { ...unread, ...(await countUnknownFates(pool, command)) };
      return reply.code(202).send({ ...(await start(request, command, leftOut)), ...leftOut });
    });
  }

  app.post('/v0/dead-letters/rebuild', { onRequest, schema: rebuildSchema }, async (request, reply) => {
    if (queues?.note)
      throw new ApiError(409, 'NO_BROKER', 'There is no queue to rebuild, because the config has broker: false.');
    const all = {
      act: 'rebuild',
      selection: { scope: EVERYTHING, filter: {} },
      comment: null,
      rate: null,
      maxDeadShare: null,
    } as const;
    return reply.code(202).send(await start(request, { ...all, actor: guard.actorOf(request).name }));
  });

  const editForeign = registerForeignEdit(app, services);
  const editOptions = {
    onRequest,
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
      if (letter.state !== 'dead') return { refused: 'state', state: letter.state, cycle: letter.cycle } as const;
      const takesChanges = isForeign(kinds, letter.kind);
      if (takesChanges && body)
        throw new ApiError(409, 'LETTER_SENT_BACK', 'This message belongs to another program. Send changes instead.');
      if (!takesChanges && changes) throw invalidRequest('Only the letters of other programs take changes. Send body.');
      const asked = { messageId, cycle, actor: guard.actorOf(request).name, comment: plainText('comment', comment) };
      if (changes)
        return editForeign(letter.kind, changes, asked, operatorOf(request, await guard.accessOf(request, 'operator')));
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

import Type from 'typebox';
import { readBehind, readBlockedGroups } from '../../../db/destination/scheduler/blocked.ts';
import { readHeldGroups } from '../../../db/destination/scheduler/held.ts';
import { releaseGroup } from '../../../db/destination/scheduler/later.ts';
import { ApiError, errorAnswers } from '../../http/errors.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { onDestination, pageOf, readCursor, writeCursor } from '../requests.ts';
import { MessageParams, named, Next, nullable, PageQuery, shown, Time } from '../schemas.ts';
import type { Services } from '../services.ts';
import { GroupKey, keysFor, LISTED_FIELDS, readTimeCursor, shownListed } from './listed.ts';

const tags = ['desk'];

export const BlockedGroupPage = named('BlockedGroupPage', {
  groups: Type.Array(
    named('BlockedGroup', {
      lane: Type.String(),
      group: GroupKey,
      since: Time('When its dead letter last died'),
      dead_letter: Type.Object({
        message_id: Type.String(),
        kind: Type.String(),
        title: nullable(Type.String(), 'Null if the body has none.'),
        error_message: Type.String(),
      }),
      waiting: Type.Integer({ description: 'Number of messages behind the dead letter.' }),
    }),
    { description: 'Oldest first.' },
  ),
  next: Next,
});
const blockedSchema = {
  tags,
  summary: 'List the ordered groups that a dead letter blocks, oldest first',
  description: 'A redrive of the dead letter runs it before the rest of its group. A discard releases the group.',
  querystring: PageQuery,
  response: { 200: BlockedGroupPage },
};

export const BlockedMessagePage = named('BlockedMessagePage', {
  messages: Type.Array(named('BlockedMessage', LISTED_FIELDS), {
    description: 'The one that will run first comes first.',
  }),
  next: Next,
});
const behindSchema = {
  tags,
  summary: 'List the messages that wait behind a dead letter',
  description: 'The list is empty if the message blocks no group.',
  params: MessageParams,
  querystring: PageQuery,
  response: { 200: BlockedMessagePage },
};

export const HeldGroupPage = named('HeldGroupPage', {
  groups: Type.Array(
    named('HeldGroup', {
      lane: Type.String(),
      group: GroupKey,
      message_id: Type.String({ description: 'One of its messages. Use it to release the group.' }),
      service: nullable(Type.String(), 'The service that is unavailable. Null if the handler has thrown RetryLater.'),
      since: Time('When the group was first held'),
      until: Time('When its next message may start'),
      waiting: Type.Integer({
        description: 'Number of its messages in the scheduler, including one that probes the service.',
      }),
    }),
    { description: 'Oldest first.' },
  ),
  next: Next,
});
const heldSchema = {
  tags,
  summary: 'List the groups that a handler has held, oldest first',
  description: 'They continue automatically. Groups without a message in the scheduler are left out.',
  querystring: PageQuery,
  response: { 200: HeldGroupPage },
};

export const ReleasedGroup = named('ReleasedGroup', { message_id: Type.String(), result: Type.Literal('released') });
const releaseSchema = {
  tags,
  summary: 'Release the held group of a message',
  description: 'The hold ends, and the retries of the group become due. A handler can hold the group again.',
  params: MessageParams,
  response: { 200: ReleasedGroup, ...errorAnswers({ 409: 'The message does not belong to a held group.' }) },
};

/** `GET /v0/blocked-groups`, `/v0/blocked-groups/{message_id}/messages` and `/v0/held-groups`; `POST /v0/held-groups/{message_id}/release`. */
export function registerGroups(app: HttpServer, services: Pick<Services, 'pool' | 'kinds' | 'lanes' | 'guard'>): void {
  const { pool, kinds, guard } = services;
  const onRequest = guard.reading;

  app.get('/v0/blocked-groups', { onRequest, schema: blockedSchema }, async (request) => {
    const { limit } = request.query;
    const after = readTimeCursor(request.query.after);
    const keyOf = await keysFor(request, services);
    const rows = await onDestination(() => readBlockedGroups(pool, limit + 1, after));
    const { page, next } = pageOf(rows, limit, (last) => writeCursor(last.died, last.messageId));
    const groups = page.map(({ lane, group, since, waiting, ...letter }) => ({
      ...shown({ lane, since, waiting }),
      group: keyOf({ lane, group }),
      dead_letter: shown(letter),
    }));
    return { groups, next };
  });

  app.get('/v0/blocked-groups/:message_id/messages', { onRequest, schema: behindSchema }, async ({ params, query }) => {
    const { limit } = query;
    const after = readCursor(query.after, ['number'], (place) => place);
    const rows = await onDestination(() => readBehind(pool, params.message_id, { limit: limit + 1, after }));
    const { page, next } = pageOf(rows, limit, ({ place }) => place);
    return { messages: page.map((message) => shownListed(message, kinds)), next };
  });

  app.get('/v0/held-groups', { onRequest, schema: heldSchema }, async (request) => {
    const { limit } = request.query;
    const after = readCursor(request.query.after, ['number', 'bigint'], (held, place) => ({ held, place }));
    const keyOf = await keysFor(request, services);
    const rows = await onDestination(() => readHeldGroups(pool, limit + 1, after));
    const { page, next } = pageOf(rows, limit, (last) => writeCursor(last.held, last.place));
    return { groups: page.map((one) => ({ ...shown(one), group: keyOf(one) })), next };
  });

  const releasing = { onRequest: guard.requireRole('operator'), schema: releaseSchema };
  app.post('/v0/held-groups/:message_id/release', releasing, async (request) => {
    const id = request.params.message_id.toLowerCase();
    if (!(await onDestination(() => releaseGroup(pool, id, guard.actorOf(request).name))))
      throw new ApiError(
        409,
        'GROUP_NOT_HELD',
        `Message ${id} does not belong to a held group. The hold may have ended, so list the held groups again.`,
      );
    return { message_id: id, result: 'released' as const };
  });
}

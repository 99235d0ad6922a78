import Type, { type Static } from 'typebox';
import { askedFilter } from '../../../db/destination/dead-letters/dead-letters.ts';
import {
  changeOperation,
  readActed,
  readOperation,
  readOperations,
  readWorstError,
  type Operation as KnownOperation,
  type StateChange,
} from '../../../db/destination/dead-letters/operations.ts';
import type { Kinds } from '../../../messages/message-kind.ts';
import { retentionHint } from '../../../messages/retention.ts';
import { ApiError, errorAnswers } from '../../http/errors.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { currentName, KindAsked, namesAsked } from '../by-kind.ts';
import type { Services } from '../services.ts';
import { LetterFilter } from './filter.ts';
import { Death } from './letter.ts';
import { RELEASED, titled } from '../released/fields.ts';
import { onDestination, pageOf, readCursor, writeCursor } from '../requests.ts';
import { After, Limit, named, Next, nullable, shown, strict, Time, Uuid } from '../schemas.ts';

const tags = ['desk'];
const params = Type.Object({ id: Uuid('ID of the operation.') });
const UNKNOWN = { 404: 'There is no such operation.' };

export const Operation = named('Operation', {
  id: Type.String({ description: 'UUID.' }),
  kind: Type.Enum(['redrive', 'discard', 'restore', 'edit', 'rebuild']),
  state: Type.Enum(['running', 'paused', 'stopped', 'cancelled', 'done'], {
    description:
      'stopped: by its canary; it can be resumed. done: all messages are sent or marked; some outcomes may be pending.',
  }),
  waits_for: nullable(
    Type.String(),
    "Why the operation waits: the broker's error, or a hazard of another program's queue.",
  ),
  waits_for_queue: Type.Optional(Type.String({ description: 'The queue, if `waits_for` is such a hazard.' })),
  stopped_by: nullable(
    Type.Object({
      sent: Type.Integer({ description: 'Messages in the last step.' }),
      dead_again: Type.Integer({ description: 'How many of them failed again.' }),
      error: nullable(Type.String(), 'The most frequent error.'),
    }),
    'Why the canary stopped it.',
  ),
  actor: Type.String(),
  comment: nullable(Type.String(), 'The comment, or the reason for a discard.'),
  kinds: Type.Array(Type.String(), {
    description: 'The kinds of its messages, sorted by name. Empty if a release before 1.3.0 started it.',
  }),
  sends_back: Type.Optional(
    Type.Boolean({ description: 'True if all its messages belong to other programs. Otherwise missing.' }),
  ),
  filter: nullable(LetterFilter, 'Null if messages were selected by ID.'),
  rate: nullable(Type.Integer(), 'Maximum number of messages per second. Null if unlimited.'),
  canary: nullable(
    Type.Object({
      max_dead_share: Type.Number(),
      step: Type.Integer({ description: 'Size of the current step: 1, 10, 100 and so on.' }),
    }),
    'Null if the operation has no canary.',
  ),
  started_at: Time('When the operation was started'),
  ...RELEASED.operation,
  finished_at: nullable(Time('When everything was sent, or the operation was cancelled'), 'Null until then.'),
  messages: Type.Object(
    {
      total: Type.Integer({ description: 'Messages that were selected at the start.' }),
      waiting: Type.Integer({ description: 'Messages that are not sent yet.' }),
      sent: Type.Integer({ description: 'Messages that are sent or marked, including finished ones.' }),
      stored: Type.Integer({ description: 'Sent messages that are stored now.' }),
      dead_again: Type.Integer({ description: 'Sent messages that failed again.' }),
      skipped: Type.Integer({ description: 'Messages that were skipped, because they had changed since the start.' }),
    },
    { description: 'A cancelled operation does not touch its waiting messages.' },
  ),
});
const operationSchema = {
  tags,
  summary: 'Show the progress of an operation',
  params,
  response: { 200: Operation, ...errorAnswers(UNKNOWN) },
};

export const OperationPage = named('OperationPage', {
  operations: Type.Array(Operation, { description: 'Newest first.' }),
  next: Next,
});
export const OperationQuery = Type.Object(
  { kind: KindAsked, after: After, limit: Limit },
  { additionalProperties: false },
);

const operationsSchema = {
  tags,
  summary: 'List the operations of the desk, newest first',
  querystring: OperationQuery,
  response: { 200: OperationPage },
};

const OperationMessageState = Type.Enum(['sent', 'marked', 'stored', 'dead_again'], {
  description: 'sent: the outcome is not known yet. marked: discarded or restored. dead_again: it failed again.',
});
export const OperationMessageQuery = strict('OperationMessageQuery', {
  state: Type.Optional(OperationMessageState),
  after: After,
  limit: Limit,
});
const OperationMessage = named('OperationMessage', {
  message_id: Type.String(),
  state: OperationMessageState,
  ...Death,
  cycle: Type.Integer({
    description: 'The cycle before the operation. `attempt` to `error_message` also describe that failure.',
  }),
  acted_at: Time('When the message was redriven or marked'),
});
export const OperationMessagePage = named('OperationMessagePage', {
  messages: Type.Array(OperationMessage, { description: 'Sorted by message ID.' }),
  next: Next,
});
const messagesSchema = {
  tags,
  summary: 'List the messages of an operation with their outcomes',
  params,
  querystring: OperationMessageQuery,
  response: { 200: OperationMessagePage, ...errorAnswers(UNKNOWN) },
};

const CHANGES: Record<StateChange, string> = {
  pause: 'Pause an operation after the current step',
  resume: 'Resume an operation that was paused, or stopped by its canary',
  cancel: 'Cancel an operation; messages that were not sent do not change',
};

/** `GET /v0/operations`, `/{id}` and `/{id}/messages`; `POST /v0/operations/{id}/pause`, `resume` and `cancel`. */
export function registerOperations(
  app: HttpServer,
  { pool, guard, kinds }: Pick<Services, 'pool' | 'guard' | 'kinds'>,
): void {
  const withError = async (operation: KnownOperation) => {
    const worstError = operation.state === 'stopped' ? await readWorstError(pool, operation.id) : undefined;
    return shownOperation(operation, kinds, worstError);
  };
  const onRequest = guard.reading;

  app.get('/v0/operations', { onRequest, schema: operationsSchema }, async ({ query: { kind, limit, after } }) => {
    const place = readCursor(after, ['time', 'id'], (at, id) => ({ at, id }));
    return onDestination(async () => {
      const rows = await readOperations(pool, limit + 1, place, namesAsked(kind, kinds));
      const { page, next } = pageOf(rows, limit, (last) => writeCursor(last.place, last.id));
      return { operations: await Promise.all(page.map(withError)), next };
    });
  });

  app.get('/v0/operations/:id', { onRequest, schema: operationSchema }, async ({ params: { id } }) =>
    onDestination(async () => {
      const operation = await readOperation(pool, id);
      if (operation === undefined) throw unknown(id, kinds);
      return withError(operation);
    }),
  );

  app.get('/v0/operations/:id/messages', { onRequest, schema: messagesSchema }, async ({ params: { id }, query }) => {
    const { state, after, limit } = query;
    const place = readCursor(after, ['id'], (messageId) => messageId);
    const rows = await onDestination(async () => {
      const found = await readActed(pool, id, { state, after: place, limit: limit + 1 });
      if (found.length === 0 && (await readOperation(pool, id)) === undefined) throw unknown(id, kinds);
      return found;
    });
    const { page, next } = pageOf(rows, limit, ({ messageId }) => messageId);
    return { messages: page.map((row) => ({ ...shown(row), acted_at: row.at.toISOString() })), next };
  });

  for (const change of ['pause', 'resume', 'cancel'] as const) {
    const response = {
      200: Operation,
      ...errorAnswers({ ...UNKNOWN, 409: 'The state of the operation does not allow it.' }),
    };
    const schema = { tags, summary: CHANGES[change], params, response };
    const mayChange = guard.requireRole('operator');
    app.post(`/v0/operations/:id/${change}`, { onRequest: mayChange, schema }, async (request) => {
      const { id } = request.params;
      const result = await onDestination(() => changeOperation(pool, id, change, guard.actorOf(request).name));
      if (result === undefined) throw unknown(id, kinds);
      const { operation, changed } = result;
      if (changed) return onDestination(() => withError(operation));
      const message = `The operation is ${operation.state}, so you cannot ${change} it.`;
      throw new ApiError(409, 'OPERATION_STATE', message);
    });
  }
}

const unknown = (id: string, kinds: Kinds) =>
  new ApiError(
    404,
    'OPERATION_UNKNOWN',
    `There is no operation ${id}. GET /v0/operations lists all of them.${retentionHint(kinds)}`,
  );

/** `worstError` is the most common error among the messages that failed again. */
export function shownOperation(operation: KnownOperation, kinds: Kinds, worstError?: string): Static<typeof Operation> {
  const { waitsForQueue, ...rest } = operation;
  const { state, filter, total, taken, deadAgain, canaryTaken, canaryDead, maxDeadShare } = operation;
  const isForeign = operation.kinds.length > 0 && operation.kinds.every((name) => kinds.get(name)?.sendsBack);
  const waiting = state === 'done' ? 0 : Math.max(0, total - taken);
  return {
    ...shown({ ...rest, messageIds: null, body: null }),
    ...(operation.waitsFor !== null && waitsForQueue && { waits_for_queue: waitsForQueue }),
    kind: operation.act,
    kinds: [...new Set(operation.kinds.map((name) => currentName(name, kinds)))].sort(),
    ...(isForeign && { sends_back: true }),
    filter: filter && { ...askedFilter(filter), ...(filter.product !== undefined && titled(filter.product)) },
    started_at: operation.orderedAt.toISOString(),
    stopped_by:
      state === 'stopped'
        ? { sent: taken - canaryTaken, dead_again: deadAgain - canaryDead, error: worstError ?? null }
        : null,
    canary: maxDeadShare === null ? null : { max_dead_share: maxDeadShare, step: operation.canaryStep ?? 1 },
    messages: {
      total: Math.max(total, taken),
      waiting,
      sent: taken,
      stored: operation.stored,
      dead_again: deadAgain,
      skipped: Math.max(0, total - taken - waiting),
    },
  };
}

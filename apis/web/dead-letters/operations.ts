import type { FastifyRequest } from 'fastify';
import Type from 'typebox';
import { FATES } from '../../../db/destination/dead-letters/fates.ts';
import {
  changeOperation,
  readActed,
  readOperation,
  readOperations,
  scopeOf,
  type Operation as KnownOperation,
  type StateChange,
} from '../../../db/destination/dead-letters/operations.ts';
import type { Kinds } from '../../../messages/message-kind.ts';
import { retentionHint } from '../../../messages/retention.ts';
import type { TeamRole } from '../../../messages/teams.ts';
import { ApiError, errorAnswers } from '../../http/errors.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { FOR_TEAMS } from '../access/guard.ts';
import { KindAsked, namesAsked } from '../by-kind.ts';
import type { Services } from '../services.ts';
import { chosenAccess, queueFields } from '../desk/queue-choice.ts';
import { Death } from './letter.ts';
import { describeOperation, describeOperations, Operation } from './operation-view.ts';
import { onDestination, pageOf, readCursor, writeCursor } from '../requests.ts';
import { After, Limit, named, Next, shown, strict, Time, Uuid } from '../schemas.ts';

const tags = ['desk'];
const params = Type.Object({ id: Uuid('ID of the operation.') });
const UNKNOWN = { 404: 'There is no such operation.' };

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
  {
    kind: KindAsked,
    ...queueFields,
    unfinished: Type.Optional(Type.Boolean({ description: 'Only those that are running, paused or stopped.' })),
    after: After,
    limit: Limit,
  },
  { additionalProperties: false },
);

const operationsSchema = {
  tags,
  summary: 'List the operations of the desk, newest first',
  description: 'A member of teams only gets those whose letters and queues are all theirs.',
  querystring: OperationQuery,
  response: { 200: OperationPage },
};

const OperationMessageState = Type.Enum(['sent', 'marked', 'stored', 'dead_again', ...FATES, 'erased'], {
  description:
    "sent: the outcome is not known yet. marked: discarded or restored. stored: it succeeded, or another program's letter was not seen again. " +
    'dead_again: it failed again. not_sent: we could not send it. unknown: we sent it, and could have missed its next death. erased: it was erased before it was stored.',
});
export const OperationMessageQuery = strict('OperationMessageQuery', {
  state: Type.Optional(OperationMessageState),
  after: After,
  limit: Limit,
});
const OperationMessage = named('OperationMessage', {
  message_id: Type.String(),
  state: OperationMessageState,
  why: Type.Optional(Type.String({ description: 'Why it was not sent, or why its fate is unknown.' })),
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
  services: Pick<Services, 'pool' | 'guard' | 'kinds' | 'masking'>,
): void {
  const { pool, guard, kinds } = services;
  const describe = (operation: KnownOperation) => describeOperation(services, operation);

  /** Rejects with an `ApiError` unless the operation exists, and the caller has this role on all its queues. */
  async function find(request: FastifyRequest<{ Params: { id: string } }>, role?: TeamRole): Promise<KnownOperation> {
    const { id } = request.params;
    const operation = await onDestination(() => readOperation(pool, id));
    const hasRole = async (wanted?: TeamRole) => {
      const { member, has } = await guard.accessOf(request, wanted);
      return operation && (!member || scopeOf(operation)?.every(has));
    };
    if (!operation || !(await hasRole())) throw unknown(id, kinds);
    if (role && !(await hasRole(role))) throw guard.refuse(request, 'You are only a viewer of this operation.');
    return operation;
  }
  const options = { onRequest: guard.reading, config: FOR_TEAMS };

  app.get('/v0/operations', { ...options, schema: operationsSchema }, async (request) => {
    const { kind, unfinished, limit, after, ...asked } = request.query;
    const { scope } = await guard.accessOf(request);
    const { scope: queues } = await chosenAccess(guard, request, asked);
    const place = readCursor(after, ['time', 'id'], (at, id) => ({ at, id }));
    return onDestination(async () => {
      const rows = await readOperations(pool, limit + 1, place, {
        scope,
        queues,
        unfinished,
        kinds: namesAsked(kind, kinds),
      });
      const { page, next } = pageOf(rows, limit, (last) => writeCursor(last.place, last.id));
      return { operations: await describeOperations(services, page), next };
    });
  });

  app.get('/v0/operations/:id', { ...options, schema: operationSchema }, (request) =>
    onDestination(async () => describe(await find(request))),
  );

  app.get('/v0/operations/:id/messages', { ...options, schema: messagesSchema }, async (request) => {
    const { state, after, limit } = request.query;
    const place = readCursor(after, ['id'], (messageId) => messageId);
    const { id } = await find(request);
    const rows = await onDestination(() => readActed(pool, id, { state, after: place, limit: limit + 1 }));
    const { page, next } = pageOf(rows, limit, ({ messageId }) => messageId);
    return {
      messages: page.map(({ why, ...row }) => ({
        ...shown(row),
        ...(why !== null && { why }),
        acted_at: row.at.toISOString(),
      })),
      next,
    };
  });

  for (const change of ['pause', 'resume', 'cancel'] as const) {
    const response = {
      200: Operation,
      ...errorAnswers({ ...UNKNOWN, 409: 'The state of the operation does not allow it.' }),
    };
    const schema = { tags, summary: CHANGES[change], params, response };
    const mayChange = guard.requireRole('operator');
    app.post(`/v0/operations/:id/${change}`, { ...options, onRequest: mayChange, schema }, async (request) => {
      const { id } = await find(request, 'operator');
      const result = await onDestination(() => changeOperation(pool, id, change, guard.actorOf(request).name));
      if (result === undefined) throw unknown(id, kinds);
      const { operation, changed } = result;
      if (changed) return onDestination(() => describe(operation));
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

import type { FastifyRequest } from 'fastify';
import Type, { type Static } from 'typebox';
import { type OwnMessage, readOwnMessage, readOwnMessages, readStoredRows } from '../db/own-messages.ts';
import { AttemptOutcome } from '../../../messages/attempt-record.ts';
import { hasTable } from '../../../messages/message-kind.ts';
import { nextStep } from '../../../messages/saved-steps.ts';
import { ApiError, errorAnswers } from '../../../apis/http/errors.ts';
import type { HttpServer } from '../../../apis/http/http-server.ts';
import type { RouteContext } from '../../../apis/web/plugin.ts';
import { readHistory } from '../../../apis/web/messages/details.ts';
import { onDestination, pageOf, readCursor } from '../../../apis/web/requests.ts';
import { Binary, MessageParams, named, Next, nullable, PageQuery, shown, Time } from '../../../apis/web/schemas.ts';

const MyOrder = named('MyOrder', {
  message_id: Type.String(),
  kind: Type.String({ description: 'Kind of message.' }),
  title: nullable(Type.String(), 'Name of the order, such as its product.'),
  state: Type.Enum(['waiting', 'stored', 'dead', 'discarded'], {
    description:
      'stored: it is finished, and `result` says how. dead: an operator has to look at it. discarded: abandoned.',
  }),
  ordered_at: Time('When it was ordered'),
  changed_at: Time('When it last changed'),
  steps: Type.Array(Type.String(), { description: 'All steps of such an order. Empty if there is only one.' }),
  step: nullable(Type.String(), 'The next step, or the one that failed. Null if the order is finished.'),
  cancel_requested: Type.Boolean({
    description: 'True if you have asked to cancel it. `result` says whether that was in time.',
  }),
  result: nullable(Type.Record(Type.String(), Type.Unknown()), 'The stored row, without its ID.'),
});
export type MyOrder = Static<typeof MyOrder>;

const MyOrderPage = named('MyOrderPage', {
  as_of: Time('When the orders were read'),
  orders: Type.Array(MyOrder, { description: 'Newest first.' }),
  next: Next,
});
export type MyOrderPage = Static<typeof MyOrderPage>;

const Attempt = Type.Object({
  step: nullable(Type.String(), 'Null for an order without steps.'),
  outcome: AttemptOutcome,
  at: Time('When the attempt ended'),
});
const MyOrderDetails = named('MyOrderDetails', {
  ...MyOrder.properties,
  attempts: nullable(
    Type.Array(Attempt),
    'The attempts that are still in the log, oldest first. Null while the log is unavailable.',
  ),
});
export type MyOrderDetails = Static<typeof MyOrderDetails>;

const tags = ['customers'];
const UNKNOWN = { 404: 'You have no such order.' };

/** `/v0/my-orders`: lets customers view and cancel their orders. */
export function registerMyOrders(app: HttpServer, context: RouteContext): void {
  const { kinds, pool, guard, attemptLog, logger, query } = context;
  const onRequest = guard.requireRole('customer');

  /** Loads the order identified by the URL. Rejects with an `ApiError` (404) if it does not belong to this customer. */
  async function ownOrder(request: FastifyRequest<{ Params: { message_id: string } }>): Promise<OwnMessage> {
    const messageId = request.params.message_id.toLowerCase();
    const own = await onDestination(() => readOwnMessage(pool, guard.actorOf(request).name, messageId));
    if (own === undefined) throw new ApiError(404, 'ORDER_UNKNOWN', `You have no order ${messageId}.`);
    return own;
  }

  const listSchema = {
    tags,
    summary: 'List your orders, newest first',
    querystring: PageQuery,
    response: { 200: MyOrderPage },
  };
  app.get('/v0/my-orders', { onRequest, schema: listSchema }, async (request) => {
    const { limit } = request.query;
    const after = readCursor(request.query.after, ['id'], (id) => id);
    return onDestination(async () => {
      const found = await readOwnMessages(pool, guard.actorOf(request).name, limit + 1, after);
      const { page, next } = pageOf(found, limit, ({ messageId }) => messageId);
      return { as_of: new Date().toISOString(), orders: await withResults(context, page), next };
    });
  });

  const detailsSchema = {
    tags,
    summary: 'Show one of your orders, with its attempts',
    params: MessageParams,
    response: { 200: MyOrderDetails, ...errorAnswers(UNKNOWN) },
  };
  app.get('/v0/my-orders/:message_id', { onRequest, schema: detailsSchema }, async (request) => {
    const own = await ownOrder(request);
    const [[order], records] = await Promise.all([
      onDestination(() => withResults(context, [own])),
      readHistory(attemptLog, own.messageId, logger),
    ]);
    const attempts = records?.map(({ step = null, outcome, processed_at: at }) => ({ step, outcome, at })) ?? null;
    return { ...(order as MyOrder), attempts };
  });

  const documentSchema = {
    tags,
    summary: 'Download the document of an order, such as its invoice, as PDF',
    params: MessageParams,
    response: {
      200: { description: 'The document.', content: { 'application/pdf': { schema: Binary } } },
      ...errorAnswers({ 404: 'You have no such order, or it has no document.' }),
    },
  };
  app.get('/v0/my-orders/:message_id/document', { onRequest, schema: documentSchema }, async (request, reply) => {
    const own = await ownOrder(request);
    const http = kinds.get(own.kind)?.http;
    const found = await query((run) => http?.document?.(own.messageId, run));
    if (!found)
      throw new ApiError(
        404,
        'NO_DOCUMENT',
        'This order has no document yet. An invoice exists once the order is paid.',
      );
    const { name, pdf } = Buffer.isBuffer(found) ? { name: own.messageId, pdf: found } : found;
    const ascii = name.replace(/[^\w .-]/g, '_');
    const disposition = `inline; filename="${ascii}.pdf"; filename*=UTF-8''${encodeURIComponent(name)}.pdf`;
    void reply.header('content-disposition', disposition);
    return reply.type('application/pdf').send(pdf);
  });

  const cancelSchema = {
    tags,
    summary: 'Cancel one of your orders',
    description:
      'The order ends as cancelled, unless a step that cannot be undone finishes first. `GET` shows the result.',
    params: MessageParams,
    response: {
      202: Type.Object({ message: Type.String({ description: 'A sentence to show to the user.' }) }),
      ...errorAnswers({ ...UNKNOWN, 409: 'The order can no longer be cancelled.' }),
    },
  };
  app.post('/v0/my-orders/:message_id/cancel', { onRequest, schema: cancelSchema }, async (request, reply) => {
    const own = await ownOrder(request);
    const cancel = kinds.get(own.kind)?.http?.cancel;
    const isDead = own.state === 'dead';
    const isOpen = own.state === 'waiting' || isDead;
    if (!isOpen || !(await query((run) => cancel?.(own.messageId, run))))
      throw new ApiError(409, 'TOO_LATE', 'This order is finished or paid, so it can no longer be cancelled.');
    void reply.code(202);
    const when = isDead ? ' as soon as an operator has solved its problem' : '';
    return { message: `The order will be cancelled${when}, unless it has already been paid.` };
  });
}

async function withResults({ pool, kinds, query }: RouteContext, messages: readonly OwnMessage[]): Promise<MyOrder[]> {
  const cancelled = new Set<string>();
  const results = new Map<string, Record<string, unknown>>();
  for (const kind of kinds.values()) {
    const own = messages.filter((message) => kinds.get(message.kind) === kind);
    if (own.length === 0) continue;
    const ids = own.map(({ messageId }) => messageId);
    for (const id of (await query((run) => kind.http?.cancelled?.(ids, run))) ?? []) cancelled.add(id);
    if (!hasTable(kind) || kind.hasNoMessageId) continue;
    const stored = own.filter(({ state }) => state === 'stored').map(({ messageId }) => messageId);
    for (const [id, row] of await readStoredRows(pool, kind, stored)) results.set(id, row);
  }
  return messages.map(({ cameAt, progress, ...message }) => {
    const steps = kinds.get(message.kind)?.steps ?? [];
    return {
      ...shown(message),
      ordered_at: cameAt.toISOString(),
      steps: [...steps],
      step: message.state === 'stored' ? null : (nextStep(kinds.get(message.kind), progress?.results) ?? null),
      cancel_requested: cancelled.has(message.messageId),
      result: results.get(message.messageId) ?? null,
    };
  });
}

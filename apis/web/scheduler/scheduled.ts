import type { FastifyRequest } from 'fastify';
import Type from 'typebox';
import { readRunningJobs } from '../../../db/destination/scheduler/jobs.ts';
import { cancelOrAbort, runNowForOperator } from '../../../db/destination/scheduler/later.ts';
import { retryNow } from '../../../db/destination/scheduler/retries.ts';
import { readScheduled } from '../../../db/destination/scheduler/scheduled.ts';
import { retentionHint } from '../../../messages/retention.ts';
import { maxAttemptsOf } from '../../../messages/retries.ts';
import { ApiError, errorAnswers } from '../../http/errors.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { namesAsked } from '../by-kind.ts';
import { onDestination, pageOf, writeCursor } from '../requests.ts';
import { After, Limit, MessageParams, named, Next, nullable, strict, Time } from '../schemas.ts';
import { FOR_TEAMS } from '../access/guard.ts';
import { requireOwnLetter } from '../desk/own-letter.ts';
import type { Services } from '../services.ts';
import { GroupKey, keysFor, LISTED_FIELDS, readTimeCursor, shownListed } from './listed.ts';

const tags = ['desk'];

export const ScheduledQuery = strict('ScheduledQuery', {
  kind: Type.Optional(
    Type.String({ minLength: 1, maxLength: 255, description: 'The name of a kind of message. Its aliases match too.' }),
  ),
  after: After,
  limit: Limit,
});
export const ScheduledPage = named('ScheduledPage', {
  messages: Type.Array(
    named('ScheduledMessage', {
      ...LISTED_FIELDS,
      lane: Type.String(),
      group: GroupKey,
      due_at: Time('When it is due'),
    }),
    { description: 'Soonest first.' },
  ),
  next: Next,
  kinds: Type.Array(Type.Object({ kind: Type.String(), count: Type.Integer() }), {
    description: 'The number of scheduled messages of each kind, regardless of the filter. Sorted by name.',
  }),
});
const listSchema = {
  tags,
  summary: 'List the messages that were sent for later and are not due yet, soonest first',
  querystring: ScheduledQuery,
  response: { 200: ScheduledPage },
};

export const RunningPage = named('RunningPage', {
  jobs: Type.Array(
    named('RunningJob', {
      ...LISTED_FIELDS,
      started_at: Time('When its handler started'),
      progress: nullable(Type.Number(), 'From 0 to 1. Null until the handler calls `progress`.'),
      canceled: Type.Boolean({ description: 'True if it was canceled or erased, and its handler has not ended yet.' }),
    }),
  ),
  next: Next,
});
const runningSchema = {
  ...listSchema,
  summary: 'List the running handlers, oldest first',
  response: { 200: RunningPage },
};

export const WaitingChange = named('WaitingChange', {
  message_id: Type.String(),
  result: Type.Enum(['canceled', 'due']),
});
const response = {
  200: WaitingChange,
  ...errorAnswers({
    404: 'There is no such message.',
    409: 'The message is running and its kind has no timeout, or it no longer waits, is in another wait, is a letter that we have sent back, or brings a row of a table.',
  }),
};
const cancelSchema = {
  tags,
  summary: 'Cancel a waiting message, or one that runs under a lease',
  description: 'It becomes discarded with the reason `canceled`, and cannot be restored.',
  params: MessageParams,
  response,
};
const runSchema = {
  ...cancelSchema,
  summary: 'Make a waiting message due now, or end the wait of its step',
  description:
    'It does not overtake the messages of its group, and the limits of its lane still apply. A held group is probed at once. A wait ends as at its deadline.',
  querystring: Type.Object({
    step: Type.Optional(
      Type.String({
        description:
          'The step whose wait to end. If it is empty, no wait ends. It is required for a further wait within a minute of the last such request.',
      }),
    ),
  }),
};

export const RetriedNow = named('RetriedNow', {
  total: Type.Integer({ description: 'The number of retries that were not due yet.' }),
  due_by: Time('When the last of them is due'),
});
const retrySchema = {
  tags,
  summary: 'Make all retrying messages of a kind due',
  description:
    'They keep their sequence and their remaining attempts, and none is postponed. The limits of their lane still apply. Held groups are probed at once.',
  body: strict('RetryNow', {
    kind: Type.String({ minLength: 1, maxLength: 255, description: 'The name of the kind.' }),
    rate: Type.Optional(
      Type.Integer({
        minimum: 1,
        maximum: 100_000,
        description: 'How many become due per second. By default, all at once.',
      }),
    ),
  }),
  response: { 200: RetriedNow, ...errorAnswers({ 404: 'There is no such kind.' }) },
};

type ScheduledServices = Pick<
  Services,
  'pool' | 'kinds' | 'lanes' | 'guard' | 'readSchedulerCounts' | 'record' | 'maxAttempts'
>;

/** `GET /v0/scheduled-messages` and `running-jobs`; `POST /v0/messages/retry`, `/v0/messages/{message_id}/cancel` and `run`. */
export function registerScheduled(app: HttpServer, services: ScheduledServices): void {
  const { pool, kinds, lanes, guard, readSchedulerCounts, record, maxAttempts } = services;

  app.get('/v0/scheduled-messages', { onRequest: guard.reading, schema: listSchema }, async (request) => {
    const { kind, limit } = request.query;
    const asked = { kinds: namesAsked(kind, kinds), limit: limit + 1, after: readTimeCursor(request.query.after) };
    const keyOf = await keysFor(request, services);
    const [rows, { scheduled }] = await onDestination(() =>
      Promise.all([readScheduled(pool, asked), readSchedulerCounts()]),
    );
    const { page, next } = pageOf(rows, limit, (last) => writeCursor(last.due, last.messageId));
    const counts = new Map<string, number>();
    for (const one of scheduled) counts.set(one.kind, (counts.get(one.kind) ?? 0) + one.messages);
    return {
      messages: page.map((one) => ({
        ...shownListed(one, kinds),
        lane: one.lane,
        group: keyOf(one),
        due_at: one.dueAt.toISOString(),
      })),
      next,
      kinds: [...counts].map(([name, count]) => ({ kind: name, count })),
    };
  });

  app.get('/v0/running-jobs', { onRequest: guard.reading, schema: runningSchema }, async (request) => {
    const { kind, limit } = request.query;
    const asked = { kinds: namesAsked(kind, kinds), limit: limit + 1, after: readTimeCursor(request.query.after) };
    const rows = await onDestination(() => readRunningJobs(pool, asked));
    const { page, next } = pageOf(rows, limit, (last) => writeCursor(last.at, last.messageId));
    const jobs = page.map((job) => ({
      ...shownListed(job, kinds),
      started_at: job.startedAt.toISOString(),
      progress: job.progress,
      canceled: job.isCanceled,
    }));
    return { jobs, next };
  });

  const context = {
    pool,
    kinds,
    lanes,
    record,
    maxAttemptsOf: (kind: string) => maxAttemptsOf(kinds, kind, maxAttempts),
  };
  const onRequest = guard.requireRole('operator');
  app.post('/v0/messages/:message_id/cancel', { onRequest, config: FOR_TEAMS, schema: cancelSchema }, (request) =>
    answer(request, (id) => cancelOrAbort(id, guard.actorOf(request).name, context)),
  );
  app.post('/v0/messages/:message_id/run', { onRequest, config: FOR_TEAMS, schema: runSchema }, (request) =>
    answer(request, (id) => runNowForOperator(id, guard.actorOf(request).name, context, request.query.step)),
  );
  app.post('/v0/messages/retry', { onRequest, schema: retrySchema }, async (request) => {
    const { kind: name, rate } = request.body;
    const kind = kinds.get(name);
    if (!kind)
      throw new ApiError(404, 'KIND_UNKNOWN', `There is no kind ${name}. "order-ingestion status" lists the kinds.`);
    const actor = guard.actorOf(request).name;
    const { total, dueBy } = await onDestination(() => retryNow(kind, { actor, rate }, context));
    return { total, due_by: dueBy.toISOString() };
  });

  type Result = Awaited<ReturnType<typeof cancelOrAbort | typeof runNowForOperator>>;
  const notFound = (id: string) =>
    new ApiError(404, 'MESSAGE_UNKNOWN', `There is no message ${id}. Check the ID.${retentionHint(kinds)}`);

  async function answer(
    request: FastifyRequest<{ Params: { message_id: string } }>,
    change: (id: string) => Promise<Result>,
  ) {
    await requireOwnLetter(services, request, notFound, 'operator');
    const id = request.params.message_id.toLowerCase();
    const result = await onDestination(() => change(id));
    if (result === 'unknown') throw notFound(id);
    if (result === 'table_row')
      throw new ApiError(
        409,
        'MESSAGE_OF_TABLE',
        'This message brings a row of a table, and canceling it would also discard all later changes. Change or delete the row at its source.',
      );
    if (result === 'sent')
      throw new ApiError(
        409,
        'LETTER_SENT',
        `Letter ${id} has already been sent back to its queue, so you can no longer cancel it or run it now. If it dies again, you can cancel its next retry or discard it.`,
      );
    if (result === 'too_late')
      throw new ApiError(
        409,
        'MESSAGE_NOT_WAITING',
        `Message ${id} is running, or no longer waits. GET /v0/messages/${id} shows its state.`,
      );
    if (result === 'other_wait')
      throw new ApiError(
        409,
        'MESSAGE_IN_OTHER_STEP',
        `Message ${id} is in another step by now, so no wait was ended. Look at the message, and name the step whose wait to end with --step or ?step=.`,
      );
    return { message_id: id, result };
  }
}

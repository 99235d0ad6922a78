import type { FastifyRequest } from 'fastify';
import Type, { type Static } from 'typebox';
import { countRefused } from '../../../db/destination/dead-letters/corrections.ts';
import { askedFilter } from '../../../db/destination/dead-letters/selection.ts';
import {
  countFates,
  FATES,
  type FateCounts,
  NO_FATES,
  readLastStep,
} from '../../../db/destination/dead-letters/fates.ts';
import {
  changeOperation,
  readActed,
  readOperation,
  readOperations,
  readWorstError,
  scopeOf,
  type Operation as KnownOperation,
  type StateChange,
} from '../../../db/destination/dead-letters/operations.ts';
import { countRepeated, countUnsent } from '../../../desk/store/due-sends.ts';
import { isForeign, type Kinds } from '../../../messages/message-kind.ts';
import { retentionHint } from '../../../messages/retention.ts';
import type { TeamRole } from '../../../messages/teams.ts';
import { ApiError, errorAnswers } from '../../http/errors.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { FOR_TEAMS } from '../access/guard.ts';
import { currentName, KindAsked, namesAsked } from '../by-kind.ts';
import type { Services } from '../services.ts';
import { Hint, LetterFilter, Unread } from './filter.ts';
import { FateName } from '../desk/letter-facts.ts';
import { chosenAccess, queueFields } from '../desk/queue-choice.ts';
import { Death } from './letter.ts';
import { RetryingLeftOut, UnknownFates } from './selection.ts';
import { onDestination, pageOf, readCursor, writeCursor } from '../requests.ts';
import { After, Limit, named, Next, nullable, shown, strict, Time, Uuid } from '../schemas.ts';

const tags = ['desk'];
const params = Type.Object({ id: Uuid('ID of the operation.') });
const UNKNOWN = { 404: 'There is no such operation.' };

const fateFields = {
  not_sent: Type.Optional(
    Type.Integer({ description: 'The part of `dead_again` that we could not send. Missing if 0.' }),
  ),
  unknown: Type.Optional(
    Type.Integer({
      description: 'The part of `dead_again` that we sent, and whose next death we could have missed. Missing if 0.',
    }),
  ),
};
const Reasons = Type.Optional(
  Type.Array(Type.Object({ fate: FateName, why: Type.String(), count: Type.Integer() }), {
    description:
      'The three most frequent reasons for `not_sent`, and for `unknown`, largest first. Missing if there are none.',
  }),
);
const DEAD_AGAIN = 'Those that are not in `not_sent` or `unknown` have died again.';

export const Operation = named('Operation', {
  id: Type.String({ description: 'UUID.' }),
  kind: Type.Enum(['redrive', 'discard', 'restore', 'edit', 'rebuild']),
  state: Type.Enum(['running', 'paused', 'stopped', 'cancelled', 'done'], {
    description:
      'stopped: by its canary; it can be resumed. done: all messages are sent or marked; some outcomes may be pending.',
  }),
  waits_for: nullable(
    Type.String(),
    "Why the operation waits: the broker's error, a hazard of another program's queue, or the evidence that its letters lack.",
  ),
  waits_for_queue: Type.Optional(
    Type.String({ description: 'The queue, if `waits_for` is about a queue of another program.' }),
  ),
  stopped_by: nullable(
    Type.Object({
      sent: Type.Integer({ description: 'Messages in the last step.' }),
      dead_again: Type.Integer({ description: `How many of them are dead letters again. ${DEAD_AGAIN}` }),
      ...fateFields,
      error: nullable(Type.String(), 'The most frequent error of those that died again.'),
      reasons: Reasons,
    }),
    'Why the canary stopped it.',
  ),
  actor: Type.String(),
  comment: nullable(Type.String(), 'The comment, or the reason for a discard.'),
  kinds: Type.Array(Type.String(), {
    description: 'The kinds of its messages, sorted by name. Empty if they were not recorded.',
  }),
  queues: Type.Array(Type.String(), {
    description: "The queues in which other programs' letters had died, and the one that was chosen for them.",
  }),
  sends_back: Type.Optional(
    Type.Boolean({ description: 'True if all its messages belong to other programs. Otherwise missing.' }),
  ),
  to: Type.Optional(Type.String({ description: 'The queue that was chosen for its letters. Otherwise missing.' })),
  filter: nullable(
    LetterFilter,
    'Null if messages were selected by ID, or with `again`. The values of `q` and `where` are not recorded, because they may name a person.',
  ),
  changes: Type.Optional(
    Type.Array(Type.String(), {
      description: 'For an edit of many letters, its rules without their values. Empty for an upload.',
    }),
  ),
  /** Only the response that starts the operation has these four. */
  unread: Unread,
  unknown_fates: UnknownFates,
  retrying_left_out: RetryingLeftOut,
  hint: Hint,
  rate: nullable(Type.Integer(), 'Maximum number of messages per second. Null if unlimited.'),
  canary: nullable(
    Type.Object({
      max_dead_share: Type.Number(),
      step: Type.Integer({ description: 'Size of the current step: 1, 10, 100 and so on.' }),
    }),
    'Null if the operation has no canary.',
  ),
  started_at: Time('When the operation was started'),
  finished_at: nullable(Time('When everything was sent, or the operation was cancelled'), 'Null until then.'),
  messages: Type.Object(
    {
      total: Type.Integer({ description: 'Messages that were counted by the preview, or else at the start.' }),
      waiting: Type.Integer({ description: 'Messages that are not sent yet.' }),
      sent: Type.Integer({ description: 'Messages that the operation has redriven or marked, with any outcome.' }),
      stored: Type.Integer({
        description:
          "Sent messages that are stored now. Another program's letter counts as stored if it was not seen again.",
      }),
      dead_again: Type.Integer({ description: `Messages that are dead letters again. ${DEAD_AGAIN}` }),
      ...fateFields,
      not_corrected: Type.Optional(
        Type.Integer({ description: "Letters that stay dead, because an edit's rules did not apply. Missing if 0." }),
      ),
      skipped: Type.Integer({
        description:
          'Messages that were skipped, because they had changed since they were counted, or were with their service for a retry.',
      }),
    },
    { description: 'A cancelled operation does not touch its waiting messages.' },
  ),
  reasons: Reasons,
  repeated: Type.Optional(
    Type.Integer({
      description: 'How many of its letters a crash may have sent to their service twice. Missing if 0.',
    }),
  ),
  refusals: Type.Optional(
    Type.Array(Type.Object({ why: Type.String(), count: Type.Integer() }), {
      description: 'The five most frequent reasons for `not_corrected`, largest first. Missing if there are none.',
    }),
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
  { kind: KindAsked, ...queueFields, after: After, limit: Limit },
  { additionalProperties: false },
);

const operationsSchema = {
  tags,
  summary: 'List the operations of the desk, newest first',
  description: 'A member of teams only gets those whose letters and queues are all theirs.',
  querystring: OperationQuery,
  response: { 200: OperationPage },
};

const OperationMessageState = Type.Enum(['sent', 'marked', 'stored', 'dead_again', ...FATES], {
  description:
    "sent: the outcome is not known yet. marked: discarded or restored. stored: it succeeded, or another program's letter was not seen again. " +
    'dead_again: it failed again. not_sent: we could not send it. unknown: we sent it, and could have missed its next death.',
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
  { pool, guard, kinds }: Pick<Services, 'pool' | 'guard' | 'kinds'>,
): void {
  const readFates = (operations: readonly KnownOperation[]) =>
    countFates(
      pool,
      operations.flatMap(({ id, deadAgain }) => (deadAgain > 0 ? id : [])),
    );

  async function explainStop({ id, state, taken, canaryTaken }: KnownOperation, fates?: FateCounts): Promise<Step> {
    if (state !== 'stopped') return NO_FATES;
    if (fates) return readLastStep(pool, id, taken - canaryTaken);
    return { ...NO_FATES, error: await readWorstError(pool, id) };
  }

  async function withError(operation: KnownOperation, known?: ReadonlyMap<string, FateCounts>) {
    const fates = (known ?? (await readFates([operation]))).get(operation.id);
    const maySend = operation.underWay > 0 && operation.state !== 'done';
    const unsent = maySend ? await countUnsent(pool, operation.id) : 0;
    const repeated = operation.queues.length > 0 ? await countRepeated(pool, operation.id) : 0;
    const refusals = operation.notCorrected > 0 && { refusals: await countRefused(pool, operation.id) };
    return {
      ...shownOperation(operation, kinds, fates, await explainStop(operation, fates), unsent),
      ...refusals,
      ...(repeated > 0 && { repeated }),
    };
  }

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
    const { kind, limit, after, ...asked } = request.query;
    const { scope } = await guard.accessOf(request);
    const { scope: queues } = await chosenAccess(guard, request, asked);
    const place = readCursor(after, ['time', 'id'], (at, id) => ({ at, id }));
    return onDestination(async () => {
      const rows = await readOperations(pool, limit + 1, place, { scope, queues, kinds: namesAsked(kind, kinds) });
      const { page, next } = pageOf(rows, limit, (last) => writeCursor(last.place, last.id));
      const fates = await readFates(page);
      return { operations: await Promise.all(page.map((one) => withError(one, fates))), next };
    });
  });

  app.get('/v0/operations/:id', { ...options, schema: operationSchema }, (request) =>
    onDestination(async () => withError(await find(request))),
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

/** The last step of a canary. `error` is the most common one among the messages that died again. */
type Step = FateCounts & { error?: string | undefined };

/** The fates are counted a moment after `deadAgain`, so they can be ahead of it. */
function partsOf(deadAgain: number, fates: FateCounts) {
  const notSent = Math.min(deadAgain, fates.not_sent);
  const unknown = Math.min(deadAgain - notSent, fates.unknown);
  return { dead_again: deadAgain, ...(notSent > 0 && { not_sent: notSent }), ...(unknown > 0 && { unknown }) };
}
const reasonsOf = ({ reasons }: FateCounts) => reasons.length > 0 && { reasons };

export function shownOperation(
  operation: KnownOperation,
  kinds: Kinds,
  fates = NO_FATES,
  step: Step = NO_FATES,
  unsent = 0,
): Static<typeof Operation> {
  const { waitsForQueue, to, changes, notCorrected: refused, ...rest } = operation;
  // The filter of `again` is not about dead letters, so it would read as if the operation had taken those.
  const filter = operation.again ? null : operation.filter;
  const { state, total, taken, deadAgain, canaryTaken, canaryDead, maxDeadShare } = operation;
  const hasOnlyLetters = operation.kinds.length > 0 && operation.kinds.every((name) => isForeign(kinds, name));
  const untaken = state === 'done' ? 0 : Math.max(0, total - taken - refused);
  // The unsent letters are counted a moment after the operation was read.
  const withSender = Math.min(unsent, operation.underWay);
  return {
    ...shown({ ...rest, body: null, rules: null }),
    ...(changes && { changes }),
    ...(operation.waitsFor !== null && waitsForQueue && { waits_for_queue: waitsForQueue }),
    kind: operation.act,
    kinds: [...new Set(operation.kinds.map((name) => currentName(name, kinds)))].sort(),
    ...(to && { to }),
    ...(hasOnlyLetters && { sends_back: true }),
    filter: filter && askedFilter(filter),
    started_at: operation.orderedAt.toISOString(),
    stopped_by:
      state === 'stopped'
        ? {
            sent: taken - canaryTaken,
            ...partsOf(deadAgain - canaryDead, step),
            error: step.error ?? null,
            ...reasonsOf(step),
          }
        : null,
    canary: maxDeadShare === null ? null : { max_dead_share: maxDeadShare, step: operation.canaryStep ?? 1 },
    messages: {
      total: Math.max(total, taken + refused),
      waiting: untaken + withSender,
      sent: taken - withSender,
      stored: operation.stored,
      ...partsOf(deadAgain, fates),
      ...(refused > 0 && { not_corrected: refused }),
      skipped: Math.max(0, total - taken - refused - untaken),
    },
    ...reasonsOf(fates),
  };
}

import { randomUUID } from 'node:crypto';
import Type, { type Static } from 'typebox';
import { ApiError } from '../../apis/http/errors.ts';
import type { HttpServer } from '../../apis/http/http-server.ts';
import { DiscardCommand, RedriveCommand, RestoreCommand } from '../../apis/web/dead-letters/commands.ts';
import { EditCommand, editOf } from '../../apis/web/dead-letters/edit.ts';
import { NO_FATES } from '../../db/destination/dead-letters/fates.ts';
import { DryRunAnswer } from '../../apis/web/dead-letters/dry-run.ts';
import { Operation, shownOperation } from '../../apis/web/dead-letters/operation-view.ts';
import {
  OperationMessagePage,
  OperationMessageQuery,
  OperationPage,
  OperationQuery,
} from '../../apis/web/dead-letters/operations.ts';
import { isSentAgain, leftOfCanary, TAKES } from '../../db/destination/dead-letters/operations.ts';
import config from '../../ingestion.config.ts';
import { ALIVE, attemptOf, countBy, deathOf, groupsOf, listed } from './fake-letters.ts';
import type { MadeUpLogin } from './fake-login.ts';
import { pageAt } from './fake-page.ts';
import type { MadeUpDesk, MadeUpLetter, MadeUpOperation } from './fake-state.ts';

type Ordered = Pick<MadeUpOperation, 'act' | 'actor'> &
  Partial<Pick<MadeUpOperation, 'comment' | 'filter' | 'rate' | 'maxDeadShare' | 'edited'>>;

/** Creates an operation that has not processed anything yet. */
function startOperation(letters: readonly MadeUpLetter[], ordered: Ordered): MadeUpOperation {
  return {
    ...{
      id: randomUUID(),
      state: 'running',
      waitsFor: null,
      hasIds: false,
      notCorrected: 0,
      body: null,
      queues: [],
      onlyLetters: false,
    },
    ...{ comment: null, filter: null, rate: null, maxDeadShare: null, edited: undefined, ...ordered },
    ...{ canaryStep: ordered.maxDeadShare == null ? null : 1, canaryTaken: 0, canaryDead: 0 },
    ...{ orderedAt: new Date(), finishedAt: null },
    ...{ total: letters.length, taken: 0, stored: 0, underWay: 0, deadAgain: 0, stillDead: 0, erased: 0 },
    kinds: [...new Set(letters.map(({ kind }) => kind))],
    left: [...letters].sort((a, b) => (a.died_at ?? '').localeCompare(b.died_at ?? '')),
    acted: [],
  };
}

/** Settles the messages in flight, then processes more: `atOnce` messages or the next canary batch. */
function advance(operation: MadeUpOperation, desk: MadeUpDesk): void {
  const { act, acted, left } = operation;
  for (const { letter, message } of desk.holdsOutcomes ? [] : acted) {
    if (message.state !== 'sent') continue;
    settle(letter);
    message.state = letter.state === 'stored' ? 'stored' : 'dead_again';
    operation[message.state === 'stored' ? 'stored' : 'deadAgain'] += 1;
    operation.underWay -= 1;
  }
  if (operation.state !== 'running' || !goesOn(operation)) return;
  for (let room = Math.min(desk.atOnce, leftOfCanary(operation)); room > 0 && left.length > 0;) {
    const letter = left.shift();
    // Another operation has processed it.
    if (letter?.state !== TAKES[act]) continue;
    if (act !== 'rebuild') actOn(operation, letter, desk);
    operation.taken += 1;
    room -= 1;
  }
  if (left.length > 0) return;
  if (act === 'rebuild') desk.copies = 0;
  Object.assign(operation, { state: 'done', finishedAt: new Date() });
}

/** Evaluates a finished canary batch: continues with the next one, or stops. */
function goesOn(operation: MadeUpOperation): boolean {
  const { maxDeadShare, taken, canaryTaken, deadAgain, canaryDead, underWay } = operation;
  if (maxDeadShare === null || leftOfCanary(operation) > 0) return true;
  if (underWay > 0) return false;
  if ((deadAgain - canaryDead) / (taken - canaryTaken) > maxDeadShare) {
    operation.state = 'stopped';
    return false;
  }
  nextStep(operation);
  return true;
}

/** The next canary batch is ten times as large. */
function nextStep(operation: MadeUpOperation): void {
  const { canaryStep, taken, deadAgain } = operation;
  Object.assign(operation, { canaryStep: (canaryStep ?? 1) * 10, canaryTaken: taken, canaryDead: deadAgain });
}

const ACTIONS = { redrive: 'redriven', edit: 'edited', discard: 'discarded', restore: 'restored' } as const;

/** Applies an operation to a letter and records it in the letter's history. */
function actOn(operation: MadeUpOperation, letter: MadeUpLetter, desk: MadeUpDesk): void {
  const { id, act, actor, comment, edited } = operation;
  if (act === 'rebuild') return;
  const { message_id, cycle, attempt, reason, error_kind, error_message } = letter;
  const before = {
    ...{ cycle, attempt },
    ...{ reason: reason ?? '', error_kind: error_kind ?? '', error_message: error_message ?? '' },
  };
  const at = new Date().toISOString();
  const bodies = { body_before: edited ? (letter.body?.text ?? null) : null, body_after: edited?.text ?? null };
  letter.history.push({ at, actor, action: ACTIONS[act], operation_id: id, comment, before, ...bodies });
  const state = isSentAgain(act) ? 'sent' : 'marked';
  operation.acted.push({ letter, message: { message_id, state, ...before, acted_at: at } });
  if (act === 'restore') {
    letter.state = 'dead';
    return;
  }
  // The message in dlq_queue is now outdated.
  if (desk.copies !== undefined) desk.copies += 1;
  if (act === 'discard') {
    letter.state = 'discarded';
    return;
  }
  Object.assign(letter, { state: 'waiting', cycle: cycle + 1, attempt: 0, ...ALIVE });
  operation.underWay += 1;
  if (edited) {
    const { text, source, product } = edited;
    const body = { encoding: 'utf8', text, bytes: Buffer.byteLength(text), cut: false };
    Object.assign(letter, { body, source, title: product, ifRedriven: 'stored' });
  }
}

/** Settles a redriven letter: it is stored at the first attempt, or dies again of the same error. */
function settle(letter: MadeUpLetter): void {
  const at = new Date().toISOString();
  const { cycle, history } = letter;
  const before = history.at(-1)?.before;
  if (letter.ifRedriven === 'stored' || before === undefined) {
    Object.assign(letter, { state: 'stored', attempt: 1 });
    letter.timeline.push(attemptOf(cycle, 1, 'succeeded', at));
    return;
  }
  const attempts = before.reason === 'attempts_exhausted' ? 5 : 1;
  for (let attempt = 1; attempt <= attempts; attempt += 1) {
    const outcome = attempt === attempts ? 'dead' : 'retrying';
    letter.timeline.push(attemptOf(cycle, attempt, outcome, at, before.error_message));
  }
  Object.assign(letter, { state: 'dead', attempt: attempts, died_at: at, ...deathOf(before) });
}

const Id = Type.Object({ id: Type.String() });
/** The state transitions of each control. */
const CHANGES = {
  pause: { to: 'paused', from: ['running'] },
  resume: { to: 'running', from: ['paused', 'stopped'] },
  cancel: { to: 'cancelled', from: ['running', 'paused', 'stopped'] },
} as const;

/** The routes of a fake desk for commands and operations. Operations advance with each request for them. */
export function registerMadeUpOperations(app: HttpServer, desk: MadeUpDesk, login: MadeUpLogin): void {
  const refuse = () => {
    const { refusal } = desk;
    desk.refusal = undefined;
    if (refusal) throw refusal;
  };
  const begin = (letters: readonly MadeUpLetter[], ordered: Ordered) => {
    const operation = startOperation(letters, ordered);
    const { id, act, actor, comment, filter, total } = operation;
    desk.audit(actor, act, { operation: id, total, ...(comment !== null && { comment }), ...(filter && { filter }) });
    desk.operations.unshift(operation);
    return shown(operation);
  };

  for (const act of ['redrive', 'discard', 'restore'] as const) {
    const body = { redrive: RedriveCommand, discard: DiscardCommand, restore: RestoreCommand }[act];
    const response = { 200: DryRunAnswer, 202: Operation };
    app.post(`/v0/dead-letters/${act}`, { schema: { body, response } }, (request, reply) => {
      const actor = login.operatorOf(request);
      const wanted = request.body as Static<typeof RedriveCommand> & { reason?: string };
      const { selection, rate = null, canary, comment = null, reason = comment, dry_run } = wanted;
      const filter = 'filter' in selection ? selection.filter : null;
      const fit = listed(desk.letters, { ...filter, state: TAKES[act] }).filter(
        ({ message_id }) => !('message_ids' in selection) || selection.message_ids.includes(message_id),
      );
      if (dry_run === true) return dryRunOf(fit);
      refuse();
      if (fit.length === 0) throw new ApiError(400, 'NOTHING_SELECTED', `No letter that is ${TAKES[act]} fits.`);
      void reply.code(202);
      return begin(fit, { act, actor, comment: reason, filter, rate, maxDeadShare: canary?.max_dead_share ?? null });
    });
  }
  app.post('/v0/dead-letters/rebuild', { schema: { response: { 202: Operation } } }, (request, reply) => {
    const actor = login.operatorOf(request);
    void reply.code(202);
    return begin(listed(desk.letters, { state: 'dead' }), { act: 'rebuild', actor, filter: {} });
  });
  app.post(
    '/v0/dead-letters/:id/edit',
    { schema: { params: Id, body: EditCommand, response: { 202: Operation } } },
    (request, reply) => {
      const actor = login.operatorOf(request);
      const { body, cycle, comment = null } = request.body;
      const letter = desk.letters.find(({ message_id }) => message_id === request.params.id);
      if (!letter) throw new ApiError(404, 'LETTER_UNKNOWN', `There is no message ${request.params.id}.`);
      const before = Buffer.from(letter.body?.text ?? '');
      const message = { messageId: letter.message_id, kind: letter.type, body: () => before, progress: undefined };
      const text = editOf(message, { ...body }, config.kinds).body.toString();
      refuse();
      if (letter.state !== 'dead')
        throw new ApiError(409, 'LETTER_STATE', `An edit takes a letter that is dead; this one is ${letter.state}.`);
      if (letter.cycle !== cycle)
        throw new ApiError(409, 'LETTER_CHANGED', `The letter is at cycle ${letter.cycle}, and was shown at ${cycle}.`);
      const { order, origin } = JSON.parse(text) as { order: { product: string }; origin: { system: string } };
      void reply.code(202);
      const edited = { text, source: origin.system, product: order.product };
      return begin([letter], { act: 'edit', actor, comment, edited });
    },
  );

  app.get(
    '/v0/operations',
    { schema: { querystring: OperationQuery, response: { 200: OperationPage } } },
    ({ query: { after, limit, kind, unfinished } }) => {
      for (const operation of desk.operations) advance(operation, desk);
      const fitting = desk.operations.filter(
        ({ kinds, finishedAt }) => (kind === undefined || kinds.includes(kind)) && !(unfinished && finishedAt),
      );
      const { rows, next } = pageAt(fitting, after, limit);
      return { operations: rows.map(shown), next };
    },
  );
  app.get(
    '/v0/operations/:id/messages',
    { schema: { params: Id, querystring: OperationMessageQuery, response: { 200: OperationMessagePage } } },
    ({ params, query: { state, after, limit } }) => {
      const messages = operationOf(params.id).acted.map(({ message }) => message);
      const fit = messages.filter((message) => state === undefined || message.state === state);
      const { rows, next } = pageAt(fit, after, limit);
      return { messages: rows, next };
    },
  );
  for (const what of ['pause', 'resume', 'cancel'] as const)
    app.post(`/v0/operations/:id/${what}`, { schema: { params: Id, response: { 200: Operation } } }, (request) => {
      const actor = login.operatorOf(request);
      const operation = operationOf(request.params.id);
      const { to, from } = CHANGES[what];
      if (!from.some((one) => one === operation.state))
        throw new ApiError(409, 'OPERATION_STATE', `The operation is ${operation.state}: there is nothing to ${what}.`);
      if (operation.state === 'stopped') nextStep(operation);
      Object.assign(operation, { state: to, finishedAt: what === 'cancel' ? new Date() : null });
      desk.audit(actor, what, { operation: operation.id });
      return shown(operation);
    });

  function operationOf(id: string): MadeUpOperation {
    const operation = desk.operations.find((one) => one.id === id);
    if (!operation) throw new ApiError(404, 'OPERATION_UNKNOWN', `There is no operation ${id}.`);
    return operation;
  }
}

/** Converts an operation with the real code. */
const shown = (operation: MadeUpOperation) =>
  shownOperation({ ...operation, stillDead: operation.deadAgain }, config.kinds, NO_FATES, {
    ...NO_FATES,
    error: operation.acted.findLast(({ message }) => message.state === 'dead_again')?.message.error_message,
  });

const dryRunOf = (fit: ReturnType<typeof listed>): Static<typeof DryRunAnswer> => ({
  count: fit.length,
  preview: randomUUID(),
  sources: countBy(fit, ({ source }) => source).map(([source, count]) => ({ source, count })),
  kinds: countBy(fit, ({ kind }) => kind).map(([kind, count]) => ({
    kind,
    count,
    sends_back: fit.some((letter) => letter.kind === kind && letter.sends_back),
  })),
  causes: groupsOf(fit)
    .slice(0, 20)
    .map(({ cause_key, cause, count }) => ({ cause_key, cause, count })),
  targets: fit.flatMap(({ redrive: { queue, consumers = null } = {} }) =>
    queue ? { queue, consumers, count: 1 } : [],
  ),
});

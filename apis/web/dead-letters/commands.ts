import type { FastifyRequest } from 'fastify';
import Type from 'typebox';
import { type Command, countSelected, startOperation } from '../../../db/destination/dead-letters/commands.ts';
import { EVERYTHING } from '../../../db/destination/dead-letters/scope.ts';
import { ApiError, errorAnswers } from '../../http/errors.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { FOR_TEAMS } from '../access/guard.ts';
import { correctionFields, readCorrection } from '../desk/corrections.ts';
import { operatorOf, requireTarget } from '../desk/redirect.ts';
import { registerUploads } from '../desk/uploads.ts';
import { onDestination, plainText } from '../requests.ts';
import { strict } from '../schemas.ts';
import type { Services } from '../services.ts';
import { bodyLimit, comment, started } from './command-parts.ts';
import { dryRun, DryRunAnswer } from './dry-run.ts';
import { registerEdit } from './edit.ts';
import { Operation, shownOperation } from './operation-view.ts';
import { readerOf } from './reader.ts';
import { answerRepeats, operationIdOf, RepeatHeaders } from './repeats.ts';
import { countUnknownFates, type LeftOut, nothingSelected, readSelection, SelectionAsked } from './selection.ts';

const dry_run = Type.Optional(Type.Boolean({ default: false, description: 'Only report what the request would do.' }));
const share = {
  minimum: 0,
  maximum: 1,
  default: 0,
  description: 'The operation stops if a larger share of a step fails again.',
};
const pace = {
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
};
export const RedriveCommand = strict('RedriveCommand', {
  selection: SelectionAsked,
  ...pace,
  limit: Type.Optional(
    Type.Integer({
      minimum: 1,
      maximum: 1_000_000_000,
      description: 'Takes only this many of the selected letters, beginning with those that died first.',
    }),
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
export const CorrectCommand = strict('CorrectCommand', {
  selection: SelectionAsked,
  ...correctionFields,
  ...pace,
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
  { act: 'edit', body: CorrectCommand, summary: 'Correct many letters of other programs, and redrive them' },
  { act: 'discard', body: DiscardCommand, summary: 'Discard dead letters, with a reason' },
  { act: 'restore', body: RestoreCommand, summary: 'Restore discarded letters' },
] as const;

const rebuildSchema = {
  tags: ['desk'],
  summary: 'Empty dlq_queue and publish all current dead letters to it',
  headers: RepeatHeaders,
  response: { 202: Operation, ...errorAnswers({ 409: 'The config has `broker: false`.' }) },
};

/** Registers the routes that start operations: `POST /v0/dead-letters/redrive`, `edit`, `discard`, `restore` and `rebuild`. */
export function registerCommands(
  app: HttpServer,
  services: Pick<Services, 'kinds' | 'deskPool' | 'guard' | 'env' | 'masking'> & {
    queues?: Partial<Services['queues']>;
  },
): void {
  const { kinds, deskPool: pool, guard, env, queues } = services;
  const hooks = { onRequest: guard.requireRole('operator'), preHandler: answerRepeats(services) };

  /** A user can be an operator in one team, and a viewer in another. */
  async function isOnlyViewerOf(request: FastifyRequest, command: Command): Promise<boolean> {
    if (command.selection.scope === EVERYTHING) return false;
    const { scope } = await guard.accessOf(request);
    return (await countSelected(pool, { ...command, selection: { ...command.selection, scope } })).length > 0;
  }

  const start = (request: FastifyRequest, command: Command, leftOut: LeftOut = {}) =>
    onDestination(async () => {
      const operation = await startOperation(pool, { ...command, id: operationIdOf(request, guard) });
      if (operation) return shownOperation(operation, kinds);
      if (await isOnlyViewerOf(request, command))
        throw guard.refuse(request, 'You are only a viewer of these letters.');
      throw await nothingSelected(pool, command, kinds, leftOut);
    });

  for (const { act, body, summary } of COMMANDS) {
    const schema = {
      tags: ['desk'],
      summary,
      headers: RepeatHeaders,
      body,
      response: { 200: DryRunAnswer, ...started },
    };
    app.post(`/v0/dead-letters/${act}`, { ...hooks, config: FOR_TEAMS, bodyLimit, schema }, async (request, reply) => {
      const asked = request.body;
      const options = {
        act,
        actor: guard.actorOf(request).name,
        comment: 'reason' in asked ? plainText('reason', asked.reason) : plainText('comment', asked.comment),
        rate: 'rate' in asked ? (asked.rate ?? null) : null,
        maxDeadShare: 'canary' in asked ? (asked.canary.max_dead_share ?? 0) : null,
        again: 'again' in asked && asked.again,
        to: 'to' in asked ? plainText('to', asked.to) : null,
        limit: 'limit' in asked ? asked.limit : undefined,
        correction: act === 'edit' ? await readCorrection(asked, kinds) : undefined,
      };
      const reader = await readerOf({ pool, kinds, guard }, request, reply, 'operator');
      const { access, signal } = reader;
      const { selection, leftOut: unread } = await readSelection(
        asked.selection,
        { ...options, isDryRun: asked.dry_run === true },
        reader,
      );
      const command: Command = { ...options, selection, allowedTargets: access.member?.patterns ?? null };
      const context = { kinds, env, ...operatorOf(guard, request, access) };
      if (asked.dry_run === true) {
        const answer = await onDestination(() => dryRun(command, { ...context, pool, logger: request.log }, signal));
        const hint = [unread.hint, answer.hint].filter(Boolean).join(' ');
        return { ...answer, ...unread, ...(hint !== '' && { hint }), ...(await countUnknownFates(pool, command)) };
      }
      if (options.to !== null) {
        const selected = await onDestination(() => countSelected(pool, command));
        command.targets = await requireTarget(options.to, selected, context);
      }
      const leftOut = { ...unread, ...(await countUnknownFates(pool, command)) };
      return reply.code(202).send({ ...(await start(request, command, leftOut)), ...leftOut });
    });
  }

  app.post('/v0/dead-letters/rebuild', { ...hooks, schema: rebuildSchema }, async (request, reply) => {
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

  registerEdit(app, services);
  registerUploads(app, services);
}

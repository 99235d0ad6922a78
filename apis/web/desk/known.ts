// Lists, adds and removes known causes.
import type { FastifyRequest } from 'fastify';
import Type from 'typebox';
import {
  boundsOf,
  coversQueue,
  identityOf,
  isOwnCause,
  type KnownCause,
  type KnownQueues,
} from '../../../desk/known/cause.ts';
import { addKnownCause, queuesCoveredBy, removeKnownCause, withoutValue } from '../../../desk/known/changes.ts';
import { readRate, writeRate } from '../../../desk/known/escalation.ts';
import { readCurrentFields, type SearchContext } from '../../../desk/search/current.ts';
import { countLettersOfCauses, readKnownCauses } from '../../../desk/store/known-causes.ts';
import type { Ownership } from '../../../desk/teams/ownership.ts';
import { readWhere, WhereError, writeWhere } from '../../../messages/fields/where.ts';
import type { Kinds } from '../../../messages/message-kind.ts';
import { isDuration, parseDuration } from '../../../runtime/configuration.ts';
import { ApiError, errorAnswers, invalidRequest } from '../../http/errors.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { FOR_TEAMS } from '../access/guard.ts';
import { onDestination, plainText } from '../requests.ts';
import { Uuid } from '../schemas.ts';
import type { Services } from '../services.ts';
import { findUnknownFields, isHiddenField } from './known-fields.ts';
import { DURATIONS, KnownAdded, KnownCommand, KnownList, KnownRemoved, type ShownCause } from './known-schema.ts';
import { choiceOf, chosenAccess, QueueQuery } from './queue-choice.ts';
import type { QueueViewReader } from './queue-view.ts';
import { unknownQueue } from './queues.ts';

/** Each reader checks the causes of a letter's queue, one after the other. */
const MAX_PER_QUEUE = 50;

const tags = ['desk'];
const listSchema = { tags, summary: 'List the known causes', querystring: QueueQuery, response: { 200: KnownList } };
const addSchema = {
  tags,
  summary: 'Add a known cause, whose letters neither notify nor count as a problem',
  description: 'It selects present and future letters, dead or retrying. Adding the same selection again renews it.',
  body: KnownCommand,
  response: {
    200: KnownAdded,
    ...errorAnswers({ 404: 'The list of queues has no such queue.', 409: 'A queue has too many known causes.' }),
  },
};
const removeSchema = {
  tags,
  summary: 'Remove a known cause, so that its dead letters count again',
  params: Type.Object({ id: Uuid('The ID of the known cause.') }),
  response: { 200: KnownRemoved, ...errorAnswers({ 404: 'There is no such known cause.' }) },
};

function readCondition(text: string, kinds: Kinds): string {
  try {
    const where = readWhere(plainText('where', text) ?? '');
    if (!isHiddenField(kinds, where.field)) return writeWhere(where);
    throw new ApiError(
      400,
      'FIELD_HIDDEN',
      `The field ${JSON.stringify(where.field)} is hidden, so a known cause cannot use it.`,
    );
  } catch (error) {
    throw error instanceof WhereError ? invalidRequest(error.message) : error;
  }
}

function readDuration(text = DURATIONS.usual): number {
  const duration = isDuration(text) ? parseDuration(text) : 0;
  if (duration >= 1_000 && duration <= parseDuration(DURATIONS.longest)) return duration;
  throw invalidRequest(`A known cause can last from 1s to ${DURATIONS.longest}, but not ${JSON.stringify(text)}.`);
}

function readLimit(text: string | undefined) {
  const limit = text === undefined ? undefined : readRate(text);
  if (limit || text === undefined) return limit;
  throw invalidRequest(`${JSON.stringify(text)} is not a rate. Write it like 5/m, 20/h or 100/d.`);
}

/** A field that no letter has yet may be misspelled, but a known cause is also meant for future letters. */
async function findHints(
  context: SearchContext,
  conditions: readonly string[],
  queues: readonly string[],
  { places }: Ownership,
) {
  if (conditions.length === 0) return [];
  if (!places.some(({ queue }) => queues.includes(queue)))
    return ['These queues have no letters yet, so check the spelling of the fields.'];
  const selection = { scope: queues, filter: { state: 'any' } } as const;
  return (await findUnknownFields(conditions.map(readWhere), selection, context)).map(({ hint }) => hint);
}

/** An operator who adds a cause again during its flood may expect it to stay quiet. */
function hintsOnEscalation(earlier: KnownCause | undefined): string[] {
  if (!earlier?.exceeded) return [];
  return [
    `It had escalated above ${writeRate(earlier.exceeded)}. That flood does not raise its limits, so it escalates again if the flood goes on or returns. ` +
      'To allow more letters, add it with a higher limit, as with --unless-over.',
  ];
}

const unknownCause = (id: string) => new ApiError(404, 'KNOWN_CAUSE_UNKNOWN', `There is no known cause ${id}.`);

/** `GET` and `POST /v0/known-causes`, and `POST /v0/known-causes/:id/remove`. */
export function registerKnownCauses(
  app: HttpServer,
  { kinds, deskPool: pool, guard }: Services,
  readView: QueueViewReader,
): void {
  async function show(causes: readonly KnownCause[], readsData: boolean): Promise<ShownCause[]> {
    const ids = causes.map(({ id }) => id);
    const counts = await onDestination(() => countLettersOfCauses(pool, ids));
    // The config may hide a field that it still showed when the cause was added.
    const shown = (one: string) => (readsData && !isHiddenField(kinds, readWhere(one).field) ? one : withoutValue(one));
    return causes.map(({ id, state, note, actor, effect, escalatedAt, exceeded, ...cause }) => {
      const { dead = 0, retrying = 0, discarded = 0, added = 0, lastHour = 0 } = counts.get(id) ?? {};
      return {
        ...{ id, state, note, actor, effect },
        queues: [...cause.queues],
        queue_patterns: [...cause.patterns],
        where: cause.conditions.map(shown),
        cause_key: cause.causeKey,
        added_at: cause.addedAt.toISOString(),
        ends_at: cause.endsAt.toISOString(),
        usual_per_hour: Number(cause.usualRate.toPrecision(2)),
        unless_over: cause.limits.map(writeRate),
        ...(escalatedAt && exceeded && { escalation: { at: escalatedAt.toISOString(), over: writeRate(exceeded) } }),
        letters: { dead, retrying, discarded, new: added, last_hour: lastHour },
      };
    });
  }

  async function readVisible(request: FastifyRequest): Promise<KnownCause[]> {
    const access = await guard.accessOf(request);
    return (await onDestination(() => readKnownCauses(pool))).filter((cause) => isOwnCause(cause, access));
  }

  /** A name must be that of a listed queue, and a pattern must match one, because a misspelled one would silently mute nothing. */
  async function chooseQueues(request: FastifyRequest, asked: QueueQuery): Promise<KnownQueues> {
    const { names, patterns } = choiceOf(asked);
    if (names.length + patterns.length === 0) throw invalidRequest('Name a queue, or give queue_patterns.');
    const listed = (await readView(await chosenAccess(guard, request, asked))).queues.map(({ queue }) => queue);
    const [access, { matches }] = [await guard.accessOf(request, 'operator'), await guard.readOwnership()];
    for (const name of names) {
      if (!listed.includes(name)) throw unknownQueue(name);
      if (!access.has(name)) throw guard.refuse(request, `You are only a viewer of queue ${name}.`);
    }
    for (const pattern of patterns)
      if (!listed.some((queue) => access.has(queue) && matches([pattern], queue)))
        throw new ApiError(404, 'QUEUE_UNKNOWN', `No queue that you can change matches ${pattern}.`);
    return { queues: [...new Set(names)], patterns: [...new Set(patterns)], within: boundsOf(patterns, access) };
  }

  app.get('/v0/known-causes', { onRequest: guard.reading, config: FOR_TEAMS, schema: listSchema }, async (request) => {
    const { names, patterns } = choiceOf(request.query);
    const { scope } = await chosenAccess(guard, request, request.query);
    const { locate } = await guard.readOwnership();
    const isChosen = (cause: KnownCause) =>
      names.length + patterns.length === 0 ||
      [...names, ...(scope ?? [])].some((queue) => locate(queue).some((address) => coversQueue(cause, queue, address)));
    return { known_causes: await show((await readVisible(request)).filter(isChosen), await guard.isViewer(request)) };
  });

  const changing = { onRequest: guard.requireRole('operator'), config: FOR_TEAMS };
  app.post('/v0/known-causes', { ...changing, schema: addSchema }, async (request): Promise<KnownAdded> => {
    const { body } = request;
    const wanted = {
      conditions: [...new Set(body.where?.map((text) => readCondition(text, kinds)))],
      causeKey: body.cause_key?.toLowerCase() ?? null,
      note: plainText('note', body.note)?.trim() ?? '',
      actor: guard.actorOf(request).name,
      effect: body.effect ?? 'keep',
      duration: readDuration(body.for),
      limit: readLimit(body.unless_over),
      ...(await chooseQueues(request, body)),
    };
    return onDestination(async () => {
      const ownership = await guard.readOwnership();
      const queues = queuesCoveredBy(wanted, ownership);
      const taken = (await readKnownCauses(pool))
        .filter((one) => one.state !== 'ended' && identityOf(one) !== identityOf(wanted))
        .flatMap((one) => queuesCoveredBy(one, { ...ownership, queues }));
      const full = queues.find((queue) => taken.filter((one) => one === queue).length >= MAX_PER_QUEUE);
      if (full !== undefined)
        throw new ApiError(
          409,
          'TOO_MANY_KNOWN_CAUSES',
          `Queue ${full} has ${MAX_PER_QUEUE} known causes. Remove one first.`,
        );

      // The work goes on if the client leaves, because the cause would otherwise cover only some of the present letters.
      const current = await readCurrentFields({ pool, kinds, signal: new AbortController().signal });
      const hints = await findHints(current, wanted.conditions, queues, ownership);
      const cause = await addKnownCause(current, wanted, ownership);
      if (!wanted.limit) hints.push(...hintsOnEscalation(cause.earlier));
      const [shown] = await show([cause], true);
      return { ...(shown as ShownCause), renewed: cause.isRenewed, hints };
    });
  });

  app.post('/v0/known-causes/:id/remove', { ...changing, schema: removeSchema }, async (request) => {
    const id = request.params.id.toLowerCase();
    const cause = (await readVisible(request)).find((one) => one.id === id);
    if (!cause) throw unknownCause(id);
    if (!isOwnCause(cause, await guard.accessOf(request, 'operator')))
      throw guard.refuse(request, 'You are only a viewer of a queue of this known cause.');
    const [shown] = await show([cause], true);
    const [actor, ownership] = [guard.actorOf(request).name, await guard.readOwnership()];
    if (!(await onDestination(() => removeKnownCause(pool, id, actor, ownership)))) throw unknownCause(id);
    return shown;
  });
}

import Type, { type Static } from 'typebox';
import {
  countLetters,
  readDeadLetters,
  readLetterGroups,
  type DeadLetterRow,
  type LetterGroup as KnownGroup,
} from '../../../db/destination/dead-letters/dead-letters.ts';
import { countSelectedStates } from '../../../db/destination/dead-letters/states.ts';
import { findHolding } from '../../../db/destination/waits/links.ts';
import { restatesDeath } from '../../../messages/foreign-death.ts';
import type { Kinds } from '../../../messages/message-kind.ts';
import { DEAD_LETTER_QUEUE } from '../../../rabbitmq/topology.ts';
import { withoutUndefined } from '../../../runtime/options.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { FOR_TEAMS } from '../access/guard.ts';
import { byKind, groupedBy, KindQuery, namesAsked, sumOf } from '../by-kind.ts';
import { onDestination, pageOf, readCursor, writeCursor } from '../requests.ts';
import { After, Limit, named, Next, NoBroker, nullable, shown, strict, Time, Uuid } from '../schemas.ts';
import type { Services } from '../services.ts';
import { registerExport } from './export.ts';
import { filterFields, ForeignFields, Hint, type Reader, selectLetters, Unread } from './filter.ts';
import { Preview, readPreviews } from '../desk/letter-content.ts';
import { shownFacts } from '../desk/letter-facts.ts';
import { Letter, type LetterServices, registerLetter } from './letter.ts';
import { readerFor } from './reader.ts';

const tags = ['desk'];

const RestatesDeath = Type.Optional(
  Type.Literal(true, { description: 'Set if the service has left no error, so that ours only repeats `death`.' }),
);
const restating = (death: string | null | undefined, error: string) =>
  death && restatesDeath(error) ? { restates_death: true as const } : {};

export const LetterSummary = named('LetterSummary', {
  as_of: Time('When the numbers were read'),
  sources: Type.Array(Type.Object({ source: Type.String(), dead: Type.Integer(), discarded: Type.Integer() })),
  kinds: Type.Array(Type.Object({ kind: Type.String(), dead: Type.Integer(), discarded: Type.Integer() })),
  reasons: Type.Array(Type.Object({ reason: Type.String(), dead: Type.Integer() })),
  broker: NoBroker,
  queue: nullable(
    Type.Integer(),
    'Messages in dlq_queue. It keeps every dead letter since the last rebuild, even those that were redriven. Null if the ' +
      'broker does not respond, and for a member of teams.',
  ),
});
const summarySchema = {
  tags,
  summary: 'Count dead letters by source, kind, state and reason',
  description: 'With `kind`, only `queue` still counts the letters of all kinds.',
  querystring: KindQuery,
  response: { 200: LetterSummary },
};

export const GroupQuery = Type.Object({ ...filterFields, after: After, limit: Limit }, { additionalProperties: false });
export const LetterGroup = named('LetterGroup', {
  cause_key: Type.String(),
  cause: Type.String({ description: 'The error message, with variable parts such as IDs replaced.' }),
  reason: Type.String(),
  error_kind: Type.String(),
  count: Type.Integer(),
  first_died_at: Time('When the first of them was dead-lettered'),
  last_died_at: Time('When the last of them was dead-lettered'),
  sources: Type.Array(Type.Object({ source: Type.String(), count: Type.Integer() }), {
    description: 'Sorted by name.',
  }),
  kinds: Type.Array(Type.Object({ kind: Type.String(), count: Type.Integer() }), { description: 'Sorted by name.' }),
  queues: Type.Optional(
    Type.Array(Type.Object({ queue: Type.String(), count: Type.Integer() }), {
      description: 'For the letters of other programs, the queues in which they died, largest first.',
    }),
  ),
  death: Type.Optional(ForeignFields.death),
  restates_death: RestatesDeath,
  example: Type.Object({
    message_id: Type.String(),
    title: nullable(Type.String(), 'Null if the body has none.'),
    error_message: Type.String(),
  }),
});
export const LetterGroupPage = named('LetterGroupPage', {
  groups: Type.Array(LetterGroup, { description: 'Largest group first.' }),
  unread: Unread,
  hint: Hint,
  next: Next,
});
const groupsSchema = {
  tags,
  summary: 'Group dead letters by cause, largest group first',
  description:
    'A cause is an error message without the values that vary between messages: IDs, numbers and quoted texts. It keeps names of ' +
    'tables, columns and fields, and HTTP statuses.',
  querystring: GroupQuery,
  response: { 200: LetterGroupPage },
};

export const LetterQuery = strict('LetterQuery', {
  ...filterFields,
  message_id: Type.Optional(Uuid('Only this message.')),
  order: Type.Enum(['newest', 'oldest'], { default: 'newest', description: 'Sort by the time of dead-lettering.' }),
  after: After,
  limit: Limit,
});
const ListedLetter = named('Letter', {
  ...Letter.properties,
  holds_wait: Type.Optional(Type.Boolean({ description: 'True if a message waits for it. Otherwise missing.' })),
  preview: Type.Optional(Preview),
  restates_death: RestatesDeath,
});
export const LetterPage = named('LetterPage', {
  dead_letters: Type.Array(ListedLetter),
  unread: Unread,
  hint: Hint,
  next: Next,
});
const lettersSchema = {
  tags,
  summary: 'List dead letters, sorted by the time of dead-lettering',
  querystring: LetterQuery,
  response: { 200: LetterPage },
};

export const LetterCounts = named('LetterCounts', {
  dead: Type.Integer(),
  retrying: Type.Integer(),
  discarded: Type.Integer(),
  unread: Unread,
  hint: Hint,
});
const countsSchema = {
  tags,
  summary: 'Count the letters of a filter in each state',
  description: 'Without `state`, it counts all three.',
  querystring: strict('CountQuery', filterFields),
  response: { 200: LetterCounts },
};

type DeadLetterServices = LetterServices & { queues: Pick<Services['queues'], 'readyIn' | 'note'> };

/** Registers the read-only `/v0/dead-letters` routes, which list, count, group, show and download dead letters. */
export function registerDeadLetters(app: HttpServer, services: DeadLetterServices): void {
  const { kinds, pool, queues, guard } = services;
  const options = { onRequest: guard.reading, config: FOR_TEAMS };

  async function shownLetters(rows: DeadLetterRow[], { readsData }: Reader): Promise<Static<typeof ListedLetter>[]> {
    const ids = rows.map(({ messageId }) => messageId);
    const holding = await onDestination(() => findHolding(pool, ids));
    const previews = await onDestination(() => readPreviews(pool, kinds, readsData ? rows : []));
    return rows.map(({ facts, ...row }) => ({
      ...shown(row),
      ...shownFacts(facts),
      title: row.title,
      ...restating(row.death, row.errorMessage),
      ...(holding.has(row.messageId) && { holds_wait: true }),
      ...withoutUndefined({ preview: previews.get(row.messageId) }),
    }));
  }

  app.get('/v0/dead-letters/summary', { ...options, schema: summarySchema }, async (request) => {
    const { scope, member } = await guard.accessOf(request);
    const [counts, queue] = await Promise.all([
      onDestination(() => countLetters(pool, scope, namesAsked(request.query.kind, kinds))),
      member ? undefined : queues.readyIn(DEAD_LETTER_QUEUE),
    ]);
    const inState = (some: typeof counts, wanted: string) => some.filter(({ state }) => state === wanted);
    const statesOf = (some: typeof counts) => ({
      dead: sumOf(inState(some, 'dead'), 'letters'),
      discarded: sumOf(inState(some, 'discarded'), 'letters'),
    });
    const byReason = groupedBy(inState(counts, 'dead'), ({ reason }) => reason);
    return {
      as_of: new Date().toISOString(),
      sources: groupedBy(counts, ({ source }) => source).map(([source, own]) => ({ source, ...statesOf(own) })),
      kinds: byKind(counts, kinds).map(([kind, own]) => ({ kind, ...statesOf(own) })),
      reasons: byReason.map(([reason, own]) => ({ reason, dead: sumOf(own, 'letters') })),
      ...queues.note,
      queue: queue ?? null,
    };
  });

  app.get('/v0/dead-letters/groups', { ...options, schema: groupsSchema }, async (request, reply) => {
    const { after, limit, ...asked } = request.query;
    const place = readCursor(after, ['number', 'id'], (letters, causeKey) => ({ letters: Number(letters), causeKey }));
    const reader = await readerFor(asked, services, request, reply);
    const { selection, notes } = await selectLetters(asked, reader);
    if (selection === undefined) return { groups: [], next: null };
    const groups = await onDestination(() => readLetterGroups(reader.pool, selection, limit + 1, place));
    const { page, next } = pageOf(groups, limit, (last) => writeCursor(last.letters, last.causeKey));
    return { groups: page.map((group) => shownGroup(group, kinds)), ...notes, next };
  });

  app.get('/v0/dead-letters/counts', { ...options, schema: countsSchema }, async (request, reply) => {
    const reader = await readerFor(request.query, services, request, reply);
    const { selection, notes } = await selectLetters({ state: 'any', ...request.query }, reader);
    if (selection === undefined) return { dead: 0, retrying: 0, discarded: 0 };
    return { ...(await onDestination(() => countSelectedStates(reader.pool, selection))), ...notes };
  });

  app.get('/v0/dead-letters', { ...options, schema: lettersSchema }, async (request, reply) => {
    const { message_id, order, after, limit, ...asked } = request.query;
    const place = readCursor(after, ['number', 'id'], (died, messageId) => ({ died, messageId }));
    const range = { order, limit: limit + 1, after: place };
    const reader = await readerFor(asked, services, request, reply);
    const { selection, notes } = await selectLetters(asked, reader, { ...range, only: message_id, looksAhead: true });
    if (selection === undefined) return { dead_letters: [], next: null };
    const letters = await onDestination(() => readDeadLetters(pool, selection, range));
    const { page, next } = pageOf(letters, limit, (last) => writeCursor(last.died, last.messageId));
    return { dead_letters: await shownLetters(page, reader), ...notes, next };
  });

  registerExport(app, services);
  registerLetter(app, services);
}

const shownGroup = ({ parts, queues, ...group }: KnownGroup, kinds: Kinds): Static<typeof LetterGroup> => ({
  ...shown(group),
  count: group.letters,
  ...restating(group.death, group.example.errorMessage),
  ...(queues && { queues: queues.map(({ queue, letters }) => ({ queue, count: letters })) }),
  sources: groupedBy(parts, ({ source }) => source).map(([source, own]) => ({ source, count: sumOf(own, 'letters') })),
  kinds: byKind(parts, kinds).map(([kind, own]) => ({ kind, count: sumOf(own, 'letters') })),
  example: shown(group.example),
});

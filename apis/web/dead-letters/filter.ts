// The dead-letter filter shared by list routes and operations.
import Type, { type Static } from 'typebox';
import type { LetterOrder } from '../../../db/destination/dead-letters/dead-letters.ts';
import type { Hit } from '../../../db/destination/dead-letters/scan.ts';
import type { DeadLetterFilter, Selection } from '../../../db/destination/dead-letters/selection.ts';
import { countSelectedStates } from '../../../db/destination/dead-letters/states.ts';
import type { SearchContext } from '../../../desk/search/current.ts';
import { searchSelection, searchWholeSelection } from '../../../desk/search/search.ts';
import type { Access } from '../../../desk/teams/access.ts';
import type { Ownership } from '../../../desk/teams/ownership.ts';
import { isPlain } from '../../../messages/failure.ts';
import { wantedOf } from '../../../messages/fields/search.ts';
import { readWhere, TESTS, type Where, WhereError } from '../../../messages/fields/where.ts';
import { DEATHS, type ForeignDeath } from '../../../messages/foreign-death.ts';
import { type Kinds, namesFor } from '../../../messages/message-kind.ts';
import { ApiError, invalidRequest } from '../../http/errors.ts';
import { KindAsked, namesAsked } from '../by-kind.ts';
import { onDestination, withinTime } from '../requests.ts';
import { strict, TimeAsked, Uuid } from '../schemas.ts';
import { FateName } from '../desk/letter-facts.ts';
import { findUnknownFields } from '../desk/known-fields.ts';
import { queueFields, QueueName } from '../desk/queue-choice.ts';

export const LetterState = Type.Enum(['dead', 'retrying', 'discarded'], {
  description:
    "dead: needs a decision by an operator. retrying: another program's letter that waits for an automatic retry, or for its outcome. discarded: abandoned, with a reason.",
});
const SelectedStates = Type.Enum(['dead', 'retrying', 'dead_or_retrying', 'discarded', 'any'], {
  description: 'Default: dead and discarded letters. The times of a retrying letter are those of its first death.',
});
export const Reason = Type.Enum([
  'attempts_exhausted',
  'invalid_message',
  'refused_by_endput',
  'consumer_crashed',
  'canceled',
  'erased',
]);

export const ForeignFields = {
  queue: QueueName,
  death: Type.Enum(Object.keys(DEATHS) as ForeignDeath['death'][], {
    description: "How another program's letter died: RabbitMQ's reason, or `reported` if its service has given up.",
  }),
};

export const Unread = Type.Optional(
  Type.Integer({
    description:
      'How many further letters might match `q` or `where`, if we could look into their body. It is binary, hidden or too large, or a condition has a path and it is not JSON, or the request has no login. Missing if 0.',
  }),
);

export const Hint = Type.Optional(
  Type.String({
    description: 'Names a likely mistake, such as a field in `where` that no letter has. Missing if there is none.',
  }),
);

/** These fields of a response say what a search could not do. Each is missing unless it applies. */
export interface SearchNotes {
  unread?: number;
  hint?: string;
}

export const filterFields = {
  state: Type.Optional(SelectedStates),
  source: Type.Optional(Type.String({ minLength: 1, maxLength: 63 })),
  kind: KindAsked,
  kinds: Type.Optional(
    Type.Array(Type.String({ minLength: 1, maxLength: 255 }), {
      minItems: 1,
      maxItems: 200,
      description: 'Only letters of one of these kinds.',
    }),
  ),
  ...queueFields,
  fate: Type.Optional(FateName),
  reason: Type.Optional(Reason),
  cause_key: Type.Optional(Uuid('The `cause_key` of a group.')),
  title: Type.Optional(
    Type.String({ minLength: 1, maxLength: 256, description: 'Beginnings of words in the title of a message.' }),
  ),
  q: Type.Optional(
    Type.String({
      minLength: 1,
      maxLength: 256,
      pattern: '\\S',
      description:
        'Like `title`, but also finds these words in the error, and with a login in the body, the headers and the properties.',
    }),
  ),
  where: Type.Optional(
    Type.Array(Type.String({ minLength: 1, maxLength: 2_000 }), {
      minItems: 1,
      maxItems: 20,
      description:
        'Conditions that must all hold, such as `body.currency=CHF`. They require a login. Fields are `key`, `exchange`, `type`, `app_id` ' +
        'and the other properties, `header.NAME` and `body.PATH`. The operators are `=`, `!=`, `<`, `<=`, `>`, `>=`, and `~` for "contains". ' +
        `A test follows a colon, as in \`body.email:missing\`: ${TESTS.join(', ')}. A backslash escapes an operator in a name. ` +
        'If no letter has a field, the response has a `hint`.',
    }),
  ),
  died_from: Type.Optional(TimeAsked('Only messages dead-lettered at this time or later')),
  died_before: Type.Optional(TimeAsked('Only messages dead-lettered before this time')),
};
export const LetterFilter = strict('LetterFilter', filterFields);
export type LetterFilter = Static<typeof LetterFilter>;

const ISO_8601 = /^\d{4}-\d{2}-\d{2}(T\d{2}:\d{2}(:\d{2}(\.\d{1,9})?)?(Z|[+-]\d{2}:?\d{2}))?$/i;

/** Normalizes a filter, except for `q` and `where`. Returns undefined if it can never match. Throws a 400 `ApiError` for an invalid time. */
export function readLetterFilter(
  { title, kind, kinds: anyKind, q, ...asked }: Omit<LetterFilter, 'queue_patterns'>,
  kinds: Kinds,
): DeadLetterFilter | undefined {
  delete asked.where;
  const { source, cause_key, died_from, died_before } = asked;
  const texts = [source, kind, asked.queue, title, q, ...(anyKind ?? []), ...(asked.queues ?? [])];
  if (!texts.every((text = '') => isPlain(text))) return undefined;
  const names = namesAsked(kind, kinds);
  return {
    ...asked,
    ...(names && { kinds: names }),
    ...(anyKind && { any_kind: anyKind.flatMap((name) => namesFor(name, kinds)) }),
    ...(title !== undefined && { product: title }),
    ...(cause_key !== undefined && { cause_key: cause_key.toLowerCase() }),
    ...(died_from !== undefined && { died_from: readTime('died_from', died_from) }),
    ...(died_before !== undefined && { died_before: readTime('died_before', died_before) }),
  };
}

/** Replaces `queue_patterns` with the names that match now, so an operation records the queues that it acts on. */
export async function withQueueNames<Asked extends LetterFilter>(
  { queue_patterns: patterns, ...asked }: Asked,
  { access, readOwnership }: Pick<Reader, 'access' | 'readOwnership'>,
): Promise<Omit<Asked, 'queue_patterns'>> {
  if (!patterns) return asked;
  const { places, matches } = await readOwnership();
  const matching = places.map(({ queue }) => queue).filter((queue) => access.has(queue) && matches(patterns, queue));
  return { ...asked, queues: [...new Set([...(asked.queues ?? []), ...matching])].sort() };
}

/** A search is vague, so it may select fewer letters than conditions. */
export const MAX_MATCHES = { q: 20_000, where: 1_000_000 };
/** In milliseconds. */
const SEARCH_TIME = { q: 20_000, where: 50_000 };

function readConditions(texts: readonly string[] = []): Where[] {
  try {
    return texts.map(readWhere);
  } catch (error) {
    throw error instanceof WhereError ? invalidRequest(error.message) : error;
  }
}

/** `signal` is aborted when the client has gone. */
export interface Reader extends SearchContext {
  readsData: boolean;
  access: Access;
  readOwnership: () => Promise<Ownership>;
}

/** With `looksAhead`, the last match only shows that there is another page, so the letters before it are counted with that page. */
type Page = LetterOrder & { limit: number; only?: string | undefined; looksAhead?: true };

const REVERSED_PERIOD = 'The period does not end after it begins, so it has no letters.';
const ADVICE = 'Narrow the search by kind, cause or time.';

async function collect(hits: AsyncIterable<Hit>, most: number, page: Page | undefined) {
  const matches: string[] = [];
  let [unread, unreadAtLastMatch] = [0, 0];
  for await (const { messageId, isUnread } of hits) {
    if (isUnread) unread += 1;
    else if (matches.push(messageId) === page?.limit)
      return { matches, unread: page.looksAhead ? unreadAtLastMatch : unread };
    else unreadAtLastMatch = unread;
    if (matches.length > most)
      throw new ApiError(400, 'TOO_MANY_MATCHES', `More than ${most.toLocaleString('en-US')} letters match. ${ADVICE}`);
  }
  return { matches, unread };
}

/**
 * Splits a filter into the selection that SQL can apply, and the search for `q` and `where`, which `search.scan` runs. The selection is
 * undefined if the filter can never match.
 */
async function readFilterAndSearch(asked: LetterFilter, { readsData, ...reader }: Reader, page?: Page) {
  const { q } = asked;
  const filter = readLetterFilter(await withQueueNames(asked, reader), reader.kinds);
  const { scope } = reader.access;
  const where = readConditions(asked.where);
  const selection = filter && { scope, filter, messageIds: page?.only === undefined ? undefined : [page.only] };
  if (!selection || (q === undefined && where.length === 0)) return { selection };
  if (where.length > 0 && !readsData)
    throw new ApiError(401, 'NOT_LOGGED_IN', 'A filter by fields reads the bodies of letters. Log in as a viewer.');
  const search = { kinds: reader.kinds, wanted: q === undefined ? undefined : wantedOf(q), where, readsData };
  const by = where.length > 0 ? 'where' : 'q';
  const limit = { time: SEARCH_TIME[by], message: `There are too many letters to search. ${ADVICE}` };
  const scan = <Result>(read: (hits: AsyncIterable<Hit>) => Promise<Result>) =>
    withinTime(limit, reader.signal, (signal) => {
      const context = { ...reader, signal };
      return read(
        page ? searchSelection(context, selection, search, page) : searchWholeSelection(context, selection, search),
      );
    });
  return { selection, search: { q, where, scan, maxMatches: MAX_MATCHES[by] } };
}

/**
 * Turns the filter of a request into a selection, which is undefined if it can never match. The search finds all its matches, or only
 * those on one `page`. `typo` is the hint for a field that seems misspelled, and whose condition therefore holds for all letters.
 */
export async function selectLetters(
  asked: LetterFilter,
  reader: Reader,
  page?: Page,
): Promise<{ selection: Selection | undefined; notes: SearchNotes; typo?: string | undefined }> {
  const { selection, search } = await readFilterAndSearch(asked, reader, page);
  const { died_from: from, died_before: before } = selection?.filter ?? {};
  if (from && before && from >= before) return { selection, notes: { hint: REVERSED_PERIOD } };
  if (!search) return { selection, notes: {} };
  const { q, where, scan, maxMatches } = search;
  const { scope, filter } = selection;
  const unknown = where.length > 0 && !page?.after ? await findUnknownFields(where, { scope, filter }, reader) : [];
  const { matches, unread } = await scan((hits) => collect(hits, maxMatches, page));
  const hint = unknown.map((one) => one.hint).join(' ');
  return {
    selection: { ...selection, search: { q, where, matches } },
    notes: { ...(unread > 0 && { unread }), ...(hint !== '' && { hint }) },
    typo: unknown.find(({ seemsMisspelled }) => seemsMisspelled && matches.length > 0)?.hint,
  };
}

/** Counts the retrying letters that match a filter. It keeps no IDs, so `MAX_MATCHES` does not apply. */
export async function countRetrying(asked: LetterFilter, reader: Reader): Promise<number> {
  const { selection, search } = await readFilterAndSearch({ ...asked, state: 'retrying' }, reader);
  if (!selection) return 0;
  if (!search) return (await onDestination(() => countSelectedStates(reader.pool, selection))).retrying;
  return search.scan(async (hits) => {
    let matches = 0;
    for await (const { isUnread } of hits) if (!isUnread) matches += 1;
    return matches;
  });
}

function readTime(name: string, text: string): string {
  // Accept a space between the date and the time. Also restore the plus sign in a UTC offset, which URL decoding turns into a space.
  const time = text.replace(/^([\d-]{10}) (?=\d\d:)/, '$1T').replace(' ', '+');
  if (ISO_8601.test(time) && !Number.isNaN(Date.parse(time))) return new Date(time).toISOString();
  throw invalidRequest(`"${name}" must be a time such as 2026-01-31T12:00:00Z, or a day such as 2026-01-31.`);
}

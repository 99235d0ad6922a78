import Type, { type Static } from 'typebox';
import { findInGroups, type Found, readFound } from '../../../db/destination/messages/found.ts';
import { type Place, searchMessages } from '../../../db/destination/messages/search.ts';
import { searchFields } from '../../../desk/search/search.ts';
import { titleOf } from '../../../messages/content.ts';
import { type Kinds, namesOf } from '../../../messages/message-kind.ts';
import { textOfKey } from '../../../messages/placement.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { KindAsked, namesAsked } from '../by-kind.ts';
import { isUuid } from '../../../messages/body.ts';
import { Unread } from '../dead-letters/filter.ts';
import { abortedOnClose, onDestination, plainText, readCursor, writeCursor } from '../requests.ts';
import { After, named, nullable, strict, Time } from '../schemas.ts';
import type { Services } from '../services.ts';
import { Job, jobOf, PublicState } from './job.ts';
import { idsOfKey, idsOfRow, type KeyServices, wordsOf } from './keys.ts';
import { wantedOf } from '../../../messages/fields/search.ts';

/** A request starts no further chunk after this many milliseconds. */
const SEARCH_TIME = 600;

const STATES = ['waiting', 'stored', 'deleted', 'dead', 'discarded'] as const;

const SearchQuery = strict('SearchQuery', {
  q: Type.Optional(
    Type.String({
      minLength: 1,
      maxLength: 512,
      description:
        'An ID or its last eight characters, a key, the key of a group, or parts of a title, an error or the data. For a source row, the values of its key, separated by spaces. They may follow the name of its kind.',
    }),
  ),
  kind: KindAsked,
  state: Type.Optional(Type.Enum([...STATES])),
  job_state: Type.Optional(PublicState),
  after: After,
  limit: Type.Integer({ default: 20, minimum: 1, maximum: 100, description: 'Messages per page.' }),
});

export const FoundMessage = named('FoundMessage', {
  message_id: Type.String(),
  kind: Type.String(),
  source: Type.String(),
  state: Type.Enum([...STATES]),
  title: nullable(Type.String(), 'Null if the destination has kept none.'),
  matched: nullable(
    Type.Enum(['id', 'key', 'group', 'title', 'data', 'error']),
    'The part that matches `q`. Null without `q`.',
  ),
  attempt: Type.Integer({ description: 'The last finished attempt of this cycle, or 0.' }),
  changed_at: Time('When it last changed'),
  next_attempt_at: nullable(Type.String(), 'When the next attempt is due. Only set in state waiting.'),
  reason: nullable(Type.String(), 'Why the message was dead-lettered, or `canceled`, `erased` or `replaced`.'),
  job: Job,
});
export type FoundMessage = Static<typeof FoundMessage>;

export const FoundPage = named('FoundPage', {
  messages: Type.Array(FoundMessage, {
    description:
      'Matches by a complete ID or a key come first. Dead letters and small kinds follow, and then the rest. Each part is roughly newest first, but an unfinished `job_state` is sorted by due time.',
  }),
  next: nullable(Type.String(), 'Pass it as `after` to continue. Null when all messages have been searched.'),
  searched: Type.Number({ description: 'The share of all messages that has been searched so far, from 0 to 1.' }),
  unread: Unread,
  keys_searched: Type.Boolean({
    description:
      'False without the login of a viewer. The search then leaves out data, groups, and all keys except those of copied rows.',
  }),
});
export type FoundPage = Static<typeof FoundPage>;

const schema = {
  tags: ['messages'],
  summary: 'List messages by kind and state, or find them by ID, key, title, error or data',
  description:
    'A request searches for up to a second, so a page may be empty although it has a `next`. A message that is still in the broker ' +
    'cannot be found yet, and one that changes during the search may be missed.',
  querystring: SearchQuery,
  response: { 200: FoundPage },
};

export function registerSearch(app: HttpServer, services: KeyServices & Pick<Services, 'guard'>): void {
  const { pool, kinds, guard } = services;

  /** Resolves with the IDs that can be found without a table scan. */
  async function lookUp(text: string, rowKey: string, mayReadKeys: boolean, limit: number) {
    const [ofKey = [], ofRow = [], ofGroup = []] = await Promise.all<string[] | Promise<string[]>>([
      mayReadKeys ? idsOfKey(services, text) : [],
      mayReadKeys && rowKey === text ? [] : idsOfRow(services, rowKey),
      mayReadKeys ? onDestination(() => findInGroups(pool, textOfKey(text) ?? text, limit)) : [],
    ]);
    return { ofId: isUuid(text) ? [text.toLowerCase()] : [], ofKey, ofRow, ofGroup };
  }

  app.get('/v0/messages', { onRequest: guard.reading, schema }, async (request, reply): Promise<FoundPage> => {
    const { kind, state, job_state: jobState, limit } = request.query;
    const asked = plainText('q', request.query.q)?.trim() ?? '';
    const wanted = wantedOf(asked);
    const text = wanted.isExact ? wanted.words.join() : asked;
    const from = readPlace(request.query.after);
    const filter = { kinds: namesAsked(kind, kinds), state, jobState };
    // Keys come from message data, so searching them requires a login. A copied row's key is exempt, because it is already visible as the title.
    const mayReadKeys = await guard.isViewer(request);
    const row = rowOf(wordsOf(text), kinds, mayReadKeys);

    const known = new Map<string, FoundMessage>();
    if (text !== '') {
      const { ofId, ofKey, ofRow, ofGroup } = await lookUp(text, row.values.join(' '), mayReadKeys, limit);
      const ids = [...ofId, ...ofKey, ...ofRow, ...ofGroup];
      for (const one of await onDestination(() => readFound(pool, ids, filter))) {
        const id = one.messageId;
        const isKey = ofKey.includes(id) || (ofRow.includes(id) && (row.kinds?.includes(one.kind) ?? true));
        const matched = ofId.includes(id) ? 'id' : isKey ? 'key' : ofGroup.includes(id) ? 'group' : undefined;
        if (matched && known.size < limit) known.set(id, shown(one, matched, kinds));
      }
    }
    const first = from ? [] : [...known.values()];
    if (first[0]?.message_id === text.toLowerCase())
      return { messages: first, next: null, searched: 1, keys_searched: mayReadKeys };

    const signal = abortedOnClose(reply);
    const search = {
      ...filter,
      ...wanted,
      readsData: mayReadKeys,
      group: mayReadKeys ? textOfKey(text) : undefined,
      row,
      except: [...known.keys()],
      searchFields: (ids: readonly string[]) => searchFields({ pool, kinds, signal }, wanted, ids),
    };
    const { found, next, share, unread } = await onDestination(() =>
      searchMessages(pool, kinds, search, { from, limit: limit - first.length, time: SEARCH_TIME }),
    );
    const others = await onDestination(() => readFound(pool, [...found.keys()], filter));
    return {
      messages: [...first, ...others.map((one) => shown(one, (text && found.get(one.messageId)) || null, kinds))],
      next: next ? writeCursor(next.stage, next.seen, next.at, next.id) : null,
      searched: Math.floor(share * 1000) / 1000,
      ...(unread > 0 && { unread }),
      keys_searched: mayReadKeys,
    };
  });
}

const readPlace = (after: string | undefined): Place | undefined =>
  readCursor(after, ['number', 'number', 'part', 'part'], (stage, seen, at = '', id = '') => ({
    stage: Number(stage),
    seen: Number(seen),
    at,
    id,
  }));

/** Parses the search words as a source row key. The first word may be a kind name, as in a copied row's title. */
function rowOf(words: readonly string[], kinds: Kinds, mayReadKeys: boolean) {
  const [name = '', ...rest] = words;
  const named = rest.length > 0 ? kinds.get(name) : undefined;
  if (mayReadKeys) return named ? { values: rest, kinds: namesOf(named) } : { values: words, kinds: undefined };
  const copies = (named ? [named] : [...kinds.values()]).filter(({ sink, hide }) => sink === 'copy' && !hide);
  return { values: named ? rest : words, kinds: copies.flatMap(namesOf) };
}

function shown(found: Found, matched: FoundMessage['matched'], kinds: Kinds): FoundMessage {
  const { messageId, kind, source, state, title, rowKey, attempt, changedAt, dueAt, reason } = found;
  const isCopy = rowKey !== null && kinds.get(kind)?.sink === 'copy';
  return {
    ...{ message_id: messageId, kind, source, state, matched, attempt, reason },
    title: title ?? (isCopy ? titleOf(kind, { key: JSON.parse(rowKey) as unknown }, kinds) : undefined) ?? null,
    job: jobOf(found),
    changed_at: changedAt.toISOString(),
    next_attempt_at: dueAt?.toISOString() ?? null,
  };
}

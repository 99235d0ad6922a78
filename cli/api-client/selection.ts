// Converts a command's IDs and filters to API parameters.
import type { Static } from 'typebox';
import type { LetterGroup } from '../../apis/web/dead-letters/dead-letters.ts';
import { sourceOfTitle } from '../../messages/source-title.ts';
import { listOf } from '../../rabbitmq/hazards/hazard.ts';
import { isId, type Listed, mistake, readId, readList } from './lists.ts';
import { chooseQueues } from '../desk/queues.ts';
import type { Terminal } from './terminal.ts';
import { ago, type Column, table } from './text.ts';

export interface FilterOptions {
  kind?: string | string[];
  queue?: string | string[];
  fate?: string;
  cause?: string;
  source?: string;
  reason?: string;
  title?: string;
  search?: string;
  where?: string[];
  /** In ISO 8601. */
  since?: string;
  until?: string;
  state?: 'dead' | 'retrying' | 'dead_or_retrying' | 'discarded' | 'any' | undefined;
}

export type Filter = Record<string, string | string[] | undefined>;
export type Cause = Static<typeof LetterGroup>;

/** How many causes `--cause` searches, and how many an error message lists. */
const MAX_CAUSES = { searched: 5_000, listed: 10 };

export const shortId = (causeKey: string): string => causeKey.slice(0, 8);

export const CAUSE_COLUMNS: Column<Cause>[] = [
  { title: 'cause', of: ({ cause_key: key }) => shortId(key) },
  { title: 'letters', of: ({ count }) => count },
  { title: 'last', of: ({ last_died_at: at }) => ago(at), isRight: true },
  {
    title: 'kind',
    of: ({ kinds, queues }) => (queues ? '' : kinds.map(({ kind }) => kind).join(', ')),
    isOptional: true,
  },
  { title: 'queue', of: ({ queues = [] }) => listOf(queues.map(({ queue }) => queue)), isOptional: true },
  { title: 'error', of: ({ cause }) => cause, isText: true },
];

export const readCauses = (terminal: Terminal, query: Filter, limit: number): Promise<Listed<Cause>> =>
  readList(terminal, { path: '/v0/dead-letters/groups', field: 'groups', query, limit });

export const hasFilter = ({
  kind,
  queue,
  fate,
  cause,
  source,
  reason,
  title,
  search,
  where,
  since,
  until,
}: FilterOptions): boolean =>
  [kind, queue, fate, cause, source, reason, title, search, where, since, until].some((value) => value !== undefined);

/** Validates and deduplicates the IDs. Throws if filters are also given, because the selection would be ambiguous. */
export function readIds(ids: readonly string[], options: FilterOptions): string[] {
  if (ids.length > 0 && hasFilter(options)) throw mistake('Give either IDs or filters, but not both.');
  return [...new Set(ids.map(readId))];
}

/** The API takes one name in `kind`, and several in `kinds`. */
function chooseKinds(given: string | string[] = []): Filter {
  const names = [...new Set([given].flat())];
  return names.length > 1 ? { kinds: names } : { kind: names[0] };
}

/** Builds the API filter. Rejects unless `--cause`, if given, matches exactly one cause among the selected dead letters. */
export async function readFilter(terminal: Terminal, options: FilterOptions): Promise<Filter> {
  const { kind, queue, fate, cause, source, reason, title, search, where, since, until, state = 'dead' } = options;
  const queues = await chooseQueues(terminal, queue, {
    mayBeUnlisted: state === 'discarded' || state === 'any' || 'again' in options,
  });
  if (search !== undefined && !(await terminal.web.tryLogin()))
    terminal.note('Without a login, a search only reads titles and errors. Set INGESTION_TOKEN.');
  const filter = {
    state,
    ...chooseKinds(kind),
    ...queues,
    fate,
    source: source && sourceOfTitle(source),
    reason,
    title,
    q: search,
    where,
    died_from: since,
    died_before: until,
  };
  if (cause === undefined || isId(cause)) return { ...filter, cause_key: cause };
  const { rows: causes, more } = await readCauses(terminal, filter, MAX_CAUSES.searched);
  const matching = matchingCauses(causes, cause);
  const [found] = matching;
  // If the cause list was truncated, a text match could be ambiguous, so only accept an ID match.
  if (found && matching.length === 1 && (!more || found.cause_key.startsWith(cause)))
    return { ...filter, cause_key: found.cause_key };

  const listed = (some: Cause[]) => table(CAUSE_COLUMNS, some.slice(0, MAX_CAUSES.listed), terminal.width).join('\n');
  if (matching.length > 1)
    throw mistake(`--cause "${cause}" matches ${matching.length} causes. Give the ID of one:\n${listed(matching)}`);
  if (more)
    throw mistake('There are too many causes to search. Add a filter such as --kind, or give the whole cause_key.');
  if (causes.length === 0) throw mistake(`--cause "${cause}" matches no cause, because no letter is selected.`);
  throw mistake(
    `--cause "${cause}" matches no cause of the selected letters. The most frequent are:\n${listed(causes)}`,
  );
}

/** Finds causes by ID prefix, or else by their text. A cause's example error isn't searched, because it describes only one dead letter. */
function matchingCauses(causes: readonly Cause[], asked: string): Cause[] {
  const piece = asked.toLowerCase();
  const byId = piece.length < 8 ? [] : causes.filter(({ cause_key: key }) => key.startsWith(piece));
  return byId.length > 0 ? byId : causes.filter(({ cause }) => cause.toLowerCase().includes(piece));
}

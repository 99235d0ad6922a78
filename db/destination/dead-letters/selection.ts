// A selection says which dead letters a request is about. Lists, groups, explanations, exports, dry runs and operations all take this
// value, and only `conditionOf` turns it into SQL, so they cannot disagree.
import type { Where } from '../../../messages/fields/where.ts';
import type { DeadLetterReason } from '../../../messages/message.ts';
import { withoutUndefined } from '../../../runtime/options.ts';
import { FIRST_DIED_AT } from '../messages/columns.ts';
import { type Fate, fateOf } from './fates.ts';
import { IS_KNOWN } from './known.ts';
import type { Scope } from './scope.ts';

/** Only another program's letter can be `retrying`: it waits for an automatic retry, or for the outcome of one. */
export type LetterState = 'dead' | 'retrying' | 'discarded';
export type SelectedStates = LetterState | 'dead_or_retrying' | 'any';

/** SQL condition on `messages m`. It can use the index `letters_retrying`. */
export const IS_RETRYING_LETTER = `m.died_in is not null and m.state = 'waiting' and m.operation is null`;

// These are SQL for a selected row of `messages m`. A retrying letter is sorted by when we first read it, so that it keeps its place in a list.
export const STATE = `case m.state when 'waiting' then 'retrying' else m.state end`;
export const DIED_AT = 'coalesce(m.died_at, m.first_seen_at)';
export const REASON = `coalesce(m.reason, 'attempts_exhausted')`;

/** A dead letter must match every field that is set. Each operation stores its filter as it is. */
export interface DeadLetterFilter {
  /** Default: dead and discarded letters. Those that are named by their IDs can also be retrying. */
  state?: SelectedStates;
  source?: string;
  /** The name of a kind, followed by its aliases. */
  kinds?: readonly string[];
  /** The names and aliases of several kinds. */
  any_kind?: readonly string[];
  /** The queue in which another program's letter died. */
  queue?: string;
  /** A letter must have died in one of these. */
  queues?: readonly string[] | undefined;
  /** How the letter's last send has ended. */
  fate?: Fate;
  /** Whether a known cause mutes the letter. Only notifications use this. */
  known?: boolean;
  reason?: DeadLetterReason;
  cause_key?: string;
  /** Word prefixes to match in the title. Operations store their filters with this name, and the API calls it `title`. */
  product?: string;
  /** `died_from` (inclusive) and `died_before` (exclusive) are ISO 8601 timestamps. */
  died_from?: string;
  died_before?: string;
}

/** A letter must match every part that is set. */
export interface Selection {
  scope: Scope;
  /** Undefined if an operator has named the letters by their IDs. */
  filter?: DeadLetterFilter | undefined;
  messageIds?: readonly string[] | undefined;
  search?: Search | undefined;
  /** Limits the selection to the letters that were counted then, and have not changed since. */
  counted?: Counted | undefined;
}

/**
 * The part of a filter that looks into letters. A request evaluates it once, and its other statements use the `matches`. An operation
 * stores only these, because the values may name a person.
 */
export interface Search {
  q: string | undefined;
  where: readonly Where[];
  matches: readonly string[];
}

/** A row that has the time of a count, and may list its letters. */
export interface Counted {
  by: 'preview' | 'operation';
  id: string;
  /** How many letters the row lists. Undefined if it has no list. */
  listed: number | undefined;
  /** If true, a counted letter stays selected when it changes. */
  includesChanged?: boolean;
}

/** Returns the selection with these fields set in its filter. */
export const narrowed = (selection: Selection, filter: DeadLetterFilter): Selection => ({
  ...selection,
  filter: { ...selection.filter, ...filter },
});

/** Returns the IDs to which a selection is limited, if any. A search only has matches among the named letters. */
export const idsOf = ({ search, messageIds }: Selection): readonly string[] | undefined =>
  search?.matches ?? messageIds;

/** Returns the filter as operations and the audit log record it: with the fields of its conditions, but without their values. */
export function recordedFilter({ filter, search }: Selection): DeadLetterFilter | undefined {
  if (!search) return filter;
  const q = search.q === undefined ? undefined : '…';
  const where = search.where.length === 0 ? undefined : search.where.map(({ field }) => `${field} …`);
  return { ...filter, ...withoutUndefined({ q, where }) };
}

/** Converts a stored filter to the API's field names. */
export function askedFilter({
  product: title,
  kinds: [kind] = [],
  any_kind: kinds,
  queues,
  ...others
}: DeadLetterFilter) {
  return { ...others, ...withoutUndefined({ kind, kinds: kinds && [...kinds], queues: queues && [...queues], title }) };
}

export const hasTitle = (words: string): string =>
  `array_to_tsvector(ingestion.words_of(m.title)) @@ ingestion.words_query(${words})`;

/** The letters of some states, which have their own indexes. `time` is the column by which those are sorted. */
interface Part {
  sql: string;
  /** An index sorts the letters by `time`. A period selects them by `diedAt`. */
  time: string;
  diedAt: string;
  reason: string;
}

const ENDED: Part = { sql: 'm.died_at is not null', time: 'm.died_at', diedAt: 'm.died_at', reason: 'm.reason' };
const DEAD: Part = { ...ENDED, sql: `${ENDED.sql} and m.state = 'dead'` };
const RETRYING: Part = {
  sql: IS_RETRYING_LETTER,
  time: 'm.first_seen_at',
  diedAt: FIRST_DIED_AT,
  reason: `'attempts_exhausted'`,
};
const PARTS: Record<SelectedStates, Part[]> = {
  dead: [DEAD],
  discarded: [{ ...ENDED, sql: `${ENDED.sql} and m.state = 'discarded'` }],
  retrying: [RETRYING],
  dead_or_retrying: [DEAD, RETRYING],
  any: [ENDED, RETRYING],
};

function partsOf({ filter, messageIds }: Selection): Part[] {
  const state = filter?.state ?? (messageIds && 'any');
  return state ? PARTS[state] : [ENDED];
}

export const mayHaveRetrying = (selection: Selection): boolean => partsOf(selection).includes(RETRYING);

type Field = Exclude<keyof DeadLetterFilter, 'state'>;

const CONDITIONS: Record<Field, (value: string, filter: DeadLetterFilter, part: Part) => string> = {
  source: (value) => `m.source = ${value}`,
  // Use plain equality for a single kind. With `any`, the index scan would not return rows in `died_at` order.
  kinds: (value, { kinds }) => `m.kind = ${kinds?.length === 1 ? `(${value}::text[])[1]` : `any (${value}::text[])`}`,
  any_kind: (value) => `m.kind = any (${value}::text[])`,
  queue: (value) => `m.died_in = ${value}`,
  queues: (value) => `m.died_in = any (${value}::text[])`,
  fate: (value) => `exists (${fateOf('')} and s.state = ${value})`,
  known: (value) => `${IS_KNOWN} = ${value}`,
  reason: (value, _, { reason }) => `${reason} = ${value}`,
  cause_key: (value) => `m.cause_key = ${value}::uuid`,
  product: hasTitle,
  died_from: (value, _, { diedAt }) => `${diedAt} >= ${value}::timestamptz`,
  died_before: (value, _, { diedAt }) => `${diedAt} < ${value}::timestamptz`,
};

const COUNTS = {
  preview: { table: 'ingestion.previews', time: 'counted_at' },
  operation: { table: 'ingestion.operations', time: 'until' },
};

/** The letters of a list up to this length are looked up by their IDs. For a longer one, each batch would look up and sort all of them. */
export const SHORT_LIST = 1_000;

/** Uses subqueries, because with a join, each batch of an operation would scan the index from its start. */
function wasCounted({ by, listed, includesChanged }: Counted, id: string, hasRetrying: boolean): string[] {
  const { table, time } = COUNTS[by];
  const read = (value: string) => `(select ${value} from ${table} where id = ${id})`;
  // `died_at` is not enough. Another program's letter can die long before we read it, and one that is restored or not sent keeps its time.
  const checks = [`m.first_seen_at <= ${read(time)}`];
  // A retrying letter may have failed again since. That is no change, as long as no operator has acted on it.
  const isUntouched = hasRetrying ? 'm.died_in is not null and m.operation is null' : 'false';
  if (!includesChanged) checks.push(`(m.changed_at <= ${read(time)} or ${isUntouched})`);
  const indexed = hasRetrying ? [] : [`m.died_at <= ${read(time)}`];
  if (listed !== undefined && listed <= SHORT_LIST) indexed.push(`m.message_id in ${read('unnest(message_ids)')}`);
  else if (listed !== undefined) {
    // `width_bucket` is a binary search. The concatenation loads the array once, instead of once for each letter.
    const ids = read(`message_ids || '{}'::uuid[]`);
    checks.push(`${ids}[width_bucket(m.message_id, ${ids})] = m.message_id`);
  }
  // Without `coalesce`, the planner expects few letters to pass the checks, and sorts all of them for each batch.
  return [...indexed, `coalesce(${checks.join(' and ')}, false)`];
}

/** The batches of an operation follow the order of deaths. With the index of the queues, each batch would sort all remaining letters. */
function isInScope(queues: string, counted: Counted | undefined): string {
  const condition = `m.died_in = any (${queues}::text[])`;
  return counted?.by === 'operation' ? `coalesce(${condition}, false)` : condition;
}

export interface LetterCondition {
  sql: string;
  values: unknown[];
  /** `sql` holds if one of these does. `withoutWords` is a part without its title search, if it has one. */
  parts: { sql: string; time: string; withoutWords: string | undefined }[];
}

/** Returns a condition on `messages m` with its parameter values. Parameter numbers start at `first`. `others` are further conditions. */
export function conditionOf(selection: Selection, first: number, others: readonly string[] = []): LetterCondition {
  const { scope, filter = {}, counted } = selection;
  const values: unknown[] = [];
  const bind = (value: unknown) => `$${first + values.push(value) - 1}`;
  const fields = (Object.keys(CONDITIONS) as Field[]).filter((field) => (filter[field] ?? null) !== null);
  const bound = fields.map((field) => ({ field, value: bind(filter[field]) }));
  const ids = idsOf(selection);
  const common = [
    // The driver would escape each ID, which is slow for the matches of a search.
    ...(ids ? [`m.message_id = any (${bind(`{${ids.join()}}`)}::uuid[])`] : []),
    ...(scope ? [isInScope(bind(scope), counted)] : []),
    ...others,
    ...(counted ? wasCounted(counted, bind(counted.id), mayHaveRetrying(selection)) : []),
  ];
  const words = fields.indexOf('product');
  const parts = partsOf(selection).map((part) => {
    const conditions = [...bound.map(({ field, value }) => CONDITIONS[field](value, filter, part)), ...common];
    const all = (some: string[]) => [part.sql, ...some].join(' and ');
    const withoutWords = words < 0 ? undefined : all(conditions.toSpliced(words, 1));
    return { sql: all(conditions), time: part.time, withoutWords };
  });
  return { sql: `(${parts.map(({ sql }) => sql).join(' or ')})`, values, parts };
}

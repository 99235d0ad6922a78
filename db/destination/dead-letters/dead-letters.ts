import { causeOf } from '../../../messages/cause.ts';
import type { ForeignDeath } from '../../../messages/foreign-death.ts';
import type { DeadLetterReason, KeptMessage } from '../../../messages/message.ts';
import { LAST_ID, type Pool, rowsOf } from '../../pool.ts';
import { FIRST_DIED_AT } from '../messages/columns.ts';
import { MESSAGE_COLUMNS, type MessageColumns, messageReader } from '../messages/messages.ts';
import { TOTALS_NOW } from '../totals.ts';
import { WHY_NOT_CORRECTED } from './corrections.ts';
import { LETTER_FACTS, type LetterFacts } from './fates.ts';
import { totalsOfQueues } from './letters-sql.ts';
import type { Scope } from './scope.ts';
import {
  conditionOf,
  DIED_AT,
  type LetterCondition,
  type LetterState,
  mayHaveRetrying,
  narrowed,
  REASON,
  type Selection,
  STATE,
} from './selection.ts';

/** Search words count as common if they match at least one in this many dead letters. */
const COMMON = 20;

interface Page {
  sort: 'asc' | 'desc';
  limit: string;
  /** SQL for the time and the ID of a letter. The page begins after it. */
  after?: string | undefined;
}

/** Returns a query for the `died_at` and `message_id` of the first `limit` letters, sorted by `died_at`. */
export function firstLetters({ parts }: Pick<LetterCondition, 'parts'>, page: Page): string {
  const { sort, limit } = page;
  const all = parts.map((part) => `(${firstOfPart(part, page)})`).join(' union all ');
  return parts.length === 1 ? all : `select * from (${all}) p order by 1 ${sort}, 2 ${sort} limit ${limit}`;
}

/**
 * The planner cannot tell common words from rare ones, and would tokenize every title looking for a rare word. So the query scans the first
 * few rows in sort order, and falls back to the word index if too few match.
 */
function firstOfPart({ sql, time, withoutWords }: LetterCondition['parts'][number], { sort, limit, after }: Page) {
  const sorted = `order by ${time} ${sort}, m.message_id ${sort}`;
  const range = after === undefined ? 'true' : `(${time}, m.message_id) ${sort === 'asc' ? '>' : '<'} ${after}`;
  const first = (from: string) => `select ${time} as died_at, m.message_id from ${from} ${sorted} limit ${limit}`;
  const among = (condition: string) => `ingestion.messages m where ${condition} and ${range}`;
  if (withoutWords === undefined) return first(among(sql));
  const nearest = `(select * from ${among(withoutWords)} ${sorted} limit ${limit}::bigint * ${COMMON}) m where ${sql}`;
  const isEnough = `(select count(*) from near) = ${limit}`;
  return `with near as materialized (${first(nearest)})
          select * from near where ${isEnough}
           union all (${first(`(select * from ${among(sql)} offset 0) m where not ${isEnough}`)})`;
}

export interface Death {
  cycle: number;
  attempt: number;
  reason: DeadLetterReason;
  errorKind: string;
  errorMessage: string;
}

export interface DeadLetterRow extends Death, Partial<Pick<ForeignDeath, 'queue' | 'death'>> {
  messageId: string;
  state: LetterState;
  source: string;
  kind: string;
  causeKey: string;
  title: string | null;
  firstSeenAt: Date;
  diedAt: Date;
  died: string;
  facts: LetterFacts | null;
  notCorrected?: string;
  /** Set if an operation has discarded the letter. */
  discarded?: { actor: string; reason: string | null };
}

const DISCARDED = `case when m.state = 'discarded' then (
  select json_build_object('actor', actor, 'reason', comment) from ingestion.operations where id = m.operation and act = 'discard') end`;

/** A pagination cursor. Its timestamp is a string of epoch microseconds, because a `Date` would lose precision. */
export interface LetterPlace {
  died: string;
  messageId: string;
}

const SHOWN_DIED_AT = `coalesce(m.died_at, ${FIRST_DIED_AT})`;

const COLUMNS = `m.message_id as "messageId", ${STATE} as state, m.source, m.kind, ${REASON} as reason, m.error_kind as "errorKind",
  m.error_message as "errorMessage", m.cause_key as "causeKey", m.title, m.cycle, m.attempt, m.died_in as queue, m.died_of as death,
  m.first_seen_at as "firstSeenAt", ${SHOWN_DIED_AT} as "diedAt", (extract(epoch from ${DIED_AT}) * 1000000)::bigint::text as died,
  ${LETTER_FACTS} as facts, ${WHY_NOT_CORRECTED} as "notCorrected", ${DISCARDED} as discarded`;

/** Like `rowsOf`, for a query of `COLUMNS`. Only the letters of other programs get a queue. */
const readRows = async <Row extends DeadLetterRow>(pool: Pool, text: string, values: unknown[]): Promise<Row[]> =>
  (await rowsOf<Omit<Row, 'notCorrected'> & { notCorrected: Buffer | null }>(pool, text, values)).map(
    ({ queue, death, notCorrected: why, discarded, ...row }) =>
      ({
        ...row,
        ...(queue && { queue, death }),
        ...(why && { notCorrected: why.toString() }),
        ...(discarded && { discarded }),
      }) as unknown as Row,
  );

export interface LetterOrder {
  order: 'newest' | 'oldest';
  after: LetterPlace | undefined;
}

/** Like `firstLetters`, for the `$3` letters that follow the place in `$1` and `$2`. */
export function pageOfLetters(condition: LetterCondition, order: LetterOrder['order']): string {
  const [start, sort] = order === 'newest' ? (['infinity', 'desc'] as const) : (['-infinity', 'asc'] as const);
  const time = `coalesce(timestamptz 'epoch' + $1::text::float8 * interval '1 microsecond', '${start}')`;
  return firstLetters(condition, { sort, limit: '$3', after: `(${time}, coalesce($2::uuid, '${LAST_ID}'))` });
}

export async function readDeadLetters(
  pool: Pool,
  selection: Selection,
  { order, limit, after }: LetterOrder & { limit: number },
): Promise<DeadLetterRow[]> {
  const condition = conditionOf(selection, 4);
  const sort = order === 'newest' ? 'desc' : 'asc';
  // The index covers most filters, so rows that do not match are not read.
  return readRows(
    pool,
    `with page as materialized (${pageOfLetters(condition, order)})
     select ${COLUMNS} from page p join ingestion.messages m using (message_id)
      order by p.died_at ${sort}, p.message_id ${sort}`,
    [after?.died ?? null, after?.messageId ?? null, limit, ...condition.values],
  );
}

type LetterCount = Pick<DeadLetterRow, 'kind' | 'source' | 'state' | 'reason'> & { letters: number };

/** Counts dead letters, including discarded ones. Totals without a `cause_key` are skipped, because retention has deleted their messages. */
export const countLetters = (pool: Pool, scope: Scope, kinds?: readonly string[]): Promise<LetterCount[]> =>
  rowsOf(
    pool,
    `select kind, source, state, reason, sum(messages)::float8 as letters from ${scope ? totalsOfQueues('$2') : TOTALS_NOW} t
      where (state = 'dead' or state = 'discarded' and cause_key is not null) and ($1::text[] is null or kind = any ($1))
      group by 1, 2, 3, 4 having sum(messages) > 0`,
    scope ? [kinds, scope] : [kinds],
  );

export interface LetterGroup {
  causeKey: string;
  cause: string;
  letters: number;
  /** The counts by source and kind. */
  parts: { source: string; kind: string; letters: number }[];
  /** The counts of other programs' letters by queue, largest first. */
  queues?: { queue: string; letters: number }[];
  death?: ForeignDeath['death'];
  reason: DeadLetterReason;
  errorKind: string;
  firstDiedAt: Date;
  lastDiedAt: Date;
  example: { messageId: string; title: string | null; errorMessage: string };
}

interface GroupPlace {
  letters: number;
  causeKey: string;
}

type CountedGroup = Pick<LetterGroup, 'causeKey' | 'letters' | 'parts'>;

/** Largest group first. Uses the precomputed totals, but falls back to counting rows if the selection has a scope, a queue, a fate, a time range or a search. */
export async function readLetterGroups(
  pool: Pool,
  selection: Selection,
  limit: number,
  after: GroupPlace | undefined,
): Promise<LetterGroup[]> {
  const { scope, filter = {}, messageIds, search, counted: time } = selection;
  const { queue, queues: anyQueue, fate, product, died_from: from, died_before: before } = filter;
  const lackedByTotals = [scope ?? undefined, queue, anyQueue, fate, product, from, before, messageIds, search, time];
  const isTotal = lackedByTotals.every((part) => part === undefined) && !mayHaveRetrying(selection);
  const { sql, values } = conditionOf(selection, 4);
  // Each statement with all the matches of a search is slow, so we describe a group by its first and last matches alone.
  const ids = search ? `array_agg(m.message_id order by ${DIED_AT}, m.message_id)` : 'null::uuid[]';
  const counted = isTotal
    ? `select cause_key, source, kind, sum(messages) as letters, ${ids} as ids from ${TOTALS_NOW} m
        where m.cause_key is not null and ${sql.replace('m.died_at is not null', `m.state <> 'waiting'`)} group by 1, 2, 3 having sum(messages) > 0`
    : `select m.cause_key, m.source, m.kind, count(*) as letters, ${ids} as ids from ingestion.messages m where ${sql} group by 1, 2, 3`;
  const { rows: groups } = await pool.query<CountedGroup & { ends: string[] }>(
    `select cause_key as "causeKey", sum(letters)::float8 as letters, array_agg(ids[1]) || array_agg(ids[cardinality(ids)]) as ends,
            json_agg(json_build_object('source', source, 'kind', kind, 'letters', letters) order by source, kind) as parts
       from (${counted}) c group by cause_key
     having $1::float8 is null or (-sum(letters), cause_key) > (-$1::float8, $2::uuid)
      order by sum(letters) desc, cause_key limit $3`,
    [after?.letters ?? null, after?.causeKey ?? null, limit, ...values],
  );
  const described = await Promise.all(
    groups.map(({ ends, ...group }) =>
      describeGroup(pool, group, { ...selection, search: search && { ...search, matches: ends } }),
    ),
  );
  const found = described.filter((group) => group !== undefined);
  const queues = await countByQueue(
    pool,
    found.flatMap(({ causeKey, death }) => (death ? causeKey : [])),
    selection,
  );
  return found.map((group) => (group.death ? { ...group, queues: queues.get(group.causeKey) ?? [] } : group));
}

/** Counts the letters of these causes by the queue in which they died, largest first. */
export async function countByQueue(pool: Pool, causeKeys: readonly string[], selection: Selection) {
  const { sql, values } = conditionOf(selection, 2);
  const text = `
    select cause_key, json_agg(json_build_object('queue', died_in, 'letters', letters) order by letters desc, died_in)
      from (select cause_key, died_in, count(*) as letters from ingestion.messages m
             where died_in is not null and cause_key = any ($1::uuid[]) and ${sql} group by 1, 2) counts group by 1`;
  type Row = [string, NonNullable<LetterGroup['queues']>];
  return new Map(
    causeKeys.length > 0 ? await rowsOf<Row>(pool, { rowMode: 'array', text, values: [causeKeys, ...values] }) : [],
  );
}

/** Returns undefined if the group has become empty since it was counted. */
async function describeGroup(pool: Pool, group: CountedGroup, selection: Selection): Promise<LetterGroup | undefined> {
  const condition = conditionOf(narrowed(selection, { cause_key: group.causeKey }), 1);
  const end = (sort: 'asc' | 'desc') => `(${firstLetters(condition, { sort, limit: '1' })})`;
  const text = `select ${COLUMNS}, (select ${SHOWN_DIED_AT} from ingestion.messages m where m.message_id = f.message_id) as "firstDiedAt"
                  from ${end('desc')} l join ingestion.messages m using (message_id), ${end('asc')} f`;
  const [last] = await readRows<DeadLetterRow & { firstDiedAt: Date }>(pool, text, condition.values);
  return (
    last && {
      ...group,
      cause: causeOf(last.errorMessage),
      ...(last.death && { death: last.death }),
      reason: last.reason,
      errorKind: last.errorKind,
      firstDiedAt: last.firstDiedAt,
      lastDiedAt: last.diedAt,
      example: { messageId: last.messageId, title: last.title, errorMessage: last.errorMessage },
    }
  );
}

/** An entry in a dead letter's history, along with the failure that preceded it. */
export interface LetterEvent extends Death {
  at: Date;
  actor: string;
  /** An `update` is not an operator's action. It means that the row changed at its source. */
  act: 'redrive' | 'edit' | 'discard' | 'restore' | 'update';
  operationId: string | null;
  /** The queue that the operator has chosen for a redrive. */
  to: string | null;
  comment: string | null;
  diedAt: Date;
  /** Both bodies are truncated to `MAX_SHOWN_BYTES`. */
  bodyBefore: Buffer | null;
  bodyAfter: Buffer | null;
}

/** Caps how much of a body is read, because dead letters can be arbitrarily large. */
export const MAX_SHOWN_BYTES = 1_048_576;

export type LetterDetails = KeptMessage & {
  title: string | null;
  foreign: ForeignDeath | null;
  facts: LetterFacts | null;
  notCorrected?: string;
  causeKey: string | null;
  errorStack: string | null;
  firstSeenAt: Date;
  /** The body's full size, before truncation to `MAX_SHOWN_BYTES`. Null if the body was deleted. */
  bodyBytes: number | null;
  /** Oldest first. */
  events: LetterEvent[];
};

/** Returns undefined if the message was never dead-lettered. */
export async function readLetterDetails(pool: Pool, messageId: string): Promise<LetterDetails | undefined> {
  type Columns = [
    title: string | null,
    foreign: ForeignDeath | null,
    facts: LetterFacts | null,
    notCorrected: Buffer | null,
    causeKey: string | null,
    errorStack: string | null,
    firstSeenAt: Date,
    bodyBytes: number | null,
  ];
  const [[row], events] = await Promise.all([
    rowsOf<[...Columns, ...MessageColumns]>(pool, {
      name: 'read_letter_details',
      rowMode: 'array',
      text: `
        select m.title, case when m.died_in is not null then json_build_object('queue', m.died_in, 'death', m.died_of) end,
               ${LETTER_FACTS}, ${WHY_NOT_CORRECTED}, m.cause_key, m.error_stack, m.first_seen_at, b.size, ${MESSAGE_COLUMNS}
          from ingestion.messages m left join lateral (
                 select traceparent, progress, life, substring(body from 1 for ${MAX_SHOWN_BYTES}) as body, octet_length(body) as size
                   from ingestion.message_bodies where message_id = m.message_id) b on true
         where m.message_id = $1::uuid`,
      values: [messageId],
    }),
    rowsOf<LetterEvent>(pool, {
      name: 'read_letter_events',
      text: `
        select a.at, coalesce(o.actor, '') as actor, coalesce(o.act, 'update') as act, o.id as "operationId", o.to_queue as "to", o.comment,
               a.cycle, a.attempt, a.reason, a.error_kind as "errorKind", a.error_message as "errorMessage", a.died_at as "diedAt",
               substring(a.body_before from 1 for ${MAX_SHOWN_BYTES}) as "bodyBefore",
               substring(o.body from 1 for ${MAX_SHOWN_BYTES}) as "bodyAfter"
          from ingestion.acts a left join ingestion.operations o on o.id = a.operation where a.message_id = $1::uuid order by a.at, o.ordered_at`,
      values: [messageId],
    }),
  ]);
  if (row === undefined) return undefined;
  const [title, foreign, facts, why, causeKey, errorStack, firstSeenAt, bodyBytes, ...columns] = row;
  const message = messageReader()(...columns);
  if (!foreign && events.length === 0 && message.state !== 'dead' && message.state !== 'discarded') return undefined;
  // An `update` event records only the old body. Its new body is the old body of the next event that has one, or else the message's current body.
  let bodyAfter = message.body() ?? null;
  for (const event of events.toReversed()) {
    if (event.act === 'update') event.bodyAfter = bodyAfter;
    bodyAfter = event.bodyBefore ?? bodyAfter;
  }
  const notCorrected = why && { notCorrected: why.toString() };
  return { ...message, ...notCorrected, title, foreign, facts, causeKey, errorStack, firstSeenAt, bodyBytes, events };
}

/** SQL that checks if message `m` still has an edited body. It does if only redrives followed the edit, since a new version replaces the body. */
export const IS_EDITED = `
  m.operation is not null and exists (
    select from (select a.cycle, o.act, count(*) over (order by a.cycle desc) as cycles
                   from ingestion.acts a join ingestion.operations o on o.id = a.operation
                  where a.message_id = m.message_id and o.act in ('edit', 'redrive')) begun
     where act = 'edit' and cycle + cycles = m.cycle)`;

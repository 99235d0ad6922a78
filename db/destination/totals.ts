import { MAX_IGNORED_TYPES } from '../../messages/ignored.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import type { MessageState } from '../../messages/message.ts';
import { pluginsOf } from '../../messages/plugin.ts';
import { inTransaction, type Pool, type PoolClient, rowsOf, takesLock } from '../pool.ts';
import { DEAD_OF_UNKNOWN_FATE } from './dead-letters/fates.ts';

/** @internal */
declare module '../../messages/plugin.ts' {
  interface Plugin {
    /** Loads the plugin's own totals, which consumers and web processes keep up to date. */
    totals?: () => Promise<PluginTotals>;
  }
}

export interface Total {
  source: string;
  state: MessageState;
  /** The attempt number on which these messages succeeded. Null unless their state is `stored`. */
  attempt: number | null;
  /** The reason for dead or discarded messages. In other states, this is `filtered`, `replaced`, `scheduled` or null. */
  reason: string | null;
  messages: number;
  /** Total value of the stored messages, as a decimal string. */
  amount: string;
}

/** The totals plus their pending changes. The sum is exact at every commit. */
export const TOTALS_NOW = '(select * from ingestion.totals union all select * from ingestion.totals_changes)';

/** Counts messages by source, state, attempt and reason. For kinds with steps, the attempt number is ignored, because every step increases it. */
export const readTotals = (
  pool: Pool,
  withSteps: readonly string[] = [],
  kinds?: readonly string[],
): Promise<Total[]> =>
  rowsOf(pool, {
    name: 'read_totals',
    text: `
      select source, state, attempt, reason, sum(messages)::float8 as messages, sum(amount)::text as amount
        from (select source, state, case when kind <> all ($1::text[]) then attempt end as attempt, reason, messages, amount
                from ${TOTALS_NOW} n where $2::text[] is null or kind = any ($2)) t
       group by source, state, attempt, reason
      having sum(messages) <> 0 or sum(amount) <> 0 order by source, state, attempt, reason`,
    values: [withSteps, kinds],
  });

/** `failed` counts dead and discarded messages. `filtered` counts source rows excluded by a filter. */
type Settled = Record<'stored' | 'failed' | 'filtered', number>;

export async function countSettled(pool: Pool): Promise<Map<string, Settled>> {
  const rows = await rowsOf<Settled & { kind: string }>(
    pool,
    `select kind, coalesce(sum(messages) filter (where state = 'stored'), 0)::float8 as stored,
            coalesce(sum(messages) filter (where state in ('dead', 'discarded')), 0)::float8 as failed,
            coalesce(sum(messages) filter (where state = 'deleted' and reason = 'filtered'), 0)::float8 as filtered
       from ${TOTALS_NOW} t group by kind`,
  );
  return new Map(rows.map(({ kind, ...counts }) => [kind, counts]));
}

/** The balance of a webhook source or another program's queue. The `received` count includes only new messages. */
export type ReceivedBook = {
  source: string;
  replaced?: number;
  repeated?: number;
  unknownFates?: number;
  ignoredTypes?: Record<string, number> | null;
} & Record<'received' | 'duplicates' | 'ignored' | 'waiting' | 'stored' | 'dead' | 'discarded', number>;

/** Builds SQL that sums a query's `(type, count)` rows into a JSON object of the most frequent types, or null if there are no rows. */
export const topTypesOf = (query: string): string => `
  (select jsonb_object_agg(type, events)
     from (select type, sum(n::bigint) as events from (${query}) counts (type, n) group by 1 order by 2 desc, 1 limit ${MAX_IGNORED_TYPES}) top)`;

/** Returns SQL that adds a query's rows, one for each source, to the counters in `slot`. */
export const addReceived = (counts: string, slot: string): string => `
  insert into ingestion.received_totals as t (source, received, duplicates, ignored, ignored_types, slot)
  select *, ${slot} from (${counts}) counts order by 1
      on conflict (source, slot) do update
     set received = t.received + excluded.received, duplicates = t.duplicates + excluded.duplicates, ignored = t.ignored + excluded.ignored,
         ignored_types = case when excluded.ignored_types is null then t.ignored_types else
           ${topTypesOf('select * from jsonb_each_text(t.ignored_types) union all select * from jsonb_each_text(excluded.ignored_types)')} end`;

/** Reads the balance for `sources` and any other source that has received messages. Uses one statement to get a consistent snapshot. */
export const readReceivedBalance = (pool: Pool, sources: readonly string[]): Promise<ReceivedBook[]> =>
  rowsOf(pool, {
    name: 'read_received_books',
    text: `
      select source, r.received, r.duplicates, r.ignored,
             ${topTypesOf('select e.* from ingestion.received_totals s, jsonb_each_text(s.ignored_types) e where s.source = r.source')} as "ignoredTypes",
             (select coalesce(sum(s.repeats), 0)::float8 from ingestion.letter_sends s
               where s.repeats > 0 and s.origin <> 'return' and (select source from ingestion.messages where message_id = s.message_id) = r.source) as repeated,
             (select count(*)::float8 from ${DEAD_OF_UNKNOWN_FATE} where m.source = r.source) as "unknownFates",
             coalesce(sum(t.messages) filter (where t.state = 'waiting'), 0)::float8 as waiting,
             coalesce(sum(t.messages) filter (where t.state = 'stored'), 0)::float8 as stored,
             coalesce(sum(t.messages) filter (where t.state = 'dead'), 0)::float8 as dead,
             coalesce(sum(t.messages) filter (where t.state = 'discarded'), 0)::float8 as discarded,
             coalesce(sum(t.messages) filter (where t.reason = 'replaced'), 0)::float8 as replaced
        from (select source, sum(received)::float8 as received, sum(duplicates)::float8 as duplicates, sum(ignored)::float8 as ignored
                from (select source, received, duplicates, ignored from ingestion.received_totals
                      union all select unnest($1::text[]), 0, 0, 0) c group by source) r
             left join ${TOTALS_NOW} t using (source)
       group by 1, 2, 3, 4 order by 1`,
    values: [sources],
  });

export const readReceivingSources = async (pool: Pool): Promise<string[]> =>
  (
    await rowsOf<[string]>(pool, { rowMode: 'array', text: 'select distinct source from ingestion.received_totals' })
  ).flat();

/** Counts, per source, the dead letters that are failed deletions. These rows no longer exist in the source. */
export async function countFailedDeletions(pool: Pool): Promise<Map<string, number>> {
  const rows = await rowsOf<{ source: string; letters: number }>(pool, {
    name: 'count_failed_deletions',
    text: `
      select source, count(*)::int as letters from ingestion.messages
       where died_at is not null and row_key is not null and version is not null and content is null group by source`,
  });
  return new Map(rows.map(({ source, letters }) => [source, letters]));
}

export async function readNextDue(pool: Pool): Promise<Date | undefined> {
  const text = 'select due_at from ingestion.messages where due_at is not null order by due_at limit 1';
  return (await rowsOf<{ due_at: Date }>(pool, { name: 'read_next_due', text }))[0]?.due_at;
}

export async function readUnknownMessages(
  pool: Pool | PoolClient,
  messageIds: readonly string[],
): Promise<Set<string>> {
  const { rows } = await pool.query<{ message_id: string }>({
    name: 'read_unknown_messages',
    text: `select i.message_id from unnest($1::uuid[]) as i (message_id)
            where not exists (select from ingestion.messages m where m.message_id = i.message_id)`,
    values: [messageIds],
  });
  return new Set(rows.map((row) => row.message_id));
}

/** The batch size for folding changes into the totals. Keeps each statement short even with months of backlog. */
const TOTALS_AT_ONCE = 100_000;
const LOCK = 'order-ingestion totals';

/** Totals that a plugin keeps in its own tables. They are updated along with the message totals, under the same lock. */
export interface PluginTotals {
  /** Folds one batch of pending changes into the totals. */
  fold(client: PoolClient): Promise<{ hasChanged: boolean; hasMore: boolean }>;
  /** Resolves with true if changes have been pending long enough to suggest that no web process is folding them. */
  isOverdue(client: PoolClient): Promise<boolean>;
}

export const pluginTotalsOf = (kinds: Kinds): Promise<PluginTotals[]> =>
  Promise.all(pluginsOf(kinds).flatMap(({ totals }) => totals?.() ?? []));

/** Merges pending changes into the totals, unless another process is doing so. Resolves with true if plugin totals may have changed. */
export const foldTotals = (pool: Pool, ofPlugins: readonly PluginTotals[] = []): Promise<boolean> =>
  inTransaction(pool, async (client) => {
    if (!(await takesLock(client, LOCK))) return ofPlugins.length > 0;
    await foldMessages(client);
    let hasChanged = false;
    for (const totals of ofPlugins) if ((await totals.fold(client)).hasChanged) hasChanged = true;
    return hasChanged;
  });

/**
 * Called by consumers to merge pending changes into the totals. Resolves with true if more may be pending. Plugin totals are only merged
 * when overdue, because a web process must merge them itself to notice that its live feed needs an update.
 */
export const foldUnattended = (pool: Pool, ofPlugins: readonly PluginTotals[]): Promise<boolean> =>
  inTransaction(pool, async (client) => {
    if (!(await takesLock(client, LOCK))) return false;
    let hasMore = (await foldMessages(client)) === TOTALS_AT_ONCE;
    for (const totals of ofPlugins)
      if ((await totals.isOverdue(client)) && (await totals.fold(client)).hasMore) hasMore = true;
    return hasMore;
  });

/** Deletes the counters for a webhook or queue. If more messages arrive later, the balance restarts from zero. */
export const forgetReceived = (pool: Pool, source: string): Promise<void> =>
  inTransaction(pool, async (client) => {
    // A concurrent fold could move the counts to a row that the deletion does not see.
    await client.query('select pg_advisory_xact_lock(hashtextextended($1, 0))', [LOCK]);
    await client.query('delete from ingestion.received_totals where source = $1', [source]);
  });

/** Each writing transaction has its own negative slot. A fold merges those into this one. */
const MERGED_SLOT = '0';
const SUMS_OF_CALLS = `
  select source, sum(received), sum(duplicates), sum(ignored),
         ${topTypesOf('select e.* from calls s, jsonb_each_text(s.ignored_types) e where s.source = c.source')}
    from calls c group by source`;

/** Resolves with the number of changes that were folded. */
async function foldMessages(client: PoolClient): Promise<number> {
  const { rows } = await client.query<{ changes: number }>({
    name: 'fold_totals',
    text: `
      with taken as (
        delete from ingestion.totals_changes
         where ctid = any (array(select ctid from ingestion.totals_changes limit ${TOTALS_AT_ONCE}))
        returning *
      ), added as (
        insert into ingestion.totals as t
        select kind, source, state, attempt, reason, cause_key, operation, sum(messages), sum(amount)
          from taken group by 1, 2, 3, 4, 5, 6, 7 having sum(messages) <> 0 or sum(amount) <> 0
        on conflict (kind, source, state, attempt, reason, cause_key, operation) do update
           set messages = t.messages + excluded.messages, amount = t.amount + excluded.amount
      ), calls as (
        delete from ingestion.received_totals where ctid = any (array(
          select ctid from ingestion.received_totals where slot < 0 limit ${TOTALS_AT_ONCE}))
        returning *
      ), merged as (${addReceived(SUMS_OF_CALLS, MERGED_SLOT)})
      select count(*)::int as changes from taken`,
  });
  await client.query('delete from ingestion.totals where messages = 0 and amount = 0');
  return rows[0]?.changes ?? 0;
}

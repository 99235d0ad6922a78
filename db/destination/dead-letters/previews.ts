// Counts the letters that a command would take, and remembers them for the operation that follows.
import { randomUUID } from 'node:crypto';
import { cancelOnAbort } from '../../cancel.ts';
import { inTransaction, type Pool, type PoolClient, rowsOf } from '../../pool.ts';
import { countUnknownAmong } from './fates.ts';
import type { Scope } from './scope.ts';
import { type Counted, narrowed, REASON } from './selection.ts';
import { conditionOfAction, leavesOutUnknownFates, type Selecting, takenBy, TURN } from './taken.ts';
import { lettersOf } from './letters-sql.ts';

export interface Preview {
  id: string;
  count: number;
  /** How many of them are retrying. */
  retrying: number;
  sources: { source: string; count: number }[];
  kinds: { kind: string; count: number }[];
  causes: { causeKey: string; reason: string; errorKind: string; errorMessage: string; count: number }[];
}

/** Each new preview deletes those that are older than a day. */
const EXPIRED = `expired as (
  delete from ingestion.previews
   where id in (select id from ingestion.previews where counted_at < now() - interval '1 day' for update skip locked))`;

/** Returns CTEs that store the preview `$1`. `ids` is SQL for a set of IDs, and `queues` for the column of that name. */
const storing = (ids: string, queues = 'null') => `${EXPIRED}, stored as (
  insert into ingestion.previews (id, counted_at, message_ids, queues) values ($1, clock_timestamp(), array(select ${ids} order by 1), ${queues}))`;

/** This is null if a job is among the letters. */
const QUEUES_OF_FITTING = `case when not exists (select from fitting where died_in is null) then array(select distinct died_in from fitting) end`;

/** Summarizes the dead letters that a command would select right now. Aborting `signal` also cancels the query on the server. */
export const previewCommand = (pool: Pool, command: Selecting, signal: AbortSignal): Promise<Preview> =>
  inTransaction(pool, (client) => cancelOnAbort(client, signal, () => storePreview(client, command)));

async function storePreview(client: PoolClient, command: Selecting): Promise<Preview> {
  const id = randomUUID();
  const { rows: taken, values } = takenBy(command, 2);
  const { rows } = await client.query<Omit<Preview, 'id'>>(
    `with fitting as materialized (
       select m.source, m.kind, m.cause_key, m.died_in, count(*)::int as count, array_agg(m.message_id) as ids,
              count(*) filter (where m.state = 'waiting') as retrying
         from ${taken} m group by 1, 2, 3, 4
     ), ${storing('unnest(ids) from fitting', QUEUES_OF_FITTING)}
     select coalesce(sum(count), 0)::int as count, coalesce(sum(retrying), 0)::int as retrying,
            coalesce((select json_agg(s order by s.source)
                        from (select source, sum(count)::int as count from fitting group by 1) s), '[]') as sources,
            coalesce((select json_agg(k order by k.kind)
                        from (select kind, sum(count)::int as count from fitting group by 1) k), '[]') as kinds,
            coalesce((select json_agg(c) from (
              select f.cause_key as "causeKey", ${REASON} as reason, m.error_kind as "errorKind", m.error_message as "errorMessage", f.count
                from (select cause_key, sum(count)::int as count, (array_agg(ids[1]))[1] as example from fitting
                       group by 1 order by 2 desc, 1 limit 20) f
                     join ${lettersOf(command)} m on m.message_id = f.example order by f.count desc, f.cause_key) c), '[]') as causes
       from fitting`,
    [id, ...values],
  );
  return { id, count: 0, retrying: 0, sources: [], kinds: [], causes: [], ...rows[0] };
}

/** Stores the preview of an erasure, and resolves with its ID. */
export async function storeIds(pool: Pool, ids: readonly string[]): Promise<string> {
  const id = randomUUID();
  await pool.query(`with ${storing('distinct unnest($2::uuid[])')} select`, [id, ids]);
  return id;
}

export async function readPreviewedIds(pool: Pool, id: string): Promise<Set<string>> {
  const text = 'select unnest(message_ids) as id from ingestion.previews where id = $1';
  return new Set((await rowsOf<{ id: string }>(pool, text, [id])).map((row) => row.id));
}

/** Resolves with undefined if the preview has been deleted, has never existed, or has counted letters outside the scope. */
export async function findPreview(pool: Pool, scope: Scope, id: string): Promise<Counted | undefined> {
  const text = `select 'preview' as by, id, cardinality(message_ids) as listed from ingestion.previews
                 where id = $1 and ($2::text[] is null or queues <@ $2)`;
  return (await rowsOf<Counted>(pool, text, [id, scope]))[0];
}

/** Returns the IDs of up to `limit` dead letters of this kind that the command would select, oldest first. */
export async function readSelected(pool: Pool, command: Selecting, kind: string, limit: number): Promise<string[]> {
  const { rows, values } = takenBy(command, 2);
  const text = `select m.message_id from ${rows} m where m.kind = $1 order by ${TURN} limit ${limit}`;
  return (await rowsOf<{ message_id: string }>(pool, text, [kind, ...values])).map(({ message_id: id }) => id);
}

/** Counts the letters that match the command's filter, but are left out because their fate is unknown. */
export async function countLeftOut(pool: Pool, command: Selecting): Promise<number> {
  const { act, selection, again } = command;
  if (again || !leavesOutUnknownFates(act, selection)) return 0;
  const unknown = narrowed({ ...selection, counted: undefined }, { fate: 'unknown' });
  return countUnknownAmong(pool, conditionOfAction({ ...command, selection: unknown }, 1));
}

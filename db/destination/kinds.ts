import { type Pool, rowsOf } from '../pool.ts';

/** How often a consumer tells the destination that it still handles its kinds, in milliseconds. */
export const CONFIRM_INTERVAL = 20_000;

export interface RegisteredKind {
  name: string;
  lane: string;
  ordered: boolean;
  /** Whether a running consumer handles this kind and consumes its lane. */
  isServed: boolean;
}

/** Adds or updates kinds. Never removes any, because this consumer may have an older config that lacks kinds that are in use. */
export async function registerKinds(pool: Pool, kinds: readonly RegisteredKind[]): Promise<void> {
  await pool.query(
    `insert into ingestion.kinds
     select name, lane, ordered, case when "isServed" then now() end
       from json_to_recordset($1) as k (name text, lane text, ordered boolean, "isServed" boolean) order by name
     on conflict (name) do update set lane = excluded.lane, ordered = excluded.ordered, served_at = excluded.served_at
      where excluded.served_at is not null`,
    [JSON.stringify(kinds)],
  );
}

/** Also reads `lanes`, because releases up to 1.3.0 register kinds only in that table. */
export const readKinds = (pool: Pool): Promise<RegisteredKind[]> =>
  rowsOf(
    pool,
    `select name, lane, ordered, (served_at > now() - interval '${3 * CONFIRM_INTERVAL} ms') is true as "isServed" from ingestion.kinds
     union all
     select kind, name, false, false from ingestion.lanes, unnest(kinds) as kind where kind not in (select name from ingestion.kinds)`,
  );

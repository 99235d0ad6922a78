import { hasRow, type Pool, rowsOf } from '../pool.ts';

/** How often a consumer tells the destination that it still handles its kinds, in milliseconds. */
export const CONFIRM_INTERVAL = 20_000;

export interface RegisteredKind {
  name: string;
  lane: string;
  ordered: boolean;
  /** Whether a running consumer handles this kind and consumes its lane. */
  isServed: boolean;
}

/** Limits how many of the messages that were sent before their kind was registered move to its lane, so that the first ones start soon. */
const CLAIMED_AT_ONCE = 5_000;

/**
 * Adds or updates kinds. Never removes any, because this consumer may have an older config that lacks kinds that are in use.
 * The same statement confirms the `schedules` that are stored as given. Resolves with the names of those among them that are not due.
 */
export async function registerKinds(
  pool: Pool,
  kinds: readonly (RegisteredKind & { firstName?: string })[],
  schedules: readonly { name: string; names: string[]; cron: string; timeZone: string }[] = [],
): Promise<string[]> {
  const confirmed = await rowsOf<{ name: string; isDue: boolean }>(
    pool,
    `with registered as (
       insert into ingestion.kinds
       select name, lane, ordered, case when "isServed" then now() end, "firstName"
         from json_to_recordset($1) as k (name text, lane text, ordered boolean, "isServed" boolean, "firstName" text) order by name
       on conflict (name) do update
          set lane = excluded.lane, ordered = excluded.ordered, served_at = excluded.served_at, first_name = excluded.first_name
        where excluded.served_at is not null
       returning ingestion.claim_sent(name, lane, case when not ordered then ${CLAIMED_AT_ONCE} end)
     ), matching as (
       select s.id, w.name from ingestion.schedules s, json_to_recordset($2) as w (name text, names text[], cron text, "timeZone" text)
        where s.names && w.names and (s.cron, s.time_zone) = (w.cron, w."timeZone") for update of s skip locked
     )
     update ingestion.schedules s set confirmed_at = greatest(confirmed_at, now()) from matching m where s.id = m.id
     returning name, next_at <= now() as "isDue"`,
    [JSON.stringify(kinds), JSON.stringify(schedules)],
  );
  return confirmed.flatMap(({ name, isDue }) => (isDue ? [] : name));
}

/** Resolves with the kinds whose keys have so far been derived from another name than `firstName`. */
export const findOtherFirstNames = (pool: Pool, kinds: readonly { name: string; firstName: string }[]) =>
  rowsOf<{ kind: string; former: string }>(
    pool,
    `select distinct on (first_name) name as kind, first_name as former
       from ingestion.kinds join json_to_recordset($1) as k (name text, "firstName" text) using (name) where first_name <> "firstName"`,
    [JSON.stringify(kinds)],
  );

/** Whether another call of `registerKinds` would move more messages of these kinds to their lanes. */
export const hasUnclaimed = (pool: Pool, names: readonly string[]): Promise<boolean> =>
  hasRow(
    pool,
    `select from unnest($1::text[]) name, lateral (select from ingestion.arrivals where lane = '?' || name order by at limit 1) a`,
    [names],
  );

/** Whether a commit with `sendIn` is under way that has not found one of these kinds registered. */
export const hasEarlySenders = (pool: Pool, names: readonly string[]): Promise<boolean> =>
  hasRow(
    pool,
    `select from unnest($1::text[]) name where not pg_try_advisory_xact_lock(hashtextextended('ingestion.unregistered ' || name, 0))`,
    [names],
  );

export const readKinds = (pool: Pool): Promise<RegisteredKind[]> =>
  rowsOf(
    pool,
    `select name, lane, ordered, (served_at > now() - interval '${3 * CONFIRM_INTERVAL} ms') is true as "isServed" from ingestion.kinds`,
  );

import type { Pool } from '../pool.ts';
import { askSource } from '../source/identity.ts';
import { type Entries, type Publishable, SERVER, setLocally, WITHOUT_SYNC } from './pages.ts';
import { changesOf, keyNames } from './table.ts';

/** Adds rows to the list of changes, whether they exist or not. */
export async function publishAgain(
  pool: Pool,
  { shape }: Publishable,
  keys: readonly (readonly string[])[],
): Promise<void> {
  const types = shape.key.map(({ type }, n) => `$${n + 1}::text[]::${type}[]`);
  await askSource(pool, {
    text: `insert into ${changesOf(shape)} (${keyNames(shape).join(', ')}, rows) select *, 0 from unnest(${types.join(', ')})`,
    values: shape.key.map((_, n) => keys.map((key) => key[n])),
  });
}

/**
 * Removes what was published from the list of changes. Rows that have changed since stay in it. Resolves with false, and changes nothing, if
 * the server was restarted or replaced after the entries were read.
 */
export async function confirmChanges(
  pool: Pool,
  { shape }: Publishable,
  { numbers, places, server }: Entries,
): Promise<boolean> {
  const [row] = await askSource<{ here: boolean }>(pool, {
    // A place may have been used again, so the number has to match, too. The subquery makes PostgreSQL go to the places instead of scanning.
    text: `
      with gone as (
        delete from ${changesOf(shape)} where ctid = any (array(select unnest($2::tid[]))) and n = any ($3::bigint[]) and ${SERVER} = $4
        returning rows
      ), counted as (
        update ingestion.attached_tables set published = published + sum.rows
          from (select sum(rows) as rows from gone) sum where name = $1 and sum.rows <> 0
      )
      select ${SERVER} = $4 as here, ${setLocally(WITHOUT_SYNC)}`,
    values: [shape.name, places, numbers, server],
  });
  return row?.here === true;
}

/** Resolves with the last entry in the list of changes, or undefined if it is empty. */
export async function lastChange(pool: Pool, { shape }: Publishable): Promise<string | undefined> {
  const changes = changesOf(shape);
  const text = `select last_value::text as last from ${changes}_n_seq where exists (select from ${changes})`;
  return (await askSource<{ last: string }>(pool, text))[0]?.last;
}

export async function hasPublished(pool: Pool, { shape }: Publishable): Promise<boolean> {
  const text = 'select from ingestion.attached_tables where name = $1 and published <> 0';
  return (await askSource(pool, { text, values: [shape.name] })).length > 0;
}

/** Whether a run has something to do. */
export async function hasWork(pool: Pool, { shape }: Publishable): Promise<boolean> {
  const [row] = await askSource<{ found: boolean }>(pool, {
    text: `
      select exists (select from ${changesOf(shape)})
             or exists (select from ingestion.attached_tables t, pg_control_system() c
                         where name = $1 and (walk_requested or walk is not null or t.system_identifier <> c.system_identifier)) as found`,
    values: [shape.name],
  });
  return row?.found === true;
}

/** The latest version that the database has assigned. */
export async function latestVersion(pool: Pool): Promise<number> {
  const text = 'select last_value::float8 as version from ingestion.versions';
  return (await askSource<{ version: number }>(pool, text))[0]?.version ?? 0;
}

export interface RowCounts {
  rows: number;
  /** New rows that have not been published yet, minus deleted ones whose deletion has not been published yet. */
  unpublished: number;
  /** Published rows that have changed since. */
  changed: number;
  /** The version at which the last complete walk began. Rows with lower versions no longer exist. */
  lastWalk: number | undefined;
  /** Rows that a walk has published so far, and how long it has taken, in seconds. During the first one, `rows` is an estimate. */
  walk: { rows: number; seconds: number } | undefined;
}

export async function countRows(pool: Pool, { shape }: Publishable): Promise<RowCounts> {
  const [row] = await askSource<{
    published: number | null;
    estimate: number;
    unpublished: number;
    changed: number;
    walked: number;
    seconds: number | null;
    lastWalk: number | null;
  }>(pool, {
    text: `
      select published::float8 as published, last_walk::float8 as "lastWalk", walked_rows::float8 as walked,
             case when walk is not null then extract(epoch from now() - walk_began_at)::float8 end as seconds,
             c.unpublished, c.changed,
             (select sum(greatest(reltuples, 0))::float8 from pg_class
               where relkind = 'r' and oid in (select relid from pg_partition_tree(to_regclass($1)) union select to_regclass($1))) as estimate
        from ingestion.attached_tables,
             (select coalesce(sum(rows), 0)::float8 as unpublished, count(*) filter (where rows = 0 and not is_new)::float8 as changed
                from (select sum(rows) as rows, min(n) filter (where rows = 1) is not distinct from min(n) as is_new
                        from ${changesOf(shape)} group by ${keyNames(shape).join(', ')}) k) c
       where name = $1`,
    values: [shape.name],
  });
  const { published = null, estimate = 0, unpublished = 0, changed = 0, walked = 0, seconds = null } = row ?? {};
  const lastWalk = row?.lastWalk ?? undefined;
  const walk = seconds === null ? undefined : { rows: walked, seconds };
  if (published !== null) return { rows: published + unpublished, unpublished, changed, lastWalk, walk };
  const rows = Math.max(estimate, walked);
  return { rows, unpublished: rows - (walk?.rows ?? 0), changed, lastWalk, walk };
}

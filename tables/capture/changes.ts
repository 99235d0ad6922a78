import pg from 'pg';
import type { Database, Pool } from '../../db/pool.ts';
import { askSource, askTogether, sourceHas } from './server.ts';
import { unmarked } from './bad-bytes.ts';
import { asListed, lastEntryOf } from './list.ts';
import {
  askBriefly,
  type Entries,
  isLocked,
  probeOfRows,
  type Publishable,
  serverOf,
  setLocally,
  WITHOUT_SYNC,
} from './pages.ts';
import { changesOf, keyNames } from './table.ts';
import { type KeptTarget, snapshotsOf } from './targets.ts';

type Attached = Pick<Publishable, 'shape'>;

/** A dry run that rejects with any error that publishing the table would raise. No rows are read or changed. */
export async function probeTable(client: Database, table: Publishable): Promise<void> {
  const changes = changesOf(table.shape);
  await askBriefly(
    client,
    `${probeOfRows(table)}; delete from ${changes} where n < 0 and false;
     update ingestion.attached_tables set published = published where false`,
  );
}

/** Adds keys to the change list, whether or not their rows exist. The keys must survive a cast to the table's key types unchanged. */
export async function listKeys(
  pool: Pool,
  { shape }: Publishable,
  keys: readonly (readonly string[])[],
): Promise<void> {
  const names = keyNames(shape).join(', ');
  const arrays = shape.key.map((_, n) => `$${n + 1}::text[]`);
  const values = asListed(shape, keyNames(shape).map(unmarked));
  await askSource(pool, {
    text: `insert into ${changesOf(shape)} (${names}, rows) select ${values.join(', ')}, 0 from unnest(${arrays.join(', ')}) k (${names})`,
    values: shape.key.map((_, n) => keys.map((key) => key[n])),
  });
}

/**
 * Removes published entries from the change list. Rows that have changed again stay listed. Does nothing and resolves with false if the
 * entries are stale because the server was restarted or replaced, or the list was rewritten.
 */
export async function confirmChanges(
  pool: Pool,
  { shape }: Publishable,
  { numbers, places, server }: Entries,
): Promise<boolean> {
  const confirm = async (lockTimeout: string, locking: string) => {
    const list = changesOf(shape);
    // The subquery makes PostgreSQL fetch the rows by ctid instead of scanning the list.
    const given = 'ctid = any (array(select unnest($2::tid[])))';
    const found = locking ? `ctid = any (array(select ctid from ${list} where ${given} ${locking}))` : given;
    // A ctid may have been reused, so the entry number has to match, too.
    const text = `
      with gone as (
        delete from ${list} where ${found} and n = any ($3::bigint[]) and ${serverOf(shape)} = $4 returning rows
      ), counted as (
        update ingestion.attached_tables set published = published + sum.rows
          from (select sum(rows) as rows from gone) sum where name = $1 and sum.rows <> 0
      )
      select where ${serverOf(shape)} = $4`;
    const statements = [
      { text: `select ${setLocally({ ...WITHOUT_SYNC, lock_timeout: lockTimeout })}` },
      { text, values: [shape.name, places, numbers, server] },
    ];
    const [, here] = await askTogether(pool, statements);
    return here === 1;
  };
  // The application may have locked some change list entries. Try a plain delete with a short lock timeout first. Only fall back to `skip
  // locked` if that times out, because it costs an extra lock per entry.
  return confirm('20ms', '').catch((error: unknown) => {
    if (!isLocked(error)) throw error;
    return confirm('0', 'for update skip locked');
  });
}

/** Resolves with the change list's last entry number, or undefined if the list is empty. */
export async function lastChange(pool: Pool, { shape }: Publishable): Promise<string | undefined> {
  const text = `select ${lastEntryOf(shape)}::text as last`;
  return (await askBriefly<{ last: string | null }>(pool, text))[0]?.last ?? undefined;
}

export async function hasPublished(pool: Pool, { shape }: Publishable): Promise<boolean> {
  const text = 'select from ingestion.attached_tables where name = $1 and published <> 0';
  return sourceHas(pool, text, [shape.name]);
}

/** An SQL condition that is true if the table has a running or pending snapshot. `name` is an SQL expression for the table name. */
export const isInSnapshot = (name: string): string => `
  exists (select from ingestion.attached_tables a, pg_control_system() s
           where a.name = ${name} and (walk_requested or walk is not null or a.system_identifier <> s.system_identifier))`;

export async function latestVersion(pool: Pool): Promise<number> {
  const text = 'select last_value::float8 as version from ingestion.versions';
  return (await askSource<{ version: number }>(pool, text))[0]?.version ?? 0;
}

/** Like `latestVersion`, but also covers versions that the database has forgotten in a failover or a restore. */
export async function versionOfNow(pool: Pool): Promise<number> {
  const text = `select greatest(last_value, floor(date_part('epoch', clock_timestamp()) * 1000000)) as version from ingestion.versions`;
  return (await askSource<{ version: number }>(pool, text))[0]?.version ?? 0;
}

interface RowCounts {
  rows: number;
  /** The number of unpublished inserts minus the number of unpublished deletes. */
  unpublished: number;
  /** Rows modified since they were published. After a migration changes values, this includes all rows until the next snapshot ends. */
  changed: number;
  /** The version at which the last complete snapshot began. A row last published at a lower version no longer exists in the source. */
  lastWalk: number | undefined;
  /** The running snapshot's progress: rows published and seconds elapsed. During the first snapshot, `RowCounts.rows` is an estimate. */
  walk: { rows: number; seconds: number } | undefined;
}

/** SQL that estimates the row count from planner statistics. Avoids `pg_partition_tree`, which would block on locked partitions. */
const estimateOf = (name: string): string => `
  (with recursive tree as (select to_regclass(${pg.escapeLiteral(name)})::oid as id union select inhrelid from tree join pg_inherits on inhparent = id)
   select coalesce(sum(greatest(reltuples, 0)), 0)::float8 from tree join pg_class on oid = id where relkind = 'r')`;

/** Counts a table's rows. Pass `slot` to select one of the table's kinds: the result then reports only snapshots that included that kind. */
export async function countRows(pool: Pool, { shape }: Attached, slot?: string): Promise<RowCounts> {
  const [row] = await askBriefly<{
    published: number | null;
    estimate: number;
    unpublished: number;
    changed: number;
    walked: number;
    seconds: number | null;
    lastWalk: number | null;
    version: number | null;
    targets: KeptTarget[] | null;
  }>(
    pool,
    `
      select published::float8 as published, last_walk::float8 as "lastWalk", walked_rows::float8 as walked,
             walk::float8 as version, targets,
             case when walk is not null then extract(epoch from now() - walk_began_at)::float8 end as seconds,
             c.unpublished, ${estimateOf(shape.name)} as estimate,
             greatest(c.changed, case when coalesce(last_walk, 0) <= (definition ->> 'outdatedAt')::bigint then published end) as changed
        from ingestion.attached_tables,
             (select coalesce(sum(rows), 0)::float8 as unpublished, count(*) filter (where rows = 0 and not is_new)::float8 as changed
                from (select sum(rows) as rows, min(n) filter (where rows = 1) is not distinct from min(n) as is_new
                        from ${changesOf(shape)} group by ${keyNames(shape).join(', ')}) k) c
       where name = ${pg.escapeLiteral(shape.name)}`,
  );
  const { published = null, estimate = 0, unpublished = 0, changed = 0, walked = 0, seconds = null } = row ?? {};
  const target = row?.targets?.find((one) => one.slot === slot);
  const own = snapshotsOf({ walk: row?.version ?? null, lastWalk: row?.lastWalk ?? null }, target);
  const lastWalk = own.lastWalk ?? undefined;
  const walk = seconds === null || own.walk === null ? undefined : { rows: walked, seconds };
  if (published !== null) {
    // A newly added kind has only the rows that its first snapshot has published so far.
    const missing = walk && target?.skipped && lastWalk === undefined ? Math.max(0, published - walked) : 0;
    return { rows: published + unpublished, unpublished: unpublished + missing, changed, lastWalk, walk };
  }
  const rows = Math.max(estimate, walked);
  return { rows, unpublished: rows - (walk?.rows ?? 0), changed, lastWalk, walk };
}

/** Changes waiting to be published. */
export interface Backlog {
  /** Entries in a change list or in the outbox, plus an estimate of the rows that a snapshot has yet to publish. */
  size: number;
  /** The oldest and newest entry numbers. Both are null if there are no entries. */
  oldest: number | null;
  newest: number | null;
}

export const NO_BACKLOG: Backlog = { size: 0, oldest: null, newest: null };

export async function readBacklog(pool: Pool, { shape }: Attached): Promise<Backlog> {
  const [row = NO_BACKLOG] = await askBriefly<Backlog>(
    pool,
    `select count(*) + coalesce((
              select greatest(0, coalesce(published, ${estimateOf(shape.name)}) - case when walk is null then 0 else walked_rows end)
                from ingestion.attached_tables where name = ${pg.escapeLiteral(shape.name)} and (walk_requested or walk is not null)), 0) as size,
            min(n)::float8 as oldest, max(n)::float8 as newest
       from ${changesOf(shape)}`,
  );
  return row;
}

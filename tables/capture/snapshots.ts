import { hasRow, type Pool, type PoolClient } from '../../db/pool.ts';
import { askSource, inSourceTransaction, sourceHas } from './server.ts';
import { type Publishable, WAITS_BRIEFLY } from './pages.ts';
import type { PublishableRow } from './row-texts.ts';
import { changesOf } from './table.ts';
import type { KeptTarget } from './targets.ts';

interface Snapshot {
  /** The snapshot's starting version. Used to detect that another process has finished this snapshot and started a new one. */
  version: string;
  /** The key of the last row that was published. */
  after: string[] | undefined;
  rows: number;
  beganAt: Date;
  /** The targets that this snapshot skips, identified by `KeptTarget.slot`. */
  skips: string[];
}

/** Returns the snapshot in progress, first starting one if requested. */
export async function continueSnapshot(pool: Pool, { shape }: Publishable): Promise<Snapshot | undefined> {
  const [row] = await askSource<
    Pick<Snapshot, 'version' | 'rows' | 'beganAt'> & { walked: string[] | null; targets: KeptTarget[] | null }
  >(pool, {
    text: `
      with begun as (
        update ingestion.attached_tables
           set walk_requested = false, walk = ingestion.next_version(), walked = null, walked_rows = 0, walk_began_at = now(),
               system_identifier = c.system_identifier
          from pg_control_system() c
         where name = $1 and (walk_requested or attached_tables.system_identifier <> c.system_identifier) and walk is null
        returning attached_tables.*
      )
      select walk::text as version, walked, walked_rows::float8 as rows, walk_began_at as "beganAt", null as targets from begun
       union all select walk::text, walked, walked_rows::float8, walk_began_at, targets
                   from ingestion.attached_tables where name = $1 and walk is not null`,
    values: [shape.name],
  });
  const skipping = row?.targets?.filter(({ skipped }) => (skipped?.until ?? 0) >= Number(row.version)) ?? [];
  return row && { ...row, after: row.walked ?? undefined, skips: skipping.map(({ slot }) => slot) };
}

/** Resolves with false if the snapshot has ended or was replaced. */
export async function advanceSnapshot(
  pool: Pool,
  { shape }: Publishable,
  { version }: Snapshot,
  rows: readonly PublishableRow[],
): Promise<boolean> {
  const text = `update ingestion.attached_tables set walked = $2::text[], walked_rows = walked_rows + $3 where name = $1 and walk = $4`;
  return sourceHas(pool, text, [shape.name, rows.at(-1)?.key, rows.length, version]);
}

/**
 * Recounts a table's published rows: its current rows, minus unpublished inserts, plus unpublished deletes. Does nothing unless its row in
 * `attached_tables` meets the SQL condition. The last argument holds extra SQL assignments for that row.
 */
const countPublished = (pool: Pool, { shape }: Publishable, condition: string, changes = ''): Promise<void> =>
  inSourceTransaction(pool, async (client) => {
    // Lock the row that holds the count. Otherwise, we would miss rows that another process publishes while we are counting.
    const lock = `select from ingestion.attached_tables where name = $1 and ${condition} for update`;
    if (!(await hasRow(client, lock, [shape.name]))) return;
    await client.query(`select ${WAITS_BRIEFLY}`);
    await client.query({
      text: `
          update ingestion.attached_tables
             set ${changes} published = (select count(*) from ${shape.name}) - (select coalesce(sum(rows), 0) from ${changesOf(shape)})
           where name = $1`,
      values: [shape.name],
      query_timeout: 30 * 60_000,
    } as { text: string });
  });

export const endSnapshot = (pool: Pool, table: Publishable, { version }: Snapshot): Promise<void> =>
  countPublished(pool, table, `walk = ${BigInt(version)}`, 'walk = null, walked = null, last_walk = walk,');

/** Corrects the published row count. No-op if a snapshot is running or requested, since the snapshot recounts anyway. */
export const recountRows = (pool: Pool, table: Publishable): Promise<void> =>
  countPublished(pool, table, 'walk is null and not walk_requested');

/** Requests a republish of all rows. Any snapshot in progress finishes first. */
export async function requestSnapshot(pool: Pool | PoolClient, { shape }: Pick<Publishable, 'shape'>): Promise<void> {
  const text = 'update ingestion.attached_tables set walk_requested = true where name = $1';
  await askSource(pool, text, [shape.name]);
}

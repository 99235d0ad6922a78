import { hasRow, type Pool, type PoolClient } from '../../db/pool.ts';
import { askSource, inSourceTransaction, sourceHas } from './server.ts';
import { type Publishable, WAITS_BRIEFLY } from './pages.ts';
import type { PublishableRow } from './row-texts.ts';
import { changesOf } from './table.ts';
import type { KeptTarget } from './targets.ts';

interface Snapshot {
  /** The version at which it began. Another process may have ended it, and begun the next one. */
  version: string;
  /** The key of the last row that was published. */
  after: string[] | undefined;
  rows: number;
  beganAt: Date;
  /** The slots of the targets that this snapshot skips. */
  skips: string[];
}

/** Returns the snapshot that is in progress, and begins one if it has been requested. */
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
       union all select walk::text, walked, walked_rows::float8, walk_began_at, to_jsonb(a) -> 'targets'
                   from ingestion.attached_tables a where name = $1 and walk is not null`,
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

/** Recounts a table's published rows and applies `changes`, if its attachment meets `condition`. Rows in the change list are not published yet. */
const countPublished = (pool: Pool, { shape }: Publishable, condition: string, changes = ''): Promise<void> =>
  inSourceTransaction(pool, async (client) => {
    // Another process must not confirm new rows in the meantime, because they would be missing in `published`.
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

/** Corrects the number of rows, unless a snapshot will do that. */
export const recountRows = (pool: Pool, table: Publishable): Promise<void> =>
  countPublished(pool, table, 'walk is null and not walk_requested');

/** Requests that all rows are published again. A snapshot that is in progress ends first. */
export async function requestSnapshot(pool: Pool | PoolClient, { shape }: Pick<Publishable, 'shape'>): Promise<void> {
  const text = 'update ingestion.attached_tables set walk_requested = true where name = $1';
  await askSource(pool, text, [shape.name]);
}

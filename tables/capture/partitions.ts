// Attaching, detaching or dropping a partition adds or removes rows without firing triggers. These checks detect when that requires a snapshot.
import pg from 'pg';
import { responseTimeout } from '../../runtime/response-timeout.ts';
import { isDatabaseError } from '../../db/errors.ts';
import type { Pool } from '../../db/pool.ts';
import type { Definition } from './definitions.ts';
import { isEntryOf, keyOfEntry } from './list.ts';
import { askBriefly, type Entries, isLocked } from './pages.ts';
import { isCanceled } from './server.ts';
import { changesOf, keyNames, keyOfRow, type TableShape } from './table.ts';

/** Compares a table's old and new partitions. Resolves with a reason if rows may have changed without firing triggers, otherwise with undefined. */
export async function partitionChange(
  pool: Pool,
  shape: TableShape,
  before: Definition,
  now: Definition,
): Promise<string | undefined> {
  const known = Object.keys(before.files);
  // If every OID is new, the table was restored or replaced. That does not count as a partition change.
  if (!shape.isPartitioned || !known.some((id) => id in now.files)) return undefined;
  if (known.some((id) => !(id in now.files))) return 'a partition was dropped or detached';
  const watched = new Set(Object.keys(before.triggers).map((name) => /^(\d+) ingestion_truncate_/.exec(name)?.[1]));
  // A table's `relfilenode` equals its OID until it is rewritten or truncated. It is 0 for a partition that is itself partitioned.
  const leaves = Object.entries(now.files).filter(([, file]) => file !== 0);
  if (leaves.some(([id, file]) => !watched.has(id) && file !== (before.files[id] ?? Number(id))))
    return 'a partition may have been truncated before it had a trigger for that';
  const added = leaves.flatMap(([id]) => (id in before.files ? [] : id));
  return added.length > 0 && (await mayHaveUnlistedRows(pool, shape, added))
    ? 'a partition with rows was attached'
    : undefined;
}

/**
 * Checks whether new partitions may have brought rows that the triggers never saw. Publishing pauses while a table has unknown partitions,
 * so no change list entries have been removed. A row without an entry must therefore have existed before its partition was attached.
 */
async function mayHaveUnlistedRows(pool: Pool, shape: TableShape, ids: readonly string[]): Promise<boolean> {
  const list = changesOf(shape);
  try {
    const used = await askBriefly<{ bounds: string }>(
      pool,
      `select coalesce(pg_get_partition_constraintdef(id), 'true') as bounds
         from unnest('{${ids.join()}}'::oid[]) id where pg_relation_size(id) > 0`,
    );
    if (used.length === 0) return false;
    const found = await askBriefly(
      pool,
      `set local statement_timeout = ${responseTimeout(2_000)};
       select from ${shape.name} t where (${used.map(({ bounds }) => `(${bounds})`).join(' or ')})
          and (select sum(c.rows) from ${list} c where ${isEntryOf(shape, keyOfRow(shape))}) is distinct from 1
        union all select from ${list} group by ${keyNames(shape).join(', ')} having sum(rows) < 0 limit 1`,
    );
    return found.length > 0;
  } catch (error) {
    if (isCanceled(error) || isLocked(error) || isDatabaseError(error)) return true;
    throw error;
  }
}

/** SQL that checks that the table has no partitions beyond those in the definition, and no other children. */
export function hasPartitionsOf({ isPartitioned }: TableShape, { files }: Definition): string {
  const parents = Object.keys(files).filter((id) => !isPartitioned || files[id] === 0);
  return `not exists (select inhrelid from pg_inherits where inhparent = any ('{${parents.join()}}')
                       except select unnest('{${Object.keys(files).join()}}'::oid[]))`;
}

/** Whether a row is gone although the change list has its insert and no delete. This reveals a partition added and removed between our checks. */
export async function hasVanishedRow(pool: Pool, shape: TableShape, { places }: Entries): Promise<boolean> {
  const list = changesOf(shape);
  const isSameEntry = keyNames(shape).map((name) => `e.${name} = c.${name}`);
  const isSameRow = keyOfEntry(shape).map((value, n) => `t.${shape.key[n]?.name ?? ''} = ${value}`);
  const found = await askBriefly(
    pool,
    `set local enable_seqscan = off;
     select from ${list} c where c.ctid = any (${pg.escapeLiteral(places)}) and c.rows > 0
        and (select sum(rows) from ${list} e where ${isSameEntry.join(' and ')}) > 0
        and not exists (select from ${shape.name} t where ${isSameRow.join(' and ')} offset 0) limit 1`,
  );
  return found.length > 0;
}

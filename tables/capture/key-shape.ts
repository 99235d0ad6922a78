// Records the shape of a table's key. Message IDs are derived from the key, so replacing the key restarts the table with a new namespace and a fresh snapshot.
import pg from 'pg';
import { readColumns } from './describe.ts';
import type { Attachment } from './attachments.ts';
import type { KeyShape } from './keys.ts';
import { askSource, onSource } from './server.ts';
import type { TableShape } from './table.ts';
import type { Database } from '../../db/pool.ts';

export async function readKeyColumns(client: Database, { name, key }: TableShape) {
  const all = await onSource(() => readColumns(client, name));
  return key.flatMap(({ plainName }) => all.find((one) => one.name === plainName) ?? []);
}

/** SQL that tells the source to restart a table from scratch. */
export const startOverSql = (table: string): string =>
  `update ingestion.attached_tables set key_shape = '{"isReleased": true}' where name = ${pg.escapeLiteral(table)}`;

/**
 * SQL assignments that give a table a new message ID namespace and request a snapshot. `next_version` blocks page reads until we commit. A
 * source that still uses the old namespace therefore notices the change on its next read, and discards that page.
 */
const STARTS_OVER = `, key_since = ingestion.next_version(), namespace = gen_random_uuid(), former_namespaces = former_namespaces || namespace,
  published = null, walk_requested = true, walk = null, walked = null, walked_rows = 0, reruns = null`;

/** Saves the table's current key definition. Does nothing if another process has meanwhile given the table a new namespace for its message IDs. */
export async function saveKeyShape(
  client: Database,
  { namespace }: Attachment,
  shape: KeyShape,
  startsOver: boolean,
): Promise<void> {
  await askSource(client, {
    text: `update ingestion.attached_tables set key_shape = $2${startsOver ? STARTS_OVER : ''} where namespace = $1`,
    values: [namespace, JSON.stringify(shape)],
  });
}

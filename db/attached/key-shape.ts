// Message IDs are derived from the key. So a table whose key is replaced starts over, with a new namespace and a snapshot.
import pg from 'pg';
import type { Field } from '../../messages/description.ts';
import { readColumns } from '../describe.ts';
import type { Attachment, Database } from './attachments.ts';
import { askSource, onSource } from './server.ts';
import type { TableShape } from './table.ts';

/** The value of `ingestion.attached_tables.key_shape`. */
export interface KeyShape {
  /** Each ID consists of the OID of the table and the number of the column. Missing if the key is known to be gone. */
  columns?: readonly (Field & { id: string })[];
  /** The table may start over without an operator, for example because its messages have been retired. */
  isReleased?: true;
  /** A column of the key has been renamed. A copy can only follow that with a description of the same table, which it may have missed. */
  wasRenamed?: true;
}

export async function readKeyColumns(client: Database, { name, key }: TableShape) {
  const all = await onSource(() => readColumns(client, name));
  return key.flatMap(({ plainName }) => all.find((one) => one.name === plainName) ?? []);
}

/** SQL that makes the source start over with a table. */
export const startOverSql = (table: string): string =>
  `update ingestion.attached_tables set key_shape = '{"isReleased": true}' where name = ${pg.escapeLiteral(table)}`;

/** `next_version` holds its lock until the commit, so a page with a higher version sees the new namespace, and is dropped if it has the old one. */
const STARTS_OVER = `, key_since = ingestion.next_version(), namespace = gen_random_uuid(), former_namespaces = former_namespaces || namespace,
  published = null, walk_requested = true, walk = null, walked = null, walked_rows = 0, reruns = null`;

/** Records the current key, unless another process has been faster. */
export async function keepKeyShape(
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

// Reads `attached_tables` in the form of any release.
import type pg from 'pg';
import { rowsOf } from '../../../db/pool.ts';
import { exists, findHolder } from '../attachments.ts';
import type { Definition } from '../definitions.ts';
import { changesOf, stemOf } from '../table.ts';

/** The optional columns are missing or null if release 1.2.0 attached the table. */
export interface OldRow {
  name: string;
  namespace: string;
  stem?: string | null;
  key?: string[] | null;
  key_numbers?: number[] | null;
  source?: string | null;
  definition?: Definition | null;
}

export async function readOldRows(client: pg.ClientBase): Promise<OldRow[]> {
  const text = 'select to_jsonb(t) as row from ingestion.attached_tables t order by name';
  return (await rowsOf<{ row: OldRow }>(client, text)).map(({ row }) => row);
}

/** Resolves with undefined if the table is detached. Release 1.2.0 recorded neither stem nor key, and derived the stem from the name. */
export async function findStem(
  client: pg.ClientBase,
  row: OldRow,
  all: readonly OldRow[],
): Promise<string | undefined> {
  if (row.stem) return row.stem;
  const stem = stemOf(row.name);
  if (row.key || all.some((one) => one.stem === stem)) return undefined;
  return (await exists(client, changesOf({ stem }))) || (await findHolder(client, { stem })) ? stem : undefined;
}

// Installs the objects that all attached tables share.
import type pg from 'pg';
import { hasRow } from '../../db/pool.ts';
import { KEEP_PUBLIC_FIRST } from '../../db/search-path.ts';
import { readSqlFile } from '../../runtime/package-files.ts';
import { hasOwnTable, refuseTakenNames } from './own-objects.ts';
import type { Step } from './steps.ts';

export const SHARED = 'schema ingestion';

/**
 * Identifies what schema.sql and marks.sql create. A new value makes every attached database outdated, and a source that may not update
 * its database then asks for an operator. So change it only if these files create something else than before.
 */
export const SHARED_VERSION = 'c1c5ce47';

const COMMENT = `Messages that wait to be published (${SHARED_VERSION})`;

export const readSharedFiles = async (): Promise<string> =>
  `${await readSqlFile(new URL('schema.sql', import.meta.url))}\n${await readSqlFile(new URL('marks.sql', import.meta.url))}`;

/** SQL that creates the missing tables in our schema, and replaces the shared functions. */
export const sharedSql = async (): Promise<string> =>
  `${KEEP_PUBLIC_FIRST}\n${await readSharedFiles()}\ncomment on table ingestion.outbox is '${COMMENT}';\n`;

export const hasComment = (client: pg.ClientBase, table: string, start: string): Promise<boolean> =>
  hasRow(client, `select where obj_description(to_regclass($1), 'pg_class') ^@ $2`, [table, start]);

export async function planShared(client: pg.ClientBase): Promise<Step[]> {
  if (await hasComment(client, 'ingestion.outbox', COMMENT)) return [];
  await refuseTakenNames(client);
  const hasSchema = await hasRow(client, `select from pg_namespace where nspname = 'ingestion'`);
  const sql = (hasSchema ? '' : 'create schema ingestion;\n') + (await sharedSql());
  return [{ subject: SHARED, sql, addsTables: !(await hasOwnTable(client, 'outbox')) }];
}

// Brings a database that release 1.2.0 or 1.3.0 has attached to today's form, in one transaction. It keeps the waiting changes, the outbox
// and the namespaces of message IDs.
import type pg from 'pg';
import { hasRow, rowsOf } from '../../../db/pool.ts';
import { readSqlFile } from '../../../runtime/package-files.ts';
import { planOwners, withGrants } from '../attach.ts';
import { findHolder } from '../attachments.ts';
import { hasOwnTable, refuseTakenNames } from '../own-objects.ts';
import { SHARED, sharedSql } from '../shared.ts';
import type { Step } from '../steps.ts';
import { changesOf } from '../table.ts';
import { dropSql } from '../triggers.ts';
import { inventoriesSql } from './inventories.ts';
import { convertListSql, readOldLists } from './lists.ts';
import { adviseMigration, LACKS_TABLES, MOVE_FUNCTIONS } from './old-form.ts';
import { findStem, readOldRows } from './old-rows.ts';
import { planTable } from './tables.ts';

/**
 * Unlike other steps, the migration locks several tables. If it waited for a writer that waits for it, PostgreSQL would abort the writer
 * after `deadlock_timeout`. So all its waits together get half of that time.
 */
const LIMIT_WAIT = `
do $$ begin
  perform set_config('lock_timeout', greatest(1, least(setting::int, 2000) / 2 - extract(epoch from clock_timestamp() - now()) * 1000)::int::text, true)
     from pg_settings where name = 'deadlock_timeout';
end $$;
`;

/** Plans one step, or none if the database needs no migration. Run it before you plan anything else. */
export async function planMigration(client: pg.ClientBase): Promise<Step[]> {
  if ((await adviseMigration(client)) === undefined) return [];
  await refuseTakenNames(client);
  const rows = await readOldRows(client);
  const lists = await readOldLists(client);
  const tables = [];
  for (const row of rows) {
    const stem = await findStem(client, row, rows);
    if (stem !== undefined) tables.push(await planTable(client, row, stem));
  }
  const hasOutbox = await hasOwnTable(client, 'outbox');
  // All locks come before the slow work. Writers lock their table before its list, so we do the same.
  const locking = [
    ...(await planOwners(client)).map(({ sql }) => sql),
    // Fails before it delays a writer if the user does not own our tables.
    'alter table ingestion.attached_tables add column if not exists stem text;',
    ...(await dropMoveTriggers(client)),
    ...tables.flatMap(({ drop }) => drop ?? []),
    ...lists.map((list) => `lock table ${changesOf(list)};`),
    ...(hasOutbox ? ['lock table ingestion.outbox;'] : []),
    await readSqlFile(new URL('columns.sql', import.meta.url)),
  ];
  const sql = [
    ...locking.map((statement) => LIMIT_WAIT + statement),
    await sharedSql(),
    ...tables.map(({ record }) => record),
    ...lists.map(convertListSql),
    ...tables.flatMap(({ create }) => create ?? []),
    await inventoriesSql(client, rows),
  ].join('\n');
  const addsTables = !hasOutbox || (await hasRow(client, `select where ${LACKS_TABLES}`));
  return withGrants([{ subject: SHARED, sql, addsTables }]);
}

async function dropMoveTriggers(client: pg.ClientBase): Promise<string[]> {
  const text = `select substr(proname, length('note_moved_') + 1) as stem from (${MOVE_FUNCTIONS}) f order by 1`;
  const statements: string[] = [];
  for (const list of await rowsOf<{ stem: string }>(client, text))
    statements.push(dropSql(list, ['moved'], await findHolder(client, list)));
  return statements;
}

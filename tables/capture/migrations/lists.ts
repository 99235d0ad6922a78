// The change lists of release 1.3.0 and earlier use a sequence and the application's own types, and may have lost a column to
// `drop type ... cascade`.
import type pg from 'pg';
import { rowsOf } from '../../../db/pool.ts';
import { indexSql } from '../list.ts';
import { changesOf, FIRST_CUSTOM_ID } from '../table.ts';
import { OLD_LISTS } from './old-form.ts';

export interface OldList {
  stem: string;
  primaryKey: string | null;
  columns: string[];
  /** The key columns whose types are not built in. `ingestion.adapt_list` replaces domains later. */
  custom: string[];
  /** The number of key columns. They all precede column `n`, so this includes those that were dropped. */
  width: number;
}

export const readOldLists = (client: pg.ClientBase): Promise<OldList[]> =>
  rowsOf(
    client,
    `select substr(relname, length('changes_') + 1) as stem, attnum - 1 as width,
            (select quote_ident(conname) from pg_constraint where conrelid = c.oid and contype = 'p') as "primaryKey",
            array(select attname::text from pg_attribute where attrelid = c.oid) as columns,
            array(select attname::text from pg_attribute join pg_type t on t.oid = atttypid
                   where attrelid = c.oid and t.oid >= ${FIRST_CUSTOM_ID} and typtype <> 'd') as custom
       from (${OLD_LISTS}) n join pg_class c on c.oid = attrelid order by 1`,
  );

/** SQL that converts a list and keeps its entries. If they lack a part of their key, a snapshot replaces them. */
export function convertListSql({ stem, primaryKey, columns, custom, width }: OldList): string {
  const list = changesOf({ stem });
  const keys = Array.from({ length: width }, (_, n) => `k${n + 1}`);
  const added = keys.flatMap((name) => (columns.includes(name) ? [] : `add ${name} text not null`));
  const changes = [
    'alter n drop identity',
    ...added,
    ...custom.map((name) => `alter ${name} type text using ingestion.key_text(${name})`),
    ...(primaryKey ? [`drop constraint ${primaryKey}`] : []),
  ];
  const startOver = `
update ingestion.attached_tables set walk_requested = true where stem = '${stem}';
truncate ${list};`;
  return `${added.length > 0 ? startOver : ''}
alter table ${list} ${changes.join(', ')};${indexSql(list, keys)}`;
}

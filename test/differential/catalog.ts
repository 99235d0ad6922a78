// Reads the tables and rows of the random application and of its copy.
import type pg from 'pg';
import { rowsOf } from '../../db/pool.ts';

export interface Column {
  name: string;
  type: string;
  isKey: boolean;
  isBuiltIn: boolean;
}

export interface Table {
  /** With its schema. */
  name: string;
  columns: Column[];
  /** Null unless it is partitioned. */
  partitions: string[] | null;
  hasRowSecurity: boolean;
}

/** Only these columns get secrets. The config hides `password`, and the others turn up in migrations. */
export const isSecret = ({ name }: Pick<Column, 'name'>): boolean => /^(password|former_|api_token)/.test(name);
export const SECRET = 'SECRET-';

export const readTables = (client: pg.ClientBase): Promise<Table[]> =>
  rowsOf<Table>(
    client,
    `select format('%s.%I', relnamespace::regnamespace, relname) as name, relrowsecurity as "hasRowSecurity",
            (select json_agg(json_build_object(
                      'name', attname, 'type', format_type(atttypid, atttypmod), 'isBuiltIn', atttypid < 16384,
                      'isKey', exists (select from pg_index where indrelid = c.oid and indisprimary and attnum = any (indkey))) order by attnum)
               from pg_attribute where attrelid = c.oid and attnum > 0 and not attisdropped) as columns,
            case relkind when 'p' then array(select inhrelid::regclass::text from pg_inherits where inhparent = c.oid order by 1) end as partitions
       from pg_class c where relkind in ('r', 'p') and not relispartition and relnamespace::regnamespace::text in ('public', 'archive')
      order by 1`,
  );

/** Reads the rows of a table as sorted texts. A copy may have wider types, so built-in ones are cast to those of the `columns`. */
export async function readRows(client: pg.ClientBase, table: string, columns: readonly Column[]): Promise<string[]> {
  const values = columns.map(({ name, type, isBuiltIn }) => (isBuiltIn ? `${name}::${type}::text` : `${name}::text`));
  const rows = await rowsOf<{ text: string }>(client, `select row(${values.join()})::text as text from ${table}`);
  return rows.map(({ text }) => text).sort();
}

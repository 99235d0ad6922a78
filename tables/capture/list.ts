// SQL for the *change list*, the table where triggers record the keys of changed rows.
//
// An indexed timestamp column would miss deletions, and would keep updates from being HOT. Logical decoding costs writers less than triggers,
// but makes the server keep its log until a source has read it.
import type pg from 'pg';
import { rowsOf } from '../../db/pool.ts';
import type { Attachment } from './attachments.ts';
import { changesOf, FIRST_CUSTOM_ID, keyNames, type TableShape } from './table.ts';

type Stem = Pick<TableShape, 'stem'>;

/** Entry numbers are microsecond timestamps, because a sequence would clobber the writer's `lastval()`. They are not unique. */
const CLOCK = `(date_part('epoch', clock_timestamp()) * 1000000)::bigint`;

/** DDL to index and configure a change list. It needs a replica identity, or deletes would fail in a database with a FOR ALL TABLES publication. */
const indexSql = (list: string, keys: readonly string[]): string => `
alter table ${list} alter n set default ${CLOCK}, replica identity full;
create index on ${list} (${keys.join(', ')}, n);
`;

/** DDL for a change list. `ingestion.adapt_list` sets the final key column types later. */
export const listSql = (table: TableShape): string => `
-- The keys of changed rows that have not been published yet. Writers add entries, and the publisher deletes them.
create table ${changesOf(table)} (
  ${table.key.map(({ type, customType }, n) => `k${n + 1} ${customType ? 'text' : type} not null`).join(', ')},
  n bigint not null,
  -- 1: a new row, -1: a deleted one, 0: a changed one.
  rows smallint not null
) with (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000);${indexSql(changesOf(table), keyNames(table))}`;

/**
 * Returns SQL to upgrade a change list from release 1.3.0 or earlier, or undefined if the list is up to date. Old lists use a sequence and
 * the application's own types, and may have lost a column to `drop type ... cascade`.
 */
export async function convertListSql(
  client: pg.ClientBase,
  { stem = '', key, namespace }: Attachment,
): Promise<string | undefined> {
  const list = changesOf({ stem });
  const [old] = await rowsOf<{ primaryKey: string | null; columns: string[]; custom: string[]; width: number }>(
    client,
    `select (select quote_ident(conname) from pg_constraint where conrelid = n.attrelid and contype = 'p') as "primaryKey",
            array(select attname::text from pg_attribute where attrelid = n.attrelid) as columns, attnum - 1 as width,
            array(select attname::text from pg_attribute join pg_type t on t.oid = atttypid
                   where attrelid = n.attrelid and t.oid >= ${FIRST_CUSTOM_ID} and typtype <> 'd') as custom
       from pg_attribute n where attrelid = to_regclass($1) and attname = 'n' and attidentity <> ''`,
    [list],
  );
  if (!old) return undefined;
  const keys = Array.from({ length: key?.length ?? old.width }, (_, n) => `k${n + 1}`);
  const added = keys.flatMap((name) => (old.columns.includes(name) ? [] : `add ${name} text not null`));
  const changes = [
    'alter n drop identity',
    ...added,
    ...old.custom.map((name) => `alter ${name} type text using ingestion.key_text(${name})`),
    ...(old.primaryKey ? [`drop constraint ${old.primaryKey}`] : []),
  ];
  const startOver = `
update ingestion.attached_tables set walk_requested = true where namespace = '${namespace}';
truncate ${list};`;
  return `${added.length > 0 ? startOver : ''}
alter table ${list} ${changes.join(', ')};${indexSql(list, keys)}`;
}

/** SQL for an upper bound on a change list's entry numbers (null if empty). They are timestamps, so the clock saves us from scanning a long list. */
export const lastEntryOf = (table: Stem): string =>
  `(select greatest(max(n), case when count(*) = 10000 then ${CLOCK} end) from (select n from ${changesOf(table)} limit 10000) e)`;

/** SQL that casts the key values of entry `c` to the table's types. Invalid values become null. */
export const keyOfEntry = ({ key, isSchemaCurrent }: TableShape): string[] =>
  key.map(({ customType }, n) => {
    if (!customType) return `c.k${n + 1}`;
    const value = `c.k${n + 1}::${customType}`;
    return isSchemaCurrent
      ? `case when ingestion.is_valid(c.k${n + 1}::text, pg_typeof(null::${customType})) then ${value} end`
      : value;
  });

/** SQL that checks whether the key of entry `c` equals `values`, which must already have the table's types. */
export const isEntryOf = ({ key }: TableShape, values: readonly string[]): string =>
  values
    .map((value, n) =>
      key[n]?.customType ? `c.k${n + 1}::text = ${value}::text collate "default"` : `c.k${n + 1} = ${value}`,
    )
    .join(' and ');

/** SQL that casts a key's text values to the change list's column types. Works with lists created by any release. */
export const asListed = (table: TableShape, texts: readonly string[]): string[] =>
  table.key.map(({ type, customType }, n) =>
    customType
      ? `(json_populate_record(null::${changesOf(table)}, json_build_object('k${n + 1}', ${texts[n] ?? ''}))).k${n + 1}`
      : `(${texts[n] ?? ''})::${type}`,
  );

// SQL for the *change list*, the table where triggers record the keys of changed rows.
//
// An indexed timestamp column would miss deletions, and would keep updates from being HOT. Logical decoding costs writers less than triggers,
// but makes the server keep its log until a source has read it.
import { changesOf, keyNames, type TableShape } from './table.ts';

type Stem = Pick<TableShape, 'stem'>;

/** Entry numbers are microsecond timestamps, because a sequence would clobber the writer's `lastval()`. They are not unique. */
const CLOCK = `(date_part('epoch', clock_timestamp()) * 1000000)::bigint`;

/** DDL to index and configure a change list. It needs a replica identity, or deletes would fail in a database with a FOR ALL TABLES publication. */
export const indexSql = (list: string, keys: readonly string[]): string => `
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

/** SQL for an upper bound on a change list's entry numbers (null if empty). They are timestamps, so the clock saves us from scanning a long list. */
export const lastEntryOf = (table: Stem): string =>
  `(select greatest(max(n), case when count(*) = 10000 then ${CLOCK} end) from (select n from ${changesOf(table)} limit 10000) e)`;

/** SQL that casts the key values of entry `c` to the table's types. Invalid values become null. */
export const keyOfEntry = ({ key }: TableShape): string[] =>
  key.map(({ customType }, n) =>
    customType
      ? `case when ingestion.is_valid(c.k${n + 1}::text, pg_typeof(null::${customType})) then c.k${n + 1}::${customType} end`
      : `c.k${n + 1}`,
  );

/** SQL that checks whether the key of entry `c` equals `values`, which must already have the table's types. */
export const isEntryOf = ({ key }: TableShape, values: readonly string[]): string =>
  values
    .map((value, n) =>
      key[n]?.customType ? `c.k${n + 1}::text = ${value}::text collate "default"` : `c.k${n + 1} = ${value}`,
    )
    .join(' and ');

/** SQL that casts a key's text values to the change list's column types. */
export const asListed = ({ key }: TableShape, texts: readonly string[]): string[] =>
  key.map(({ type, customType }, n) => `(${texts[n] ?? ''})::${customType ? 'text collate "default"' : type}`);

import type pg from 'pg';
import { baseTypeOf, ONE_SPELLING } from '../../db/exact-text.ts';
import { type Database, rowsOf } from '../../db/pool.ts';
import { FINDS_OPERATORS } from '../../db/search-path.ts';
import type { Statement } from '../../db/together.ts';

/**
 * Describes copied tables in the destination. Revalidate a cached description with `findUnchanged` in each transaction, or we could miss a
 * new foreign key and trigger cascading deletes.
 */

export interface Column {
  /** The unquoted name, like all column names in this file. */
  name: string;
  type: string;
  baseType: string;
  isPrimary: boolean;
  isNullable: boolean;
  isGenerated: boolean;
  /** Whether equal values can have different text forms, such as 1.0 and 1.00. */
  hasSpellings: boolean;
  /** The backing sequence, if the column is `generated always as identity`. */
  sequence: string | null;
}

export interface Table {
  id: number;
  columns: Column[];
  /** Whether deleting a row triggers a foreign key action that modifies other rows. */
  actsOnDelete: boolean;
  /** Updating any of these columns triggers a foreign key action that modifies other rows. */
  actsOnUpdateOf: string[];
  /** True if COPY is equivalent to INSERT, and no BEFORE INSERT trigger would fire ahead of the conflict check. */
  isPlain: boolean;
  /** True if row-level security applies to the consumer and no policy allows the consumer to write. */
  isClosed: boolean;
  /** The columns of each unique index that is neither partial nor deferrable. */
  uniqueKeys: string[][];
  /** Changes whenever the rest of this description may have changed. */
  fingerprint: string;
}

/** The values that a constraint compares in one table. */
export interface Side {
  /** The table's OID. For a partition, the root table's OID. */
  id: number;
  /** The SQL name of the table or partition. */
  table: string;
  /** SQL expressions with unqualified column names. */
  values: string[];
  /** SQL condition for the rows that the constraint covers. */
  where: string;
  /** The columns referenced by the SQL in the `values` and `where` fields. */
  columns: string[];
}

/** A foreign key's ON DELETE or ON UPDATE action. The value 'changes' covers CASCADE, SET NULL and SET DEFAULT. */
export type Action = 'no action' | 'restrict' | 'changes';

export interface ForeignKey {
  name: string;
  child: Side;
  parent: Side;
  onDelete: Action;
  onUpdate: Action;
  /** Whether `onDelete` deletes rows. */
  deletes: boolean;
  /** The copies that write to the child table, as indexes into the `copies` argument of `readForeignKeys`. */
  childCopies: number[];
}

export interface UniqueIndex extends Side {
  name: string;
  isDeferrable: boolean;
  /** False for `nulls not distinct`. */
  allowsNulls: boolean;
}

const withPartitions = (id: string) => `(select ${id} union select relid::oid from pg_partition_tree(${id}))`;
const rootOf = (id: string) => `coalesce(pg_partition_root(${id})::oid, ${id})`;
const namesOf = (table: string, numbers: string, name = 'attname::text') =>
  `array(select ${name} from unnest(${numbers}) with ordinality k (attnum, place)
           join pg_attribute n on n.attrelid = ${table} and n.attnum = k.attnum order by place)`;

/** Pins parsing and comparison settings for the transaction. Run before `describeTables`, because the settings affect type names. */
export const FIX_SETTINGS = {
  name: 'fix_copy_settings',
  text: `select set_config('array_nulls', 'on', true), set_config('xmloption', 'content', true), ${FINDS_OPERATORS}`,
};

const isClosed = (id: string) => `(row_security_active(${id}) and not exists (
  select from pg_policy, unnest(polroles) role where polrelid = ${id} and polcmd <> 'r' and (role = 0 or pg_has_role(role, 'usage'))))`;

/**
 * SQL that hashes a table's definition, mostly via the `xmin` of its catalog rows. Renaming a type or sequence leaves those rows untouched,
 * so we hash the names too.
 */
const fingerprintOf = (id: string) => `md5(concat(row_security_active(${id}), ${isClosed(id)},
  (select array[oid::text, xmin::text] from pg_class where oid = ${id}),
  array(select concat(xmin, format_type(atttypid, atttypmod), (select xmin from pg_type where oid = atttypid),
                      case when attidentity = 'a' then pg_get_serial_sequence(attrelid::regclass::text, attname) end)
          from pg_attribute where attrelid = ${id} and attnum > 0 order by attnum),
  array(select concat(indexrelid, indisvalid) from pg_index where indrelid = ${id} order by indexrelid),
  array(select concat(g.oid, ' ', g.xmin) from ${withPartitions(id)} p (part) join pg_trigger g on tgrelid = part order by g.oid)))`;

/** A statement that returns one row if the cached description still matches the named table. */
export const findUnchanged = (name: string, { fingerprint }: Table): Statement => ({
  name: 'find_unchanged_copy',
  text: `select from (select to_regclass($1)::oid as id offset 0) t where ${fingerprintOf('id')} = $2`,
  values: [name, fingerprint],
});

/** Resolves with one description per name, in the same order. */
export const describeTables = (client: Database, names: readonly string[]): Promise<Table[]> =>
  rowsOf<Table>(client, {
    name: 'describe_copies',
    text: `
      select id::int8::float8 as id, ${fingerprintOf('id')} as fingerprint, ${isClosed('id')} as "isClosed",
             (select (relkind = 'p' or (relkind = 'r' and not relhassubclass)) and not relhasrules and not row_security_active(id)
                from pg_class where oid = id)
               and not exists (select from ${withPartitions('id')} p (part) join pg_trigger on tgrelid = part
                                where not tgisinternal and tgtype & 6 = 6) as "isPlain",
             (select coalesce(json_agg(${namesOf('id', 'indkey[:indnkeyatts - 1]')}), '[]') from pg_index
               where indrelid = id and indisunique and indimmediate and indisvalid and indpred is null and indexprs is null) as "uniqueKeys",
             (select coalesce(json_agg(json_build_object(
                       'name', attname, 'type', format_type(atttypid, atttypmod), 'baseType', ${baseTypeOf('atttypid')},
                       'isPrimary', exists (select from pg_constraint where conrelid = id and contype = 'p' and attnum = any (conkey)),
                       'isNullable', not attnotnull and not (select typnotnull from pg_type where oid = atttypid),
                       'isGenerated', attgenerated <> '',
                       'hasSpellings', exists (select from pg_collation where oid = attcollation and not collisdeterministic)
                         or (${baseTypeOf('atttypid')} !~ '${ONE_SPELLING.source}' and not exists (select from pg_enum where enumtypid = atttypid)),
                       'sequence', case when attidentity = 'a' then pg_get_serial_sequence(id::regclass::text, attname) end
                     ) order by attnum), '[]')
                from pg_attribute where attrelid = id and attnum > 0 and not attisdropped) as columns, f.*
        from unnest($1::text[]::regclass[]::oid[]) with ordinality given (id, position),
             lateral (select coalesce(bool_or(confdeltype not in ('a', 'r')), false) as "actsOnDelete",
                             coalesce(array_agg(name) filter (where confupdtype not in ('a', 'r')), '{}') as "actsOnUpdateOf"
                        from ${withPartitions('id')} p (part) join pg_trigger on tgrelid = part
                             join pg_constraint c on c.oid = tgconstraint and confrelid = part,
                             unnest(${namesOf('confrelid', 'confkey')}) name) f
       order by position`,
    values: [names],
  });

const sideOf = (table: string, numbers: string, where: string) => `
  json_build_object('id', ${rootOf(table)}::int8, 'table', ${table}::regclass::text, 'where', ${where},
                    'values', ${namesOf(table, numbers, 'quote_ident(attname)')}, 'columns', ${namesOf(table, numbers)})`;
const actionOf = (code: string) => `case ${code} when 'a' then 'no action' when 'r' then 'restrict' else 'changes' end`;
const isReadable = (table: string) =>
  `(select has_table_privilege(oid, 'select') and has_schema_privilege(relnamespace, 'usage') from pg_class where oid = ${table})`;
const inPartition = (table: string) => `coalesce(pg_get_partition_constraintdef(${table}), 'true')`;

/** Reads these tables' incoming and outgoing foreign keys, skipping any that involve an unreadable table. `copies` lists all copied tables. */
export const readForeignKeys = (
  client: pg.ClientBase,
  ids: readonly number[],
  copies: readonly string[],
): Promise<ForeignKey[]> =>
  rowsOf<ForeignKey>(client, {
    name: 'read_foreign_keys',
    text: `
      with copies as materialized (select to_regclass(name)::oid as id, n::int - 1 as n from unnest($2::text[]) with ordinality c (name, n)),
           parts as materialized (select part from unnest($1::oid[]) id, lateral ${withPartitions('id')} p (part))
      select conname as name, ${sideOf('conrelid', 'conkey', inPartition('conrelid'))} as child,
             ${sideOf('confrelid', 'confkey', inPartition('confrelid'))} as parent,
             ${actionOf('confdeltype')} as "onDelete", ${actionOf('confupdtype')} as "onUpdate", confdeltype = 'c' as deletes,
             array(select n from copies where id = ${rootOf('conrelid')}) as "childCopies"
        from pg_constraint
       where oid in (select tgconstraint from parts join pg_trigger on tgrelid = part) and contype = 'f' and conparentid = 0
         and ${isReadable('conrelid')} and ${isReadable('confrelid')}
       order by oid`,
    values: [ids, copies],
  });

export const readUniqueIndexes = (client: pg.ClientBase, ids: readonly number[]): Promise<UniqueIndex[]> =>
  rowsOf<UniqueIndex>(client, {
    name: 'read_unique_indexes',
    text: `
      select relname as name, indrelid::int8::float8 as id, indrelid::regclass::text as table,
             not indimmediate as "isDeferrable", not indnullsnotdistinct as "allowsNulls",
             array(select pg_get_indexdef(indexrelid, n, false) from generate_series(1, indnkeyatts) n) as values,
             coalesce(pg_get_expr(indpred, indrelid), 'true') as where,
             array(select attname::text from pg_attribute
                    where attrelid = indrelid
                      and (attnum = any (indkey[:indnkeyatts - 1])
                           or attnum in (select refobjsubid from pg_depend
                                          where classid = 'pg_class'::regclass and objid = indexrelid and refobjid = indrelid))
                    order by attnum) as columns
        from pg_index join pg_class c on c.oid = indexrelid where indrelid = any ($1::oid[]) and indisunique order by indexrelid`,
    values: [ids],
  });

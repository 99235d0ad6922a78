import type pg from 'pg';
import type { DataType, DescribedColumn, Description, Named } from '../../messages/description.ts';
import { findTypes, readColumns } from '../capture/describe.ts';
import { hasRow, rowsOf } from '../../db/pool.ts';
import { nameSql } from './sql.ts';
import { namesNeededBy, partsOf, withSuffix } from './types.ts';

/** The current state of the destination objects that a description refers to. */
export interface Existing {
  /** The name of the table, whether it exists or not. */
  table: Named;
  /** Undefined if the table does not exist. */
  columns: readonly DescribedColumn[] | undefined;
  /** The table's unique indexes, primary key first. */
  keys: readonly { name: string; columns: readonly string[]; isPrimary: boolean; isConstraint: boolean }[];
  /** Whether we created the table for a copy. */
  isCreated: boolean;
  /** True if the copy has no row-level security yet, but should get it when the source table does. */
  awaitsRowSecurity: boolean;
  /** Whether the rows with the previous key have already been moved to a backup table. */
  isRebuilt: boolean;
  /** Existing objects with the same name as the table or one of its types. */
  occupants: readonly (Named & { id: string; is: 'table' | 'index' | 'sequence' | 'type'; isCreated: boolean })[];
  schemas: readonly string[];
  /** The roles that Supabase's API uses for anyone with a project's public key, if they exist. */
  publicRoles: readonly string[];
  /** Extensions available on the server. `schema` is null if the extension is not installed. */
  extensions: readonly { name: string; schema: string | null }[];
  /** Existing types whose names match types in the description. */
  types: readonly (Named & { type: DataType })[];
  collations: readonly Named[];
}

/** The name of the backup table that holds a copy's old rows after a key replacement. */
export const keptSql = ({ schema, name }: Named, { keySince = 0 }: Description): string =>
  nameSql({ schema, name: withSuffix(name, `_old_${keySince}`) });

/** SQL that checks whether `$1` is a table-like relation, as opposed to an index, sequence or composite type. */
export const IS_TABLE = `exists (select from pg_class where oid = to_regclass($1) and relkind not in ('c', 'i', 'I', 'S'))`;

const OVERVIEW = `
  with own as (select (parse_ident($1))[1]::name as schema, (parse_ident($1))[2]::name as name)
  select (select to_json(own) from own) as table, ${IS_TABLE} as "isFound",
         (select coalesce(json_agg(json_build_object(
                   'name', (select relname from pg_class where oid = indexrelid), 'isPrimary', indisprimary,
                   'isConstraint', exists (select from pg_constraint where conrelid = indrelid and conindid = indexrelid and contype <> 'f'),
                   'columns', array(select attname from unnest(indkey[:indnkeyatts - 1]) with ordinality k (attnum, place)
                                           join pg_attribute a on attrelid = indrelid and a.attnum = k.attnum order by place)
                 ) order by not indisprimary), '[]')
            from pg_index where indrelid = to_regclass($1) and indisunique and indisvalid and indpred is null and indexprs is null) as keys,
         exists (select from own natural join ingestion.created_objects) as "isCreated",
         exists (select from own natural join ingestion.created_objects, pg_class
                  where oid = to_regclass($1) and follows_row_security and not relrowsecurity) as "awaitsRowSecurity",
         (select coalesce(json_agg(json_build_object('schema', schema, 'name', name, 'id', id::text, 'is', sort, 'isCreated', exists (
                   select from ingestion.created_objects o where o.schema = w.schema and o.name = coalesce(whole, w.name)))), '[]')
            from (table own union select * from json_to_recordset($5) as (schema name, name name)) w join pg_namespace n on nspname = schema,
                 lateral (select oid, case lower(relkind::text) when 'c' then 'type' when 'i' then 'index' when 's' then 'sequence' else 'table' end,
                                 (select relname from pg_index join pg_class t on t.oid = indrelid where indexrelid = c.oid)
                            from pg_class c where relname = name and relnamespace = n.oid
                           -- PostgreSQL moves array types out of the way by itself.
                           union all select oid, 'type', (select typname from pg_range join pg_type r on r.oid = rngtypid where rngmultitypid = t.oid)
                            from pg_type t where typname = name and typnamespace = n.oid and typrelid = 0 and typarray <> 0
                         ) found (id, sort, whole)) as occupants,
         array(select nspname::text from pg_namespace where nspname = any ($2::name[]) or nspname = (parse_ident($1))[1]) as schemas,
         array(select rolname::text from pg_roles where rolname in ('anon', 'authenticated') order by 1) as "publicRoles",
         (select coalesce(json_agg(json_build_object('name', name, 'schema', nspname)), '[]')
            from pg_available_extensions left join pg_extension on extname = name left join pg_namespace n on n.oid = extnamespace
           where cardinality($3::name[]) > 0 and name = any ($3)) as extensions,
         (select coalesce(json_agg(json_build_object('schema', nspname, 'name', collname)), '[]')
            from pg_collation join pg_namespace n on n.oid = collnamespace
           where collname = any ($4::name[]) and collencoding in (-1, pg_char_to_encoding(getdatabaseencoding()))) as collations`;

/** `table` is a schema-qualified SQL name. */
export async function readExisting(client: pg.ClientBase, table: string, description: Description): Promise<Existing> {
  const { columns } = description;
  const types = columns.flatMap(({ type }) => partsOf(type)).filter((type) => type.is !== 'array');
  const collations = columns.flatMap(({ collation }) => collation ?? []);
  type Overview = Omit<Existing, 'columns' | 'types' | 'isRebuilt'> & { isFound: boolean };
  const [overview] = await rowsOf<Overview>(client, OVERVIEW, [
    table,
    [...types, ...collations].map(({ schema }) => schema),
    types.flatMap((type) => (type.is === 'base' ? (type.extension ?? []) : [])),
    collations.map(({ name }) => name),
    JSON.stringify(types.flatMap((type) => (type.is === 'base' ? [] : namesNeededBy(type)))),
  ]);
  const { isFound, ...found } = overview as Overview;
  return {
    ...found,
    isRebuilt: await hasRow(client, `select where ${IS_TABLE}`, [keptSql(found.table, description)]),
    columns: isFound ? await readColumns(client, table) : undefined,
    types: await findTypes(client, types),
  };
}

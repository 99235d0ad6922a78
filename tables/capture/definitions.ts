import pg from 'pg';
import { isDatabaseError } from '../../db/errors.ts';
import { typeRowOf } from '../../db/exact-text.ts';
import type { Database, Pool } from '../../db/pool.ts';
import { askSource } from './server.ts';
import { FIRST_CUSTOM_ID } from './table.ts';
import { isNoteOf, OWN_TRIGGERS, ownTable } from './identity.ts';

type ByName<Value> = Readonly<Record<string, Value>>;

/** A table's catalog metadata. Used to detect migrations that change values without firing a trigger. */
export interface Definition {
  /** The relfilenode of the table or of each partition. It changes when the table is rewritten. */
  files: ByName<number>;
  columns: ByName<{
    /** A fingerprint of the column's number, type, composite fields and generation expression. */
    identity: string;
    /** The transaction that last altered the column. */
    altered: string;
    /** A hash of each enum label that the column can contain. */
    labels: ByName<string>;
  }>;
  /** Columns that implicitly supply a value for existing rows: generated columns and columns added with a default. */
  filled?: readonly string[];
  hasRowSecurity?: boolean;
  /** Maps each composite type used by the table to a fingerprint of the type's fields. */
  composites?: ByName<string>;
  /** Our triggers on the table and its partitions. `altered` is the transaction that last created, enabled or disabled the trigger. */
  triggers: ByName<{ altered: string }>;
  /** The transactions that last altered our trigger functions. The key names their version, so that an upgrade does not count as a change. */
  functions?: ByName<string>;
  /** True if a crash would empty the table, a partition or the change list. */
  isUnlogged?: boolean;
  /** Changes with every restart and failover. A server can also recover without a restart, but it then resets its statistics. */
  serverRun?: string;
}

const stampOfFields = (type: string): string =>
  `(select coalesce(string_agg(xmin::text, ' ' order by attnum), '') from pg_attribute where attrelid = ${type} and attnum > 0)`;

/** SQL for the definition of the table `name`. */
const DEFINITION = `
  with recursive roots as materialized (
    select to_regclass(name)::oid as root, stem, ${ownTable(`'changes_' || stem`)} as list
      from (select min(stem) as stem from ${OWN_TRIGGERS} where tgrelid = to_regclass(name)) own
  ), tree as (
    -- pg_partition_tree would wait for locked partitions.
    select root, root as id from roots
     union select root, inhrelid from tree join pg_inherits on inhparent = id join pg_class c on c.oid = inhrelid where relispartition
  ), types as (
    select root, attnum as number, atttypid as id from roots join pg_attribute on attrelid = root where atttypid >= ${FIRST_CUSTOM_ID}
     union select root, number, part from types cross join ${typeRowOf('id')} t, lateral (
             select typbasetype union all select typelem
              union all select atttypid from pg_attribute where attrelid = typrelid
              -- Only PostgreSQL 14 and later have multiranges.
              union all select rngsubtype from pg_range r
                         where typtype in ('r', 'm') and t.oid in (rngtypid, (to_jsonb(r) ->> 'rngmultitypid')::oid)
           ) parts (part) where part >= ${FIRST_CUSTOM_ID}
  )
  select (select coalesce(jsonb_object_agg(id, relfilenode::int8), '{}') from tree join pg_class c on c.oid = id
           where tree.root = roots.root) as files,
         (select coalesce(jsonb_object_agg(a.attname, jsonb_build_object(
                   'identity', concat_ws(' ', a.attnum, a.atttypid,
                     (select d.oid from pg_attrdef d where adrelid = a.attrelid and adnum = a.attnum and a.attgenerated <> ''),
                     (select string_agg(concat_ws(' ', f.attname, f.atttypid), ' ' order by id, f.attnum)
                        from types cross join ${typeRowOf('id')} t join pg_attribute f on f.attrelid = typrelid
                       where types.root = a.attrelid and number = a.attnum and f.attnum > 0)),
                   'altered', a.xmin::text,
                   'labels', (select coalesce(jsonb_object_agg(e.oid, hashtextextended(enumlabel, 0)::text), '{}')
                                from types join pg_enum e on enumtypid = id where types.root = a.attrelid and number = a.attnum))), '{}')
            from pg_attribute a where a.attrelid = root and a.attnum > 0 and not a.attisdropped) as columns,
         array(select distinct attname::text from tree join pg_attribute on attrelid = id
                where tree.root = roots.root and (atthasmissing or attgenerated <> '') order by 1) as filled,
         (select relrowsecurity from pg_class where oid = root) as "hasRowSecurity",
         (select coalesce(jsonb_object_agg(typrelid, ${stampOfFields('typrelid')}), '{}') from types cross join ${typeRowOf('id')} t
           where types.root = roots.root and typrelid <> 0) as composites,
         (select coalesce(jsonb_object_agg(concat_ws(' ', id, tgname), jsonb_build_object('altered', g.xmin::text)), '{}')
            from tree join pg_trigger g on tgrelid = id join pg_proc p on p.oid = tgfoid
           where tree.root = roots.root and ${isNoteOf('stem')}) as triggers,
         (select jsonb_build_object(concat(obj_description(list, 'pg_class')), string_agg(p.xmin::text, ' ' order by proname))
            from pg_proc p where ${isNoteOf('stem')}) as functions,
         exists (select from pg_class where relpersistence = 'u' and oid = any (list || array(select id from tree where tree.root = roots.root)))
           as "isUnlogged",
         (select concat_ws(' ', extract(epoch from pg_postmaster_start_time()), extract(epoch from stats_reset)) from pg_stat_archiver) as "serverRun"
    from roots`;

/** The subquery around $1 hides its length. Otherwise, PostgreSQL would plan the statement again for each table. */
const DEFINITIONS = `
  select d.* from unnest((select $1::text[])) with ordinality given (name, place), lateral (${DEFINITION}) d order by place`;

/** Reads one definition for each name, without locking the tables. A missing table has an empty definition. */
export const readDefinitions = (client: Database, names: readonly string[]): Promise<Definition[]> =>
  askSource<Definition>(client, { name: 'read_definitions', text: DEFINITIONS, values: [names] });

/** Returns the keys that exist in both objects but have different values. */
const differing = <Value>(
  before: ByName<Value>,
  now: ByName<Value>,
  of: (value: Value) => unknown = (value) => value,
) =>
  Object.entries(now).flatMap(([name, value]) =>
    Object.hasOwn(before, name) && of(before[name] as Value) !== of(value) ? name : [],
  );

/**
 * Returns why published values may have changed without firing our triggers, or undefined. We assume that a column was rewritten only if both its
 * definition and a data file changed. Either alone is harmless, as with `set not null` (definition) or VACUUM FULL and CLUSTER (files).
 */
export function unlistedChange(before: Definition, now: Definition, published: readonly string[]): string | undefined {
  const firstOf = (names: readonly string[]) => published.find((name) => names.includes(name));
  const replaced = firstOf(differing(before.columns, now.columns, ({ identity }) => identity));
  if (replaced !== undefined) return `column ${replaced} was replaced or has another type`;
  const altered = firstOf(differing(before.columns, now.columns, (column) => column.altered));
  if (altered !== undefined && differing(before.files, now.files).length > 0) return `column ${altered} was rewritten`;
  const relabeled = published.find(
    (name) => differing(before.columns[name]?.labels ?? {}, now.columns[name]?.labels ?? {}).length > 0,
  );
  if (relabeled !== undefined) return `an enum label of column ${relabeled} was renamed`;
  if (differing(before.triggers, now.triggers, (trigger) => trigger.altered).length > 0)
    return 'its triggers were disabled or replaced in the meantime';
  if (differing(before.functions ?? {}, now.functions ?? {}).length > 0)
    return 'the functions of its triggers were altered in the meantime';
  // A table that was rewritten may have been unlogged in between.
  const wasRewritten = before.serverRun !== undefined && differing(before.files, now.files).length > 0;
  if (before.serverRun !== now.serverRun && (before.isUnlogged || now.isUnlogged || wasRewritten))
    return 'the server has restarted, which may have emptied the table while it was unlogged';
  return undefined;
}

/** Reads the stored definitions, by table name. */
export async function readKeptDefinitions(client: Database): Promise<Map<string, Definition>> {
  const text = `select name, definition - 'outdatedAt' as definition from ingestion.attached_tables where definition is not null`;
  const rows = await askSource<{ name: string; definition: Definition }>(client, text);
  return new Map(rows.map(({ name, definition }) => [name, definition]));
}

/** Stores a definition. If `isOutdated` is true, also requests a snapshot and marks all published rows as changed until the snapshot ends. */
export async function saveDefinition(
  pool: Pool,
  name: string,
  definition: Definition,
  isOutdated: boolean,
): Promise<void> {
  await askSource(pool, {
    text: `
      update ingestion.attached_tables
         set walk_requested = walk_requested or $3,
             definition = $2::jsonb || jsonb_build_object('outdatedAt',
               case when $3 then (select to_jsonb(last_value) from ingestion.versions) else definition -> 'outdatedAt' end)
       where name = $1`,
    values: [name, JSON.stringify(definition), isOutdated],
  });
}

/** Returns the current user's permissions on a table. */
export async function readAccess(client: Database, table: string): Promise<{ user: string; mayRead: boolean }> {
  const [{ user } = { user: '' }] = await askSource<{ user: string }>(
    client,
    'select quote_ident(current_user) as user',
  );
  const [access] = await askSource<{ mayRead: boolean }>(client, {
    text: `select has_table_privilege(id, 'select') as "mayRead" from to_regclass($1) id`,
    values: [table],
  }).catch((error: unknown) => {
    // The user lacks USAGE on the table's schema.
    if (isDatabaseError(error, 'insufficient_privilege')) return [];
    throw error;
  });
  return { user, mayRead: access?.mayRead === true };
}

/**
 * SQL that checks whether a table's columns, enum labels, composite fields and row-level security still match a definition. This is much
 * cheaper than rereading the definition. Types are included because they can change without locking the table.
 */
export function hasColumnsOf(table: string, { columns, composites = {}, hasRowSecurity = false }: Definition): string {
  const literal = (value: object) => `${pg.escapeLiteral(JSON.stringify(value))}::jsonb`;
  const altered = Object.fromEntries(Object.entries(columns).map(([name, column]) => [name, column.altered]));
  const labels = Object.fromEntries(Object.values(columns).flatMap((column) => Object.entries(column.labels)));
  const hasFields = Object.entries(composites).map(([id, stamp]) => `${stampOfFields(id)} = '${stamp}' and`);
  const hasColumns = `${hasFields.join(' ')}
    (select relrowsecurity from pg_class where oid = ${pg.escapeLiteral(table)}::regclass) = ${String(hasRowSecurity)} and
    (select jsonb_object_agg(attname, xmin::text) from pg_attribute
      where attrelid = ${pg.escapeLiteral(table)}::regclass and attnum > 0 and not attisdropped) = ${literal(altered)}`;
  if (Object.keys(labels).length === 0) return hasColumns;
  return `${hasColumns} and
    (select jsonb_object_agg(oid, hashtextextended(enumlabel, 0)::text) from pg_enum
      where enumtypid = any (array(select distinct enumtypid from pg_enum where oid = any ('{${Object.keys(labels).join()}}')))) = ${literal(labels)}`;
}

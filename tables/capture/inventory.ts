// A source keeps an inventory of the tables and columns of its database, so that it recognizes what a migration has renamed or added.
import pg from 'pg';
import { exists } from './attachments.ts';
import type { Definition } from './definitions.ts';
import { chooseKey, readRecordedKeys, type UniqueKey, uniqueKeysOf } from './keys.ts';
import { askSource, sourceHas } from './server.ts';
import { OWN_TRIGGERS } from './table.ts';
import type { Database } from '../../db/pool.ts';

/** Another column of the same table from which a column may have its values. For `key` and `filter`, it is the column itself. */
export interface ColumnOrigin {
  name: string;
  how: 'renamed' | 'computed' | 'similar' | 'replaced' | 'copied' | 'key' | 'filter';
}

/** Another table from which a table may have its rows. */
export interface TableOrigin {
  name: string;
  how: 'renamed' | 'detached' | 'attached' | 'similar' | 'copied';
}

interface History<Origin> {
  origins?: Origin[] | undefined;
  /** When the source found it. Undefined if it existed at the first start, or if the config did not cover it. */
  addedAt?: string | undefined;
  /** True if the name suggested a secret when it appeared, and the source had `newSecrets: 'wait'`. */
  isSecret?: boolean | undefined;
}

export interface KnownColumn extends History<ColumnOrigin> {
  number: number;
  name: string;
  /** As in `pg_type.typcategory`. */
  category?: string;
  isKey?: boolean;
  /** The names of this column that no other column had before. By default, this is its current name. */
  ownNames?: string[] | undefined;
  /** True if the column was added to a table with hidden columns, so that a migration may fill it from them. */
  isWatched?: boolean | undefined;
  /** Another table that had a hidden column of the same name when this column appeared. */
  hiddenIn?: string | undefined;
  /** The column from which it has inherited `isSecret`. */
  secretOf?: string | undefined;
  /** True if the column was added, or its type changed, after the table was created. */
  isAdded?: boolean | undefined;
  /** Set until the column is compared with the hidden values of other tables. `due` means now, and `awaited` means once it has values. */
  sample?: 'due' | 'awaited' | undefined;
  /** The other tables whose withheld values were found in it. */
  copiedFrom?: string[] | undefined;
}

export interface KnownTable extends History<TableOrigin> {
  /** The table's OID. */
  id: number;
  name: string;
  stem?: string | null;
  /** The OIDs of its parent tables, at any level. Undefined if they are not known. */
  ancestors?: number[];
  /** Empty if the columns are not known. */
  columns: KnownColumn[];
  /** The names of its dropped or renamed columns. */
  formerNames?: string[];
  /** The config has hidden some of its data. */
  hides?: boolean;
  /** True if the table appeared after the database was attached. */
  isLater?: boolean | undefined;
  /** True if another table had this name before, so that the config entry was written for that other table. */
  isSuccessor?: boolean | undefined;
}

export interface Inventory {
  /** Changes when a dump is restored, which assigns other OIDs and column numbers. Null if it is not known. */
  epoch: string | null;
  tables: KnownTable[];
  /** The exact table names in the config that have ever matched a table. */
  named?: string[];
}

export interface CatalogTable extends KnownTable {
  ancestors: number[];
  isPartition: boolean;
  /** True if the table is on the search path. */
  isVisible: boolean;
  /** `inputs` are the names from which a generated column is computed. */
  columns: (KnownColumn & { inputs: string[]; isEmpty?: boolean })[];
}

export interface Catalog {
  epoch: string | null;
  tables: CatalogTable[];
}

const TABLE = 'ingestion.inventories';

const CATALOG = `
  with recursive family (id, ancestor) as (
    select inhrelid, inhparent from pg_inherits union select id, inhparent from family join pg_inherits on inhrelid = ancestor)
  select c.oid::int8::float8 as id, format('%I.%I', nspname, relname) as name, stem, coalesce(ancestors, '[]') as ancestors,
         relispartition as "isPartition", pg_table_is_visible(c.oid) as "isVisible",
         case when is_described then ${uniqueKeysOf('c.oid')} else '[]' end as keys,
         (select coalesce(json_agg(json_build_object('number', attnum, 'name', attname,
                   'category', (select typcategory from pg_type where oid = atttypid), 'inputs', array(
                   -- Before PostgreSQL 15, the column depends on its inputs. Since then, its expression does.
                   select i.attname from pg_attrdef e, pg_depend d, pg_attribute i
                    where a.attgenerated <> '' and (adrelid, adnum) = (c.oid, a.attnum) and (refclassid, refobjid) = (c.tableoid, c.oid)
                      and (classid, objid, objsubid) in ((e.tableoid, e.oid, 0), (c.tableoid, c.oid, a.attnum))
                      and (i.attrelid, i.attnum) = (c.oid, refobjsubid) and i.attnum <> a.attnum)) order by attnum), '[]')
            from pg_attribute a where is_described and attrelid = c.oid and attnum > 0 and not attisdropped) as columns
    from pg_class c join pg_namespace n on n.oid = relnamespace
         left join (select id, json_agg(ancestor::int8 order by ancestor) as ancestors from family group by id) f on f.id = c.oid
         left join (select tgrelid, min(stem) as stem from ${OWN_TRIGGERS} group by tgrelid) own on tgrelid = c.oid,
         lateral (select not relispartition or stem is not null or c.oid = any ($1::oid[]) as is_described) d
   where relkind in ('r', 'p', 'f') and nspname !~ '^(pg_|information_schema$|ingestion$)' order by c.oid`;

/** This must match the epoch that `ingestion.note_tables` computes. */
const EPOCH = `select system_identifier || ' ' || to_regclass('ingestion.attached_tables')::oid as epoch from pg_control_system()`;

/** Reads all tables. There may be thousands of partitions, so we read their columns only if they are attached or were standalone in `before`. */
export async function readCatalog(client: Database, before: Inventory | undefined): Promise<Catalog> {
  const [{ epoch } = { epoch: null }] = await askSource<Pick<Catalog, 'epoch'>>(client, EPOCH);
  const recordedOf = await readRecordedKeys(client);
  const values = [before?.tables.flatMap(({ id, ancestors }) => (ancestors?.length ? [] : id)) ?? []];
  const rows = await askSource<CatalogTable & { stem: string | null; keys: UniqueKey[] }>(client, CATALOG, values);
  const tables = rows.map(({ keys, ...table }) => {
    const numbered = table.columns.map(({ number, name }) => ({ number, plainName: name }));
    const key = chooseKey(numbered, keys, recordedOf(table)).map(({ number }) => number);
    return { ...table, columns: table.columns.map((one) => ({ ...one, isKey: key.includes(one.number) })) };
  });
  return { epoch, tables };
}

/** SQL for whether a name still refers to the same table, with the same columns and no new partitions or children. */
export function isAsCataloged({ id, name, columns }: KnownTable, { tables }: Inventory): string {
  const family = [id, ...tables.flatMap((one) => (one.ancestors?.includes(id) ? one.id : []))];
  const names = JSON.stringify(Object.fromEntries(columns.map((one) => [one.number, one.name])));
  return `to_regclass(${pg.escapeLiteral(name)})::oid = ${id}
    and (select jsonb_object_agg(attnum, attname) from pg_attribute
          where attrelid = '${id}' and attnum > 0 and not attisdropped) = ${pg.escapeLiteral(names)}::jsonb
    and not exists (select from pg_inherits where inhparent = any ('{${family.join()}}') and inhrelid <> all ('{${family.join()}}'))`;
}

interface KeptInventories {
  /** False if the database has not been updated since release 1.3.0, or has never been attached. */
  canKeep: boolean;
  own: Inventory | undefined;
  /** The tables as they were at the first `attach`. */
  attached: Inventory | undefined;
}

export async function readInventories(client: Database, source: string): Promise<KeptInventories> {
  const canKeep = await exists(client, TABLE);
  const text = `select source, inventory from ${TABLE} where source in ($1, '')`;
  const rows = canKeep ? await askSource<{ source: string; inventory: Inventory }>(client, text, [source]) : [];
  const of = (name: string) => rows.find((one) => one.source === name)?.inventory;
  return { canKeep, own: of(source), attached: of('') };
}

/** Resolves with false, and changes nothing, if another process has replaced the inventory `before`. */
export async function saveInventory(
  client: Database,
  source: string,
  before: Inventory | undefined,
  now: Inventory,
): Promise<boolean> {
  const text = `insert into ${TABLE} as i values ($1, $2) on conflict (source) do update set inventory = $2 where i.inventory = $3 returning source`;
  return sourceHas(client, text, [source, JSON.stringify(now), JSON.stringify(before)]);
}

/** Makes an inventory of what release 1.3.0 has recorded. Resolves with undefined if the source has not opened any table. */
export async function readReleasedInventory(
  client: Database,
  source: string,
  { tables: now }: Catalog,
): Promise<Inventory | undefined> {
  const rowsOf = async <Row>(table: string) => {
    const text = `select to_jsonb(t) as row from ${table} t where to_jsonb(t) ->> 'source' = $1`;
    const rows = (await exists(client, table)) ? await askSource<{ row: Row }>(client, text, [source]) : [];
    return rows.map(({ row }) => row);
  };
  const attached = await rowsOf<{
    name: string;
    stem: string | null;
    key: string[] | null;
    definition?: Definition | null;
  }>('ingestion.attached_tables');
  if (!attached.some(({ definition }) => definition)) return undefined;
  const tables = attached.flatMap(({ name, stem, key, definition }, n): KnownTable[] => {
    if (stem === null) return [];
    const parts = now.filter(({ id }) => Object.hasOwn(definition?.files ?? {}, id));
    // No table has a negative OID, so one that was restored or created again is found by its name.
    const id = parts.find((one) => one.stem === stem)?.id ?? -1 - n;
    const columns = Object.entries(definition?.columns ?? {})
      .map(([column, { identity }]) => ({
        name: column,
        number: parseInt(identity, 10),
        isKey: key?.includes(column) ?? false,
      }))
      .sort((a, b) => a.number - b.number);
    const partitions = parts.filter((one) => id > 0 && one.id !== id);
    return [
      { id, name, stem, columns },
      ...partitions.map((one) => ({ id: one.id, name: one.name, ancestors: [id], columns: [] })),
    ];
  });
  for (const { id, name } of await rowsOf<{ id: string; name: string }>('ingestion.hidden_tables')) {
    const known = tables.find((one) => one.id === Number(id) || (one.id < 0 && one.name === name));
    if (known) known.hides = true;
    else tables.push({ id: Number(id), name, ancestors: [], columns: [], hides: true });
  }
  return { epoch: null, tables };
}

/** The names of the attached tables of a source whose rows it has begun to publish. */
export async function readPublishedNames(client: Database, source: string): Promise<Set<string>> {
  if (!(await exists(client, 'ingestion.attached_tables'))) return new Set();
  // Release 1.2.0 did not record the source.
  const text = `select name from ingestion.attached_tables t
                 where coalesce(walk, last_walk) is not null and coalesce(to_jsonb(t) ->> 'source', $1) = $1`;
  return new Set((await askSource<{ name: string }>(client, text, [source])).map(({ name }) => name));
}

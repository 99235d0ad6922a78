// Each source keeps an inventory of its database's tables and columns, to detect what a migration has renamed or added.
import pg from 'pg';
import { exists } from './attachments.ts';
import { chooseKey, readRecordedKeys, type UniqueKey, uniqueKeysOf } from './keys.ts';
import { askSource, sourceHas } from './server.ts';
import { OWN_TRIGGERS } from './identity.ts';
import type { KeptTarget } from './targets.ts';
import type { Database } from '../../db/pool.ts';

/** Names a column that this column's values may have come from. For 'key' (joined the key) and 'filter' (reused a name), it names itself. */
export interface ColumnOrigin {
  name: string;
  how: 'renamed' | 'computed' | 'similar' | 'replaced' | 'copied' | 'key' | 'filter';
}

/** Another table that this table's rows may have come from. */
export interface TableOrigin {
  name: string;
  how: 'renamed' | 'detached' | 'attached' | 'similar' | 'copied';
}

interface History<Origin> {
  origins?: Origin[] | undefined;
  /** When the source discovered the table or column. Undefined if it existed at first startup or was not covered by the config. */
  addedAt?: string | undefined;
  /** True if the name looks like a secret, and we noticed that before the source published the data. */
  isSecret?: boolean | undefined;
}

export interface KnownColumn extends History<ColumnOrigin> {
  number: number;
  name: string;
  /** As in `pg_type.typcategory`. */
  category?: string;
  isKey?: boolean;
  /** This column's past and present names, except any that another column used first. Defaults to the current name. */
  ownNames?: string[] | undefined;
  /** True if we watch this column for leaks. It was added to a table with hidden columns, so a migration could backfill it with their values. */
  isWatched?: boolean | undefined;
  /** Another table that had a hidden column of the same name when this column appeared. */
  hiddenIn?: string | undefined;
  /** The column that `isSecret` was inherited from. */
  secretOf?: string | undefined;
  /** True if the column was added, or its type changed, after the table was created. */
  isAdded?: boolean | undefined;
  /**
   * Set while the column still needs a check for values copied from other tables' hidden columns. The value 'due' means check now, and
   * 'awaited' means check once the column has data.
   */
  sample?: 'due' | 'awaited' | undefined;
  /** Other tables whose withheld values were found in this column. */
  copiedFrom?: string[] | undefined;
}

export interface KnownTable extends History<TableOrigin> {
  /** The table's OID. */
  id: number;
  name: string;
  stem?: string | null;
  /** The OIDs of all ancestor tables, or undefined if unknown. */
  ancestors?: number[];
  /** Empty if the columns are not known. */
  columns: KnownColumn[];
  /** The old names of dropped or renamed columns. */
  formerNames?: string[];
  /** True if the config has hidden any of this table's data. */
  hides?: boolean;
  /** True if the table appeared after the database was attached. */
  isLater?: boolean | undefined;
  /** True if the name used to belong to another table, meaning that the config entry was written for the earlier table. */
  isSuccessor?: boolean | undefined;
}

export interface Inventory {
  /** Changes when a dump is restored, since a restore reassigns OIDs and column numbers. Null if unknown. */
  epoch: string | null;
  tables: KnownTable[];
  /** The table names in the config, excluding patterns, that have ever matched a table. */
  named?: string[];
  /** True if `isSecret` has been set for all tables and columns. The option `newSecrets: 'publish'` skips that. */
  isScreened?: boolean;
}

export interface CatalogTable extends KnownTable {
  ancestors: number[];
  isPartition: boolean;
  /** True if the table is on the search path. */
  isVisible: boolean;
  /** For a generated column, `inputs` lists the columns it is computed from. */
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

/** SQL for an ID that changes when the database is restored from a dump. It must match what `ingestion.note_tables` computes. */
const EPOCH = `select system_identifier || ' ' || to_regclass('ingestion.attached_tables')::oid as epoch from pg_control_system()`;

/**
 * Reads all tables and their columns. Partitions can number thousands, so we skip their columns unless they have our triggers or were
 * standalone tables in the previous inventory.
 */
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

/** SQL that checks whether a name still refers to the same table, with the same columns and no new partitions or children. */
export function isAsCataloged({ id, name, columns }: KnownTable, { tables }: Inventory): string {
  const family = [id, ...tables.flatMap((one) => (one.ancestors?.includes(id) ? one.id : []))];
  const names = JSON.stringify(Object.fromEntries(columns.map((one) => [one.number, one.name])));
  return `to_regclass(${pg.escapeLiteral(name)})::oid = ${id}
    and (select jsonb_object_agg(attnum, attname) from pg_attribute
          where attrelid = '${id}' and attnum > 0 and not attisdropped) = ${pg.escapeLiteral(names)}::jsonb
    and not exists (select from pg_inherits where inhparent = any ('{${family.join()}}') and inhrelid <> all ('{${family.join()}}'))`;
}

interface KeptInventories {
  /** Whether the inventories table exists. It is missing until the database is attached. */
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

/** Compare-and-swap. Resolves with false without saving if another process has changed the inventory since `before` was read. */
export async function saveInventory(
  client: Database,
  source: string,
  before: Inventory | undefined,
  now: Inventory,
): Promise<boolean> {
  const text = `insert into ${TABLE} as i values ($1, $2) on conflict (source) do update set inventory = $2 where i.inventory = $3 returning source`;
  return sourceHas(client, text, [source, JSON.stringify(now), JSON.stringify(before)]);
}

/** Returns the names of the attached tables that the source has started publishing. */
export async function readPublishedNames(client: Database, source: string): Promise<Set<string>> {
  if (!(await exists(client, 'ingestion.attached_tables'))) return new Set();
  const text = `select name from ingestion.attached_tables where coalesce(walk, last_walk) is not null and coalesce(source, $1) = $1`;
  return new Set((await askSource<{ name: string }>(client, text, [source])).map(({ name }) => name));
}

/** A table that a source has started publishing. */
export interface StartedTable {
  name: string;
  stem: string | null;
  /** Null if the table's kinds have not been recorded. */
  targets: readonly KeptTarget[] | null;
}

/** Includes the tables of other sources, because a source can take over a running copy. */
export async function readStartedTables(client: Database): Promise<StartedTable[]> {
  if (!(await exists(client, 'ingestion.attached_tables'))) return [];
  const text = 'select name, stem, targets from ingestion.attached_tables where coalesce(walk, last_walk) is not null';
  return askSource<StartedTable>(client, text);
}

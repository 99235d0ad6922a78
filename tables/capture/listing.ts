import { chooseKey, lacksKey, type NumberedColumn, readRecordedKeys, type UniqueKey, uniqueKeysOf } from './keys.ts';
import { askSource, preparedAs } from './server.ts';
import { findGaps, type Gap } from './gaps.ts';
import { OWN_TRIGGERS } from './identity.ts';
import type { Database } from '../../db/pool.ts';

/** A table that a pattern can match. */
export interface ListedTable {
  /** The table's OID. */
  id: number;
  /** The schema-qualified SQL name. */
  name: string;
  /** The unquoted column names. */
  columns: string[];
  /** The planner's row estimate. Undefined if the table has never been analyzed. */
  rows: number | undefined;
  /** The unquoted names of the key columns. Empty if the table has no key. */
  key: string[];
  /** False if a unique index stands in for the primary key. */
  hasPrimaryKey: boolean;
  /** The common part of the names of our triggers on this table. Undefined if the table is not attached. */
  stem: string | undefined;
  /** Why the current user cannot attach and publish the table. `reason` includes the table name and the fix, with no trailing period. */
  obstacle: Gap | undefined;
}

interface Facts {
  id: number;
  name: string;
  schema: string;
  user: string;
  stem: string | null;
  rows: number | null;
  columns: NumberedColumn[];
  keys: UniqueKey[];
  extension: string | null;
  mayUseSchema: boolean;
  /** Comma-separated names of the table and any partitions where the user is missing a privilege. */
  forbidden: string | null;
}

const FACTS = `
  select c.oid::int8::float8 as id, format('%I.%I', nspname, relname) as name, quote_ident(nspname) as schema, quote_ident(current_user) as user, stem, parts.*,
         (select coalesce(json_agg(json_build_object('number', attnum, 'plainName', attname)), '[]')
            from pg_attribute where attrelid = c.oid and attnum > 0 and not attisdropped) as columns,
         ${uniqueKeysOf('c.oid')} as keys,
         (select extname from pg_depend join pg_extension e on e.oid = refobjid
           where classid = 'pg_class'::regclass and objid = c.oid and deptype = 'e') as extension,
         has_schema_privilege(n.oid, 'usage') as "mayUseSchema"
    from pg_class c join pg_namespace n on n.oid = relnamespace,
         lateral (select min(stem) as stem from ${OWN_TRIGGERS} where tgrelid = c.oid) own,
         lateral (
           -- pg_partition_tree would wait for locked partitions.
           with recursive tree (id) as (
             select c.oid union select inhrelid from tree join pg_inherits on inhparent = id where c.relkind = 'p')
           select case when not bool_or(p.relkind = 'r' and reltuples < 0)
                       then coalesce(sum(greatest(reltuples, 0)::float8) filter (where p.relkind = 'r'), 0) end as rows,
                  string_agg(format('%s.%I', p.relnamespace::regnamespace, p.relname), ', ' order by id) filter (
                    where (id = c.oid and not has_table_privilege(id, 'select')) or (stem is null and not has_table_privilege(id, 'trigger'))
                  ) as forbidden
             from tree join pg_class p on p.oid = id) parts
   where relkind in ('r', 'p', 'f') and not relispartition and nspname !~ '^(pg_|information_schema$|ingestion$)'
   order by nspname, relname`;

/** Lists the database's tables, excluding partitions and our own tables. Reads only the catalog and never waits for a lock. */
export async function listTables(client: Database): Promise<ListedTable[]> {
  const recordedOf = await readRecordedKeys(client);
  const all = await askSource<Facts>(client, { ...preparedAs(client, 'list_tables'), text: FACTS });
  const gaps = await findGaps(
    client,
    all.map(({ name }) => name),
  );
  return all.map((facts) => {
    const recorded = recordedOf(facts);
    const key = chooseKey(facts.columns, facts.keys, recorded);
    return {
      id: facts.id,
      name: facts.name,
      columns: facts.columns.map(({ plainName }) => plainName),
      rows: facts.rows ?? undefined,
      key: key.map(({ plainName }) => plainName),
      hasPrimaryKey: facts.keys.some(({ isPrimary }) => isPrimary),
      stem: facts.stem ?? undefined,
      obstacle: obstacleOf(facts, gaps.get(facts.name)),
    };
  });
}

function obstacleOf({ name, schema, user, ...facts }: Facts, gap: Gap | undefined): ListedTable['obstacle'] {
  const unusable = (reason: string) => ({ problem: 'unusable' as const, reason });
  if (facts.extension !== null && facts.stem === null)
    return unusable(
      `${name} belongs to the extension ${facts.extension}. Create the extension in the destination instead`,
    );
  if (gap?.problem === 'unusable') return gap;
  if (facts.keys.length === 0) return unusable(lacksKey(name));
  const grants = [
    ...(facts.mayUseSchema ? [] : [`grant usage on schema ${schema} to ${user}`]),
    ...(facts.forbidden === null ? [] : [`grant select, trigger on ${facts.forbidden} to ${user}`]),
  ];
  if (grants.length > 0)
    return {
      problem: 'permission',
      reason: `User ${user} lacks permissions on ${name}. As an administrator, run: ${grants.join('; ')}`,
    };
  return gap?.problem === 'policy' ? gap : undefined;
}

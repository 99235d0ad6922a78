// Lists what a copy of the tables will lack.
import type pg from 'pg';
import { baseTypeOf } from '../../db/exact-text.ts';
import { hasRow, rowsOf } from '../../db/pool.ts';

/** Creating an extension in the destination brings its objects along, so they are not listed. */
const OBJECTS = `
  select label, array_agg(distinct format('%I.%I', nspname, name)) as names
    from (select tableoid, oid, relnamespace, relname,
                 case relkind when 'v' then 'views' when 'm' then 'materialized views' else 'sequences and their values' end
            from pg_class where relkind in ('v', 'm', 'S')
          union all select tableoid, oid, pronamespace, proname, 'functions and procedures' from pg_proc) o (catalog, id, schema, name, label)
    join pg_namespace n on n.oid = schema
   where nspname !~ '^(pg_|information_schema$|ingestion$)'
     and not exists (select from pg_depend where classid = catalog and objid = id and (deptype = 'e' or refclassid = 'pg_type'::regclass and deptype = 'i'))
   group by label order by label desc`;

const OID_COLUMNS = `
  select format('%s.%I', name, attname) as name from unnest($1::text[]) name join pg_attribute on attrelid = to_regclass(name)
   where attnum > 0 and not attisdropped and ${baseTypeOf('atttypid')} in ('oid', 'oid[]') order by 1`;

/** Returns lines for the plan. `copied` and `unselected` name the tables inside and outside the chosen schemas. */
export async function listOmissions(
  client: pg.ClientBase,
  copied: readonly string[],
  unselected: readonly string[],
): Promise<string[]> {
  const lines = unselected.length > 0 ? [`tables in other schemas: ${unselected.join(', ')}`] : [];
  const columns = (await rowsOf<{ name: string }>(client, OID_COLUMNS, [copied])).map(({ name }) => name);
  if (columns.length > 0 || (await hasRow(client, 'select from pg_largeobject_metadata limit 1')))
    lines.push(
      `large objects: the copy gets only their numbers${columns.length > 0 ? `, as in ${columns.join(', ')}` : ''}. To copy their content, store it as bytea`,
    );
  for (const { label, names } of await rowsOf<{ label: string; names: string[] }>(client, OBJECTS))
    lines.push(`${label}: ${names.join(', ')}`);
  lines.push(
    'indexes and constraints other than the key, defaults, partitioning, triggers, rules, policies, permissions and comments',
    'types, extensions and other definitions that no copied column needs',
  );
  return ['These will not be copied:', ...lines.map((line) => `  ${line}`)];
}

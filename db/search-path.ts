import type pg from 'pg';
import { rowsOf } from './pool.ts';

/**
 * An SQL expression that appends the schemas of extensions' comparison operators to the search path, until the transaction ends. Otherwise, keys
 * of type `ltree` could not be compared, and `citext` would be compared as text, without its index. Only superusers can create operator classes.
 */
export const FINDS_OPERATORS = `set_config('search_path', concat_ws(', ', nullif(current_setting('search_path'), ''), (
  select string_agg(distinct quote_ident(nspname), ', ') from pg_opclass o join pg_namespace n on n.oid = opcnamespace
   where o.oid >= 16384 and opcdefault and nspname <> all (current_schemas(true)))), true)`;

/**
 * PostgreSQL's default `search_path` begins with the schema that is named like the role. A role named `ingestion` would therefore create
 * its own tables in our schema, and find our `users` and `messages` before its own.
 */

/** The `search_path` with which that role starts a session in this database. Null if there is no such role. */
const PATH_OF_ROLE = `(
  select coalesce(
           (select substring(setting from 13) from pg_db_role_setting, unnest(setconfig) setting
             where setrole in (0, r.oid) and setdatabase in (0, d.oid) and setting like 'search\\_path=%'
             order by setrole desc, setdatabase desc limit 1),
           (select case source when 'configuration file' then reset_val else boot_val end from pg_settings where name = 'search_path'))
    from pg_roles r, pg_database d where rolname = 'ingestion' and datname = current_database())`;

/** An SQL condition that is true if our schema comes first in the `search_path` of the role `ingestion`. */
export const PREFERS_OUR_SCHEMA = `coalesce(${PATH_OF_ROLE} ~ '^"?\\$user', false)`;

/**
 * SQL that keeps `public` first for that role, if we have the permission. It only acts while our schema is empty, so nothing depends on the old
 * order.
 */
export const KEEP_PUBLIC_FIRST = `
-- A role named ingestion would otherwise create its own tables in the schema with its name.
do $$
begin
  if ${PATH_OF_ROLE} = '"$user", public'
     and not exists (select from pg_class join pg_namespace n on n.oid = relnamespace where nspname = 'ingestion') then
    execute format('alter role ingestion in database %I set search_path = public, "$user"', current_database());
  end if;
exception when insufficient_privilege then null;
end
$$;
`;

/** Returns a warning with its remedy if the role `ingestion` searches our schema first. */
export async function warnOfSearchPath(client: pg.ClientBase): Promise<string[]> {
  const rows = await rowsOf<{ database: string; rest: string }>(
    client,
    `select quote_ident(current_database()) as database, regexp_replace(${PATH_OF_ROLE}, '^[^,]*,? *', '') as rest
      where ${PREFERS_OUR_SCHEMA}`,
  );
  return rows.map(
    ({ database, rest }) =>
      'The role ingestion creates new tables in our schema ingestion, because its search_path begins with "$user". To prevent that, run: ' +
      `alter role ingestion in database ${database} set search_path = ${rest || 'public'}, "$user"`,
  );
}

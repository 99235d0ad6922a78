import type pg from 'pg';
import { rowsOf } from './pool.ts';

/**
 * An SQL expression that makes the comparison operators of extensions available, by appending their schemas to the transaction's search
 * path. Otherwise, `ltree` keys could not be compared, and `citext` would be compared as text, bypassing its index. This is safe because we
 * only add schemas with an operator class, which only superusers can create.
 */
export const FINDS_OPERATORS = `set_config('search_path', concat_ws(', ', nullif(current_setting('search_path'), ''), (
  select string_agg(distinct quote_ident(nspname), ', ') from pg_opclass o join pg_namespace n on n.oid = opcnamespace
   where o.oid >= 16384 and opcdefault and nspname <> all (current_schemas(true)))), true)`;

/**
 * PostgreSQL's default `search_path` starts with the schema named after the role. A role named `ingestion` would therefore create its
 * tables in our schema, and our `users` and `messages` tables would shadow the role's own.
 */

/** SQL for the `ingestion` role's default `search_path` in this database, or null if the role does not exist. */
const PATH_OF_ROLE = `(
  select coalesce(
           (select substring(setting from 13) from pg_db_role_setting, unnest(setconfig) setting
             where setrole in (0, r.oid) and setdatabase in (0, d.oid) and setting like 'search\\_path=%'
             order by setrole desc, setdatabase desc limit 1),
           (select case source when 'configuration file' then reset_val else boot_val end from pg_settings where name = 'search_path'))
    from pg_roles r, pg_database d where rolname = 'ingestion' and datname = current_database())`;

/** An SQL condition that is true if our schema comes first on the `ingestion` role's `search_path`. */
export const PREFERS_OUR_SCHEMA = `coalesce(${PATH_OF_ROLE} ~ '^"?\\$user', false)`;

/**
 * SQL that puts `public` first on the `ingestion` role's `search_path`, privileges permitting. Does nothing once our schema has tables,
 * because queries may then depend on the existing order.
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

/** Returns a warning and a suggested fix if the `ingestion` role searches our schema first. */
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

// Queries that `init --from` uses to inspect the source and the destination. For table listing, see `listing.ts`.
import pg from 'pg';
import { relationExists, rowsOf } from '../../db/pool.ts';
import type { Step } from './steps.ts';

interface DatabaseFacts {
  database: string;
  /** The major version of PostgreSQL. */
  version: number;
  isStandby: boolean;
  /** Whether the user can create tables in the `ingestion` schema, or create the schema if it is missing. */
  mayCreate: boolean;
  /** The GRANT statement to run if `mayCreate` is false. */
  grant: string;
}

export async function discoverDatabase(client: pg.ClientBase): Promise<DatabaseFacts> {
  const [facts] = await rowsOf<DatabaseFacts>(
    client,
    `select current_database() as database, current_setting('server_version_num')::int / 10000 as version,
            pg_is_in_recovery() as "isStandby",
            coalesce(has_schema_privilege(n.oid, 'create'), has_database_privilege(current_database(), 'create')) as "mayCreate",
            case when n.oid is null then format('grant create on database %I to %I', current_database(), current_user)
                 else format('grant usage, create on schema ingestion to %I', current_user) end as grant
       from (select) one left join pg_namespace n on nspname = 'ingestion'`,
  );
  if (facts === undefined) throw new Error('PostgreSQL has not described the database');
  return facts;
}

/** For each table, lists the columns with their `pg_type.typcategory`. */
export const readColumnCategories = (client: pg.ClientBase, tables: readonly string[]) =>
  rowsOf<{ table: string; columns: { name: string; category: string }[] }>(
    client,
    `select name as table, json_agg(json_build_object('name', attname, 'category', typcategory) order by attnum) as columns
       from unnest($1::text[]) name join pg_attribute on attrelid = to_regclass(name) join pg_type t on t.oid = atttypid
      where attnum > 0 and not attisdropped group by name order by name`,
    [tables],
  );

/** Returns the `tables` that exist in the database. */
export async function findExisting(client: pg.ClientBase, tables: readonly string[]): Promise<string[]> {
  const text = `select format('%I.%I', nspname, relname) as name from pg_class c join pg_namespace n on n.oid = relnamespace
                 where format('%I.%I', nspname, relname) = any ($1) order by 1`;
  return (await rowsOf<{ name: string }>(client, text, [tables])).map(({ name }) => name);
}

/** Returns the `tables` that a source has published, or has begun to publish. */
export async function findPublished(client: pg.ClientBase, tables: readonly string[]): Promise<string[]> {
  if (!(await relationExists(client, 'ingestion.attached_tables'))) return [];
  const text = `select name from ingestion.attached_tables
                 where name = any ($1) and (last_walk is not null or walk is not null or source is not null)`;
  return (await rowsOf<{ name: string }>(client, text, [tables])).map(({ name }) => name);
}

/** Returns a step that makes the source republish the tables from scratch. */
export const restartStep = (tables: readonly string[]): Step => ({
  subject: 'schema ingestion',
  sql: `update ingestion.attached_tables set walk_requested = true, walk = null, last_walk = null
         where name in (${tables.map((name) => pg.escapeLiteral(name)).join(', ')});`,
});

// Moves the tables of releases before 1.1.0 into a schema of ours. Those releases created them in the first schema on the user's
// `search_path`, which is `public` by default, and listed their migrations in `public.migrations`.
import pg from 'pg';
import { noteRun, type Step } from '../migrate.ts';
import { relationExists, rowsOf } from '../pool.ts';

export interface TablesInPublic {
  /** The migrations that `public.migrations` lists. If the first migration is not among them, there is nothing to move. */
  run: ReadonlySet<string>;
  /** The tables to move. We look up the schema of the first one, and expect the others there, too. */
  tables: readonly [string, ...string[]];
  functions?: readonly string[];
  /** Returns the SQL for functions that stay in the `previous` schema, beside the views of our tables. */
  forwarders?: (previous: string) => string;
}

interface Move {
  schema: string;
  inPublic: TablesInPublic;
  /** The SQL that allows creating objects in `schema`. */
  grant: string;
}

/** Adds the steps of the move to the pending `migrations`. */
export async function withMove(
  client: pg.Client,
  { schema, inPublic, grant }: Move,
  migrations: readonly Step[],
): Promise<Step[]> {
  const previous = await findSchema(client, inPublic.tables[0]);
  const moving: Step = {
    name: `move of our tables from schema ${previous} to schema ${schema}`,
    run: async () => {
      if (previous !== schema) await move(client, schema, previous, inPublic);
      await noteRun(client, schema, [...inPublic.run]);
    },
    grant,
  };
  if (previous === schema) return [moving, ...migrations];
  const views: Step = {
    name: `views of our tables in schema ${previous}`,
    run: () => createViews(client, schema, previous, inPublic),
    grant: `grant create on schema ${previous} to ${pg.escapeIdentifier(client.user ?? '')}`,
  };
  // The views come before any concurrent step, so that they commit in the same transaction that moves the tables.
  const concurrent = migrations.findIndex((step) => step.isConcurrent);
  const at = concurrent < 0 ? migrations.length : concurrent;
  return [moving, ...migrations.slice(0, at), views, ...migrations.slice(at)];
}

/** Resolves a table through the user's `search_path` and returns its quoted schema name. */
async function findSchema(client: pg.Client, table: string): Promise<string> {
  const text = 'select relnamespace::regnamespace::text as schema from pg_class where oid = to_regclass($1)';
  return (await rowsOf<{ schema: string }>(client, text, [table]))[0]?.schema ?? 'public';
}

/**
 * Moves our tables and functions to `schema`, with their rows, indexes, triggers and permissions. Waits for transactions that use the tables. Skips
 * missing tables, because release 0.1.0 had fewer.
 */
async function move(client: pg.Client, schema: string, previous: string, inPublic: TablesInPublic): Promise<void> {
  for (const table of inPublic.tables)
    if (await relationExists(client, `${previous}.${table}`))
      await client.query(`alter table ${previous}.${table} set schema ${schema}`);
  for (const signature of inPublic.functions ?? [])
    await client.query(`alter function ${previous}.${signature} set schema ${schema}`);
}

/** Creates views in the previous schema, because the user's own queries, functions and triggers may not name a schema. */
async function createViews(
  client: pg.Client,
  schema: string,
  previous: string,
  inPublic: TablesInPublic,
): Promise<void> {
  for (const table of inPublic.tables) {
    const view = `${previous}.${table}`;
    await client.query(`create view ${view} as select * from ${schema}.${table}`);
    await client.query(
      `comment on view ${view} is 'For programs that do not name the schema of table ${schema}.${table}'`,
    );
  }
  await client.query(inPublic.forwarders?.(previous) ?? '');
  // Copy the table grants to the views. Grantees also need USAGE on the new schema, because triggers access it with the caller's privileges.
  const grants = await rowsOf<{ sql: string }>(
    client,
    `select format('grant %s on %s.%I to %s; grant usage on schema ${schema} to %4$s', string_agg(privilege_type, ', '), $1::text,
                   relname, case grantee when 0 then 'public' else grantee::regrole::text end) as sql
       from pg_class, aclexplode(relacl)
      where relnamespace = $2::regnamespace and relkind = 'r' and relname = any ($3) and grantee <> relowner
      group by relname, grantee`,
    [previous, schema, inPublic.tables],
  );
  for (const { sql } of grants) await client.query(sql);
}

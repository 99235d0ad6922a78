import { join } from 'node:path';
import pg from 'pg';
import { CodedError } from '../runtime/errors.ts';
import { listSqlFolder, readSqlFile } from '../runtime/package-files.ts';
import { findFunctionStep } from './functions.ts';
import { bypassFor } from './grants.ts';
import { findFiles, listRun, type Migrations, noteRun, requireFormat, type Step } from './migrate.ts';
import { hasRow, relationExists, rowsOf } from './pool.ts';
import { requireAccess } from './schema/access.ts';
import type { OwnSchema } from './schema/description.ts';
import { findRepairStep, repairAround } from './schema/repairs.ts';
import { KEEP_PUBLIC_FIRST } from './search-path.ts';

/** Our tables in a database that belongs to the user. They live in a separate schema, which our statements name explicitly. */
export interface OwnTables extends OwnSchema {
  shownAs?: Migrations['shownAs'];
  released: Released;
}

/**
 * Legacy objects. Releases before 1.1.0 created these in the first schema on the user's `search_path` (`public` by default), and tracked
 * migrations in `public.migrations`.
 */
interface Released {
  /** The names of the migrations that an older release applied. If the initial migration is not among them, the database is treated as new. */
  run: ReadonlySet<string>;
  first: string;
  /** Listed in the order that consumers lock them. */
  tables: readonly [string, ...string[]];
  functions?: readonly string[];
  /** When our tables move, we leave views in the `previous` schema for older releases. Returns DDL for any other objects they need there. */
  compatible?: (previous: string) => string;
}

/** Lists the pending migration steps for our tables. The caller must run all steps before the first concurrent index build in one transaction. */
export async function findOwnSteps(client: pg.Client, own: OwnTables): Promise<Step[]> {
  const { schema, folder, shownAs, functions, released } = own;
  const isOurs = await requireAccess(client, own);
  const run = await listRun(client, schema);
  if (isOurs && !run.has(released.first)) await refuseLostHistory(client, own);
  if (!run.has(released.first) && !released.run.has(released.first))
    await refuseTakenNames(client, schema, functions ? [folder, functions.folder] : [folder], released.first);
  const isReleased = run.size === 0 && released.run.has(released.first);
  const previous = isReleased ? await findSchema(client, released.tables[0]) : schema;
  await requireFormat(client, `${previous}.store_format`);
  const done = isReleased ? released.run : run;
  const files = await findFiles(client, { folder, schema, searchPath: schema, shownAs }, done);

  const user = pg.escapeIdentifier(client.user ?? '');
  const grant = `grant create, usage on schema ${schema} to ${user}`;
  const steps = files.map((file) => ({ ...file, grant }));
  if (isReleased) {
    steps.unshift({
      name: `move of our tables from schema ${previous} to schema ${schema}`,
      run: async () => {
        if (previous !== schema) await move(client, schema, previous, released);
        await noteRun(client, schema, [...released.run]);
      },
      grant,
    });
    if (previous !== schema) {
      // Create the views before any concurrent step, so that they commit in the same transaction that moves the tables.
      const concurrent = steps.findIndex((step) => step.isConcurrent);
      steps.splice(concurrent < 0 ? steps.length : concurrent, 0, {
        name: `views of our tables in schema ${previous}`,
        run: () => createViews(client, schema, previous, released),
        grant: `grant create on schema ${previous} to ${user}`,
      });
    }
  }
  const installation = functions && (await findFunctionStep(client, schema, functions, files.length === 0));
  // Repairs need the current functions. A backup of an earlier release may need both.
  if (installation) steps.push({ ...installation, grant, run: () => repairAround(client, own, installation.run) });
  const repairs = functions && steps.length === 0 && (await findRepairStep(client, own));
  if (repairs) return [repairs];
  if (!(await hasRow(client, 'select from pg_namespace where nspname = $1', [schema]))) {
    steps.unshift({
      name: `schema ${schema}`,
      run: () => client.query(`create schema ${schema}`),
      grant: `create schema ${schema} authorization ${user}`,
    });
  }
  const all = done.size === 0 ? steps.map((step) => ({ ...step, newSchema: schema })) : steps;
  const [first, ...others] = all;
  if (!first || schema !== 'ingestion') return all;
  return [{ ...first, run: () => client.query(KEEP_PUBLIC_FIRST).then(first.run) }, ...others];
}

/** Explains why the schema has our tables, but no record of the migrations that created them. */
async function refuseLostHistory(client: pg.Client, { schema }: OwnSchema): Promise<never> {
  const bypass = await bypassFor(client, `${schema}.migrations`);
  if (bypass)
    throw new CodedError(
      'ACCESS_DENIED',
      `a row-level security policy hides the rows of ${schema}.migrations: ${bypass}`,
    );
  throw new CodedError(
    'SCHEMA_INCOMPLETE',
    `schema ${schema} has our tables, but ${schema}.migrations does not list their migrations. The database is probably a copy of the structure ` +
      'without data, or its tables were emptied. Copy the missing rows from the original: ' +
      `pg_dump --data-only -t 'ingestion*.migrations' -t 'ingestion*.store_format' ORIGINAL_URL | psql COPY_URL. ` +
      `If you need nothing in the schema, you can instead run "drop schema ${schema} cascade", and then order-ingestion migrate`,
  );
}

/** Rejects if a schema in which we have created nothing yet has a table or function that our migrations would use or replace. */
async function refuseTakenNames(
  client: pg.Client,
  schema: string,
  folders: readonly string[],
  first: string,
): Promise<void> {
  const existing = await rowsOf<{ name: string; isHidden: boolean }>(
    client,
    `select relname as name, not (has_schema_privilege(relnamespace, 'usage') and has_table_privilege(oid, 'select')) as "isHidden"
       from pg_class where relnamespace = to_regnamespace($1) and relkind not in ('i', 'I', 'c')
      union select proname, false from pg_proc where pronamespace = to_regnamespace($1) order by 1`,
    [schema],
  );
  // If we may not read the history, the objects may well be ours. The first migration then fails and says which permission is missing.
  if (existing.length === 0 || existing.some(({ name, isHidden }) => name === 'migrations' && isHidden)) return;
  const needed = new Set<string | undefined>(['migrations']);
  for (const folder of folders)
    for (const file of await listSqlFolder(folder))
      for (const [, name] of (await readSqlFile(join(folder, file))).matchAll(CREATED_NAME)) needed.add(name);
  const taken = existing.flatMap(({ name }) => (needed.has(name) ? `${schema}.${name}` : []));
  // Another process may have just run the migrations.
  if (taken.length === 0 || (await listRun(client, schema)).has(first)) return;
  throw new CodedError(
    'MIGRATION_FAILED',
    `schema ${schema} has objects that order-ingestion did not create, but whose names it needs: ${taken.join(', ')}. ` +
      'Nothing was changed. Rename them, move them to another schema, or use another database',
  );
}

const CREATED_NAME =
  /^create (?:or replace |unlogged )?(?:table|view|sequence|function) (?:if not exists )?(?:\w+\.)?(\w+)/gim;

/** Resolves a table through the user's `search_path` and returns its quoted schema name. */
async function findSchema(client: pg.Client, table: string): Promise<string> {
  const text = 'select relnamespace::regnamespace::text as schema from pg_class where oid = to_regclass($1)';
  return (await rowsOf<{ schema: string }>(client, text, [table]))[0]?.schema ?? 'public';
}

/**
 * Moves our tables and functions to `schema`, with their rows, indexes, triggers and permissions. Waits for transactions that use the tables. Skips
 * missing tables, because release 0.1.0 had fewer.
 */
async function move(client: pg.Client, schema: string, previous: string, released: Released): Promise<void> {
  for (const table of released.tables)
    if (await relationExists(client, `${previous}.${table}`))
      await client.query(`alter table ${previous}.${table} set schema ${schema}`);
  for (const signature of released.functions ?? [])
    await client.query(`alter function ${previous}.${signature} set schema ${schema}`);
}

/** Creates views in the previous schema, so that queries and processes with unqualified table names keep working. */
async function createViews(client: pg.Client, schema: string, previous: string, released: Released): Promise<void> {
  for (const table of released.tables) {
    const view = `${previous}.${table}`;
    await client.query(`create view ${view} as select * from ${schema}.${table}`);
    await client.query(
      `comment on view ${view} is 'For programs that do not name the schema of table ${schema}.${table}'`,
    );
  }
  await client.query(released.compatible?.(previous) ?? '');
  // Copy the table grants to the views. Grantees also need USAGE on the new schema, because triggers access it with the caller's privileges.
  const grants = await rowsOf<{ sql: string }>(
    client,
    `select format('grant %s on %s.%I to %s; grant usage on schema ${schema} to %4$s', string_agg(privilege_type, ', '), $1::text,
                   relname, case grantee when 0 then 'public' else grantee::regrole::text end) as sql
       from pg_class, aclexplode(relacl)
      where relnamespace = $2::regnamespace and relkind = 'r' and relname = any ($3) and grantee <> relowner
      group by relname, grantee`,
    [previous, schema, released.tables],
  );
  for (const { sql } of grants) await client.query(sql);
}

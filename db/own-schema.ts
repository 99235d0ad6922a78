import { join } from 'node:path';
import pg from 'pg';
import { CodedError } from '../runtime/errors.ts';
import { listSqlFolder, readSqlFile } from '../runtime/package-files.ts';
import { findFunctionStep } from './functions.ts';
import { bypassFor } from './grants.ts';
import { findFiles, listRun, type Migrations, requireFormat, type Step } from './migrate.ts';
import { type TablesInPublic, withMove } from './migrations/public-schema.ts';
import { hasRow, rowsOf } from './pool.ts';
import { requireAccess } from './schema/access.ts';
import type { OwnSchema } from './schema/description.ts';
import { findRepairStep, repairAround } from './schema/repairs.ts';
import { KEEP_PUBLIC_FIRST } from './search-path.ts';

/** Our tables in a database that belongs to the user. They live in a separate schema, which our statements name explicitly. */
export interface OwnTables extends OwnSchema {
  shownAs?: Migrations['shownAs'];
  /** The name of the first migration. */
  first: string;
  inPublic: TablesInPublic;
}

/** Lists the pending migration steps for our tables. The caller must run all steps before the first concurrent index build in one transaction. */
export async function findOwnSteps(client: pg.Client, own: OwnTables): Promise<Step[]> {
  const { schema, folder, shownAs, functions, first: initial, inPublic } = own;
  const isOurs = await requireAccess(client, own);
  const run = await listRun(client, schema);
  const mustMove = run.size === 0 && inPublic.run.has(initial);
  if (isOurs && !run.has(initial)) await refuseLostHistory(client, own);
  if (!run.has(initial) && !inPublic.run.has(initial))
    await refuseTakenNames(client, schema, functions ? [folder, functions.folder] : [folder], initial);
  await requireFormat(client, `${schema}.store_format`);
  const done = mustMove ? inPublic.run : run;
  const files = await findFiles(client, { folder, schema, searchPath: schema, shownAs }, done);

  const user = pg.escapeIdentifier(client.user ?? '');
  const grant = `grant create, usage on schema ${schema} to ${user}`;
  const pending = files.map((file) => ({ ...file, grant }));
  const steps = mustMove ? await withMove(client, { schema, inPublic, grant }, pending) : pending;
  const installation = functions && (await findFunctionStep(client, schema, functions, files.length === 0));
  // Repairs need the current functions. A restored backup may need both.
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

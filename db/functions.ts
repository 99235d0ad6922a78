// Installs SQL functions from their sources. Unlike a migration, this step runs again whenever the sources or the installed functions change.
import { createHash } from 'node:crypto';
import { join } from 'node:path';
import type pg from 'pg';
import { CodedError } from '../runtime/errors.ts';
import { listSqlFolder, readSqlFile } from '../runtime/package-files.ts';
import type { Step } from './migrate.ts';
import { relationExists } from './pool.ts';

export interface Functions {
  /** Its files run in the order of their names, and each statement must be repeatable. */
  folder: string;
  /** Grows with each change of the sources. A process leaves the functions of a higher version alone. */
  version: number;
  /** Describes the triggers and indexes that use the functions. */
  schemaFile: string;
}

interface Sources {
  sql: string;
  /** Ignores comments and indentation. */
  hash: string;
}

export async function readSources(folder: string): Promise<Sources> {
  const files = (await listSqlFolder(folder)).filter((file) => /^[^.].*\.sql$/.test(file)).sort();
  const sql = (await Promise.all(files.map((file) => readSqlFile(join(folder, file))))).join('\n');
  const code = sql.replaceAll(/('[^']*')|--.*/g, '$1').replaceAll(/\s*\n\s*/g, '\n');
  return { sql, hash: createHash('sha256').update(code.trim()).digest('hex').slice(0, 16) };
}

/** Returns the step that installs the functions, unless they are intact and at least as new as ours. It has to follow the migrations. */
export async function findFunctionStep(
  client: pg.Client,
  schema: string,
  { folder, version, schemaFile }: Functions,
): Promise<Step | undefined> {
  const [sources, installed] = await Promise.all([readSources(folder), readInstalled(client, schema)]);
  const [last] = installed;
  const isNewer = last !== undefined && last.version > version;
  const run = () => install(client, schema, sources, version);
  const damaged = installed.filter(({ state }) => state !== 'intact');
  if (damaged.length === 0) {
    const isCurrent = last?.version === version && last.sources === sources.hash;
    return isNewer || isCurrent ? undefined : { name: `version ${version} of the SQL functions`, run };
  }

  const what = damaged.map(({ name, state }) => `function ${name} is ${state}`).join(', ');
  const name = `repair of the SQL functions (${what})`;
  const obstacle = isNewer ? NEEDS_NEWER : await findLostDependents(damaged, schemaFile);
  if (obstacle === undefined) return { name, run, damage: `${what}. Run: order-ingestion migrate` };
  const damage = `${what}. ${obstacle}`;
  return { name, damage, run: () => Promise.reject(new CodedError('SCHEMA_INCOMPLETE', damage)) };
}

const NEEDS_NEWER = 'A newer release has installed the functions, so run order-ingestion migrate with that release';

/** A function cannot be dropped without its triggers and indexes. Installing it again would only hide their loss. */
async function findLostDependents(damaged: readonly Installed[], schemaFile: string): Promise<string | undefined> {
  const statements = (await readSqlFile(schemaFile)).matchAll(/^CREATE (?:\w+ )?((?:TRIGGER|INDEX) \w+).*/gm);
  const lost = [...statements]
    .filter(([sql]) => damaged.some(({ name, state }) => state === 'missing' && sql.includes(`${name}(`)))
    .map(([, dependent = '']) => dependent.toLowerCase());
  if (lost.length === 0) return undefined;
  return (
    `That has also removed ${lost.join(', ')}, which migrate cannot restore. Restore a backup, or create them as ` +
    'functions/ and schema.sql in dist/db/destination of the package describe them'
  );
}

/** Makes PostgreSQL print signatures and definitions in the same way for every user, until the transaction ends. */
const PRINT_ALIKE = `select set_config('search_path', 'pg_catalog', true), set_config('timezone', 'UTC', true)`;
const DEFINITION = `sha256(convert_to(pg_get_functiondef(p.oid), 'UTF8'))`;
const POSTGRES = `current_setting('server_version_num')::int / 10000`;

interface Installed {
  name: string;
  state: 'intact' | 'changed' | 'missing';
  version: number;
  sources: string;
}

/** Must be called outside a transaction. */
async function readInstalled(client: pg.Client, schema: string): Promise<Installed[]> {
  if (!(await relationExists(client, `${schema}.installed_functions`))) return [];
  // A body without quotes is stored as a tree, which another major version may print differently. That must not stop processes after pg_upgrade.
  const results: unknown = await client.query(
    `${PRINT_ALIKE};
     select split_part(signature, '(', 1) as name, version, sources,
            case when p.oid is null then 'missing'
                 when definition = ${DEFINITION} or prosqlbody is not null and postgres <> ${POSTGRES} then 'intact'
                 else 'changed' end as state
       from ${schema}.installed_functions
       left join pg_proc p on pronamespace = '${schema}'::regnamespace and p.oid::regprocedure::text = signature
      order by signature`,
  );
  return (results as [unknown, pg.QueryResult<Installed>])[1].rows;
}

/** Runs in the caller's transaction. Replacing a function keeps its owner and its grants. */
async function install(client: pg.Client, schema: string, { sql, hash }: Sources, version: number): Promise<void> {
  // Unchecked bodies can refer to functions in later files, and take no locks on the tables of running processes.
  await client.query(`set local search_path = ${schema}; set local check_function_bodies = off`);
  await client.query(sql);
  await client.query(`${PRINT_ALIKE}; delete from ${schema}.installed_functions`);
  // The schema may also hold functions of the application, or those of attached tables.
  await client.query(
    `insert into ${schema}.installed_functions (signature, definition, postgres, version, sources)
     select p.oid::regprocedure::text, ${DEFINITION}, ${POSTGRES}, $2, $3 from pg_proc p
      where pronamespace = $1::regnamespace and xmin = pg_current_xact_id()::xid`,
    [schema, version, hash],
  );
}

import { Socket } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type pg from 'pg';
import { requireKnownFormat, type StoreFormat } from '../runtime/format.ts';
import { CodedError, type Logger, reasonOf } from '../runtime/logger.ts';
import { listSqlFolder, readSqlFile } from '../runtime/package-files.ts';
import { responseTimeout } from '../runtime/response-timeout.ts';
import { Client } from './client.ts';
import { buildIndex, concurrentIndexOf } from './concurrent-index.ts';
import { dependentsOf, isDatabaseError } from './errors.ts';
import { hasRow, relationExists, rowsOf, TIMEOUTS, transactionOn } from './pool.ts';
import { closeClient, requireSession } from './pooler.ts';

/** @internal */
declare module '../messages/plugin.ts' {
  interface PluginSource {
    /** Loads the migrations of the source's database. */
    store: () => Promise<Store>;
  }
}

/** A pending schema change, such as `migration 0002_format`. */
export interface Step {
  name: string;
  run: () => Promise<unknown>;
  /** The statement with which an administrator allows the step, if the user of `client` lacks the permission. */
  grant?: string;
  /** The step builds an index concurrently, so it runs outside a transaction, after the steps before it have been committed. */
  isConcurrent?: boolean;
}

/** The steps that a database still needs, in order. Each inner list runs in one transaction, unless a concurrent step divides it. */
export type Steps = readonly (readonly Step[])[];

/** One of our databases, or our schema in the database of another application. */
export interface Store {
  /** Finds the steps without changing anything. Rejects with a `CodedError` if this release cannot use the database. */
  findSteps: (client: pg.Client) => Promise<Steps>;
  /** The file that describes the tables after all migrations. */
  schemaFile: string;
}

export const namesOf = (steps: Steps): string[] => steps.flat().map(({ name }) => name);

interface MigrationOptions {
  logger: Logger;
  /** Called before each step. By default, logs it. */
  onStep?: (name: string) => void;
  /** False with `MIGRATE=off`: rejects with a `CodedError` that names the missing steps instead of running them. */
  migrates?: boolean;
  /** The response timeout in milliseconds. It does not apply while a step runs. */
  timeout?: number;
}

/** In milliseconds. It must exceed the lock timeout of 30 s. */
const TIMEOUT = 35_000;

const MIGRATE_IS_OFF =
  'The database is not up to date, and MIGRATE is off. Run order-ingestion migrate, and this process continues automatically. Missing: ';

/** Runs the steps that a database needs, and resolves with their names. Processes that start together wait for each other. */
export const runSteps = (
  url: string,
  { findSteps, schemaFile }: Store,
  { logger, onStep = (name) => logger.info(name), migrates = true, timeout = TIMEOUT }: MigrationOptions,
): Promise<string[]> =>
  withMigrationClient(url, { logger, timeout }, async (client) => {
    let steps = await findSteps(client);
    if (steps.length > 0) {
      if (!migrates) throw new CodedError('MIGRATIONS_PENDING', MIGRATE_IS_OFF + namesOf(steps).join(', '));
      await waitForLock(client, LOCK);
      await waitForLock(client, RELEASED_LOCK);
      steps = await findSteps(client);
    }
    const done: Step[] = [];
    let pending = steps.flatMap(splitAtConcurrent);
    for (let together = pending.shift(); together; together = pending.shift()) {
      const isConcurrent = together.some((step) => step.isConcurrent);
      if (isConcurrent) await client.query(`select pg_advisory_unlock(${RELEASED_LOCK})`);
      // A step may rewrite a large table, so it has no timeout.
      socketOf(client).setTimeout(0);
      await runAsOne(client, together, onStep).finally(() => socketOf(client).setTimeout(timeout));
      done.push(...together);
      if (isConcurrent) {
        await waitForLock(client, RELEASED_LOCK);
        // A process of an earlier release may have run some of the remaining steps during the build.
        pending = (await findSteps(client)).flatMap(splitAtConcurrent);
      }
    }
    await requireColumns(client, schemaFile);
    return namesOf([done]);
  });

/** Splits a list so that each concurrent step is alone in its list. */
function splitAtConcurrent(steps: readonly Step[]): Steps {
  const at = steps.findIndex((step) => step.isConcurrent);
  const lists =
    at < 0 ? [steps] : [steps.slice(0, at), steps.slice(at, at + 1), ...splitAtConcurrent(steps.slice(at + 1))];
  return lists.filter(({ length }) => length > 0);
}

/** Runs `use` on a connection for schema changes, and closes it afterwards. Rejects if the database stops responding. */
export async function withMigrationClient<T>(
  url: string,
  { logger, timeout = TIMEOUT }: Pick<MigrationOptions, 'logger' | 'timeout'>,
  use: (client: pg.Client) => Promise<T>,
): Promise<T> {
  const client = new Client({
    connectionString: url,
    connectionTimeoutMillis: responseTimeout(TIMEOUTS.connection),
    application_name: 'migrations',
    // Detects a broken network during a step. By default, the first probe is sent after two hours.
    keepAlive: true,
    keepAliveInitialDelayMillis: 10_000,
  });
  client.on('error', (error) => logger.warn({ err: error }, 'the connection that runs migrations was lost'));
  await client.connect();
  const socket = socketOf(client);
  socket.setTimeout(timeout, () => socket.destroy(new Error(`the database did not respond for ${timeout / 1000} s`)));
  try {
    await requireSession(client, url);
    // Statements fail with SQLSTATE 55P03 instead of waiting forever for a process that hangs while it holds a lock.
    await client.query(`set lock_timeout to '30s'; set jit to off`);
    return await use(client);
  } finally {
    await closeClient(client);
  }
}

function socketOf({ connection: { stream } }: pg.Client): Socket {
  if (stream instanceof Socket) return stream;
  throw new TypeError('the PostgreSQL driver does not use a socket');
}

/** A process holds this advisory lock from its first step until it closes the connection. */
const LOCK = `hashtextextended('ingestion.migrate', 0)`;

/**
 * The only lock of releases up to 1.3.0, inherited from node-pg-migrate. They wait for it inside a statement, and a concurrent index build
 * waits for all older statements. Holding it during a build would therefore cause a deadlock.
 */
const RELEASED_LOCK = '7241865325823964';

/** Polls for the lock, because a statement that waited for it would deadlock with an index build of its holder. */
async function waitForLock(client: pg.Client, lock: string): Promise<void> {
  const deadline = performance.now() + 30_000;
  while (!(await hasRow(client, `select where pg_try_advisory_lock(${lock})`))) {
    if (performance.now() > deadline)
      throw new CodedError('MIGRATIONS_RUNNING', 'another process has been migrating the database for 30 s');
    await sleep(100);
  }
}

async function runAsOne(
  client: pg.Client,
  steps: readonly Step[],
  onStep: (name: string) => void,
  attempts = 5,
): Promise<void> {
  let current: Step | undefined;
  const run = async () => {
    for (current of steps) {
      onStep(current.name);
      await current.run();
    }
  };
  try {
    await (steps.some((step) => step.isConcurrent) ? run() : transactionOn(client, run));
  } catch (error) {
    if (!isDatabaseError(error)) throw error;
    // Running processes may lock the tables in a different order, so we retry after a deadlock.
    if (isDatabaseError(error, 'deadlock_detected') && attempts > 1)
      return runAsOne(client, steps, onStep, attempts - 1);
    const { name = '', grant } = current ?? {};
    throw new CodedError('MIGRATION_FAILED', `${name} failed: ${reasonOf(error)}${remedyOf(error, grant)}`, {
      cause: error,
    });
  }
}

function remedyOf(error: unknown, grant: string | undefined): string {
  if (isDatabaseError(error, 'insufficient_privilege') && grant) return `. An administrator can allow it: ${grant}`;
  if (isDatabaseError(error, 'active_sql_transaction'))
    return '. A file runs in a transaction, unless its only statement is "create index concurrently if not exists <name> on ..."';
  const dependents = dependentsOf(error);
  return dependents === undefined
    ? ''
    : ` (${dependents}). Save the definitions of the dependent objects and drop them. Create them again after the migration has run`;
}

/** A folder of SQL files that run once in each database, sorted by name. */
export interface Migrations {
  folder: string;
  /** The schema of the table that lists the files that have run. */
  schema: string;
  /** The `search_path` with which the files run. By default, the user's setting applies. */
  searchPath?: string;
  /** Display names by file name. They exist because a released file cannot be renamed. */
  shownAs?: Readonly<Record<string, string>> | undefined;
  /** Called after each file that runs in a transaction, before the commit. */
  after?: () => Promise<unknown>;
}

/** Returns a step for each file that is not in `run`. */
export async function findFiles(
  client: pg.Client,
  { folder, schema, searchPath, shownAs, after }: Migrations,
  run: ReadonlySet<string>,
): Promise<Step[]> {
  const names = (await listSqlFolder(folder)).flatMap((file) => /^([^.].*)\.sql$/.exec(file)?.[1] ?? []);
  const stepOf = async (name: string): Promise<Step> => {
    const file = join(folder, `${name}.sql`);
    const index = concurrentIndexOf(await readSql(file));
    return {
      name: `migration ${shownAs?.[name] ?? name}`,
      isConcurrent: index !== undefined,
      run: async () => {
        if (index) await buildIndex(client, index, searchPath);
        else await runFile(client, file, searchPath).then(after);
        await noteRun(client, schema, [name]);
      },
    };
  };
  const missing = names.filter((name) => !run.has(name)).sort((a, b) => a.localeCompare(b, 'en', { numeric: true }));
  return Promise.all(missing.map(stepOf));
}

/** Adds files to the list of those that have run. */
export async function noteRun(client: pg.Client, schema: string, names: readonly string[]): Promise<void> {
  // Releases before 1.1.0 read the list of a source, and expect these columns.
  await client.query(
    `create table if not exists ${schema}.migrations
       (id serial primary key, name varchar(255) not null, run_on timestamp not null)`,
  );
  await client.query(`insert into ${schema}.migrations (name, run_on) select unnest($1::text[]), now()`, [names]);
}

/** Runs an SQL file in the transaction of the caller. */
export async function runFile(client: pg.Client, file: URL | string, searchPath?: string): Promise<void> {
  if (searchPath !== undefined) await client.query(`select set_config('search_path', $1, true)`, [searchPath]);
  await client.query(await readSql(file));
}

async function readSql(file: URL | string): Promise<string> {
  // Files in the format of node-pg-migrate may have a down migration, which we skip.
  const [text = ''] = (await readSqlFile(file)).split(/^\s*--[\s-]*down\s+migration/im);
  return text;
}

/**
 * Returns the files that have run, as listed in `schema`. Empty if there is no list that the user can read. In a shared database, another program may
 * have a table with the same name.
 */
export async function listRun(client: pg.Client, schema: string): Promise<Set<string>> {
  const isReadable = await hasRow(
    client,
    `select from pg_class c join pg_namespace n on n.oid = relnamespace
      where nspname = $1 and relname = 'migrations'
        and has_schema_privilege(n.oid, 'usage') and has_table_privilege(c.oid, 'select')`,
    [schema],
  );
  if (!isReadable) return new Set();
  const text = `select to_jsonb(m) ->> 'name' as name from ${schema}.migrations m`;
  return new Set((await rowsOf<{ name: string }>(client, text)).map(({ name }) => name));
}

/** Rejects with a `CodedError` if only newer releases can open the database. `table` is its `store_format`. */
export async function requireFormat(client: pg.Client, table: string): Promise<void> {
  if (!(await relationExists(client, table))) return;
  const text = `select format, opens_from, release, current_database() as name from ${table}`;
  const [found] = await rowsOf<StoreFormat & { name: string }>(client, text);
  requireKnownFormat(`database ${found?.name ?? ''}`, found);
}

/**
 * Rejects with a `CodedError` if a column is missing that `schema.sql` has. Otherwise a process would report that it is ready and
 * then fail at every statement, for example after a migration was edited that the database had already run.
 */
export async function requireColumns(client: pg.Client, schemaFile: string): Promise<void> {
  const tables = (await readSqlFile(schemaFile)).matchAll(/^CREATE TABLE ([\w.]+) \(\n([^]*?)\n\)/gm);
  const columns = [...tables].flatMap(([, table = '', body = '']) =>
    [...body.replaceAll(/^ +CONSTRAINT .*/gm, '').matchAll(/(?:^ +|, )([a-z_]+) [a-z]/gm)].map(
      ([, column = '']) => `${table}.${column}`,
    ),
  );
  const missing = await rowsOf<{ name: string }>(
    client,
    `select name from unnest($1::text[]) name
      where not exists (select from pg_attribute
                         where attrelid = to_regclass(substring(name from '(.*)\\.')) and attname = substring(name from '[^.]*$'))`,
    [columns],
  );
  if (missing.length === 0) return;
  throw new CodedError(
    'SCHEMA_INCOMPLETE',
    `the database has run all migrations and still lacks ${missing.map(({ name }) => name).join(', ')}: a migration was edited ` +
      'after it ran, or the columns were dropped. Add them as schema.sql beside the migrations describes them, or restore a backup',
  );
}

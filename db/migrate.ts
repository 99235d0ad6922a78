import { Socket } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type pg from 'pg';
import { type Share, soleShare, withRoom } from './budget.ts';
import { requireKnownFormat, type StoreFormat } from '../runtime/format.ts';
import { CodedError, reasonOf } from '../runtime/errors.ts';
import type { Logger } from '../runtime/logger.ts';
import { listSqlFolder, readSqlFile } from '../runtime/package-files.ts';
import { responseTimeout } from '../runtime/response-timeout.ts';
import { Client } from './client.ts';
import { buildIndex, concurrentIndexOf } from './concurrent-index.ts';
import { dependentsOf, isDatabaseError } from './errors.ts';
import { withMigrationLock } from './migration-lock.ts';
import { hasRow, relationExists, rowsOf, TIMEOUTS } from './pool.ts';
import { closeClient } from './pooler.ts';
import { requireColumns } from './schema/check.ts';
import { applySettings, beginUserSql, CLEAN_UP, isShared } from './session.ts';
import { statementsIn } from './sql-tokens.ts';

/** @internal */
declare module '../messages/plugin.ts' {
  interface PluginSource {
    /** Loads the source database's migrations. */
    store: () => Promise<Store>;
  }
}

/** A step that works in batches resolves with this until it is complete. It then runs again, in a new transaction. It must be alone in its list. */
export class Unfinished {
  readonly progress: string;
  constructor(progress: string) {
    this.progress = progress;
  }
}

/** A pending schema change, such as `migration 0002_format`. */
export interface Step {
  name: string;
  run: () => Promise<unknown>;
  /** The SQL an administrator should run if this step fails with a permission error. */
  grant?: string;
  /** True if the step builds an index concurrently. Such a step runs outside a transaction, after all earlier steps have committed. */
  isConcurrent?: boolean;
  /** Set if the step is due because our objects were changed by hand. Says what is wrong and what to do. */
  damage?: string;
  /** Set if the step is one of those that fill an empty schema. They share a line in the log. */
  newSchema?: string;
}

/** A database's pending migration steps, in order. Each inner list runs in one transaction, unless it is split around a concurrent index build. */
export type Steps = readonly (readonly Step[])[];

/** One of our databases, or our schema in another application's database. */
export interface Store {
  /** Lists the pending steps without running them. Rejects with a `CodedError` if the database is incompatible with this release. */
  findSteps: (client: pg.Client) => Promise<Steps>;
  /** The SQL file that describes the fully migrated schema. */
  schemaFile: string;
  /** Runs first in each transaction of steps. Rejects with a `CodedError` if the steps have to wait. */
  beforeTransaction?: ((client: pg.Client) => Promise<void>) | undefined;
}

export const namesOf = (steps: Steps): string[] => steps.flat().map(({ name }) => name);

export interface MigrationOptions {
  logger: Logger;
  /** Called before each step, and with the progress of a long one. The default logs the step's name, or one line for all steps of a new schema. */
  onStep?: (name: string) => void;
  /** Called after each batch of a long step, with the step's name and its progress. The log gets that every few seconds. */
  onProgress?: ((progress: string) => void) | undefined;
  /** Ends a long step after its current batch. `runSteps` then rejects, and the next run continues from there. */
  stop?: AbortSignal | undefined;
  /** If false (`MIGRATE=off`), pending steps are not run, and `runSteps` rejects with a `CodedError` that lists them. */
  migrates?: boolean;
  /** The response timeout in milliseconds. It does not apply while a step runs. */
  timeout?: number;
  /** The share of a budget that the connection counts toward. */
  share?: Share | undefined;
}

/** The default response timeout, in milliseconds. Must exceed the 30 s lock timeout. */
const TIMEOUT = 35_000;

/** How often to log the progress of a long step, in milliseconds. */
const PROGRESS_INTERVAL = 5_000;

const MIGRATE_IS_OFF =
  'The database is not up to date, and MIGRATE is off. Run order-ingestion migrate, and this process continues automatically. Missing: ';

/** Runs a database's pending steps and resolves with their names. A lock serializes processes that start at the same time. */
export const runSteps = (
  url: string,
  { findSteps, schemaFile, beforeTransaction }: Store,
  { logger, onStep, onProgress, stop, migrates = true, timeout = TIMEOUT, share }: MigrationOptions,
): Promise<string[]> =>
  withMigrationClient(url, { logger, timeout, share }, async (client) => {
    const done: Step[] = [];
    const steps = await findSteps(client);
    const announce = onStep ?? stepLogger(logger, steps);
    async function runToEnd(together: readonly Step[]): Promise<void> {
      let progress = await runAsOne(client, together, { onStep: announce, beforeTransaction });
      for (let loggedAt = performance.now(); progress !== undefined;) {
        onProgress?.(progress);
        if (performance.now() - loggedAt >= PROGRESS_INTERVAL) {
          (onStep ?? logger.info.bind(logger))(progress);
          loggedAt = performance.now();
        }
        stop?.throwIfAborted();
        progress = await runAsOne(client, together, { beforeTransaction });
      }
    }
    async function migrate(): Promise<void> {
      for (const together of (await findSteps(client)).flatMap(splitAtConcurrent)) {
        // A step may rewrite a large table, so it has no timeout.
        socketOf(client).setTimeout(0);
        await runToEnd(together).finally(() => socketOf(client).setTimeout(timeout));
        done.push(...together);
      }
    }
    if (steps.length > 0) {
      if (!migrates) throw new CodedError('MIGRATIONS_PENDING', MIGRATE_IS_OFF + namesOf(steps).join(', '));
      // The second connection is outside the budget, because two migrations of one process would wait for each other's.
      await withMigrationLock(client, (use) => withMigrationClient(url, { logger }, use), migrate);
    }
    await requireColumns(client, schemaFile);
    return namesOf([done]);
  });

/** Needs the steps that were pending at the start, because a schema no longer looks new after its first commit. */
function stepLogger(logger: Logger, steps: Steps): (name: string) => void {
  const newSchemas = new Map(steps.flat().map(({ name, newSchema }) => [name, newSchema]));
  let announced: string | undefined;
  return (name) => {
    const schema = newSchemas.get(name);
    if (schema === undefined) logger.info(name);
    else if (schema !== announced) logger.info(`creating the tables in schema ${schema}`);
    announced = schema;
  };
}

/** Splits `steps` so that each concurrent step gets its own list. */
function splitAtConcurrent(steps: readonly Step[]): Steps {
  const at = steps.findIndex((step) => step.isConcurrent);
  const lists =
    at < 0 ? [steps] : [steps.slice(0, at), steps.slice(at, at + 1), ...splitAtConcurrent(steps.slice(at + 1))];
  return lists.filter(({ length }) => length > 0);
}

/** Opens a connection for schema changes, passes it to `use`, and then closes it. Rejects if the database stops responding. */
export async function withMigrationClient<T>(
  url: string,
  { logger, timeout = TIMEOUT, share = soleShare(1) }: Pick<MigrationOptions, 'logger' | 'timeout' | 'share'>,
  use: (client: pg.Client) => Promise<T>,
): Promise<T> {
  const client = new Client({
    connectionString: url,
    connectionTimeoutMillis: responseTimeout(TIMEOUTS.connection),
    application_name: 'migrations',
    // Keepalives detect network failures during a step. The default delay before the first probe would be two hours.
    keepAlive: true,
    keepAliveInitialDelayMillis: 10_000,
  });
  client.on('error', (error) => logger.warn({ err: error }, 'the connection that runs migrations was lost'));
  return withRoom(share, async () => {
    await client.connect();
    const socket = socketOf(client);
    socket.setTimeout(timeout, () => socket.destroy(new Error(`the database did not respond for ${timeout / 1000} s`)));
    try {
      await share.budget.connections.inspect(client, url);
      // If a hung process holds a lock, fail with SQLSTATE 55P03 instead of waiting forever.
      await applySettings(client, { lock_timeout: '30s', statement_timeout: '0' });
      return await use(client);
    } finally {
      await closeClient(client);
    }
  });
}

function socketOf({ connection: { stream } }: pg.Client): Socket {
  if (stream instanceof Socket) return stream;
  throw new TypeError('the PostgreSQL driver does not use a socket');
}

const BUILD_DIRECTLY =
  ". Behind a pooler, a concurrent index build has the role's timeouts and search path. To avoid that, run order-ingestion migrate with a direct URL";

/** How long a step keeps trying to get its locks, in milliseconds. */
const LOCK_WAIT = 30_000;

/** Resolves with the progress of a step that has to run again. */
async function runAsOne(
  client: pg.Client,
  steps: readonly Step[],
  hooks: Pick<Store, 'beforeTransaction'> & Pick<MigrationOptions, 'onStep'>,
  attempts = 5,
  deadline = performance.now() + LOCK_WAIT,
): Promise<string | undefined> {
  const began = performance.now();
  let [current] = steps;
  let progress: string | undefined;
  const run = async () => {
    for (current of steps) {
      hooks.onStep?.(current.name);
      const result = await current.run();
      if (result instanceof Unfinished) progress = `${current.name}: ${result.progress}`;
    }
  };
  try {
    if (steps.some((step) => step.isConcurrent)) await run();
    else
      await runInTransaction(client, async () => {
        await hooks.beforeTransaction?.(client);
        await run();
      });
    return progress;
  } catch (error) {
    if (!isDatabaseError(error)) throw error;
    // Running processes may lock the tables in a different order, so we retry after a deadlock.
    if (isDatabaseError(error, 'deadlock_detected') && attempts > 1)
      return runAsOne(client, steps, hooks, attempts - 1, deadline);
    // A migration may set a short lock timeout. The pause lets the transactions that have queued up behind it catch up.
    if (isDatabaseError(error, 'lock_not_available') && performance.now() < deadline) {
      await sleep(Math.min(3 * (performance.now() - began), deadline - performance.now()));
      return runAsOne(client, steps, hooks, attempts, deadline);
    }
    const { name = '', grant } = current ?? {};
    const advice = current?.isConcurrent && isShared(client) ? BUILD_DIRECTLY : '';
    throw new CodedError('MIGRATION_FAILED', `${name} failed: ${reasonOf(error)}${remedyOf(error, grant)}${advice}`, {
      cause: error,
    });
  }
}

/** A user's SQL file may change the session, as the output of `pg_dump` does. */
async function runInTransaction(client: pg.Client, run: () => Promise<void>): Promise<void> {
  const commit = await beginUserSql(client);
  const end = isShared(client) ? `${CLEAN_UP}; ${commit}` : commit;
  try {
    await run();
    await client.query(end);
  } catch (error) {
    await client.query(isShared(client) ? `rollback and chain; ${end}` : 'rollback').catch(() => undefined);
    throw error;
  }
}

function remedyOf(error: unknown, grant: string | undefined): string {
  if (isDatabaseError(error, 'insufficient_privilege') && error.message.startsWith('must be owner'))
    return '. Run order-ingestion migrate as the role that owns it';
  if (isDatabaseError(error, 'insufficient_privilege') && grant) return `. An administrator can allow it: ${grant}`;
  if (isDatabaseError(error, 'lock_not_available'))
    return '. A long transaction, such as a backup, is using its tables. Try again when that has ended';
  if (isDatabaseError(error, 'active_sql_transaction'))
    return '. A file runs in a transaction, unless its only statement is "create index concurrently if not exists <name> on ..."';
  if (isDatabaseError(error, 'invalid_function_definition') && error.hint) return `. ${error.hint}`;
  const dependents = dependentsOf(error);
  return dependents === undefined
    ? ''
    : ` (${dependents}). Save the definitions of the dependent objects and drop them. Create them again after the migration has run`;
}

/** A folder of SQL files. Each file runs once per database, in filename order. */
export interface Migrations {
  folder: string;
  /** The schema that contains the `migrations` history table. */
  schema: string;
  /** The `search_path` to use for the migrations. Defaults to the user's setting. */
  searchPath?: string;
  /** Maps filenames to display names. A migration cannot be renamed, because databases list it by its name. */
  shownAs?: Readonly<Record<string, string>> | undefined;
  /** Called after each transactional migration, before the commit. */
  after?: () => Promise<unknown>;
}

/** Returns a step for each pending migration file. The `run` parameter lists the migrations that have already been applied. */
export async function findFiles(
  client: pg.Client,
  { folder, schema, searchPath, shownAs, after }: Migrations,
  run: ReadonlySet<string>,
): Promise<Step[]> {
  const names = (await listSqlFolder(folder)).map((file) => file.slice(0, -'.sql'.length));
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

/** Records migrations as applied. */
export async function noteRun(client: pg.Client, schema: string, names: readonly string[]): Promise<void> {
  await client.query(
    `create table if not exists ${schema}.migrations
       (id serial primary key, name varchar(255) not null, run_on timestamp not null)`,
  );
  // A move may have left the sequence behind.
  await client.query(
    `select setval(sequence, max(id)) from ${schema}.migrations, pg_get_serial_sequence('${schema}.migrations', 'id') sequence
      group by sequence having max(id) > coalesce(pg_sequence_last_value(sequence), 0)`,
  );
  await client.query(`insert into ${schema}.migrations (name, run_on) select unnest($1::text[]), now()`, [names]);
}

/** Runs an SQL file in the caller's transaction. */
export async function runFile(client: pg.Client, file: URL | string, searchPath?: string): Promise<void> {
  if (searchPath !== undefined) await client.query(`select set_config('search_path', $1, true)`, [searchPath]);
  const sql = await readSql(file);
  // After a file's own commit, a pooler would pass the session on before we have cleaned it up.
  const commits = isShared(client) && statementsIn(sql).some((statement) => /^(commit|end)\b/.test(statement));
  await client.query(commits ? `${sql}\n; begin` : sql);
}

async function readSql(file: URL | string): Promise<string> {
  // Files written for node-pg-migrate may include a down migration, which we skip.
  const [text = ''] = (await readSqlFile(file)).split(/^\s*--[\s-]*down\s+migration/im);
  return text;
}

/**
 * Returns the applied migrations recorded in `schema`, or an empty set if the table is missing or unreadable. Makes no assumptions about
 * the columns, because in a shared database the `migrations` table may belong to another program.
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

/** Rejects with a `CodedError` if the database requires a newer release. `table` is the name of the `store_format` table. */
export async function requireFormat(client: pg.Client, table: string): Promise<void> {
  if (!(await relationExists(client, table))) return;
  const text = `select format, opens_from, release, current_database() as name from ${table}`;
  const [found] = await rowsOf<StoreFormat & { name: string }>(client, text);
  requireKnownFormat(`database ${found?.name ?? ''}`, found);
}

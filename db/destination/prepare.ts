import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import type pg from 'pg';
import type { AnyKind, Kinds } from '../../messages/message-kind.ts';
import { CodedError } from '../../runtime/errors.ts';
import type { Logger } from '../../runtime/logger.ts';
import {
  findFiles,
  listRun,
  runFile,
  runSteps,
  type MigrationOptions,
  type Step,
  type Steps,
  type Store,
} from '../migrate.ts';
import { findOwnSteps } from '../own-schema.ts';
import { rowsOf } from '../pool.ts';
import type { Functions, OwnSchema } from '../schema/description.ts';
import { findUnsuitable } from '../server-settings.ts';
import { FUNCTION_VERSIONS } from './function-versions.ts';
import { FIRST_MIGRATION, readTablesInPublic } from './migrations/public-schema.ts';
import { findRewrites } from './migrations/rewrites.ts';
import { findTableSteps, tableExists } from './sinks/table.ts';
import { beginUpgrade } from './upgrade.ts';

const SCHEMA = 'ingestion';
const MIGRATIONS = fileURLToPath(new URL('migrations', import.meta.url));
const SCHEMA_FILE = fileURLToPath(new URL('schema.sql', import.meta.url));

export const FUNCTIONS: Functions = {
  folder: fileURLToPath(new URL('functions', import.meta.url)),
  version: FUNCTION_VERSIONS.length,
  schemaFile: SCHEMA_FILE,
};

export const DESTINATION_SCHEMA: OwnSchema = {
  schema: SCHEMA,
  schemaFile: SCHEMA_FILE,
  folder: MIGRATIONS,
  functions: FUNCTIONS,
};

const IS_A_SOURCE =
  'DESTINATION_DATABASE_URL is the database of a source: set it to a separate database for the destination';

/** The first version of PostgreSQL with `merge` and `unique nulls not distinct`. */
export const OLDEST_DESTINATION = 15;

async function requireVersion(client: pg.Client): Promise<void> {
  const text = `select current_setting('server_version_num')::int / 10000 as major`;
  const [server] = await rowsOf<{ major: number }>(client, text);
  if (server && server.major < OLDEST_DESTINATION)
    throw new CodedError(
      'POSTGRES_TOO_OLD',
      `the destination database needs PostgreSQL ${OLDEST_DESTINATION} or later, but runs on ${server.major}: upgrade it, or set DESTINATION_DATABASE_URL to another server`,
    );
}

export const destinationStore = (kinds: Kinds): Store => ({
  schemaFile: SCHEMA_FILE,
  findSteps: (client) => findSteps(client, kinds),
  beforeTransaction: beginUpgrade,
});

async function findSteps(client: pg.Client, kinds: Kinds): Promise<Steps> {
  await requireVersion(client);
  const [unsuitable] = await findUnsuitable(client, 'refused');
  if (unsuitable) throw new CodedError('UNSUITABLE_SETTING', `${unsuitable} for the user of the destination database`);
  const inPublic = await readTablesInPublic(client);
  if (await tableExists(client, 'public.source_identity')) throw new CodedError('ENDPUT_IS_A_SOURCE', IS_A_SOURCE);
  const own = {
    ...DESTINATION_SCHEMA,
    first: FIRST_MIGRATION,
    shownAs: { [FIRST_MIGRATION]: '0001_destination' },
    inPublic,
  };
  const steps: Step[][] = [await findOwnSteps(client, own)];
  // Until our tables have moved, the migrations of kinds are listed in schema `public`.
  const run = new Set([...(await listRun(client, SCHEMA)), ...(inPublic.run.has(FIRST_MIGRATION) ? inPublic.run : [])]);
  steps.push(...findRewrites(client, run).map((step) => [step]));
  const folders = new Set<string>();
  for (const kind of kinds.values()) steps.push(...(await findStepsOfKind(client, kind, run, folders)));
  return steps.filter(({ length }) => length > 0);
}

/** Kinds can share a folder of migrations, so `folders` collects those that already have their steps. */
async function findStepsOfKind(
  client: pg.Client,
  kind: AnyKind,
  run: ReadonlySet<string>,
  folders: Set<string>,
): Promise<Step[][]> {
  const folder = kind.migrations && resolve(fileURLToPath(kind.migrations));
  const [{ path } = { path: '' }] = await rowsOf<{ path: string }>(
    client,
    `select current_setting('search_path') as path`,
  );
  // New tables go in `public`. SQL files may also use unqualified names from the user's search path and from our schema.
  const searchPath = `public, ${path}, ${SCHEMA}`;
  const after = () => keepSearchPath(client);
  const runSchema = (file: URL) => runFile(client, file, searchPath).then(after);
  const steps = [await findTableSteps(client, kind, runSchema)];
  if (folder && !folders.has(folder)) {
    folders.add(folder);
    const files = await findFiles(client, { folder, schema: SCHEMA, searchPath, after }, run);
    steps.push(...files.map((file) => [file]));
  }
  return steps;
}

/** Pins `search_path` on functions just created by an SQL file, if they reference our tables by unqualified name. Callers may have a different search path. */
async function keepSearchPath(client: pg.Client): Promise<void> {
  const functions = await rowsOf<{ name: string }>(
    client,
    `select oid::regprocedure::text as name from pg_proc p
      where xmin = pg_current_xact_id()::xid and pronamespace <> $1::regnamespace and proconfig is null
        and exists (select from (select relname from pg_class where relnamespace = $1::regnamespace and relkind = 'r'
                                 union all select proname from pg_proc where pronamespace = $1::regnamespace) own (name)
                     where p.prosrc ~ ('(^|[^.\\w])' || own.name || '\\M'))`,
    [SCHEMA],
  );
  for (const { name } of functions) await client.query(`alter function ${name} set search_path from current`);
}

/**
 * Creates missing tables and runs pending migrations. If another process is migrating, a command waits for it. A service passes `service`,
 * and gets a `CodedError` after 30 seconds instead, so that it can report why it is not ready before it tries again.
 */
export async function prepareDestination(
  url: string,
  kinds: Kinds,
  logger: Logger,
  migrates = true,
  service?: Pick<MigrationOptions, 'share' | 'onProgress' | 'stop'>,
): Promise<void> {
  for (;;) {
    try {
      await runSteps(url, destinationStore(kinds), { ...service, logger, migrates });
      return;
    } catch (error) {
      if (service || !(error instanceof CodedError && error.code === 'MIGRATIONS_RUNNING')) throw error;
      logger.warn(`${error.message}: waiting for it`);
    }
  }
}

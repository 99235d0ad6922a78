import { randomUUID } from 'node:crypto';
import pg from 'pg';
import { pino } from 'pino';
import { afterAll } from 'vitest';
import { createPasswords } from '../../apis/web/access/passwords.ts';
import { createDestinationPool } from '../../db/destination/pool.ts';
import { prepareDestination } from '../../db/destination/prepare.ts';
import config from '../../ingestion.config.ts';
import { rememberingAll } from '../../runtime/remembering.ts';
import { postgresUrl } from './context.ts';
import { queryOnce } from './query-once.ts';
import { OPERATOR } from './secret.ts';

export { queryOnce };

/** Creates an empty database on the server of this test worker. */
export const createDatabase = (): Promise<TestDatabase> => createFrom('template1');

/** Creates a destination with our own tables and `OPERATOR`. Copying a template takes a tenth of the time of running the migrations. */
export const createDestination = (): Promise<TestDatabase> => copyTemplate('destination').then(addOperator);

/** Creates a destination that also has the tables of the demonstration, but no users. */
export const createEndput = (): Promise<TestDatabase> => copyTemplate('endput');

/** Adds `OPERATOR` with a cheap hash. With a real one, each start of a web process and each login would take half a second of CPU. */
export async function addOperator(database: TestDatabase): Promise<TestDatabase> {
  const hash = await createPasswords({ ln: 4, r: 8, p: 1 }).hash(OPERATOR.password);
  const text = `insert into ingestion.users (name, role, password_hash) values ($1, 'operator', $2)`;
  await queryOnce(database.url, text, [OPERATOR.name, hash]);
  return database;
}

/** Creates a destination database and a pool for all tests of a file. Both are removed after the last test. */
export async function openEndput(createPool = createDestinationPool) {
  const { url, drop } = await createEndput();
  const pool = createPool(url, { name: 'test', logger: pino({ level: 'silent' }), max: 10 });
  afterAll(async () => {
    await pool.end();
    await drop();
  });
  return { url, pool };
}

/**
 * Creates a plain pool of node-postgres, as an application has. Its `end` resolves before the connections have closed, so dropping the
 * database can still terminate one of them. Without a listener, that error would fail the whole run.
 */
export const createApplicationPool = (config: pg.PoolConfig): pg.Pool =>
  new pg.Pool(config).on('error', () => undefined);

export interface TestDatabase {
  url: string;
  drop: () => Promise<void>;
}

async function createFrom(template: string): Promise<TestDatabase> {
  const server = postgresUrl();
  const name = `test_${randomUUID().replaceAll('-', '')}`;
  // On a server that does not sync, copying the files takes half as long as writing them to the WAL.
  await queryOnce(server, `create database ${name} template ${template} strategy file_copy`);
  return {
    url: at(server, name),
    drop: async () => {
      await queryOnce(server, `drop database if exists ${name} with (force)`);
    },
  };
}

type Template = 'destination' | 'endput';

async function copyTemplate(template: Template): Promise<TestDatabase> {
  const database = await createFrom(await makeTemplate(template));
  // The migrations have set this for the template, but a copy does not inherit it.
  await queryOnce(
    postgresUrl(),
    `alter role current_user in database ${nameOf(database.url)} set search_path = public, "$user"`,
  );
  return database;
}

/** Resolves with the template's name. An earlier worker on the same server may have created it. */
const makeTemplate = rememberingAll(async (template: Template): Promise<string> => {
  const name = `${template}_template`;
  const server = postgresUrl();
  const exists = async () => (await queryOnce(server, 'select from pg_database where datname = $1', [name])).length > 0;
  if (await exists()) return name;
  const { url } = await (template === 'endput' ? copyTemplate('destination') : createDatabase());
  await prepareDestination(url, template === 'endput' ? config.kinds : new Map(), pino({ level: 'silent' }));
  await queryOnce(server, `alter database ${nameOf(url)} rename to ${name}`).catch(async (error: unknown) => {
    // The servers of `make servers` are shared, so another worker may have been faster.
    if (!(await exists())) throw error;
  });
  return name;
});

const nameOf = (url: string) => new URL(url).pathname.slice(1);

function at(server: string, database: string): string {
  const url = new URL(server);
  url.pathname = `/${database}`;
  return url.toString();
}

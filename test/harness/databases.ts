import { randomUUID } from 'node:crypto';
import { pino } from 'pino';
import { afterAll } from 'vitest';
import { createDestinationPool } from '../../db/destination/pool.ts';
import { prepareDestination } from '../../db/destination/prepare.ts';
import config from '../../ingestion.config.ts';
import { postgresUrl } from './context.ts';
import { queryOnce } from './query-once.ts';

export { queryOnce };

/** Creates an empty database on the server of this test worker. */
export const createDatabase = (): Promise<TestDatabase> => createFrom('template1');

/** Creates a destination database with its tables. Copying a template takes a fifth of the time of running the migrations. */
export async function createEndput(): Promise<TestDatabase> {
  const database = await createFrom(await (endputTemplate ??= makeEndputTemplate()));
  // The migrations have set this for the template, but a copy does not inherit it.
  const name = new URL(database.url).pathname.slice(1);
  await queryOnce(postgresUrl(), `alter role current_user in database ${name} set search_path = public, "$user"`);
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

let endputTemplate: Promise<string> | undefined;

/** Resolves with the template's name. An earlier test file of this worker may have created it. */
async function makeEndputTemplate(): Promise<string> {
  const name = 'endput_template';
  const server = postgresUrl();
  const found = await queryOnce(server, 'select from pg_database where datname = $1', [name]);
  if (found.length > 0) return name;
  await queryOnce(server, `create database ${name}_unfinished`);
  await prepareDestination(at(server, `${name}_unfinished`), config.kinds, pino({ level: 'silent' }));
  await queryOnce(server, `alter database ${name}_unfinished rename to ${name}`);
  return name;
}

function at(server: string, database: string): string {
  const url = new URL(server);
  url.pathname = `/${database}`;
  return url.toString();
}

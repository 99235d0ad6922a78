import pg from 'pg';
import { afterAll, beforeAll, expect, onTestFinished } from 'vitest';
import { eventually } from '../../test/harness/eventually.ts';
import { privatePostgres } from '../../test/harness/private-services.ts';
import { PASSWORD } from '../../test/harness/secret.ts';
import { planAttach } from './attach.ts';
import { claimTable } from './claims.ts';
import { runPlan } from './steps.ts';
import { changesOf, describeTable, keyNames } from './table.ts';

let server: Awaited<ReturnType<typeof privatePostgres>>;
let databases = 0;

async function connect(database: string, role: string) {
  const url = new URL(server.url(database));
  if (role !== 'postgres') url.username = role;
  const client = new pg.Client({ connectionString: url.toString() });
  await client.connect();
  if (role === 'postgres') await client.query('set role postgres');
  return client;
}

/** Starts the server for the applications of a test file. */
export function useServer(): void {
  beforeAll(async () => {
    server = await privatePostgres([], ['postgres']);
    const admin = await connect('postgres', 'postgres');
    await admin.query(`create role app login password '${PASSWORD}'; create role clerk login password '${PASSWORD}'`);
    await admin.end();
  });
  afterAll(() => server.remove());
}

export const crashServer = (): Promise<void> => server.kill().then(server.start);

/** A database of the role `app`. The role `clerk` has the permissions that docs/tables/production.md recommends for a source. */
export async function createApplication(sql: string, options = '') {
  const name = `shop_${++databases}`;
  const maker = await connect('postgres', 'postgres');
  await maker.query(`create database ${name} owner app ${options}`).finally(() => maker.end());
  const as = async (role: string) => {
    const client = await connect(name, role);
    onTestFinished(() => client.end());
    return client;
  };
  const [admin, app, clerk] = await Promise.all([as('postgres'), as('app'), as('clerk')]);
  await app.query(`${sql}; grant select, trigger on all tables in schema public to clerk`);
  await admin.query('create schema ingestion authorization clerk');
  const attach = async (...names: string[]) => runPlan(clerk, await planAttach(clerk, names));
  /** Opens a table as a source does, and takes its entries: the texts of a key, and the change in the number of rows. */
  const take = async (table: string) => {
    const shape = await describeTable(clerk, table);
    await claimTable(clerk, shape, 'shop');
    const { rows } = await clerk.query<{ entry: string }>(
      `with gone as (delete from ${changesOf(shape)} returning *)
       select concat_ws(' ', ${keyNames(shape).join()}) || ': ' || sum(rows) as entry from gone group by ${keyNames(shape).join()}`,
    );
    return rows.map(({ entry }) => entry).sort();
  };
  const untilWaiting = (table: string) =>
    eventually(async () => {
      const { rowCount } = await admin.query('select from pg_locks where not granted and relation = $1::regclass', [
        table,
      ]);
      expect(rowCount).toBeGreaterThan(0);
    });
  return { admin, app, clerk, as, attach, take, untilWaiting };
}

/** SQL that copies the triggers of one table to another, as tools for tenants and for online schema changes do. */
export const copyTriggersSql = (from: string, to: string): string => `
  do $$ begin
    lock table ${from} in row exclusive mode;
    execute (select coalesce(string_agg(regexp_replace(pg_get_triggerdef(oid), ' ON [^ ]+', ' ON ${to}'), ';'), '')
               from pg_trigger where tgrelid = '${from}'::regclass and not tgisinternal);
  end $$`;

import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import type pg from 'pg';
import { expect, test } from 'vitest';
import { ROOT } from '../runtime/data-folder.ts';
import { createApplication, useServer } from '../tables/capture/guest.fixture.ts';
import { PASSWORD } from '../test/harness/secret.ts';
import { readDump } from '../test/releases/restore.ts';

useServer();

const TABLES = 'create table a (id int primary key); create table b (id int primary key)';

function runAs({ user = '', host, port, database = '' }: pg.Client, command: string, ...tables: string[]) {
  const url = `postgres://${user}:${encodeURIComponent(PASSWORD)}@${host}:${port}/${database}`;
  return spawnSync(process.execPath, [join(ROOT, 'dist/cli.js'), command, url, ...tables], { encoding: 'utf8' });
}

test('detach names the tables that it has finished before one that another role has attached', async () => {
  const { admin, clerk, attach } = await createApplication(TABLES);
  await attach('a', 'b');
  await admin.query(`
    alter schema ingestion owner to app; grant usage, create on schema ingestion to clerk;
    alter function ingestion.note_new_public_b owner to app`);
  const { status, stdout, stderr } = runAs(clerk, 'detach', 'public.*');
  expect(stdout, stderr).toBe('Detached before the error: public.a\n');
  expect(stderr).toMatch(/public\.b: must be owner .* as the role that attached the table/);
  expect(status).toBe(1);
});

test('attach names the tables that it has finished before one that it may not attach', async () => {
  const { app, clerk } = await createApplication(TABLES);
  await app.query('revoke trigger on b from clerk');
  const { status, stdout, stderr } = runAs(clerk, 'attach', 'public.a', 'public.b');
  expect(stdout, stderr).toBe('Attached before the error: public.a\n');
  expect(stderr).toMatch(/public\.b: permission denied .* SELECT and TRIGGER/);
  expect(status).toBe(1);
});

test('a user who may not migrate learns who can, and prints a script for an administrator', async () => {
  const { admin, app, clerk } = await createApplication('grant create on schema public to clerk');
  await clerk.query(readDump('1.2.0').sql('billing').replace('CREATE SCHEMA ingestion;', ''));
  await clerk.query('grant usage on schema ingestion to app; grant select on all tables in schema ingestion to app');
  expect(runAs(app, 'detach', 'invoices').stderr).toContain('As role clerk, run: order-ingestion attach DATABASE_URL');
  expect(runAs(app, 'attach').stderr).toContain('must be owner of table attached_tables');

  const { stdout: script, stderr } = runAs(app, 'attach', '--dry-run');
  expect(script, stderr).toContain('repeat the command');
  await admin.query(script);
  expect(runAs(app, 'attach', '--dry-run').stdout).toBe('-- Nothing is missing.\n');
  await clerk.query('update invoices set id = 9 where id = 1');
  expect((await app.query('select from ingestion.changes_public_invoices')).rowCount).toBe(5);
});

test('attach migrates a database whose tables are in a publication only if that is allowed', async () => {
  const { admin, clerk } = await createApplication('grant create on schema public to clerk');
  await clerk.query(readDump('1.3.0').sql('billing').replace('CREATE SCHEMA ingestion;', ''));
  await admin.query('create publication everything for all tables');
  expect(runAs(clerk, 'attach').stderr).toContain('Nothing was changed');
  const { stdout, stderr } = runAs(clerk, 'attach', '--allow-publications');
  expect(stdout, stderr).toBe('Migrated: schema ingestion\nNothing else was missing.\n');
});

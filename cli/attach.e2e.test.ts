import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import type pg from 'pg';
import { expect, test } from 'vitest';
import { ROOT } from '../runtime/data-folder.ts';
import { createApplication, useServer } from '../tables/capture/guest.fixture.ts';
import { PASSWORD } from '../test/harness/secret.ts';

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

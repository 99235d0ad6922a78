import { execFileSync } from 'node:child_process';
import { mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createDatabase, queryOnce } from '../../test/harness/databases.ts';
import { savedSettings } from './dot-env.ts';
import { type FromOptions, initFrom } from './from.ts';

async function setUp() {
  const { url, drop } = await createDatabase();
  const folder = await mkdtemp(join(tmpdir(), 'init-from-'));
  const printed = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  onTestFinished(async () => {
    printed.mockRestore();
    await rm(folder, { recursive: true });
    await drop();
  });
  await queryOnce(url, 'create table users (id int primary key, "passwordHash" text); create table log (line text)');
  const from = `${url}?schema=public`;
  return {
    ...{ url, from, folder },
    init: (options: Partial<FromOptions> = {}) => initFrom(folder, { from, source: 'app', yes: true, ...options }),
    output: () => printed.mock.calls.map(([text]) => String(text)).join(''),
  };
}

test('init --from names tables without a key and secrets, and keeps the password in .env alone', async () => {
  const { url, from, folder, init, output } = await setUp();
  await writeFile(join(folder, 'package.json'), '{ "name": "app" }');
  await writeFile(join(folder, 'tsconfig.json'), '{}');
  await writeFile(join(folder, 'main.ts'), '');
  await writeFile(join(folder, '.env'), 'PORT=3000');
  expect(await init()).toBe(true);

  const read = (file: string) => readFile(join(folder, file), 'utf8');
  const config = await read('ingestion.config.ts');
  expect(output()).toMatch(/1 table cannot be copied:\n.*public\.log/);
  expect(output()).toMatch(/'public\.users': .* except: \['passwordHash'\]/);
  expect(config).toContain("'public.log': [],");
  expect(output() + config).not.toContain(new URL(url).password);
  expect(savedSettings(folder)).toEqual({
    PORT: '3000',
    APP_DATABASE_URL: from,
    SOURCE_API_TOKEN: expect.stringMatching(/^\w{64}$/) as string,
  });
  expect((await stat(join(folder, '.env'))).mode & 0o777).toBe(0o600);
  expect(await read('.gitignore')).toContain('.env');
  expect(await read('package.json')).toBe('{ "name": "app" }');
  await expect(init()).rejects.toThrow('ingestion.config.ts exists');

  // The config is written last, so this is what a failure leaves behind.
  await rm(join(folder, 'ingestion.config.ts'));
  expect(await init()).toBe(true);

  await rm(join(folder, 'ingestion.config.ts'));
  await queryOnce(url, `update ingestion.attached_tables set source = 'old', last_walk = 1, walk_requested = false`);
  await expect(init()).rejects.toThrow('Another project has published public.users');
  await init({ takeOver: true });
  expect(await queryOnce(url, 'select source, walk_requested from ingestion.attached_tables')).toEqual([
    { source: 'app', walk_requested: true },
  ]);
});

test('the plan names what will not be copied, and the secrets that except cannot hide', async () => {
  const { url, init, output } = await setUp();
  await queryOnce(
    url,
    `create table logins (n int, token text, primary key (n, token)); create table api_keys (value text primary key);
     create domain blob as oid; create table cards (id serial primary key, cvv int, tokens int, scan blob);
     create view recent as select 1; create materialized view sums as select 1; create function one() returns int return 1;
     create schema other; create table other.notes (id int primary key)`,
  );
  await init({ dryRun: true, schemas: ['public'] });
  for (const text of [
    "'public.logins': [], // The secret is in the key (token)",
    "'public.api_keys': [],",
    "except: ['cvv']",
    'large objects: the copy gets only their numbers, as in public.cards.scan.',
    '  views: public.recent\n',
    'materialized views: public.sums\n',
    'sequences and their values: public.cards_id_seq\n',
    'functions and procedures: public.one\n',
    'tables in other schemas: other.notes\n',
  ])
    expect(output()).toContain(text);
});

test('a dry run and a refusal change neither the folder nor the database', async () => {
  const { url, folder, init, output } = await setUp();
  expect(await init({ dryRun: true })).toBe(false);
  expect(output()).toContain("'public.*': { kind: copyOf(");
  await expect(init({ yes: false })).rejects.toThrow('add --yes');
  await expect(init({ to: url })).rejects.toThrow('The destination is the source itself');
  await expect(init({ schemas: ['pubilc'] })).rejects.toThrow('no table in a schema pubilc');
  expect(await readdir(folder)).toEqual([]);

  await writeFile(join(folder, '.env'), 'APP_DATABASE_URL=postgres://another/app');
  await expect(init()).rejects.toThrow('APP_DATABASE_URL has another value in .env');
  for (const args of [['init'], ['add', '--force', '.env']])
    execFileSync('git', args, { cwd: folder, stdio: 'ignore' });
  await expect(init({ source: 'other' })).rejects.toThrow('Git tracks .env');
  expect(await queryOnce(url, `select from pg_namespace where nspname = 'ingestion'`)).toEqual([]);
});

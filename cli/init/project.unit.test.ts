import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { initCopyProject, initProject } from './project.ts';

let folder: string;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'init-'));
});
afterEach(() => rm(folder, { recursive: true }));

const write = (files: Record<string, string>) =>
  Promise.all(Object.entries(files).map(([name, text]) => writeFile(join(folder, name), text)));

/** The content of every file in the folder. */
async function contents(): Promise<Record<string, string>> {
  const entries = await readdir(folder, { recursive: true, withFileTypes: true });
  const paths = entries.filter((entry) => entry.isFile()).map((entry) => join(entry.parentPath, entry.name));
  const read = async (path: string) => [path.slice(folder.length + 1), await readFile(path, 'utf8')] as const;
  return Object.fromEntries(await Promise.all(paths.map(read)));
}

test('an empty folder becomes a project, and a second call changes nothing', async () => {
  const said = await initProject(folder);
  const files = await contents();
  expect(Object.keys(files).sort()).toEqual([
    '.env',
    ...[
      '.gitignore',
      'ingestion.config.ts',
      'kinds/reading.sql',
      'kinds/reading.ts',
      'package.json',
      'send.ts',
      'tsconfig.json',
    ],
  ]);
  expect(JSON.parse(files['package.json'] ?? '')).toEqual({ private: true, type: 'module' });
  expect(files['.gitignore']).toBe('node_modules/\n.local/\n.env\n');
  expect(files['.env']).toMatch(/^SOURCE_API_TOKEN=\w{64}\n$/);
  expect(said).toContain('created kinds/reading.ts');
  expect(said).toMatch(/npx order-ingestion start[^]+curl localhost:8000\/readings/);

  expect(await initProject(folder)).toBe('  ingestion.config.ts exists and was left as it is\n');
  expect(await contents()).toEqual(files);
});

test('existing files are completed or left alone, and the user is told which', async () => {
  const manifest = `{\n    "name": "weather",\n    "dependencies": {}\n}\n`;
  const own = { 'tsconfig.json': '{ "include": [] }', '.gitignore': '/node_modules\n.env' };
  await write({ ...own, 'package.json': manifest });
  await mkdir(join(folder, 'kinds'));
  await write({ 'kinds/reading.ts': 'mine' });
  const said = await initProject(folder, { broker: true });
  expect(await contents()).toMatchObject({
    'package.json': manifest,
    'tsconfig.json': own['tsconfig.json'],
    '.gitignore': '/node_modules\n.env\n.local/\n',
    'kinds/reading.ts': 'mine',
  });
  expect(said).toContain('kinds/reading.ts exists and was left as it is');
});

test('the type that npm init writes is replaced while there is no code', async () => {
  const manifest = '{\n    "type": "commonjs"\n}\n';
  await write({ 'package.json': manifest, 'package-lock.json': '{}', 'README.md': '' });
  await initProject(folder);
  expect(await contents()).toMatchObject({ 'package.json': manifest.replace('commonjs', 'module') });
});

test.each(['server.js', '.eslintrc.js', 'www'])(
  'beside %s, neither package.json nor tsconfig.json is created',
  async (file) => {
    await write({ [file]: '' });
    await initCopyProject(folder, "import { a } from 'b';\nexport default a;", () => undefined);
    const files = await contents();
    expect(Object.keys(files).sort()).toEqual(['.env', '.gitignore', 'ingestion.config.js', file].sort());
    expect(files['ingestion.config.js']).toBe("const { a } = require('b');\nmodule.exports = a;");
  },
);

test('nothing is written if that would move the output of tsc', async () => {
  await mkdir(join(folder, 'lib'));
  const files = { 'tsconfig.json': '{ "compilerOptions": { "outDir": "dist" } }', 'lib/main.ts': '' };
  await write(files);
  for (const path of [folder, relative('.', folder)]) await expect(initProject(path)).rejects.toThrow('Set rootDir');
  expect(await contents()).toEqual(files);
});

test('a project that has a config keeps it', async () => {
  await write({ 'ingestion.config.mjs': '' });
  await initProject(folder);
  expect(Object.keys(await contents())).toEqual(['.gitignore', 'ingestion.config.mjs']);
});

test('a compiled config is neither taken for the config of the project nor changed', async () => {
  await mkdir(join(folder, 'dist'));
  const files = { 'tsconfig.json': '{}', 'dist/ingestion.config.js': 'built' };
  await write(files);
  expect(await initProject(folder, { env: { DATABASE_URL: URL } })).toContain('created ingestion.config.ts');
  expect(await contents()).toMatchObject(files);
});

test('an unreadable package.json is an error, and nothing is written', async () => {
  await write({ 'package.json': '{ "name": ' });
  await expect(initProject(folder)).rejects.toThrow('package.json is not valid JSON');
  expect(Object.keys(await contents())).toEqual(['package.json']);
});

const URL = 'postgres://ana:hunter2@db.test:5432/app';

test('an application gets a job on its own database, in its own dialect, and no secret is written or printed', async () => {
  const own = {
    'server.js': '',
    '.env': `DATABASE_URL=${URL}\n`,
    'package.json': '{"dependencies":{"knex":"3","pg":"8"}}',
  };
  await write(own);
  const said = await initProject(folder, { env: {} });
  const files = await contents();
  expect(files).toMatchObject(own);
  expect(files['ingestion.config.js']).toMatch(/module.exports = [^]+ process.env.DATABASE_URL,[^]+ broker: false,/);
  expect(files['send-welcome.js']).toContain("const { knex } = require('knex');");
  expect(said).toContain('postgres://ana:***@db.test:5432/app (DATABASE_URL in .env)');
  expect(said).toMatch(/npx order-ingestion start[^]+ node --env-file=.env send-welcome.js\n/);
  expect(JSON.stringify([said, { ...files, '.env': '' }])).not.toContain('hunter2');
});

test.each([
  ['package-lock.json', 'npm install'],
  ['pnpm-lock.yaml', 'pnpm add'],
])('beside %s, the packages to add with %s include the tsx that init suggests', async (lockfile, command) => {
  await write({ 'tsconfig.json': '{}', [lockfile]: '' });
  const said = await initProject(folder, { env: { DATABASE_URL: URL } });
  expect(said).toMatch(new RegExp(` ${command} pg @types/pg tsx\n[^]+ npx tsx send-welcome.ts`));
  expect(said.includes('allowBuilds')).toBe(command === 'pnpm add');
});

test.each<[Record<string, string>, NodeJS.ProcessEnv, string]>([
  [{ '.env': `DATABASE_URL=${URL}` }, { DATABASE_URL: `${URL}2` }, 'app2 (DATABASE_URL in the environment)'],
  [{ '.env': `DATABASE_URL=${URL}\nDESTINATION_DATABASE_URL=${URL}2` }, {}, 'app2 (DESTINATION_DATABASE_URL in .env)'],
  [{ '.env': `TEST_DB=${URL}2\nAPP_DB=${URL}` }, {}, 'app (APP_DB in .env)'],
  [{ '.env': `DATABASE_URL=${URL}`, '.env.local': `DATABASE_URL=${URL}2` }, {}, 'First move DATABASE_URL to .env'],
  [{ '.env': `ONE=${URL}\nTWO=${URL}2` }, {}, 'several PostgreSQL URLs: ONE, TWO'],
  [{ '.env': 'DATABASE_URL=postgres://${HOST}/app' }, {}, 'refers to other variables'],
  [{ '.env': 'DATABASE_URL=mysql://db.test/app' }, { OTHER_PROJECT: URL }, 'start will run its own PostgreSQL'],
])('with %j and %j, init says: %s', async (files, env, text) => {
  await write(files);
  expect(await initProject(folder, { broker: false, env })).toContain(text);
});

test.each([
  ['"prisma-client"\noutput = "../generated"', '@prisma/adapter-pg', "PrismaClient } from './generated/client'"],
  [
    '"prisma-client-js"\n}\ndatasource db {\nurl = env("DATABASE_URL")',
    'prisma',
    "PrismaClient } from '@prisma/client'",
  ],
  ['"prisma-client"\noutput = "../generated"', '@prisma/adapter-neon', "Pool } from 'pg'"],
])('the sender follows the Prisma generator %j with %s', async (generator, other, text) => {
  await mkdir(join(folder, 'prisma'));
  await write({
    'prisma/schema.prisma': `generator client {\nprovider = ${generator}\n}`,
    'package.json': JSON.stringify({ dependencies: { '@prisma/client': '*', [other]: '*' } }),
    'tsconfig.json': '{}',
  });
  await initProject(folder, { env: { DATABASE_URL: URL } });
  expect((await contents())['send-welcome.ts']).toContain(text);
});

test.each([
  [{ broker: true }, false],
  [{ docker: true }, false],
  [{ docker: true, broker: false }, true],
])('with %j, an application gets the example that takes readings', async (options, isAlone) => {
  await write({ 'server.js': '' });
  await initProject(folder, options);
  const { 'ingestion.config.js': config = '' } = await contents();
  expect(config).toContain('kinds: [reading]');
  expect(config.includes('broker: false')).toBe(isAlone);
});

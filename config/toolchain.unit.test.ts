import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { installCommand } from './package-manager.ts';
import { findConfig } from './toolchain.ts';

async function folderWith(files: Record<string, string>): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'toolchain-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  for (const [name, text] of Object.entries(files)) {
    await mkdir(dirname(join(folder, name)), { recursive: true });
    await writeFile(join(folder, name), text);
  }
  return folder;
}

const OUT = '"compilerOptions": { "outDir": "./out" }';
const IN_DIST = { 'dist/ingestion.config.js': '' };

test.each<[string, Record<string, string>]>([
  ['dist/ingestion.config.js', {}],
  ['dist/src/ingestion.config.mjs', {}],
  ['build/ingestion.config.cjs', { 'dist/ingestion.config.ts': '' }],
  ['build/src/ingestion.config.js', {}],
  ['out/ingestion.config.js', { ...IN_DIST, 'tsconfig.json': `{ ${OUT} }` }],
  ['out/src/ingestion.config.js', { 'tsconfig.json': `{ "extends": "not-deployed",\n${OUT} }` }],
  ['src/ingestion.config.ts', IN_DIST],
])('the config is %s beside %j', async (config, others) => {
  expect(findConfig(await folderWith({ ...others, [config]: '' }))).toBe(config);
});

test('the build of a project in a folder above is not used', async () => {
  const folder = await folderWith({ 'tsconfig.json': `{ ${OUT} }`, 'out/ingestion.config.js': '', 'app/main.js': '' });
  expect(findConfig(join(folder, 'app'))).toBeUndefined();
});

test.each([
  [['app/package-lock.json', 'yarn.lock'], 'npm install --save-dev a'],
  [['pnpm-lock.yaml'], 'pnpm add --save-dev a'],
  [['app/node_modules/.pnpm/lock.yaml'], 'pnpm add --save-dev a'],
  [['app/yarn.lock'], 'yarn add --dev a'],
  [['app/bun.lock'], 'bun add --dev a'],
])('with %j, a package is added by %s', async (files, command) => {
  const folder = await folderWith(Object.fromEntries(files.map((file) => [file, ''])));
  expect(installCommand(join(folder, 'app'), '--save-dev a')).toBe(command);
});

import { execFile } from 'node:child_process';
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { nodeProgram } from '../local/services/node-program.ts';

/** The lines of a text that have words of the demonstration. */
const linesWithWords = (text: string): string[] =>
  text
    .replaceAll(/order[-_]ingestion|in order|\bproduction\b/gi, '')
    .split('\n')
    .filter((line) =>
      /\borders?\b|product|\bshop|storefront|endput|redis|simulated|purchase|`make |npm run/i.test(line),
    );

async function newProject() {
  const folder = await mkdtemp(join(tmpdir(), 'words-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const run = async (command: string, ...args: string[]) =>
    (await promisify(execFile)(process.execPath, [...(await nodeProgram(command)), ...args], { cwd: folder })).stdout;
  return { folder, run };
}

test('the help of every command has no words of the demonstration', async () => {
  const { run } = await newProject();
  const help = await run('--help');
  const commands = [...help.matchAll(/^ {2}(?!help)([a-z][\w-]*)/gm)].map(([, name = '']) => name);
  expect(commands).toContain('web');
  expect(linesWithWords(help)).toEqual([]);
  for (const command of commands) expect(linesWithWords(await run(command, '--help')), command).toEqual([]);
});

test('neither have the files that init writes, nor the list of settings', async () => {
  const { folder, run } = await newProject();
  const said = await run('init', '--docker');
  const entries = await readdir(folder, { recursive: true, withFileTypes: true });
  const written = entries.filter((entry) => entry.isFile()).map(({ parentPath, name }) => join(parentPath, name));
  expect(written).toContain(join(folder, 'docker-compose.yml'));
  expect(linesWithWords(said)).toEqual([]);
  for (const file of [...written.filter((path) => !path.includes('node_modules')), 'docs/settings.env'])
    expect(linesWithWords(await readFile(file, 'utf8')), file).toEqual([]);
});

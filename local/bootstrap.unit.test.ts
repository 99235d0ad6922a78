import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { expect, test } from 'vitest';

const { scripts } = JSON.parse(readFileSync('package.json', 'utf8')) as { scripts: Record<string, string> };
const makefile = readFileSync('Makefile', 'utf8');

test('in a fresh clone, npm ci runs before a command that needs packages', () => {
  const folder = mkdtempSync(join(tmpdir(), 'order-ingestion-bootstrap-'));
  try {
    for (const file of ['package.json', 'local/bootstrap.js']) cpSync(file, join(folder, file));
    writeFileSync(join(folder, 'package-lock.json'), '{"packages":{"":{},"node_modules/a":{"version":"1.0.0"}}}');
    const npm =
      '#!/bin/sh\nmkdir -p node_modules && cp package-lock.json node_modules/.package-lock.json\necho npm "$@"\n';
    writeFileSync(join(folder, 'npm'), npm, { mode: 0o755 });
    const env = { PATH: [folder, process.env.PATH].join(delimiter) };
    const packages = () =>
      spawnSync(process.execPath, [join(folder, 'local', 'bootstrap.js'), 'packages'], { env, encoding: 'utf8' });
    const first = packages();
    expect(first.stdout).toContain('npm ci --include=dev');
    expect(first.status).toBe(0);
    expect(packages()).toMatchObject({ status: 0, stdout: '' });
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test('on Windows itself, the only output is a sentence that recommends WSL2', () => {
  const asWindows = 'data:text/javascript,Object.defineProperty(process, "platform", { value: "win32" })';
  const args = ['--import', asWindows, 'local/bootstrap.js', 'start'];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  expect({ status, stdout }).toEqual({ status: 1, stdout: '' });
  expect(stderr).toMatch(/^This does not run on Windows itself: use WSL2, [^.]*\.\n$/);
});

/** Returns the first command that a script runs, also through other scripts. */
function firstCommandOf(name: string): string {
  const [first = ''] = (scripts[name] ?? '').split(' && ');
  const [, other] = /^npm (?:run --silent )?(?!ci|pack)(\S+)/.exec(first) ?? [];
  return other === undefined ? first : firstCommandOf(other);
}

test('each npm script first installs missing packages, and missing servers if it runs any', () => {
  for (const [name, command] of Object.entries(scripts)) {
    // `npm ci` itself runs these two, and the commands of the launcher install what they need.
    if (['prepare', 'build'].includes(name) || /^node local\/bootstrap.js [\w-]+$/.test(command)) continue;
    const needsServers = /^(bench(?!-figures)|test(?!-docker)|soak|servers$)/.test(name) || command.includes('vitest');
    const wanted = needsServers ? 'requirements' : 'packages';
    expect([name, firstCommandOf(name)]).toEqual([name, `node local/bootstrap.js ${wanted}`]);
  }
  expect(Object.keys(scripts).filter((name) => name.startsWith('pre'))).toEqual(['prepare']);
});

test('each make target runs the launcher or such a script', () => {
  const recipes = [...makefile.matchAll(/^([a-z_-]+):.*##.*\n\t(.*)$/gm)].filter(([, name]) => name !== 'help');
  expect(recipes.length).toBeGreaterThan(10);
  for (const [, name = '', recipe = ''] of recipes) {
    const [script] = /(?<=npm run --silent )[\w-]+/.exec(recipe) ?? [];
    if (script === undefined)
      expect([name, recipe]).toEqual([name, `$(LOCAL) ${name === 'start_with_logs' ? 'start' : name}`]);
    else expect(scripts, name).toHaveProperty([script]);
  }
});

test('make bench selects a benchmark by WHAT, and lists the choices after a mistake', () => {
  const dryRun = (...args: string[]) =>
    spawnSync('make', ['--dry-run', ...args], { env: { PATH: process.env.PATH }, encoding: 'utf8' });
  expect(dryRun('bench').stdout).toContain('npm run --silent bench &&');
  expect(dryRun('bench', 'WHAT=peers').stdout).toContain('npm run --silent bench-peers &&');
  for (const what of ['WHAT=peer', 'WHAT=peers copy']) {
    const { status, stdout, stderr } = dryRun('bench', what);
    expect({ status, stdout }).toEqual({ status: 2, stdout: '' });
    expect(stderr).toContain('one of: scale pages peers');
  }
});

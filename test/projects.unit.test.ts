import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join, matchesGlob } from 'node:path';
import { expect, test } from 'vitest';
import { ON_OTHER_NODE, PROJECTS } from './run-tests.ts';
import config from '../vitest.config.ts';

const FOLDERS = [
  'apis',
  'bench',
  'build',
  'cli',
  'config',
  'consumer',
  'db',
  'demo',
  'doctor',
  'examples',
  'kafka-relay',
  'kinds',
  'local',
  'messages',
  'plugins',
  'rabbitmq',
  'runtime',
  'tables',
  'test',
  'testing',
];

interface Project {
  test: { name: string; include: string[]; exclude?: string[] };
}

/** Skips the packages that `make bench-peers` installs. */
const filesThatEndWith = (...ends: string[]) =>
  FOLDERS.flatMap((folder) =>
    readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((file) => join(folder, file)),
  ).filter((file) => ends.some((end) => file.endsWith(end)) && !file.includes('node_modules'));

test('each test file belongs to one project, and each project to one command', () => {
  const projects = (config.test?.projects ?? []) as Project[];
  expect(projects.map((project) => project.test.name).sort()).toEqual(Object.values(PROJECTS).flat().sort());

  const files = filesThatEndWith('.test.ts');
  expect(files.length).toBeGreaterThan(100);
  const matches = (file: string, globs: string[] = []) => globs.some((glob) => matchesGlob(file, glob));
  const elsewhere = files.filter((file) => {
    const found = projects.filter(({ test }) => matches(file, test.include) && !matches(file, test.exclude));
    // Broker tests belong to two projects, because they are repeated on other versions.
    return found.length !== (file.endsWith('.broker.test.ts') ? 2 : 1);
  });
  expect(elsewhere).toEqual([]);
});

test('the files that are repeated on another version of Node exist', () => {
  const files = filesThatEndWith('.test.ts');
  expect(ON_OTHER_NODE.files?.filter((part) => !files.some((file) => file.includes(part)))).toEqual([]);
});

/** A kind brings plugins, whose parts use kinds. So the type `Plugin` names its parts, and a plugin loads them when they are needed. */
const isExpected = (file: string, path: string): boolean =>
  file === 'messages/plugin.ts' ||
  (file === 'plugins/orders/plugin.ts' && !path.startsWith('messages/')) ||
  // Clones of release 1.0.0 import `defineKind` from there.
  (file === 'messages/kind.ts' && path === 'messages/define-kind.ts');

test('there are no circular imports, not even of types', () => {
  const importsOf = (file: string) =>
    [...readFileSync(file, 'utf8').matchAll(/(?:from|import)\s*\(?\s*'(\.[^']+)'/g)].map(([, path = '']) =>
      join(dirname(file), path),
    );
  const imports = new Map(
    filesThatEndWith('.ts', '.js').map((file) => [file, importsOf(file).filter((path) => !isExpected(file, path))]),
  );
  // Repeatedly removes files that import none of the remaining ones. The remaining files are part of a cycle.
  for (let before = 0; before !== imports.size;) {
    before = imports.size;
    for (const [file, others] of imports) if (!others.some((other) => imports.has(other))) imports.delete(file);
  }
  expect([...imports.keys()]).toEqual([]);
});

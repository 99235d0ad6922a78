import { readdirSync } from 'node:fs';
import { join, matchesGlob } from 'node:path';
import { expect, test } from 'vitest';
import { LONGEST } from './longest-first.ts';
import { ON_OTHER_NODE, PROJECTS } from './run-tests.ts';
import config from '../../vitest.config.ts';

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
  'local',
  'messages',
  'plugins',
  'rabbitmq',
  'runtime',
  'desk',
  'tables',
  'test',
  'testing',
];

interface Project {
  test: { name: string; include: string[]; exclude?: string[] };
}

/** Skips the packages that `make bench WHAT=peers` installs. */
const filesThatEndWith = (...ends: string[]) =>
  FOLDERS.flatMap((folder) =>
    readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((file) => join(folder, file)),
  ).filter((file) => ends.some((end) => file.endsWith(end)) && !file.includes('node_modules'));

test('each test file belongs to one project, and each project to one command', () => {
  const projects = (config.test?.projects ?? []) as Project[];
  expect(projects.map((project) => project.test.name).sort()).toEqual(Object.values(PROJECTS).flat().sort());

  // The test of that example runs inside a Next.js application.
  const files = filesThatEndWith('.test.ts').filter((file) => !file.startsWith('examples/nextjs/'));
  expect(files.length).toBeGreaterThan(100);
  const matches = (file: string, globs: string[] = []) => globs.some((glob) => matchesGlob(file, glob));
  const elsewhere = files.filter((file) => {
    const found = projects.filter(({ test }) => matches(file, test.include) && !matches(file, test.exclude));
    // Broker tests belong to two projects, because they are repeated on other versions.
    return found.length !== (file.endsWith('.broker.test.ts') ? 2 : 1);
  });
  expect(elsewhere).toEqual([]);
});

test('the files that start first, or are repeated on another version of Node, exist', () => {
  const files = filesThatEndWith('.test.ts');
  expect(
    [...LONGEST, ...(ON_OTHER_NODE.files ?? [])].filter((part) => !files.some((file) => file.includes(part))),
  ).toEqual([]);
});

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { WRITES } from './changes.fixture.ts';

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
/** Migrations run once, so they need no transition. */
const EXEMPT = /^(\..*|node_modules|dist|coverage|bench|test|migrations|.*\.(test|fixture)\.[jt]s)$/;
const COMMENT = /^\s*(\/\/|\/?\*).*/gm;

const sourcesIn = (folder: string): string[] =>
  readdirSync(join(ROOT, folder), { withFileTypes: true }).flatMap((entry) => {
    const path = folder + entry.name;
    if (EXEMPT.test(entry.name)) return [];
    return entry.isDirectory() ? sourcesIn(`${path}/`) : /\.[jt]s$/.test(path) ? path : [];
  });

test('only three files write the table of messages, and all other code uses a transition', () => {
  const writers = sourcesIn('').filter((path) =>
    readFileSync(join(ROOT, path), 'utf8').replace(COMMENT, '').match(WRITES),
  );
  expect(writers.sort()).toEqual(['accept', 'change', 'settle'].map((name) => `db/destination/messages/${name}.ts`));
});

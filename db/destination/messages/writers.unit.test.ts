import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const NOT_SHIPPED = /^(\..*|node_modules|dist|coverage|bench|test|.*\.(test|fixture)\.[jt]s)$/;
const COMMENT = /^\s*(\/\/|\/?\*).*/gm;
const TABLE = String.raw`(only\s+)?(("?ingestion"?|\$\{\w+\})\.)?"?messages\b`;
const WRITES = new RegExp(
  String.raw`\b((update|(insert|merge)\s+into|delete\s+from|truncate(\s+table)?|copy)\s+|copy\(\s*.)${TABLE}`,
  'i',
);

const sourcesIn = (folder: string): string[] =>
  readdirSync(join(ROOT, folder), { withFileTypes: true }).flatMap((entry) => {
    const path = folder + entry.name;
    if (NOT_SHIPPED.test(entry.name)) return [];
    return entry.isDirectory() ? sourcesIn(`${path}/`) : /\.[jt]s$/.test(path) ? path : [];
  });

test('only three files write the table of messages, and all other code uses a transition', () => {
  const writers = sourcesIn('').filter((path) =>
    WRITES.test(readFileSync(join(ROOT, path), 'utf8').replace(COMMENT, '')),
  );
  expect(writers.sort()).toEqual(['accept', 'change', 'settle'].map((name) => `db/destination/messages/${name}.ts`));
});

import { readdirSync } from 'node:fs';
import { expect, test } from 'vitest';
import { documentAt, read, ROOT, spansOf, tableOf } from './documents.ts';

const page = documentAt('contributing/scheduler.md');
const FOLDER = 'db/destination/scheduler';
const tricks = tableOf(page, 'trick').map(([name = '']) => name);

test('the page explains exactly the columns of the cursor', () => {
  const [, definition = ''] =
    /^CREATE TABLE ingestion\.cursors \((.*?)CONSTRAINT/ms.exec(read('db/destination/schema.sql')) ?? [];
  const columns = definition.match(/(?<=(^|,)\s+)\w+/g) ?? [];
  const explained = tableOf(page, 'column').flatMap(([names = '']) => spansOf(names));
  expect(explained.sort()).toEqual([...columns].sort());
});

test('each invariant names a test that exists', () => {
  for (const [, file = '', name] of tableOf(page, 'invariant', 'file', 'test')) {
    const [path = ''] = spansOf(file);
    expect(read(path.includes('/') ? path : `${FOLDER}/${path}`).includes(`('${name}',`), name).toBe(true);
  }
});

test('each trick has a test, and each of these tests has its trick', () => {
  const tested = read(`${FOLDER}/tricks.integration.test.ts`).match(/(?<=(test\(|\]\)\()\s*')[a-z ]+(?=: )/g) ?? [];
  expect(tested).toEqual(tricks);
});

test('comments name only the tricks of the page', () => {
  const sql = readdirSync(`${ROOT}/db/destination/functions`).map((file) => read(`db/destination/functions/${file}`));
  const named = sql.join('').match(/(?<=Tricks?: )[^.]+/g) ?? [];
  expect(named.length).toBeGreaterThan(0);
  expect(named.flatMap((list) => list.split(', ')).filter((name) => !tricks.includes(name))).toEqual([]);
});

import { expect, test } from 'vitest';
import { checkStore } from './store-check.ts';

test('a database is refused if only newer releases can open it, or if it is older than the first migration', () => {
  const record = (opens_from: number) =>
    `backend> {"name":"db_1","format":999,"opens_from":${opens_from},"release":"9.1.0"}\n`;
  expect(() => checkStore(record(999), {})).toThrow(/^database db_1 .*9\.1\.0/);
  expect(() => checkStore(record(1), {})).not.toThrow();
  const tooOld = 'backend> {"name": "db_1", "isTooOld": true}';
  expect(() => checkStore(tooOld, {})).toThrow(/^The database db_1 .*older than the first migration/);
  // The first format has no record.
  expect(() => checkStore('\nPostgreSQL stand-alone backend 18.6\nbackend> ', {})).not.toThrow();
});

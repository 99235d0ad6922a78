import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { withoutComments } from '../../db/concurrent-index.ts';
import { hashSqlFiles, releases } from './released-files.ts';

/** These statements build an index under a lock that blocks writes. Each pattern captures the name of the locked object. */
const BLOCKING = [
  /\bcreate (?:unique )?index (?!concurrently )(?:.*? )??on (?:only )?([\w.]+)/,
  /\balter table (?:if exists )?(?:only )?([\w.]+) .*\b(?:primary key|unique|exclude)\b(?! using index)/,
  /\breindex (?:\(.*\) )?\w+ (?!concurrently )([\w.]+)/,
];

/** Returns the statements of a file that build an index in a blocking way, except on tables that the file creates. */
function blockingBuildsIn(sql: string): string[] {
  const text = withoutComments(sql).toLowerCase().replaceAll('"', '').replaceAll(/\s+/g, ' ');
  const created = [...text.matchAll(/\bcreate (?:unlogged )?table ([\w.]+)/g)].map(([, table]) => table);
  return text
    .split(';')
    .filter((statement) =>
      BLOCKING.flatMap((pattern) => pattern.exec(statement)?.[1] ?? []).some((table) => !created.includes(table)),
    );
}

const released = releases.flatMap((release) => {
  const hashes = readFileSync(join(import.meta.dirname, release, 'sql-files.json'), 'utf8');
  return Object.values(JSON.parse(hashes) as Record<string, string>);
});
const unreleased = Object.entries(hashSqlFiles()).flatMap(([file, hash]) => (released.includes(hash) ? [] : file));

test('unreleased migrations index existing tables with "create index concurrently if not exists", in a file of its own', () => {
  const blocking = unreleased.flatMap((file) =>
    blockingBuildsIn(readFileSync(file, 'utf8')).map((statement) => `${file}: ${statement}`),
  );
  expect(blocking).toEqual([]);
});

// A lock that is requested later loses the deadlock with every sender that has already waited for a second.
test('each migration of the upgrade first locks every existing table that it alters', () => {
  for (const file of unreleased.filter((one) => one.startsWith('db/destination/migrations/'))) {
    const text = withoutComments(readFileSync(file, 'utf8'));
    const tablesAfter = (words: string) => text.match(new RegExp(`(?<=${words} )[\\w.]+`, 'g')) ?? [];
    const [opening = ''] = text.split('alter table');
    const locked = /lock table ([^;]+?)(?: in [a-z ]+ mode)?;/.exec(opening)?.[1]?.split(/,\s*/) ?? [];
    // `beginUpgrade` locks the table of processes.
    const safe = new Set(['ingestion.processes', ...locked, ...tablesAfter('create (?:unlogged )?table')]);
    const unsafe = tablesAfter('alter table').filter((table) => !safe.has(table));
    expect(unsafe, file).toEqual([]);
  }
});

test.each([
  'create index on ingestion.messages (kind)',
  'CREATE UNIQUE INDEX IF NOT EXISTS a\n  ON "messages" (kind)',
  'create table notes (n int); create index /* concurrently */ a on messages (kind)',
  'create table if not exists notes (n int); create index a on notes (n)',
  'do $$ begin create index a on messages (kind); end $$',
  'alter table messages drop constraint a, add primary key (kind)',
  'alter table messages add column n int unique',
  'alter table messages add exclude (n with =)',
  'reindex table messages',
])('the check refuses %j', (sql) => {
  expect(blockingBuildsIn(sql)).toHaveLength(1);
});

test.each([
  'create index concurrently if not exists a on messages (kind)',
  'create table ingestion.notes (n int primary key); create index on ingestion.notes (n)',
  'alter table messages add constraint a unique using index a',
  '-- create index a on messages (kind)',
])('the check accepts %j', (sql) => {
  expect(blockingBuildsIn(sql)).toEqual([]);
});

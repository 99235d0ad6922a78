import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { type TableResult, verifyLatest, writeResult } from './figures.ts';

const result: TableResult = {
  name: 'peers',
  of: 'BullMQ 1.0.0',
  surroundings: {
    date: '2026-01-02',
    cores: 2,
    cpu: 'A',
    memoryGigabytes: 8,
    system: 'linux',
    node: '24.0.0',
    loadBefore: 0.123456,
  },
  head: ['', 'this system'],
  rows: [['messages/s', '4,321']],
};

async function write({ isLatest = true } = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'order-ingestion-results-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return { folder, path: await writeResult(result, { name: 'latest-peers', isLatest, folder }) };
}

it('a result that a benchmark wrote is accepted', async () => {
  const { folder } = await write();
  expect(() => verifyLatest(folder)).not.toThrow();
});

it.each([
  ['a changed figure', '4,321', '5,321'],
  ['a changed date', '2026-01-02', '2026-01-03'],
  ['a deleted checksum', /"checksum".*/, ''],
])('a result with %s is refused', async (_, before, after) => {
  const { folder, path } = await write();
  writeFileSync(path, readFileSync(path, 'utf8').replace(before, after));
  expect(() => verifyLatest(folder)).toThrow('latest-peers.json has a wrong or missing checksum');
});

it('a custom result cannot be renamed to a published one', async () => {
  const { folder, path } = await write({ isLatest: false });
  renameSync(path, join(folder, 'latest-peers.json'));
  expect(() => verifyLatest(folder)).toThrow('checksum');
});

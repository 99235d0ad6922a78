import { expect, test } from 'vitest';
import { Compile } from 'typebox/compile';
import {
  CLOSE_CODES,
  Delta,
  DELTA_ATTEMPTS,
  FEED_NAME_LENGTH,
  Hello,
  HELLO_TIMEOUT,
  LARGEST_CLIENT_FRAME,
  LONGEST_INTERVAL,
  PING_INTERVAL,
  Resumed,
  SHORTEST_INTERVAL,
  Snapshot,
  SNAPSHOT_ATTEMPTS,
} from '../../apis/web/feed/messages.ts';
import { blocksOf, documentAt, sectionOf, spansOf, tableOf } from './documents.ts';

const feed = sectionOf(documentAt('docs/events.md'), 'Live feed');
const firstSpans = (rows: string[][]) => rows.map(([cell = '']) => spansOf(cell)[0]);

test('lists the frames of the schema', () => {
  const types = [Hello, Snapshot, Resumed, Delta].map((schema) => schema.properties.type.const);
  expect(firstSpans(tableOf(feed, 'type', 'from'))).toEqual(types);
});

test('lists the fields of a snapshot and of a delta', () => {
  // The text describes these.
  const place = ['type', 'copy_id', 'seq'];
  const partsOf = (schema: { properties: object }) =>
    Object.keys(schema.properties).filter((part) => !place.includes(part));
  const documented = tableOf(feed, 'field', 'in').map(([part = '', where = '']) => [spansOf(part)[0] ?? '', where]);
  const fieldsOf = (where: string) =>
    documented.filter(([, of = '']) => of === 'both' || of === where).map(([part]) => part);
  expect(fieldsOf('snapshot').sort()).toEqual(partsOf(Snapshot).sort());
  expect(fieldsOf('delta').sort()).toEqual(partsOf(Delta).sort());
});

test('shows valid frames', () => {
  const examples = blocksOf(feed).map(({ code }) => JSON.parse(code) as { type: string });
  expect(examples.map(({ type }) => type)).toEqual(['hello', 'hello', 'delta']);
  for (const example of examples)
    expect([...Compile(example.type === 'hello' ? Hello : Delta).Errors(example)]).toEqual([]);
});

test('states the limits in the code', () => {
  const text = feed.text.replaceAll(/\s+/g, ' ');
  for (const sentence of [
    `at most ${1000 / SHORTEST_INTERVAL} deltas per second`,
    `at least one every ${LONGEST_INTERVAL / 1000} seconds`,
    `within ${HELLO_TIMEOUT / 1000} seconds`,
    `a ping every ${PING_INTERVAL / 1000} seconds`,
    `larger than ${LARGEST_CLIENT_FRAME.toLocaleString('en')} bytes`,
    `the last ${SNAPSHOT_ATTEMPTS} attempts at most`,
    `at most ${DELTA_ATTEMPTS} attempts that finished`,
    `cut after ${FEED_NAME_LENGTH} characters`,
  ]) {
    expect(text).toContain(sentence);
  }
  const codes = tableOf(feed, 'code', 'reason for closing').map(([code]) => Number(code));
  expect(codes).toEqual(expect.arrayContaining(Object.values(CLOSE_CODES)));
});

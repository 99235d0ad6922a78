import Type from 'typebox';
import { expect, test } from 'vitest';
import { z } from 'zod';
import { writeBody } from './content.ts';
import { defineKind } from './define-kind.ts';
import { lanesOf } from './lanes.ts';
import { kindsOf } from './message-kind.ts';
import { timingOf } from './placement.ts';
import { checkRuns } from './runs.ts';

const base = { name: 'job', data: Type.Object({}), handle: () => undefined };
const kindWith = (options: object) => defineKind({ ...base, ...options });
const key = () => 'key';
const ordered = { group: key, ordered: true } as const;

test.each([
  [{ priority: 1 }, 'priority must be a synchronous function'],
  [{ debounce: '5s' }, 'debounce must be an object'],
  [{ debounce: null }, 'debounce must be an object'],
  [{ debounce: { wait: '5s' } }, 'debounce.key must be a synchronous function'],
  [{ debounce: { key, wait: 5_000 } }, 'debounce.wait must be a duration'],
  [{ debounce: { key, wait: '5s', maxwait: '1m' } }, 'debounce.maxwait is not an option. Did you mean maxWait?'],
  [{ debounce: { key, wait: '5s', maxWait: '1s' } }, 'debounce.maxWait must be at least as long'],
  [{ unique: 'tenant' }, 'unique must be a synchronous function'],
  [{ unique: key, debounce: { key, wait: '1s' } }, 'unique keeps the first message of a key, and debounce the last'],
  [{ unique: key, ...ordered }, 'unique would drop messages of an ordered group'],
  [{ storeDead: true }, 'storeDead must be a function'],
])('%j is refused at startup', (options, error) => {
  expect(() => lanesOf(kindsOf(kindWith(options)))).toThrow(`kind "job": ${error}`);
});

test('an ordered kind can have neither priority nor debounce', () => {
  const ranked = defineKind({ ...base, ...ordered, priority: () => 1 });
  const debounced = defineKind({ ...base, ...ordered, debounce: { key, wait: '1s' } });
  expect(() => lanesOf(kindsOf(ranked))).toThrow('Remove priority, or ordered');
  expect(() => lanesOf(kindsOf(debounced))).toThrow('Remove debounce, or ordered');
});

test.each([
  [{ priority: () => 0.5 }, 'priority has returned 0.5'],
  [{ priority: () => 10_001 }, 'priority has returned 10001'],
  [{ priority: () => undefined }, 'priority has returned undefined'],
  [{ debounce: { key: () => undefined, wait: '1s' } }, 'debounce.key has returned undefined'],
  [{ unique: () => '' }, 'unique has returned an empty text'],
])('a sender gets an error for an invalid result (%#)', (options, error) => {
  expect(() => writeBody(kindWith(options), { message_id: crypto.randomUUID(), data: {} })).toThrow(error);
});

test('a schedule only needs data if its schema has required fields', () => {
  const schedule = { cron: '0 3 * * *' };
  const empty = defineKind({ ...base, data: z.object({}), schedule });
  // @ts-expect-error The types refuse it, too.
  const lacking = defineKind({ ...base, data: z.object({ days: z.number() }), schedule });
  expect(() => checkRuns(kindsOf(empty))).not.toThrow();
  expect(() => checkRuns(kindsOf(lacking))).toThrow('schedule.data must be valid');
});

test('a debounce key belongs to its kind, and survives a rename', () => {
  const keyOf = (options: object) =>
    timingOf(kindWith({ debounce: { key, wait: '1s' }, ...options }), {}).debounce?.key;
  expect(keyOf({ name: 'renamed', aliases: ['job'] })).toBe(keyOf({}));
  expect(keyOf({ name: 'other' })).not.toBe(keyOf({}));
  expect(keyOf({ debounce: { key: () => null, wait: '1s' } })).toBeUndefined();
});

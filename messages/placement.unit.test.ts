import Type from 'typebox';
import { expect, test } from 'vitest';
import { readContent, writeBody } from './content.ts';
import { defineKind } from './define-kind.ts';
import { type AnyKind, kindsOf } from './message-kind.ts';
import { lanesOf } from './lanes.ts';
import { timeOf } from './later.ts';
import { placementOf } from './placement.ts';

const common = { data: Type.Object({ key: Type.Optional(Type.Unknown()) }), handle: () => undefined };
const grouped = defineKind({ ...common, name: 'grouped', group: ({ key }) => key as string });
const kinds = kindsOf(
  defineKind({ ...common, name: 'plain' }),
  defineKind({ ...common, name: 'limited', lane: { total: { rate: '1/s' } } }),
  grouped,
);
const bodyWith = (key: unknown) => ({ message_id: '00000000-0000-4000-8000-000000000000', data: { key } });
const place = (kind: string, key: unknown, at?: Date) =>
  placementOf(readContent(kind, bodyWith(key), kinds), lanesOf(kinds), at);

test('a message uses the scheduler if it has a group, a shared limit or a time', () => {
  const at = new Date();
  expect(place('plain', 'a')).toBeUndefined();
  expect(place('plain', 'a', at)).toEqual({ lane: 'primary', group: '', at });
  expect(place('limited', 'a')).toEqual({ lane: 'limited', group: '' });
  expect(['a', 7, null].map((key) => place('grouped', key)?.group)).toEqual(['a', '7', '']);
});

test('a long group is shortened between two characters, and stays distinct', () => {
  const groupOf = (key: unknown) => place('grouped', key)?.group ?? '';
  const [one, other] = ['1', '2'].map((end) => groupOf(`a${'😀'.repeat(100)}${end}`));
  expect(one).toMatch(/^a😀{51}\.{3}#[\w-]{43}$/u);
  expect(other).not.toBe(one);
  expect([groupOf(one), groupOf('a'.repeat(255))]).toEqual([one, 'a'.repeat(255)]);
});

test.each([
  [undefined, 'undefined'],
  ['', 'an empty text'],
  [1.5, '1.5'],
  [{}, 'an object'],
])('the group %o makes a message invalid, for its sender and for the consumer', (key, name) => {
  const reason = `the function group has returned ${name}.`;
  expect(() => writeBody(grouped as AnyKind, bodyWith(key))).toThrow(reason);
  expect(readContent('grouped', bodyWith(key), kinds)).toEqual({
    unreadable: expect.stringContaining(reason) as string,
  });
});

const NOW = Date.parse('2027-01-01T00:00:00Z');

test.each([
  [{}, undefined],
  [{ delay: '3d' }, '2027-01-04T00:00:00.000Z'],
  [{ delay: '365d' }, '2028-01-01T00:00:00.000Z'],
  [{ at: '2027-03-01T09:00+01:00' }, '2027-03-01T08:00:00.000Z'],
  [{ at: '2027-03-01 09:00:00.123456+02' }, '2027-03-01T07:00:00.123Z'],
  [{ at: new Date(5) }, '1970-01-01T00:00:00.005Z'],
])('%o is due at %s', (when, time) => {
  expect(timeOf(when, NOW)?.toISOString()).toBe(time);
});

test.each([
  [{ delay: '1h', at: new Date() }, 'both set'],
  [{ delay: '3 months' }, 'delay must be'],
  [{ delay: 5_000 as unknown as string }, 'delay must be'],
  [{ delay: '400d' }, 'delay is more than a year ahead'],
  [{ at: '2027-03-01T09:00:00' }, 'with a time zone'],
  [{ at: '2027-02-30T09:00:00Z' }, 'a valid date'],
  [{ at: new Date(NaN) }, 'a valid date'],
])('%o is refused', (when, message) => {
  expect(() => timeOf(when, NOW)).toThrow(message);
});

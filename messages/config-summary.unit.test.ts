import { expect, test } from 'vitest';
import { defineConfig, defineKind, Type } from '../index.ts';
import { findMismatches, type KnownConfig, refusalOf, summarize, warningsOfSchema } from './config-summary.ts';
import { lanesOf } from './lanes.ts';
import { type AnyKind, kindsOf, KindsByName } from './message-kind.ts';

const kindOf = (name: string, more: object = {}) =>
  defineKind({ name, data: Type.Object({ to: Type.String() }), handle() {}, ...more });
const [a, b] = [kindOf('a'), kindOf('b')];

function configOf(list: AnyKind[], more: Partial<KnownConfig> = {}): KnownConfig {
  const { kinds } = defineConfig({ kinds: list, broker: false });
  const process = { role: 'consumer' as const, schema: 'public', channels: [], processes: ['worker'], age: 0 };
  return { ...summarize(kinds, lanesOf(kinds)), ...process, ...more };
}

test.each([
  [{}, []],
  [{ lane: { concurrency: 3 } }, []],
  [{ lane: 'slow' }, ['lane']],
  [{ retries: { backoff: { first: '1s', max: '1h' } } }, ['retries']],
  [{ keep: { result: '1d' }, hide: ['to'] }, ['keep', 'hide']],
  [{ name: 'c', aliases: ['a'], lane: 'a' }, ['name']],
])('a reordered config with %j disagrees about %j', (change, expected) => {
  const found = findMismatches([configOf([a, b]), configOf([b, kindOf('a', change)])]);
  expect(found.flatMap(({ options }) => options)).toEqual(expected);
});

test('only a running application without a common kind keeps its channels to itself', () => {
  const web = { role: 'web' as const, channels: ['slack'] };
  const own = configOf([a], web);
  expect(refusalOf(own, [configOf([b], web)])).toMatch(/\(worker\) also has a notification channel named "slack"/);
  expect(refusalOf(own, [configOf([b, a], web), configOf([b], { ...web, processes: [] })])).toBeUndefined();
});

test.each([
  ['', 0],
  ['?schema=public', 0],
  ['?sslmode=require&schema=preview', 1],
])('a URL that ends in "%s" gets %i warnings', (query, count) => {
  expect(warningsOfSchema(`postgres://db/app${query}`)).toHaveLength(count);
});

const scheduled = kindOf('a', { data: Type.Object({}), schedule: { cron: '* * * * *' } });
const limited = kindOf('a', { lane: { total: { concurrency: 1 } } });
test.each([
  ['b is first', [b, a], {}, ['a']],
  ['b is marked as primary', [a, kindOf('b', { primary: true })], {}, ['b']],
  ['that mark has no broker', [a, kindOf('b', { primary: true })], { broker: false }, ['a']],
  ['an outbox can send b', [b, a], { ofTables: [] }, ['b']],
  ['a move would split a limit', [b, limited], { ofTables: [] }, ['a']],
  ['a move would let scheduled runs overlap', [b, scheduled], { ofTables: [] }, ['a']],
  ['b is the kind of a table', [b, limited], { ofTables: ['b'] }, ['b']],
  ['b names that lane', [a, kindOf('b', { lane: 'primary' })], { broker: false }, ['a', 'b']],
])('a destination with kind a in lane primary gets the right kinds there if %s', (_, list, options, expected) => {
  const lanes = lanesOf(new KindsByName(kindsOf(...list), options));
  lanes.locate({ inPrimary: ['a'], inOwnLane: ['b'] });
  expect(lanes.kindsIn('primary')).toEqual(expected);
});

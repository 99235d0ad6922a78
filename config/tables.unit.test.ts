import Type from 'typebox';
import { expect, test } from 'vitest';
import { copyOf, defineConfig, defineKind } from '../index.ts';
import { readContent } from '../messages/content.ts';
import { primaryKindOf } from '../messages/message-kind.ts';
import { comparePrimary, lanesOf } from '../messages/lanes.ts';
import { policiesOf, retryPolicyOf } from '../messages/retries.ts';
import type { SourceTables } from '../messages/source-table.ts';
import { learnKind, tablesOf } from '../messages/table-patterns.ts';

const handler = defineKind({ name: 'index', data: Type.Object({}), handle: () => undefined });
const searchIndex = { ...handler, onDelete: () => undefined };
const configOf = (tables: SourceTables, other?: SourceTables) =>
  defineConfig({
    sources: {
      app: { url: 'postgres://app', tables },
      ...(other && { crm: { url: 'postgres://crm', tables: other } }),
    },
  });
const targetsOf = (tables: SourceTables, names: string[]) =>
  tablesOf(configOf(tables).sources.app?.attached ?? { tables: [] }, names);

test('an exact name wins over a pattern, and can have several kinds', () => {
  const tables: SourceTables = {
    'public.*': { kind: copyOf({ create: true }), deletes: 'follow' },
    Users: [
      { kind: copyOf({ create: true, except: ['password_hash'], where: 'not is_test' }), deletes: 'follow' },
      { kind: searchIndex },
    ],
    'public."sessions"': [],
  };
  expect(targetsOf(tables, ['public.users', 'public.sessions', 'public."Line items"', 'other.t'])).toMatchObject([
    { table: 'Users', kind: { name: 'Users' }, except: ['password_hash'], where: 'not is_test', columns: undefined },
    { table: 'Users', kind: { name: 'index' }, deletes: 'follow', except: undefined },
    { table: 'public."Line items"', kind: { name: 'Line_items' }, pattern: 'public.*' },
  ]);
});

test('the longest pattern wins, and an asterisk in quotes is part of a name', () => {
  const tables: SourceTables = {
    '*.*': { kind: copyOf({ name: 'app.*', table: 'replica.*' }), deletes: 'keep' },
    'public.tmp_*': [],
    'public."a*"': [],
  };
  const names = ['public.tmp_1', 'public.tmpx', 'public."a*"', 'public.ab', 'crm."订单"'];
  expect(targetsOf(tables, names).map(({ kind }) => [kind.name, kind.table])).toEqual([
    ['app.tmpx', 'replica.tmpx'],
    ['app.ab', 'replica.ab'],
    ['app.crm.订单', 'replica."订单"'],
  ]);
});

test('a matched table gets the lane and the retries of its pattern, and never becomes the primary kind', () => {
  const { kinds } = configOf({
    'public.*': { kind: copyOf({ lane: 'bulk', retries: { attempts: 9 } }), deletes: 'keep' },
  });
  const [lanes, policyOf] = [lanesOf(kinds), policiesOf(kinds, retryPolicyOf(3, '1s'))];
  expect([...lanes.all.keys()]).toEqual(['primary', 'bulk']);
  learnKind(kinds, { source: 'app', table: 'public.t', kind: 't' });
  expect([lanes.of('t'), policyOf('t').maxAttempts, primaryKindOf(kinds)]).toEqual(['bulk', 9, undefined]);
});

test('a new first table is reported only if a kind is not a copy, or if the table changes its lane', () => {
  const copy = { kind: copyOf(), deletes: 'keep' as const };
  const warningOf = (artist: SourceTables[string]) =>
    comparePrimary('customer', configOf({ 'public.*': copy, 'public.artist': artist, 'public.customer': copy }).kinds)
      .warning;
  expect(warningOf(copy)).toBeUndefined();
  expect(warningOf({ kind: copyOf({ lane: { concurrency: 2 } }), deletes: 'keep' })).toContain('primary kind');
  expect(warningOf({ kind: searchIndex })).toContain('primary kind');
});

test('a row teaches its kind only if it is trusted, and a second table with that kind or copy is refused', () => {
  const { kinds } = configOf({ '*.*': { kind: copyOf({ table: 'replica.*' }), deletes: 'keep' } });
  const read = (kind: string, table: string, isVersion = true) =>
    readContent(kind, { origin: { system: 'app', table }, key: { id: '1' }, data: { id: '1' } }, kinds, isVersion);
  expect(read('a_b', 'public.a_b', false)).toEqual({ unreadable: expect.stringContaining('SOURCE_USERS') as string });
  expect(kinds.has('a_b')).toBe(false);
  expect(read('a_b', 'public.a_b')).toMatchObject({ kind: { table: 'replica.a_b' } });
  expect(JSON.stringify(read('a_b', 'public."a b"'))).toContain('public.a_b of source app already uses');
  expect(JSON.stringify(read('crm.a_b', 'crm.a_b'))).toContain('the destination table replica.a_b');
});

const copy = (options: object = {}) => ({ kind: copyOf(options), deletes: 'keep' as const });

test.each<[string, SourceTables, SourceTables?]>([
  ["add deletes: 'follow' to delete them in the copy, too, or deletes: 'keep'", { t: { kind: copyOf() } }],
  ['tables["public.*"]: a copy has to say what happens to deleted rows', { 'public.*': { kind: copyOf() } }],
  [
    'a copy has to say what happens to deleted rows',
    { t: [{ kind: handler }, { kind: copyOf({ columns: [] })('t') }] },
  ],
  ['both columns and except', { t: copy({ columns: ['a'], except: ['a'] }) }],
  ['changes of a table are merged and have no order', { t: copy({ ordered: true }) }],
  ['both create and schema', { t: copy({ create: true, schema: new URL('file:///t.sql') }) }],
  ['exept is not an option. Did you mean except?', { t: copy({ exept: ['password'] }) }],
  ['exept is not an option', { t: { kind: handler, ...{ exept: ['password'] } } }],
  ['map is unknown', { t: { kind: handler, ...{ map: () => ({}) } } }],
  ['wher is not an option', { t: copy({ columns: ['a'], wher: 'not is_test' }) }],
  ['except must be a list', { t: copy({ except: 'password' }) }],
  ['record must be', { t: copy({ record: 'none' }) }],
  ['Remove name', { 'public.*': copy({ name: 'all' }) }],
  ['Remove table', { 'public.*': copy({ table: 'all' }) }],
  ['aliases applies to a single table', { 'public.*': copy({ aliases: ['old'] }) }],
  ['so it needs a name', { 'public.*': copy({ lane: { concurrency: 1 } }) }],
  ['are the same pattern', { '*': copy(), 'public.*': copy() }],
  ['has the kind "index" twice', { t: [{ kind: handler }, { kind: handler }] }],
  ['are both copied to t', { t: [copy(), copy({ name: 'second' })] }],
  ['Give it one or an onDelete', { t: { kind: handler, deletes: 'follow' } }],
  ["name: 'crm.*', table: 'crm.*'", { 'public.*': copy() }, { 'public.order_*': copy() }],
  ['such as public.users the same copy', { 'public.*': copy() }, { users: copy() }],
])('a mistake is named: %s', (fault, tables, other) => {
  expect(() => configOf(tables, other)).toThrow(fault);
});

test('two sources can copy the same names if they keep them apart', () => {
  expect(configOf({ 'public.*': copy() }, { 'public.*': copy({ name: 'crm.*', table: 'crm.*' }) }).warnings).toEqual(
    [],
  );
  expect(configOf({ 'public.*': copy(), users: [] }, { users: copy() }).warnings).toEqual([]);
});

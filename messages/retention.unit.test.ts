import { expect, test } from 'vitest';
import { type ConfigDefinition, copyOf, defineConfig, defineKind, Type } from '../index.ts';
import { github } from '../plugins/webhooks/index.ts';
import { auditRetentionOf, checkRetention, keptTimesOf, expirationOf, hasRetention, retentionOf } from './retention.ts';
import { learnKind } from './table-patterns.ts';

const DAY = 86_400_000;
const kindOf = (name: string, options: object = {}) =>
  defineKind({ name, data: Type.Object({}), handle: () => undefined, ...options });
const kindsWith = (keep: unknown, ...kinds: ReturnType<typeof kindOf>[]) =>
  defineConfig({ kinds: [kindOf('plain'), ...kinds], keep } as ConfigDefinition).kinds;

test('a project keeps everything by default, and a kind overrides the project field by field', () => {
  expect(hasRetention(kindsWith(undefined))).toBe(false);
  const kinds = kindsWith(
    { stored: '30d', discarded: '90d' },
    kindOf('mail', { keep: { discarded: '2d' } }),
    kindOf('payment', { keep: 'forever' }),
  );
  expect([...kinds.values()].map((kind) => retentionOf(kinds, kind))).toEqual([
    { stored: 30 * DAY, discarded: 90 * DAY, dead: Infinity },
    { stored: 30 * DAY, discarded: 2 * DAY, dead: Infinity },
    { stored: Infinity, discarded: Infinity, dead: Infinity },
  ]);
  expect(['mail', 'payment', 'unknown'].map((name) => expirationOf(kinds, name))).toEqual([
    2 * DAY,
    30 * DAY,
    30 * DAY,
  ]);
  expect([kinds, kindsWith({ stored: '30d' })].map(auditRetentionOf)).toEqual([90 * DAY, Infinity]);
});

test('keep.dead also limits the copies in the broker, has the lower limit of the others, and is refused for a copy', () => {
  const kinds = kindsWith({ dead: '1m' }, kindOf('payment', { keep: 'forever' }));
  expect([...kinds.values()].map((kind) => retentionOf(kinds, kind).dead)).toEqual([60_000, Infinity]);
  expect([expirationOf(kinds, 'plain'), auditRetentionOf(kinds)]).toEqual([60_000, Infinity]);
  expect(() => checkRetention(kinds, {}, 'consumer')).toThrow('keep.dead is 1m, but an attempt can take 90s');
  const tables = { 'public.carts': { kind: copyOf({ keep: { dead: '7d' } }), deletes: 'keep' as const } };
  expect(() => defineConfig({ sources: { shop: { url: undefined, tables } } })).toThrow('does not apply to a copy');
});

test('the tables that a pattern matches get its retention', () => {
  const tables = { 'public.*': { kind: copyOf({ keep: { stored: '7d' } }), deletes: 'keep' as const } };
  const { kinds } = defineConfig({ sources: { shop: { url: undefined, tables } } });
  expect(hasRetention(kinds)).toBe(true);
  learnKind(kinds, { source: 'shop', table: 'public.carts', kind: 'carts' });
  expect(retentionOf(kinds, kinds.get('carts')).stored).toBe(7 * DAY);
});

test.each([
  ['30d', "keep must be 'forever', or an object"],
  [{ store: '30d' }, 'keep.store is not an option. Did you mean stored?'],
  [{ data: true }, "keep.data must be false, 'forever', or a duration"],
  [{ stored: '1d', result: 'forever' }, 'keep.result is forever, but keep.stored deletes the whole message after 1d'],
  [{ dead: false }, "keep.dead must be 'forever', or a duration"],
  [{ stored: 30 }, "keep.stored must be 'forever', or a duration of at least 1s"],
  [{ stored: '0d' }, "keep.stored must be 'forever', or a duration of at least 1s"],
  [{ discarded: '4000d' }, "keep.discarded must be at most '3650d'"],
])('keep: %j is refused', (keep, fault) => {
  expect(() => kindsWith(keep)).toThrow(fault);
  expect(() => kindsWith(undefined, kindOf('mail', { keep }))).toThrow('kind "mail": keep');
});

test('a retention is refused if it is too short to recognize duplicates', () => {
  const kinds = kindsWith({ stored: '1h' }, kindOf('mail', { http: { path: '/mails', role: 'anyone' } }));
  expect(() => checkRetention(kinds, {}, 'web')).toThrow('keep.stored is 1h, but IDEMPOTENCY_KEY_TTL is 24h');
  checkRetention(kinds, { IDEMPOTENCY_KEY_TTL: '1h' }, 'consumer');

  const http = { path: '/push', webhook: github({ secret: 'secret' }) };
  const brief = kindsWith(undefined, kindOf('push', { http, keep: { discarded: '1m' } }));
  checkRetention(brief, {}, 'web');
  expect(() => checkRetention(brief, {}, 'consumer')).toThrow(
    'kind "push": keep.discarded is 1m, but an attempt can take 90s',
  );
});

test('data and results are only kept on request, and never longer than their message', () => {
  const timesOf = (ofProject: unknown, keep?: unknown) =>
    keptTimesOf(kindsWith(ofProject, kindOf('a', {})), kindOf('b', { keep }));
  const week = { data: '7d', result: '7d' };
  expect(timesOf('forever', 'forever')).toEqual({ data: 0, result: 0 });
  expect(timesOf(week, { data: false })).toEqual({ data: 0, result: 7 * DAY });
  expect(timesOf(week, { stored: '1d' })).toEqual({ data: DAY, result: DAY });
  expect(keptTimesOf(kindsWith(week, kindOf('a', {})), copyOf()('carts'))).toEqual({ data: 0, result: 0 });
});

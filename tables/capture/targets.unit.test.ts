import { expect, test } from 'vitest';
import { type KeptTargets, planTargets, type WantedTarget } from './targets.ts';

const kind = (name: string, more: Partial<WantedTarget> = {}): WantedTarget => ({
  ...{ kind: name, aliases: [], digest: name, isPlain: true, ...more },
});
const PUBLISHED: KeptTargets = { targets: null, walk: null, lastWalk: 5, isRequested: false };

/** Applies one config after another. Returns the slots of the last one by kind, and those that need a snapshot. */
function after(...configs: WantedTarget[][]) {
  let plan = planTargets('t', PUBLISHED, configs[0] ?? []);
  for (const wanted of configs.slice(1)) plan = planTargets('t', { ...PUBLISHED, targets: plan.targets }, wanted);
  const active = plan.targets.filter(({ digest }) => digest !== null);
  return { slots: Object.fromEntries(active.map((one) => [one.kind, one.slot])), outdated: plan.outdated };
}

const [a, b, c] = [kind('a'), kind('b'), kind('c')];

test('a published table without recorded kinds needs a snapshot only if the config filters or masks it', () => {
  expect(after([b])).toEqual({ slots: { b: '' }, outdated: [] });
  expect(after([kind('b', { isPlain: false })])).toEqual({ slots: { b: '' }, outdated: [''] });
  expect(() => after([a, b])).toThrow('Start the source once with only the kind that the table had');
});

test('kinds keep their message IDs when others are added, reordered or removed', () => {
  expect(after([b], [a, b])).toEqual({ slots: { a: 'a', b: '' }, outdated: ['a'] });
  expect(after([b], [a, b], [b, a])).toEqual({ slots: { a: 'a', b: '' }, outdated: [] });
  expect(after([b], [a, b], [a])).toEqual({ slots: { a: 'a' }, outdated: [] });
  expect(after([b], [a, b], [a, c])).toEqual({ slots: { a: 'a', c: 'c' }, outdated: ['c'] });
  expect(after([b], [a, b], [a], [a, b])).toEqual({ slots: { a: 'a', b: '' }, outdated: [''] });
});

test('a renamed kind keeps its message IDs, which a new kind of its former name does not get', () => {
  const renamed = kind('c', { aliases: ['a'] });
  expect(after([b], [c])).toEqual({ slots: { c: '' }, outdated: [''] });
  expect(after([b], [a, b], [renamed, b])).toEqual({ slots: { b: '', c: 'a' }, outdated: ['a'] });
  expect(after([b], [a, b], [renamed, b], [a, b, c]).slots).toEqual({ a: 'a 2', b: '', c: 'a' });
});

test('a new column needs no snapshot only if it is known to begin with nulls on both sides', () => {
  const copy = (columns: string[], more: Partial<WantedTarget> = {}) => [kind('a', { columns, files: 'x', ...more })];
  const [narrow, wide] = [copy(['id']), copy(['id', 'v'])];
  expect(after(narrow, wide).outdated).toEqual([]);
  expect(after(narrow, copy(['id', 'v'], { filled: ['v'] })).outdated).toEqual(['']);
  expect(after(narrow, copy(['id', 'v'], { files: 'rewritten' })).outdated).toEqual(['']);
  expect(after(wide, copy(['id', 'renamed'])).outdated).toEqual(['']);
  expect(after(wide, narrow, narrow, wide).outdated).toEqual(['']);
});

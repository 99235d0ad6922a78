import { expect, test } from 'vitest';
import { kindsOf, type LaneOptions } from './message-kind.ts';
import { comparePrimary, lanesOf } from './lanes.ts';
import { order } from '../plugins/orders/kind.ts';

const kind = (name: string, lane?: string | LaneOptions) => ({ ...order, name, ...(lane !== undefined && { lane }) });

test('the first kind uses the primary lane, and every other kind a separate lane or the one that it names', () => {
  const { all, of } = lanesOf(
    kindsOf(
      kind('order'),
      kind('invoice'),
      kind('purchase', { name: 'money', concurrency: 20 }),
      kind('refund', 'money'),
    ),
  );
  expect(['order', 'invoice', 'purchase', 'refund', 'unknown'].map(of)).toEqual([
    ...['primary', 'invoice', 'money', 'money', 'primary'],
  ]);
  expect([...all.values()]).toMatchObject([
    { name: 'primary', concurrency: Infinity, rate: undefined },
    { name: 'invoice', concurrency: Infinity, rate: undefined },
    { name: 'money', concurrency: 20, rate: undefined },
  ]);
});

test.each([
  ['50/s', { starts: 50, milliseconds: 1_000 }],
  ['1000/m', { starts: 1_000, milliseconds: 60_000 }],
  ['3/h', { starts: 3, milliseconds: 3_600_000 }],
])('a rate of %s is %o', (rate, expected) => {
  expect(lanesOf(kindsOf(kind('order', { rate }))).all.get('primary')?.rate).toEqual(expected);
});

test.each([
  [{ concurency: 2 }, 'kind "a": lane.concurency is not an option. Did you mean concurrency?'],
  [5, 'kind "a": lane must be an object with some of these properties: name, concurrency, rate'],
  [null, 'kind "a": lane must be an object'],
])('lane %o is rejected instead of running without limits', (lane, message) => {
  expect(() => lanesOf(kindsOf(kind('a', lane as LaneOptions)))).toThrow(message);
});

test('all mistakes are reported at once', () => {
  const kinds = kindsOf(
    kind('a', { concurrency: 0 }),
    kind('b', { rate: '50' }),
    kind('c', 'a lane'),
    kind('d', { name: 'shared', concurrency: 1 }),
    kind('e', { name: 'shared', concurrency: 2 }),
  );
  expect(() => lanesOf(kinds)).toThrow(
    new RegExp(
      [
        'kind "a": lane.concurrency must be an integer of at least 1',
        'kind "b": lane.rate must be a number per duration of up to a year, such as 50/s.* and not "50"',
        'kind "c": the name of a lane .* "a lane".*',
        'kind "e": another kind sets a different concurrency or rate for lane "shared".*',
      ].join('\n'),
    ),
  );
});

test('a kind with primary: true keeps its queue wherever it stands, and aliases follow their kind', () => {
  const lanes = lanesOf(kindsOf({ ...kind('b'), aliases: ['old'] }, { ...kind('a'), primary: true }));
  expect(['a', 'b', 'old'].map(lanes.of)).toEqual(['primary', 'b', 'b']);
  expect([lanes.kindsIn('b'), lanes.namesIn('b'), lanes.unknownAmong(['old', 'c'])]).toEqual([
    ['b'],
    ['b', 'old'],
    ['c'],
  ]);
});

test('a change of the primary kind is reported until it is confirmed', () => {
  const [a, b] = [kind('a'), kind('b')];
  expect(comparePrimary(undefined, kindsOf(a, b))).toEqual({ name: 'a' });
  expect(comparePrimary('a', kindsOf(a, b))).toEqual({ name: 'a' });
  expect(comparePrimary('a', kindsOf(b, a))).toEqual({
    name: 'a',
    warning: expect.stringContaining('Add primary: true to "a" to undo this, or to "b" to confirm it') as string,
  });
  expect(comparePrimary('a', kindsOf({ ...b, primary: true }, a))).toEqual({ name: 'b' });
  expect(comparePrimary('a', kindsOf({ ...b, aliases: ['a'] }))).toEqual({ name: 'b' });
  expect(comparePrimary('a', kindsOf(b))).toEqual({ name: 'b', warning: expect.stringContaining('aliases') as string });
});

const group = () => 'a';

test('kinds that share a lane combine its shared limits, and those without groups need not be ordered', () => {
  const { all } = lanesOf(
    kindsOf(
      { ...kind('a', { name: 'x', total: { concurrency: 50 } }), group, ordered: true, onDead: 'pass' },
      kind('b', { name: 'x', total: { rate: '10/s' }, perGroup: { rate: '5/m' } }),
    ),
  );
  expect(all.get('x')).toEqual({
    ...{ name: 'x', concurrency: Infinity, rate: undefined, ordered: true, deadBlocks: false },
    total: { concurrency: 50, rate: { starts: 10, milliseconds: 1_000 } },
    perGroup: { concurrency: Infinity, rate: { starts: 5, milliseconds: 60_000 } },
  });
});

test.each([
  [{ ordered: true }, 'ordered needs group'],
  [{ group: 'accountId' }, 'group must be a synchronous function'],
  [{ group, onDead: 'pass' }, 'onDead only applies to ordered groups'],
  [{ group, ordered: true, onDead: 'skip' }, 'onDead must be "block" or "pass"'],
  [{ lane: { perGroup: { rate: '5/s' } } }, 'no kind of lane "primary" has groups'],
  [{ group, ordered: true, lane: { perGroup: { concurrency: 2 } } }, 'an ordered group runs one message at a time'],
  [{ lane: { total: { rat: '5/s' } } }, 'lane.total.rat is not an option. Did you mean rate?'],
  [{ lane: { total: { rate: '5' } } }, 'lane.total.rate must be a number per duration'],
  [{ lane: { total: 5 } }, 'lane.total must be an object'],
  [{ lane: { name: 'x', total: { concurrency: 2 } } }, 'another kind sets a different total for lane "x"'],
  [{ group, lane: 'x' }, 'both need the same ordered and onDead'],
  [{ group, ordered: true, onDead: 'pass', lane: 'x' }, 'both need the same ordered and onDead'],
])('%o is refused', (options, message) => {
  const other = { ...kind('b', { name: 'x', total: { concurrency: 1 } }), group, ordered: true };
  expect(() => lanesOf(kindsOf({ ...kind('a'), ...(options as object) }, other))).toThrow(message);
});

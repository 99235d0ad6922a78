import { expect, test } from 'vitest';
import { type Effect, type History, judgeHistory, type Run, type Sent } from './history.ts';
import type { Violation } from './violation.ts';

const LANES: History['lanes'] = {
  strict: { onDead: 'block' },
  lenient: { onDead: 'pass' },
  narrow: { total: { concurrency: 3 }, perGroup: { concurrency: 2 } },
  slow: { total: { perSecond: 10 }, perGroup: { perSecond: 5 } },
};

const message = (name: string, more: Partial<Sent> = {}): Sent => ({
  ...{ name, lane: 'strict', group: 'g', end: 'stored', attempt: 1, content: 'new' },
  ...more,
});
const effect = (name: string, more: Partial<Effect> = {}): Effect => ({
  ...{ name, at: 100, attempt: 1, content: 'new', run: `run of ${name}`, sentBy: null },
  ...more,
});
const run = (lane: string, group: string, start: number, end?: number): Run => ({
  name: 'a',
  pid: 1,
  lane,
  group,
  start,
  end,
});

/** The messages a and b of one group. `first` changes a, and `effects` has a letter for each effect. */
const pair = (effects: string, first: Partial<Sent> = {}): Partial<History> => ({
  sent: [message('a', first), message('b', { lane: first.lane ?? 'strict' })],
  effects: effects.split('').map((name) => effect(name)),
});
const family = (end: Sent['end'], ...effects: Effect[]): Partial<History> => ({
  sent: [message('a', { end }), message('child', { lane: 'lenient', parent: 'a' })],
  effects,
});
const child = effect('child', { sentBy: 'run of a' });
const together = (lane: string, groups: string) => ({ runs: groups.split('').map((one) => run(lane, one, 0, 50)) });
const steadily = (groups: number, perSecond: number) => ({
  runs: Array.from({ length: 200 }, (_, n) => run('slow', String(n % groups), (n * 1_000) / perSecond)),
});

const paused = (pid: number) => ({ pauses: [{ lane: 'strict', pid, until: 9 }], runs: [run('strict', 'g', 5)] });
const secondAttempt = { sent: [message('a')], effects: [effect('a', { attempt: 2 })] };

const kindsIn = (history: Partial<History>) =>
  judgeHistory({
    lanes: LANES,
    leaseTime: 1_000,
    handlerTimeout: 5_000,
    pauses: [],
    sent: [],
    effects: [],
    runs: [],
    ...history,
  }).map(({ kind }) => kind);

test.each<[string, Partial<History>]>([
  ['a group in order', pair('ab')],
  ['any order between groups', pair('ba', { group: 'other' })],
  ['any order in a lane that is not ordered', pair('ba', { lane: 'narrow' })],
  ['a group behind its dead letter', pair('', { end: 'dead' })],
  ['a redriven dead letter that goes first', pair('ab', { end: 'redriven' })],
  ['a group that a discard has released', pair('b', { end: 'discarded', discardedAt: 90 })],
  ['a dead letter that lets others pass', pair('b', { lane: 'lenient', end: 'dead' })],
  ['such a dead letter at the end of its group', pair('ba', { lane: 'lenient', end: 'redriven' })],
  ['a scheduled message that others pass', pair('ba', { notBefore: 50 })],
  [
    'a scheduled message behind a dead letter',
    { sent: [message('a', { notBefore: 50 }), message('b', { end: 'dead' })] },
  ],
  ['a message that is still scheduled', pair('b', { end: 'scheduled', notBefore: 500 })],
  ['a restored dead letter at the end of its group', pair('ba', { end: 'restored', discardedAt: 90 })],
  ['a duplicate that was sent after the retention', pair('aab', { mayRepeat: true })],
  ['an attempt after a timeout', { ...secondAttempt, runs: [run('strict', 'g', 0, 5_000)] }],
  ['a consumer that has not noticed a pause yet', paused(2)],
  ['a canceled message', pair('b', { end: 'canceled', notBefore: 50 })],
  ['a follow-up of a committed attempt', family('stored', effect('a'), child)],
  ['a dead letter without its follow-up', family('dead')],
  ['as many handlers as the limits allow', together('narrow', 'aab')],
  ['a handler that starts when another one ends', { runs: [run('strict', 'g', 0, 5), run('strict', 'g', 5, 9)] }],
  ['a handler that was killed', { runs: [run('strict', 'g', 0), run('strict', 'g', 5, 9)] }],
  ['a handler that outlives its lease', { runs: [run('strict', 'g', 0, 3_000), run('strict', 'g', 1_000, 1_009)] }],
  ['as many starts as the rates allow', steadily(2, 10)],
])('%s is correct', (_, history) => {
  expect(kindsIn(history)).toEqual([]);
});

test.each<[string, Partial<History>, Violation['kind'][]]>([
  ['a swap', pair('ba'), ['out_of_order']],
  ['a swap in a lane whose dead letters let others pass', pair('ba', { lane: 'lenient' }), ['out_of_order']],
  ['a redriven dead letter that goes last', pair('ba', { end: 'redriven' }), ['out_of_order']],
  ['a release before the discard', pair('b', { end: 'discarded', discardedAt: 110 }), ['out_of_order']],
  ['a skipped message', pair('b'), ['effect_missing', 'out_of_order']],
  ['a lost message', pair('a'), ['effect_missing']],
  ['a lost scheduled message', pair('b', { notBefore: 50 }), ['effect_missing']],
  ['a stuck group', pair(''), ['effect_missing', 'stuck']],
  ['a group that a discard has not released', pair('', { end: 'discarded', discardedAt: 90 }), ['effect_missing']],
  ['a dead letter that should not block', pair('', { lane: 'lenient', end: 'dead' }), ['effect_missing']],
  ['a dead letter that should block', pair('b', { end: 'dead' }), ['effect_forbidden']],
  ['an effect of a canceled message', pair('ab', { end: 'canceled', notBefore: 50 }), ['effect_forbidden']],
  ['a second effect', pair('aab'), ['effect_doubled']],
  ['an effect without a message', pair('abc'), ['effect_of_nothing']],
  ['a spent attempt', secondAttempt, ['wrong_attempt']],
  [
    'a long job that has timed out early',
    { ...secondAttempt, sent: [message('a', { timeout: 60_000 })], runs: [run('strict', 'g', 0, 5_000)] },
    ['wrong_attempt'],
  ],
  ['a lost edit', pair('ab', { content: 'edited' }), ['wrong_content']],
  ['a start in a paused lane', paused(1), ['pause_ignored']],
  [
    'a scheduled message that passes an earlier one',
    { ...pair('ba'), sent: [message('a'), message('b', { notBefore: 50 })] },
    ['out_of_order'],
  ],
  [
    'a scheduled message that passes one from before its time',
    { ...pair('ab'), sent: [message('a', { notBefore: 50 }), message('b', { acceptedAt: 40 })] },
    ['out_of_order'],
  ],
  ['an early start', { ...pair('ab', { notBefore: 50 }), runs: [run('strict', 'g', 49, 60)] }, ['too_early']],
  ['a lost follow-up', family('stored', effect('a')), ['effect_missing']],
  ['a follow-up of a dead letter', family('dead', child), ['follow_up_of_nothing']],
  ['a follow-up of a failed attempt', family('stored', effect('a', { run: 'retry' }), child), ['follow_up_of_nothing']],
  ['two handlers of an ordered group', together('strict', 'aa'), ['concurrency']],
  ['too many handlers of a group', together('narrow', 'aaa'), ['concurrency']],
  ['too many handlers of a lane', together('narrow', 'abcd'), ['concurrency']],
  ['too many starts of a group', steadily(1, 6), ['rate']],
  ['too many starts of a lane', steadily(10, 12), ['rate']],
])('%s is found', (_, history, kinds) => {
  expect(kindsIn(history)).toEqual(kinds);
});

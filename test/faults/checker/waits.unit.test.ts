import { expect, test } from 'vitest';
import type { SentMessage } from './stored.ts';
import { type Continuation, judgeWaits, type Waits } from './waits.ts';

const messageOf = (name: string): SentMessage => ({
  ...{ name, kind: 'kind', lane: 'lane', group: name, end: 'redriven', attempt: 1, content: 'text', secret: 'text' },
  ...{ sentAt: 0, isHidden: false, isErased: false, keepsResult: true, keep: 1 },
});
const wait = { awaited: ['child'], timeout: 100, sleeps: false };
const stored = { id: 'c', state: 'stored', error: null, result: { run: 'child', content: 'text' } };
const as = (state: string) => [{ ...stored, state, result: null }];
const logged = (id: string, outcome: string, step: string | null = null) => ({ id, step, outcome, at: 20 });
const effectOf = (name: string) => ({ name, at: 30, run: name });
const continued = { name: 'parent', at: 40, timedOut: false, outcomes: [stored] };

type Changes = Partial<Waits & Continuation & Record<'parent' | 'child', Partial<SentMessage>>>;

/** Both start at 10. The child dies at 20 and takes effect at 30, and the parent continues at 40. */
const faultsOf = ({ parent, child, ...changes }: Changes) =>
  Array.from(
    judgeWaits({
      sent: [
        { ...messageOf('parent'), wait, ...parent },
        { ...messageOf('child'), ...child },
      ],
      runs: ['parent', 'child'].map((id) => ({ ...messageOf(id), id, pid: 1, start: 10, end: 11 })),
      effects: [effectOf('child')],
      attempts: [
        logged('p', 'advanced', 'wait'),
        logged('c', 'dead'),
        logged('c', 'succeeded'),
        logged('p', 'advanced', 'work'),
      ],
      names: new Map(Object.entries({ p: 'parent', c: 'child' })),
      continuations: [{ ...continued, ...changes }],
      ...changes,
    }),
    ({ kind }) => kind,
  );

const passing: Changes = { parent: { wait: { ...wait, onDead: 'pass' } }, outcomes: as('dead') };
const sleeping: Changes = { parent: { wait: { ...wait, awaited: [], sleeps: true } }, timedOut: true, outcomes: [] };
const timedOut: Changes = { timedOut: true, outcomes: as('dead') };
const twice = <T>(one: T) => [one, one];

test.each<[string, Changes]>([
  ['a parent that continues after its child', {}],
  ['a run that a fault has repeated', { continuations: twice(continued) }],
  ['a death that passes', passing],
  ['a discard', { child: { discardedAt: 40 }, outcomes: as('discarded') }],
  ['a deadline', { ...timedOut, at: 110 }],
  ['a wait that an operator has ended', { ...timedOut, parent: { wokenAt: 40 } }],
  ['a sleep', { ...sleeping, at: 110 }],
  ['a canceled parent', { parent: { end: 'canceled' }, continuations: [] }],
])('the checker accepts %s', (_, changes) => {
  expect(faultsOf(changes)).toEqual([]);
});

test.each<[string, string, Changes]>([
  ['continued_early', 'before the effect', { at: 29 }],
  ['continued_early', 'while the child runs', { outcomes: as('running') }],
  ['continued_early', 'after a death that holds', { outcomes: as('dead') }],
  ['continued_early', 'before a death that passes', { ...passing, at: 19 }],
  ['continued_early', 'before the discard', { child: { discardedAt: 41 }, outcomes: as('discarded') }],
  ['continued_early', 'before the deadline', { ...timedOut, at: 109 }],
  ['continued_early', 'during a sleep', { ...sleeping, at: 109 }],
  ['continued_twice', 'in the attempt log', { attempts: twice(logged('p', 'advanced', 'work')) }],
  ['continued_twice', 'in the effects', { effects: ['child', ...twice('parent')].map(effectOf) }],
  ['never_continued', 'after the last end', { continuations: [] }],
  ['child_repeated', 'in the attempt log', { attempts: twice(logged('c', 'succeeded')) }],
  ['wrong_wait_result', 'with a result that has expired', { outcomes: as('stored') }],
  ['wrong_wait_result', 'with other content', { child: { content: 'edited' } }],
  ['wrong_wait_result', 'with another message', { outcomes: [{ ...stored, id: 'p' }] }],
  ['wrong_wait_result', 'with an extra outcome', { outcomes: [stored, { ...stored, id: 'x' }] }],
  ['wrong_wait_result', 'with a timeout after the last end', { timedOut: true, at: 110 }],
  [
    'wrong_wait_result',
    'that changes',
    { ...passing, continuations: [{ ...continued, outcomes: as('dead') }, continued] },
  ],
])('the checker finds %s %s', (kind, _, changes) => {
  expect(faultsOf(changes)).toEqual([kind]);
});

test('the checker accepts a replacement only if it has the same key', () => {
  const faultsWith = (first: Partial<SentMessage>) =>
    faultsOf({
      sent: [
        { ...messageOf('parent'), wait: { ...wait, awaited: ['first'] } },
        { ...messageOf('first'), end: 'replaced', debounceKey: 'a', ...first },
        { ...messageOf('child'), debounceKey: 'a' },
      ],
    });
  expect(faultsWith({})).toEqual([]);
  expect(faultsWith({ debounceKey: 'b' })).toContain('wrong_wait_result');
  expect(faultsWith({ end: 'stored' })).toContain('wrong_wait_result');
});

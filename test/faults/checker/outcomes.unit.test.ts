import { expect, test } from 'vitest';
import { judgeOutcomes, type Shown } from './outcomes.ts';
import type { SentMessage } from './stored.ts';

const named = { name: 'a', lane: 'one', group: '' };
const message: SentMessage = {
  ...{ ...named, kind: 'mail', end: 'stored', attempt: 1, content: 'text', secret: 'text', sentAt: 0 },
  ...{ isHidden: false, isErased: false, keep: Infinity, keepsResult: true },
};
const result = { run: 'second', content: 'text' };

const faultsOf = (shown: Partial<Shown>, planned: Partial<SentMessage> = {}) =>
  Array.from(
    judgeOutcomes({
      sent: [{ ...message, ...planned }],
      shown: [{ name: 'a', state: 'stored', error: null, result, ...shown }],
      effects: new Map([['a', 'second']]),
      runs: ['first', 'second'].map((id) => ({ ...named, id, pid: 1, start: 0, end: 1 })),
    }),
    ({ detail }) => detail,
  ).join();

test('a true outcome passes', () => {
  expect(faultsOf({})).toBe('');
});

test.each<[string, Partial<Shown>, Partial<SentMessage>?]>([
  ['its effect says otherwise', { state: 'running' }],
  ['no attempt has failed', { state: 'retrying' }],
  ['not meant to die', { state: 'dead' }],
  ['nobody has given it up', { state: 'discarded' }],
  ['it has run', { state: 'replaced' }],
  ['must have no result', {}, { keepsResult: false }],
  ['result is missing', { result: null }],
  ['of another run', { result: { ...result, run: 'first' } }],
  ['other content', {}, { content: 'edited' }],
  ['hidden value', {}, { isHidden: true }],
])('the checker finds: %s', (fault, shown, planned) => {
  expect(faultsOf(shown, planned)).toContain(fault);
});

import { expect, test } from 'vitest';
import { deadLettersOf } from '../../../plugins/desk/kind.ts';
import { historyOfLetter, maxDeliveriesOf } from './history.ts';
import { sendOf } from './sends.fixture.ts';
import type { LetterSend } from './sends.ts';

const NOW = Date.parse('2026-01-01T12:00:00.000Z');
const EARLIER = '2026-01-01T11:00:00.000Z';
const LATER = '2026-01-01T13:00:00.000Z';

const waitingWith = (...sends: LetterSend[]) =>
  historyOfLetter({ state: 'waiting', cycle: 1 }, { deaths: [], sends }, NOW);

test('a retry that is not due yet can be canceled or run now', () => {
  expect(waitingWith(sendOf(1, 'retry', 'due', LATER))).toMatchObject({
    actions: ['cancel', 'run'],
    next_attempt_at: LATER,
  });
});

test('a redrive that waits for its queue can only be canceled', () => {
  expect(waitingWith(sendOf(1, 'redrive', 'due', EARLIER)).actions).toEqual(['cancel']);
});

test.each(['sending', 'queued', 'delivered', 'watching'] as const)(
  'a letter in the state %s has no actions and no next attempt',
  (state) => {
    expect(waitingWith(sendOf(1, 'retry', state, EARLIER))).toMatchObject({ actions: [], next_attempt_at: null });
  },
);

test('an earlier return does not hide the retry of its cycle', () => {
  const sends = [sendOf(1, 'return', 'taken_back', EARLIER), sendOf(1, 'retry', 'due', LATER)];
  expect(waitingWith(...sends).actions).toEqual(['cancel', 'run']);
});

test('a dead letter keeps the actions of a dead job', () => {
  const sends = [sendOf(1, 'redrive', 'not_sent', EARLIER)];
  expect(historyOfLetter({ state: 'dead', cycle: 1 }, { deaths: [], sends }, NOW)).not.toHaveProperty('actions');
});

test.each([
  [{}, 1],
  [{ retries: { attempts: 4 } }, 4],
  [{ retries: { delays: ['1s'] } }, 5],
])('the options %j allow %i deliveries', (options, expected) => {
  expect(maxDeliveriesOf(deadLettersOf('billing.dlq', options), 5)).toBe(expected);
});

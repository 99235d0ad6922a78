import { Compile } from 'typebox/compile';
import { describe, expect, test } from 'vitest';
import { TimelineAttempt } from '../messages/timeline.ts';
import { attemptsOf, DeathOrSend, type DeathsAndSends, eventsOf } from './deaths-and-sends.ts';
import { sendOf } from './sends.fixture.ts';
import type { LetterSend } from './sends.ts';

const DIED = '2026-01-01T11:00:00.000Z';
const AT = '2026-01-01T12:00:00.000Z';

const death = (cycle: number, error: string) => ({ cycle, error, died_at: DIED });
const retry = (cycle: number, state: LetterSend['state'], why?: string) => sendOf(cycle, 'retry', state, AT, why);
const redrive = (cycle: number, state: LetterSend['state'], why?: string) => sendOf(cycle, 'redrive', state, AT, why);
const first = death(0, 'closed');

const CASES: [name: string, letter: DeathsAndSends, events: string, attempts: string][] = [
  ['a letter that was never sent', { deaths: [first], sends: [] }, 'died closed', '0.1 dead closed'],
  [
    'a retry that is not due yet',
    { deaths: [first], sends: [retry(1, 'due')] },
    'died #1 closed, due #2',
    '1.1 retrying #1 closed',
  ],
  [
    'a redrive that waits for its queue',
    { deaths: [first], sends: [redrive(1, 'due', 'no consumer')] },
    'died closed, due no consumer',
    '0.1 dead closed',
  ],
  [
    'a send that is not confirmed yet',
    { deaths: [first], sends: [redrive(1, 'sending')] },
    'died closed, sending',
    '0.1 dead closed',
  ],
  [
    'a refused redrive',
    { deaths: [first], sends: [redrive(1, 'not_sent', 'no queue')] },
    'died closed, not_sent no queue',
    '0.1 dead closed',
  ],
  [
    'a retry of unknown fate',
    { deaths: [first], sends: [retry(1, 'unknown', 'down')] },
    'died #1 closed, sent #2, unknown down',
    '1.1 retrying #1 closed, 1.2 advanced #2',
  ],
  [
    'a retry that we are watching',
    { deaths: [first], sends: [retry(1, 'watching')] },
    'died #1 closed, sent #2, watching',
    '1.1 retrying #1 closed, 1.2 advanced #2',
  ],
  [
    'a redrive that was not seen again',
    { deaths: [first], sends: [redrive(1, 'not_seen_again')] },
    'died closed, sent, not_seen_again',
    '0.1 dead closed, 1.1 succeeded',
  ],
  [
    'a redrive after the last retry',
    {
      deaths: [first, death(1, 'busy'), death(2, 'gone'), death(3, 'late')],
      sends: [retry(1, 'died_again'), retry(2, 'died_again'), redrive(3, 'died_again')],
    },
    'died #1 closed, sent #2, died #2 busy, sent #3, died #3 gone, sent, died late',
    '1.1 retrying #1 closed, 1.2 advanced #2, 2.1 retrying #2 busy, 2.2 dead #3 gone, 3.1 dead late',
  ],
  [
    'a letter that has inherited the count of another',
    { deaths: [death(2, 'closed')], sends: [retry(3, 'queued')] },
    'died #3 closed, sent #4, queued',
    '3.1 retrying #3 closed, 3.2 advanced #4',
  ],
  [
    'a death whose row is missing',
    { deaths: [first], sends: [redrive(1, 'died_again')] },
    'died closed, sent, died',
    '0.1 dead closed, 1.1 advanced',
  ],
  [
    'a dead letter that was given back',
    { deaths: [first], sends: [sendOf(0, 'return', 'given_back', AT)] },
    'died closed, given_back',
    '0.1 dead closed',
  ],
  [
    'a letter that was given back before its retry',
    { deaths: [first, death(1, 'busy')], sends: [sendOf(1, 'return', 'taken_back', AT), retry(1, 'died_again')] },
    'died #1 closed, given_back, taken_back, sent #2, died #2 busy',
    '1.1 retrying #1 closed, 1.2 dead #2 busy',
  ],
];

const summaryOf = (entries: (string | number | null | undefined)[][]) =>
  entries.map((parts) => parts.filter(Boolean).join(' ')).join(', ');

describe.each(CASES)('%s', (_, letter, expectedEvents, expectedAttempts) => {
  test('has its events in order', () => {
    const events = eventsOf(letter);
    expect(summaryOf(events.map(({ event, delivery, detail }) => [event, delivery && `#${delivery}`, detail]))).toBe(
      expectedEvents,
    );
    expect(events.flatMap((event) => [...Compile(DeathOrSend).Errors(event)])).toEqual([]);
  });

  test('has its attempts at the positions of its row', () => {
    const attempts = attemptsOf(letter);
    const parts = attempts.map(({ cycle, attempt, outcome, delivery, error }) => [
      `${cycle}.${attempt}`,
      outcome,
      delivery && `#${delivery}`,
      error?.message,
    ]);
    expect(summaryOf(parts)).toBe(expectedAttempts);
    expect(attempts.flatMap((attempt) => [...Compile(TimelineAttempt).Errors(attempt)])).toEqual([]);
  });
});

test('a death has the time at which the letter died, and not that at which its send ended', () => {
  const letter = { deaths: [first, death(1, 'busy')], sends: [retry(1, 'died_again')] };
  expect(eventsOf(letter).map(({ at }) => at)).toEqual([DIED, AT, DIED]);
  expect(attemptsOf(letter).map(({ at }) => at)).toEqual([DIED, DIED]);
});

test('only the send that may have been repeated is marked', () => {
  const repeated = { ...retry(1, 'died_again'), repeated: true } as const;
  const letter = { deaths: [first, death(1, 'busy')], sends: [repeated, retry(2, 'not_seen_again')] };
  expect(eventsOf(letter).filter((one) => one.repeated)).toMatchObject([{ event: 'sent', delivery: 2 }]);
  expect(attemptsOf(letter).filter((one) => one.repeated)).toMatchObject([{ cycle: 1, attempt: 2 }]);
});

import { expect, test } from 'vitest';
import type { TimelineAttempt } from '../messages/timeline.ts';
import type { LetterSend } from '../messages/sends.ts';
import { deathsAndSendsOf } from './deaths-and-sends.ts';

const AT = '2026-01-01T12:00:00.000Z';
const LATER = '2026-01-01T13:00:00.000Z';

const attempt = (cycle: number, outcome: TimelineAttempt['outcome'], message?: string) =>
  ({ cycle, outcome, at: AT, error: message ? { kind: 'transient', message } : null }) as TimelineAttempt;
const send = (cycle: number, state: LetterSend['state'], more: Partial<LetterSend> = {}) =>
  ({ cycle, state, origin: 'redrive', started_at: AT, sent_at: AT, ended_at: AT, why: null, ...more }) as LetterSend;

const redriven = { history: [{ before: { cycle: 0, error_message: 'closed' } }] };
const death = attempt(1, 'retrying', 'closed');
const step = attempt(1, 'advanced');

test.each<[string, Partial<Parameters<typeof deathsAndSendsOf>[0]>, string]>([
  [
    'a refused redrive',
    { ...redriven, sends: [send(1, 'not_sent', { why: 'no queue' })] },
    'died closed, not_sent no queue',
  ],
  [
    'a retry of unknown fate',
    { timeline: [death, step], sends: [send(1, 'unknown', { why: 'down' })] },
    'died closed, sent, unknown down',
  ],
  [
    'a watch that has outlasted its fallback',
    { state: 'waiting', timeline: [death, step, step], sends: [send(1, 'watching')] },
    'died closed, sent, watching',
  ],
  [
    'a watch that has ended without an attempt',
    { state: 'stored', timeline: [death, step], sends: [send(1, 'not_seen_again')] },
    'died closed, sent, not_seen_again',
  ],
  [
    'a send that has no record',
    { state: 'stored', timeline: [death, step, attempt(1, 'succeeded')] },
    'died closed, sent, not_seen_again',
  ],
  [
    'a refusal in the attempt log',
    { ...redriven, timeline: [attempt(1, 'dead', 'it was not sent back: no queue')] },
    'died closed, not_sent no queue',
  ],
  [
    'a retry that has led to another',
    { cycle: 2, timeline: [death, step, attempt(2, 'retrying', 'busy')], sends: [send(1, 'died_again')] },
    'died closed, sent, died busy',
  ],
  ['a death that the log no longer has', { ...redriven, sends: [send(1, 'died_again')] }, 'died closed, sent, died'],
  [
    'a letter that was given back before its retry',
    {
      timeline: [death, step, attempt(1, 'dead', 'busy')],
      sends: [send(1, 'taken_back', { origin: 'return' }), send(1, 'died_again', { started_at: LATER })],
    },
    'died closed, given_back, taken_back, sent, died busy',
  ],
])('lists the events of %s', (_, changes, expected) => {
  const letter = { state: 'dead', cycle: 1, first_seen_at: AT, died_at: AT, error_message: 'closed' };
  const events = deathsAndSendsOf({ ...letter, history: [], timeline: [], ...changes });
  expect(events.map(({ event, detail }) => (detail ? `${event} ${detail}` : event)).join(', ')).toBe(expected);
});

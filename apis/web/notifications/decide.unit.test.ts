import { expect, test } from 'vitest';
import { decide, type Notification, timingOf, type Tracked } from './decide.ts';
import type { Absence } from '../status/rule.ts';
import type { StoredProblem } from './select.ts';

const letters = (cause: string, count: number): StoredProblem => ({
  type: 'dead_letters',
  key: `dead_letters:${cause}`,
  kinds: ['mail'],
  cause_key: cause,
  causes: 1,
  reason: 'attempts_exhausted',
  count,
  by_kind: [{ kind: 'mail', count }],
});
const held: StoredProblem = { type: 'lane_held', key: 'lane_held:mail', kinds: ['mail'], lane: 'mail' };
const times = <T>(length: number, make: (n: number) => T) => Array.from({ length }, (_, n) => make(n));

/** Checks every 5 s, with a period of 15 minutes. `at` returns what exists at a second, or the state of what does not. */
function simulate(seconds: number, at: (second: number) => StoredProblem[] | Absence) {
  let tracked = new Map<string, Tracked>();
  const sent: (Notification & { second: number })[] = [];
  for (let second = 0; second <= seconds; second += 5) {
    const seen = at(second);
    const found = Array.isArray(seen) ? seen.map((problem) => ({ problem })) : [];
    const absenceOf = () => (Array.isArray(seen) ? 'over' : seen);
    const result = decide(tracked, { now: second * 1_000, isFirst: second === 0, found, absenceOf }, timingOf(900_000));
    tracked = result.after;
    sent.push(...result.notifications.map((notification) => ({ ...notification, second })));
  }
  return { sent, tracked, log: sent.map(({ second, status, letters: count }) => [second, status, count]) };
}

test('a burst of deaths is one digest, and its end is reported once', () => {
  const { log, tracked } = simulate(3_600, (s) =>
    s < 10 || s >= 2_000 ? [] : [letters('a', Math.min(5_000, s * 200))],
  );
  expect(log).toEqual([
    [40, 'open', 5_000],
    [2_030, 'over', 0],
  ]);
  expect(tracked.size).toBe(0);
});

test('deaths that go on are reported within a minute, and then once per period', () => {
  expect(simulate(1_900, (s) => (s < 5 ? [] : [letters('a', s)])).log).toEqual([
    [45, 'open', 45],
    [945, 'open', 900],
    [1_845, 'open', 900],
  ]);
});

test('letters that die again soon after a redrive are new, and their cause was never over', () => {
  expect(simulate(1_000, (s) => (s >= 100 && s < 120 ? [] : [letters('a', 7)])).log).toEqual([
    [15, 'open', 7],
    [915, 'open', 7],
  ]);
});

test('a few causes get a digest each, unless they are older than the channel', () => {
  const three = times(3, (n) => letters(String(n), n + 1));
  expect(simulate(60, (s) => (s < 5 ? [] : three)).sent.map((one) => one.letters)).toEqual([1, 2, 3]);
  expect(simulate(60, () => three).sent).toMatchObject([{ letters: 6, more: 0, troubles: { length: 3 } }]);
});

test('a thousand causes share one notification that lists the largest, and so does their end', () => {
  const { sent } = simulate(200, (s) =>
    s > 100 ? [] : times(Math.min(1_000, s * 50), (n) => letters(String(n), n + 1)),
  );
  expect(sent).toMatchObject([
    { status: 'open', more: 995, troubles: [{ new: 1_000 }, {}, {}, {}, { new: 996 }] },
    { status: 'over', more: 995 },
  ]);
});

test('a steady stream of new causes does not flood the channel, and each is still reported within a minute', () => {
  const { sent } = simulate(660, (s) => times(Math.min(s, 600) / 5, (n) => letters(String(n), 1)));
  expect(sent.reduce((sum, one) => sum + one.letters, 0)).toBe(120);
  expect(sent.length).toBeLessThan(30);
  expect(Math.max(...sent.map(({ second }, n) => second - (sent[n - 1]?.second ?? 0)))).toBeLessThan(60);
});

test('a brief hold is not reported, and one that comes and goes is reported once', () => {
  expect(simulate(300, (s) => (s % 40 < 20 ? [held] : [])).log).toEqual([]);
  expect(simulate(300, (s) => (s % 60 < 40 ? [held] : [])).log).toEqual([[30, 'open', 0]]);
  expect(simulate(800, (s) => (s % 200 < 100 ? [held] : [])).sent.map(({ status }) => status)).toEqual([
    'open',
    'over',
  ]);
});

test('a problem is not over while its state is unknown, or because it has left the config', () => {
  expect(simulate(600, (s) => (s < 60 ? [held] : s < 500 ? 'unknown' : 'over')).log).toEqual([
    [30, 'open', 0],
    [530, 'over', 0],
  ]);
  const { log, tracked } = simulate(600, (s) => (s < 60 ? [held] : 'unwatched'));
  expect([log.length, tracked.size]).toEqual([1, 0]);
});

test('a problem that can rarely be checked is over after one check without it', () => {
  expect(simulate(600, (s) => (s < 60 ? [held] : s === 500 ? 'over' : 'unchecked')).log).toEqual([
    [30, 'open', 0],
    [530, 'over', 0],
  ]);
});

test('a reported cause speaks up at once when it gets far more letters', () => {
  const { log, sent } = simulate(600, (s) => (s < 5 ? [] : [letters('a', s < 300 ? 5 : 505)]));
  expect(log).toEqual([
    [20, 'open', 5],
    [300, 'open', 500],
  ]);
  expect(sent[1]?.troubles).toMatchObject([{ escalation: { last_minute: 500, usual_per_minute: 1 } }]);
});

test('an old backlog does not hide a surge, and a few more letters are not one', () => {
  expect(simulate(200, (s) => [letters('a', s < 60 ? 1_000 : 1_500)]).log).toEqual([
    [15, 'open', 1_000],
    [60, 'open', 500],
  ]);
  expect(simulate(200, (s) => [letters('a', s < 60 ? 1 : 21)]).log).toEqual([[15, 'open', 1]]);
});

test('each further early digest needs another tenfold', () => {
  const countAt = (s: number) => (s < 100 ? 1 : s < 200 ? 31 : s < 300 ? 231 : s < 400 ? 5_231 : 25_231);
  expect(simulate(800, (s) => [letters('a', countAt(s))]).log).toEqual([
    [15, 'open', 1],
    [100, 'open', 30],
    [300, 'open', 5_200],
  ]);
});

test('a regression is reported at once, and only once', () => {
  const regressions = [{ queue: 'mail', redriven_at: '2026-01-31T12:00:00.000Z' }];
  let tracked = new Map<string, Tracked>();
  const sent = [1, 2].flatMap((count) => {
    const found = [{ problem: letters('a', count), regressions }];
    const result = decide(tracked, { now: count, isFirst: false, found, absenceOf: () => 'over' }, timingOf(900_000));
    tracked = result.after;
    return result.notifications;
  });
  expect(sent).toMatchObject([{ troubles: [{ new: 1, regressions }] }]);
});

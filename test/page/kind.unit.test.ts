import { expect, test } from 'vitest';
import { trendOf } from '../../apis/pages/browser/kind/history.js';
import { kindLink } from '../../apis/pages/browser/view/hash-link.js';

const day = ([p50, p95]: number[]) => ({
  ...{ succeeded: 1, failed: 0, dead: 0, wait_p50_ms: 0, wait_p95_ms: 0 },
  ...{ duration_p50_ms: p50 ?? null, duration_p95_ms: p95 ?? null },
});

test.each([
  [[200, 300], [100, 300], 'slower'],
  [[100, 900], [100, 300], 'tail'],
  [[50, 300], [100, 300], 'faster'],
  [[110, 320], [100, 300], 'same'],
  [[1, 2], [0, 1], 'same'],
  [[100, 300], [], 'new'],
  [[], [100, 300], 'idle'],
])('percentiles of %j after %j count as %s', (last, previous, trend) => {
  expect(trendOf(day(last), day(previous))).toBe(trend);
});

test.each(['..', 'a/b?c#d&state=dead', 'ação 100%+'])('a link to kind %s keeps its name and the base path', (name) => {
  const url = new URL(kindLink({ name }), 'http://127.0.0.1/ops/desk');
  expect([url.pathname, ...url.searchParams]).toEqual(['/ops/kind', ['name', name]]);
});

import { expect, test } from 'vitest';
import type { Access } from '../teams/access.ts';
import { boundsOf, coversQueue, identityOf, isOwnCause } from './cause.ts';

const memberOf = (...patterns: string[]): Access => ({
  scope: [],
  has: () => false,
  member: { teams: ['a'], patterns },
});

test.each([
  ['billing.*', 'billing.eu*', true],
  ['billing.*', 'billing.*@staging', true],
  ['*@staging', 'mail*@staging', true],
  ['billing.*', 'bill*', false],
  ['*@staging', 'mail*', false],
  ['*ing', '*@staging', false],
])("for a team with %s, a global cause on %s is the team's own: %s", (ofTeam, pattern, isOwn) => {
  expect(isOwnCause({ queues: [], patterns: [pattern], within: null }, memberOf(ofTeam))).toBe(isOwn);
});

test("a member's wide pattern only covers the queues of their team, and belongs to that team", () => {
  const cause = { queues: [], patterns: ['*'], within: boundsOf(['*'], memberOf('billing.*')) };
  const covers = (name: string) => coversQueue(cause, name, { name, virtualHost: '/' });
  expect(['billing.new', 'mail'].map(covers)).toEqual([true, false]);
  expect(['billing.*', 'mail*'].map((pattern) => isOwnCause(cause, memberOf(pattern)))).toEqual([true, false]);
});

test('the order of its conditions does not make a selection another one', () => {
  const identity = (...conditions: string[]) =>
    identityOf({ queues: ['mail'], patterns: [], within: null, conditions, causeKey: null });
  expect(identity('key=a', 'type=b')).toBe(identity('type=b', 'key=a'));
  expect(identity('key=a', 'type=b')).not.toBe(identity('key=a'));
});

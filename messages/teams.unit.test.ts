import { expect, test } from 'vitest';
import { deadLettersOf, defineConfig, defineKind, slack, Type } from '../index.ts';

const URL = 'https://hooks.example/a';
const kinds = [deadLettersOf('dead-letters', { patterns: ['*'] })];
const billing = { queues: ['billing.*', '*@billing'] };

test.each([
  [{ teams: [billing] }, 'teams must map names to teams'],
  [{ teams: { 'two words': billing } }, '"two words" is not a valid name for a team'],
  [{ teams: { billing: { queues: [] } } }, 'teams.billing.queues must be a list with at least one pattern'],
  [{ teams: { billing: { queues: ['@billing'] } } }, "write '*@billing'"],
  [{ teams: { billing: { ...billing, operator: ['devs'] } } }, 'operators'],
  [{ teams: { billing: { ...billing, viewers: 'support' } } }, 'teams.billing.viewers must be a list of groups'],
  [{ teams: { billing: { ...billing, viewers: ['a,b'] } } }, 'teams.billing.viewers must be a list of groups'],
  [{ teams: { billing }, notify: [slack(URL, { team: 'mail' })] }, 'this config has no team "mail"'],
  [{ teams: { billing }, notify: [slack(URL, { team: 'billing', queues: ['a'] })] }, 'both team and queues'],
  [{ teams: { billing }, kinds: [defineKind({ name: 'a', data: Type.Object({}), handle() {} })] }, 'deadLettersOf'],
])('%j is refused', (definition, advice) => {
  expect(() => defineConfig({ kinds, ...(definition as object) })).toThrow(advice);
});

test("a team's channel has its queues, and a name that does not depend on the other channels", () => {
  const { notify } = defineConfig({
    kinds,
    teams: { billing },
    notify: [slack(URL, { team: 'billing' }), slack(URL), slack(URL, { team: 'billing' })],
  });
  expect(notify.map(({ name, queues }) => [name, queues])).toEqual([
    ['slack-billing', billing.queues],
    ['slack', undefined],
    ['slack-billing-2', billing.queues],
  ]);
});

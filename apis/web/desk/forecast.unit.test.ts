import { expect, test } from 'vitest';
import { letterWith } from '../../../desk/store/letters.fixture.ts';
import { deadLettersOf } from '../../../index.ts';
import { FULL_ACCESS } from '../../../desk/teams/access.ts';
import { forecastOf } from './forecast.ts';

test('a forecast leaves out a candidate whose name contains a hidden value', () => {
  const kind = deadLettersOf('billing.dlq', { hide: ['tenant'] });
  const outlook = { refusal: 'its queue is unclear', candidates: ['billing', 'jobs.acme-corp'] };
  const letter = letterWith({ body: '{"tenant":"acme-corp"}' });
  expect(forecastOf(kind, letter, outlook, FULL_ACCESS)).toMatchObject({ candidates: ['billing'] });
});

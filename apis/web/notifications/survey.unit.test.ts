import { expect, test } from 'vitest';
import { lanesOf } from '../../../messages/lanes.ts';
import { copyOf } from '../../../messages/source-table.ts';
import { defineConfig } from '../../../released/config.ts';
import { emptyResult } from '../../verify/result.ts';
import { type Readings, surveyOf } from './survey.ts';

const { kinds, sources } = defineConfig({ sources: { billing: { tables: { invoices: { kind: copyOf({}) } } } } });
const lanes = lanesOf(kinds);
const survey = (readings: Readings) => surveyOf(readings, { lanes, sources });

const lane = { name: lanes.of('invoices'), service: null, pausedAt: null };
const verified = (result: object) => [
  { source: 'billing', table: 'public.invoices', kind: 'invoices', result: { ...emptyResult(), ...result } },
];
const fine: Readings = {
  laneStates: { states: [lane], served: new Set([lane.name]) },
  lines: new Map(),
  answers: new Map([['billing', {}]]),
  verifications: verified({ missing: 1, dead: 1 }),
};
const { found } = survey({
  laneStates: { states: [{ ...lane, service: 'the bank' }], served: new Set() },
  lines: new Map([[lane.name, { blockedGroups: 2, blocked: 9 }]]),
  answers: new Map([['billing', { stopped: [{ table: 'public.invoices', problem: 'locked', reason: 'Wait' }] }]]),
  verifications: verified({ missing: 3 }),
});
const absences = (readings: Readings) =>
  found.map(({ trouble }) => trouble.type !== 'dead_letters' && survey(readings).absenceOf(trouble));

test('held lanes, blocked groups, stopped tables and differences are found with their kinds, and are over when they are gone', () => {
  expect(found).toMatchObject([
    { trouble: { type: 'lane_held', kinds: ['invoices'] }, detail: 'the bank' },
    { trouble: { type: 'groups_blocked', kinds: ['invoices'], groups: 2, messages: 9 } },
    { trouble: { type: 'table_stopped', kinds: ['invoices'] }, detail: 'Wait' },
    { trouble: { type: 'differences', kinds: ['invoices'], missing: 3 } },
  ]);
  expect(survey(fine).found).toEqual([]);
  expect(absences(fine)).toEqual(['over', 'over', 'over', 'over']);
});

test('nothing is over without a reading, a consumer, an answer of the source or a complete comparison', () => {
  const unknown = ['unknown', 'unknown', 'unknown', 'unknown'];
  const unread = { laneStates: undefined, lines: undefined, answers: undefined, verifications: undefined };
  expect(absences(unread)).toEqual(unknown);
  const doubtful: Readings = {
    ...unread,
    laneStates: { states: [lane], served: new Set() },
    answers: new Map([['billing', undefined]]),
    verifications: verified({ problem: 'the source does not respond' }),
  };
  expect(absences(doubtful)).toEqual(unknown);
  expect(survey(doubtful).found).toMatchObject([{ trouble: { type: 'source_unavailable', source: 'billing' } }]);
});

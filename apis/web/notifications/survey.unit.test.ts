import { expect, test } from 'vitest';
import { lanesOf } from '../../../messages/lanes.ts';
import { copyOf } from '../../../messages/source-table.ts';
import { defineConfig } from '../../../plugins/preset/config.ts';
import { emptyResult } from '../../../tables/verify/result.ts';
import { decide, timingOf, type Tracked } from './decide.ts';
import { reportOf } from './report.ts';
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

test('new columns are notified once, even if their source omits them for a while, and a decision ends the wait', () => {
  const column = { table: 'public.invoices', column: 'note', since: new Date().toISOString(), waits: null };
  const added = (waits: string | null) => ({ added: [column, { ...column, column: 'token', waits }] });
  let [tracked, now] = [new Map<string, Tracked>(), 0];
  const titles = [added('Decide'), added(null), {}, added(null)]
    .flatMap((one) => [one, one])
    .flatMap((answer) => {
      const seen = survey({ ...fine, answers: new Map([['billing', answer]]) });
      const { after, notifications } = decide(
        tracked,
        {
          now: (now += 60_000),
          isFirst: false,
          found: seen.found,
          absenceOf: (trouble) => (trouble.type === 'dead_letters' ? 'over' : seen.absenceOf(trouble)),
        },
        timingOf(10_000),
      );
      tracked = after;
      return notifications.map(
        (one) => reportOf(one, new Map(), { deskUrl: undefined, isConfigured: () => true }).title,
      );
    });
  expect(titles).toEqual([
    'Table public.invoices of source billing has 2 new columns: note, token',
    'Column token of table public.invoices of source billing waits for a decision',
    'Over: column token of table public.invoices of source billing no longer waits',
  ]);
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

import { expect, test } from 'vitest';
import { kindsOf } from '../../../messages/message-kind.ts';
import { emptyResult } from '../../../tables/verify/result.ts';
import type { SourceAnswer } from '../balance/source-apis.ts';
import type { LaneOverview } from './schema.ts';
import { factsOfTables, type TableReads } from './tables.ts';
import { type Facts, judge } from './verdict.ts';

const NOW = new Date('2026-01-01T12:00:00Z');
const EARLIER = '2026-01-01T11:50:00.000Z';

const kind = (of: Partial<Facts['kinds'][number]> = {}, lane: Partial<LaneOverview> = {}): Facts['kinds'][number] => ({
  ...{
    kind: 'people',
    configured: true,
    rate: 0,
    last_minute: null,
    last_active_at: null,
    top_cause: null,
    heldGroups: 0,
  },
  ...{ backlog: 0, oldest_waiting_at: null, retries: 0, scheduled: 0, blocked: 0, stored: 0, dead: 0, discarded: 0 },
  lane: {
    ...{ name: 'primary', shared: false, queued: 0, consumers: 1, oldest_waiting_at: null },
    ...{ paused_at: null, paused_by: null, waits_for: null, waits_since: null, ...lane },
  },
  ...of,
});
const overviewOf = (facts: Partial<Facts>) =>
  judge(
    { isBrokerUp: true, unavailableSources: [], unavailableQueues: [], kinds: [kind()], tables: [], ...facts },
    NOW,
  );

test.each([
  ['ok', [], kind({ scheduled: 9, retries: 9, discarded: 9, backlog: 9, oldest_waiting_at: NOW.toISOString() })],
  ['ok', [], kind({ last_minute: { succeeded: 1, retrying: 99, dead: 0 } })],
  ['warning', ['failing'], kind({ last_minute: { succeeded: 0, retrying: 99, dead: 0 } })],
  ['warning', ['late'], kind({ backlog: 1, oldest_waiting_at: EARLIER })],
  ['warning', ['not_configured'], kind({ configured: false, lane: null, retries: 1 })],
  ['warning', ['groups_held'], kind({ heldGroups: 2 })],
  ['problem', ['dead_letters', 'blocked', 'lane_paused'], kind({ dead: 1, blocked: 3 }, { paused_at: EARLIER })],
  ['problem', ['lane_held'], kind({}, { waits_for: 'the bank', waits_since: EARLIER })],
  ['problem', ['no_consumer'], kind({}, { consumers: 0 })],
])('a kind is %s with the problems %j', (verdict, codes, facts) => {
  const overview = overviewOf({ kinds: [facts] });
  expect(overview).toMatchObject({ verdict, kinds: [{ verdict, problems: codes.map((code) => ({ code })) }] });
});

test('the triggers of an earlier release are a warning that includes the remedy', () => {
  expect(overviewOf({ outdatedSources: [{ name: 'crm', detail: 'Run attach' }] })).toMatchObject({
    verdict: 'warning',
    problems: [{ code: 'source_outdated', text: 'Source crm needs an update. Run attach' }],
  });
});

test('nothing is ok while the broker does not respond', () => {
  expect(overviewOf({ isBrokerUp: false })).toMatchObject({
    verdict: 'problem',
    problems: [{ code: 'broker_unavailable' }],
    kinds: [{ verdict: 'unknown' }],
  });
});

const counts = { table: 'people', kind: 'people', rows: 100, unpublished: 0, changed: 0, last_walk: 1, walk: null };
const answering = (of: Partial<SourceAnswer>) =>
  new Map([['crm', { system: 'crm', state: 'idle', rows: 100, unpublished: 0, tables: [counts], ...of }]]);
function withTables(reads: Partial<TableReads>) {
  const known = [{ source: 'crm', table: 'people', kind: 'people' }];
  const all = { answers: answering({}), known, states: [], verifications: [], drift: [], ...reads };
  return overviewOf({ tables: factsOfTables(all, kindsOf()) });
}

test('a table shows the progress of its first copy, and then its lag', () => {
  const walk = { rows: 40, rate: 10, seconds_left: 6 };
  const copying = { ...counts, unpublished: 60, last_walk: null, walk };
  expect(withTables({ answers: answering({ tables: [copying] }) })).toMatchObject({
    verdict: 'ok',
    kinds: [{ tables: [{ source: 'crm', table: 'people' }] }],
    tables: [
      { state: 'copying', copy: { first: true, ...walk }, unpublished: 60, lag_seconds: null, differences: null },
    ],
  });
  expect(withTables({ answers: answering({ tables: [{ ...counts, changed: 2, lag_seconds: 301 }] }) })).toMatchObject({
    verdict: 'warning',
    tables: [{ state: 'following', unpublished: 2, problems: [{ code: 'lagging', count: 301 }] }],
  });
});

test('a new column is listed, and is only a warning while it waits for a decision', () => {
  const withColumn = (waits: string | null) =>
    withTables({ answers: answering({ added: [{ table: 'people', column: 'token', since: null, waits }] }) });
  expect(withColumn(null)).toMatchObject({ verdict: 'ok', tables: [{ added: [{ column: 'token' }] }] });
  expect(withColumn('Decide')).toMatchObject({
    verdict: 'warning',
    tables: [{ problems: [{ code: 'column_waiting' }] }],
  });
});

test('a stopped table and the differences of a table are problems of its kind, too', () => {
  const stopped = [{ table: 'people', problem: 'permission', reason: 'Grant it' }];
  const result = { ...emptyResult(), missing: 3, dead: 1 };
  const verifications = [{ source: 'crm', table: 'people', kind: 'people', endedAt: NOW, age: 0, seconds: 1, result }];
  const problems = [
    { code: 'table_stopped', detail: 'Grant it' },
    { code: 'differences', count: 2 },
  ];
  expect(withTables({ answers: answering({ tables: [], stopped }), verifications })).toMatchObject({
    kinds: [{ problems }],
    tables: [{ kind: 'people', state: 'stopped', rows: null, problems }],
  });
});

test('the tables of a source that does not say anything are still named', () => {
  const unknown = { table: 'people', state: 'unknown', rows: null, unpublished: null, lag_seconds: null };
  expect(withTables({ answers: new Map([['crm', undefined]]) })).toMatchObject({
    verdict: 'problem',
    tables: [{ ...unknown, problems: [{ code: 'source_unavailable' }] }],
  });
  expect(withTables({ answers: new Map() })).toMatchObject({
    verdict: 'ok',
    tables: [{ ...unknown, verdict: 'unknown', problems: [{ code: 'not_watched' }] }],
  });
});

import { expect, test } from 'vitest';
import { balanceWith, type Changes, COUNTS, EARLIER, factsWith, NOW, verified } from './facts.fixture.ts';
import { overviewOf } from './overview.ts';

const overviewWith = (changes: Changes) => overviewOf(factsWith(changes));

test.each<[string, string[], Changes]>([
  ['ok', [], { kind: { scheduled: 9, retries: 9, discarded: 9, backlog: 9, oldest_waiting_at: NOW.toISOString() } }],
  ['ok', [], { kind: { last_minute: { succeeded: 1, retrying: 99, dead: 0 } } }],
  ['warning', ['late'], { kind: { backlog: 1, oldest_waiting_at: EARLIER } }],
  [
    'problem',
    ['dead_letters', 'blocked', 'lane_paused'],
    { kind: { dead: 1, blocked: 3 }, lane: { paused_at: EARLIER } },
  ],
])('a kind is %s with the problems %j', (verdict, codes, changes) => {
  expect(overviewWith(changes)).toMatchObject({
    verdict,
    problems: [],
    kinds: [{ verdict, problems: codes.map((code) => ({ code })) }],
  });
});

test('outdated functions in a source are a warning that includes the remedy', () => {
  expect(overviewWith({ answer: { outdated: 'Run attach' } }).problems).toMatchObject([
    { code: 'source_outdated', text: 'Source crm needs an update. Run attach' },
  ]);
});

test('nothing is ok while the broker does not respond', () => {
  expect(overviewWith({ lane: { consumers: null } })).toMatchObject({
    verdict: 'problem',
    problems: [{ code: 'broker_unavailable' }],
    kinds: [{ verdict: 'unknown' }],
  });
});

test('an outage is one problem, however many queues and processes notice it', () => {
  const down = { state: 'unreachable', backlog: null, broker_is_down: true } as const;
  const queues = ['billing.dlq', 'mail.dlq'].map((name) => ({ name, ...down }));
  const waiting = [{ kind: 'people', queue: 'billing', waitsFor: 'ECONNREFUSED', since: NOW }];
  const changes = { balance: balanceWith({ queues }), retries: { queues: [], delayed: [], waiting } };
  expect(overviewWith(changes).problems).toMatchObject([{ code: 'broker_unavailable' }]);
});

test('an unreachable queue on another broker does not count as an outage', () => {
  const queues = [{ name: 'billing.dlq', state: 'unreachable', backlog: null } as const];
  expect(overviewWith({ balance: balanceWith({ queues }) }).problems).toMatchObject([{ code: 'queue_unavailable' }]);
});

test('the system lists a problem that belongs to no row', () => {
  expect(overviewWith({ kinds: [], lane: { consumers: 0 } }).problems).toMatchObject([{ code: 'no_consumer' }]);
});

test('a table shows the progress of its first copy, and then its lag', () => {
  const walk = { rows: 40, rate: 10, seconds_left: 6 };
  const copying = { ...COUNTS, unpublished: 60, last_walk: null, walk };
  expect(overviewWith({ answer: { tables: [copying] }, verifications: [] })).toMatchObject({
    verdict: 'ok',
    kinds: [{ tables: [{ source: 'crm', table: 'people' }] }],
    tables: [
      { state: 'copying', copy: { first: true, ...walk }, unpublished: 60, lag_seconds: null, differences: null },
    ],
  });
  expect(overviewWith({ answer: { tables: [{ ...COUNTS, changed: 2, lag_seconds: 301 }] } }).tables).toMatchObject([
    { state: 'following', unpublished: 2, problems: [{ code: 'lagging', count: 301 }] },
  ]);
});

test('a stopped table and the differences of a table are problems of its kind, too', () => {
  const stopped = [{ table: 'people', problem: 'permission', reason: 'Grant it' }];
  const problems = [
    { code: 'table_stopped', detail: 'Grant it' },
    { code: 'differences', count: 2 },
  ];
  expect(
    overviewWith({ answer: { tables: [], stopped }, verifications: verified({ missing: 3, dead: 1 }) }),
  ).toMatchObject({ kinds: [{ problems }], tables: [{ kind: 'people', state: 'stopped', rows: null, problems }] });
});

test('the tables of a source that does not say anything are still named', () => {
  const unknown = { table: 'people', state: 'unknown', rows: null, unpublished: null, lag_seconds: null };
  expect(overviewWith({ answers: new Map([['crm', undefined]]) })).toMatchObject({
    verdict: 'problem',
    tables: [{ ...unknown, problems: [{ code: 'source_unavailable' }] }],
  });
  expect(overviewWith({ answers: new Map() })).toMatchObject({
    verdict: 'ok',
    tables: [{ ...unknown, verdict: 'unknown', problems: [{ code: 'not_watched' }] }],
  });
});

import { expect, test } from 'vitest';
import type { Total } from '../../../db/destination/totals.ts';
import { balanceOf, createStillness, type BalanceReads } from './balance.ts';
import { balanceTable, verdictOf } from '../../../cli/api-client/balance.ts';
import { EXIT } from '../../../cli/api-client/client.ts';
import type { ReceivedSource } from './received.ts';
import { emptyResult, type TableResult } from '../../../tables/verify/result.ts';
import { listSourceApis } from '../configuration.ts';

const NOW = new Date('2026-01-01T00:00:00Z');
const total = (source: string, state: Total['state'], messages: number): Total => ({
  ...{ source, state, messages, attempt: null, reason: null, amount: '0' },
});
const TOTALS = [
  total('system_1', 'stored', 3),
  total('system_1', 'stored', 2),
  total('system_1', 'dead', 2),
  total('system_1', 'discarded', 1),
  total('unknown', 'dead', 4),
];

/** 10 rows: 2 unpublished, 5 stored, 2 dead, 1 discarded. Nothing is in flight. */
const quietBooks = (more: Partial<BalanceReads> = {}): BalanceReads => ({
  totals: TOTALS,
  queues: { ready: 0, deadLetters: 7, inHand: 0 },
  sources: new Map([['system_1', { rows: 10, unpublished: 2, running: false }]]),
  ...more,
});
const rows = (count: number, running = false) => new Map([['system_1', { rows: count, unpublished: 2, running }]]);
const still = () => true;
const moving = () => false;

test('matching books are balanced at once, and dead letters without a source are counted separately', () => {
  const balance = balanceOf(quietBooks(), moving, NOW);
  expect(balance).toMatchObject({ ...{ quiet: true, balanced: true, unknown: { dead: 4 } } });
  expect(balance.sources).toEqual([
    {
      source: 'system_1',
      verdict: 'balanced',
      has_api: true,
      reachable: true,
      running: false,
      rows: 10,
      unpublished: 2,
      stored: 5,
      dead: 2,
      discarded: 1,
      in_flight: 0,
      difference: 0,
    },
  ]);
  expect(balance.queues).toEqual({ primary_queue: 0, in_hand: 0, dlq_queue: 7, retries: 0 });
});

test('rows outside a filter are accounted for and shown, unlike deleted ones', () => {
  const totals = [
    ...TOTALS,
    { ...total('system_1', 'deleted', 3), reason: 'filtered' },
    total('system_1', 'deleted', 9),
  ];
  const balance = balanceOf(quietBooks({ totals, sources: rows(13) }), moving, NOW);
  expect(balance).toMatchObject({ balanced: true, sources: [{ rows: 13, stored: 5, filtered: 3, difference: 0 }] });
  expect(balanceTable(balance)).toMatch(/discarded +filtered +difference\nsystem_1 +13 +2 +0 +5 +2 +1 +3 +0\n/);
});

test.each([false, true])('a stopped table keeps the books from balancing (running: %s)', (running) => {
  const stopped = [{ table: 'public.users', problem: 'column', reason: 'It has no column fax' }];
  const sources = new Map([['system_1', { rows: 10, unpublished: 2, running, stopped }]]);
  expect(balanceOf(quietBooks({ sources }), moving, NOW)).toMatchObject({
    balanced: false,
    sources: [{ stopped, in_flight: null, difference: null }],
  });
});

test.each([
  ['an extra row', 11, 1],
  ['a missing row', 9, -1],
])('%s is reported as a difference after a while without changes', (_, count, difference) => {
  expect(balanceOf(quietBooks({ sources: rows(count) }), moving, NOW)).toMatchObject({
    ...{ quiet: false, balanced: null, sources: [{ in_flight: difference, difference: null }] },
  });
  expect(balanceOf(quietBooks({ sources: rows(count) }), still, NOW)).toMatchObject({
    ...{ quiet: true, balanced: false, sources: [{ difference }] },
  });
});

test.each<[string, Partial<BalanceReads>]>([
  ['a run', { sources: rows(11, true) }],
  ['messages in the queue', { sources: rows(11), queues: { ready: 1, deadLetters: 7, inHand: 0 } }],
  ['unacknowledged messages', { sources: rows(11), queues: { ready: 0, deadLetters: 7, inHand: 1 } }],
  [
    'an unknown number of unacknowledged messages',
    { sources: rows(11), queues: { ready: 0, deadLetters: 7, inHand: undefined } },
  ],
  ['an unavailable broker', { queues: { ready: undefined, deadLetters: undefined, inHand: undefined } }],
  ['a waiting message', { sources: rows(11), totals: [...TOTALS, total('system_1', 'waiting', 1)] }],
  ['a waiting message without a source', { totals: [...TOTALS, total('unknown', 'waiting', 1)] }],
])('with %s the system is not quiet, and no difference is reported', (_, more) => {
  const balance = balanceOf(quietBooks(more), still, NOW);
  expect(balance).toMatchObject({ quiet: false, balanced: null });
  expect(balance.sources.map(({ difference }) => difference)).toEqual([null]);
});

test('an unavailable source makes the balance unknown, and one without an API is ignored', () => {
  const away = balanceOf(quietBooks({ sources: new Map([['system_1', undefined]]) }), still, NOW);
  expect(away).toMatchObject({
    balanced: null,
    sources: [{ has_api: true, reachable: false, rows: null, in_flight: null, stored: 5 }],
  });
  const stranger = { totals: [...TOTALS, total('system_9', 'stored', 1)] };
  expect(balanceOf(quietBooks(stranger), still, NOW)).toMatchObject({
    ...{ quiet: true, balanced: true },
    sources: [{ source: 'system_1' }, { source: 'system_9', has_api: false, reachable: false, stored: 1 }],
  });
  expect(balanceOf(quietBooks({ ...stranger, sources: rows(11) }), still, NOW)).toMatchObject({ balanced: false });
  // If no source has an API, the balance is unknown.
  expect(balanceOf(quietBooks({ sources: new Map() }), still, NOW)).toMatchObject({ quiet: true, balanced: null });
});

test('the books do not balance while a table of a source is known to differ, except in its dead letters', () => {
  const balancedWith = (found: Partial<TableResult>, names: string[] | undefined, kind = 'a') => {
    const tables = names?.map((table) => ({ table, kind }));
    const result = { ...emptyResult(), ...found };
    const verifications = [
      { source: 'system_1', table: 'public.a', kind: 'a', endedAt: NOW, age: 0, seconds: 1, result },
    ];
    const sources = new Map([['system_1', tables && { rows: 10, unpublished: 2, running: false, tables }]]);
    return balanceOf(quietBooks({ verifications, sources }), still, NOW).balanced;
  };
  expect(balancedWith({}, ['public.a', 'public.new'])).toBe(true);
  expect(balancedWith({ different: 1 }, ['public.a'])).toBe(false);
  expect(balancedWith({ different: 1 }, ['public.a'], 'another')).toBe(true);
  expect(balancedWith({ missing: 2, dead: 2 }, ['public.a'])).toBe(true);
  // The source does not respond, or no longer has the table.
  expect(balancedWith({ different: 1 }, undefined)).toBe(false);
  expect(balancedWith({ different: 1 }, ['public.b'])).toBe(true);
});

test('a forged source name does not affect the balance', () => {
  const forged = { totals: [...TOTALS, total('no such source', 'dead', 2)] };
  expect(balanceOf(quietBooks(forged), still, NOW)).toMatchObject({
    ...{ balanced: true, unknown: { dead: 6 }, sources: [{ source: 'system_1' }] },
  });
});

test('every change restarts the waiting period', () => {
  let now = 0;
  const hasSettled = createStillness(() => now);
  expect(hasSettled('a')).toBe(false);
  now = 11_999;
  expect(hasSettled('a')).toBe(false);
  expect(hasSettled('b')).toBe(false);
  now = 23_998;
  expect(hasSettled('b')).toBe(false);
  now = 23_999;
  expect(hasSettled('b')).toBe(true);
});

test('if SOURCE_API_URLS repeats a name, the first URL wins', () => {
  expect(listSourceApis(' system_1=http://a:1/ , system_2=https://b/x,system_1=http://c')).toEqual([
    { system: 'system_1', url: 'http://a:1' },
    { system: 'system_2', url: 'https://b/x' },
  ]);
  expect(listSourceApis('')).toEqual([]);
});

const queueBooks = (
  more: Partial<ReceivedSource>,
  state: 'readable' | 'missing' | 'unreachable',
  backlog: number | null,
) =>
  quietBooks({
    // These totals were read later than the books of the queue.
    totals: [total('queue:billing', 'stored', 99)],
    sources: new Map(),
    received: [
      {
        ...{
          source: 'queue:billing',
          received: 10,
          duplicates: 4,
          ignored: 3,
          waiting: 0,
          stored: 7,
          dead: 2,
          discarded: 1,
        },
        queues: [{ name: 'billing', state, backlog }],
        ...more,
      },
    ],
  });

test.each<[string, BalanceReads, boolean | null, keyof typeof EXIT, RegExp]>([
  ['an empty queue', queueBooks({}, 'readable', 0), true, 'ok', /^Balanced/],
  ['a backlog', queueBooks({}, 'readable', 5), null, 'inProgress', /5 messages in queue billing/],
  ['a waiting message', queueBooks({ waiting: 1, stored: 6 }, 'readable', 0), null, 'inProgress', /^Unknown/],
  [
    'a lost message and a backlog',
    queueBooks({ stored: 6 }, 'readable', 5),
    false,
    'wrong',
    /1 received messages are unaccounted/,
  ],
  ['a surplus message', queueBooks({ dead: 3 }, 'readable', 0), false, 'wrong', /1 more messages than were received/],
  [
    'a hazard that keeps us from reading it',
    queueBooks(
      {
        queues: [
          {
            name: 'billing',
            state: 'readable',
            backlog: 0,
            hazards: [{ verdict: 'wait', text: 'another program reads it', remedy: 'Stop it' }],
          },
        ],
      },
      'readable',
      0,
    ),
    null,
    'inProgress',
    /another program reads it/,
  ],
  ['a missing queue', queueBooks({}, 'missing', null), false, 'wrong', /queue billing does not exist/],
  ['an unreachable broker', queueBooks({}, 'unreachable', null), null, 'failed', /broker of queue billing/],
])('the books of a queue with %s', (_, reads, balanced, exit, text) => {
  const balance = balanceOf(reads, moving, NOW);
  expect(balance.balanced).toBe(balanced);
  expect(verdictOf(balance).code).toBe(EXIT[exit]);
  expect(verdictOf(balance).text).toMatch(text);
});

test('the backlog of a queue counts as unpublished, and its duplicates and ignored events are shown beside its books', () => {
  const balance = balanceOf(queueBooks({ waiting: 1, stored: 6 }, 'readable', 5), moving, NOW);
  expect(balance.sources).toMatchObject([{ has_api: true, rows: 15, unpublished: 5, in_flight: 1, stored: 6 }]);
  expect(balanceTable(balance).replaceAll(/ +/g, ' ').split('\n').slice(0, 2)).toEqual([
    'source received waiting stored dead discarded difference duplicates ignored backlog',
    'queue:billing 10 1 6 2 1 0 4 3 5',
  ]);
});

test('ignored types are listed with their counts, the most frequent first', () => {
  const balance = balanceOf(queueBooks({ ignoredTypes: { sent: 1, payed: 2 } }, 'readable', 0), moving, NOW);
  expect(balanceTable(balance)).toContain('queue:billing has ignored: payed (2), sent (1)');
});

test.each([
  ['the same run', 1, 'wrong'],
  ['another run', 2, 'in_progress'],
])('a changed row that is seen again after a minute with %s', (_, run, state) => {
  let now = 0;
  const hasSettled = createStillness(() => (now += 60_000));
  const read = (id: number) => {
    const sources = new Map([['system_1', { rows: 10, unpublished: 2, running: false, changed: 1, run: { id } }]]);
    return balanceOf(quietBooks({ sources }), hasSettled, NOW).verdict.state;
  };
  expect([read(1), read(run)]).toEqual(['in_progress', state]);
});

test('a queue that is a stream is a fault with a remedy, and no reason to try again later', () => {
  const counts = { received: 0, duplicates: 0, ignored: 0, waiting: 0, stored: 0, dead: 0, discarded: 0 };
  const hazard = { verdict: 'refuse', text: 'queue log is a stream', remedy: 'Use a classic or quorum queue' } as const;
  const received: ReceivedSource[] = [
    {
      source: 'queue:log',
      ...counts,
      queues: [{ name: 'log', state: 'unsupported', backlog: null, hazards: [hazard] }],
    },
  ];
  const { code, text } = verdictOf(balanceOf(quietBooks({ received }), moving, NOW));
  expect([code, text]).toEqual([EXIT.wrong, expect.stringMatching(/log is a stream.*classic or quorum/)]);
});

test('the balance does not say that every letter is accounted for while a fate is unknown', () => {
  const counts = { received: 20, duplicates: 0, ignored: 0, waiting: 0, stored: 0, dead: 20, discarded: 0 };
  const received = [{ source: 'queue:billing.dlq', ...counts, unknownFates: 20, queues: [] }];
  const reads = { totals: [], received, queues: { ready: 0, inHand: 0, deadLetters: 0 }, sources: new Map() };
  expect(verdictOf(balanceOf(reads, () => true, NOW)).text).toMatch(
    /^The counts add up, but not every outcome is known.\nThe fate of 20 letters is unknown/,
  );
});

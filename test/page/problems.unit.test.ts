import { describe, expect, test } from 'vitest';
import { problemNote } from '../../apis/pages/browser/live/overview-row.js';
import { createFormats, createText } from '../../apis/pages/browser/text/language.js';
import { overviewTexts } from '../../apis/pages/browser/text/overview-texts.js';
import {
  balanceWith,
  type Changes,
  COUNTS,
  crashesAt,
  EARLIER,
  factsWith,
  notifiedOf,
  TABLE,
  verified,
} from '../../apis/web/status/facts.fixture.ts';
import { overviewOf } from '../../apis/web/status/overview.ts';
import type { ProblemType } from '../../apis/web/status/rule.ts';
import { serveRequests } from '../../cli/api-client/client.fixture.ts';
import { showStatus } from '../../cli/api-client/status.ts';
import { runAction } from '../../cli/api-client/terminal.fixture.ts';

/** Stands for any text that may quote a message or a row. */
const DETAIL = 'ada@example.com';
const scheduler = (counts: object) => new Map([['copies', { blocked: 0, blockedGroups: 0, heldGroups: 0, ...counts }]]);
const silent = { answers: new Map([['crm', undefined]]) };
const stopped = { answer: { stopped: [{ table: 'people', problem: 'locked', reason: DETAIL }] } };
const noBroker = { lane: { consumers: null } };
const noConsumer = { lane: { consumers: 0 } };
const column = { table: 'people', column: 'token', since: null, waits: null };
const configWith = (lane: string) => ({
  ...{ role: 'consumer' as const, audit: null, schema: 'public', channels: [], processes: [lane], age: 600_000 },
  kinds: [{ name: 'people', names: ['people'], lane, options: { lane } }],
});

const QUIET = {
  kind: 'mail',
  queue: 'mail',
  sent: 0,
  failed: 0,
  survived: 0,
  idleFor: 0,
  hasWaiting: false,
  isEndless: false,
};
const controlled = (state: 'paused' | 'stopped') => ({
  retryControls: [{ queue: 'mail', state, since: new Date(EARLIER), actor: DETAIL, comment: null }],
});
const retried = (counts: object) => ({ retries: { queues: [{ ...QUIET, ...counts }], delayed: [], waiting: [] } });
const SHARED = { verdict: 'wait', text: 'it has another consumer', remedy: DETAIL } as const;

/** `key` is that of the notification. In the state `unsure`, the problem is invisible, but may still exist. */
type Case = [verdict: 'ok' | 'unknown' | 'warning' | 'problem', key: string | null, state: Changes, unsure?: Changes];

// An outage of the destination and the digests of dead letters need servers. See test/status/problems.integration.test.ts.
const CASES: Record<Exclude<ProblemType, 'destination_unavailable' | 'groups_blocked'>, Case> = {
  check_failed: ['unknown', 'check_failed', { drift: undefined }, { scheduler: undefined }],
  broker_unavailable: ['problem', 'broker_unavailable', noBroker],
  broker_blocked: ['problem', 'broker_blocked', { alarm: DETAIL }, noBroker],
  destination_unwritable: ['problem', 'destination_unwritable', { unwritable: DETAIL }],
  broker_mismatch: ['problem', 'broker_mismatch', { disagreement: 'Finish the deploy.' }],
  config_mismatch: ['problem', 'config_mismatch:people', { configs: [configWith('one'), configWith('other')] }],
  ignored_option: ['problem', 'ignored_option', { configs: [{ ...configWith('one'), mistakes: [DETAIL] }] }],
  data_lost: ['problem', 'data_lost', { losses: [{ server: 'broker', noticedAt: new Date(EARLIER) }] }],
  crashing: ['problem', 'crashing:consumer', { crashes: crashesAt(3, 2, 1) }],
  not_ready: [
    'problem',
    'not_ready:consumer',
    { reports: [{ id: '1', process: 'consumer', reason: DETAIL, since: EARLIER }] },
    noBroker,
  ],
  stalled: [
    'problem',
    'stalled:copies',
    { standstills: [{ place: 'lane', name: 'copies', since: new Date(EARLIER) }] },
    noConsumer,
  ],
  source_unavailable: ['problem', 'source_unavailable:crm', silent],
  source_outdated: ['warning', 'source_outdated:crm', { answer: { outdated: DETAIL } }, silent],
  queue_unavailable: [
    'problem',
    'queue_unavailable:mail',
    { balance: balanceWith({ queues: [{ name: 'mail', state: 'missing', backlog: null }] }) },
    { balance: undefined },
  ],
  queue_left_alone: [
    'warning',
    'queue_left_alone:mail',
    { balance: balanceWith({ queues: [{ name: 'mail', state: 'readable', backlog: 0, hazards: [SHARED] }] }) },
    { balance: undefined },
  ],
  queue_flooded: [
    'problem',
    'queue_flooded:mail',
    {
      balance: balanceWith({ queues: [{ name: 'mail', state: 'readable', backlog: 5 }] }),
      floods: [{ kind: 'people', source: 'queue:mail', letters: 1_000_000 }],
    },
    { floods: undefined },
  ],
  never_died: [
    'warning',
    'never_died:work',
    { queueNotices: [{ is: 'never died', queue: 'work', messages: 3, remedy: DETAIL }] },
    { queueNotices: undefined },
  ],
  redrive_waiting: [
    'warning',
    'redrive_waiting:1',
    { waitingRedrives: [{ id: '1', kinds: [], queues: [], onlyLetters: false, waitsFor: DETAIL }] },
  ],
  service_failing: [
    'problem',
    'service_failing:mail',
    retried({ failed: 10, hasWaiting: true }),
    retried({ hasWaiting: true }),
  ],
  retries_waiting: [
    'warning',
    'retries_waiting:mail',
    {
      retries: {
        queues: [],
        delayed: [],
        waiting: [{ kind: 'copies', queue: 'mail', waitsFor: DETAIL, since: new Date(EARLIER) }],
      },
    },
    { retries: undefined },
  ],
  retries_paused: ['warning', 'retries_paused:mail', controlled('paused')],
  retries_stopped: ['warning', 'retries_stopped:mail', controlled('stopped')],
  retries_endless: ['warning', 'retries_endless:mail', retried({ isEndless: true }), { retries: undefined }],
  fate_unknown: [
    'problem',
    'fate_unknown:mail',
    {
      unknownFates: [
        { queue: 'mail', kinds: ['people'], letters: 20, since: new Date(EARLIER), why: `queue ${DETAIL} was down` },
      ],
    },
    { unknownFates: undefined },
  ],
  known_escalated: [
    'problem',
    'known_escalated:3f2a9c1e',
    {
      known: {
        letters: [],
        escalated: [
          {
            ...{ id: '3f2a9c1e', note: DETAIL, queues: ['mail'], kinds: ['people'] },
            ...{ since: new Date(EARLIER), limit: '20/h', lastHour: 500, usualRate: 2 },
          },
        ],
      },
    },
    { known: undefined },
  ],
  harmful_policy: ['problem', 'harmful_policy', { policyLosses: [DETAIL] }, { policyLosses: undefined }],
  unbalanced: [
    'problem',
    'unbalanced:crm',
    { balance: balanceWith({ missing: 3 }) },
    { balance: balanceWith({ missing: 3, ready: 1 }) },
  ],
  table_stopped: ['problem', 'table_stopped:crm:people', stopped, silent],
  schema_added: ['ok', `schema_added:crm:people:${EARLIER}`, { answer: { added: [{ ...column, since: EARLIER }] } }],
  column_waiting: [
    'warning',
    'column_waiting:crm:people:token',
    { answer: { added: [{ ...column, waits: DETAIL }] } },
    stopped,
  ],
  differences: [
    'problem',
    'differences:crm:people:people',
    { verifications: verified({ missing: 3 }) },
    { verifications: verified({ problem: 'timeout' }) },
  ],
  drift: [
    'warning',
    'drift:crm:people',
    { drift: [{ ...TABLE, isStopped: false, reason: DETAIL }] },
    { drift: undefined },
  ],
  lagging: ['warning', 'lagging:crm:people:people', { answer: { tables: [{ ...COUNTS, lag_seconds: 301 }] } }, silent],
  no_consumer: ['problem', 'no_consumer:copies', noConsumer, noBroker],
  lane_held: ['problem', 'lane_held:copies', { lane: { waits_for: DETAIL, waits_since: EARLIER } }, noConsumer],
  lane_paused: ['warning', 'lane_paused:copies', { lane: { paused_at: EARLIER, paused_by: DETAIL } }],
  groups_held: ['warning', 'groups_held:copies', { scheduler: scheduler({ heldGroups: 2 }) }, { scheduler: undefined }],
  dead_letters: ['problem', null, { kind: { dead: 1 } }],
  blocked: [
    'problem',
    'groups_blocked:copies',
    { kind: { blocked: 9 }, scheduler: scheduler({ blockedGroups: 2, blocked: 9 }) },
    { scheduler: undefined },
  ],
  waits_blocked: [
    'problem',
    'waits_blocked:people',
    { blockedWaits: [{ kind: 'people', waiters: 2, example: 'a1' }] },
    { blockedWaits: undefined },
  ],
  unknown_steps: [
    'problem',
    'unknown_steps:people',
    { declined: [{ kind: 'people', messages: 2, example: 'a1', steps: ['review'] }] },
    { declined: undefined },
  ],
  failing: [
    'warning',
    'failing:people',
    { kind: { retrying: 1 }, failures: [{ kind: 'people', count: 3, since: new Date(EARLIER), error: DETAIL }] },
    { kind: { retries: 10 } },
  ],
  late: ['warning', 'late:people', { kind: { oldest_waiting_at: EARLIER } }, noConsumer],
  schedule_overdue: [
    'warning',
    'schedule_overdue:people',
    {
      kind: {
        schedule: {
          cron: '* * * * *',
          time_zone: 'UTC',
          next_at: EARLIER,
          last_at: null,
          last_message_id: null,
          last_state: null,
        },
      },
    },
    noConsumer,
  ],
  not_configured: ['warning', 'not_configured:people', { kind: { configured: false, lane: null, retries: 1 } }],
};

async function status(state: Changes, balance: object = state.balance ?? balanceWith()) {
  const answers: Record<string, object> = { '/v0/overview': overviewOf(factsWith(state)), '/v0/balance': balance };
  const empty = { lanes: [], groups: [], operations: [], next: null };
  const url = await serveRequests((request, response) =>
    response.end(JSON.stringify(answers[request.url ?? ''] ?? empty)),
  );
  return runAction(url, (terminal) => showStatus(terminal, {}));
}

describe.each(Object.entries(CASES))('%s', (code, [verdict, key, state, unsure]) => {
  test(`is ${verdict} on the page and in the terminal`, async () => {
    const overview = overviewOf(factsWith(state));
    const shown = [overview, ...overview.kinds].flatMap(({ problems }) => problems);
    expect([overview.verdict, ...new Set(shown.map((one) => one.code))]).toEqual(
      verdict === 'ok' ? ['ok'] : [verdict, code],
    );
    const terminal = await status(state);
    expect(terminal.code).toBe({ ok: 0, warning: 1, problem: 1, unknown: 3 }[verdict]);
    for (const problem of shown) {
      expect(terminal.text).toContain(problem.text);
      const [english, portuguese] = ['en', 'pt-BR'].map((locale) => {
        const page = { text: createText(overviewTexts, locale), formats: createFormats(locale) };
        return JSON.stringify(problemNote(page as never, problem, overview.as_of));
      });
      expect(english).toContain(problem.detail ?? '');
      expect(portuguese).not.toBe(english);
      expect(`${english} ${portuguese} ${problem.text}`).not.toMatch(/undefined|\{\w+\}/);
    }
  });

  if (key !== null)
    test('is notified once without its detail, and resolved only when it is known to be over', () => {
      const eventsOf: typeof notifiedOf = (...states) =>
        notifiedOf(...states).filter(({ stored }) => stored.troubles[0]?.key === key);
      const [open, over] = ['open', 'over'].map((end) => ({ event: `${key.replace(/:.*/, '')}.${end}` }));
      expect(notifiedOf({}, state)).toMatchObject([open]);
      expect(eventsOf(state, undefined, unsure, state)).toMatchObject([open]);
      expect(eventsOf(state, {})).toMatchObject(code === 'schema_added' ? [open] : [open, over]);
      expect(JSON.stringify(eventsOf(state, {}))).not.toMatch(new RegExp(`${DETAIL}|undefined`));
    });
});

test('the notification of a blocked wait links to a waiter', () => {
  expect(notifiedOf({}, CASES.waits_blocked[2])).toMatchObject([
    { url: 'https://desk.example/desk#message=a1', items: [{ command: 'npx order-ingestion messages show a1' }] },
  ]);
});

test.each([
  [9, 0, 'ok'],
  [10, 0, 'warning'],
  [10, 1, 'ok'],
])('%i failures and %i successes within a minute are %s', (retrying, succeeded, verdict) => {
  const kind = { last_minute: { succeeded, retrying, dead: 0 } };
  expect(overviewOf(factsWith({ kind })).verdict).toBe(verdict);
});

describe('500 letters that wait long for a retry', () => {
  const delayed = (survived: number, queues: (typeof QUIET)[] = []) => ({
    retries: { queues, delayed: [{ kind: 'mail', queue: 'mail', letters: 500, survived }], waiting: [] },
  });

  test('are a problem before any retry has failed', async () => {
    const { code, text } = await status(delayed(40));
    expect(text).toContain('The service of queue mail has rejected 500 messages, which wait for a retry');
    expect(code).toBe(1);
  });

  test('are ordinary if about as many have just recovered', () => {
    expect(overviewOf(factsWith(delayed(450))).verdict).toBe('ok');
  });

  test('stay one problem when their retries begin to fail', () => {
    const failing = delayed(0, [{ ...QUIET, failed: 100, hasWaiting: true }]);
    expect(overviewOf(factsWith(failing)).problems).toMatchObject([{ code: 'service_failing', count: 100 }]);
    expect(notifiedOf({}, delayed(0), failing)).toMatchObject([{ event: 'service_failing.open' }]);
  });
});

test('one bad message of a service causes no warning, because we do not see its successes', () => {
  expect(overviewOf(factsWith({ ...CASES.failing[2], sendingBack: ['people'] })).verdict).toBe('ok');
});

test('a held group does not silence late messages, which may belong to other groups', () => {
  const state = { scheduler: scheduler({ heldGroups: 1 }), kind: { oldest_waiting_at: EARLIER } };
  expect(notifiedOf({}, state).map(({ event }) => event)).toEqual(['groups_held.open', 'late.open']);
});

test('without a broker, the terminal counts what has succeeded, and shows the balance only if it is wrong', async () => {
  const right = await status({}, { ...balanceWith(), broker: false });
  expect(right.text).toMatch(/^KINDS\n.* succeeded /i);
  expect(right.text).not.toMatch(/stored|balance/i);
  const wrong = await status({}, { ...balanceWith({ missing: 3 }), broker: false });
  expect([wrong.code, wrong.text]).toEqual([1, expect.stringContaining('NOT BALANCED')]);
});

test('the terminal lists ten new columns, and waiting ones first', async () => {
  const added = Array.from({ length: 500 }, (_, n) => ({
    ...column,
    column: `c${n}`,
    waits: n === 499 ? 'Decide' : null,
  }));
  const { text } = await status({ answer: { added } });
  expect(text.match(/\bc\d+/g)).toMatchObject({ length: 10, 0: 'c499' });
  expect(text).toContain('status --json');
});

import { copyOf } from '../../../messages/source-table.ts';
import { defineConfig } from '../../../plugins/preset/config.ts';
import { emptyResult } from '../../../tables/verify/result.ts';
import { balanceOf } from '../balance/balance.ts';
import type { ReceivedSource } from '../balance/received.ts';
import type { SourceAnswer } from '../balance/source-apis.ts';
import { decide, timingOf, type Tracked } from '../notifications/decide.ts';
import { reportOf } from '../notifications/report.ts';
import { selectProblems } from '../notifications/select.ts';
import type { Facts } from './facts.ts';
import type { KindFacts, LaneFacts } from './kinds.ts';
import { factsOfTables } from './tables.ts';

export const NOW = new Date('2026-01-01T12:00:00Z');
export const EARLIER = '2026-01-01T11:50:00.000Z';
export const TABLE = { source: 'crm', table: 'people', kind: 'people' };
export const COUNTS = { ...TABLE, rows: 100, unpublished: 0, changed: 0, last_walk: 1, walk: null };
const { kinds, sources } = defineConfig({
  sources: { crm: { tables: { people: { kind: copyOf({}), deletes: 'keep' } } } },
});

export const verified = (result: object) => [
  { ...TABLE, endedAt: NOW, age: 0, seconds: 1, result: { ...emptyResult(), ...result } },
];

/** Consumers that vanished so many minutes ago, each after half a minute. */
export const crashesAt = (...minutes: number[]) =>
  minutes.map((ago) => {
    const at = NOW.getTime() - ago * 60_000;
    return { role: 'consumer', process: 'consumer on a:1', startedAt: new Date(at - 30_000), seenAt: new Date(at) };
  });

export function balanceWith({ missing = 0, ready = 0, queues = [] as ReceivedSource['queues'] } = {}) {
  const counts = { received: 0, duplicates: 0, ignored: 0, waiting: 0, stored: 0, dead: 0, discarded: 0 };
  const reads = {
    totals: [],
    received: [{ source: 'queue:mail', ...counts, queues }],
    queues: { ready, inHand: 0, deadLetters: 0 },
    sources: new Map([['crm', { rows: missing, unpublished: 0, running: false }]]),
  };
  return balanceOf(reads, () => true, NOW);
}

export type Changes = Partial<Facts> & {
  kind?: Partial<KindFacts>;
  lane?: Partial<LaneFacts>;
  answer?: Partial<SourceAnswer>;
};

/** The facts of a system with one lane, kind, source and table. It is healthy without changes. */
export function factsWith(changes: Changes = {}): Facts {
  const lane = {
    ...{ name: 'copies', kinds: ['people'], shared: false, queued: 0, consumers: 1, oldest_waiting_at: null },
    ...{ paused_at: null, paused_by: null, waits_for: null, waits_since: null, ...changes.lane },
  };
  const kind = {
    ...{ kind: 'people', configured: true, rate: 0, last_minute: null, last_active_at: null, top_cause: null, lane },
    ...{ backlog: 0, oldest_waiting_at: null, retries: 0, scheduled: 0, blocked: 0, stored: 0, dead: 0, discarded: 0 },
    ...{ waiting: 0, waiting_in_broker: 0, waiting_is_exact: true, running: 0, retrying: 0, replaced: 0, in_waits: 0 },
    ...changes.kind,
  };
  const answer = {
    system: 'crm',
    state: 'idle',
    rows: 100,
    unpublished: 0,
    tables: [COUNTS],
    stopped: [],
    ...changes.answer,
  };
  const { answers = new Map([['crm', answer]]), verifications = verified({ missing: 1, dead: 1 }) } = changes;
  const tables = factsOfTables({ answers, verifications, known: [TABLE], states: [] }, kinds);
  const parts = {
    scheduler: new Map(),
    drift: [],
    blockedWaits: [],
    declined: [],
    overdue: new Map(),
    balance: balanceWith(),
    reports: [],
    policyLosses: [],
    queueNotices: [],
    floods: [],
    unknownFates: [],
    known: { letters: [], escalated: [] },
    losses: [],
    retries: { queues: [], delayed: [], waiting: [] },
    failures: [],
    standstills: [],
    sourceErrors: new Map(),
  };
  return { now: NOW, kinds: [kind], lanes: [lane], tables, sources, answers, verifications, ...parts, ...changes };
}

/** Returns what a channel gets if each state lasts for a minute. Undefined stands for a health check that fails. */
export function notifiedOf(...states: (Changes | undefined)[]) {
  let tracked = new Map<string, Tracked>();
  return states
    .flatMap((state) => [state, state])
    .flatMap((state, n) => {
      const observation = { now: n * 30_000, isFirst: false, ...selectProblems(state && factsWith(state)) };
      const { after, notifications } = decide(tracked, observation, timingOf(60_000));
      tracked = after;
      return notifications.map((stored) => ({
        stored,
        ...reportOf(stored, new Map(), { deskUrl: 'https://desk.example', isConfigured: (kind) => kinds.has(kind) }),
      }));
    });
}

import { randomUUID } from 'node:crypto';
import { expect, test } from 'vitest';
import type { KeptMessage } from '../../../messages/message.ts';
import { DELETED_ROWS } from '../../../messages/placement.ts';
import { openEndput } from '../../../test/harness/databases.ts';
import { rowsOf } from '../../pool.ts';
import {
  type Case,
  from,
  MOVED,
  NEW,
  NO_ERROR,
  NOTIFIED,
  OLD,
  REVISED,
  STATES,
  testChanges,
  WRITES,
} from './changes.fixture.ts';

const { pool } = await openEndput();
await pool.query(`insert into lanes (name) values ('old'); insert into kinds values ('new', 'new', false)`);

/** Runs statements whose `$1` is the ID of the message. */
const sql =
  (...statements: string[]) =>
  async ({ messageId }: KeptMessage) => {
    for (const text of statements) await pool.query(text, [messageId]);
  };
const IN_FUTURE = `update messages set due_at = due_at + '100 years' where message_id = $1`;
const RUNNING = `insert into line (message_id, lane, group_key, lease, until, job_lease, job_cycle, job_attempt)
                 values ($1, 'old', 'old', 1, 'infinity', 1, 2, 3)`;
const LETTER = { lane: null, group_key: null, died_in: 'billing' };
const withSend = (state: string) => `
  insert into letter_sends (message_id, cycle, origin, state, queue, due_at)
  select message_id, cycle, 'retry', '${state}', 1, due_at from messages where message_id = $1 and state = 'waiting'`;
const WITH_OWN_KEY = `update messages set debounce = json_build_object('key', message_id, 'wait', 86400000) where message_id = $1`;
const SEND = `select send_in('new', json_build_array(json_build_object('id', $1::uuid, 'body', encode('new', 'base64')))::text, 1)`;
const RUN_NOW = sql(`select run_message_now($1, 2, 3, 'ann', null, 'new')`);
const cancelAt = (attempt: number) => sql(`select cancel_message($1, 2, ${attempt}, 'ann', null, null, '${NEW}')`);

const CANCELED = {
  ...{ ...REVISED, state: 'discarded', due_at: null, died_at: 'now', deaths: 0, cause_key: NEW },
  ...{ reason: 'canceled', error_kind: 'canceled', error_message: 'canceled by ann', error_stack: null },
  ...{ canceled_by: 'ann', was_aborted: false },
};
const FRESH = {
  ...{ ...NO_ERROR, kind: 'new', lane: 'new', group_key: '', state: 'waiting', attempt: 0, deaths: 0 },
  ...{ due_at: 'now', first_seen_at: 'now', changed_at: 'now', body: 'new', progress: null, notified: ['new'] },
  ...{ title: null, priority: null, debounce: null, failures: null, follows_failure: null },
  ...{ operation: null, owner: null, request_hash: null, reused_as: null },
};
const JOB = {
  version: null,
  content: null,
  row_key: null,
  erased_cycle: null,
  priority: 5,
  debounce: { key: OLD, wait: 9 },
};
const REUSE = {
  given: JOB,
  setUp: `with freed as (insert into commands values ($1, 'cancel', 5, 'canceled', true))
          update messages set reason = 'canceled' where message_id = $1 and died_at is not null`,
  changes: from(['dead', 'discarded'], { ...FRESH, ...REVISED, cycle: 3 }),
  unless: [`reason = 'erased'`],
};
const replaceAt = (issued: number) =>
  sql(`select replace_canceled($1, ${issued}, 'new', 'new', null, 'new', '', null)`);

/** Each name begins with a function and the number of its statement that writes messages. */
const CASES: Record<string, Case> = {
  'mark_canceled 1, for a waiting message': { run: cancelAt(3), changes: { waiting: CANCELED } },
  'mark_canceled 1, too late': { run: cancelAt(3), setUp: RUNNING, changes: {} },
  'mark_canceled 1, for a letter whose send is due': {
    run: cancelAt(3),
    given: LETTER,
    setUp: withSend('due'),
    changes: { waiting: CANCELED },
  },
  'mark_canceled 1, not for a letter that is being published': {
    run: cancelAt(3),
    given: LETTER,
    setUp: withSend('sending'),
    changes: {},
  },
  'mark_canceled 1, after a timeout': {
    run: cancelAt(4),
    given: { attempt: 4 },
    setUp: RUNNING,
    changes: { waiting: CANCELED },
    unless: ['attempt = 5'],
  },
  'mark_canceled 1, for a running job': {
    run: sql(`select abort_job($1, 'ann', 'canceled by ann', '${NEW}')`),
    given: JOB,
    setUp: RUNNING,
    changes: { waiting: { ...CANCELED, attempt: 4, was_aborted: true } },
    unless: [...MOVED, 'version = 1'],
  },
  'recall_job 1, which only gives the row a new xmin': {
    run: sql('select recall_job($1)'),
    setUp: `insert into line (message_id, lane, group_key, lease, until, ahead_lease) values ($1, 'old', 'old', 1, 'infinity', 1)`,
    changes: {},
  },
  'run_message_now 1': {
    run: RUN_NOW,
    given: JOB,
    changes: { waiting: { ...NOTIFIED, debounce: { key: OLD, wait: 0 } } },
  },
  'run_message_now 2, for a job from SQL that has no group yet': {
    run: RUN_NOW,
    given: { debounce: { unplaced: true, wait: 0 } },
    setUp: IN_FUTURE,
    changes: { waiting: { due_at: 'now', notified: ['!old'] } },
  },
  'run_message_now 2': { run: RUN_NOW, setUp: IN_FUTURE, changes: { waiting: { ...NOTIFIED, due_at: 'now' } } },
  'hasten_retries 1': {
    run: sql(`select hasten_retries(array[$1::uuid], '{2}', '{3}', 'new', now(), '1 s')`),
    setUp: IN_FUTURE,
    changes: { waiting: { ...NOTIFIED, due_at: 'now' } },
    unless: [...MOVED, 'error_kind = null'],
  },
  'hasten_sends 1': {
    run: sql(withSend('due'), `select run_message_now($1, 2, 3, 'ann', null, 'new')`),
    given: LETTER,
    setUp: IN_FUTURE,
    changes: { waiting: { due_at: 'now' } },
  },
  'reuse_id 1, for a publisher': { ...REUSE, run: replaceAt(6) },
  'reuse_id 1, for a message from before the cancel': { ...REUSE, run: replaceAt(4), changes: {} },
  'reuse_id 1, for sendIn': { ...REUSE, run: sql(SEND) },
  'accept_calls 1, for an ID that is taken': { run: sql(SEND), changes: {} },
  'accept_calls 1, for a new ID': {
    run: sql('delete from messages where message_id = $1', SEND),
    given: { ...JOB, lane: null },
    changes: from(STATES, { ...FRESH, source: 'ingestion:send-in', cycle: 0, revision: 0 }),
  },
  'claim_sent 1': {
    run: () => pool.query(`select claim_sent('old', 'new')`),
    setUp: `insert into arrivals (lane, message_id) values ('?old', $1)`,
    changes: { ...from(STATES, { notified: ['new'] }), waiting: { lane: 'new', notified: ['new'] } },
  },
  'mark_replaced 1': {
    async run({ messageId }) {
      const newer = randomUUID();
      await pool.query(
        `with earlier as (insert into debounced (message_id, key, since) values ($1, $1, now()))
         insert into messages (message_id, kind, source, state, due_at, lane, group_key, debounce)
         select $2, kind, source, 'waiting', now(), 'old', '', debounce from messages where message_id = $1`,
        [messageId, newer],
      );
      await pool.query(`select debounce(lock_lane('old'), cursor_of('old'), now(), array[$1::uuid], null)`, [newer]);
    },
    given: { attempt: 0, operation: null },
    setUp: WITH_OWN_KEY,
    changes: {
      waiting: { ...REVISED, state: 'deleted', reason: 'replaced', replaced_by: expect.any(String), due_at: null },
    },
    unless: ['attempt = 1', `operation = '${OLD}'`],
  },
  'debounce 1': {
    run: sql(`select debounce(lock_lane('old'), cursor_of('old'), now(), array[$1::uuid], null)`),
    given: { attempt: 0, operation: null },
    setUp: WITH_OWN_KEY,
    changes: { waiting: { ...NOTIFIED, due_at: 'future' } },
    unless: ['attempt = 1', `operation = '${OLD}'`],
  },
  'release_group 1': {
    run: sql(`select release_group($1, 'ann')`),
    setUp: `with held as (insert into groups (lane, key, held_since) values ('old', $1::uuid, now()))
            update messages set group_key = message_id, due_at = due_at + '100 years' where message_id = $1`,
    changes: { waiting: { ...NOTIFIED, due_at: 'now' } },
    unless: ['error_kind = null'],
  },
  'wake_waiters 1': {
    run: sql(
      `insert into waits values ($1, $1, 2, 3, 1, false)`,
      `with child as (insert into messages (message_id, kind, source, state) values (gen_random_uuid(), 'old', 'old', 'stored') returning message_id)
       insert into awaited select $1, 0, 0, message_id from child`,
      'select review_waits(), $1::uuid',
    ),
    setUp: IN_FUTURE,
    changes: { waiting: { ...NOTIFIED, due_at: 'now' } },
    unless: MOVED,
  },
  'release_leases 1': {
    run: sql(`select release_leases(lock_lane('old'), now(), array[$1::uuid], '{1}', null)`),
    setUp: RUNNING,
    changes: { waiting: NOTIFIED, deleted: { group_key: DELETED_ROWS } },
  },
};

test('the table has every statement of an SQL function that writes messages', async () => {
  const functions = await rowsOf<{ name: string; text: string }>(
    pool,
    `select proname as name, pg_get_functiondef(oid) as text from pg_proc where pronamespace = 'ingestion'::regnamespace`,
  );
  const writers = functions.flatMap(({ name, text }) =>
    [...text.replaceAll(/--.*/g, '').matchAll(WRITES)].map((_, n) => `${name} ${n + 1}`),
  );
  expect(new Set(Object.keys(CASES).map((name) => name.split(',')[0]))).toEqual(new Set(writers));
});

testChanges(pool, CASES);

import { randomUUID } from 'node:crypto';
import { expect, test } from 'vitest';
import { causeKey } from '../../../messages/cause.ts';
import { FILTERED } from '../../../messages/content.ts';
import { ERASED_TEXT } from '../../../messages/erased.ts';
import type { KeptMessage, MessageState } from '../../../messages/message.ts';
import { openEndput } from '../../../test/harness/databases.ts';
import { rowsOf } from '../../pool.ts';
import { change, deleteOf, type Transition } from './change.ts';
import {
  type Case,
  from,
  insert,
  MOVED,
  NEW,
  NO_ERROR,
  NOTIFIED,
  read,
  REVISED,
  type Row,
  rowIn,
  STATES,
  testChanges,
  uuidOf,
} from './changes.fixture.ts';
import * as ofLetters from './letter-transitions.ts';
import { DIGEST_OF_TEXTS } from './transition-parts.ts';
import * as ofAll from './transitions.ts';

const transitions = { ...ofAll, ...ofLetters };
const { pool } = await openEndput();

const placement = { lane: 'new', group: '' };
const version = { number: 6, digest: NEW, key: 'new' };
const newer = (message: KeptMessage) => ({
  ...message,
  kind: 'new',
  source: 'new',
  version,
  placement,
  body: () => Buffer.from('new'),
});
const dead = {
  reason: 'invalid_message',
  error: { kind: 'invalid_message', message: 'new', stack: 'new' },
  title: 'new',
} as const;
/** Has the input of every transition. */
const itemOf = (message: KeptMessage) => ({
  ...message,
  ...{ arrived: newer(message), dead, placement, revision: 7, operation: NEW, newSource: 'new', latest: NEW },
});
const apply = (transition: Transition<ReturnType<typeof itemOf>>) => (message: KeptMessage) =>
  change(pool, transition, [itemOf(message)]);

const NEW_CYCLE = {
  ...REVISED,
  ...NO_ERROR,
  ...NOTIFIED,
  state: 'waiting',
  cycle: 3,
  attempt: 0,
  deaths: 0,
  due_at: 'now',
  follows_failure: true,
};
const GIVEN_BACK = { ...REVISED, ...NOTIFIED, state: 'discarded', freed_at: 'now' };
const RETURNED = 'it was given back to its dead-letter queue';
const causeOf = (message: string) => uuidOf(causeKey('attempts_exhausted', 'transient', message));
const NEW_ERROR = { error_kind: 'invalid_message', error_message: 'new', error_stack: 'new' };
const takeBack = (retryAt: Date | undefined) => (message: KeptMessage) =>
  change(pool, transitions.takeBack, [{ ...message, dead, retryAt }]);
const MASKED = { title: 'new', error_message: 'new', error_stack: 'new', failures: 'new', died_in: 'new' };
const DIGEST_AS_INSERTED = `select ${DIGEST_OF_TEXTS} as digest from json_populate_record(null::messages, '${JSON.stringify(rowIn('stored'))}') m`;
const NEW_BODY = { body: 'new', progress: null };
const PLACED = { lane: 'new', group_key: '' };
const NEW_VERSION = {
  ...REVISED,
  ...NEW_BODY,
  ...PLACED,
  kind: 'new',
  source: 'new',
  version: 6,
  content: NEW,
  row_key: 'new',
  notified: ['new'],
};
const RETIRED = { ...REVISED, ...NO_ERROR, state: 'deleted', content: null, title: null, failures: null };
const ERASED = { revision: 8, erased_cycle: 2, deaths: 0, error_stack: null, failures: null, owner: null };

function erased(keys: Row): Case['changes'] {
  const cause = { reason: 'erased', error_kind: 'erased', cause_key: uuidOf(causeKey('erased', 'erased', 'erased')) };
  const discarded = {
    ...ERASED,
    ...keys,
    ...cause,
    state: 'discarded',
    title: '(erased)',
    error_message: 'erased by ann',
  };
  return {
    ...from(['stored', 'deleted'], { ...ERASED, ...keys, ...NO_ERROR, title: null }),
    waiting: { ...discarded, ...REVISED, due_at: null, died_at: 'now' },
    dead: { ...discarded, ...REVISED },
    discarded,
  };
}

const action = (transition: typeof transitions.redrive, state: MessageState, row: Row): Case => ({
  run: apply(transition),
  changes: { [state]: { ...REVISED, ...NOTIFIED, ...row, operation: NEW } },
  unless: ['revision = 8'],
});

const nextDeathOf = (before: KeptMessage, retry: ofLetters.LetterDeath['retry']) => ({
  ...{ messageId: before.messageId, before, retry, error: dead.error, title: 'new', diedAt: undefined },
  foreign: { queue: 'new', death: 'expired' } as const,
});
const NEW_DEATH = { ...NEW_ERROR, title: 'new', died_in: 'new', died_of: 'expired' };

const CASES: Record<string, Case> = {
  countCrash: { run: apply(transitions.countCrash), changes: { waiting: { deaths: 2 } }, unless: MOVED },
  uncountCrash: {
    run: apply(transitions.uncountCrash),
    changes: { waiting: { deaths: 0 } },
    unless: [...MOVED, 'deaths = 0'],
  },
  countAborted: {
    run: apply(transitions.countAborted),
    setUp: `update messages set reason = 'canceled', error_message = 'canceled by ann' where message_id = $1 and died_at is not null`,
    changes: { discarded: { attempt: 4, was_aborted: true, error_message: 'aborted by ann' } },
    unless: [...MOVED, `reason = 'erased'`],
  },
  postpone: {
    run: apply(transitions.postpone(86_400_000.5)),
    changes: { waiting: { due_at: 'future' } },
    unless: MOVED,
  },
  markSwept: {
    run: apply(transitions.markSwept(60_000)),
    changes: { waiting: { ...NOTIFIED, due_at: 'now' } },
    unless: [`due_at = now() + '1 day'`],
  },
  beginCycle: { run: apply(transitions.beginCycle), changes: from(['waiting', 'dead'], NEW_CYCLE) },
  'beginCycle without a lane or an error': {
    run: apply(transitions.beginCycle),
    given: { lane: null, error_kind: null },
    changes: from(['waiting', 'dead'], { ...NEW_CYCLE, follows_failure: null, notified: [] }),
  },
  repeat: { run: apply(transitions.repeat), changes: from(['waiting', 'stored', 'deleted'], NEW_CYCLE), unless: MOVED },
  'repeat without a kept body': {
    run: apply(transitions.repeat),
    given: { kept_cycle: 1 },
    changes: { waiting: NEW_CYCLE },
  },
  markDead: {
    run: (message) => change(pool, transitions.markDead, [nextDeathOf(message, undefined)]),
    changes: from(STATES, {
      ...{ ...REVISED, ...NEW_DEATH, state: 'dead', attempt: 4, due_at: null, died_at: 'now' },
      ...{ reason: 'attempts_exhausted', cause_key: uuidOf(causeKey('attempts_exhausted', 'invalid_message', 'new')) },
    }),
    unless: [...MOVED, 'erased_cycle = cycle'],
  },
  retryLetter: {
    run: (message) => change(pool, transitions.retryLetter, [nextDeathOf(message, { cycle: 3, delay: 86_400_000 })]),
    given: { operation: null },
    changes: from(['waiting', 'stored', 'dead'], {
      ...NEW_CYCLE,
      ...NEW_DEATH,
      cause_key: uuidOf(causeKey('attempts_exhausted', 'invalid_message', 'new')),
      attempt: 1,
      due_at: 'future',
      notified: [],
    }),
    unless: [...MOVED, 'erased_cycle = cycle', 'operation = message_id'],
  },
  endWatch: {
    run: apply(transitions.endWatch),
    changes: { waiting: { ...REVISED, ...NO_ERROR, state: 'stored', attempt: 4, due_at: null, failures: null } },
    unless: ['cycle = 3'],
  },
  returnToDesk: {
    run: (message) => change(pool, transitions.returnToDesk, [{ ...message, error: dead.error }]),
    changes: {
      waiting: {
        ...{ ...REVISED, ...NEW_ERROR, state: 'dead', due_at: null, died_at: 'now', reason: 'attempts_exhausted' },
        cause_key: uuidOf(causeKey('attempts_exhausted', 'invalid_message', 'new')),
      },
    },
    unless: ['cycle = 3'],
  },
  endRetries: {
    run: apply(transitions.endRetries),
    given: { operation: null, died_in: 'billing', first_seen_at: new Date(0) },
    changes: { waiting: { ...REVISED, state: 'dead', due_at: null, died_at: 'past', reason: 'attempts_exhausted' } },
    unless: ['operation = message_id', 'died_in = null'],
  },
  giveBack: {
    run: apply(transitions.giveBack),
    given: { reason: 'attempts_exhausted' },
    changes: {
      dead: GIVEN_BACK,
      waiting: { ...GIVEN_BACK, due_at: null, died_at: 'now', cause_key: causeOf(RETURNED) },
    },
    unless: ['cycle = 3', 'attempt = 4'],
  },
  takeBack: {
    run: takeBack(undefined),
    given: { freed_at: new Date(0) },
    changes: {
      discarded: {
        ...{ ...REVISED, ...NOTIFIED, ...NEW_ERROR, state: 'dead', freed_at: null, reason: dead.reason },
        cause_key: uuidOf(causeKey(dead.reason, 'invalid_message', 'new')),
      },
    },
    unless: ['freed_at = null', 'erased_cycle = cycle'],
  },
  'takeBack for a retry': {
    run: takeBack(new Date()),
    given: { freed_at: new Date(0) },
    changes: {
      discarded: {
        ...REVISED,
        ...NOTIFIED,
        ...NO_ERROR,
        ...NEW_ERROR,
        cause_key: uuidOf(causeKey(dead.reason, 'invalid_message', 'new')),
        state: 'waiting',
        freed_at: null,
        due_at: 'now',
      },
    },
  },
  maskTexts: {
    async run({ messageId }) {
      const [{ digest } = expect.unreachable()] = await rowsOf<{ digest: string }>(pool, DIGEST_AS_INSERTED);
      return change(pool, transitions.maskTexts, [{ ...MASKED, messageId, digest, causeKey: NEW }]);
    },
    changes: from(STATES, { ...MASKED, cause_key: NEW }),
    unless: ['revision = 8', 'title = null'],
  },
  discardCopy: {
    run: apply(transitions.discardCopy),
    given: { not_retried: 'framework_has_copy', operation: null },
    changes: { dead: { ...REVISED, state: 'discarded' } },
    unless: [`not_retried = 'exempt'`, 'operation = gen_random_uuid()'],
  },
  reuseKey: { run: apply(transitions.reuseKey), changes: from(STATES, { reused_as: NEW }) },
  adopt: {
    run: apply(transitions.adopt),
    given: { lane: null, group_key: null },
    changes: { waiting: { ...PLACED, notified: ['new'] } },
    unless: [...MOVED, `lane = 'other'`],
  },
  assignGroup: { run: apply(transitions.assignGroup), changes: { waiting: PLACED } },
  changeGroup: {
    run: apply(transitions.changeGroup),
    changes: from(STATES, PLACED),
    unless: ['lane = null', `debounce = '{"unplaced": true}'`],
  },
  place: {
    run: apply(transitions.place),
    given: { debounce: { unplaced: true } },
    changes: { waiting: { ...PLACED, title: null, debounce: null } },
    unless: ['debounce = null', 'first_seen_at = now()'],
  },
  freeKey: { run: apply(transitions.freeKey), changes: from(['stored', 'dead'], { freed_at: 'now' }) },
  raiseVersion: {
    run: (message) => change(pool, transitions.raiseVersion, [newer(message)]),
    given: { content: NEW },
    changes: from(STATES, { kind: 'new', source: 'new', version: 6 }),
    unless: ['version = 6', 'content = null'],
  },
  beginVersion: {
    run: apply(transitions.beginVersion),
    changes: from(['waiting', 'stored', 'deleted', 'dead'], { ...NEW_CYCLE, ...NEW_VERSION }),
    unless: [...MOVED, 'version = 7'],
  },
  'beginVersion after an erasure': {
    run: apply(transitions.beginVersion),
    given: { reason: 'erased' },
    changes: from(STATES, { ...NEW_CYCLE, ...NEW_VERSION, title: null }),
  },
  followVersion: {
    run: apply(transitions.followVersion),
    changes: { discarded: NEW_VERSION },
    unless: [...MOVED, 'version = 7', `reason = 'erased'`, `state = 'dead'`],
  },
  reopen: {
    run: apply(transitions.reopen),
    changes: { discarded: { ...REVISED, ...NOTIFIED, state: 'dead', content: uuidOf('0'.repeat(32)) } },
    unless: [`reason = 'erased'`],
  },
  forgetContent: {
    run: apply(transitions.forgetContent),
    changes: from(['stored', 'deleted', 'dead'], { content: uuidOf('0'.repeat(32)) }),
    unless: ['version = null'],
  },
  'forgetContent of a deletion': {
    run: apply(transitions.forgetContent),
    given: { content: null },
    changes: from(['stored', 'deleted'], { content: uuidOf('0'.repeat(32)) }),
  },
  retire: {
    run: apply(transitions.retire),
    given: { version: null },
    changes: from(['stored', 'discarded'], { ...RETIRED, version: 0 }),
  },
  'retire of a filtered row': {
    run: apply(transitions.retire),
    given: { content: FILTERED },
    changes: from(['stored', 'deleted', 'discarded'], RETIRED),
  },
  retireReplaced: {
    run: apply(transitions.retireReplaced),
    changes: from(['stored', 'deleted', 'dead', 'discarded'], RETIRED),
  },
  redrive: action(transitions.redrive, 'dead', NEW_CYCLE),
  edit: action(transitions.edit, 'dead', { ...NEW_CYCLE, source: 'new' }),
  sendAgain: action(transitions.sendAgain, 'stored', NEW_CYCLE),
  discard: action(transitions.discard, 'dead', { state: 'discarded' }),
  restore: action(transitions.restore, 'discarded', { state: 'dead' }),
  rename: {
    async run({ messageId }) {
      const newId = randomUUID();
      await change(pool, transitions.rename, [{ messageId, newId }]);
      // Moves the row back to where the test reads it.
      await pool.query(`update messages set message_id = $1, owner = owner || ' renamed' where message_id = $2`, [
        messageId,
        newId,
      ]);
    },
    changes: { waiting: { owner: 'old renamed' } },
  },
  'rename to an ID that is taken': {
    run: async ({ messageId }) =>
      change(pool, transitions.rename, [{ messageId, newId: (await insert(pool, rowIn('stored'))).messageId }]),
    changes: {},
  },
  erase: { run: apply(transitions.erase('ann', false)), changes: erased({ group_key: '' }) },
  'erase of a deleted row': {
    run: apply(transitions.erase('ann', false)),
    given: { content: null },
    changes: erased({ group_key: '', row_key: '{}' }),
  },
  'erase that keeps the keys': {
    run: apply(transitions.erase('ann', true)),
    given: { content: null },
    changes: erased({}),
  },
  eraseEarlierVersions: {
    run: apply(transitions.eraseEarlierVersions),
    given: { attempt: 0, title: 'secret' },
    changes: {
      waiting: { title: null, error_message: null, error_stack: null, failures: null },
      discarded: {
        title: 'old',
        error_message: ERASED_TEXT,
        error_stack: null,
        failures: null,
        cause_key: uuidOf(causeKey('attempts_exhausted', 'transient', ERASED_TEXT)),
      },
    },
  },
};

test('the table has every transition', () => {
  expect(Object.keys(transitions).filter((name) => name !== 'DEATH' && !(name in CASES))).toEqual([]);
});

testChanges(pool, CASES);

test('the scheduler is notified of the changed messages in the order of the list', async () => {
  const messages = [];
  for (let n = 0; n < 20; n += 1)
    messages.push(await insert(pool, { ...rowIn(n % 4 ? 'dead' : 'stored'), lane: 'ordered' }));
  await change(pool, transitions.redrive, messages.map(itemOf));
  expect(await rowsOf(pool, `select message_id as id from arrivals where lane = 'ordered' order by at, n`)).toEqual(
    messages.filter(({ state }) => state === 'dead').map(({ messageId }) => ({ id: messageId })),
  );
});

test.each(STATES)('a %s message is deleted unless it waits', async (state) => {
  const { messageId } = await insert(pool, rowIn(state));
  await pool.query(deleteOf('message_id = $1'), [messageId]);
  expect((await read(pool, messageId)) !== undefined).toBe(state === 'waiting');
});

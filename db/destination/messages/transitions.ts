// Every way in which an existing message changes, except for the end of an attempt (`settle.ts`) and the SQL functions of the scheduler.
// Table `messages` is the only authority on the state of a message. A change that depends on an earlier read compares the row with what was
// read, so duplicates, repeated statements and late processes change nothing. `change.ts` runs the transitions.
import { causeKey } from '../../../messages/cause.ts';
import { FILTERED } from '../../../messages/content.ts';
import { ERASED_TEXT } from '../../../messages/erased.ts';
import type { Arrived, Dead, Message } from '../../../messages/message.ts';
import { type Columns, columnsVia } from '../../bulk.ts';
import { PLACEMENT } from '../scheduler/pending.ts';
import { cleared, copied, type Identified, type Transition } from './change.ts';
import { ARRIVED, ERROR } from './columns.ts';
import { failureLineOf, withFailure } from './failures.ts';

const ANY_STATE = ['waiting', 'stored', 'deleted', 'dead', 'discarded'] as const;

/** The position at which a message was read. A new message has been inserted as waiting since. */
const POSITION: Columns<Message> = {
  was: ['text', ({ state }) => (state === 'new' ? 'waiting' : state)],
  cycle: ['int4', ({ cycle }) => cycle],
  attempt: ['int4', ({ attempt }) => attempt],
};
const AT_POSITION = 'm.state = i.was and m.cycle = i.cycle and m.attempt = i.attempt';

// Attempts

/** The consumer holds the lease, if there is one, and the scheduler reads the row when that is released. */
const IN_FLIGHT = { from: ['waiting'], input: POSITION, where: AT_POSITION, notifies: false } as const;

export const countCrash: Transition<Message> = { ...IN_FLIGHT, set: { deaths: 'm.deaths + 1' } };
export const uncountCrash: Transition<Message> = { ...IN_FLIGHT, set: { deaths: 'greatest(m.deaths - 1, 0)' } };

/** Makes the next attempt due after `delay` ms. */
export const postpone = (delay: number): Transition<Message> => ({
  ...IN_FLIGHT,
  input: { ...POSITION, delay: ['int8', () => Math.round(delay)] },
  set: { due_at: `now() + i.delay * interval '1 ms'` },
});

/** Hides messages from the next sweep, unless an attempt has ended meanwhile and they are no longer `overdue` ms late. */
export const markSwept = (overdue: number): Transition => ({
  from: ['waiting'],
  input: { overdue: ['int8', () => Math.round(overdue)] },
  // `coalesce` keeps the planner from reading all waiting messages through the index on `due_at`.
  where: `coalesce(m.due_at, 'infinity') < now() - i.overdue * interval '1 ms'`,
  set: { due_at: 'now()' },
});

/** The caller must have locked the rows. */
export const beginCycle: Transition = { from: ['waiting', 'dead'], to: 'waiting' };

/** Processes the current content once more, if its body was kept. */
export const repeat: Transition<Message> = {
  from: ['waiting', 'stored', 'deleted'],
  to: 'waiting',
  input: POSITION,
  where: `${AT_POSITION} and (select i.was = 'waiting' or kept_cycle = i.cycle from ingestion.message_bodies where message_id = i.message_id)`,
};

/** Records another death of a dead letter that was sent back to its program. An attempt in flight can then no longer be settled. */
export const markDead: Transition<Message & { arrived: Arrived; dead: Dead }> = {
  from: ANY_STATE,
  to: 'dead',
  input: {
    ...POSITION,
    ...columnsVia(({ dead }: { dead: Dead }) => dead, ERROR),
    title: ['text', ({ dead }) => dead.title],
    failure: [
      'text',
      (message) =>
        failureLineOf({
          message,
          outcome: { state: 'dead', ...message.dead },
          endedAt: new Date(),
          durationMs: undefined,
        }),
    ],
  },
  // Erasing a stored message does not change its position.
  where: `${AT_POSITION} and m.erased_cycle is distinct from m.cycle`,
  set: {
    ...copied(ERROR),
    attempt: 'm.attempt + 1',
    deaths: '0',
    died_at: 'now()',
    title: 'i.title',
    failures: withFailure('i.failure'),
  },
  body: ({ arrived }) => arrived,
};

/** Links the first message of an idempotency key to the latest one. */
export const reuseKey: Transition<Identified & { latest: string }> = {
  from: ANY_STATE,
  input: { latest: ['uuid', ({ latest }) => latest] },
  set: { reused_as: 'i.latest' },
  notifies: false,
};

// Lanes and groups

type Placed = Pick<Arrived, 'messageId' | 'placement'>;
/** An item without a placement keeps its lane and group. An empty key arrives as null. */
const TAKES_PLACEMENT = {
  lane: 'coalesce(i.lane, m.lane)',
  group_key: `case when i.lane is null then m.group_key else coalesce(i.group_key, '') end`,
};
const PLACES = { from: ['waiting'], input: PLACEMENT, set: TAKES_PLACEMENT } as const;

/** Hands a message that has used tickets over to the scheduler. */
export const adopt: Transition<Message> = {
  ...PLACES,
  input: { ...POSITION, ...PLACEMENT },
  where: `${AT_POSITION} and m.lane is null`,
};

/** A redriven message that still has a position in its group keeps it, because later ones rely on that. The caller must notify the scheduler. */
export const assignGroup: Transition<Placed> = {
  ...PLACES,
  where: `not exists (select from ingestion.line e where e.message_id = i.message_id and e.group_key <> '')`,
  notifies: false,
};

/** The caller must then run the SQL function `regroup`, which moves the entries of the scheduler. */
export const changeGroup: Transition<Placed> = {
  ...PLACES,
  from: ANY_STATE,
  where: 'm.lane is not null',
  notifies: false,
};

// Versions of source rows

/** A message as it was read, and a newer version of it. */
type Superseded = Message & { arrived: Arrived };
const arrivedOf = ({ arrived }: Superseded) => arrived;
const VERSION: Columns<Superseded> = {
  ...POSITION,
  ...columnsVia(arrivedOf, { ...ARRIVED, ...PLACEMENT }),
  known: ['int8', ({ version }) => version?.number ?? 0],
};
const AT_VERSION = `${AT_POSITION} and coalesce(m.version, 0) = i.known`;
const TAKES_VERSION = { ...copied(ARRIVED), ...TAKES_PLACEMENT };

/** Records a newer version with the same content, or the first version. The kind or source of its table may have changed, too. */
export const raiseVersion: Transition<Arrived> = {
  from: ANY_STATE,
  input: ARRIVED,
  where: 'm.version is null or (m.version < i.version and m.content is not distinct from i.content)',
  set: { ...copied(ARRIVED), row_key: 'coalesce(m.row_key, i.row_key)' },
  notifies: false,
};

/** Begins a cycle with new content. An erasure only applies to the content that it found, so an erased message continues, too. */
export const beginVersion: Transition<Superseded> = {
  from: ANY_STATE,
  to: 'waiting',
  input: VERSION,
  where: `${AT_VERSION} and (m.state <> 'discarded' or m.reason = 'erased')`,
  set: { ...TAKES_VERSION, title: `case when m.reason is distinct from 'erased' then m.title end` },
  body: arrivedOf,
};

/** A message that an operator has discarded gets the new content, but stays discarded. */
export const followVersion: Transition<Superseded> = {
  from: ['discarded'],
  to: 'discarded',
  input: VERSION,
  where: `${AT_VERSION} and m.reason is distinct from 'erased'`,
  set: TAKES_VERSION,
  body: arrivedOf,
};

/**
 * Replaces the digest with one that no row has, so that the next version is processed even if its content has not changed. A deletion that
 * failed keeps its null, which the balance relies on, so it has to be redriven at the desk.
 * A repair uses this instead of a rerun in the source, because its rows are scattered.
 */
export const forgetContent: Transition = {
  from: ['stored', 'deleted', 'dead'],
  input: { content: ['uuid', () => '00000000-0000-0000-0000-000000000000'] },
  where: `m.version is not null and (m.state <> 'dead' or m.content is not null)`,
  set: { content: 'i.content' },
  notifies: false,
};

/** Takes a message out of the balance. If its source row is published again, it continues with that version. */
export const retire: Transition = {
  from: ['stored', 'deleted', 'discarded'],
  to: 'deleted',
  where: `m.state <> 'deleted' or m.content = '${FILTERED}'`,
  set: { version: 'coalesce(m.version, 0)', content: 'null' },
  notifies: false,
};

/** Retires a row of a copy whose key was replaced. Source rows are not ordered, so even a dead one blocks nothing in the scheduler. */
export const retireReplaced: Transition = {
  ...retire,
  from: [...retire.from, 'dead'],
  where: `m.state <> 'deleted' or m.content is not null`,
};

// Actions of operators

type Selected = Identified & { revision: number; operation: string; newSource?: string | undefined };
const SELECTED: Columns<Selected> = {
  revision: ['int4', ({ revision }) => revision],
  operation: ['uuid', ({ operation }) => operation],
  source: ['text', ({ newSource }) => newSource],
};
const ACTION = { input: SELECTED, where: 'm.revision = i.revision', set: { operation: 'i.operation' } };

export const redrive: Transition<Selected> = { ...ACTION, from: ['dead'], to: 'waiting' };
export const edit: Transition<Selected> = {
  ...redrive,
  set: { ...ACTION.set, source: 'coalesce(i.source, m.source)' },
};
/** Sends a dead letter of another program back once more. */
export const sendAgain: Transition<Selected> = { ...redrive, from: ['stored'] };
export const discard: Transition<Selected> = { ...ACTION, from: ['dead'], to: 'discarded' };
export const restore: Transition<Selected> = { ...ACTION, from: ['discarded'], to: 'dead' };

/** Gives a redriven message another ID, unless that is taken. The caller must notify the scheduler of the new ID. */
export const rename: Transition<Identified & { newId: string }> = {
  from: ['waiting'],
  input: { new_id: ['uuid', ({ newId }) => newId] },
  where: 'not exists (select from ingestion.messages o where o.message_id = i.new_id)',
  set: { message_id: 'i.new_id' },
  notifies: false,
};

// Erasure

const unlessSucceeded = (value: string) => `case when m.state not in ('stored', 'deleted') then ${value} end`;

/**
 * Removes the content, and discards the message unless it has succeeded, so that an attempt in flight can no longer be settled. With
 * `keepsKeys`, the same selection finds it again. The caller must release its group.
 */
export const erase = (actor: string, keepsKeys: boolean): Transition => ({
  from: ANY_STATE,
  input: { actor: ['text', () => actor] },
  set: {
    ...cleared('due_at', 'error_stack', 'failures', 'owner'),
    erased_cycle: 'm.cycle',
    state: `coalesce(${unlessSucceeded(`'discarded'`)}, m.state)`,
    changed_at: `case when m.state in ('waiting', 'dead') then now() else m.changed_at end`,
    died_at: unlessSucceeded('coalesce(m.died_at, now())'),
    title: unlessSucceeded(`'(erased)'`),
    reason: unlessSucceeded(`'erased'`),
    error_kind: unlessSucceeded(`'erased'`),
    error_message: unlessSucceeded(`concat('erased by ', i.actor)`),
    cause_key: unlessSucceeded(`'${causeKey('erased', 'erased', 'erased')}'::uuid`),
    ...(!keepsKeys && {
      group_key: `case when m.lane is not null then '' end`,
      // The key of an existing row is needed to notice if its source loses it. Otherwise, the balance only needs to know that there was one.
      row_key: `case when m.content is null and m.row_key is not null then '{}' else m.row_key end`,
    }),
  },
  notifies: false,
});

/** Removes the title and errors of a deleted row's earlier versions. An attempt of the deletion overwrites them itself. */
export const eraseEarlierVersions: Transition = {
  from: ['waiting', 'discarded'],
  where: `m.state = 'discarded' or m.attempt = 0`,
  set: {
    ...cleared('error_stack', 'failures'),
    title: `case when m.state = 'discarded' then m.kind end`,
    error_message: `case when m.state = 'discarded' then '${ERASED_TEXT}' end`,
    cause_key: `case when m.state = 'discarded' then md5(concat_ws(e'\\n', m.reason, m.error_kind, '${ERASED_TEXT}'))::uuid end`,
  },
  notifies: false,
};

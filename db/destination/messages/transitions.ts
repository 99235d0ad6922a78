// Defines every update to an existing message, except settling an attempt (`settle.ts`) and the scheduler's SQL functions. The `messages`
// table is the source of truth for message state. Any update based on an earlier read is a compare-and-swap, so duplicates, retries and
// stale writes are no-ops. `change.ts` applies these transitions, and those of `letter-transitions.ts`.
import { causeKey } from '../../../messages/cause.ts';
import { FILTERED } from '../../../messages/content.ts';
import { ERASED_TEXT } from '../../../messages/erased.ts';
import type { Arrived, KeptMessage, Message } from '../../../messages/message.ts';
import { DELETED_ROWS } from '../../../messages/placement.ts';
import { ABORTED_BY } from '../../../messages/record.ts';
import { keptTitleOf } from '../../../messages/title.ts';
import { type Columns, columnsVia } from '../../bulk.ts';
import { PLACEMENT } from '../scheduler/pending.ts';
import { cleared, copied, type Identified, type Transition } from './change.ts';
import { ARRIVED, ERROR } from './columns.ts';
import {
  ANY_STATE,
  AT_POSITION,
  DIGEST_OF_TEXTS,
  POSITION,
  QUOTING,
  type QuotingTexts,
  TAKES_PLACEMENT,
} from './transition-parts.ts';

// Attempts

/** Base for changes to a message being processed. They need not notify the scheduler, which rereads the row when the lease is released. */
const IN_FLIGHT = { from: ['waiting'], input: POSITION, where: AT_POSITION, notifies: false } as const;

export const countCrash: Transition<Message> = { ...IN_FLIGHT, set: { deaths: 'm.deaths + 1' } };
export const uncountCrash: Transition<Message> = { ...IN_FLIGHT, set: { deaths: 'greatest(m.deaths - 1, 0)' } };

/** Counts an attempt whose message was canceled before the attempt was known to have started. */
export const countAborted: Transition<Message> = {
  ...IN_FLIGHT,
  from: ['discarded'],
  where: `m.reason = 'canceled' and m.cycle = i.cycle and m.attempt = i.attempt`,
  set: {
    attempt: 'm.attempt + 1',
    was_aborted: 'true',
    error_message: `replace(m.error_message, 'canceled by ', '${ABORTED_BY}')`,
  },
};

/** Notes when a message with a unique key has ended. Messages that were committed before then are dropped, however late a poll sees them. */
export const freeKey: Transition = {
  from: ['stored', 'dead'],
  set: {
    freed_at: `coalesce(nullif(current_setting('ingestion.ended_at', true), '')::timestamptz, clock_timestamp())`,
  },
  notifies: false,
};

/** Schedules the next attempt for `delay` ms from now. */
export const postpone = (delay: number): Transition<Message> => ({
  ...IN_FLIGHT,
  input: { ...POSITION, delay: ['int8', () => Math.round(delay)] },
  set: { due_at: `now() + i.delay * interval '1 ms'` },
});

/** Resets the due time, so that the next sweep skips these messages. Only affects those that are still overdue by the given number of milliseconds. */
export const markSwept = (overdue: number): Transition => ({
  from: ['waiting'],
  input: { overdue: ['int8', () => Math.round(overdue)] },
  // `coalesce` keeps the planner from reading all waiting messages through the index on `due_at`.
  where: `coalesce(m.due_at, 'infinity') < now() - i.overdue * interval '1 ms'`,
  set: { due_at: 'now()' },
});

/** Starts a new cycle without a compare-and-swap, so the caller must have locked the rows. */
export const beginCycle: Transition = { from: ['waiting', 'dead'], to: 'waiting' };

/** Reruns a message with its current content, if the body was kept. */
export const repeat: Transition<Message> = {
  from: ['waiting', 'stored', 'deleted'],
  to: 'waiting',
  input: POSITION,
  where: `${AT_POSITION} and (select i.was = 'waiting' or kept_cycle = i.cycle from ingestion.message_bodies where message_id = i.message_id)`,
};

export type MaskedTexts = Identified & QuotingTexts & { digest: string; causeKey: string | undefined };

/** Replaces the texts of a message after its kind has begun to hide more. No letter enters or leaves a cause that an operation is working on. */
export const maskTexts: Transition<MaskedTexts> = {
  from: ANY_STATE,
  input: { ...QUOTING, digest: ['text', ({ digest }) => digest], cause_key: ['uuid', (one) => one.causeKey] },
  where: `${DIGEST_OF_TEXTS} = i.digest`,
  set: {
    ...copied(QUOTING),
    cause_key: `case when i.cause_key is null or exists (
      select from ingestion.operations where finished_at is null and (filter ->> 'cause_key')::uuid in (m.cause_key, i.cause_key))
      then m.cause_key else i.cause_key end`,
  },
  notifies: false,
};

/** Points an idempotency key's first message at its latest message. */
export const reuseKey: Transition<Identified & { latest: string }> = {
  from: ANY_STATE,
  input: { latest: ['uuid', ({ latest }) => latest] },
  set: { reused_as: 'i.latest' },
  notifies: false,
};

// Lanes and groups

type Placed = Pick<Arrived, 'messageId' | 'placement'>;
const PLACES = { from: ['waiting'], input: PLACEMENT, set: TAKES_PLACEMENT } as const;

/** Moves a ticket-driven message into the scheduler. */
export const adopt: Transition<Message> = {
  ...PLACES,
  input: { ...POSITION, ...PLACEMENT },
  where: `${AT_POSITION} and m.lane is null`,
};

/** Assigns a redriven message's lane and group, unless it is still queued in a group, where others wait for it. Callers must notify the scheduler. */
export const assignGroup: Transition<Placed> = {
  ...PLACES,
  where: `not exists (select from ingestion.line e where e.message_id = i.message_id and e.group_key <> '')`,
  notifies: false,
};

/** The caller must then run the `regroup` SQL function to move the scheduler entries. */
export const changeGroup: Transition<Placed> = {
  ...PLACES,
  from: ANY_STATE,
  where: 'm.lane is not null and not ingestion.is_unplaced(m.debounce)',
  notifies: false,
};

/**
 * Completes a job from SQL. Its `error`, if any, is why no consumer may run it. A canceled job whose key was used again has the same
 * position, but another `life`. The caller moves the parked entry.
 */
export const place: Transition<KeptMessage> = {
  from: ['waiting'],
  input: { ...PLACEMENT, ...ERROR, title: ['text', keptTitleOf], life: ['int8', ({ life }) => life] },
  where: `ingestion.is_unplaced(m.debounce) and round(date_part('epoch', m.first_seen_at) * 1e6) = i.life`,
  set: { ...TAKES_PLACEMENT, title: 'i.title', error_kind: 'i.error_kind', error_message: 'i.error_message' },
  notifies: false,
};

// Source row versions

/** A message as last read, together with the newer version that has arrived. */
type Superseded = Message & { arrived: Arrived };
const arrivedOf = ({ arrived }: Superseded) => arrived;
const VERSION: Columns<Superseded> = {
  ...POSITION,
  ...columnsVia(arrivedOf, { ...ARRIVED, ...PLACEMENT }),
  known: ['int8', ({ version }) => version?.number ?? 0],
};
const AT_VERSION = `${AT_POSITION} and coalesce(m.version, 0) = i.known`;
const TAKES_VERSION = { ...copied(ARRIVED), ...TAKES_PLACEMENT };

/** Records a message's first version, or a newer version with unchanged content. Also updates the kind and source, which may have changed. */
export const raiseVersion: Transition<Arrived> = {
  from: ANY_STATE,
  input: ARRIVED,
  where: 'm.version is null or (m.version < i.version and m.content is not distinct from i.content)',
  set: { ...copied(ARRIVED), row_key: 'coalesce(m.row_key, i.row_key)' },
  notifies: false,
};

/** Starts a new cycle with new content. This also revives erased messages, because an erasure covers only the content that existed at the time. */
export const beginVersion: Transition<Superseded> = {
  from: ANY_STATE,
  to: 'waiting',
  input: VERSION,
  where: `${AT_VERSION} and (m.state <> 'discarded' or m.reason = 'erased')`,
  set: { ...TAKES_VERSION, title: `case when m.reason is distinct from 'erased' then m.title end` },
  body: arrivedOf,
};

/** Updates the content of a message that an operator discarded. The message stays discarded. */
export const followVersion: Transition<Superseded> = {
  from: ['discarded'],
  to: 'discarded',
  input: VERSION,
  where: `${AT_VERSION} and m.reason is distinct from 'erased'`,
  set: TAKES_VERSION,
  body: arrivedOf,
};

/** No row has this digest. */
const FORGOTTEN: Columns<Identified> = { content: ['uuid', () => '00000000-0000-0000-0000-000000000000'] };

/**
 * Restores a discarded message whose source row has changed since, and forgets its content, so that a repair replaces it even if the
 * change was a deletion. An erased one needs no restore.
 */
export const reopen: Transition = {
  from: ['discarded'],
  to: 'dead',
  input: FORGOTTEN,
  where: `m.reason is distinct from 'erased'`,
  set: { content: 'i.content' },
};

/**
 * Overwrites the content digest with a dummy value, so that a republished row is processed even if it is unchanged. Repairs need this
 * because a source can only force reprocessing for key ranges, not for scattered rows. Dead-lettered deletions are skipped, because the
 * balance relies on their digest being null. They must be redriven from the desk.
 */
export const forgetContent: Transition = {
  from: ['stored', 'deleted', 'dead'],
  input: FORGOTTEN,
  where: `m.version is not null and (m.state <> 'dead' or m.content is not null)`,
  set: { content: 'i.content' },
  notifies: false,
};

/** Removes a message from the balance. Republishing the source row revives the message with the new version. */
export const retire: Transition = {
  from: ['stored', 'deleted', 'discarded'],
  to: 'deleted',
  where: `m.state <> 'deleted' or m.content = '${FILTERED}'`,
  set: { version: 'coalesce(m.version, 0)', content: 'null' },
  notifies: false,
};

/**
 * When a copied table gets a new key, this takes the messages that use the old key out of the balance. Unlike `retire`, it also applies to
 * dead letters. That is safe because a message from a source table never blocks a group.
 */
export const retireReplaced: Transition = {
  ...retire,
  from: [...retire.from, 'dead'],
  where: `m.state <> 'deleted' or m.content is not null`,
};

// Operator actions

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
/** Resends a dead letter that was already sent back to another program. */
export const sendAgain: Transition<Selected> = { ...redrive, from: ['stored'] };
export const discard: Transition<Selected> = {
  ...ACTION,
  from: ['dead'],
  to: 'discarded',
  // A group key comes from a row's data, so it must not outlive the row's deletion.
  set: {
    ...ACTION.set,
    group_key: `case when m.version is not null and m.content is null and m.group_key <> '' then '${DELETED_ROWS}' else m.group_key end`,
  },
};
export const restore: Transition<Selected> = { ...ACTION, from: ['discarded'], to: 'dead' };

/** Gives a redriven message a new ID, unless that ID is taken. The caller must notify the scheduler of the new ID. */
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
 * Erases a message's content. Unless it has succeeded, also discards it, so that a running attempt cannot be settled. With `keepsKeys`, the
 * group and row keys remain, so that a repeated erasure still finds the message. The caller must unblock the message's group.
 */
export const erase = (actor: string, keepsKeys: boolean): Transition => ({
  from: ANY_STATE,
  input: { actor: ['text', () => actor] },
  set: {
    ...cleared('due_at', 'error_stack', 'failures', 'owner', 'debounce', 'canceled_by'),
    erased_cycle: 'm.cycle',
    deaths: '0',
    state: `coalesce(${unlessSucceeded(`'discarded'`)}, m.state)`,
    changed_at: `case when m.state in ('waiting', 'dead') then now() else m.changed_at end`,
    died_at: unlessSucceeded('coalesce(m.died_at, now())'),
    title: unlessSucceeded(`'(erased)'`),
    // The balance still has to count a replaced message.
    reason: `coalesce(${unlessSucceeded(`'erased'`)}, m.reason)`,
    error_kind: unlessSucceeded(`'erased'`),
    error_message: unlessSucceeded(`concat('erased by ', i.actor)`),
    cause_key: unlessSucceeded(`'${causeKey('erased', 'erased', 'erased')}'::uuid`),
    ...(!keepsKeys && {
      group_key: `case when m.lane is not null then '' end`,
      // If the source row still exists, keep its key so that we can detect when it disappears. If it was deleted, the balance only needs a placeholder.
      row_key: `case when m.content is null and m.row_key is not null then '{}' else m.row_key end`,
    }),
  },
  notifies: false,
});

/** After a source row is deleted, clears its message's old title and errors. Skipped if an attempt to process the deletion already replaced them. */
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

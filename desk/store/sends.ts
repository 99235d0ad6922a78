// The table `letter_sends` has a record for each send of another program's letter. This file starts sends, and ends those that fail.
// `watches.ts` follows the others to their end. Every statement locks a message before its send.
import { escapeUnicode, type Failure } from '../../messages/failure.ts';
import type { SendOrigin, SendState } from '../../messages/letter-facts.ts';
import type { Position, Query } from '../../messages/steps.ts';
import { bulkOf, type Columns } from '../../db/bulk.ts';
import { ID, updateOf } from '../../db/destination/messages/change.ts';
import { escapeFailure, writeOrEscape } from '../../db/destination/messages/encoding.ts';
import { giveBack, returnToDesk } from '../../db/destination/messages/letter-transitions.ts';
import { IDENTITY, type Identity } from './sent-back.ts';

export interface SendKey {
  messageId: string;
  cycle: number;
  origin: SendOrigin;
}

/** `queue` receives the letter, and `deadLetterQueue` would receive its next death. Either is undefined if there is none. */
export interface Send extends SendKey, Position {
  queue: string | undefined;
  deadLetterQueue: string | undefined;
  /** Only a canary has this. It is how long its failure may spend in delay queues, in milliseconds. */
  canaryDetour?: number | undefined;
  /** The letter's queue drops it after this many milliseconds. */
  dropsAfter?: number | undefined;
  /** Replaces the body of a letter that fails or is given back, to undo the choice of a queue that it has never reached. */
  restoredBody?: Buffer | undefined;
}

/** The encoding of the database may lack the characters of a queue's name. */
export const encodeQueue = (name = ''): string => encodeURIComponent(name.toWellFormed());

const KEY: Columns<SendKey> = {
  ...ID,
  cycle: ['int4', ({ cycle }) => cycle],
  origin: ['text', ({ origin }) => origin],
};
const KEYS = bulkOf(KEY);
const HAS_KEY = '(s.message_id, s.cycle, s.origin) = (i.message_id, i.cycle, i.origin)';

const SEND: Columns<Send> = {
  ...KEY,
  attempt: ['int4', ({ attempt }) => attempt],
  queue: ['text', ({ queue }) => encodeQueue(queue)],
  dead_letter_queue: ['text', ({ deadLetterQueue }) => encodeQueue(deadLetterQueue)],
  canary_detour: ['int4', ({ canaryDetour }) => canaryDetour],
  drops_after: ['int8', ({ dropsAfter }) => dropsAfter],
};

/** Inserts the sends of `rows`, which needs the columns of `SEND`, and the message's `kind` and `operation`. */
const insertOf = (rows: string, more: Readonly<Record<string, string>>) => `
  insert into ingestion.letter_sends (message_id, cycle, origin, attempt, kind, operation, queue, dead_letter_queue, canary_detour, expires_at,
                                      ${Object.keys(more).join(', ')})
  select message_id, cycle, origin, attempt, kind, case when origin = 'redrive' then operation end, coalesce(queue, ''),
         coalesce(dead_letter_queue, ''), canary_detour, now() + drops_after * interval '1 ms', ${Object.values(more).join(', ')} from ${rows}`;

const overwriting = (...columns: string[]) =>
  `on conflict (message_id, cycle, origin) do update set ${columns.map((name) => `${name} = excluded.${name}`).join(', ')}`;

/** The state of a waiting letter, of its operation and of its last send. */
export interface LetterStanding extends Position {
  messageId: string;
  /** Set while the letter waits for an automatic retry. A redrive clears it. */
  error: Failure | null;
  /** The operation that has redriven the letter, if any. */
  operation: string | null;
  isCanary: boolean;
  isCanceled: boolean;
  /** Why the operation waits. */
  waitsFor: string | null;
  /** Milliseconds since the letter's retry was due, or since the operation took it. */
  age: number;
  /** Set if the broker has confirmed the letter in this cycle. `rounds` counts the attempts since. */
  open: { queue: string; age: number; rounds: number } | null;
}

export const IS_OPEN = `state in ('queued', 'delivered', 'watching')`;
const millisecondsSince = (time: string) => `date_part('epoch', now() - ${time}) * 1000`;

const STANDINGS = `
  select m.message_id as "messageId", m.cycle, m.attempt, o.id as operation, o.waits_for as "waitsFor",
         case when m.error_kind is not null then json_build_object('kind', m.error_kind, 'message', m.error_message) end as error,
         (o.max_dead_share is not null and o.state <> 'cancelled') is true as "isCanary", (o.state = 'cancelled') is true as "isCanceled",
         ${millisecondsSince('m.due_at')} as age,
         (select json_build_object('queue', queue, 'age', ${millisecondsSince('sent_at')}, 'rounds', m.attempt - attempt)
            from ingestion.letter_sends where message_id = m.message_id and cycle = m.cycle and sent_at is not null and ended_at is null limit 1) as open
    from unnest($1::uuid[]) as i (id) cross join lateral (select * from ingestion.messages where message_id = i.id limit 1) m
    left join lateral (select * from ingestion.operations where id = m.operation limit 1) o on true
   where m.state = 'waiting'`;

/** Leaves out the letters that no longer wait. */
export async function readStandings(query: Query, messageIds: readonly string[]): Promise<Map<string, LetterStanding>> {
  const rows = await query<LetterStanding>(STANDINGS, [messageIds]);
  for (const { open } of rows) if (open) open.queue = decodeURIComponent(open.queue);
  return new Map(rows.map((row) => [row.messageId, row]));
}

/** A letter that goes to its service has an `identity`, and one that we give back has a `deliveryHash`. We recognize it by that. */
export type NewSend = Send & { identity?: Identity | undefined; deliveryHash?: string | undefined };

const NEW_SENDS = bulkOf<NewSend>({
  ...Object.fromEntries(
    Object.entries(IDENTITY).map(([name, [type, valueOf]]) => [
      name,
      [type, ({ identity }: NewSend) => identity && valueOf(identity)],
    ]),
  ),
  ...SEND,
  delivery_hash: ['uuid', ({ deliveryHash }) => deliveryHash],
});
const IDENTITY_NAMES = Object.keys(IDENTITY).join(', ');

// A cycle has one send, so a second start means that a crash or an outage has hidden the outcome of the first.
const START = `
  with letters as materialized (
    select i.*, m.* from (select * from ${NEW_SENDS.unnest(2)} order by message_id) i cross join lateral (
      select kind, operation, case when error_kind is not null then due_at end as retry_due_at from ingestion.messages
       where message_id = i.message_id and (cycle, attempt) = (i.cycle, i.attempt)
         and array_position(case when i.origin = 'return' then '{waiting,dead}'::text[] else '{waiting}' end, state) is not null for update) m
  ), kept as (
    update ingestion.message_bodies set kept_until = coalesce(now() + $1::float8 * interval '1 ms', 'infinity')
     where message_id = any (array(select message_id from letters where origin <> 'return'))
  ), identified as (
    insert into ingestion.sent_letters as s (${IDENTITY_NAMES}, cycle, retried_at)
    select ${IDENTITY_NAMES}, cycle, case when origin = 'retry' then now() end from letters where origin <> 'return'
        on conflict (message_id) do update
       set cycle = excluded.cycle, route = excluded.route, queue_hash = excluded.queue_hash, retried_at = excluded.retried_at, came_back = null,
           body_hash = excluded.body_hash, id_hash = excluded.id_hash,
           repeated = case when s.cycle = excluded.cycle then s.repeated || s.cycle else s.repeated end
  )
  ${insertOf('letters', { state: `'sending'`, delivery_hash: 'delivery_hash', retry_due_at: `case when origin = 'return' then retry_due_at end` })}
  ${overwriting('state', 'attempt', 'queue', 'dead_letter_queue', 'canary_detour', 'expires_at', 'delivery_hash', 'retry_due_at', 'started_at')},
     sent_at = null, delivered_at = null, watch_until = null, ended_at = null
  returning message_id as id`;

/**
 * Records sends before they are published, because a letter can die again before the broker has confirmed it. Keeps their bodies for
 * `keepFor` milliseconds. Leaves out the letters that have moved on, so that a stalled consumer cannot send the next retry early.
 */
export async function startSends<Some extends NewSend>(query: Query, sends: readonly Some[], keepFor: number) {
  const rows = await query<{ id: string }>(START, [keepFor === Infinity ? null : keepFor, ...NEW_SENDS.values(sends)]);
  const started = new Set(rows.map(({ id }) => id));
  return sends.filter(({ messageId }) => started.has(messageId));
}

const SENDS = bulkOf(SEND);
const ENDING: Columns<Send> = { ...SEND, restored_body: ['bytea', ({ restoredBody }) => restoredBody] };
const CONFIRMED_SENDS = bulkOf(ENDING);

// A letter that has already died again has ended its send.
const CONFIRM = `
  with given as materialized (select * from ${CONFIRMED_SENDS.unnest()}), returned as (
    ${updateOf(giveBack, 'm.message_id = i.message_id', `(select * from given where origin = 'return' order by message_id) i`)}
    returning m.message_id, m.lane, i.restored_body
  ), restored as (
    update ingestion.message_bodies b set body = r.restored_body from returned r
     where b.message_id = any (array(select message_id from returned where restored_body is not null)) and b.message_id = r.message_id
  ), confirmed as (
    update ingestion.letter_sends s
       set sent_at = now(), state = case when i.origin = 'return' then 'given_back' else 'queued' end, ended_at = case when i.origin = 'return' then now() end
      from given i where ${HAS_KEY} and s.state = 'sending' and (i.origin <> 'return' or i.message_id in (select message_id from returned))
  )
  select ingestion.look_again(array(select message_id from returned where lane is not null))`;

/** Records that the broker has taken the letters. That starts their watch, or ends those that we have given back. */
export async function confirmSends(query: Query, sends: readonly Send[]): Promise<void> {
  if (sends.length > 0) await query(CONFIRM, CONFIRMED_SENDS.values(sends));
}

const CONFIRM_LATE = `
  update ingestion.letter_sends s set state = 'queued', sent_at = now() from ${KEYS.unnest()} where ${HAS_KEY} and s.state = 'sending'`;

/** Starts the watch of letters whose attempt shows that the broker has taken them, although `confirmSends` has failed. */
export async function confirmLate(query: Query, sends: readonly SendKey[]): Promise<void> {
  if (sends.length > 0) await query(CONFIRM_LATE, KEYS.values(sends));
}

const WITHDRAW = `
  with withdrawn as (delete from ingestion.letter_sends s using ${KEYS.unnest()} where ${HAS_KEY} and s.state = 'sending')
  update ingestion.sent_letters s set cycle = 0, retried_at = null
    from ${KEYS.unnest()} where s.message_id = i.message_id and s.cycle = i.cycle and i.origin <> 'return'`;

/** Call this if the broker has certainly not taken the letters, so that the next try does not count as a repeat. */
export async function withdrawSends(query: Query, sends: readonly SendKey[]): Promise<void> {
  if (sends.length > 0) await query(WITHDRAW, KEYS.values(sends));
}

const ADOPT = `
  ${insertOf(
    `(select i.*, m.kind, m.operation from ${SENDS.unnest(2)} join ingestion.messages m using (message_id)) letters`,
    { state: '$1::text', sent_at: 'now()', watch_until: `case when $1 = 'watching' then now() end` },
  )}
  on conflict do nothing`;

/** Records a send in `state` for each sent letter that lacks one. With `watching`, its watch time counts as already over. */
export async function adoptSends(query: Query, sends: readonly Send[], state: 'queued' | 'watching'): Promise<void> {
  if (sends.length > 0) await query(ADOPT, [state, ...SENDS.values(sends)]);
}

/** A send that ends without a death. `error` is that of the service. */
export interface FailedSend extends Send {
  state: Extract<SendState, 'not_sent' | 'unknown'>;
  why: string;
  error: Failure;
}

const FAILED_SENDS = bulkOf<FailedSend>({
  ...ENDING,
  ...returnToDesk.input,
  end_state: ['text', ({ state }) => state],
  why: ['text', ({ why }) => why],
});

// Without its progress, a letter starts with the send again.
const FAIL = `
  with changed as (
    ${updateOf(returnToDesk, 'm.message_id = i.message_id', `(select * from ${FAILED_SENDS.unnest()} order by message_id) i`)}
    returning i.*, m.kind, m.operation
  ), reset as (
    update ingestion.message_bodies b set progress = null, body = coalesce(c.restored_body, b.body) from changed c
     where b.message_id = any (array(select message_id from changed)) and b.message_id = c.message_id
       and (b.progress is not null or c.restored_body is not null)
  )
  ${insertOf('changed', { state: 'end_state', why: 'why', ended_at: 'now()' })} ${overwriting('state', 'why', 'ended_at')}
  returning message_id as id`;

/** Returns the letters to the desk, and resolves with their IDs. Skips those that have died again or were canceled. */
export const failSends = async (query: Query, sends: readonly FailedSend[]): Promise<string[]> =>
  writeOrEscape(
    sends,
    (send) => ({ ...send, why: escapeUnicode(send.why), error: escapeFailure(send.error) }),
    async (some) => (await query<{ id: string }>(FAIL, FAILED_SENDS.values(some))).map(({ id }) => id),
  );

/** Finds the errors that these letters had before an operator redrove them. A letter that was sent `again` had none. */
export async function readErrorsBeforeRedrive(query: Query, messageIds: readonly string[]) {
  const rows = await query<{ id: string; message: string }>(
    `select m.message_id as id, a.error_message as message
       from ingestion.messages m join ingestion.acts a on a.operation = m.operation and a.message_id = m.message_id
       join ingestion.operations o on o.id = a.operation where m.message_id = any ($1::uuid[]) and not o.again`,
    [messageIds],
  );
  return new Map(rows.map(({ id, message }) => [id, message]));
}

/** Shows why a redrive waits for a queue. Pass undefined once it no longer does. */
export async function noteWaitForQueue(query: Query, operation: string, queue: string, reason: string | undefined) {
  await query(
    `update ingestion.operations set waits_for = $3, waits_for_queue = $2
      where id = $1 and waits_for is distinct from $3 and ($3 is not null or waits_for_queue = $2)`,
    [operation, queue, reason ?? null],
  );
}

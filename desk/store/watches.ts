// Moves open sends through their states, one statement for all sends to a queue. Times are epoch milliseconds on the database's clock.
import type { SendState } from '../../messages/letter-facts.ts';
import type { Position } from '../../messages/steps.ts';
import { type Pool, rowsOf } from '../../db/pool.ts';
import { updateOf } from '../../db/destination/messages/change.ts';
import { endWatch } from '../../db/destination/messages/letter-transitions.ts';
import { encodeQueue, IS_OPEN, type Send } from './sends.ts';

/** Identifies the open sends from one dead-letter queue to one queue. `kind` is the name that the kind had when they started. */
export interface Watch {
  kind: string;
  deadLetterQueue: string | undefined;
  queue: string;
}

export type OpenState = Extract<SendState, 'queued' | 'delivered' | 'watching'>;

/** The send that is next to leave a state. `time` is when it entered that state, or when its watch is over if it is `watching`. */
export interface FirstSend {
  time: number;
  operation: string | null;
  mayExpire: boolean;
}

export type OpenWatch = Watch & Partial<Record<OpenState, FirstSend>>;

/** Together with `IS_OPEN`, this order uses the index `letter_sends_open`. */
const TIME = 'coalesce(watch_until, delivered_at, sent_at)';
const OF_WATCH = `kind = $1 and dead_letter_queue = $2 and queue = $3`;
const valuesOf = ({ kind, deadLetterQueue, queue }: Watch) => [kind, encodeQueue(deadLetterQueue), encodeQueue(queue)];

export const epochOf = (time: string): string => `date_part('epoch', ${time}) * 1000`;
export const timeOf = (parameter: string): string => `to_timestamp(${parameter}::float8 / 1000)`;

/** A canceled canary is watched like any other redrive. */
const IS_CANARY = `(canary_detour is not null and (select state <> 'cancelled' from ingestion.operations where id = operation) is true)`;

const firstAfter = (condition: string) => `
  select kind, dead_letter_queue, queue, state, ${TIME} as time, operation, expires_at from ingestion.letter_sends
   where ${IS_OPEN} and ${condition} order by 1, 2, 3, 4, 5 limit 1`;

// This skips through the index, so its cost does not grow with the number of sends.
const OPEN_WATCHES = `
  with recursive firsts as (
    select first.* from unnest($1::text[]) name cross join lateral (${firstAfter('kind = name')}) first
     union all
    select next.* from firsts f cross join lateral (
      ${firstAfter('kind = f.kind and (dead_letter_queue, queue, state) > (f.dead_letter_queue, f.queue, f.state)')}) next
  )
  select ${epochOf('now()')} as now, coalesce(json_agg(json_build_array(kind, dead_letter_queue, queue, state, json_build_object(
           'time', ${epochOf('time')}, 'operation', operation, 'mayExpire', expires_at is not null))), '[]') as firsts
    from firsts`;

/** `kinds` are the name and the aliases of a kind. */
export async function readOpenWatches(pool: Pool, kinds: readonly string[]) {
  type First = [kind: string, deadLetterQueue: string, queue: string, state: OpenState, send: FirstSend];
  const statement = { name: 'read_open_watches', text: OPEN_WATCHES, values: [kinds] };
  const [{ now, firsts } = { now: NaN, firsts: [] }] = await rowsOf<{ now: number; firsts: First[] }>(pool, statement);
  const watches = new Map<string, OpenWatch>();
  for (const [kind, from, to, state, send] of firsts) {
    const key = JSON.stringify([kind, from, to]);
    const watch = { kind, deadLetterQueue: decodeURIComponent(from) || undefined, queue: decodeURIComponent(to) };
    watches.set(key, { ...watch, ...watches.get(key), [state]: send });
  }
  return { now, watches: [...watches.values()] };
}

/** A statement changes at most this many sends, so that it holds its locks only briefly. */
export const AT_ONCE = 5_000;

/** Selects the sends in a state whose time is `$4` or earlier. Another consumer may be changing some of them. */
const dueIn = (state: OpenState, condition = 'true') => `
  from ingestion.letter_sends where ${OF_WATCH} and state = '${state}' and ${TIME} <= ${timeOf('$4')} and ${condition}
 order by ${TIME} limit ${AT_ONCE}`;
const updateDue = (set: string, due: string) =>
  `update ingestion.letter_sends set ${set} where ctid = any (array(select ctid ${due} for update skip locked))`;
const WATCH_TIME = `$5::float8 * interval '1 ms'`;

async function countChanged(pool: Pool, text: string, watch: Watch, ...values: unknown[]): Promise<number> {
  return (await pool.query(text, [...valuesOf(watch), ...values])).rowCount ?? 0;
}

// Once a letter has expired, its absence from the queue proves nothing.
const DELIVER = updateDue(
  `delivered_at = now(), state = case when ${IS_CANARY} then 'delivered' else 'watching' end,
   watch_until = case when not ${IS_CANARY} then now() + ${WATCH_TIME} end`,
  dueIn('queued', '(expires_at < now()) is not true'),
);

/** Starts the watch of `duration` milliseconds for the letters that were sent by `sentBy`. A canary first waits for its service. */
export const markDelivered = (pool: Pool, watch: Watch, sentBy: number, duration: number): Promise<number> =>
  countChanged(pool, DELIVER, watch, sentBy, duration);

const FINISH = updateDue(
  `state = 'watching', watch_until = greatest(delivered_at + ${WATCH_TIME}, now() + canary_detour * interval '1 ms')`,
  dueIn('delivered', `(delivered_at <= ${timeOf('$6')} or not ${IS_CANARY})`),
);

/** Starts the watch of the canaries that were delivered by `deliveredBy`, because their service has finished with them. */
export const markFinished = (pool: Pool, watch: Watch, deliveredBy: number, duration: number): Promise<number> =>
  countChanged(pool, FINISH, watch, Infinity, duration, deliveredBy);

// A letter that still waits at the position of its send is left for later, because its consumer has yet to settle that attempt.
// If a letter has moved on without its send, the state of the send follows that of the letter.
const END = `
  with due as materialized (select message_id, cycle, origin, attempt ${dueIn('watching')}),
  before as materialized (
    select message_id, state, cycle, lane, due_at from ingestion.messages
     where message_id = any (array(select message_id from due)) order by message_id for update skip locked
  ), outcomes as materialized (
    select d.*, b.lane, b.due_at, b.state = 'waiting' and b.cycle = d.cycle as is_waiting,
           case when b.cycle > d.cycle or b.state = 'dead' then 'died_again' when b.state = 'discarded' then 'abandoned' else 'not_seen_again' end as state
      from due d join before b using (message_id)
  ), changed as (
    ${updateOf(endWatch, 'm.message_id = i.message_id', 'outcomes i')} returning m.message_id, m.source, m.cycle, m.attempt, i.lane, i.due_at
  ), fallbacks as (
    delete from ingestion.arrivals where ctid = any (array(
      select a.ctid from changed c cross join lateral (
        select ctid from ingestion.arrivals where lane = c.lane collate "C" and at = c.due_at and message_id = c.message_id for update skip locked) a))
  ), ended as (
    update ingestion.letter_sends s set state = i.state, ended_at = now() from outcomes i
     where (s.message_id, s.cycle, s.origin) = (i.message_id, i.cycle, i.origin) and s.ended_at is null
       and (not i.is_waiting or (i.message_id in (select message_id from changed)) is true)
  )
  select message_id as "messageId", source, cycle, attempt from changed`;

/** Ends the sends whose watch was over by the watermark, and resolves with the letters that now count as stored. */
export const endWatches = (pool: Pool, watch: Watch, watermark: number) =>
  rowsOf<Position & Record<'messageId' | 'source', string>>(pool, END, [...valuesOf(watch), watermark]);

const EXPOSED = {
  all: 'true',
  queued: `state = 'queued'`,
  expired: `state = 'queued' and expires_at < now()`,
  canaries: IS_CANARY,
};

/** Selects the open sends of a sort that started before a time. */
export interface Exposure {
  sends: keyof typeof EXPOSED;
  startedBefore: number;
}

export async function readExposed(pool: Pool, watch: Watch, exposure: Exposure, limit: number): Promise<Send[]> {
  const rows = await rowsOf<Pick<Send, 'messageId' | 'cycle' | 'origin' | 'attempt'>>(
    pool,
    `select message_id as "messageId", cycle, origin, attempt from ingestion.letter_sends
      where ${OF_WATCH} and ${IS_OPEN} and started_at < ${timeOf('$4')} and ${EXPOSED[exposure.sends]} limit $5`,
    [...valuesOf(watch), exposure.startedBefore, limit],
  );
  return rows.map((row) => ({ ...row, queue: watch.queue, deadLetterQueue: watch.deadLetterQueue }));
}

/** Ends the open sends of these letters if the letters have moved on, so that nothing is left to find out. */
export async function abandonSends(pool: Pool, messageIds: readonly string[]): Promise<void> {
  await pool.query(
    `update ingestion.letter_sends s
        set ended_at = now(), state = case when m.cycle > s.cycle or m.state = 'dead' then 'died_again' else 'abandoned' end
       from ingestion.messages m
      where s.message_id = any ($1::uuid[]) and m.message_id = s.message_id and s.${IS_OPEN} and (m.state, m.cycle) <> ('waiting', s.cycle)`,
    [messageIds],
  );
}

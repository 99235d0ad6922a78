// Moves confirmed sends through their states, with one statement for all sends to a queue. Times are epoch milliseconds on the database's clock.
import { updateOf } from '../../db/destination/messages/change.ts';
import { endWatch } from '../../db/destination/messages/letter-transitions.ts';
import { type Pool, rowsOf } from '../../db/pool.ts';
import type { SendState } from '../../messages/letter-facts.ts';
import type { Position } from '../../messages/steps.ts';
import { decodeQueue, nameOfQueue } from './queues.ts';
import type { SendKey } from './sends.ts';

/** Identifies the open sends that go to one queue, and whose deaths we would see in one dead-letter queue. */
export interface Watch {
  /** The name that the kind had when the sends started. */
  kind: string;
  queue: string;
  deadLetterQueue: string | undefined;
  /** The rows of `queues` for these two. The second is 0 if there is no dead-letter queue. */
  ids: readonly [queue: number, deadLetterQueue: number];
}

export type OpenState = Extract<SendState, 'queued' | 'delivered' | 'watching'>;

/** The send that is next to leave a state. `time` is when it entered that state, or when its watch is over if it is `watching`. */
export interface FirstSend {
  time: number;
  operation: string | null;
  mayExpire: boolean;
}

export type OpenWatch = Watch & Partial<Record<OpenState, FirstSend>>;

// These expressions must match the index `letter_sends_open`.
const IS_WATCHED = `state in ('queued', 'delivered', 'watching')`;
const DEAD_LETTER_QUEUE = 'coalesce(dead_letter_queue, 0)';
const TIME = 'coalesce(watch_until, delivered_at, sent_at)';
const OF_WATCH = `queue = $1 and ${DEAD_LETTER_QUEUE} = $2`;

export const epochOf = (time: string): string => `date_part('epoch', ${time}) * 1000`;
export const timeOf = (parameter: string): string => `to_timestamp(${parameter}::float8 / 1000)`;

/** A canceled canary is watched like any other redrive. */
const IS_CANARY = `(canary_detour is not null and (select state <> 'cancelled' from ingestion.operations where id = operation) is true)`;

const firstWhere = (condition: string) => `
  select queue, ${DEAD_LETTER_QUEUE} as dead_letter_queue, state, ${TIME} as time, operation, expires_at from ingestion.letter_sends
   where ${IS_WATCHED} and ${condition} order by 1, 2, 3, 4 limit 1`;

// This query skips through the index, so its cost does not grow with the number of sends.
const OPEN_WATCHES = `
  with recursive firsts as (
    (${firstWhere('true')})
     union all
    select next.* from firsts f cross join lateral (
      ${firstWhere(`(queue, ${DEAD_LETTER_QUEUE}, state) > (f.queue, f.dead_letter_queue, f.state)`)}) next
  )
  select ${epochOf('now()')} as now, coalesce(json_agg(json_build_object(
           'kind', q.kind, 'queue', q.name, 'deadLetterQueue', ${nameOfQueue('f.dead_letter_queue')},
           'ids', array[f.queue, f.dead_letter_queue], 'state', state,
           'send', json_build_object('time', ${epochOf('time')}, 'operation', operation, 'mayExpire', expires_at is not null))), '[]') as firsts
    from firsts f cross join lateral (select kind, name from ingestion.queues where id = f.queue limit 1) q
   where q.kind = any ($1::text[])`;

type First = Omit<Watch, 'deadLetterQueue'> & { deadLetterQueue: string | null; state: OpenState; send: FirstSend };

/** `kinds` are the name and the aliases of a kind. */
export async function readOpenWatches(pool: Pool, kinds: readonly string[]) {
  const statement = { name: 'read_open_watches', text: OPEN_WATCHES, values: [kinds] };
  const [{ now, firsts } = { now: NaN, firsts: [] }] = await rowsOf<{ now: number; firsts: First[] }>(pool, statement);
  const watches = new Map<string, OpenWatch>();
  for (const { kind, ids, queue, deadLetterQueue, state, send } of firsts) {
    const names = { queue: decodeQueue(queue), deadLetterQueue: decodeQueue(deadLetterQueue ?? '') || undefined };
    watches.set(ids.join(), { kind, ids, ...names, ...watches.get(ids.join()), [state]: send });
  }
  return { now, watches: [...watches.values()] };
}

/** A statement changes at most this many sends, so that it holds its locks only briefly. */
export const AT_ONCE = 5_000;

/** Selects the sends in a state whose time is `$3` or earlier. Another consumer may be changing some of them. */
const dueIn = (state: OpenState, condition = 'true') => `
  from ingestion.letter_sends where ${OF_WATCH} and state = '${state}' and ${TIME} <= ${timeOf('$3')} and ${condition}
 order by ${TIME} limit ${AT_ONCE}`;
const updateDue = (set: string, due: string) =>
  `update ingestion.letter_sends set ${set} where ctid = any (array(select ctid ${due} for update skip locked))`;
const WATCH_TIME = `$4::float8 * interval '1 ms'`;

async function countChanged(pool: Pool, text: string, { ids }: Watch, ...values: unknown[]): Promise<number> {
  return (await pool.query(text, [...ids, ...values])).rowCount ?? 0;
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
  dueIn('delivered', `(delivered_at <= ${timeOf('$5')} or not ${IS_CANARY})`),
);

/** Starts the watch of the canaries that were delivered by `deliveredBy`, because their service has finished with them. */
export const markFinished = (pool: Pool, watch: Watch, deliveredBy: number, duration: number): Promise<number> =>
  countChanged(pool, FINISH, watch, Infinity, duration, deliveredBy);

/** A send stays open while its letter waits in the same cycle. Otherwise, this is the state in which the send should have ended. */
const stateAfter = (send: string) => `
  case when m.cycle > ${send}.cycle or m.state = 'dead' then 'died_again' when m.state = 'discarded' then 'abandoned' else 'not_seen_again' end`;

// This statement locks the messages before their sends, and leaves a locked message for the next round.
const END = `
  with outcomes as materialized (
    select d.*, ${stateAfter('d')} as state from (select message_id, cycle, origin ${dueIn('watching')}) d
     cross join lateral (select state, cycle from ingestion.messages where message_id = d.message_id for no key update skip locked) m
  ), ended as (
    update ingestion.letter_sends s set state = i.state, ended_at = now() from outcomes i
     where (s.message_id, s.cycle, s.origin) = (i.message_id, i.cycle, i.origin) and s.ended_at is null
  )
  ${updateOf(endWatch, 'm.message_id = i.message_id', 'outcomes i')}
  returning m.message_id as "messageId", m.source, m.cycle, m.attempt`;

/** Ends the sends whose watch was over by the watermark, and resolves with the letters that now count as stored. */
export const endWatches = (pool: Pool, { ids }: Watch, watermark: number) =>
  rowsOf<Position & Record<'messageId' | 'source', string>>(pool, END, [...ids, watermark]);

const EXPOSED = {
  all: 'true',
  queued: `state = 'queued'`,
  expired: `state = 'queued' and expires_at < now()`,
  canaries: IS_CANARY,
  // Only the letter itself says whether it is persistent, so the caller has to check that.
  transient: 'true',
};

/** Selects the open sends of a sort that started before a time. */
export interface Exposure {
  sends: keyof typeof EXPOSED;
  startedBefore: number;
  /** These times further limit the sends whose watch has begun. */
  watchEndsAfter?: number;
  watchEndsBefore?: number;
  /** Leaves out the letters with which their service has finished. */
  sparesFinished?: boolean;
}

// A service that parks its letters itself may acknowledge one long before it gives up on it.
const IS_FINISHED = `sent_at <= (select finished_until from ingestion.queues where id = $1)
  and (select died_of from ingestion.messages where message_id = s.message_id) in ('rejected', 'delivery_limit')`;

/** Returns the exposed sends in the order of their letters' IDs, starting after the ID `after`. */
export function readExposed(pool: Pool, { ids }: Watch, exposure: Exposure, after?: string): Promise<SendKey[]> {
  const { sends, startedBefore, watchEndsAfter = -Infinity, watchEndsBefore = Infinity, sparesFinished } = exposure;
  return rowsOf<SendKey>(
    pool,
    `with exposed as materialized (
       select message_id, cycle, origin, sent_at from ingestion.letter_sends
        where ${OF_WATCH} and ${IS_WATCHED} and started_at < ${timeOf('$3')} and ${EXPOSED[sends]} and (message_id > $6) is not false
          and (watch_until > ${timeOf('$4')} and watch_until < ${timeOf('$5')}) is not false order by message_id
     )
     select message_id as "messageId", cycle, origin from exposed s
      where ${sparesFinished ? `(${IS_FINISHED}) is not true` : 'true'} order by message_id limit ${AT_ONCE}`,
    [...ids, startedBefore, watchEndsAfter, watchEndsBefore, after],
  );
}

/** Ends the open sends of these letters if the letters have moved on, so that nothing is left to find out. */
export async function abandonSends(pool: Pool, messageIds: readonly string[]): Promise<void> {
  await pool.query(
    `update ingestion.letter_sends s set ended_at = now(), state = ${stateAfter('s')} from ingestion.messages m
      where s.message_id = any ($1::uuid[]) and m.message_id = s.message_id and s.${IS_WATCHED} and (m.state, m.cycle) <> ('waiting', s.cycle)`,
    [messageIds],
  );
}

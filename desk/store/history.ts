// Reads the deaths and sends of letters for display.
import type { Scope } from '../../db/destination/dead-letters/scope.ts';
import { type Pool, rowsOf } from '../../db/pool.ts';
import type { SendOrigin, SendState } from '../../messages/letter-facts.ts';
import { decodeQueue } from './queues.ts';
import { IS_HELD } from './retry-controls.ts';

export interface KnownDeath {
  /** The cycle of the send that has led to this death, or 0 for the first death. */
  cycle: number;
  diedAt: Date;
  error: string;
}

/** Resolves with the deaths of a letter, oldest first. An erased letter has none. */
export const readDeaths = (pool: Pool, messageId: string): Promise<KnownDeath[]> =>
  rowsOf(
    pool,
    'select cycle, died_at as "diedAt", error from ingestion.letter_deaths where message_id = $1 order by cycle',
    [messageId],
  );

export interface KnownSend {
  cycle: number;
  origin: SendOrigin;
  state: SendState;
  /** These two names are not masked. They are empty if there is no such queue. */
  queue: string;
  deadLetterQueue: string;
  operationId: string | null;
  why: string | null;
  /** Says why a send is still `due`, although its time has come. It can name a queue, and is not masked. */
  waitsFor: string | null;
  repeats: number;
  dueAt: Date | null;
  startedAt: Date | null;
  sentAt: Date | null;
  watchUntil: Date | null;
  endedAt: Date | null;
}

const SENDS = `
  select s.cycle, s.origin, s.state, q.name as queue, coalesce(d.name, '') as "deadLetterQueue", s.operation as "operationId", s.why, s.repeats,
         case when s.state <> 'due' or s.due_at > now() then null
              when ${IS_HELD} then 'an operator holds the retries of its queue'
              when s.origin = 'retry' then q.retries_wait_for
              when o.state = 'paused' then 'its operation is paused'
              else o.waits_for end as "waitsFor",
         s.due_at as "dueAt", s.started_at as "startedAt", s.sent_at as "sentAt", s.watch_until as "watchUntil", s.ended_at as "endedAt"
    from ingestion.letter_sends s join ingestion.queues q on q.id = s.queue
    left join ingestion.queues d on d.id = s.dead_letter_queue left join ingestion.operations o on o.id = s.operation
   where s.message_id = $1 order by s.cycle, coalesce(s.started_at, s.ended_at)`;

/** Resolves with the sends of a letter, oldest first. */
export async function readSends(pool: Pool, messageId: string): Promise<KnownSend[]> {
  const sends = await rowsOf<KnownSend>(pool, SENDS, [messageId]);
  return sends.map((send) => ({
    ...send,
    queue: decodeQueue(send.queue),
    deadLetterQueue: decodeQueue(send.deadLetterQueue),
  }));
}

/** A retry or redrive whose letter has died again, or was not seen again. */
export interface EndedSend {
  messageId: string;
  kind: string;
  source: string;
  title: string | null;
  cycle: number;
  origin: SendOrigin;
  endedAt: Date;
  /** Null unless the letter has died again. */
  error: string | null;
  /** Set if that death has led to a retry. */
  retryAt: Date | null;
}

/** A send gets its `ended_at` before its transaction commits, so we only read the ends that are this old. */
const COMMIT_DELAY = `interval '1 s'`;
/** A reader that has fallen behind skips the ends that are older than this. */
const LONGEST_PERIOD = `interval '10 s'`;

const HAS_ENDED = `state in ('not_seen_again', 'died_again') and ended_at > greatest($1::timestamptz, now() - ${LONGEST_PERIOD})
  and ($2::text[] is null or (select died_in from ingestion.messages where message_id = letter_sends.message_id) = any ($2))`;

const COUNT_ENDED = `
  select (now() - ${COMMIT_DELAY})::text as until, count(*)::int from ingestion.letter_sends
   where ${HAS_ENDED} and ended_at <= now() - ${COMMIT_DELAY}`;

const LATEST_ENDED = `
  select s.message_id as "messageId", m.kind, m.source, m.title, s.cycle, s.origin, s.ended_at as "endedAt",
         (select error from ingestion.letter_deaths where message_id = s.message_id and cycle = s.cycle) as error,
         (select due_at from ingestion.letter_sends where message_id = s.message_id and cycle = s.cycle + 1 and origin = 'retry') as "retryAt"
    from (select * from ingestion.letter_sends where ${HAS_ENDED} and ended_at <= $3::timestamptz order by ended_at desc limit $4) s
   cross join lateral (select * from ingestion.messages where message_id = s.message_id and erased_cycle is null limit 1) m
   order by s.ended_at`;

/** Counts the sends that have ended after `since`, and reads the latest `limit` of them. Pass `until` as `since` in the next call. */
export async function readEndedSends(pool: Pool, scope: Scope, since: string | undefined, limit: number) {
  const [{ until, count } = { until: since, count: 0 }] = await rowsOf<{ until: string; count: number }>(
    pool,
    COUNT_ENDED,
    [since, scope],
  );
  const latest = count > 0 ? await rowsOf<EndedSend>(pool, LATEST_ENDED, [since, scope, until, limit]) : [];
  return { until, count, latest };
}

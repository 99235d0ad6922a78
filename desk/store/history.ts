// Reads the deaths and sends of letters for display.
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

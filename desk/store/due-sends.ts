// The sends that are `due` or `sending` are the sender's work queue. This file adds an operation's sends to it, claims them, and records
// the broker's answers.
import { IS_UNSENT, NO_OPERATION, OPERATION } from '../../db/destination/dead-letters/letters-sql.ts';
import { bulkOf, type Columns } from '../../db/bulk.ts';
import { byMessageId, ID } from '../../db/destination/messages/change.ts';
import { type Database, hasRow, rowsOf } from '../../db/pool.ts';
import type { Route, StoredLetter } from '../letter.ts';
import { BATCH, LETTER_BYTES, LETTER_COLUMNS, letterOfRow, type LetterRow, readLargeBody } from './letters.ts';
import { decodeQueue } from './queues.ts';
import { IS_HELD } from './retry-controls.ts';
import { HAS_KEY, KEY, type SendKey } from './sends.ts';

/** `queue` is the ID of the queue that the operation has chosen, if any. */
export type Request = Pick<SendKey, 'messageId' | 'cycle'> & { queue: number | undefined };

const REQUESTS = bulkOf<Request & { later: number }>({
  ...ID,
  cycle: ['int4', ({ cycle }) => cycle],
  queue: ['int4', ({ queue }) => queue],
  later: ['int4', ({ later }) => later],
});

// The sends are due a microsecond apart, which keeps their order.
const REQUEST = `
  insert into ingestion.letter_sends (message_id, cycle, origin, state, operation, queue, due_at)
  select i.message_id, i.cycle, 'redrive', 'due', $1, coalesce(i.queue, l.chosen_queue, l.returns_to), now() - i.later * interval '1 microsecond'
    from ${REQUESTS.unnest(2)} join ingestion.letters l using (message_id)`;

/** Call this in the transaction that makes the letters wait. */
export async function insertDueSends(client: Database, operation: string, requests: readonly Request[]): Promise<void> {
  if (requests.length === 0) return;
  const ordered = requests.map((request, n) => ({ ...request, later: requests.length - n - 1 }));
  await client.query(REQUEST, [operation, ...REQUESTS.values(ordered)]);
}

export const hasUnsent = (database: Database, operation: string): Promise<boolean> =>
  hasRow(database, `select from ingestion.letter_sends where ${IS_UNSENT} and ${OPERATION} = $1 limit 1`, [operation]);

/** Counts the letters that an operation has taken, and that the broker has not confirmed yet. */
export async function countUnsent(database: Database, operation: string): Promise<number> {
  const text = `select count(*)::int as letters from ingestion.letter_sends where ${IS_UNSENT} and ${OPERATION} = $1`;
  return (await rowsOf<{ letters: number }>(database, text, [operation]))[0]?.letters ?? 0;
}

/** Counts the letters of an operation that were published again after a crash. It uses the index `letter_sends_repeated`. */
export async function countRepeated(database: Database, operation: string): Promise<number> {
  const text = 'select count(*)::int as letters from ingestion.letter_sends where repeats > 0 and operation = $1';
  return (await rowsOf<{ letters: number }>(database, text, [operation]))[0]?.letters ?? 0;
}

/** A backlog has the unsent letters of one operation for one queue, or else the retries of that queue. */
export interface Backlog {
  kind: string;
  queueId: number;
  /** The broker's name for the queue. */
  queue: string;
  /** The time until its next send may start, in milliseconds. */
  dueIn: number;
  /** This is what we show as the reason why it waits. */
  waitsFor: string | null;
  /** How long it has been waiting for that, in milliseconds. A pause does not count. */
  hasWaited: number;
  /** Null for retries. */
  operation: {
    id: string;
    isCanceled: boolean;
    isCanary: boolean;
    /** Letters per second. */
    rate: number | null;
    /** Whether an operator has chosen the queue. */
    hasTarget: boolean;
    /** If a member of a team has started it, its letters may only go to queues that match these patterns. */
    allowedTargets: string[] | null;
  } | null;
}

/** While the brake holds retries back, no letter spends another attempt before the others have had theirs. */
export const RANK = 'case when operation is null then cycle else 0 end';

const firstAfter = (condition: string) => `
  select ${OPERATION} as operation, queue, ${RANK} as rank, due_at from ingestion.letter_sends
   where ${IS_UNSENT} and ${condition} order by 1, 2, 3, 4 limit 1`;

// This skips through the index, so its cost does not grow with the number of sends.
const BACKLOGS = `
  with recursive firsts as (
    (${firstAfter('true')})
    union all
    select next.* from firsts f cross join lateral (${firstAfter(`(${OPERATION}, queue, ${RANK}) > (f.operation, f.queue, f.rank)`)}) next
  )
  select q.kind, q.id as "queueId", q.name as queue, case when o.id is null then q.retries_wait_for else o.waits_for end as "waitsFor",
         coalesce(date_part('epoch', now() - case when o.id is null then q.retries_wait_since when o.waits_for is not null then o.waits_since end), 0) * 1000 as "hasWaited",
         date_part('epoch', greatest(b.due_at, case when o.state <> 'cancelled' then o.next_send_at end) - now()) * 1000 as "dueIn",
         case when b.operation <> '${NO_OPERATION}' then json_build_object(
           'id', b.operation, 'isCanceled', (o.state <> 'cancelled') is not true, 'isCanary', o.max_dead_share is not null, 'rate', o.rate,
           'hasTarget', o.to_queue is not null, 'allowedTargets', o.allowed_targets) end as operation
    from (select operation, queue, min(due_at) as due_at from firsts group by 1, 2) b
   cross join lateral (select * from ingestion.queues where id = b.queue limit 1) q
    left join lateral (select * from ingestion.operations where id = b.operation limit 1) o on true
   where (o.state in ('paused', 'stopped')) is not true
   order by b.due_at`;

/** Lists the backlogs of all kinds, except those of paused operations. */
export async function readBacklogs(database: Database): Promise<Backlog[]> {
  const rows = await rowsOf<Backlog>(database, { name: 'read_send_backlogs', text: BACKLOGS });
  return rows.map((row) => ({ ...row, queue: decodeQueue(row.queue) }));
}

export interface DueSend extends SendKey {
  /** These are the source and the last attempt of its row in `messages`. */
  source: string;
  attempt: number;
  /** A send that is still `sending` may already have been published. */
  state: 'due' | 'sending';
  repeats: number;
  moves: number;
  /** How long it has been due, in milliseconds. */
  age: number;
  /** Undefined if its content is gone. */
  letter: StoredLetter | undefined;
}

const NEXT_SENDS = `
  with due as materialized (
    select message_id, cycle, origin, state, repeats, moves, due_at, ${RANK} as rank from ingestion.letter_sends s
     where ${IS_UNSENT} and ${OPERATION} = $1 and queue = $2 and due_at <= now() and (${IS_HELD}) is not true order by ${RANK}, due_at limit $3
  ), sized as materialized (
    select s.*, row_number() over in_order as nth,
           sum((select ${LETTER_BYTES} from ingestion.letters l where message_id = s.message_id)) over in_order as bytes
      from due s window in_order as (order by rank, due_at rows unbounded preceding)
  )
  select s.message_id as "messageId", s.cycle, s.origin, s.state, s.repeats, s.moves, date_part('epoch', now() - s.due_at) * 1000 as age,
         m.source, m.attempt, bytes > ${BATCH.bytes} as "isLarge", ${LETTER_COLUMNS}
    from sized s cross join lateral (select source, attempt from ingestion.messages where message_id = s.message_id limit 1) m
         left join lateral (
           select message_id, virtual_host, body_hash, id_hash, death_hash, route, properties, read_from, chosen_queue,
                  case when bytes <= ${BATCH.bytes} then body end as body
             from ingestion.letters where message_id = s.message_id limit 1) l on true
   where nth = 1 or coalesce(bytes, 0) <= ${BATCH.bytes} order by nth`;

/**
 * Reads the next sends of a backlog with their letters. The batch is also bounded in bytes. If the first letter alone is larger than that,
 * it is only read with `mayBeLarge`.
 */
export async function readDueSends(
  database: Database,
  backlog: Backlog,
  limit: number,
  mayBeLarge: boolean,
): Promise<DueSend[] | 'large letter'> {
  type Row = Omit<DueSend, 'letter'> & { isLarge: boolean | null } & (LetterRow | { body: null });
  const values = [backlog.operation?.id ?? NO_OPERATION, backlog.queueId, limit];
  const rows = await rowsOf<Row>(database, { name: 'read_due_sends', text: NEXT_SENDS, values });
  const [first] = rows;
  if (first?.isLarge) {
    if (!mayBeLarge) return 'large letter';
    first.body = await readLargeBody(database, first.messageId);
  }
  return rows.map((row) => {
    const { messageId, cycle, origin, source, attempt, state, repeats, moves, age } = row;
    const letter = row.body ? letterOfRow(row) : undefined;
    return { messageId, cycle, origin, source, attempt, state, repeats, moves, age, letter };
  });
}

/**
 * Takes the time that some letters need from the rate of their operation, and resolves with the milliseconds until they may go. Resolves
 * with undefined if that would be more than `longestWait`. Unused time is not saved up, so an outage is not followed by a burst.
 */
export async function reserveRate(database: Database, operation: string, letters: number, longestWait: number) {
  const needed = `$2::float8 / rate * interval '1 s'`;
  const [row] = await rowsOf<{ wait: number }>(
    database,
    `update ingestion.operations set next_send_at = greatest(next_send_at, now()) + ${needed}
      where id = $1 and (next_send_at > now() + $3::float8 * interval '1 ms') is not true
      returning date_part('epoch', next_send_at - ${needed} - now()) * 1000 as wait`,
    [operation, letters, longestWait],
  );
  return row?.wait;
}

/** A send is only changed if it is still as the sender has read it. */
type AsRead = Pick<DueSend, keyof SendKey | 'state' | 'repeats'>;
const AS_READ: Columns<AsRead> = {
  ...KEY,
  was: ['text', ({ state }) => state],
  repeats: ['int4', ({ repeats }) => repeats],
};
const IS_AS_READ = `${HAS_KEY} and s.state = i.was and s.repeats = i.repeats`;

const MOVES = bulkOf<AsRead & { queueId: number }>({ ...AS_READ, queue: ['int4', ({ queueId }) => queueId] });

/** Moves sends to the backlogs of the queues that their plans lead to. */
export async function moveSends(database: Database, sends: readonly (AsRead & { queueId: number })[]): Promise<void> {
  if (sends.length === 0) return;
  const text = `update ingestion.letter_sends s set queue = i.queue, moves = least(s.moves + 1, 32767) from ${MOVES.unnest()} where ${IS_AS_READ}`;
  await database.query(text, MOVES.values(sends.toSorted(byMessageId)));
}

export interface Claim extends AsRead {
  route: Route;
  /** The ID of the queue in which we would see the letter die again, if there is one. */
  deadLetterQueue: number | undefined;
  /** Only a canary has this. It is how long its failure may spend in delay queues, in milliseconds. */
  canaryDetour: number | undefined;
  /** The letter's queue drops it after this many milliseconds. */
  dropsAfter: number | undefined;
}

const CLAIMS = bulkOf<Claim>({
  ...AS_READ,
  route: [
    'bytea',
    ({ route: { basis, exchange, routingKey, cc } }) =>
      Buffer.from(JSON.stringify({ basis, exchange, routingKey, cc })),
  ],
  dead_letter_queue: ['int4', ({ deadLetterQueue }) => deadLetterQueue],
  canary_detour: ['int4', ({ canaryDetour }) => canaryDetour],
  drops_after: ['int8', ({ dropsAfter }) => dropsAfter],
});

const REPEATS_AFTER_CLAIM = `least(i.repeats + (i.was = 'sending')::int, 32767)`;

const CLAIM = `
  update ingestion.letter_sends s
     set state = 'sending', repeats = ${REPEATS_AFTER_CLAIM}, started_at = now(), route = i.route, dead_letter_queue = i.dead_letter_queue,
         canary_detour = i.canary_detour, expires_at = now() + i.drops_after * interval '1 ms'
    from ${CLAIMS.unnest(3)}
   where ${IS_AS_READ} and (${IS_HELD}) is not true
     and not exists (select from ingestion.operations where id = $1 and state in ('paused', 'stopped', 'cancelled'))
     and not exists (select from ingestion.lanes where name = $2 and paused_at is not null)
  returning s.message_id`;

/**
 * Records sends before they are published, because a letter can die again before the broker has confirmed it. Resolves with those that
 * may be published. There are none if the operation, the lane or the retries have been paused meanwhile.
 */
export async function claimSends<Some extends Claim>(
  database: Database,
  { operation, lane }: { operation: string | undefined; lane: string },
  sends: readonly Some[],
): Promise<Some[]> {
  const values = [operation, lane, ...CLAIMS.values(sends.toSorted(byMessageId))];
  const rows = await rowsOf<[string]>(database, { rowMode: 'array', text: CLAIM, values });
  const claimed = new Set(rows.flat());
  return sends.filter(({ messageId }) => claimed.has(messageId));
}

const KEYS = bulkOf(KEY);

// A letter that has already died again has ended its send.
const CONFIRM = `
  with confirmed as (
    update ingestion.letter_sends s set state = 'queued', sent_at = now() from ${KEYS.unnest(2)}
     where ${HAS_KEY} and s.state = 'sending' returning s.message_id, s.queue
  )
  update ingestion.letters l set chosen_queue = c.queue from confirmed c where $1 and l.message_id = c.message_id`;

/** Records that the broker has taken the letters, which starts their watch. A queue that an operator has chosen stays until they die again. */
export async function confirmSends(database: Database, sends: readonly SendKey[], isChosen: boolean): Promise<void> {
  if (sends.length === 0) return;
  const values = [isChosen, ...KEYS.values(sends.toSorted(byMessageId))];
  await database.query(CONFIRM, values);
}

const WITHDRAWN = bulkOf(AS_READ);
const WITHDRAW = `
  update ingestion.letter_sends s set state = i.was, repeats = i.repeats, started_at = case when i.was = 'sending' then started_at end
    from ${WITHDRAWN.unnest()} where ${HAS_KEY} and s.state = 'sending' and s.repeats = ${REPEATS_AFTER_CLAIM}`;

/** Undoes a claim. Call this if the broker has certainly not taken the letters, so that the next try does not count as a repeat. */
export async function withdrawSends(database: Database, sends: readonly AsRead[]): Promise<void> {
  if (sends.length > 0) await database.query(WITHDRAW, WITHDRAWN.values(sends.toSorted(byMessageId)));
}

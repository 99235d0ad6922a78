// Finds the letters that a delivery may repeat, by their IDs and their hashes. Only a letter whose cycle is above 0 has been sent, or is
// about to be.
import { bulkOf } from '../../db/bulk.ts';
import { IS_GIVEN_BACK, IS_UNSENT, NO_OPERATION, OPERATION } from '../../db/destination/dead-letters/letters-sql.ts';
import { type Database, rowsOf } from '../../db/pool.ts';
import type { MessageState } from '../../messages/message.ts';
import type { LetterHashes, Route } from '../letter.ts';
import { decodeQueue, encodeQueue, nameOfQueue } from './queues.ts';
import { IS_OPEN } from './sends.ts';

/** An older rejection is not retried, so that a first start does not replay months. A send counts as recent for as long. In milliseconds. */
export const RECENT = 3_600_000;
export const SINCE_RECENT = `now() - interval '${RECENT} ms'`;

/** A flood can have a million letters with the same hash, so we read at most this many through the index of that hash. */
const COMMON = 200;

/**
 * Returns SQL for the IDs of the letters that meet a condition on their hashes. If there are too many, it returns some of them, and also
 * those that it finds among certain sends. Each of `sends` is a condition, followed by an order and a limit.
 */
function lettersWith(condition: string, sends: readonly string[]): string {
  const amongSends = sends.map(
    (rest) => `(select message_id from ingestion.letter_sends s where (select count(*) from first_ones) = ${COMMON}
                   and (select ${condition} from ingestion.letters where message_id = s.message_id) and ${rest})`,
  );
  return `(with first_ones as materialized (select message_id from ingestion.letters where ${condition} limit ${COMMON})
           table first_ones union ${amongSends.join(' union ')})`;
}

/** These sends have left us, and we don't know their outcome. */
const IS_OUT = `(state = 'sending' and origin <> 'return' or ${IS_OPEN} or state = 'unknown')`;
const outUpTo = (deliveries: string) => [`${IS_OUT} limit 2 * cardinality(${deliveries}::uuid[])`];

/** A letter that its service has published again has one of these sends. */
const RECENT_SENDS = [
  `${IS_OUT} order by cycle desc limit 500`,
  `origin = 'retry' and started_at is not null and coalesce(delivered_at, started_at) > ${SINCE_RECENT} and state = 'not_seen_again'
   order by cycle desc limit 500`,
];
/** The twin of a letter may still wait for its retry. */
const UNSENT_RETRIES = `${IS_UNSENT} and ${OPERATION} = '${NO_OPERATION}' limit 500`;

/** Joins the last send that has left us to `messages m`, as `s`. */
const LAST_SEND = `left join lateral (
  select * from ingestion.letter_sends where message_id = m.message_id and origin <> 'return' and state not in ('due', 'not_sent')
   order by cycle desc limit 1) s on true`;

/** A letter that is stored has been sent in its last cycle, even if that send has no record. */
const SENT_CYCLE = `case when m.state = 'stored' then m.cycle else coalesce(s.cycle, 0) end`;

export interface KnownLetter {
  messageId: string;
  source: string;
  /** The cycle of its last send, or 0 if there was none. */
  cycle: number;
  /** Whether an operator has acted on the letter, which ends its automatic retries. */
  isOfOperator?: boolean;
  /** Whether the letter is only dead because the fate of that send is unknown. */
  isUnknown?: boolean;
  hashes: LetterHashes;
  route: Route;
  row: { state: MessageState; cycle: number; attempt: number; isErased?: boolean };
}

const KNOWN_LETTERS = `
  select m.message_id as "messageId", m.source, ${SENT_CYCLE} as cycle, m.operation is not null as "isOfOperator",
         (m.state = 'dead' and s.state = 'unknown' and s.cycle = m.cycle) is true as "isUnknown",
         json_strip_nulls(json_build_object('body', l.body_hash, 'id', l.id_hash, 'death', l.death_hash)) as hashes,
         ${nameOfQueue('coalesce(s.queue, l.returns_to)')} as queue, s.route,
         json_build_object('state', m.state, 'cycle', m.cycle, 'attempt', m.attempt, 'isErased', (m.erased_cycle = m.cycle) is true) as row
    from (select unnest($2::uuid[]) as message_id, false as must_be_open
          union
          select message_id, false from (select distinct * from unnest($3::uuid[], $4::uuid[])) as i (id, body_of)
           cross join lateral ${lettersWith('id_hash = i.id and body_hash = i.body_of', outUpTo('$3'))} alike
          union
          select message_id, true from (select distinct unnest($5::uuid[])) as i (id)
           cross join lateral ${lettersWith('id_hash = i.id', outUpTo('$6'))} by_id
          union
          select message_id, true from (select distinct unnest($6::uuid[])) as i (body_of)
           cross join lateral ${lettersWith('body_hash = i.body_of', outUpTo('$6'))} by_body) found
   cross join lateral (select * from ingestion.messages where message_id = found.message_id and cycle > 0 limit 1) m
   cross join lateral (select * from ingestion.letters where message_id = m.message_id limit 1) l
   ${LAST_SEND}
   where m.kind = any ($1::text[]) and not ${IS_GIVEN_BACK} and (not must_be_open or s.ended_at is null and s.cycle = m.cycle or s.state = 'unknown')
   order by m.message_id`;

/**
 * Finds the letters of these kinds that the deliveries may be. `marked` are the IDs in our headers. A delivery in `alike` needs the same
 * message ID and body. For one that its service has `parked`, either is enough, but only while we don't know how the send has ended.
 */
export async function readKnownLetters(
  database: Database,
  kinds: readonly string[],
  { marked, alike, parked }: { marked: readonly string[] } & Record<'alike' | 'parked', readonly LetterHashes[]>,
): Promise<KnownLetter[]> {
  if (marked.length + alike.length + parked.length === 0) return [];
  const rows = await rowsOf<Omit<KnownLetter, 'route'> & { queue: string; route: Buffer | null }>(database, {
    name: 'read_known_letters',
    text: KNOWN_LETTERS,
    values: [
      kinds,
      marked,
      alike.map(({ id }) => id),
      alike.map(({ body }) => body),
      parked.flatMap(({ id }) => id ?? []),
      parked.map(({ body }) => body),
    ],
  });
  const letters = rows.map(({ queue, route, ...letter }): [string, KnownLetter] => {
    const sentWith = route && (JSON.parse(route.toString()) as Omit<Route, 'queue'>);
    return [letter.messageId, { ...letter, route: { ...sentWith, queue: decodeQueue(queue) } }];
  });
  return [...new Map(letters).values()];
}

export interface Lookalike {
  /** The index of the letter that it resembles. */
  nth: number;
  messageId: string;
  kind: string;
  cycle: number;
  /** Whether it was sent in this cycle, and we have not recognized a death since. */
  isOut: boolean;
  isOfOperator: boolean;
  /** Whether a letter of this kind with the same ID and the same body is waiting. */
  hasTwin: boolean;
}

type Sought = Record<'body' | 'id', string | undefined> & { queue: string };
const SOUGHT = bulkOf<Sought & { nth: number }>({
  nth: ['int4', ({ nth }) => nth],
  body_of: ['uuid', ({ body }) => body],
  id: ['uuid', ({ id }) => id],
  queue: ['text', ({ queue }) => encodeQueue(queue)],
});

// Thousands of letters can have the same body, so each distinct one is looked up once, and only the best of each sort is returned.
const LOOKALIKES = `
  select unnest(i.nths) as nth, best.*
    from (select array_agg(nth) as nths, body_of, id, coalesce(queue, '') as queue from ${SOUGHT.unnest(2)} group by 2, 3, 4) i
   cross join lateral (
     select distinct on (m.kind, "isOut") m.message_id as "messageId", m.kind, m.cycle, m.operation is not null as "isOfOperator",
            m.cycle = ${SENT_CYCLE} and m.state in ('waiting', 'stored') as "isOut",
            bool_or(m.state = 'waiting' and l.id_hash = i.id and l.body_hash = coalesce(i.body_of, l.body_hash)) over (partition by m.kind) is true as "hasTwin"
       from (${lettersWith('body_hash = i.body_of', RECENT_SENDS)} union ${lettersWith('id_hash = i.id', [...RECENT_SENDS, UNSENT_RETRIES])}) found
      cross join lateral (select * from ingestion.messages where message_id = found.message_id and cycle > 0 limit 1) m
      cross join lateral (select * from ingestion.letters where message_id = m.message_id limit 1) l
      ${LAST_SEND}
      where m.kind = any ($1::text[]) and (m.state = 'waiting' or m.changed_at > ${SINCE_RECENT}) and not ${IS_GIVEN_BACK}
        and ${nameOfQueue('coalesce(s.queue, l.returns_to)')} = i.queue
      order by m.kind, "isOut", "isOfOperator" desc, m.cycle desc, s.seems_republished nulls first) best`;

/** Finds the recent letters of these kinds and of the same queue that have the body or the ID of one of these. */
export async function readLookalikes(
  database: Database,
  kinds: readonly string[],
  letters: readonly Sought[],
): Promise<Lookalike[]> {
  if (letters.length === 0) return [];
  const values = [kinds, ...SOUGHT.values(letters.map((letter, nth) => ({ ...letter, nth })))];
  return rowsOf(database, { name: 'read_lookalikes', text: LOOKALIKES, values });
}

/** Notes that new letters resemble these, so that their services have probably published them again after a failure. */
export async function noteRepublished(database: Database, messageIds: readonly string[]): Promise<void> {
  if (messageIds.length === 0) return;
  await database.query(
    `update ingestion.letter_sends set seems_republished = true where ctid = any (array(
       select ctid from ingestion.letter_sends where (message_id, cycle, origin) in (
         select s.message_id, s.cycle, s.origin from unnest($1::uuid[]) as m (message_id) ${LAST_SEND}) for update skip locked))`,
    [messageIds],
  );
}

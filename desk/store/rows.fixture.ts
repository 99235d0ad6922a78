// Writes the rows of a letter directly, for tests that need neither a broker nor a consumer.
import { randomUUID } from 'node:crypto';
import { NOTE_PLACES } from '../../db/destination/dead-letters/letters-sql.ts';
import { type Pool, rowsOf } from '../../db/pool.ts';
import type { SendState } from '../../messages/letter-facts.ts';
import { routeBytesOf } from './letters.ts';
import { findQueueIds } from './queues.ts';

/** These AMQP properties have only their flags, none of which is set. */
const NO_PROPERTIES = Buffer.alloc(2);

/** Adds the rows in `letters` for messages that have died in `queue`. */
export async function insertContent(
  pool: Pool,
  { kind, queue }: Record<'kind' | 'queue', string>,
  bodies: ReadonlyMap<string, Buffer>,
): Promise<void> {
  const idOf = await findQueueIds(pool, kind, [queue, `${queue}.dlq`]);
  const route = routeBytesOf({ exchange: '', routingKey: `${queue}.dlq`, death: { queue } });
  await pool.query(
    `insert into ingestion.letters (message_id, virtual_host, body_hash, death_hash, read_from, returns_to, route, properties, body)
     select id, '00000000-0000-0000-0000-000000000000', md5(body)::uuid, id, $3, $4, $5, $6, body from unnest($1::uuid[], $2::bytea[]) i (id, body)`,
    [[...bodies.keys()], [...bodies.values()], idOf(`${queue}.dlq`), idOf(queue), route, NO_PROPERTIES],
  );
}

interface RetriedLetter {
  kind?: string;
  /** The state of its send, which decides the state of the letter. */
  send?: SendState;
  /** When the retry is or was due, as an SQL interval from now. If the send has ended, the letter has last changed then. */
  dueIn?: string;
  body?: object;
  error?: string;
}

const STATE_OF_LETTER: Partial<Record<SendState, string>> = {
  not_seen_again: 'stored',
  died_again: 'dead',
  not_sent: 'dead',
  unknown: 'dead',
};

/** Adds a letter that has died once in queue `billing`, with the send of its retry. Resolves with its ID. */
export async function insertRetriedLetter(pool: Pool, given: RetriedLetter = {}): Promise<string> {
  const { kind = 'letters', send = 'due', dueIn = '0', body = {}, error = 'closed' } = given;
  const id = randomUUID();
  const state = STATE_OF_LETTER[send] ?? 'waiting';
  await insertContent(pool, { kind, queue: 'billing' }, new Map([[id, Buffer.from(JSON.stringify(body))]]));
  await pool.query(
    `with death as (
       insert into ingestion.letter_deaths (message_id, died_at, cycle, died_of, error, stack) values ($1, now(), 0, 'rejected', $6, $6)
     ), send as (
       insert into ingestion.letter_sends (message_id, cycle, origin, state, queue, dead_letter_queue, due_at, ended_at, route, why)
       select $1, 1, 'retry', $4::text, returns_to, read_from, now() + $5::interval, case when $3::text <> 'waiting' then now() end,
              case when $4 <> 'due' then route end, case when $4 in ('not_sent', 'unknown') then $6 end
         from ingestion.letters where message_id = $1
     )
     insert into ingestion.messages (message_id, kind, source, state, cycle, attempt, title, died_in, died_of, due_at, changed_at,
                                     error_kind, error_message, died_at, reason, cause_key)
     select $1, $2, 'queue:billing.dlq', $3, 1, 1, 'billing', 'billing', 'rejected', case when $3 = 'waiting' then now() + $5 end,
            least(now(), now() + $5), failure.*, dead.*
       from (select) one left join (select 'transient', $6) failure on $3 <> 'stored'
       left join (select now(), 'attempts_exhausted', md5($6)::uuid) dead on $3 = 'dead'`,
    [id, kind, state, send, dueIn, error],
  );
  await pool.query(NOTE_PLACES, [[id]]);
  return id;
}

/** Reads all rows of a letter in one of the tables. */
export const rowsOfLetter = (pool: Pool, table: string, messageId: string) =>
  rowsOf<Record<string, unknown>>(pool, `select * from ingestion.${table} where message_id = $1`, [messageId]);

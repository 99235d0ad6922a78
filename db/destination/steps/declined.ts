// The messages that consumers have declined because of their steps.
import type { Message } from '../../../messages/message.ts';
import { type Pool, rowsOf } from '../../pool.ts';

export interface Declined {
  message: Message;
  /** The steps that the consumer lacks. */
  steps: string[];
}

/** Resolves with how long each message has been declined, in milliseconds. */
export const noteDeclined = (pool: Pool, declined: readonly Declined[]): Promise<{ id: string; age: number }[]> =>
  rowsOf(
    pool,
    `insert into ingestion.declined (message_id, cycle, attempt, steps)
     select * from json_to_recordset($1) as i (id uuid, cycle integer, attempt integer, steps text[]) order by id
     on conflict (message_id, cycle, attempt) do update set steps = excluded.steps, seen_at = now()
     returning message_id as id, date_part('epoch', seen_at - since) * 1000 as age`,
    [
      JSON.stringify(
        declined.map(({ message: { messageId: id, cycle, attempt }, steps }) => ({ id, cycle, attempt, steps })),
      ),
    ],
  );

/** SQL for the message of row `d`, unless it has moved on. */
const STILL_WAITING = `select kind from ingestion.messages m
  where m.message_id = d.message_id and (m.state, m.cycle, m.attempt) = ('waiting', d.cycle, d.attempt) limit 1`;

export async function forgetDeclined(pool: Pool): Promise<void> {
  await pool.query(`delete from ingestion.declined d where not exists (${STILL_WAITING})`);
}

export interface DeclinedCount extends Pick<Declined, 'steps'> {
  kind: string;
  messages: number;
  /** The ID of one of the messages. */
  example: string;
}

/** Counts the messages that no consumer takes. During a deploy, another consumer takes a message within seconds. */
export const countDeclined = (pool: Pool): Promise<DeclinedCount[]> =>
  rowsOf(
    pool,
    `select kind, steps, count(*)::int as messages, min(message_id::text) as example from ingestion.declined d, lateral (${STILL_WAITING}) m
      where seen_at > since + interval '30 s' and not exists (select from ingestion.running r where r.message_id = d.message_id and until > now())
      group by 1, 2 order by 1, 2`,
  );

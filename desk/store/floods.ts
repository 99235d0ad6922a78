// Finds the dead-letter queues from which we hold so many letters that we leave the rest in RabbitMQ.
import { MAX_HELD_LETTERS } from '../../messages/foreign-death.ts';
import { type Pool, rowsOf } from '../../db/pool.ts';
import { TOTALS_NOW } from '../../db/destination/totals.ts';

/**
 * Maps each source of these kinds that has reached the limit to its number of dead and waiting letters. Letters that we have sent back and
 * are watching don't count, because a watch only ends once we have read the queue. Below the limit, this reads only the totals.
 */
export async function readFloods(pool: Pool, kinds: readonly string[]): Promise<Map<string, number>> {
  const held = await rowsOf<[source: string, letters: number]>(pool, {
    rowMode: 'array',
    text: `select source, sum(messages)::float8 from ${TOTALS_NOW} t
            where kind = any ($1) and state in ('dead', 'waiting') group by source having sum(messages) >= $2`,
    values: [kinds, MAX_HELD_LETTERS],
  });
  if (held.length === 0) return new Map();
  const watched = new Map(
    await rowsOf<[source: string, letters: number]>(pool, {
      rowMode: 'array',
      text: `select source, count(*)::float8 from ingestion.messages
              where source = any ($2) and state in ('dead', 'waiting') and message_id in (
                select message_id from ingestion.letter_sends where state in ('queued', 'delivered', 'watching')
                   and queue = any (array(select id from ingestion.queues where kind = any ($1))))
              group by source`,
      values: [kinds, held.map(([source]) => source)],
    }),
  );
  const counted = held.map(([source, letters]) => [source, letters - (watched.get(source) ?? 0)] as const);
  return new Map(counted.filter(([, letters]) => letters >= MAX_HELD_LETTERS));
}

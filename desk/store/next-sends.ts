// Finds the sends that could start now, so that `status` notices a sender that hangs.
import { IS_UNSENT, NO_OPERATION, OPERATION } from '../../db/destination/dead-letters/letters-sql.ts';
import { type Pool, rowsOf } from '../../db/pool.ts';
import { RANK, readBacklogs } from './due-sends.ts';

const NEXT_SENDS = `
  select b.kind, string_agg(concat_ws(' ', s.message_id, s.cycle), ' ' order by s.message_id)
    from unnest($1::text[], $2::uuid[], $3::integer[]) as b (kind, of_operation, to_queue) cross join lateral (
      select message_id, cycle from ingestion.letter_sends
       where ${IS_UNSENT} and ${OPERATION} = b.of_operation and queue = b.to_queue and due_at <= now() order by ${RANK}, due_at limit 1) s
   group by b.kind`;

/** Maps kinds to a text that changes whenever one of their letters is sent. It ignores the backlogs that wait for a known reason. */
export async function readNextSends(pool: Pool): Promise<Map<string, string>> {
  const ready = (await readBacklogs(pool)).filter(({ dueIn, waitsFor }) => dueIn <= 0 && waitsFor === null);
  if (ready.length === 0) return new Map();
  const values = [
    ready.map(({ kind }) => kind),
    ready.map(({ operation }) => operation?.id ?? NO_OPERATION),
    ready.map(({ queueId }) => queueId),
  ];
  return new Map(await rowsOf<[string, string]>(pool, { rowMode: 'array', text: NEXT_SENDS, values }));
}

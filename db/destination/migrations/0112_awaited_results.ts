// Release 1.5.0 copied the outcomes of awaited messages into kept results, where erasure, `hide` and retention cannot reach them.
import type pg from 'pg';
import { escapeUnicode } from '../../../messages/failure.ts';
import { referToOutcomes } from '../waits/references.ts';
import { pagesOf } from './pages.ts';

/**
 * A message that has waited has had several attempts. Later releases, which begin with migration 0077, have written references, and have
 * marked the results of steps with a negative `hidden`. `run_on` has no time zone, so we allow for a day.
 */
const COPIES = `
  select message_id as id, result::text as json from ingestion.results r
   where hidden >= 0 and refs is null and stored_at < (select min(run_on) + '1 day' from ingestion.migrations where name = '0077_steps')
     and strpos(result::text, '"dueAt":') > 0 and (select attempt > 1 from ingestion.messages where message_id = r.message_id)`;
const SAVE = 'update ingestion.results set result = $2, refs = $3 where message_id = $1';

export async function referToAwaited(client: pg.ClientBase): Promise<void> {
  for await (const results of pagesOf<Record<'id' | 'json', string>>(client, COPIES, 200))
    for (const { id, json: copy } of results) {
      const { json, refs } = await referToOutcomes(client, { json: copy });
      if (json !== undefined && json !== copy)
        await client.query(SAVE, [id, escapeUnicode(json), refs && escapeUnicode(refs)]);
    }
}

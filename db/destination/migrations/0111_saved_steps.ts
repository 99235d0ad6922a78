// Releases up to 1.5.0 saved progress without the list of their steps. The steps that have run are all that we know.
import type pg from 'pg';
import { escapeUnicode } from '../../../messages/failure.ts';
import type { Progress } from '../../../messages/steps.ts';
import { pagesOf } from './pages.ts';

/** PostgreSQL cannot look into JSON that has `\u0000` or a character that its encoding lacks, so we parse the text. */
const SAVED =
  'select message_id as id, progress::text as json from ingestion.message_bodies where progress is not null';
const SAVE = `
  update ingestion.message_bodies set progress = i.json::json from unnest($1::uuid[], $2::text[]) as i (id, json)
   where message_id = i.id and message_id = any ($1)`;

export async function listSavedSteps(client: pg.ClientBase): Promise<void> {
  for await (const saved of pagesOf<Record<'id' | 'json', string>>(client, SAVED, 200)) {
    const listed = saved.flatMap(({ id, json }) => {
      const progress = JSON.parse(json) as Progress;
      if (Object.hasOwn(progress, 'steps')) return [];
      const steps = [...new Set([...Object.keys(progress.results), progress.step])];
      // Adding to the text leaves the results exactly as they were written.
      return { id, json: `{"steps":${escapeUnicode(JSON.stringify(steps))},${json.slice(json.indexOf('{') + 1)}` };
    });
    if (listed.length > 0) await client.query(SAVE, [listed.map(({ id }) => id), listed.map(({ json }) => json)]);
  }
}

// Earlier releases only gave a letter its cause once it was dead.
import type pg from 'pg';
import { causeKey } from '../../../messages/cause.ts';
import { pagesOf } from './pages.ts';

type Letter = Record<'id' | 'kind' | 'error', string>;

const LACKS_CAUSE = `died_in is not null and state = 'waiting' and operation is null and cause_key is null`;

const LETTERS = `
  select message_id as id, coalesce(error_kind, 'transient') as kind, coalesce(error_message, '') as error
    from ingestion.messages where ${LACKS_CAUSE}`;

const SET_CAUSES = `
  update ingestion.messages m set cause_key = i.key from unnest($1::uuid[], $2::uuid[]) as i (id, key)
   where m.message_id = i.id and m.message_id = any ($1) and ${LACKS_CAUSE}`;

export async function addCausesOfRetries(client: pg.ClientBase): Promise<void> {
  for await (const letters of pagesOf<Letter>(client, LETTERS, 5_000)) {
    const keys = letters.map(({ kind, error }) => causeKey('attempts_exhausted', kind, error));
    await client.query(SET_CAUSES, [letters.map(({ id }) => id), keys]);
  }
}

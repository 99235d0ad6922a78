// Earlier releases normalized errors in other ways, so their dead letters have other keys than new ones with the same cause.
import type pg from 'pg';
import { causeKey } from '../../../messages/cause.ts';
import { pagesOf } from './pages.ts';

type Letter = Record<'id' | 'key' | 'reason' | 'kind' | 'error', string>;

/** Cancels and erasures have fixed keys. */
const LETTERS = `
  select message_id as id, cause_key as key, reason, error_kind as kind, error_message as error from ingestion.messages
   where died_at is not null and reason not in ('canceled', 'erased') and (cause_key, error_kind, error_message) is not null`;

/** No letter enters or leaves a cause that an operation is working on. */
const REGROUP = `
  update ingestion.messages m set cause_key = i.key from unnest($1::uuid[], $2::uuid[]) as i (id, key)
   where m.message_id = i.id and m.message_id = any ($1) and not exists (
     select from ingestion.operations where finished_at is null and (filter ->> 'cause_key')::uuid in (m.cause_key, i.key))`;

export async function regroupCauses(client: pg.ClientBase): Promise<void> {
  for await (const letters of pagesOf<Letter>(client, LETTERS, 5_000)) {
    const moved = letters.flatMap(({ id, key: stored, reason, kind, error }) => {
      const key = causeKey(reason, kind, error);
      return key === stored ? [] : { id, key };
    });
    if (moved.length > 0) await client.query(REGROUP, [moved.map(({ id }) => id), moved.map(({ key }) => key)]);
  }
}

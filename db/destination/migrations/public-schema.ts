// Describes the destination of releases before 1.1.0, whose tables `db/migrations/public-schema.ts` moves.
import type pg from 'pg';
import { CodedError } from '../../../runtime/errors.ts';
import { listRun } from '../../migrate.ts';
import type { TablesInPublic } from '../../migrations/public-schema.ts';

export const FIRST_MIGRATION = '0001_endput';

const TOO_OLD =
  'the destination database was created before release 0.1.0 and cannot be upgraded. To keep it, set DESTINATION_DATABASE_URL to a ' +
  'new database; if order-ingestion start created it, order-ingestion clean deletes it with all other data';

/** Rejects with a `CodedError` if the database is too old for any migration. */
export async function readTablesInPublic(client: pg.Client): Promise<TablesInPublic> {
  const run = await listRun(client, 'public');
  if (run.has('0003_dead_letters')) throw new CodedError('ENDPUT_OF_0_1', TOO_OLD);
  return {
    run,
    tables: [
      ...(['messages', 'totals_changes', 'message_bodies', 'totals', 'operations', 'acts'] as const),
      ...(['users', 'sessions', 'audit', 'store_format'] as const),
    ],
    functions: ['count_messages()', 'refuse_truncate()', 'words_of(text)', 'words_query(text)'],
    forwarders: (previous) => `
      create function ${previous}.words_of(title text) returns text[] language sql immutable parallel safe
        return ingestion.words_of(title);
      create function ${previous}.words_query(words text) returns tsquery language sql immutable parallel safe
        return ingestion.words_query(words)`,
  };
}

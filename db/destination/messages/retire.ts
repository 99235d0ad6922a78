import { FILTERED } from '../../../messages/content.ts';
import { CodedError } from '../../../runtime/errors.ts';
import { type Pool, rowsOf } from '../../pool.ts';
import { forgetHeartbeats } from '../retention/horizons.ts';
import { change } from './change.ts';
import { retire } from './transitions.ts';

interface Retired {
  source: string;
  /** A filter to retire only the messages of certain tables. `key` is the source row's key. By default, all of the source's messages are retired. */
  includes?: (messageId: string, key: readonly string[]) => boolean;
}

/** Messages scanned per statement. */
const PAGE = 10_000;

/**
 * Removes messages from the balance, as if the source had deleted the rows and the destination had kept them. Resolves with the number
 * retired. If any are still waiting or dead-lettered, rejects with a `CodedError` and changes nothing. Idempotent.
 */
export async function retireMessages(pool: Pool, retired: Retired, isDryRun = false): Promise<number> {
  const counts = { stored: 0, deleted: 0, discarded: 0, waiting: 0, dead: 0 };
  for await (const page of pagesOf(pool, retired)) for (const { state } of page) counts[state] += 1;
  if (counts.waiting + counts.dead > 0)
    throw new CodedError(
      'MESSAGES_UNFINISHED',
      `Some of the messages are not finished (waiting: ${counts.waiting}, dead letters: ${counts.dead}). Let a consumer finish those that ` +
        'wait, redrive or discard the dead letters at the desk, and try again',
    );
  if (isDryRun) return counts.stored + counts.deleted + counts.discarded + (await retireForgotten(pool, retired, true));
  let done = 0;
  // Release bodies kept for reruns, since a rerun would put the message back in the balance.
  const also = `released as (
    update ingestion.message_bodies set kept_cycle = null where message_id = any (array(select message_id from changed)) and kept_cycle is not null)`;
  for await (const page of pagesOf(pool, retired)) done += (await change(pool, retire, page, { also })).length;
  if (!retired.includes) await forgetHeartbeats(pool, retired.source);
  // Subtract the messages deleted by retention last, because it may have deleted more while we were scanning.
  return done + (await retireForgotten(pool, retired, false));
}

/** Subtracts messages deleted by retention from the totals. Resolves with the number subtracted. */
async function retireForgotten(pool: Pool, { source, includes }: Retired, isDryRun: boolean): Promise<number> {
  // Nothing to do for tables: retention keeps their messages for as long as the rows exist.
  if (includes) return 0;
  const counted = `source = $1 and state <> 'deleted'`;
  const [row] = await rowsOf<{ messages: number }>(
    pool,
    `with gone as (delete from ingestion.forgotten where ${counted} and not $2 returning *), subtracted as (
       insert into ingestion.totals_changes (kind, source, state, attempt, reason, messages)
       select kind, source, state, attempt, reason, -messages from gone
     )
     select coalesce(sum(messages), 0)::float8 as messages from ingestion.forgotten where ${counted}`,
    [source, isDryRun],
  );
  return row?.messages ?? 0;
}

/** Deletes a source's table descriptions and `verify` results, optionally filtered by `table` and `kind`. */
export async function forgetTables(
  pool: Pool,
  { source, table, kind }: { source: string; table?: string; kind?: string | undefined },
): Promise<void> {
  const where = 'source = $1 and table_name = coalesce($2, table_name) and kind = coalesce($3, kind)';
  await pool.query(
    `with described as (delete from ingestion.descriptions where ${where}), replaced as (delete from ingestion.replaced_keys where ${where})
     delete from ingestion.verifications where ${where}`,
    [source, table, kind],
  );
}

interface Found {
  messageId: string;
  state: 'stored' | 'deleted' | 'discarded' | 'waiting' | 'dead';
  key: string | null;
}

/** `source` is not indexed, so this scans the whole table one page per statement. */
async function* pagesOf(pool: Pool, { source, includes }: Retired): AsyncGenerator<Found[]> {
  const isIncluded = ({ messageId, key }: Found) =>
    !includes || (key !== null && includes(messageId, Object.values(JSON.parse(key) as Record<string, string>)));
  for (let after: string | undefined = '00000000-0000-0000-0000-000000000000'; after !== undefined;) {
    const rows: (Found & { counts: boolean })[] = await rowsOf(
      pool,
      `select message_id as "messageId", state, row_key as key, source = $1 and (state <> 'deleted' or content = '${FILTERED}') as counts
         from ingestion.messages where message_id > $2 order by message_id limit ${PAGE}`,
      [source, after],
    );
    const found = rows.filter((row) => row.counts && isIncluded(row));
    if (found.length > 0) yield found;
    after = rows[PAGE - 1]?.messageId;
  }
}

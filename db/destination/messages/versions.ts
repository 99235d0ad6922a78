import type { KeptMessage, Message } from '../../../messages/message.ts';
import { inTransaction, type Pool } from '../../pool.ts';
import { byMessageId, change, changedAmong } from './change.ts';
import { escapeMessage, writeOrEscape } from './encoding.ts';
import { eraseDeletedRows, isFollowedDeletion } from '../erasure/history.ts';
import { beginVersion, followVersion, raiseVersion } from './transitions.ts';

interface Newer {
  row: KeptMessage;
  arrived: Message;
}

const escapeNewer = ({ row, arrived }: Newer, withNames: boolean): Newer => ({
  row,
  arrived: escapeMessage(arrived, withNames),
});

/** Records newer versions whose content has not changed. */
export async function raiseVersions(pool: Pool, newer: readonly Newer[]): Promise<void> {
  const versions = newer.map(({ arrived }) => arrived);
  await writeOrEscape(versions, escapeMessage, (some) => change(pool, raiseVersion, some, { name: 'raise_versions' }));
}

/** Replaces each message's content with the newer version. Skips messages that have changed since they were read. */
export async function beginVersions(pool: Pool, newer: readonly Newer[]): Promise<void> {
  await writeOrEscape(newer, escapeNewer, (some) =>
    inTransaction(pool, async (client) => {
      const rows = some.map(({ row, arrived }) => ({ ...row, arrived })).sort(byMessageId);
      const active = rows.filter((row) => !staysDiscarded(row));
      const changed = changedAmong(rows, [
        ...(await change(client, beginVersion, active, { name: 'begin_versions', also: RECORD_UPDATES })),
        ...(await change(client, followVersion, rows.filter(staysDiscarded), { name: 'follow_versions' })),
      ]);
      const deleted = changed.filter(({ arrived }) => isFollowedDeletion(arrived));
      await eraseDeletedRows(client, deleted);
      return changed;
    }),
  );
}

const staysDiscarded = ({ state, reason }: KeptMessage) => state === 'discarded' && reason !== 'erased';

/** Maximum number of updates kept in a dead letter's history. Without a cap, a frequently changing row would fill the table. */
const UPDATES_KEPT = 10;

/** Saves a dead letter's error and body to its history when a newer version replaces it, so operators can still see what went wrong. */
const RECORD_UPDATES = `recorded as (
  insert into ingestion.acts (operation, message_id, cycle, attempt, reason, error_kind, error_message, died_at, body_before)
  select md5('update ' || m.cycle % ${UPDATES_KEPT})::uuid, m.message_id, m.cycle, m.attempt, m.reason, m.error_kind,
         m.error_message, m.died_at, b.body
    from changed c join ingestion.messages m using (message_id) left join ingestion.message_bodies b using (message_id)
   where m.state = 'dead'
      on conflict (operation, message_id) do update
     set at = now(), cycle = excluded.cycle, attempt = excluded.attempt, reason = excluded.reason, died_at = excluded.died_at,
         error_kind = excluded.error_kind, error_message = excluded.error_message, body_before = excluded.body_before)`;

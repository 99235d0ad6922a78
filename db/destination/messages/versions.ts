import type { KeptMessage, Message } from '../../../messages/message.ts';
import { bulkOf, columnsVia } from '../../bulk.ts';
import { inTransaction, type Pool, type PoolClient, rowsOf } from '../../pool.ts';
import { replaceBodies } from './bodies.ts';
import { escapeMessage, writeOrEscape } from './encoding.ts';
import { eraseDeletedRows, isFollowedDeletion } from '../erasure/history.ts';
import { placeVersions } from '../scheduler/adopt.ts';
import { ARRIVED, BEGINS_CYCLE, byMessageId, REPLACES_ARRIVED } from './messages.ts';

/** A message, and a newer version of it. */
interface Newer {
  row: KeptMessage;
  arrived: Message;
}

const NEWER = bulkOf<Newer>({
  ...columnsVia(({ arrived }: Newer) => arrived, ARRIVED),
  was: ['text', ({ row }) => row.state],
  cycle: ['int4', ({ row }) => row.cycle],
  attempt: ['int4', ({ row }) => row.attempt],
  known: ['int8', ({ row }) => row.version?.number ?? 0],
});

const escapeNewer = ({ row, arrived }: Newer, withNames: boolean): Newer => ({
  row,
  arrived: escapeMessage(arrived, withNames),
});

/**
 * Notes that newer versions have the same content. Messages without a version get it. They also follow a table that has another kind or source
 * by now.
 */
export async function raiseVersions(pool: Pool, newer: readonly Newer[]): Promise<void> {
  await writeOrEscape(newer, escapeNewer, (some) =>
    rowsOf(pool, {
      name: 'raise_versions',
      text: `
      update ingestion.messages m set version = i.version, content = i.content, row_key = coalesce(m.row_key, i.row_key),
             kind = i.kind, source = i.source
        from (select * from ${NEWER.unnest()} order by message_id) i
       where m.message_id = i.message_id
         and (m.version is null or (m.version < i.version and m.content is not distinct from i.content))`,
      values: NEWER.values(some),
    }),
  );
}

/**
 * Replaces the content of messages. They wait for the first attempt of a new cycle, except for those that an operator has
 * discarded. An erasure only concerns the content that it has found. Messages that have changed since they were read stay as they are.
 */
export async function beginVersions(pool: Pool, newer: readonly Newer[]): Promise<void> {
  await writeOrEscape(newer, escapeNewer, (some) => replaceVersions(pool, some));
}

const replaceVersions = (pool: Pool, newer: readonly Newer[]): Promise<string[]> =>
  inTransaction(pool, async (client) => {
    const sorted = newer.toSorted((a, b) => byMessageId(a.row, b.row));
    const [discarded, others] = [true, false].map((isDiscarded) =>
      sorted.filter(({ row }) => (row.state === 'discarded' && row.reason !== 'erased') === isDiscarded),
    );
    const changed = new Set([
      ...(await changeMessages(
        client,
        others ?? [],
        `, ${BEGINS_CYCLE}, title = case when m.reason is distinct from 'erased' then m.title end`,
      )),
      ...(await changeMessages(client, discarded ?? [], '')),
    ]);
    const versions = sorted.flatMap(({ arrived }) => (changed.has(arrived.messageId) ? arrived : []));
    await replaceBodies(client, versions);
    await placeVersions(client, versions);
    await eraseDeletedRows(
      client,
      sorted.flatMap(({ row, arrived }) => (changed.has(row.messageId) && isFollowedDeletion(arrived) ? row : [])),
    );
    return [...changed];
  });

/** The history of a dead letter has its latest updates. Without a limit, a row that is often changed would fill the table. */
const UPDATES_KEPT = 10;

/** Resolves with the IDs of the messages that have changed. `set` is what changes besides the version. */
async function changeMessages(client: PoolClient, newer: readonly Newer[], set: string): Promise<string[]> {
  if (newer.length === 0) return [];
  const changed = await rowsOf<{ id: string }>(client, {
    name: set === '' ? 'follow_versions' : 'begin_versions',
    text: `
      with changed as (
        update ingestion.messages m
           set ${REPLACES_ARRIVED}, revision = m.revision + 1, changed_at = now()${set}
          from (select * from ${NEWER.unnest()} order by message_id) i
         where m.message_id = i.message_id and m.state = i.was and m.cycle = i.cycle and m.attempt = i.attempt
           and coalesce(m.version, 0) = i.known ${set === '' ? `and m.reason is distinct from 'erased'` : ''}
        returning m.message_id
      ), noted as (
        -- The statement sees the tables as they were before. Operators may want to know what was wrong with a dead letter.
        insert into ingestion.acts (operation, message_id, cycle, attempt, reason, error_kind, error_message, died_at, body_before)
        select md5('update ' || m.cycle % ${UPDATES_KEPT})::uuid, m.message_id, m.cycle, m.attempt, m.reason, m.error_kind,
               m.error_message, m.died_at, b.body
          from changed c join ingestion.messages m using (message_id) left join ingestion.message_bodies b using (message_id)
         where m.state = 'dead'
        on conflict (operation, message_id) do update
           set at = now(), cycle = excluded.cycle, attempt = excluded.attempt, reason = excluded.reason, died_at = excluded.died_at,
               error_kind = excluded.error_kind, error_message = excluded.error_message, body_before = excluded.body_before
      )
      select message_id as id from changed`,
    values: NEWER.values(newer),
  });
  return changed.map(({ id }) => id);
}

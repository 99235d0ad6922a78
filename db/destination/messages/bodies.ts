import type pg from 'pg';
import { fieldsOf, parsedOf } from '../../../messages/body.ts';
import type { Attempt, Message } from '../../../messages/message.ts';
import { bulkOf } from '../../bulk.ts';
import { type Pool, type PoolClient, rowsOf } from '../../pool.ts';
import type { Statement } from '../../together.ts';

/** Tickets carry only IDs, so the `message_bodies` table stores the payload for a message's next attempt. */

type WithBody = Pick<Message, 'messageId' | 'traceparent' | 'body' | 'life'>;

const BODIES = bulkOf<WithBody>({
  message_id: ['uuid', ({ messageId }) => messageId],
  traceparent: ['text', ({ traceparent }) => traceparent],
  body: ['bytea', ({ body }) => body() ?? Buffer.alloc(0)],
  life: ['int8', ({ life }) => life],
});

/** Fails with a unique violation if one of the messages already has a body. */
export const copyBodies = (messages: readonly WithBody[]): Statement =>
  BODIES.copy('ingestion.message_bodies', messages);

const writeBodies =
  (name: string, onConflict: string) =>
  async (client: Pool | pg.ClientBase, messages: readonly WithBody[]): Promise<void> => {
    if (messages.length === 0) return;
    await client.query({
      name,
      text: `
        insert into ingestion.message_bodies (${BODIES.names}) select * from ${BODIES.unnest()}
        on conflict (message_id) do ${onConflict}`,
      values: BODIES.values(messages),
    });
  };

/** Inserts bodies, skipping any that already exist. */
export const keepBodies = writeBodies('keep_bodies', 'nothing');

/** Upserts bodies for newer versions. */
export const replaceBodies = writeBodies(
  'replace_bodies',
  'update set traceparent = excluded.traceparent, body = excluded.body, progress = null',
);

/** Deletes stale bodies, so that an old version's body is not mistaken for the new version's. */
export async function dropBodies(client: PoolClient, messages: readonly WithBody[]): Promise<void> {
  if (messages.length === 0) return;
  await client.query({
    name: 'drop_bodies',
    text: 'delete from ingestion.message_bodies where message_id = any ($1::uuid[])',
    values: [messages.map(({ messageId }) => messageId)],
  });
}

export async function keepProgress(client: PoolClient, attempts: readonly Attempt[]): Promise<void> {
  const advanced = [];
  for (const { message, outcome } of attempts)
    if (outcome.state === 'waiting' && outcome.progress)
      advanced.push({ message_id: message.messageId, progress: outcome.progress });
  if (advanced.length === 0) return;
  await client.query({
    name: 'keep_progress',
    text: `
      update ingestion.message_bodies b set progress = i.progress
        from json_to_recordset($1) as i (message_id uuid, progress json) where b.message_id = i.message_id`,
    values: [JSON.stringify(advanced)],
  });
}

/** Reads a large row's `origin` field, fetching only the start of the body. */
export async function readOrigin(pool: Pool, messageId: string): Promise<unknown> {
  const text = 'select substring(body for 4096) as start from ingestion.message_bodies where message_id = $1';
  const [row] = await rowsOf<{ start: Buffer }>(pool, text, [messageId]);
  const [beforeKey = ''] = row?.start.toString().split(',"key":{') ?? [];
  return fieldsOf(parsedOf(Buffer.from(`${beforeKey}}`))).origin;
}

const BODIES_AT_ONCE = 5_000;

/** Deletes the bodies of messages stored more than `after` ms ago, except bodies kept for a rerun or for `keep.data`. */
export async function forgetBodies(pool: Pool, after: number, stop: AbortSignal): Promise<void> {
  for (let from: string | undefined = '00000000-0000-0000-0000-000000000000'; from !== undefined && !stop.aborted;) {
    const found: { rows: { last: string; looked: number }[] } = await pool.query({
      name: 'forget_bodies',
      text: `
        with page as materialized (
          select message_id from ingestion.message_bodies where message_id > $1 order by message_id limit ${BODIES_AT_ONCE}
        ), unkept as materialized (
          -- Comparing two ranges of primary keys skips kept data without a lookup for each body.
          table page except select message_id from ingestion.kept_data
           where message_id > $1 and message_id <= (select message_id from page order by message_id desc limit 1)
        ), gone as (
          delete from ingestion.message_bodies b using unkept p join ingestion.messages m using (message_id)
           where b.message_id = p.message_id and m.state in ('stored', 'deleted') and m.changed_at < now() - $2 * interval '1 ms'
             and b.kept_cycle is distinct from m.cycle
        )
        select message_id as last, (select count(*)::int from page) as looked from page order by message_id desc limit 1`,
      values: [from, after],
    });
    const [page] = found.rows;
    from = page?.looked === BODIES_AT_ONCE ? page.last : undefined;
  }
}

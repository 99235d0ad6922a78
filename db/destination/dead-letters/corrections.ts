// An edit of many letters applies rules, either the same to all, or those of an upload. The database only stores them: `desk/edit/` knows
// what they mean. Texts are stored as UTF-8 bytes, because they may have characters that the database's encoding lacks.
import pg from 'pg';
import { bulkOf } from '../../bulk.ts';
import { type Database, type PoolClient, rowsOf } from '../../pool.ts';
import { ID } from '../messages/change.ts';

/** One of `rules` and `upload` is set until the operation ends. */
export interface Correction {
  /** The rules for all letters, as JSON. */
  rules: Buffer | null;
  upload: string | null;
  /** Describes the rules without their values. It is empty for an upload. */
  changes: string[];
}

/** Returns the SQL conditions on `messages m` for the letters that a correction can take. */
export const conditionsOfCorrection = ({ upload }: Correction): string[] =>
  upload === null
    ? ['m.died_in is not null']
    : [`m.message_id in (select message_id from ingestion.uploaded_edits where upload = ${pg.escapeLiteral(upload)})`];

export interface UploadedEdit {
  messageId: string;
  /** JSON. */
  content: Buffer;
}

const UPLOADED = bulkOf<UploadedEdit>({ ...ID, content: ['bytea', ({ content }) => content] });

// The lock makes an erasure wait for us, or us for it, so that it leaves no rules behind.
const SAVE_UPLOADED = `
  insert into ingestion.uploaded_edits (upload, message_id, content)
  select $1, i.* from ${UPLOADED.unnest(2)} join ingestion.letters l using (message_id) where l.body is not null for share of l
      on conflict (upload, message_id) do update set content = excluded.content`;

export async function saveUploaded(database: Database, upload: string, edits: readonly UploadedEdit[]): Promise<void> {
  if (edits.length > 0) await database.query(SAVE_UPLOADED, [upload, ...UPLOADED.values(edits)]);
}

export async function readUploaded(database: Database, upload: string, messageIds: readonly string[]) {
  const text = `select message_id, content from ingestion.uploaded_edits where upload = $1 and message_id = any ($2::uuid[])`;
  return new Map(await rowsOf<[string, Buffer]>(database, { rowMode: 'array', text, values: [upload, messageIds] }));
}

/** Deletes the uploads that no operation has used within a day. */
export async function deleteOldUploads(database: Database): Promise<void> {
  await database.query(
    `delete from ingestion.uploaded_edits u where uploaded_at < now() - interval '1 day'
        and upload not in (select upload from ingestion.operations where finished_at is null and upload is not null)`,
  );
}

/** Call this when an operation ends, because the values of its rules may name a person. */
export async function forgetRules(client: PoolClient, operation: string): Promise<void> {
  await client.query(
    `with uploaded as (delete from ingestion.uploaded_edits where upload = (select upload from ingestion.operations where id = $1))
     update ingestion.operations set rules = null, upload = null where id = $1 and changes is not null`,
    [operation],
  );
}

export interface RefusedEdit {
  messageId: string;
  why: string;
}

const REFUSED = bulkOf<RefusedEdit>({ ...ID, why: ['bytea', ({ why }) => Buffer.from(why)] });

export async function saveRefused(client: PoolClient, operation: string, edits: readonly RefusedEdit[]): Promise<void> {
  if (edits.length === 0) return;
  await client.query(
    `insert into ingestion.refused_edits (operation, message_id, why)
     select $1, i.* from ${REFUSED.unnest(2)} join ingestion.letters using (message_id) on conflict do nothing`,
    [operation, ...REFUSED.values(edits)],
  );
}

/** SQL for why the last edit has left `messages m` unchanged. It is null once the letter has changed. */
export const WHY_NOT_CORRECTED = `(
  select why from ingestion.refused_edits r where r.message_id = m.message_id and r.at >= m.changed_at order by r.at desc limit 1)`;

const MAX_REASONS = 5;

/** Counts the letters that an edit has left unchanged by their most frequent reasons. */
export async function countRefused(database: Database, operation: string): Promise<{ why: string; count: number }[]> {
  const text = `select why, count(*)::int from ingestion.refused_edits where operation = $1 group by 1 order by 2 desc, 1 limit ${MAX_REASONS}`;
  const rows = await rowsOf<{ why: Buffer; count: number }>(database, text, [operation]);
  return rows.map(({ why, count }) => ({ why: why.toString(), count }));
}

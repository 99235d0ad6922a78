import { readJson } from '../db/destination/outcomes/read.ts';
import { bindClient, type SqlClient } from '../db/foreign-client.ts';
import { fieldsOf } from '../messages/body.ts';

/** A job that a transaction has sent. */
export interface SentJob {
  /** Its ID. */
  id: string;
  /** The name of its kind. */
  kind: string;
  /** The data as it was sent, without defaults, and with its hidden fields. */
  data: unknown;
  /** Only set if it was sent for later. */
  at?: Date;
}

/** `cmin` numbers the statements of a transaction. */
const CALLS = `select coalesce(json_agg(json_build_array(kind, messages::json) order by cmin::text::bigint), '[]')::text from ingestion.sends`;
type Call = [kind: string, entries: { id: string; body?: string; at?: string | null }[]];

/**
 * Lists the jobs that an open transaction has sent and not canceled, in order, whether with `sendIn` or from SQL. Use it in tests that roll
 * back, because other functions only see a job after the commit. The role needs `select` on `ingestion.sends`, which the owner of the schema
 * has. Rejects with a `TypeError` outside a transaction.
 *
 * @example
 * ```ts
 * import { expect } from 'vitest';
 * import { sendIn } from 'order-ingestion/client';
 * import { sentIn } from 'order-ingestion/testing';
 *
 * await sendIn(tx, welcome, { to: 'ada@example.com' });
 * expect(await sentIn(tx)).toMatchObject([{ kind: 'welcome', data: { to: 'ada@example.com' } }]);
 * ```
 */
export async function sentIn(transaction: SqlClient): Promise<SentJob[]> {
  const query = bindClient(transaction, 'sentIn');
  const began = () => query('select extract(epoch from now())::text', []);
  if ((await began()) !== (await began()))
    throw new TypeError('sentIn needs an open transaction. For jobs that are committed, use findMessages');
  const jobs = new Map<string, SentJob>();
  for (const [kind, entries] of await readJson<Call[]>(query, CALLS, []))
    for (const { id, body, at } of entries) {
      // Only a cancel has no body.
      if (body === undefined) jobs.delete(id);
      else if (!jobs.has(id)) {
        const { data } = fieldsOf(JSON.parse(Buffer.from(body, 'base64').toString()));
        jobs.set(id, { id, kind, data, ...(at && { at: new Date(at) }) });
      }
    }
  return [...jobs.values()];
}

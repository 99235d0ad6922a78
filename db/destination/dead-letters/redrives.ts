// Lets the handler that sends a letter back read its operation, and note why it waits.
import { setTimeout as sleep } from 'node:timers/promises';
import type { Query } from '../../../messages/steps.ts';

/** The operation that has redriven a letter. `id` is null if there is none. */
export interface Redrive {
  id: string | null;
  isCanary: boolean;
  isCanceled: boolean;
  /** Milliseconds since it took the letter. */
  age: number;
  waitsFor: string | null;
}

const NO_REDRIVE: Redrive = { id: null, isCanary: false, isCanceled: false, age: 0, waitsFor: null };
/** How long a handler waits for others to share its statement, in milliseconds. */
const GATHER = 10;

const readRedrives = (query: Query, messageIds: readonly string[]) =>
  query<Redrive & { messageId: string }>(
    `select m.message_id as "messageId", o.id, o.max_dead_share is not null and o.state <> 'cancelled' as "isCanary",
            o.state = 'cancelled' as "isCanceled", o.waits_for as "waitsFor", date_part('epoch', now() - a.at) * 1000 as age
       from ingestion.messages m join ingestion.operations o on o.id = m.operation
            join ingestion.acts a on a.operation = o.id and a.message_id = m.message_id where m.message_id = any ($1::uuid[])`,
    [messageIds],
  );

/** Concurrent handlers share one statement, because each statement of a handler also resets its connection. */
export function createRedriveReader(): (query: Query, messageId: string) => Promise<Redrive> {
  let next: { ids: string[]; rows: ReturnType<typeof readRedrives> } | undefined;
  return async (query, messageId) => {
    const ids: string[] = next?.ids ?? [];
    ids.push(messageId);
    const gather = async () => {
      await sleep(GATHER);
      next = undefined;
      return readRedrives(query, ids);
    };
    next ??= { ids, rows: gather() };
    // The attempt whose `query` we have used may have ended.
    const rows = await next.rows.catch(() => readRedrives(query, [messageId]));
    return rows.find((row) => row.messageId === messageId) ?? NO_REDRIVE;
  };
}

/** Shows why a redrive waits for a queue, or that it no longer does. `reason` must begin with `queue` and the name. */
export async function noteHazard(query: Query, { id, waitsFor }: Redrive, queue: string, reason: string | undefined) {
  if (reason === undefined ? !waitsFor?.startsWith(`queue ${queue} `) : reason === waitsFor) return;
  await query('update ingestion.operations set waits_for = $2 where id = $1', [id, reason ?? null]);
}

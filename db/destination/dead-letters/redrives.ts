// Lets the handler that sends a letter back read its operation, and note why it waits.
import type { Query } from '../../../messages/steps.ts';

/** The operation that has redriven a letter. `id` is null if there is none. */
export interface Redrive {
  id: string | null;
  isCanary: boolean;
  isCanceled: boolean;
  /** Milliseconds since it took the letter. */
  age: number;
  /** Why it waits, and for which queue. */
  waitsFor: string | null;
  waitsForQueue: string | null;
}

export const NO_REDRIVE: Redrive = {
  id: null,
  isCanary: false,
  isCanceled: false,
  age: 0,
  waitsFor: null,
  waitsForQueue: null,
};

export const readRedrives = (query: Query, messageIds: readonly string[]) =>
  query<Redrive & { messageId: string }>(
    `select m.message_id as "messageId", o.id, o.max_dead_share is not null and o.state <> 'cancelled' as "isCanary",
            o.state = 'cancelled' as "isCanceled", o.waits_for as "waitsFor", o.waits_for_queue as "waitsForQueue",
            date_part('epoch', now() - a.at) * 1000 as age
       from ingestion.messages m join ingestion.operations o on o.id = m.operation
            join ingestion.acts a on a.operation = o.id and a.message_id = m.message_id where m.message_id = any ($1::uuid[])`,
    [messageIds],
  );

/** Shows why a redrive waits for a queue, or that it no longer does. */
export async function noteHazard(
  query: Query,
  { id, waitsFor, waitsForQueue }: Redrive,
  queue: string,
  reason: string | undefined,
) {
  if (id === null) return;
  if (reason === undefined ? waitsFor === null || waitsForQueue !== queue : reason === waitsFor) return;
  await query('update ingestion.operations set waits_for = $2, waits_for_queue = $3 where id = $1', [
    id,
    reason ?? null,
    queue,
  ]);
}

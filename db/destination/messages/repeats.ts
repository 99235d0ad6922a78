// Reruns a message with its current content. `consumer/tables/late-attempts.ts` decides when a rerun is needed.
import type { Attempt, KeptMessage, Message } from '../../../messages/message.ts';
import { bulkOf } from '../../bulk.ts';
import type { Pool, PoolClient } from '../../pool.ts';
import { change } from './change.ts';
import { repeat } from './transitions.ts';

const KEPT = bulkOf<Message>({
  message_id: ['uuid', ({ messageId }) => messageId],
  traceparent: ['text', ({ traceparent }) => traceparent],
  body: ['bytea', ({ body }) => body() ?? Buffer.alloc(0)],
  kept_cycle: ['int4', ({ cycle }) => cycle],
});

/** Keeps the bodies of successful attempts that may need a rerun. Call inside the settling transaction. */
export async function keepForRepeats(client: PoolClient, settled: readonly Attempt[]): Promise<void> {
  const kept: Message[] = [];
  for (const { message, outcome } of settled)
    if (message.version && 'kind' in outcome && outcome.kind.onDelete) kept.push(message);
  if (kept.length === 0) return;
  await client.query({
    name: 'keep_for_repeats',
    text: `
      insert into ingestion.message_bodies (${KEPT.names}) select * from ${KEPT.unnest()}
      on conflict (message_id) do update set kept_cycle = excluded.kept_cycle`,
    values: KEPT.values(kept),
  });
}

/**
 * Flags messages that still have a stale attempt running, so that erasure and retention keep their bodies for a rerun. Skips locked rows until the next call.
 */
export async function reportLateAttempts(pool: Pool, messageIds: readonly string[]): Promise<void> {
  await pool.query(
    `update ingestion.message_bodies set late_attempt_at = now() where message_id = any (array(
       select message_id from ingestion.message_bodies where message_id = any ($1::uuid[]) for update skip locked))`,
    [messageIds],
  );
}

/**
 * Starts a new cycle with the same content, from the first step. Resolves with the restarted messages' IDs. Skips messages that have
 * changed since they were read, or whose bodies were not kept.
 */
export async function beginRepeats(pool: Pool, messages: readonly KeptMessage[]): Promise<Set<string>> {
  const begun = await change(pool, repeat, messages, {
    name: 'begin_repeats',
    also: `restarted as (
      update ingestion.message_bodies b set progress = null from changed c where b.message_id = c.message_id and b.progress is not null)`,
  });
  return new Set(begun.map(({ id }) => id));
}

// Tells a redelivery of a letter that we have stored from a separate message that looks the same.
import { randomUUID } from 'node:crypto';
import { deleteReceipts, type Receipt, writeReceipt } from '../../../../db/destination/dead-letters/receipts.ts';
import type { Pool } from '../../../../db/pool.ts';
import { type BrokerConnection, onChannel } from '../../../../rabbitmq/connection.ts';
import { inTime } from '../../../../runtime/abort.ts';

/** RabbitMQ writes an acknowledgment to disk within this many milliseconds. If it crashes earlier, it delivers the letter again. */
const DURABLE_AFTER = 2_000;
/** How long closing waits for the servers, in milliseconds. */
const CLOSE_TIMEOUT = 1_000;

export type Receipts = ReturnType<typeof createReceipts>;

/** Keeps the receipts of one connection. If that is lost, they stay in the database for whoever gets the redeliveries. */
export function createReceipts(pool: Pool, connection: BrokerConnection) {
  const acknowledgedAt = new Map<string, number>();
  let written: string | undefined;

  async function deleteOlderThan(age: number): Promise<void> {
    const due = [...acknowledgedAt].flatMap(([id, at]) => (performance.now() - at >= age ? id : []));
    if (due.length === 0) return;
    // An acknowledgment gets no answer. The answer to a later request shows that the connection has carried it.
    await onChannel(connection, () => Promise.resolve());
    await deleteReceipts(pool, due);
    for (const id of due) acknowledgedAt.delete(id);
  }

  return {
    /** Returns the step that writes the receipt of a batch, which can be repeated. See `writeReceipt`. */
    prepare(source: string, deliveries: Receipt['deliveries']) {
      const id = randomUUID();
      written = id;
      return () => writeReceipt(pool, { id, source, deliveries }, [...acknowledgedAt.keys()]);
    },
    /** Call this once the batch is acknowledged. */
    noteAcknowledgment(): void {
      if (written !== undefined) acknowledgedAt.set(written, performance.now());
      written = undefined;
    },
    /** Deletes the receipts that are no longer needed. It is cheap enough to call before each read. */
    prune: () => deleteOlderThan(DURABLE_AFTER),
    /** Call this before closing the connection. Never rejects. */
    close: () => inTime(deleteOlderThan(0), CLOSE_TIMEOUT).catch(() => undefined),
  };
}

// Tells a redelivery of a letter that we have stored from a separate message that looks the same.
import { randomUUID } from 'node:crypto';
import { deleteReceipts, type Receipt, writeReceipt } from '../store/receipts.ts';
import type { Pool } from '../../db/pool.ts';
import { type BrokerConnection, onChannel } from '../../rabbitmq/connection.ts';

/** RabbitMQ writes an acknowledgment to disk within this many milliseconds. If it crashes earlier, it delivers the letter again. */
const DURABLE_AFTER = 2_000;

export type Receipts = ReturnType<typeof createReceipts>;

/** Keeps the receipts of one connection. If that is lost, they stay in the database for whoever gets the redeliveries. */
export function createReceipts(pool: Pool, connection: BrokerConnection) {
  const acknowledgedAt = new Map<string, number>();
  let written: string | undefined;

  /** Deletes the receipts that we have acknowledged at least this many milliseconds ago. */
  async function prune(age = DURABLE_AFTER): Promise<void> {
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
    prune,
  };
}

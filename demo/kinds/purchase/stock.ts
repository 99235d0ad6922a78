// A kind is not notified when an operator discards its job. So the shop reclaims the goods of such purchases whenever it needs the stock.
import { type AttemptContext, InvalidMessageError, type Query } from 'order-ingestion';

export const reclaimStock = (query: Query): Promise<unknown> => query('select reclaim_stock()', []);

/** Reserves all items or none. Resolves with the time by which they must be paid, or with null if too few are left. */
export async function reserve(
  items: readonly { id: number; quantidade: number }[],
  { messageId, query }: AttemptContext,
): Promise<Date | null> {
  await reclaimStock(query);
  const [reserved] = await query<{ until: Date | null }>('select reserve_stock($1, $2::int[], $3::int[]) as until', [
    messageId,
    items.map(({ id }) => id),
    items.map(({ quantidade }) => quantidade),
  ]);
  return reserved?.until ?? null;
}

/** A redriven purchase may have been discarded before, and then reserves its goods again. Resolves with false if they are sold out. */
export async function holdStock({ messageId, query }: AttemptContext): Promise<boolean> {
  const redriven = await query('select from ingestion.messages where message_id = $1 and cycle > 0', [messageId]);
  if (redriven.length === 0) return true;
  await reclaimStock(query);
  const [renewed] = await query<{ isHeld: boolean }>('select renew_reservation($1) as "isHeld"', [messageId]);
  return renewed?.isHeld === true;
}

/** The payment provider has no refunds, so a paid purchase without goods needs an operator. */
export async function requireStock(context: AttemptContext): Promise<void> {
  if (await holdStock(context)) return;
  throw new InvalidMessageError(
    'the purchase is paid, but its goods were sold after it was discarded. Restock and redrive it, or refund the payment',
  );
}

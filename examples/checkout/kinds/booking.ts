import { defineKind, Ended, notYet } from 'order-ingestion/client';
import { z } from 'zod';

// #region steps
export const booking = defineKind({
  name: 'booking',
  data: z.object({ seat: z.string() }),
  lane: { concurrency: 10 },
  steps: {
    reserve: async ({ seat }, { messageId }) => {
      const { status } = await call('/reservations', messageId, { seat });
      return status === 'taken' ? new Ended({ status }) : { seat };
    },
    awaitPayment: async (_, { messageId }) => {
      const { status } = await call('/payments', messageId, {});
      return status === 'pending' ? notYet : { status };
    },
    confirm: (_, { messageId, results }) => call('/confirmations', messageId, results),
  },
});
// #endregion

async function call(path: string, key: string, body: object): Promise<{ status: string }> {
  const response = await fetch(new URL(path, process.env.BOOKING_URL ?? 'http://127.0.0.1:8026'), {
    method: 'POST',
    headers: { 'content-type': 'application/json', 'idempotency-key': `${key}${path}` },
    body: JSON.stringify(body),
  });
  if (!response.ok) throw new Error(`the booking service answered with status ${response.status}`);
  return (await response.json()) as { status: string };
}

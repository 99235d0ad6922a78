import { defineKind } from 'order-ingestion/client';
import { z } from 'zod';

const Line = z.object({ item: z.string(), cents: z.int().positive(), quantity: z.int().positive().default(1) });

export const checkout = defineKind({
  name: 'checkout',
  data: z.object({ customer: z.email(), lines: z.array(Line).min(1) }),
  lane: { concurrency: 10 },
  // Runs outside the transaction, and may run twice.
  handle: (cart) => ({ ...cart, total: cart.lines.reduce((sum, line) => sum + line.cents * line.quantity, 0) }),
  // Runs inside the transaction that settles the message. Its writes take effect exactly once.
  store: async ({ customer, lines, total }, { client, messageId }) => {
    await client.query('insert into invoices (id, customer, cents) values ($1, $2, $3)', [messageId, customer, total]);
    for (const { item, cents, quantity } of lines) {
      const values = [messageId, item, cents, quantity];
      await client.query('insert into invoice_lines (invoice, item, cents, quantity) values ($1, $2, $3, $4)', values);
    }
    await client.query(
      `insert into accounts (customer, owes) values ($1, $2)
       on conflict (customer) do update set owes = accounts.owes + excluded.owes`,
      [customer, total],
    );
  },
  migrations: new URL('migrations/', import.meta.url),
});

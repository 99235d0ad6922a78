import { eq, sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { integer, pgTable, text } from 'drizzle-orm/pg-core';
import { defineKind } from 'order-ingestion/client';
import { z } from 'zod';

const accounts = pgTable('accounts', { customer: text().primaryKey(), owes: integer().notNull() });

export const payment = defineKind({
  name: 'payment',
  data: z.object({ customer: z.email(), cents: z.int().positive() }),
  lane: { concurrency: 10 },
  store: async ({ customer, cents }, { client }) => {
    await drizzle(client)
      .update(accounts)
      .set({ owes: sql`${accounts.owes} - ${cents}` })
      .where(eq(accounts.customer, customer));
  },
});

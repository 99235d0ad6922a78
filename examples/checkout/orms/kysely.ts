import { Kysely, PostgresDialect } from 'kysely';
import { defineKind } from 'order-ingestion/client';
import { z } from 'zod';

interface Database {
  accounts: { customer: string; owes: number };
}

export const fee = defineKind({
  name: 'fee',
  data: z.object({ customer: z.email(), cents: z.int().positive() }),
  lane: { concurrency: 10 },
  store: async ({ customer, cents }, { client }) => {
    await new Kysely<Database>({ dialect: new PostgresDialect({ pool: client }) })
      .updateTable('accounts')
      .set((row) => ({ owes: row('owes', '+', cents) }))
      .where('customer', '=', customer)
      .execute();
  },
});

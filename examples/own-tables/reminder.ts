import { defineKind, InvalidMessageError, Type } from 'order-ingestion/client';

/** Reminders for invoices that have not been paid. */
export const reminder = defineKind({
  name: 'reminder',
  data: Type.Object({ invoice: Type.Integer(), email: Type.String(), amount: Type.String() }),
  title: ({ invoice }) => `invoice ${invoice}`,
  lane: { concurrency: 10 },
  handle: ({ invoice, email, amount }) => {
    if (!email.includes('@')) throw new InvalidMessageError(`"${email}" is not an email address`);
    return { invoice, email, amount };
  },
  table: 'reminders',
  columns: ['invoice', 'email', 'amount'],
  schema: new URL('reminders.sql', import.meta.url),
});

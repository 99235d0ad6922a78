import { defineKind, Type } from 'order-ingestion/client';
import { stripe } from 'order-ingestion/webhooks';

const invoice = Type.Object({ id: Type.String(), amount_due: Type.Integer() });

/** Records what Stripe reports about invoices. Events of other types are counted and ignored. */
export const payment = defineKind({
  name: 'payment',
  // The schema names only the fields that the handlers need. They still get the whole event.
  data: Type.Object({ data: Type.Object({ object: invoice }) }),
  title: ({ data }) => data.object.id,
  http: {
    path: '/hooks/stripe',
    webhook: stripe({ secret: [process.env.STRIPE_WEBHOOK_SECRET, process.env.STRIPE_PREVIOUS_WEBHOOK_SECRET] }),
  },
  lane: { concurrency: 10 },
  on: {
    'invoice.paid': ({ data: { object } }) => ({ invoice: object.id, cents: object.amount_due, is_paid: true }),
    'invoice.voided': ({ data: { object } }) => ({ invoice: object.id, cents: object.amount_due, is_paid: false }),
  },
  table: 'payments',
  columns: ['invoice', 'cents', 'is_paid'],
  schema: new URL('payment.sql', import.meta.url),
});

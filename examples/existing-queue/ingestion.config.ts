import { defineConfig, defineKind, Type } from 'order-ingestion';

/** A billing service, which knows nothing about us, publishes plain JSON to its queue `billing.events`. */
const billing = defineKind({
  name: 'billing',
  data: Type.Object({ id: Type.String(), invoice: Type.String(), cents: Type.Integer() }),
  from: { queue: 'billing.events', key: ({ properties, data }) => properties.messageId ?? data.id },
  lane: { concurrency: 10 },
  handle: ({ invoice, cents }, { headers }) => {
    const tenant = typeof headers?.tenant === 'string' ? headers.tenant : null;
    return { invoice, cents, tenant };
  },
  table: 'invoice_payments',
  columns: ['invoice', 'cents', 'tenant'],
  schema: new URL('payments.sql', import.meta.url),
});

export default defineConfig({ kinds: [billing] });

import { copyOf, defineConfig } from 'order-ingestion';

export default defineConfig({
  sources: {
    app: {
      url: process.env.APP_DATABASE_URL,
      // These tables cannot be copied, but are not hidden, so other tables may have their data.
      allow: ['* from public.audit_log'],
      tables: {
        'public.*': { kind: copyOf({ create: true, record: 'failures' }), deletes: 'follow' },
        // public.audit_log has no primary key, and no unique index on columns that are all NOT NULL. Add one of them
        'public.audit_log': [],
      },
    },
  },
  keep: { stored: '30d', discarded: '90d' },
});

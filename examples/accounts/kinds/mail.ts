import { defineKind, Type } from 'order-ingestion/client';

// #region kind
export const mail = defineKind({
  name: 'mail',
  data: Type.Object({ to: Type.String({ pattern: '@' }), subject: Type.String() }),
  title: ({ subject }) => subject,
  // All consumers together send at most 10 mails a second.
  lane: { concurrency: 10, total: { rate: '10/s' } },
  handle: ({ to, subject }, { log }) => log.info({ to, subject }, 'a real handler would send this mail'),
});
// #endregion

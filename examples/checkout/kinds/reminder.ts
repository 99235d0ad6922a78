import { defineKind } from 'order-ingestion/client';
import { z } from 'zod';

export const reminder = defineKind({
  name: 'reminder',
  aliases: ['dunning'], // its earlier name
  data: z.object({
    recipients: z.array(z.email()),
    language: z.enum(['en', 'pt']).default('en'), // a new field
  }),
  // Earlier messages had one address, in the field `to`.
  upgrade: ({ to, ...rest }) => (to === undefined ? undefined : { ...rest, recipients: [to] }),
  lane: { concurrency: 10 },
  handle: ({ recipients, language }, { log }) => log.info({ recipients, language }, 'reminded'),
});

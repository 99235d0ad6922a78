import { defineKind, Type } from 'order-ingestion/client';

export const welcome = defineKind({
  name: 'welcome',
  data: Type.Object({ to: Type.String({ format: 'email' }) }),
  lane: { concurrency: 10 },
  handle: ({ to }) => console.log(`Mail to ${to}: Welcome!`),
});

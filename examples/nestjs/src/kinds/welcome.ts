import { defineKind, Type } from 'order-ingestion/client';
import type { Mailer } from '../mailer.js';

declare module 'order-ingestion/client' {
  interface Services {
    mailer: Mailer;
  }
}

export const welcome = defineKind({
  name: 'welcome',
  data: Type.Object({ to: Type.String({ format: 'email' }) }),
  lane: { concurrency: 10 },
  handle: ({ to }, { services }) => services.mailer.send(to),
});

import { defineConfig, defineKind, Type } from 'order-ingestion';

export const welcome = defineKind({
  name: 'welcome',
  data: Type.Object({ to: Type.String() }),
  handle: ({ to }) => ({ sentTo: to }),
});

export const config = defineConfig({ kinds: [welcome] });

import { defineConfig } from 'order-ingestion';
import { welcome } from '@/kinds/welcome';

export default defineConfig({
  kinds: [welcome],
  databaseUrl: process.env.DATABASE_URL,
  broker: false,
  keep: { stored: '30d', discarded: '90d', data: '7d', result: '7d' },
});

import { defineConfig } from 'order-ingestion';
import { reading } from './kinds/reading.ts';

export default defineConfig({
  kinds: [reading],
  // Finished messages are deleted after these times.
  keep: { stored: '30d', discarded: '90d', data: '7d', result: '7d' },
});

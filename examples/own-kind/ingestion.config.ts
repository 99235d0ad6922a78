import { defineConfig } from 'order-ingestion';
import { reading } from './kinds/reading.ts';

export default defineConfig({
  kinds: [reading],
  keep: { stored: '30d', discarded: '90d', data: '7d', result: '7d' },
  // Nothing can be read without a login.
  settings: { DESK_READING: 'private' },
});

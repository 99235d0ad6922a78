import { defineConfig } from 'order-ingestion';
import { welcome } from '@/kinds/welcome';

export default defineConfig({
  kinds: [welcome],
  keep: { stored: '30d', discarded: '90d' },
  settings: { DESK_READING: 'private' },
});

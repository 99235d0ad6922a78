import { deadLettersOf, defineConfig } from 'order-ingestion';
import { TEAMS } from './places.ts';

/** The desk of the demonstration's teams. Its delays are short, so that you don't have to wait for the dead letters. */
export default defineConfig({
  kinds: [
    deadLettersOf('dead-letters', { patterns: ['*'], retries: { attempts: 3, delays: ['1s', '3s'] }, watch: '2s' }),
  ],
  teams: TEAMS,
  broker: false,
  keep: { stored: '30d', discarded: '90d' },
  settings: { RABBITMQ_PREFIX: 'ingestion.' },
});

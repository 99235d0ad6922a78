import { defineConfig, order } from 'order-ingestion';
import { newOrder } from './demo/kinds/new-order/kind.ts';
import { purchase } from './demo/kinds/purchase/kind.ts';
import { DEFAULT_PORTS, DESK_FOLDER } from './demo/teams/places.ts';

/** The demonstration, which `make start_with_logs` runs. */
export default defineConfig({
  kinds: [{ ...order, sample: 'make sample' }, newOrder, purchase],
  sources: { system_1: { port: 8001 }, system_2: { port: 8002 } },
  // The demonstration has only made-up data, so anyone who reaches its ports may use it.
  settings: { SIMULATED_FAILURES: 'on', DESK_READING: 'anyone', SOURCE_API_OPEN: 'on' },
  programs: {
    teams_desk: {
      main: 'demo/teams/desk.ts',
      portVariable: 'TEAMS_DESK_PORT',
      port: DEFAULT_PORTS.desk,
      urlVariable: 'TEAMS_DESK_URL',
      files: { TEAMS_DESK_FOLDER: DESK_FOLDER },
      note: 'retries and dead letters of other teams; same login as RabbitMQ',
    },
    teams_services: {
      main: 'demo/teams/services/main.ts',
      portVariable: 'TEAMS_SERVICES_PORT',
      port: DEFAULT_PORTS.services,
      urlVariable: 'TEAMS_SERVICES_URL',
      note: 'billing, shipping and mail; counts what they have processed',
    },
    payment_provider: {
      main: 'demo/payment-provider/main.ts',
      ...{ portVariable: 'PAYMENT_PORT', port: 8090 },
      ...{ urlVariable: 'PAYMENT_URL', path: '/payments' },
      files: { PAYMENTS_FILE: 'payments.ndjson' },
      note: 'simulates payments',
    },
  },
  compose: 'docker-compose.yml',
});

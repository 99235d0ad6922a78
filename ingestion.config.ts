import { defineConfig, order } from 'order-ingestion';
import { newOrder } from './demo/kinds/new-order/kind.ts';
import { purchase } from './demo/kinds/purchase/kind.ts';

/** The demonstration, which `make start_with_logs` runs. */
export default defineConfig({
  kinds: [{ ...order, sample: 'make sample' }, newOrder, purchase],
  sources: { system_1: { port: 8001 }, system_2: { port: 8002 } },
  // The demonstration has only made-up data, so anyone who reaches its ports may use it.
  settings: { SIMULATED_FAILURES: 'on', DESK_READING: 'anyone', SOURCE_API_OPEN: 'on' },
  programs: {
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

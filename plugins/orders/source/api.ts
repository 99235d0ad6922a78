import Type from 'typebox';
import { nullable } from '../../../runtime/nullable.ts';
import { registerPages } from '../../../apis/pages/files.ts';
import type { OwnApi } from '../../../apis/source/source.ts';
import { ImportProgress } from '../import/answers.ts';
import type { Imports } from '../import/import.ts';
import { registerImportOrders } from '../import/route.ts';
import { IMPORT_PAGES } from '../pages/import.ts';
import { CursorDocument, type RunLease } from './lease.ts';
import type { OrderMetrics } from './metrics.ts';
import { registerInsertData, registerListOrders } from './routes.ts';

const STATUS = {
  state: Type.Enum(['idle', 'running', 'interrupted', 'finished', 'stopped', 'failed'], {
    description:
      'idle: no run yet, or the cursor was cleared. interrupted: the process was killed, or the run was released; start another run to continue.',
  }),
  cursor: nullable(CursorDocument, 'The last published order.'),
  imports: Type.Array(ImportProgress, { description: 'Imports in progress, and those that were interrupted.' }),
  finished_imports: Type.Array(ImportProgress, { description: 'The latest imports that have finished.' }),
};

const table = 'public.orders';
/** One for each column that is compared: the product, the price, the security check and the time. */
const forms = ['text', 'number', 'text', 'time'];
const keys = [['1', '2026-01-16 17:51:41+00']];
const EXAMPLES = {
  '/v0/verify/tables': {},
  '/v0/verify/hash': { table, forms, after: null, up_to: null, limit: 1_000 },
  '/v0/verify/list': { table, forms, after: null, up_to: keys[0] },
  '/v0/verify/find': { table, forms, keys },
  '/v0/verify/inspect': { table, forms, keys },
  '/v0/verify/publish': { table, keys },
  '/v0/verify/backlog': { table },
  '/v0/verify/samples': {},
  '/v0/verify/recount': { table },
};

interface Parts {
  imports: Imports;
  redis: RunLease;
  metrics: OrderMetrics;
}

/** The routes and import page specific to order sources. */
export const ordersApi = ({ imports, redis, metrics }: Parts): OwnApi => ({
  description:
    'Owns a table of orders and publishes its rows to RabbitMQ, whenever they are inserted, changed or deleted. ' +
    'The page at [/import](/import) imports files.',
  tags: [{ name: 'orders', description: 'The rows of the source.' }],
  examples: EXAMPLES,
  revealsColumns: true,
  async routes(app, services) {
    // Use a separate scope, so that compression applies only to the page.
    await app.register((scope) => registerPages(scope, IMPORT_PAGES));
    registerInsertData(app, services, metrics);
    registerImportOrders(app, { ...services, imports });
    registerListOrders(app, services);
  },
  status: {
    fields: STATUS,
    async read() {
      const [{ document, leased }, listed] = await Promise.all([redis.read(), imports.list()]);
      return {
        state: stateOf(document, leased),
        cursor: document ?? null,
        imports: listed.filter(({ state }) => state !== 'finished'),
        finished_imports: listed.filter(({ state }) => state === 'finished'),
      };
    },
  },
});

function stateOf(document: CursorDocument | undefined, leased: boolean) {
  if (leased) return 'running';
  if (document === undefined) return 'idle';
  // If the saved status is `running` but nobody holds the Redis lease, publishing ended without recording its result.
  return document.status_process === 'running' ? 'interrupted' : document.status_process;
}

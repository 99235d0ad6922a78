import { randomUUID } from 'node:crypto';
import { pino } from 'pino';
import { Registry } from 'prom-client';
import { ApiError } from '../../apis/http/errors.ts';
import { createFeed } from '../../apis/web/feed/feed.ts';
import { createFeedClients, registerFeedSocket, feedTasks } from '../../apis/web/feed/socket.ts';
import { createWebMetrics } from '../../apis/web/metrics.ts';
import type { OrderDetails } from '../../plugins/orders/web/fields.ts';
import { OrderPage, OrderQuery, type StoredOrder } from '../../plugins/orders/web/orders.ts';
import { PAGE_POLICY, registerPages } from '../../apis/pages/files.ts';
import type { Pages } from '../../apis/pages/markup.ts';
import { pagesOf } from '../../apis/web/app.ts';
import { type Product, ProductPage, ProductQuery } from '../../plugins/orders/web/products.ts';
import config from '../../ingestion.config.ts';
import { createTasks } from '../../runtime/tasks.ts';
import { createBareServer, portOf } from '../harness/http-server.ts';
import { registerMadeUpOverview } from './fake-overview.ts';
import { pageAt } from './fake-page.ts';
import { fakeKey } from './fake-shop.ts';

/** Data for the API responses of a fake storefront. */
export interface MadeUpAnswers {
  orders: StoredOrder[];
  products: Product[];
  details: Map<string, OrderDetails>;
  /** The results that a search leaves out. */
  leftOut: OrderPage['left_out'];
  /** While set, every API request fails with this error. */
  failure: ApiError | undefined;
}

/**
 * The real pages, feed, sockets and HTTP server of a storefront without a database or broker. The test feeds in events and API
 * responses, which makes rare states easy to reproduce.
 */
export async function startMadeUpStorefront(
  options: { port?: number; maxAttempts?: number; maxClients?: number; hasSockets?: boolean; pages?: Pages } = {},
) {
  const { maxAttempts = 5, maxClients = 10, hasSockets = true } = options;
  const logger = pino({ level: 'silent' });
  const registry = new Registry();
  const metrics = createWebMetrics(registry, config.kinds);
  const feed = createFeed({ copyId: randomUUID(), maxAttempts, now: Date.now() });
  const clients = createFeedClients({ metrics, logger });
  const answers: MadeUpAnswers = { orders: [], products: [], details: new Map(), leftOut: [], failure: undefined };
  const app = await createBareServer({ registry, contentSecurityPolicy: PAGE_POLICY });
  await registerFeedSocket(app, { feed, clients, metrics, maxClients });
  await registerPages(app, options.pages ?? (await pagesOf(config.kinds)));
  app.addHook('preHandler', (request, _reply, done) => {
    if (request.ws && !hasSockets) throw new ApiError(503, 'TOO_MANY_CLIENTS', 'No WebSocket gets through.');
    if (answers.failure !== undefined && request.url.startsWith('/v0/')) throw answers.failure;
    done();
  });
  app.get(
    '/v0/orders',
    { schema: { querystring: OrderQuery, response: { 200: OrderPage } } },
    ({ query: { search = '', ...query } }) => {
      const orders = answers.orders.filter(({ product, message_id, source, source_id }) => {
        if (query.product !== undefined) return fakeKey(product) === query.product;
        if (query.source_id !== undefined) return source === query.source && source_id === query.source_id;
        return message_id === search || product.toLowerCase().includes(search.toLowerCase());
      });
      const leftOut = query.product === undefined ? answers.leftOut : [];
      return { orders, next: null, products_searched: null, complete: leftOut.length === 0, left_out: leftOut };
    },
  );
  app.get<{ Params: { id: string } }>('/v0/messages/:id', ({ params }) => {
    const details = answers.details.get(params.id);
    if (details === undefined) throw new ApiError(404, 'MESSAGE_UNKNOWN', 'There is no such message.');
    return details;
  });
  app.get(
    '/v0/products',
    { schema: { querystring: ProductQuery, response: { 200: ProductPage } } },
    ({ query: { search = '', after, limit } }) => {
      const found = answers.products.filter(({ product }) => product.toLowerCase().includes(search.toLowerCase()));
      const { rows, next } = pageAt(found, after, limit);
      return { products: rows, next };
    },
  );
  const overview = registerMadeUpOverview(app);
  const tasks = createTasks(logger);
  tasks.start(...feedTasks(feed, clients));
  await app.listen({ host: '127.0.0.1', port: options.port ?? 0 });
  const port = portOf(app);
  return {
    url: `http://127.0.0.1:${port}`,
    port,
    feed,
    answers,
    overview,
    async stop(): Promise<void> {
      await tasks.stop();
      await app.close();
    },
  };
}
export type MadeUpStorefront = Awaited<ReturnType<typeof startMadeUpStorefront>>;

import Type, { type Static } from 'typebox';
import {
  findOrders,
  readNewestOrders,
  readOrder,
  readOrdersBySourceId,
  readOrdersOfProduct,
  type FoundOrders,
  type OrderRow,
} from '../db/orders.ts';
import type { Pool } from '../../../db/pool.ts';
import { invalidRequest } from '../../../apis/http/errors.ts';
import type { HttpServer } from '../../../apis/http/http-server.ts';
import type { RouteContext } from '../../../apis/web/plugin.ts';
import { isUuid } from '../../../messages/body.ts';
import { onDestination, pageOf, readCursor } from '../../../apis/web/requests.ts';
import { After, Limit, named, Next, nullable, shown, strict, Time, Uuid } from '../../../apis/web/schemas.ts';

export const Search = (what: string) => Type.Optional(Type.String({ minLength: 1, maxLength: 256, description: what }));

export const OrderQuery = strict('OrderQuery', {
  search: Search('A message ID, or the beginnings of words in the product name, in any order and case.'),
  product: Type.Optional(
    Uuid('Only orders of this product: its `key` from `/v0/products` or the feed. Not with `search` or `source_id`.'),
  ),
  source: Type.Optional(
    Type.String({ minLength: 1, maxLength: 63, description: 'Name of the source. Only with `source_id`.' }),
  ),
  source_id: Type.Optional(
    Type.Integer({
      minimum: Number.MIN_SAFE_INTEGER,
      maximum: Number.MAX_SAFE_INTEGER,
      description: 'ID of the order in its source. Not with `search`.',
    }),
  ),
  after: After,
  limit: Limit,
});

const StoredOrder = named('StoredOrder', {
  message_id: Type.String(),
  source: Type.String(),
  source_id: Type.Integer({ description: 'ID of the order in its source.' }),
  product: Type.String(),
  price: Type.String({ description: 'Decimal number, such as 274.00.' }),
  security_check: Type.Boolean(),
  created_at: Type.String({
    description: 'When the order was created in its source; ISO 8601, UTC, with microseconds.',
  }),
  stored_at: Time('When the order was stored'),
  attempt: Type.Integer({ description: 'Number of the attempt that succeeded.' }),
  cycle: Type.Integer(),
});
export type StoredOrder = Static<typeof StoredOrder>;

export const OrderPage = named('OrderPage', {
  orders: Type.Array(StoredOrder, { description: 'Newest first.' }),
  next: Next,
  products_searched: nullable(Type.Integer(), 'Number of products that match a `search` by words.'),
  complete: Type.Boolean({ description: 'False if matching orders may be missing: see `left_out`.' }),
  left_out: Type.Array(Type.Enum(['older_orders', 'other_products']), {
    description:
      'If too few of the newest orders match to fill a page, the last 10 orders of each matching product are added. ' +
      'older_orders: some of these products have more orders. other_products: only the 200 best-selling products that ' +
      'match were searched.',
  }),
});
export type OrderPage = Static<typeof OrderPage>;

/** `GET /v0/orders`: lists and searches stored orders, newest first. */
export function registerOrders(app: HttpServer, { pool }: RouteContext): void {
  const schema = {
    tags: ['orders'],
    summary: 'List stored orders, newest first',
    description:
      'Returns all orders, or those that match a `search`, belong to one `product`, or have a given ID in their source. Pass ' +
      '`next` as `after` to get the next page.',
    querystring: OrderQuery,
    response: { 200: OrderPage },
  };
  app.get('/v0/orders', { schema }, async ({ query }) => {
    const { orders, products, leftOut } = await onDestination(() => find(pool, query));
    const { page, next } = pageOf(orders, query.limit, ({ messageId }) => messageId);
    return {
      orders: page.map((row) => ({ ...shown(row), source: row.system, source_id: Number(row.sourceId) })),
      next,
      products_searched: products ?? null,
      complete: leftOut.length === 0,
      left_out: leftOut,
    };
  });
}

/** Fetches one extra order to detect whether there is a next page. */
async function find(pool: Pool, query: Static<typeof OrderQuery>): Promise<FoundOrders> {
  const { search, product, source, source_id } = query;
  const after = readCursor(query.after, ['id'], (id) => id);
  const limit = query.limit + 1;
  const all = (orders: OrderRow[]): FoundOrders => ({ orders, products: undefined, leftOut: [] });
  if (source !== undefined && source_id === undefined)
    throw invalidRequest(
      'query parameter "source" works only together with "source_id". Add it, or leave "source" out.',
    );
  if ([search, product, source_id].filter((choice) => choice !== undefined).length > 1)
    throw invalidRequest(
      'query parameters "search", "product" and "source_id" cannot be combined. Use only one of them.',
    );
  if (source_id !== undefined) return all(await readOrdersBySourceId(pool, source_id, source, limit, after));
  if (product !== undefined) return readOrdersOfProduct(pool, product.toLowerCase(), limit, after);
  if (search === undefined) return all(await readNewestOrders(pool, limit, after));
  if (search.includes('\0')) return all([]);
  const id = search.trim().toLowerCase();
  if (!isUuid(id)) return findOrders(pool, search.trim(), limit, after);
  const order = await readOrder(pool, id);
  return all(order === undefined ? [] : [order]);
}

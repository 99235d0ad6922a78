import Type from 'typebox';
import { ask } from '../../../apis/web/balance/source-apis.ts';
import type { WebPart } from '../../../apis/web/plugin.ts';
import { readCursor } from '../../../apis/web/requests.ts';
import { readOrder } from '../db/orders.ts';
import { ORDER_TYPE } from '../message.ts';
import { STOREFRONT } from '../pages/storefront.ts';
import { attemptFields, OrderDetails, orderOf, revenueOfSources, UnaccountedOrder } from './fields.ts';
import { registerOrders } from './orders.ts';
import { followBestSellers, registerProducts } from './products.ts';

const SourceOrders = Type.Object({
  orders: Type.Array(
    Type.Object({
      id: Type.Integer(),
      message_id: Type.String(),
      product: Type.String(),
      price: Type.String(),
      created_at: Type.String(),
      published: Type.Boolean(),
    }),
  ),
  next: Type.Union([Type.Integer(), Type.Null()]),
});

/** Turns the web process into a storefront, with product sales and order search. */
export const ordersPart: WebPart = {
  api: {
    title: 'Storefront',
    tags: [{ name: 'orders', description: 'Orders and products in the destination database.' }],
  },
  routes(app, context) {
    registerOrders(app, context);
    registerProducts(app, context);
  },
  pages: () => STOREFRONT,
  feed: followBestSellers,
  totals: revenueOfSources,
  attemptFields,
  details: {
    fields: { order: OrderDetails.properties.order },
    async read(known, pool) {
      const stored = await readOrder(pool, known.messageId);
      if (stored === undefined) return { order: orderOf(known) };
      const { sourceId, product, price, createdAt } = stored;
      return { title: product, order: { source_id: Number(sourceId), product, price, created_at: createdAt } };
    },
  },
  sourceListing: {
    kind: ORDER_TYPE,
    fields: UnaccountedOrder.properties,
    async read(api, query) {
      // Validate the cursor first, because the source only accepts an order ID.
      readCursor(query.get('after') ?? undefined, ['number'], (id) => id);
      const { orders, next } = await ask(api, `/v0/orders?${query.toString()}`, SourceOrders);
      const rows = orders.map((order) => ({ ...order, position: String(order.id) }));
      return { rows, next: next?.toString() ?? null, isEnd: rows.length === 0 };
    },
  },
};

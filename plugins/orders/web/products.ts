import Type, { type Static } from 'typebox';
import type { HttpServer } from '../../../apis/http/http-server.ts';
import { shortened } from '../../../apis/web/feed/feed.ts';
import type { RouteContext } from '../../../apis/web/plugin.ts';
import { onDestination, pageOf, readCursor, writeCursor } from '../../../apis/web/requests.ts';
import { After, Limit, named, Next, shown, strict, Time } from '../../../apis/web/schemas.ts';
import type { Pool } from '../../../db/pool.ts';
import { shareReading } from '../../../runtime/abort.ts';
import { countProducts, findProducts, readBestSold } from '../db/orders.ts';
import { Search } from './orders.ts';

const Money = (description: string) => Type.String({ description: `${description}; decimal, such as 274.00.` });

export const Product = named('Product', {
  key: Type.String({ description: 'Identifies the product: its name may have 10,000 characters.' }),
  product: Type.String(),
  last_price: Money('Price in the latest order'),
  last_stored_at: Time('When the latest order was stored'),
  orders: Type.Integer({ description: 'Stored orders.' }),
  revenue: Money('Sum of these orders'),
});
export type Product = Static<typeof Product>;

export const ProductQuery = strict('ProductQuery', {
  search: Search('Beginnings of words in the name, in any order and case.'),
  after: After,
  limit: Limit,
});

export const ProductPage = named('ProductPage', {
  products: Type.Array(Product, {
    description:
      'Best-selling first. The ranking changes while orders arrive, so a product may appear on two pages or on none.',
  }),
  next: Next,
});
export type ProductPage = Static<typeof ProductPage>;

/** `GET /v0/products`: lists and searches sold products, best-selling first. */
export function registerProducts(app: HttpServer, { pool }: RouteContext): void {
  const schema = {
    tags: ['orders'],
    summary: 'List products, best-selling first',
    description: 'Counted from the stored orders, with a delay of a few hundred milliseconds.',
    querystring: ProductQuery,
    response: { 200: ProductPage },
  };
  app.get('/v0/products', { schema }, async ({ query: { search, limit, after } }) => {
    const place = readCursor(after, ['number', 'id'], (orders, key) => ({ orders: Number(orders), key }));
    if (search?.includes('\0')) return { products: [], next: null };
    const products = await onDestination(() =>
      search === undefined ? readBestSold(pool, limit + 1, place) : findProducts(pool, search.trim(), limit + 1, place),
    );
    const { page, next } = pageOf(products, limit, (last) => writeCursor(last.orders, last.key));
    return { products: page.map(shown), next };
  });
}

const FEED_PRODUCTS = 48;
/** After counting the products, wait this many times the query's duration before counting again. This limits the database load. */
const REST_OF_COUNT = 20;

/** Returns a reader for the feed's `products` list: the best sellers and the number of distinct products ever sold. */
export function followBestSellers(pool: Pool) {
  const count = shareReading(
    () => countProducts(pool),
    (took) => took * REST_OF_COUNT,
  );
  return async () => {
    const products = await readBestSold(pool, FEED_PRODUCTS);
    return bestSellers(products.map(shown), Math.max(products.length, await count()));
  };
}

/** Shortens long names for the feed and sets `truncated`. The API returns names in full. */
export function bestSellers(products: readonly Product[], count: number) {
  const items = products.map((product) => {
    const name = shortened(product.product);
    return { ...product, product: name, truncated: name !== product.product };
  });
  return { products: { items, count } };
}

import { LAST_ID, type Pool, rowsOf } from '../../../db/pool.ts';

/** Amounts are decimal strings. `createdAt` is ISO 8601 with microseconds. */
export interface OrderRow {
  messageId: string;
  cycle: number;
  attempt: number;
  system: string;
  sourceId: string;
  product: string;
  price: string;
  securityCheck: boolean;
  createdAt: string;
  storedAt: Date;
}

const ORDER_COLUMNS = `o.message_id as "messageId", m.cycle, m.attempt, o.system, o.source_id::text as "sourceId", o.product,
                 o.price::text, o.security_check as "securityCheck", m.changed_at as "storedAt",
                 to_char(o.created_at at time zone 'utc', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"') as "createdAt"`;

const NEWEST_FIRST = 'order by o.created_at desc, o.message_id desc';
/** The cursor condition for newest-first paging. Matches orders after the given message ID, or all orders if the ID is null. */
const isAfter = (parameter: string) =>
  `(o.created_at, o.message_id) < (select coalesce(a.created_at, 'infinity'), coalesce(a.message_id, '${LAST_ID}')
                                     from (select) one left join public.orders a on a.message_id = ${parameter})`;

export const readNewestOrders = (pool: Pool, limit: number, after?: string): Promise<OrderRow[]> =>
  rowsOf(pool, {
    name: 'read_newest_orders',
    text: `
      select ${ORDER_COLUMNS} from public.orders o join ingestion.messages m using (message_id)
       where ${isAfter('$1::uuid')} ${NEWEST_FIRST} limit $2`,
    values: [after, limit],
  });

/** Newest first. Without `source`, searches all sources. */
export const readOrdersBySourceId = (
  pool: Pool,
  sourceId: number,
  source: string | undefined,
  limit: number,
  after?: string,
): Promise<OrderRow[]> =>
  rowsOf(pool, {
    name: 'read_orders_by_source_id',
    text: `
      with found as materialized (select * from public.orders o where o.source_id = $1 and ($2::text is null or o.system = $2))
      select ${ORDER_COLUMNS} from found o join ingestion.messages m using (message_id)
       where ${isAfter('$3::uuid')} ${NEWEST_FIRST} limit $4`,
    values: [sourceId, source ?? null, after, limit],
  });

export async function readOrder(pool: Pool, messageId: string): Promise<OrderRow | undefined> {
  const text = `select ${ORDER_COLUMNS} from public.orders o join ingestion.messages m using (message_id) where o.message_id = $1`;
  return (await rowsOf<OrderRow>(pool, { name: 'read_order', text, values: [messageId] }))[0];
}

/**
 * Results of a search by product, newest first. Orders are not indexed by product, because that would more than double the insert cost.
 * Instead, the search scans the newest orders and then adds each matching product's most recent orders.
 */
export interface FoundOrders {
  orders: OrderRow[];
  /** How many products were checked for recent orders. Undefined if the initial scan filled the page. */
  products: number | undefined;
  leftOut: LeftOut[];
}
/** Why the result may be incomplete. `other_products` means that more than `MAX_PRODUCTS` products matched. */
type LeftOut = 'older_orders' | 'other_products';

/** How many recent orders to scan. The limit is lower for word searches, which are slower than exact name matches. */
const SCAN_LIMIT_FOR_WORDS = 500;
const SCAN_LIMIT_FOR_NAME = 5_000;
/** The maximum number of products to fetch recent orders for. */
const MAX_PRODUCTS = 200;
/** How many recent orders `product_sales` keeps per product. */
const ORDERS_OF_A_PRODUCT = 10;

export async function findOrders(pool: Pool, search: string, limit: number, after?: string): Promise<FoundOrders> {
  const { matches, value } = await matchOf(pool, search);
  const newest = { condition: matches('o.product', '$1'), value, scanLimit: SCAN_LIMIT_FOR_WORDS };
  return lookUp(pool, newest, () => findProducts(pool, search, MAX_PRODUCTS + 1), limit, after);
}

export async function readOrdersOfProduct(
  pool: Pool,
  key: string,
  limit: number,
  after?: string,
): Promise<FoundOrders> {
  const product = await readProduct(pool, key);
  if (product === undefined) return { orders: [], products: undefined, leftOut: [] };
  const newest = { condition: 'o.product = $1', value: product.product, scanLimit: SCAN_LIMIT_FOR_NAME };
  const found = await lookUp(pool, newest, () => Promise.resolve([product]), limit, after);
  return { ...found, products: undefined };
}

/** Scans the newest orders. If the page is not full and older orders exist, adds recent orders for each product from `readProducts`. */
async function lookUp(
  pool: Pool,
  { condition, value, scanLimit }: { condition: string; value: string; scanLimit: number },
  readProducts: () => Promise<ProductSales[]>,
  limit: number,
  after: string | undefined,
): Promise<FoundOrders> {
  const [end] = await rowsOf<{ id: string }>(
    pool,
    `select o.message_id as id from public.orders o where ${isAfter('$1::uuid')} ${NEWEST_FIRST} offset ${scanLimit - 1} limit 1`,
    [after],
  );
  const newest = await rowsOf<OrderRow>(
    pool,
    `with newest as materialized (select * from public.orders o where ${isAfter('$2::uuid')} ${NEWEST_FIRST} limit $3)
     select ${ORDER_COLUMNS} from newest o join ingestion.messages m using (message_id) where ${condition} ${NEWEST_FIRST} limit $4`,
    [value, after, scanLimit, limit],
  );
  if (newest.length === limit || end === undefined) return { orders: newest, products: undefined, leftOut: [] };

  const found = await readProducts();
  const products = found.slice(0, MAX_PRODUCTS);
  const last = await rowsOf<OrderRow>(pool, {
    name: 'read_last_orders_of_products',
    text: `
      with ids as materialized (select distinct unnest(last_orders) as message_id from public.product_sales where key = any ($1::uuid[]))
      select ${ORDER_COLUMNS} from ids join public.orders o using (message_id) join ingestion.messages m using (message_id)
       where ${isAfter('$2::uuid')} ${NEWEST_FIRST} limit $3`,
    values: [products.map(({ key }) => key), end.id, limit - newest.length],
  });
  const orders = [...newest, ...last];
  /** True if the result contains all orders of the product. */
  const isWhole = ({ product, orders: counted }: ProductSales) =>
    counted <= ORDERS_OF_A_PRODUCT || orders.filter((order) => order.product === product).length >= counted;
  const leftOut: LeftOut[] = [];
  if (!products.every(isWhole)) leftOut.push('older_orders');
  if (products.length < found.length) leftOut.push('other_products');
  return { orders, products: products.length, leftOut };
}

/** Amounts are decimal strings. */
interface ProductSales {
  key: string;
  product: string;
  orders: number;
  revenue: string;
  lastPrice: string;
  lastStoredAt: Date;
}

type ProductPlace = Pick<ProductSales, 'orders' | 'key'>;
const FIRST: ProductPlace = { orders: Number.MAX_SAFE_INTEGER, key: LAST_ID };

const PRODUCT_COLUMNS = `p.key, p.product, s.orders::float8 as orders, s.revenue::text, s.last_price::text as "lastPrice",
                 s.last_stored_at as "lastStoredAt"`;
/** Matches products after the cursor in `$1` and `$2`. */
const IS_SOLD_AFTER = '(s.orders, s.key) < ($1, $2::uuid) and s.orders > 0';
const BEST_SOLD_FIRST = 'order by s.orders desc, s.key desc';

export const readBestSold = (pool: Pool, limit: number, after: ProductPlace = FIRST): Promise<ProductSales[]> =>
  rowsOf(pool, {
    name: 'read_best_sold',
    text: `
      select ${PRODUCT_COLUMNS} from public.product_sales s join public.products p using (key)
       where ${IS_SOLD_AFTER} ${BEST_SOLD_FIRST} limit $3`,
    values: [after.orders, after.key, limit],
  });

async function readProduct(pool: Pool, key: string): Promise<ProductSales | undefined> {
  const text = `select ${PRODUCT_COLUMNS} from public.product_sales s join public.products p using (key) where s.key = $1::uuid`;
  return (await rowsOf<ProductSales>(pool, { name: 'read_product', text, values: [key] }))[0];
}

/** Scans a whole index, so the cost grows with the number of products. */
export const countProducts = async (pool: Pool): Promise<number> =>
  (await rowsOf<{ n: number }>(pool, 'select count(*)::float8 as n from public.products'))[0]?.n ?? 0;

/**
 * Searches product names by word prefix, best sellers first. Every word in `search` must match. A search with no letters or digits is matched against
 * the start of the name. Tries the 500 best sellers first, which usually suffices for common words, and then falls back to the index.
 */
export async function findProducts(
  pool: Pool,
  search: string,
  limit: number,
  after: ProductPlace = FIRST,
): Promise<ProductSales[]> {
  const { matches, value } = await matchOf(pool, search);
  const isMatch = matches('p.product', '$4');
  const values = [after.orders, after.key, limit, value];
  const amongBest = await rowsOf<ProductSales>(
    pool,
    `with best as materialized (select * from public.product_sales s where ${IS_SOLD_AFTER} ${BEST_SOLD_FIRST} limit 500)
     select ${PRODUCT_COLUMNS} from best s join public.products p using (key) where ${isMatch} ${BEST_SOLD_FIRST} limit $3`,
    values,
  );
  if (amongBest.length === limit) return amongBest;
  return rowsOf(
    pool,
    `with matching as materialized (select key, product from public.products p where ${isMatch})
     select ${PRODUCT_COLUMNS} from matching p join public.product_sales s using (key)
      where ${IS_SOLD_AFTER} ${BEST_SOLD_FIRST} limit $3`,
    values,
  );
}

/** Builds a search condition that can use the indexes on `products`. */
async function matchOf(pool: Pool, search: string) {
  const text = 'select ingestion.words_query($1)::text as query, lower(left($1, 256)) as prefix';
  const [found] = await rowsOf<{ query: string | null; prefix: string }>(pool, text, [search]);
  const { query = null, prefix = '' } = found ?? {};
  return {
    matches: (column: string, parameter: string): string =>
      query === null
        ? `lower(left(${column}, 256)) like ${parameter}`
        : `array_to_tsvector(ingestion.words_of(${column})) @@ ${parameter}::tsquery`,
    value: query ?? `${prefix.replaceAll(/[\\%_]/g, '\\$&')}%`,
  };
}

import type { PluginTotals } from '../../../db/destination/totals.ts';
import { hasRow, type PoolClient } from '../../../db/pool.ts';

/** How many changes one statement adds to the totals. The limit keeps it fast, even with months of backlog. */
const PRODUCTS_AT_ONCE = 10_000;

/** Triggers record each sale in `product_changes`. Folding adds those changes to `products` and `product_sales`. */
export const productSales: PluginTotals = {
  async fold(client) {
    const folded = await foldProducts(client);
    return { hasChanged: folded > 0, hasMore: folded === PRODUCTS_AT_ONCE };
  },
  isOverdue: (client) =>
    hasRow(client, "select from public.product_changes where at < now() - interval '3 seconds' limit 1"),
};

/** Moves a batch of `product_changes` into the per-product totals. Resolves with the number of changes moved. */
async function foldProducts(client: PoolClient): Promise<number> {
  const { rows } = await client.query<{ orders: number }>({
    name: 'fold_products',
    text: `
      with taken as (
        delete from public.product_changes
         where ctid = any (array(select ctid from public.product_changes limit ${PRODUCTS_AT_ONCE}))
        returning public.product_key(product) as key, *
      ), names as (
        insert into public.products (key, product) select key, min(product) from taken group by key order by key
        on conflict (key) do nothing
      ), sold as (
        insert into public.product_sales as s (key, orders, revenue, last_price, last_stored_at, last_orders)
        select key, sum(orders), sum(orders * price), (array_agg(price order by orders desc, at desc))[1], max(at),
               coalesce((array_agg(message_id order by at desc, message_id desc) filter (where orders > 0))[1:10], '{}')
          from taken group by key order by key
        on conflict (key) do update
           set orders = s.orders + excluded.orders, revenue = s.revenue + excluded.revenue,
               last_price = case when cardinality(excluded.last_orders) > 0 then excluded.last_price else s.last_price end,
               last_stored_at = case when cardinality(excluded.last_orders) > 0 then excluded.last_stored_at
                                     else s.last_stored_at end,
               last_orders = (excluded.last_orders || s.last_orders)[1:10]
      )
      select count(*)::int as orders from taken`,
  });
  return rows[0]?.orders ?? 0;
}

import type pg from 'pg';
import { rememberingLast } from '../../../runtime/remembering.ts';
import type { PublishableRow } from '../../../tables/capture/row-texts.ts';
import { changesOf, describeTable, type TableShape } from '../../../tables/capture/table.ts';
import type { Pool, PoolClient } from '../../../db/pool.ts';
import { askSource } from '../../../tables/capture/server.ts';

/** Amounts and times are strings, which the database parses exactly. */
export interface NewOrder {
  product: string;
  price: string;
  securityCheck: boolean;
  /** ISO 8601. Defaults to now. */
  createdAt: string | undefined;
}

export interface SourceOrder {
  id: number;
  product: string;
  /** A decimal number such as `274.00`. A source may also contain `NaN` and `Infinity`. */
  price: string;
  security_check: boolean;
  /** ISO 8601, UTC, with microseconds. */
  created_at: string;
}

/** Large inserts are committed in batches, so that publishing can start before the whole insert is done. */
export const ROWS_PER_COMMIT = 5_000;

export interface SourceIdentity {
  namespace: string;
  database_resource: string;
  schema_resource: string;
  table_resource: string;
}

export async function readSourceIdentity(pool: pg.Pool): Promise<SourceIdentity> {
  const [identity] = await askSource<SourceIdentity>(
    pool,
    `select s.namespace, current_database() as database_resource, n.nspname as schema_resource,
            t.relname as table_resource
       from source_identity s, pg_class t join pg_namespace n on n.oid = t.relnamespace
      where t.oid = 'orders'::regclass`,
  );
  if (identity) return identity;
  throw new Error('table source_identity is empty, but its migration inserts a row: restore the table from a backup');
}

/** Describes the orders table. The key is (`id`, `created_at`), because message IDs are derived from both. */
export async function describeOrders(client: pg.Pool | pg.ClientBase): Promise<TableShape> {
  const table = await describeTable(client, 'orders');
  return { ...table, key: table.columns.filter(({ plainName }) => ['id', 'created_at'].includes(plainName)) };
}

/** Packs an order's non-key columns into one string. Using JSON instead would make publishing a third more expensive. */
export const ORDER_TEXT = `concat(t.security_check, t.price, ' ', t.product)`;

/** Parses a row selected with `ORDER_TEXT`. For a deleted row, only `id` and `created_at` are meaningful. */
export function orderOf({ key, text = '' }: PublishableRow): SourceOrder {
  const space = text.indexOf(' ');
  return {
    id: Number(key[0]),
    product: text.slice(space + 1),
    price: text.slice(1, space),
    created_at: isoTime(key[1] ?? ''),
    security_check: text.startsWith('t'),
  };
}

/** Converts a timestamp such as `2026-01-16 17:51:41.88+00` to the message format: ISO 8601, always with microseconds. */
const isoTime = rememberingLast(
  (text: string) => `${text.slice(0, 10)}T${text.slice(11, 19)}.${text.slice(20, -3).padEnd(6, '0')}Z`,
);

/** One array for each column, as parameters for `unnest`. */
export const columnsOf = (rows: readonly NewOrder[]): unknown[][] => [
  rows.map((row) => row.product),
  rows.map((row) => row.price),
  rows.map((row) => row.securityCheck),
  rows.map((row) => row.createdAt ?? null),
];

export async function insertOrders(database: Pool | PoolClient, rows: readonly NewOrder[]): Promise<void> {
  await askSource(database, {
    name: 'insert_orders',
    text: `
      insert into orders (product, price, security_check, created_at)
      select product, price, security_check, coalesce(created_at, now())
        from unnest($1::text[], $2::numeric[], $3::boolean[], $4::timestamptz[]) with ordinality
             as row (product, price, security_check, created_at, n)
       order by n`,
    values: columnsOf(rows),
  });
}

/** Commits in batches. If one fails, earlier batches stay committed. */
export async function insertMadeUpOrders(
  pool: Pool,
  order: { count: number; securityCheck: boolean },
  inserted: (rows: number) => void,
): Promise<void> {
  for (let done = 0; done < order.count; done += ROWS_PER_COMMIT) {
    const rows = Math.min(ROWS_PER_COMMIT, order.count - done);
    await askSource(pool, {
      name: 'insert_made_up_orders',
      text: `
        insert into orders (product, price, security_check)
        select 'Product ' || (1 + floor(random() * 99999))::integer, round((1 + random() * 998.99)::numeric, 2), $2
          from generate_series(1, $1)`,
      values: [rows, order.securityCheck],
    });
    inserted(rows);
  }
}

type ListedOrder = SourceOrder & { published: boolean };

/** Lists orders by ID. Casting the ID to float8 loses no precision, because a check constraint limits its size. */
export const readOrders = async (pool: Pool, after: number, limit: number): Promise<ListedOrder[]> => {
  const changes = changesOf(await describeOrders(pool));
  return askSource(pool, {
    text: `
      select t.id::float8 as id, t.product, t.price::text as price,
             to_char(t.created_at at time zone 'utc', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"') as created_at, t.security_check,
             not exists (select from ${changes} c where c.k1 = t.id and c.rows = 1) as published
        from orders t where t.id > $1 order by t.id limit $2`,
    values: [after, limit],
  });
};

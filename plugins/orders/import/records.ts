import { hasRow, inTransaction, type Pool, type PoolClient, rowsOf } from '../../../db/pool.ts';
import { askSource, onSource } from '../../../tables/capture/server.ts';
import { columnsOf, insertOrders, type NewOrder } from '../source/table.ts';
import type { RejectedRow } from './rows.ts';

/** An import's progress. All counts refer to the file's first `done_rows` rows. */
export interface ImportCounts {
  done_rows: number;
  /** The line number of the last processed row. */
  last_line: number;
  rows: number;
  already_imported: number;
  rejected_count: number;
  rejected: RejectedRow[];
}

export interface ImportRecord<Result = unknown> extends ImportCounts {
  import_id: string;
  idempotency_key: string | null;
  /** Hash of the file and the query. */
  request: string;
  format: string;
  bytes: number;
  file_rows: number;
  /** Null until the import has finished. */
  result: Result | null;
  /** ISO 8601, UTC. */
  started_at: string;
  /** `seconds` is the time from the start to the last update. `idle_seconds` is the time since that update. */
  seconds: number;
  idle_seconds: number;
}

/** An order to import. `key.id` is the row's UUID, `key.content` is a hash of its values, and `key.text` is used in error messages. */
export interface KeyedOrder extends NewOrder {
  /** The 1-based row number in the file. */
  row: number;
  line: number;
  key?: {
    id: string;
    /** The ID that this line of an order would have got from an import with `key_of=row`. */
    formerId?: string;
    content: string;
    text: string;
  };
}

const COLUMNS = `
  import_id, idempotency_key, request, format, bytes::float8 as bytes, file_rows::float8 as file_rows, done_rows::float8 as done_rows, last_line::float8 as last_line,
  rows::float8 as rows, already_imported::float8 as already_imported, rejected_count::float8 as rejected_count,
  to_char(started_at at time zone 'utc', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"') as started_at,
  extract(epoch from changed_at - started_at)::float8 as seconds,
  extract(epoch from clock_timestamp() - changed_at)::float8 as idle_seconds`;
const ALL = `${COLUMNS}, rejected, result`;

type NewImport = Pick<ImportRecord, 'import_id' | 'idempotency_key' | 'request' | 'format' | 'bytes' | 'file_rows'>;

/** Records a new import, or returns the existing one with this idempotency key. Deletes records older than `keep` milliseconds. */
export async function beginImport(pool: Pool, started: NewImport, keep: number): Promise<ImportRecord> {
  await askSource(pool, {
    text: `delete from imports where changed_at < now() - $1 * interval '1 millisecond'`,
    values: [keep],
  });
  const { import_id, idempotency_key, request, format, bytes, file_rows } = started;
  await askSource(pool, {
    text: `
      insert into imports (import_id, idempotency_key, request, format, bytes, file_rows) values ($1, $2, $3, $4, $5, $6)
      on conflict (idempotency_key) do nothing`,
    values: [import_id, idempotency_key, request, format, bytes, file_rows],
  });
  const [record] = await askSource<ImportRecord>(pool, {
    text: `select ${ALL} from imports where import_id = $1 or idempotency_key = $2`,
    values: [import_id, idempotency_key],
  });
  if (record === undefined) throw new Error('the import was deleted while it began');
  return record;
}

/** The import with this idempotency key, unless it has expired. */
export async function findImport(pool: Pool, idempotencyKey: string, keep: number): Promise<ImportRecord | undefined> {
  const text = `select ${ALL} from imports where idempotency_key = $1 and changed_at >= now() - $2 * interval '1 millisecond'`;
  return (await askSource<ImportRecord>(pool, { text, values: [idempotencyKey, keep] }))[0];
}

/** The latest import of the same file with the same parameters. */
export async function findSameImport(
  pool: Pool,
  request: string,
): Promise<Pick<ImportRecord, 'started_at' | 'rows'> | undefined> {
  const text = `select ${COLUMNS} from imports where request = $1 order by imports.started_at desc limit 1`;
  return (await askSource<ImportRecord>(pool, { text, values: [request] }))[0];
}

export async function readImport(pool: Pool, importId: string): Promise<ImportRecord | undefined> {
  const text = `select ${ALL} from imports where import_id = $1`;
  return (await askSource<ImportRecord>(pool, { text, values: [importId] }))[0];
}

/** Returns recent imports, newest first. Omits the results, which can be large. */
export const readRecentImports = (
  pool: Pool,
  limit: number,
): Promise<(Omit<ImportRecord, 'rejected' | 'result'> & { finished: boolean })[]> =>
  askSource(pool, {
    text: `select ${COLUMNS}, result is not null as finished from imports order by imports.started_at desc limit $1`,
    values: [limit],
  });

export async function finishImport(pool: Pool, importId: string, result: object): Promise<void> {
  const text = 'update imports set result = $2, changed_at = now() where import_id = $1 and result is null';
  await askSource(pool, { text, values: [importId, toJsonb(result)] });
}

interface SavedOrders {
  inserted: number;
  alreadyImported: number;
  /** Rows that were imported before with different content. */
  changed: KeyedOrder[];
}

/**
 * Inserts orders and updates the import's progress in one transaction. `countsAfter` computes the new progress. The `from` option is the
 * number of rows that the caller expects to be done. If another process has changed that number, saves nothing and resolves with false.
 */
export const saveImported = (
  pool: Pool,
  { importId, from }: { importId: string; from: number },
  orders: readonly KeyedOrder[],
  countsAfter: (saved: SavedOrders) => ImportCounts,
): Promise<boolean> =>
  onSource(() =>
    inTransaction(pool, async (client) => {
      const text = 'select from imports where import_id = $1 and done_rows = $2 for update';
      if (!(await hasRow(client, text, [importId, from]))) return false;
      const saved = orders[0]?.key ? await insertNewOrders(client, orders) : await insertAll(client, orders);
      const { done_rows, last_line, rows, already_imported, rejected_count, rejected } = countsAfter(saved);
      await client.query(
        `update imports set done_rows = $2, last_line = $3, rows = $4, already_imported = $5, rejected_count = $6, rejected = $7, changed_at = now()
          where import_id = $1`,
        [importId, done_rows, last_line, rows, already_imported, rejected_count, toJsonb(rejected)],
      );
      return true;
    }),
  );

async function insertAll(client: PoolClient, orders: readonly NewOrder[]): Promise<SavedOrders> {
  if (orders.length > 0) await insertOrders(client, orders);
  return { inserted: orders.length, alreadyImported: 0, changed: [] };
}

async function insertNewOrders(client: PoolClient, orders: readonly KeyedOrder[]): Promise<SavedOrders> {
  // Take a lock, so that concurrent imports cannot both insert the same rows.
  await client.query(`select pg_advisory_xact_lock(hashtextextended('imported_rows', 0))`);
  const { fresh, ...repeated } = await findRepeated(client, orders);
  if (fresh.length > 0) {
    const text = `
      with fresh as materialized (
        select nextval(pg_get_serial_sequence('orders', 'id')) as id, row.*
          from unnest($1::text[], $2::numeric[], $3::boolean[], $4::timestamptz[], $5::uuid[], $6::uuid[]) with ordinality
               as row (product, price, security_check, created_at, row_key, content, n)
         order by n
      ), known as (
        insert into imported_rows (row_key, content, order_id) select row_key, content, id from fresh
        on conflict (row_key) do update set content = excluded.content, order_id = excluded.order_id
      )
      insert into orders (id, product, price, security_check, created_at)
      select id, product, price, security_check, coalesce(created_at, now()) from fresh order by n`;
    const keys = [fresh.map((row) => row.key?.id), fresh.map((row) => row.key?.content)];
    await rowsOf(client, text, [...columnsOf(fresh), ...keys]);
  }
  return { inserted: fresh.length, ...repeated };
}

/** Separates new rows from duplicates, whether imported earlier or repeated within `orders`. `seen` holds the keys from earlier batches. */
export async function findRepeated(
  database: Pool | PoolClient,
  orders: readonly KeyedOrder[],
  seen = new Map<string, string>(),
): Promise<{ fresh: KeyedOrder[]; alreadyImported: number; changed: KeyedOrder[] }> {
  const text = `
    select replace(k.row_key::text, '-', '') as id, replace(k.content::text, '-', '') as content
      from imported_rows k join orders o on o.id = k.order_id where k.row_key = any ($1::uuid[])`;
  const values = [orders.flatMap(({ key }) => [key?.id, key?.formerId ?? []].flat())];
  for (const { id, content } of await askSource<{ id: string; content: string }>(database, { text, values }))
    seen.set(id, content);
  const result = { fresh: [] as KeyedOrder[], alreadyImported: 0, changed: [] as KeyedOrder[] };
  for (const order of orders) {
    const { id = '', formerId = '', content = '' } = order.key ?? {};
    const before = seen.get(id) ?? (seen.get(formerId) === content ? content : undefined);
    seen.set(id, before ?? content);
    if (before === undefined) result.fresh.push(order);
    else if (before === content) result.alreadyImported += 1;
    else result.changed.push(order);
  }
  return result;
}

/** Serializes a value for a jsonb column, replacing NUL characters and lone surrogates, which PostgreSQL cannot store. */
const toJsonb = (value: object): string =>
  JSON.stringify(value, (_name, one: unknown) =>
    typeof one === 'string' ? one.replaceAll('\0', '\ufffd').toWellFormed() : one,
  );

import type pg from 'pg';
import { rowsOf } from '../../pool.ts';

/** Yields the rows of a query, at most `size` at a time. Call it in a transaction. It does not see the caller's later changes. */
export async function* pagesOf<Row extends object>(
  client: pg.ClientBase,
  query: string,
  size: number,
): AsyncGenerator<Row[]> {
  await client.query(`declare ingestion_pages no scroll cursor for ${query}`);
  for (;;) {
    const rows = await rowsOf<Row>(client, `fetch ${size} from ingestion_pages`);
    if (rows.length === 0) break;
    yield rows;
  }
  await client.query('close ingestion_pages');
}

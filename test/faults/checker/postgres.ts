import pg from 'pg';

/** Milliseconds. Sorting a million rows takes a while. */
const CONNECT_TIMEOUT = 10_000;
const STATEMENT_TIMEOUT = 600_000;

/** A store is unavailable or unreadable, so the check is not possible. */
export class CannotLookError extends Error {
  override readonly name = 'CannotLookError';
}

/** Opens a read-only snapshot of a database. Rejects with a `CannotLookError`. */
export async function openSnapshot(what: string, url: string) {
  const client = new pg.Client({
    connectionString: url,
    application_name: 'check-books',
    connectionTimeoutMillis: CONNECT_TIMEOUT,
    statement_timeout: STATEMENT_TIMEOUT,
    keepAlive: true,
  });
  // A lost connection also makes the current statement fail.
  client.on('error', () => undefined);
  let cursors = 0;

  const query = async <Row extends pg.QueryResultRow>(text: string): Promise<Row[]> => {
    try {
      return (await client.query<Row>(text)).rows;
    } catch (error) {
      throw new CannotLookError(`${what} cannot be read: ${messageOf(error)}`, { cause: error });
    }
  };
  try {
    await client.connect();
  } catch (error) {
    throw new CannotLookError(`${what} is not available: ${messageOf(error)}`, { cause: error });
  }
  // The snapshot is taken by the first statement.
  await query('begin transaction isolation level repeatable read read only');
  await query('select');

  return {
    query,
    /** Yields the rows of a query in batches of `size`. */
    async *batches<Row extends pg.QueryResultRow>(text: string, size: number): AsyncGenerator<Row[]> {
      cursors += 1;
      const cursor = `check_books_${cursors}`;
      await query(`declare ${cursor} no scroll cursor for ${text}`);
      for (;;) {
        const rows = await query<Row>(`fetch ${size} from ${cursor}`);
        if (rows.length === 0) return;
        yield rows;
      }
    },
    close: () => client.end().catch(() => undefined),
  };
}
export type Snapshot = Awaited<ReturnType<typeof openSnapshot>>;

export function messageOf(error: unknown): string {
  if (error instanceof AggregateError && error.errors.length > 0) return messageOf(error.errors[0]);
  return error instanceof Error ? error.message || error.name : String(error);
}

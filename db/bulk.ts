import type pg from 'pg';
import { type Column, encodeArray, encodeRows } from './binary.ts';

/** Columns by their names in SQL. */
export type Columns<Item> = Readonly<Record<string, Column<Item>>>;

/** Describes how to send many items to PostgreSQL at once, either as parameters of a statement or with COPY. */
export function bulkOf<Item>(described: Columns<Item>) {
  const columns = Object.values(described);
  const names = Object.keys(described).join(', ');
  return {
    names,
    /**
     * SQL for a table `i` with a row for each item. It reads `values` from parameter number `first` on. In a FROM clause, `unnest` would first
     * copy each array to a temporary store.
     */
    unnest: (first = 1): string =>
      `(select ${columns.map(([type], n) => `unnest($${first + n}::${type}[])`).join(', ')}) as i (${names})`,
    values: (items: readonly Item[]): Buffer[] => columns.map((column) => encodeArray(column, items)),
    /**
     * Costs PostgreSQL about half as much as an insert, but rejects with a unique violation if a key exists. The columns of the table must
     * have exactly these types.
     */
    copy: (client: pg.ClientBase, table: string, items: readonly Item[]): Promise<number> =>
      copyIn(client, `copy ${table} (${names}) from stdin (format binary)`, encodeRows(columns, items)),
  };
}

/** Returns the same columns for items that contain the original ones. */
export const columnsVia = <Item, Part>(partOf: (item: Item) => Part, columns: Columns<Part>): Columns<Item> =>
  Object.fromEntries(
    Object.entries(columns).map(([name, [type, valueOf]]) => [
      name,
      [type, (item: Item) => valueOf(partOf(item))] as Column<Item>,
    ]),
  );

/**
 * Runs `copy ... from stdin` and resolves with the number of rows. The package `pg-copy-streams` is not used, because it throws an uncaught
 * error if the server answers after a timeout.
 */
export const copyIn = (client: pg.ClientBase, text: string, data: Buffer): Promise<number> =>
  new Promise((resolve, reject) => {
    let count = 0;
    const copy = {
      // The driver replaces this function, to start and stop its timeout.
      callback: (error?: Error) => (error ? reject(error) : resolve(count)),
      // The data follows the statement immediately, which saves a round trip. If the statement fails, the server ignores the data.
      submit: (connection: pg.Connection) => {
        const copying = connection as CopyConnection;
        copying.stream.cork();
        copying.query(text);
        copying.sendCopyFromChunk(data);
        copying.endCopyFrom();
        copying.stream.uncork();
      },
      handleCopyInResponse: () => undefined,
      handleCommandComplete: (result: { text: string }) => void (count = Number(result.text.split(' ')[1])),
      handleReadyForQuery: () => copy.callback(),
      handleError: (error: Error) => copy.callback(error),
    };
    client.query(copy);
  });

interface CopyConnection extends pg.Connection {
  sendCopyFromChunk: (data: Buffer) => void;
  endCopyFrom: () => void;
}

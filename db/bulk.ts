import { type Column, encodeArray, encodeRows } from './binary.ts';
import type { Statement } from './together.ts';

/** Columns by their names in SQL. */
export type Columns<Item> = Readonly<Record<string, Column<Item>>>;

/** Describes how to send many items to PostgreSQL at once, either as parameters of a statement or with COPY. */
export function bulkOf<Item>(described: Columns<Item>) {
  const columns = Object.values(described);
  const names = Object.keys(described).join(', ');
  return {
    names,
    /**
     * Returns SQL for a table `i` with one row per item. Its parameters come from `values` and start at number `first`. `unnest` is in the select
     * list, because in a FROM clause it would first copy each array to a temporary store.
     */
    unnest: (first = 1): string =>
      `(select ${columns.map(([type], n) => `unnest($${first + n}::${type}[])`).join(', ')}) as i (${names})`,
    values: (items: readonly Item[]): Buffer[] => columns.map((column) => encodeArray(column, items)),
    /**
     * Costs PostgreSQL about half as much as an insert, but fails with a unique violation if a key exists. The columns of the table must
     * have exactly these types.
     */
    copy: (table: string, items: readonly Item[]): Statement => ({
      text: `copy ${table} (${names}) from stdin (format binary)`,
      data: () => encodeRows(columns, items),
    }),
  };
}

/** Adapts columns to a wrapper type. `partOf` extracts the object that the original columns read. */
export const columnsVia = <Item, Part>(partOf: (item: Item) => Part, columns: Columns<Part>): Columns<Item> =>
  Object.fromEntries(
    Object.entries(columns).map(([name, [type, valueOf]]) => [
      name,
      [type, (item: Item) => valueOf(partOf(item))] as Column<Item>,
    ]),
  );

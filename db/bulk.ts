import { type Column, encodeArray, encodeRows } from './binary.ts';
import { isDatabaseError } from './errors.ts';
import type { Statement } from './together.ts';

/** Columns keyed by SQL name. */
export type Columns<Item> = Readonly<Record<string, Column<Item>>>;

/** Builds helpers for sending items to PostgreSQL in bulk, either as array parameters or through COPY. */
export function bulkOf<Item>(described: Columns<Item>) {
  const columns = Object.values(described);
  const names = Object.keys(described).join(', ');
  return {
    names,
    /**
     * Returns SQL for a subquery, aliased `i`, with one row per item. Bind the result of `values()` to it. `first` is the number of its
     * first parameter. We call `unnest` in the select list, because a FROM clause would materialize each array.
     */
    unnest: (first = 1): string =>
      `(select ${columns.map(([type], n) => `unnest($${first + n}::${type}[])`).join(', ')}) as i (${names})`,
    /** Like `unnest`, for a single item. PostgreSQL keeps the plan of such a statement, whereas it plans one with `unnest` for every call. */
    single: (): string =>
      `(select ${columns.map(([type], n) => `($${n + 1}::${type}[])[1]`).join(', ')}) as i (${names})`,
    values: (items: readonly Item[]): Buffer[] => columns.map((column) => encodeArray(column, items)),
    /** Builds a COPY, which costs the server about half as much as an INSERT. It fails if a key exists, and the column types must match exactly. */
    copy: (table: string, items: readonly Item[]): Statement => ({
      text: `copy ${table} (${names}) from stdin (format binary)`,
      data: () => encodeRows(columns, items),
    }),
  };
}

/** PostgreSQL refuses COPY into a table whose row-level security applies to the user. These pools have run into that. */
const withoutCopy = new WeakSet<object>();

export const mayCopy = (pool: object): boolean => !withoutCopy.has(pool);

/** Whether INSERT may succeed where COPY has failed with this error. Remembers if the pool should not try COPY again. */
export function needsInsert(pool: object, error: unknown): boolean {
  const isRefused = isDatabaseError(error, 'feature_not_supported') && error.routine === 'DoCopy';
  if (isRefused) withoutCopy.add(pool);
  return isRefused || isDatabaseError(error, 'unique_violation');
}

/** Adapts columns to a wrapper type. `partOf` extracts the object that the original columns read. */
export const columnsVia = <Item, Part>(partOf: (item: Item) => Part, columns: Columns<Part>): Columns<Item> =>
  Object.fromEntries(
    Object.entries(columns).map(([name, [type, valueOf]]) => [
      name,
      [type, (item: Item) => valueOf(partOf(item))] as Column<Item>,
    ]),
  );

import { EPOCH } from './binary.ts';
import type { Statement } from './together.ts';

/** The supported column types. Timestamps are read as whole milliseconds since the Unix epoch. */
type Type = 'text' | 'json' | 'bytea' | 'int4' | 'float8' | 'timestamptz';

/**
 * Defines a query's columns as pairs of SQL expression and cast type. Rows are arrays of values, and look the same whether read through
 * COPY or through an ordinary query with `rowMode: 'array'`.
 */
export function selectionOf<Row extends unknown[]>(columns: {
  readonly [Index in keyof Row]: readonly [sql: string, type: Type];
}) {
  const types = columns.map(([, type]) => type);
  const casts = columns.map(([sql, type]) => `(${sql})::${type}`);
  return {
    /** The select list for an ordinary query. */
    list: casts
      .map((sql, n) => (types[n] === 'timestamptz' ? `floor(extract(epoch from ${sql}) * 1000)::float8` : sql))
      .join(', '),
    /** Converts the value of `json_build_array(list)` to a row. */
    fromJson: (values: readonly unknown[]): Row =>
      values.map((value, n) =>
        types[n] === 'bytea' && typeof value === 'string' ? Buffer.from(value.slice(2), 'hex') : value,
      ) as Row,
    /**
     * Reads rows with binary COPY, which uses a third less CPU than an ordinary query at 600 rows. `queryWith` builds the query from the select list. COPY
     * takes no parameters and is replanned every time, so use it only for large results. A row and its buffers are valid only until `onRow` returns.
     */
    copy: (queryWith: (list: string) => string, onRow: (row: Row) => void): Statement => ({
      text: `copy (${queryWith(casts.join(', '))}) to stdout (format binary)`,
      onData: createDecoder(types, onRow as (row: unknown[]) => void),
    }),
  };
}

/** The COPY header size in bytes: signature, flags and extension length. PostgreSQL always leaves the extension area empty. */
const HEADER = 19;
/** For strings up to this length, checking for a repeat of the previous row's value is faster than calling the native decoder. */
const SHORT_TEXT = 32;

/** Returns a decoder for a single COPY stream. PostgreSQL sends one CopyData message per row, with the header in the first message. */
function createDecoder(types: readonly Type[], onRow: (row: unknown[]) => void): (data: Buffer) => void {
  const row: unknown[] = types.map(() => null);
  let start = HEADER;
  return (data) => {
    let at = start + 2;
    start = 0;
    // The last message contains only the trailer, in place of a column count.
    if (at >= data.length) return;
    for (let column = 0; column < types.length; column += 1) {
      const size = data.readInt32BE(at);
      at += 4;
      row[column] = size < 0 ? null : valueOf(types[column] as Type, data, at, at + size, row[column]);
      at += Math.max(0, size);
    }
    onRow(row);
  };
}

function valueOf(type: Type, data: Buffer, start: number, end: number, previous: unknown): unknown {
  switch (type) {
    case 'text':
      return isSameText(previous, data, start, end) ? previous : data.toString('utf8', start, end);
    case 'json':
      return JSON.parse(data.toString('utf8', start, end));
    case 'bytea':
      return data.subarray(start, end);
    case 'int4':
      return data.readInt32BE(start);
    case 'float8':
      return data.readDoubleBE(start);
    case 'timestamptz':
      return EPOCH + Math.floor((data.readInt32BE(start) * 2 ** 32 + data.readUInt32BE(start + 4)) / 1_000);
  }
}

/** Compares a string with encoded bytes. Always false for long or non-ASCII strings. */
function isSameText(text: unknown, data: Buffer, start: number, end: number): boolean {
  if (typeof text !== 'string' || text.length !== end - start || text.length > SHORT_TEXT) return false;
  for (let n = 0; n < text.length; n += 1) {
    const code = text.charCodeAt(n);
    if (code > 127 || code !== data[start + n]) return false;
  }
  return true;
}

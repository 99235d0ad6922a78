import { EPOCH } from './binary.ts';
import type { Statement } from './together.ts';

/** The types that can be selected. Times are read as whole milliseconds since 1970. */
type Type = 'text' | 'json' | 'bytea' | 'int4' | 'float8' | 'timestamptz';

/**
 * Describes the columns of a query. Each has an SQL expression and a type to cast it to. A row is an array of their values, whether an
 * ordinary query with `rowMode: 'array'` reads it or COPY does.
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
    /**
     * Reads rows in the binary format, which takes a third less CPU than an ordinary query for 600 rows. `queryWith` gets the select list.
     * COPY takes no parameters and is planned each time, so use it only for many rows. A row and its buffers are valid only until `onRow`
     * returns.
     */
    copy: (queryWith: (list: string) => string, onRow: (row: Row) => void): Statement => ({
      text: `copy (${queryWith(casts.join(', '))}) to stdout (format binary)`,
      onData: createDecoder(types, onRow as (row: unknown[]) => void),
    }),
  };
}

/** The size of the COPY header in bytes: the signature, the flags and the length of an extension, which PostgreSQL does not write. */
const HEADER = 19;
/** Up to this number of characters, comparing a string with the previous one is faster than calling the native decoder. */
const SHORT_TEXT = 32;

/** Returns a decoder for the CopyData messages of one COPY. PostgreSQL sends one per row, and the first one includes the header. */
function createDecoder(types: readonly Type[], onRow: (row: unknown[]) => void): (data: Buffer) => void {
  const row: unknown[] = types.map(() => null);
  let start = HEADER;
  return (data) => {
    let at = start + 2;
    start = 0;
    // The last message has only an end mark in place of the number of columns.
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

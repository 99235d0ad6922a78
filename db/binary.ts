/**
 * Encodes values in PostgreSQL's binary format, for COPY and array parameters. This avoids escaping and parsing, which account for about a
 * third of the cost of inserting a row in text format.
 */

/** Maps PostgreSQL types to JavaScript types. Timestamps are epoch milliseconds, and JSON is already serialized. */
interface Values {
  uuid: string;
  text: string;
  json: string;
  bytea: Buffer;
  int4: number;
  int8: number;
  timestamptz: number;
}
const OIDS = { uuid: 2950, text: 25, json: 114, bytea: 17, int4: 23, int8: 20, timestamptz: 1184 };

/** A column's type and value getter. `undefined` and empty strings are encoded as NULL. */
export type Column<Item> = {
  [Type in keyof Values]: readonly [type: Type, valueOf: (item: Item) => Values[Type] | undefined];
}[keyof Values];

/** The binary COPY header: signature, empty flags and an empty extension area. */
const COPY_HEADER = Buffer.from('PGCOPY\n\xff\r\n\0\0\0\0\0\0\0\0\0', 'latin1');

/** Builds the payload for `copy ... from stdin (format binary)`. Throws a `RangeError` if a value does not fit its type. */
export function encodeRows<Item>(columns: readonly Column<Item>[], items: readonly Item[]): Buffer {
  const output = new Output();
  output.bytes(COPY_HEADER);
  for (const item of items) {
    output.int16(columns.length);
    for (const column of columns) output.field(column[0], column[1](item));
  }
  output.int16(-1);
  return output.end();
}

/** Returns an array parameter with one element for each item. Throws a `RangeError` if a value does not fit its type. */
export function encodeArray<Item>([type, valueOf]: Column<Item>, items: readonly Item[]): Buffer {
  const output = new Output();
  // The array header: number of dimensions, has-nulls flag, element type, length and lower bound.
  for (const number of [1, 1, OIDS[type], items.length, 1]) output.int32(number);
  for (const item of items) output.field(type, valueOf(item));
  return output.end();
}

/** PostgreSQL counts microseconds from the year 2000. */
export const EPOCH = Date.UTC(2000, 0);
/** Up to this length, copying a string character by character is faster than calling the native encoder. */
const SHORT_TEXT = 24;
const HYPHEN = '-'.charCodeAt(0);
/** Maps character codes to hex digit values, or to -1 for non-hex characters. */
const DIGITS = Int8Array.from({ length: 128 }, (_, code) =>
  '0123456789abcdef'.indexOf(String.fromCharCode(code).toLowerCase()),
);
/** Encoding is synchronous, so all outputs can share this initial buffer. */
const SCRATCH = Buffer.allocUnsafe(512 * 1024);

class Output {
  private buffer = SCRATCH;
  private view = new DataView(SCRATCH.buffer);
  private length = 0;

  field(type: keyof Values, value: string | number | Buffer | undefined): void {
    if (value === undefined || value === '') this.int32(-1);
    else if (typeof value === 'string') {
      if (type === 'uuid') this.uuid(value);
      else this.text(value);
    } else if (typeof value !== 'number') {
      this.int32(value.length);
      this.bytes(value);
    } else if (type === 'int4') {
      if ((value | 0) !== value) throw new RangeError(`${value} is not a 32-bit integer`);
      this.int32(4);
      this.int32(value);
    } else this.int8(type === 'int8' ? value : (value - EPOCH) * 1_000);
  }

  int16(value: number): void {
    this.reserve(2);
    this.view.setInt16(this.length, value);
    this.length += 2;
  }

  int32(value: number): void {
    this.reserve(4);
    this.view.setInt32(this.length, value);
    this.length += 4;
  }

  bytes(value: Buffer): void {
    this.reserve(value.length);
    this.buffer.set(value, this.length);
    this.length += value.length;
  }

  end(): Buffer {
    const written = this.buffer.subarray(0, this.length);
    return this.buffer === SCRATCH ? Buffer.from(written) : written;
  }

  private int8(value: number): void {
    if (!Number.isInteger(value) || Math.abs(value) >= 2 ** 63)
      throw new RangeError(`${value} is not a 64-bit integer`);
    this.int32(8);
    this.int32(Math.floor(value / 2 ** 32));
    this.int32(value | 0);
  }

  private uuid(value: string): void {
    this.int32(16);
    this.reserve(16);
    const { buffer, length } = this;
    let from = 0;
    let bits = 0;
    for (let n = 0; n < 16; n += 1, from += 2) {
      if (value.charCodeAt(from) === HYPHEN) from += 1;
      const byte = ((DIGITS[value.charCodeAt(from)] ?? -1) << 4) | (DIGITS[value.charCodeAt(from + 1)] ?? -1);
      buffer[length + n] = byte;
      bits |= byte;
    }
    if (bits < 0 || from !== value.length) throw new RangeError(`"${value}" is not a UUID`);
    this.length += 16;
  }

  private text(value: string): void {
    // A UTF-16 code unit takes at most three bytes.
    this.reserve(4 + 3 * value.length);
    const { buffer } = this;
    const start = this.length + 4;
    let size = 0;
    if (value.length <= SHORT_TEXT)
      for (; size < value.length && value.charCodeAt(size) < 128; size += 1)
        buffer[start + size] = value.charCodeAt(size);
    if (size < value.length) size = buffer.write(value, start);
    this.view.setInt32(this.length, size);
    this.length = start + size;
  }

  private reserve(bytes: number): void {
    if (this.length + bytes <= this.buffer.length) return;
    const larger = Buffer.allocUnsafe(2 * this.length + bytes + SCRATCH.length);
    this.buffer.copy(larger, 0, 0, this.length);
    this.buffer = larger;
    this.view = new DataView(larger.buffer);
  }
}

// Reads and writes AMQP field tables, such as headers. RabbitMQ 3 passes them on as their publisher wrote them, and accepts more than amqplib can decode.

type Scalar = [size: number, read: (bytes: Buffer) => unknown];

/** The fixed-width types, decoded as amqplib does. All other types are length-prefixed. */
const SCALARS: Partial<Record<string, Scalar>> = {
  V: [0, () => null],
  t: [1, (bytes) => bytes.readUInt8() !== 0],
  b: [1, (bytes) => bytes.readInt8()],
  B: [1, (bytes) => bytes.readUInt8()],
  s: [2, (bytes) => bytes.readInt16BE()],
  u: [2, (bytes) => bytes.readUInt16BE()],
  I: [4, (bytes) => bytes.readInt32BE()],
  i: [4, (bytes) => bytes.readUInt32BE()],
  l: [8, (bytes) => Number(bytes.readBigInt64BE())],
  // Python's clients write this type for large integers. RabbitMQ treats it as signed, like `l`.
  L: [8, (bytes) => Number(bytes.readBigInt64BE())],
  f: [4, (bytes) => bytes.readFloatBE()],
  d: [8, (bytes) => bytes.readDoubleBE()],
  D: [5, (bytes) => ({ '!': 'decimal', value: { places: bytes.readUInt8(), digits: bytes.readUInt32BE(1) } })],
  T: [8, (bytes) => ({ '!': 'timestamp', value: Number(bytes.readBigUInt64BE()) })],
};

/** Tables and arrays below this depth stay encoded. A header can have thousands of levels, which would overflow the stack of any code that visits them. */
export const MAX_DEPTH = 100;

const PROTO = '__proto__';

const typeAt = (bytes: Buffer, at: number): string => String.fromCharCode(bytes.readUInt8(at));
const endOfValue = (bytes: Buffer, at: number): number =>
  at + 1 + (SCALARS[typeAt(bytes, at)]?.[0] ?? 4 + bytes.readUInt32BE(at + 1));

/** Splits a table into entries. Names are decoded as Latin-1, and values start with a type byte. To split an array, set `hasNames` to false. */
export function splitTable(table: Buffer, hasNames = true): [string, Buffer][] {
  const entries: [string, Buffer][] = [];
  for (let at = 0; at < table.length;) {
    const value = hasNames ? at + 1 + table.readUInt8(at) : at;
    const end = endOfValue(table, value);
    entries.push([table.toString('latin1', at + 1, value), table.subarray(value, end)]);
    at = end;
  }
  return entries;
}

/**
 * Whether amqplib decodes the table between `start` and `end` correctly. It throws at the type `L`, has no limit on depth, and makes a field
 * named `__proto__` the prototype of its table. This runs for every delivery, so it only skips through the bytes.
 */
export function isOrdinary(bytes: Buffer, start: number, end: number, hasNames = true, depth = 0): boolean {
  if (depth > MAX_DEPTH) return false;
  for (let at = start; at < end;) {
    const value = hasNames ? at + 1 + bytes.readUInt8(at) : at;
    if (value - at - 1 === PROTO.length && startsWithProto(bytes, at + 1)) return false;
    const type = typeAt(bytes, value);
    if (type === 'L') return false;
    at = endOfValue(bytes, value);
    if ((type === 'F' || type === 'A') && !isOrdinary(bytes, value + 5, at, type === 'F', depth + 1)) return false;
  }
  return true;
}

const startsWithProto = (bytes: Buffer, at: number): boolean =>
  typeAt(bytes, at) === '_' && bytes.toString('latin1', at, at + PROTO.length) === PROTO;

/** Decodes any table that RabbitMQ accepts, and throws for others. */
export const decodeTable = (table: Buffer, depth = 0): Record<string, unknown> =>
  decodeEntries(splitTable(table), depth);

const NOT_ASCII = /[\x80-\xff]/;

/** Like `decodeTable`, for a table that is already split. */
export const decodeEntries = (entries: readonly [string, Buffer][], depth = 0): Record<string, unknown> =>
  Object.fromEntries(
    entries.map(([name, value]) => [
      NOT_ASCII.test(name) ? Buffer.from(name, 'latin1').toString() : name,
      decodeValue(value, depth + 1),
    ]),
  );

function decodeValue(value: Buffer, depth: number): unknown {
  const type = typeAt(value, 0);
  const scalar = SCALARS[type];
  if (scalar) return scalar[1](value.subarray(1));
  const content = value.subarray(5);
  if (type === 'S') return content.toString();
  if (!'xFA'.includes(type)) throw new TypeError(`a header has the unknown type ${JSON.stringify(type)}`);
  if (type === 'x' || depth > MAX_DEPTH) return content;
  if (type === 'F') return decodeTable(content, depth);
  return splitTable(content, false).map(([, item]) => decodeValue(item, depth + 1));
}

export function withLength(size: 1 | 4, bytes: Buffer): Buffer {
  const joined = Buffer.allocUnsafe(size + bytes.length);
  joined.writeUIntBE(bytes.length, 0, size);
  joined.set(bytes, size);
  return joined;
}

/** The inverse of `splitTable`, with the table's length in front. Throws a `RangeError` if a name has more than 255 bytes. */
export function joinTable(entries: readonly [string, Buffer][]): Buffer {
  const size = entries.reduce((sum, [name, value]) => sum + 1 + name.length + value.length, 0);
  const table = Buffer.allocUnsafe(4 + size);
  let at = table.writeUInt32BE(size);
  for (const [name, value] of entries) {
    at = table.writeUInt8(name.length, at);
    at += table.write(name, at, 'latin1');
    table.set(value, at);
    at += value.length;
  }
  return table;
}

/** Converts the name of a header to the form in which `splitTable` returns it. */
export const wireNameOf = (name: string): string => Buffer.from(name).toString('latin1');

/** Filters the fields of a table-valued header. Other values are returned unchanged. */
export const filterTable = (value: Buffer, keeps: (entry: [string, Buffer]) => boolean): Buffer =>
  value.toString('latin1', 0, 1) === 'F'
    ? Buffer.concat([Buffer.from('F'), joinTable(splitTable(value.subarray(5)).filter(keeps))])
    : value;

/** Encodes a string as a header value, or with the type `x`, a byte array. */
export const headerValueOf = (value: Buffer | string, type: 'S' | 'x' = 'S'): Buffer =>
  Buffer.concat([Buffer.from(type), withLength(4, Buffer.from(value))]);

export const wireListOf = (values: readonly Buffer[]): Buffer =>
  Buffer.concat([Buffer.from('A'), withLength(4, Buffer.concat(values))]);

export const wireTableOf = (entries: readonly [string, Buffer][]): Buffer =>
  Buffer.concat([Buffer.from('F'), joinTable(entries.map(([name, value]) => [wireNameOf(name), value]))]);

/** Maps the wire types of numeric headers to their sizes and writers. */
const NUMBERS: Partial<Record<string, [size: number, write: (bytes: Buffer, text: string) => unknown]>> = {
  b: [1, (bytes, text) => bytes.writeInt8(Number(text))],
  B: [1, (bytes, text) => bytes.writeUInt8(Number(text))],
  s: [2, (bytes, text) => bytes.writeInt16BE(Number(text))],
  u: [2, (bytes, text) => bytes.writeUInt16BE(Number(text))],
  I: [4, (bytes, text) => bytes.writeInt32BE(Number(text))],
  i: [4, (bytes, text) => bytes.writeUInt32BE(Number(text))],
  l: [8, (bytes, text) => bytes.writeBigInt64BE(BigInt(text))],
  L: [8, (bytes, text) => bytes.writeBigInt64BE(BigInt(text))],
  T: [8, (bytes, text) => bytes.writeBigUInt64BE(BigInt(text))],
  f: [4, (bytes, text) => bytes.writeFloatBE(Number(text))],
  d: [8, (bytes, text) => bytes.writeDoubleBE(Number(text))],
};

export const isNumberType = (type: string): boolean => Object.hasOwn(NUMBERS, type);

/** Returns undefined if the text is not a number of this wire type. */
export function wireNumberOf(type: string, text: string): Buffer | undefined {
  const [size, write] = NUMBERS[type] ?? [0];
  const isValid = 'fd'.includes(type) ? Number.isFinite(Number(text)) && text.trim() !== '' : /^-?\d{1,20}$/.test(text);
  if (!write || !isValid) return undefined;
  const bytes = Buffer.alloc(size);
  try {
    write(bytes, text);
    return Buffer.concat([Buffer.from(type), bytes]);
  } catch {
    // The number is out of its type's range.
    return undefined;
  }
}

/** Encodes a value of JSON as a header value. */
export function wireValueOf(value: unknown): Buffer {
  if (typeof value === 'string') return headerValueOf(value);
  if (typeof value === 'boolean') return Buffer.from([0x74, Number(value)]);
  if (Array.isArray(value)) return wireListOf(value.map(wireValueOf));
  if (typeof value === 'object' && value !== null)
    return wireTableOf(Object.entries(value).map(([name, field]) => [name, wireValueOf(field)]));
  const number = typeof value === 'number' && wireNumberOf(Number.isSafeInteger(value) ? 'l' : 'd', String(value));
  return number || Buffer.from('V');
}

// Reads AMQP field tables, such as headers. RabbitMQ 3 passes them on as their publisher wrote them, and accepts more than amqplib can decode.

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
  Object.fromEntries(
    splitTable(table).map(([name, value]) => [Buffer.from(name, 'latin1').toString(), decodeValue(value, depth + 1)]),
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

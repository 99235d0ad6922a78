import { isUtf8 } from 'node:buffer';
import type { Message } from 'amqplib';
import { fieldsOf } from '../../messages/body.ts';
import type { QueueDelivery } from '../../messages/from.ts';
import { losslessText, REPLACEMENT } from '../../messages/keys.ts';
import { decodeEntries, splitTable } from '../field-tables.ts';
import { rawPropertiesOf, rawRoutingKeyOf, splitProperties } from '../raw-properties.ts';

/**
 * Returns two views of a delivery. The `exact` view, used to derive the key, restores the 64-bit integers and invalid UTF-8 that amqplib
 * alters when parsing. The `shown` view is for handlers. It still replaces invalid UTF-8, which the database cannot store.
 */
export function describeDelivery(delivery: Message, queue: string): Record<'shown' | 'exact', QueueDelivery> {
  const { exchange, routingKey } = delivery.fields;
  const { headers } = delivery.properties;
  const properties: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(delivery.properties))
    if (name !== 'headers' && value !== undefined) properties[name] = value;
  const shown = { queue, exchange, routingKey, headers: plainHeaders(headers), properties };
  if (!mayHaveChanged([routingKey, delivery.properties])) return { shown, exact: shown };

  const { headers: entries = [], ...raw } = splitProperties(rawPropertiesOf(delivery));
  const exact = {
    ...shown,
    routingKey: mayHaveChanged(routingKey) ? losslessText(rawRoutingKeyOf(delivery)) : routingKey,
    headers: plainHeaders(rereadTable(headers, entries, losslessText)),
    properties: { ...properties },
  };
  for (const [name, bytes] of Object.entries(raw))
    if (mayHaveChanged(properties[name]))
      exact.properties[name] = name === 'timestamp' ? String(bytes.readBigUInt64BE()) : losslessText(bytes);
  return { shown: { ...shown, headers: plainHeaders(rereadTable(headers, entries, String)) }, exact };
}

const NUMBERS = new Set(['deliveryMode', 'priority', 'timestamp']);

/** Decodes properties in wire format, with the same result as the `shown` view of their delivery. */
export function describeProperties(raw: Buffer): Pick<QueueDelivery, 'headers' | 'properties'> {
  const { headers: entries = [], ...split } = splitProperties(raw);
  const properties: Record<string, unknown> = {};
  for (const [name, bytes] of Object.entries(split))
    properties[name] = NUMBERS.has(name) ? Number(`0x${bytes.toString('hex')}`) : bytes.toString();
  const table = decodeEntries(entries);
  return { headers: plainHeaders(mayHaveChanged(table) ? rereadTable(table, entries, String) : table), properties };
}

function mayHaveChanged(value: unknown): boolean {
  if (typeof value === 'string') return value.includes(REPLACEMENT);
  if (typeof value === 'number') return Math.abs(value) > Number.MAX_SAFE_INTEGER;
  return (
    typeof value === 'object' && value !== null && !Buffer.isBuffer(value) && Object.values(value).some(mayHaveChanged)
  );
}

type Decode = (bytes: Buffer) => string;

const rereadTable = (table: unknown, entries: [string, Buffer][], decode: Decode): Record<string, unknown> =>
  Object.fromEntries(
    entries.map(([latin1, raw]) => {
      const name = Buffer.from(latin1, 'latin1').toString();
      return [name, reread(fieldsOf(table)[name], raw, decode)];
    }),
  );

/** Reparses a value that amqplib may have altered. The raw form starts with a type byte, plus a 4-byte length for strings, tables and arrays. */
function reread(value: unknown, raw: Buffer, decode: Decode): unknown {
  if (!mayHaveChanged(value)) return value;
  const [type, content] = [raw.toString('latin1', 0, 1), raw.subarray(5)];
  if (type === 'l' || type === 'L') return raw.readBigInt64BE(1);
  if (type === 'T') return raw.readBigUInt64BE(1);
  if (type === 'S') return decode(content);
  if (type === 'F') return rereadTable(value, splitTable(content), decode);
  if (type === 'A') return splitTable(content, false).map(([, item], n) => reread(fieldsOf(value)[n], item, decode));
  return value;
}

/** Converts an AMQP table to JSON. Timestamps become ISO 8601, and decimals and byte arrays become strings (Base64 if not valid UTF-8). */
export const plainHeaders = (headers: unknown): Record<string, unknown> =>
  Object.fromEntries(Object.entries(fieldsOf(headers)).map(([name, value]) => [name, plain(value)]));

function plain(value: unknown): unknown {
  if (typeof value === 'bigint' || (typeof value === 'number' && !Number.isFinite(value))) return String(value);
  if (typeof value !== 'object' || value === null) return value;
  if (Buffer.isBuffer(value)) return value.toString(isUtf8(value) ? 'utf8' : 'base64');
  if (Array.isArray(value)) return value.map(plain);
  const { '!': type, value: typed } = fieldsOf(value);
  // A publisher's own table can have the same fields, with any values.
  if (type === 'timestamp' && typeof typed === 'number' && typed >= 0 && Number.isFinite(typed)) return timeOf(typed);
  const { digits, places } = fieldsOf(typed);
  if (type === 'decimal' && typeof digits === 'number' && isByte(places)) return decimalOf(digits, places);
  return plainHeaders(value);
}

const isByte = (value: unknown): value is number => typeof value === 'number' && value === (value & 0xff);

/** The end of the year 9999, in Unix seconds. Larger timestamps are probably in milliseconds, so we don't convert them to dates. */
const LATEST = 253_402_300_799;

const timeOf = (seconds: number): string | number =>
  seconds > LATEST ? seconds : new Date(seconds * 1_000).toISOString();

function decimalOf(unsigned: number, places: number): string {
  // amqplib reads the digits as unsigned, but the Java, .NET and Python clients write a signed integer.
  const digits = unsigned | 0;
  const text = String(Math.abs(digits)).padStart(places + 1, '0');
  return `${digits < 0 ? '-' : ''}${places === 0 ? text : `${text.slice(0, -places)}.${text.slice(-places)}`}`;
}

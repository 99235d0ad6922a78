// Writes the wrappers of EasyNetQ, Kicks and Sneakers as their sources do.
import { decodeTable, joinTable, splitTable } from '../../../rabbitmq/field-tables.ts';
import { type Message, withHeaders } from './message.fixture.ts';

const typeOf = (wire: Buffer) => wire.toString('latin1', 0, 1);
const scalarOf = (wire: Buffer) => decodeTable(joinTable([['value', wire]]).subarray(4)).value;
const entriesOf = (wire: Buffer) => splitTable(wire.subarray(5), typeOf(wire) === 'F');

/** A 64-bit integer has to reach the JSON with all its digits. */
const jsonOf = (value: unknown) =>
  JSON.stringify(value, (_, one: unknown) => (typeof one === 'bigint' ? `<long>${one}` : one)).replace(
    /"<long>(-?\d+)"/g,
    '$1',
  );

const mapValues = <T>(entries: [string, Buffer][], map: (wire: Buffer) => T) =>
  Object.fromEntries(entries.map(([name, wire]) => [name, map(wire)]));

/** The position of a wire type is the code that EasyNetQ gives it. */
const CODES = '-VtBbsIilfdDT-SAFx';

function easyNetQValueOf(wire: Buffer): object {
  const values: Partial<Record<string, () => unknown>> = {
    l: () => wire.readBigInt64BE(1),
    T: () => wire.readBigInt64BE(1),
    D: () => wire.readInt32BE(2) / 10 ** wire.readUInt8(1),
    S: () => wire.subarray(5).toString('base64'),
    x: () => wire.subarray(5).toString('base64'),
    A: () => entriesOf(wire).map(([, item]) => easyNetQValueOf(item)),
    F: () => mapValues(entriesOf(wire), easyNetQValueOf),
  };
  return { Type: CODES.indexOf(typeOf(wire)), Value: values[typeOf(wire)]?.() ?? scalarOf(wire) };
}

const timeSpanOf = (milliseconds: number) =>
  `${Math.floor(milliseconds / 86_400_000)}.${new Date(milliseconds).toISOString().slice(11, 23)}0000`;

export function wrapAsEasyNetQ(message: Message, encoding: 'utf8' | 'base64', more = {}): Message {
  const { exchange, routingKey, properties, headers, body } = message;
  const named = Object.entries(properties).map(([name, value]): [string, unknown] => [
    name.charAt(0).toUpperCase() + name.slice(1),
    name === 'expiration' ? timeSpanOf(Number(value)) : value,
  ]);
  const wrapper = {
    ...{ RoutingKey: routingKey, Exchange: exchange, Queue: 'billing', Exception: 'Declined', ...more },
    Message: body.toString(encoding),
    BasicProperties: { ...Object.fromEntries(named), Headers: mapValues(Object.entries(headers), easyNetQValueOf) },
  };
  return {
    ...{ exchange: `ErrorExchange_${routingKey}`, routingKey, headers: {}, body: Buffer.from(jsonOf(wrapper)) },
    properties: { deliveryMode: 2, type: 'EasyNetQ.SystemMessages.Error, EasyNetQ' },
  };
}

function rubyValueOf(wire: Buffer): unknown {
  if (typeOf(wire) === 'A') return entriesOf(wire).map(([, item]) => rubyValueOf(item));
  if (typeOf(wire) === 'F') return mapValues(entriesOf(wire), rubyValueOf);
  return typeOf(wire) === 'l' ? wire.readBigInt64BE(1) : scalarOf(wire);
}

/** Bunny's properties after a retry, for which the broker has moved the expiration into `x-death`. */
function bunnyPropertiesOf(message: Message): Record<string, unknown> {
  const { expiration, ...properties } = message.properties;
  const rejection = {
    ...{ queue: 'billing', reason: 'rejected', exchange: message.exchange, 'routing-keys': [message.routingKey] },
    'original-expiration': expiration,
  };
  const { headers } = withHeaders(message, { 'x-death': [{ queue: 'billing-retry', reason: 'expired' }, rejection] });
  const named = Object.entries(properties).map(([name, value]): [string, unknown] => [
    name.replace(/[A-Z]/g, (capital) => `_${capital.toLowerCase()}`),
    name === 'timestamp' ? new Date(Number(value) * 1_000) : value,
  ]);
  return { ...Object.fromEntries(named), headers: mapValues(Object.entries(headers), rubyValueOf) };
}

/** Prints each byte of a text as an escape unless it is a letter or a digit, which is valid for any binary string. */
function inspect(value: unknown): string {
  if (value instanceof Date) return value.toISOString().replace(/T(.{8}).+/, ' $1 +0000');
  if (Array.isArray(value)) return `[${value.map(inspect).join(', ')}]`;
  if (typeof value === 'string') {
    const escape = (byte: string) => `\\x${Buffer.from(byte, 'latin1').toString('hex').toUpperCase()}`;
    return `"${Buffer.from(value).toString('latin1').replace(/\W/g, escape)}"`;
  }
  if (value === null) return 'nil';
  if (typeof value !== 'object') return jsonOf(value);
  const entries = Object.entries(value).map(([name, field]) => `${inspect(name)}=>${inspect(field)}`);
  return `{${entries.join(', ')}}`;
}

const inspectWith = (keyOf: (name: string) => string) => (properties: object) =>
  `{${Object.entries(properties)
    .map(([name, value]) => keyOf(name) + inspect(value))
    .join(', ')}}`;

export const SNEAKERS_FORMS: Record<string, (properties: object) => unknown> = {
  'an object': (properties) => properties,
  'a list of pairs': (properties) => Object.entries(properties),
  'the text of Ruby 3.3': inspectWith((name) => `:${name}=>`),
  'the text of Ruby 3.4': inspectWith((name) => `${name}: `),
};

const REPORT = { error: 'declined', num_attempts: 6, failed_at: '2026-09-01T09:05:00+00:00' };

const parkedByBunny = (routingKey: string, body: Buffer): Message => ({
  ...{ exchange: 'billing-error', routingKey, headers: {}, body },
  properties: { contentType: 'application/octet-stream', deliveryMode: 2, priority: 0 },
});

export const wrapAsKicks = (message: Message): Message =>
  withHeaders(parkedByBunny(message.routingKey, message.body), {
    retry_info: jsonOf({ ...REPORT, properties: bunnyPropertiesOf(message) }),
  });

export function wrapAsSneakers(message: Message, formOf: (properties: object) => unknown): Message {
  const properties = Buffer.from(jsonOf(formOf(bunnyPropertiesOf(message)))).toString('base64');
  const wrapper = { ...REPORT, payload: message.body.toString('base64'), properties };
  return parkedByBunny(message.routingKey, Buffer.from(jsonOf(wrapper)));
}

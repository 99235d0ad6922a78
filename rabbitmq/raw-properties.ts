// Access to message properties in wire format. Decoding with amqplib is lossy: it rounds 64-bit integers, discards numeric types and
// replaces invalid UTF-8. This file works around that by using amqplib internals.
import type { Writable } from 'node:stream';
import type { ConfirmChannel, Message } from 'amqplib';
import type { BrokerConnection } from './connection.ts';
import { joinTable, splitTable, withLength } from './field-tables.ts';
import { endOfFrame, FRAME_START, type FrameReader, HEADER_FRAME, HEADER_START } from './frames.ts';

interface Internals extends FrameReader {
  frameMax: number;
  channels: ({ buffer: Writable } | null)[];
  sendContent: (channel: number, body: Buffer) => boolean;
}

const METHOD_FRAME = 1;
const FRAME_END = 206;
const BASIC_CLASS = 60;
const PUBLISH_METHOD = 40;

const RAW = Symbol('raw properties');

/** Enables `rawPropertiesOf` for all subsequent messages on this connection. */
export function keepRawProperties({ model }: Pick<BrokerConnection, 'model'>): void {
  const connection = model.connection as unknown as Internals;
  const receive = connection.recvFrame.bind(connection);
  connection.recvFrame = () => {
    const { rest } = connection;
    const end = endOfFrame(rest);
    // If the frame is incomplete, the library reads more and calls this function again.
    const frame = receive();
    if (end < rest.length && frame && frame.fields) {
      const start = rest[0] === HEADER_FRAME ? FRAME_START + HEADER_START : FRAME_START;
      // We copy the bytes, because a view would keep the surrounding bodies in memory.
      Object.defineProperty(frame.fields, RAW, { value: Buffer.from(rest.subarray(start, end)) });
    }
    return frame;
  };
}

/** Returns a delivery's raw property flags and properties. Throws unless `keepRawProperties` was called on the connection. */
export function rawPropertiesOf({ properties }: Pick<Message, 'properties'>): Buffer {
  const raw = (properties as { [RAW]?: Buffer })[RAW];
  if (!raw) throw new Error('the connection does not keep the raw properties of its deliveries');
  return raw;
}

/** Returns a delivery's raw routing key. Requires `keepRawProperties`. */
export function rawRoutingKeyOf({ fields }: Pick<Message, 'fields'>): Buffer {
  const raw = (fields as { [RAW]?: Buffer })[RAW];
  if (!raw) throw new Error('the connection does not keep the raw fields of its deliveries');
  const afterText = (at: number) => at + 1 + raw.readUInt8(at);
  // The routing key follows the method (4 bytes), the consumer tag, the delivery tag with a flag (9 bytes), and the exchange.
  // The answer to `basic.get` has no consumer tag.
  const start = afterText((fields.consumerTag === undefined ? 4 : afterText(4)) + 9);
  return raw.subarray(start + 1, afterText(start));
}

/** The AMQP properties in wire order. Numbers give the size of fixed-width fields, in bytes. */
const PROPERTIES = [
  ['contentType', 'text'],
  ['contentEncoding', 'text'],
  ['headers', 'table'],
  ['deliveryMode', 1],
  ['priority', 1],
  ['correlationId', 'text'],
  ['replyTo', 'text'],
  ['expiration', 'text'],
  ['messageId', 'text'],
  ['timestamp', 8],
  ['type', 'text'],
  ['userId', 'text'],
  ['appId', 'text'],
  ['clusterId', 'text'],
] as const;

/** Properties whose values are still encoded. Strings do not include their length prefix. */
export type SplitProperties = Partial<Record<Exclude<(typeof PROPERTIES)[number][0], 'headers'>, Buffer>> & {
  /** Names are decoded as Latin-1 to preserve every byte. Values start with a type byte. */
  headers?: [name: string, value: Buffer][];
};

type Flagged = { flag: number } & (
  { name: 'headers'; form: 'table' } | { name: Exclude<keyof SplitProperties, 'headers'>; form: 'text' | number }
);

const FLAGGED = PROPERTIES.map(([name, form], place) => ({ name, form, flag: 0x8000 >> place }) as Flagged);

/** Throws a `RangeError` if the input is truncated. */
export function splitProperties(raw: Buffer): SplitProperties {
  const split: SplitProperties = {};
  const flags = raw.readUInt16BE(0);
  let at = 2;
  const take = (size: number) => raw.subarray(at, (at += size));
  for (const { name, form, flag } of FLAGGED) {
    if ((flags & flag) === 0) continue;
    if (name === 'headers') split.headers = splitTable(take(take(4).readUInt32BE()));
    else split[name] = take(form === 'text' ? take(1).readUInt8() : form);
  }
  return split;
}

/** The inverse of `splitProperties`. */
export function joinProperties(split: SplitProperties): Buffer {
  const parts: Buffer[] = [];
  let flags = 0;
  for (const { name, form, flag } of FLAGGED) {
    const value = name === 'headers' ? split.headers && joinTable(split.headers) : split[name];
    if (!value) continue;
    flags |= flag;
    parts.push(form === 'text' ? withLength(1, value) : value);
  }
  return Buffer.concat([Buffer.from([flags >> 8, flags]), ...parts]);
}

/**
 * Publishes a mandatory message with pre-encoded properties. If the broker nacks it, `confirmed` is called with an error. Throws a
 * `RangeError` if the routing key or properties are too long, or an `Error` if the channel is closed.
 */
export function publishRaw(
  channel: ConfirmChannel,
  {
    exchange,
    routingKey,
    properties,
    body,
  }: { exchange: string; routingKey: string; properties: Buffer; body: Buffer },
  confirmed: (error: unknown) => void,
): void {
  const internals = channel as unknown as {
    ch: number;
    connection: Internals;
    pushConfirmCallback: (callback: typeof confirmed) => void;
  };
  const { ch: number, connection } = internals;
  // An oversized frame would make the broker close the whole connection.
  if (FRAME_START + HEADER_START + properties.length >= connection.frameMax)
    throw new RangeError(`its properties have ${properties.length} bytes, which do not fit into a frame of the broker`);
  const frameOf = (type: number, ...payload: Buffer[]) =>
    Buffer.concat([Buffer.of(type, number >> 8, number), withLength(4, Buffer.concat(payload)), Buffer.of(FRAME_END)]);
  // The field order is: reserved, exchange, routing key, `mandatory` flag.
  const method = Buffer.of(0, BASIC_CLASS, 0, PUBLISH_METHOD, 0, 0);
  const route = [exchange, routingKey].map((text) => withLength(1, Buffer.from(text)));
  const header = Buffer.alloc(HEADER_START);
  header.writeUInt16BE(BASIC_CLASS);
  header.writeBigUInt64BE(BigInt(body.length), 4);
  const frames = [frameOf(METHOD_FRAME, method, ...route, Buffer.of(1)), frameOf(HEADER_FRAME, header, properties)];
  const buffer = connection.channels[number]?.buffer;
  if (!buffer?.writable) throw new Error('the channel is closed');
  buffer.write(Buffer.concat(frames));
  connection.sendContent(number, body);
  internals.pushConfirmCallback(confirmed);
}

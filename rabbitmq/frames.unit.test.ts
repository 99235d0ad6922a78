import { EventEmitter } from 'node:events';
import { createRequire } from 'node:module';
import { PassThrough } from 'node:stream';
import type { Channel, ChannelModel } from 'amqplib';
import { expect, test } from 'vitest';
import { plainHeaders } from './foreign/headers.ts';
import { type Entry, long, nested, scalar, sized, table, text } from './field-tables.fixture.ts';
import { MAX_DEPTH } from './field-tables.ts';
import { acceptAllHeaders, type FrameReader, getMessages } from './frames.ts';
import { joinProperties, keepRawProperties, rawPropertiesOf } from './raw-properties.ts';

const { Connection } = createRequire(import.meta.url)('../node_modules/amqplib/lib/connection.js') as {
  Connection: new (stream: PassThrough) => FrameReader;
};

const propertiesOf = (headers: Entry[]) =>
  joinProperties({
    contentType: Buffer.from('a/b'),
    contentEncoding: Buffer.from('c'),
    headers,
    type: Buffer.from('d'),
  });

function frameOf(headers: Entry[]): Buffer {
  const payload = sized('x', Buffer.from('003c00000000000000000005', 'hex'), propertiesOf(headers)).subarray(1);
  return Buffer.concat([Buffer.of(2, 0, 1), payload, Buffer.of(206)]);
}

/** Returns the frames that a connection parses if the bytes arrive in pieces of the given size. */
function receive(bytes: Buffer, size = bytes.length, isPlain = false) {
  const stream = new PassThrough();
  const connection = new Connection(stream);
  const model = { connection } as unknown as ChannelModel;
  if (!isPlain) {
    acceptAllHeaders(model);
    keepRawProperties({ model });
  }
  const frames: { fields: { headers: Record<string, unknown> } }[] = [];
  for (let at = 0; at < bytes.length; at += size) {
    stream.push(bytes.subarray(at, at + size));
    for (let frame; (frame = connection.recvFrame());) frames.push(frame as never);
  }
  return frames;
}
const headersOf = (...headers: Entry[]) => receive(frameOf(headers))[0]?.fields.headers;
const large: Entry = ['large', long('L', 5n)];

test.each([1, 7, 1_000])('a header of type L keeps its bytes and its neighbors, in pieces of %i bytes', (size) => {
  const frames = receive(Buffer.concat([frameOf([large]), frameOf([['next', text('a')]]), frameOf([large])]), size);
  expect(frames.map(({ fields }) => fields.headers)).toEqual([{ large: 5 }, { next: 'a' }, { large: 5 }]);
  expect(frames[0]).toMatchObject({ size: 5, fields: { contentType: 'a/b', contentEncoding: 'c', type: 'd' } });
  expect(rawPropertiesOf({ properties: frames[0]?.fields as never })).toEqual(propertiesOf([large]));
});

test('the other types have the values that amqplib gives them', () => {
  const sizes = { V: 0, t: 1, b: 1, B: 1, s: 2, u: 2, I: 4, i: 4, f: 4, D: 5, l: 8, d: 8, T: 8 };
  const values = Object.entries(sizes).flatMap(([type, size]) =>
    ['00', '7f', 'c3', 'ff'].map((byte) => scalar(type, byte.repeat(size))),
  );
  const headers: Entry[] = [
    ['all', sized('A', ...values, text('é'), sized('x', Buffer.of(255)), table(), sized('A'))],
    ['\xc3\xa9', nested(MAX_DEPTH)],
  ];
  const [plain] = receive(frameOf(headers), undefined, true);
  expect(headersOf(...headers, large)).toEqual({ ...plain?.fields.headers, large: 5 });
});

test('floats that are not finite are shown as text', () => {
  const floats = sized('A', scalar('f', '7fc00000'), scalar('d', 'fff0000000000000'));
  expect(plainHeaders(headersOf(['floats', floats]))).toEqual({ floats: ['NaN', '-Infinity'] });
});

test('a header named __proto__ cannot supply other headers', () => {
  const headers = headersOf(['__proto__', table(['version', long('l', 1n)])]);
  expect(headers?.version).toBeUndefined();
  expect(Object.keys(headers ?? {})).toEqual(['__proto__']);
});

test.each([
  ['an unknown type', [['a', sized('?')]]],
  ['an unknown type after an L', [large, ['a', sized('?')]]],
] as [string, Entry[]][])('%s is an error that says what has failed', (_, headers) => {
  expect(() => receive(frameOf(headers), 10)).toThrow(/^a frame could not be parsed: (?!a frame)/);
});

test('getMessages rejects if the channel closes in the middle of a message', async () => {
  const channel = Object.assign(new EventEmitter(), { get: () => new Promise(() => undefined) });
  const getting = getMessages(channel as unknown as Channel, 'q', 1, () => undefined);
  channel.emit('close');
  await expect(getting).rejects.toThrow('the channel closed during a delivery');
});

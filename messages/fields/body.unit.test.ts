import { deflateRawSync, deflateSync, gzipSync } from 'node:zlib';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { MAX_UNPACKED_BYTES, readBytes } from './body.ts';
import { jsonTextOf } from './view.ts';

const JSON_BODY = Buffer.from('{"id":12345678901234567890,"name":"Zoë"}');

test.each([
  ['gzip', gzipSync(JSON_BODY), {}, 'gzip'],
  ['zlib', deflateSync(JSON_BODY), {}, 'deflate'],
  ['raw deflate', deflateRawSync(JSON_BODY), { contentEncoding: 'deflate' }, 'deflate'],
  ['a wrong encoding', JSON_BODY, { contentEncoding: 'gzip' }, undefined],
  ['UTF-16', Buffer.from(JSON_BODY.toString(), 'utf16le'), { contentType: 'text/json; charset=utf-16le' }, undefined],
])('JSON in %s is read with its exact numbers', (_, bytes, properties, compression) => {
  const body = readBytes(bytes, properties);
  expect([body.format === 'json' && jsonTextOf(body.json), body.compression, body.bytes]).toEqual([
    JSON_BODY.toString(),
    compression,
    bytes.length,
  ]);
});

test.each([
  ['XML', Buffer.from('<a>b</a>'), {}, '<a>b</a>'],
  ['an empty body', Buffer.alloc(0), {}, ''],
  ['a text that begins like zlib', Buffer.from('x^2 + 1'), {}, 'x^2 + 1'],
  ['a text that would be JSON inside an object', Buffer.from('1,"a":2'), {}, '1,"a":2'],
  ['serialized PHP', Buffer.from('s:4:"\0*\0a";'), { contentType: 'text/plain' }, 's:4:"\0*\0a";'],
  ['Latin-1', Buffer.from('café', 'latin1'), { contentType: 'text/plain; charset=ISO-8859-1' }, 'café'],
  ['an unknown character set', Buffer.from('café'), { contentType: 'text/plain; charset=nonsense' }, 'café'],
])('%s is text', (_, bytes, properties, text) => {
  expect(readBytes(bytes, properties)).toMatchObject({ format: 'text', text });
});

test.each([
  ['binary', 'Protobuf', Buffer.from('\x08\x01\x12\x03abc')],
  ['binary', 'a damaged archive', gzipSync(JSON_BODY).subarray(0, 20)],
  ['too_large', 'an archive beyond the limit', gzipSync(Buffer.alloc(MAX_UNPACKED_BYTES + 1, 'a'))],
  ['too_deep', 'JSON with 100,000 levels', Buffer.from('['.repeat(100_000) + ']'.repeat(100_000))],
])('the format is %s for %s', (format, _, bytes) => {
  expect(readBytes(bytes, {}).format).toBe(format);
});

test('any bytes have a format', () => {
  const reads = (bytes: Uint8Array, contentEncoding: string) =>
    readBytes(Buffer.from(bytes), { contentEncoding }).bytes === bytes.length;
  fc.assert(fc.property(fc.uint8Array(), fc.constantFrom('', 'gzip', 'deflate', 'utf-16'), reads));
});

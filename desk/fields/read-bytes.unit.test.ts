import { brotliCompressSync, deflateRawSync, deflateSync, gzipSync } from 'node:zlib';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { MAX_UNPACKED_BYTES } from '../../messages/fields/body.ts';
import { readBytes } from './read-bytes.ts';
import { jsonTextOf } from '../../messages/fields/view.ts';

const read = (body: Buffer, properties: object, headers = {}) => readBytes({ body, properties, headers });
const latin1 = (text: string) => Buffer.from(text, 'latin1');
const utf16 = (text: string) => Buffer.from(text, 'utf16le');
const FORM = { contentType: 'application/x-www-form-urlencoded' };
const xml = (encoding: string) => `<?xml version="1.0" encoding="${encoding}"?><to>Müller</to>`;
const TEXT = '{"id":12345678901234567890,"name":"Zoë","amounts":[2.0,149.90,1E3,-0]}';
const JSON_BODY = Buffer.from(TEXT);

test.each([
  ['gzip', gzipSync(JSON_BODY), {}, 'gzip'],
  ['zlib', deflateSync(JSON_BODY), {}, 'deflate'],
  ['raw deflate', deflateRawSync(JSON_BODY), { contentEncoding: 'deflate' }, 'deflate'],
  ['Brotli', brotliCompressSync(JSON_BODY), { contentEncoding: 'br' }, 'br'],
  ["Spring's gzip and Latin-1", gzipSync(latin1(TEXT)), { contentEncoding: 'gzip:ISO-8859-1' }, 'gzip'],
  ["Python's Latin-1", latin1(TEXT), { contentEncoding: 'latin-1' }, undefined],
  ['a quoted charset', latin1(TEXT), { contentType: 'application/ld+json;v=1; CHARSET="ISO-8859-15"' }, undefined],
  ['a malformed type', latin1(TEXT), { contentType: 'json; charset=latin1' }, undefined],
  ['UTF-8 with a mark and another label', Buffer.from(`\uFEFF${TEXT}`), { contentEncoding: 'latin1' }, undefined],
  ['UTF-16 with a mark and no label', utf16(`\uFEFF${TEXT}`).swap16(), {}, undefined],
  ['big-endian UTF-16 without a mark', utf16(TEXT).swap16(), { contentEncoding: 'UTF-16' }, undefined],
  ['the type of a form', JSON_BODY, FORM, undefined],
  ['a wrong encoding', JSON_BODY, { contentEncoding: 'gzip' }, undefined],
  ['UTF-16', Buffer.from(JSON_BODY.toString(), 'utf16le'), { contentType: 'text/json; charset=utf-16le' }, undefined],
])('JSON in %s is read with its exact numbers', (_, bytes, properties, compression) => {
  const body = read(bytes, properties);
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
  ['Windows-1252', latin1('12 \x80, O\x92Neill\r\n'), { contentEncoding: 'windows-1252' }, '12 €, O’Neill\r\n'],
  ['Shift_JIS', latin1('\x93\x8c\x8b\x9e'), { contentType: 'text/plain; charset=Shift_JIS' }, '東京'],
  [
    'XML in its declared encoding',
    latin1(xml('ISO-8859-1')),
    { contentType: 'application/atom+xml' },
    xml('ISO-8859-1'),
  ],
  [
    'XML whose type overrules it',
    Buffer.from(xml('ISO-8859-1')),
    { contentType: 'text/xml; charset=utf-8' },
    xml('ISO-8859-1'),
  ],
  ["XML in UTF-8 with .NET's declaration", Buffer.from(xml('utf-16')), {}, xml('utf-16')],
  ['JSON with NaN', Buffer.from('{"rate": NaN}'), {}, '{"rate": NaN}'],
  ['Base64 with the type of a form', Buffer.from('c2VjcmV0IQ=='), FORM, 'c2VjcmV0IQ=='],
])('%s is text', (_, bytes, properties, text) => {
  expect(read(bytes, properties)).toMatchObject({ format: 'text', text });
});

test.each([
  ['binary', 'Protobuf', Buffer.from('\x08\x01\x12\x03abc')],
  ['binary', 'a damaged archive', gzipSync(JSON_BODY).subarray(0, 20)],
  ['too_large', 'an archive beyond the limit', gzipSync(Buffer.alloc(MAX_UNPACKED_BYTES + 1, 'a'))],
  ['too_deep', 'JSON with 100,000 levels', Buffer.from('['.repeat(100_000) + ']'.repeat(100_000))],
])('the format is %s for %s', (format, _, bytes) => {
  expect(read(bytes, {}).format).toBe(format);
});

test.each([
  ['an unknown character set', Buffer.from('café'), { contentType: 'text/plain; charset=nonsense' }],
  ['undeclared Latin-1', latin1('café'), { contentType: 'text/plain' }],
  ['undeclared UTF-16', utf16('cafe'), { contentType: 'text/plain' }],
  ['UTF-32', latin1('\xff\xfe\0\0a\0\0\0'), { contentType: 'text/plain; charset=utf-32' }],
  ['a form in undeclared Latin-1', Buffer.from('name=M%FCller'), FORM],
])('we do not guess the text of %s', (_, bytes, properties) => {
  expect(read(bytes, properties).format).toBe('binary');
});

test.each([
  ['name=M%C3%BCller+%26+Co&rate=5%&tag=a&tag=', FORM, { name: 'Müller & Co', rate: '5%', tag: ['a', ''] }],
  ['name=M%FCller', { contentType: `${FORM.contentType}; charset=ISO-8859-1` }, { name: 'Müller' }],
  ['card%5Bnumber%5D=1&card.cvc=2&items[0][sku]=a', FORM, { card: { number: '1', cvc: '2' }, items: [{ sku: 'a' }] }],
  ['{"a":1}\r\n\r\n{"a":2}\r\n', { contentType: 'application/x-ndjson' }, [{ a: 1 }, { a: 2 }]],
])('%j has fields', (text, properties, data) => {
  expect(read(Buffer.from(text), properties)).toEqual({ format: 'json', json: { data }, bytes: text.length });
});

test("Brotli is unpacked if Celery's header names it", () => {
  const body = read(brotliCompressSync(JSON_BODY), {}, { compression: 'application/x-brotli' });
  expect(body).toMatchObject({ format: 'json', compression: 'br' });
});

test('every number is written as it was read', () => {
  const number = fc.stringMatching(/^-?(0|[1-9]\d{0,22})(\.0{0,8}\d{1,18})?([eE][+-]?\d{1,3})?$/);
  fc.assert(
    fc.property(number, (one) => {
      for (const text of [one, `{"a":[${one}]}`]) {
        const body = read(Buffer.from(text), {});
        expect(body.format === 'json' && jsonTextOf(body.json)).toBe(text);
      }
    }),
    { numRuns: 300 },
  );
});

test('any bytes have a format', () => {
  const reads = (bytes: Uint8Array, contentEncoding: string) =>
    read(Buffer.from(bytes), { contentEncoding }).bytes === bytes.length;
  fc.assert(fc.property(fc.uint8Array(), fc.constantFrom('', 'gzip', 'deflate', 'br', 'utf-16', 'shift_jis'), reads));
});

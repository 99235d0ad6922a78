import { gzipSync } from 'node:zlib';
import Type from 'typebox';
import { afterAll, expect, test } from 'vitest';
import { writeJson } from '../../messages/json.ts';
import { createBareServer } from '../../test/harness/http-server.ts';

const app = await createBareServer();
app.post('/echo', ({ body }) => ({ body: body ?? 'none' }));
app.post('/integer', { schema: { body: Type.Object({ id: Type.Integer() }) } }, ({ body }) => ({ body }));
app.post('/large', { bodyLimit: 32e6 }, ({ body }) => Object.keys(body as object));
app.post('/spelled', { config: { keepsSpellings: true } }, ({ body }) => writeJson(body));
afterAll(() => app.close());

async function send(payload: Buffer | string, type = 'application/json', headers: Record<string, string> = {}) {
  const answer = await app.inject({
    ...{ method: 'POST', url: '/echo', payload },
    headers: { 'content-type': type, ...headers },
  });
  return { status: answer.statusCode, ...answer.json<{ body?: unknown; code?: string; message?: string }>() };
}

const NAME = '{"name":"João"}';
const latin1 = Buffer.from(NAME, 'latin1');
const utf16 = Buffer.from(`\uFEFF${NAME}`, 'utf16le');
const withCharset = (charset: string) => `application/json; charset=${charset}`;

test.each<[string, Buffer, string]>([
  ['UTF-8', Buffer.from(NAME), 'application/json'],
  ['UTF-8 with a byte order mark', Buffer.from(`\uFEFF${NAME}`), 'application/json'],
  ['UTF-8 whose mark contradicts the charset', Buffer.from(`\uFEFF${NAME}`), withCharset('ISO-8859-1')],
  ['ISO-8859-1', latin1, withCharset('ISO-8859-1')],
  ['Windows-1252', latin1, withCharset('"windows-1252"')],
  ['UTF-16', utf16, withCharset('utf-16')],
  ['UTF-16 in big-endian order', Buffer.from(utf16).swap16(), withCharset('UTF-16')],
  ['UTF-16 without a byte order mark', utf16.subarray(2), withCharset('utf-16le')],
  ['big-endian UTF-16 without a mark', Buffer.from(NAME, 'utf16le').swap16(), withCharset('utf-16')],
  ['UTF-16 with a mark and no charset', utf16, 'application/json'],
  ['another JSON type', Buffer.from(NAME), 'application/vnd.example+json'],
])('JSON in %s is decoded', async (_, body, type) => {
  expect(await send(body, type)).toEqual({ status: 200, body: { name: 'João' } });
});

test('the euro sign and quotes of Windows-1252 are decoded', async () => {
  const body = Buffer.from([0x22, 0x80, 0x93, 0x94, 0x22]);
  expect(await send(body, withCharset('windows-1252'))).toMatchObject({ body: '€“”' });
});

test.each<[string, Buffer | string, string, number, RegExp]>([
  ['ISO-8859-1 without a charset', latin1, 'application/json', 400, /not UTF-8\. Send JSON in UTF-8, or name/],
  ['ISO-8859-1 that is announced as UTF-8', latin1, withCharset('utf-8'), 400, /not utf-8\. Send JSON in UTF-8/],
  ['UTF-8 that is announced as ISO-8859-1', NAME, withCharset('ISO-8859-1'), 400, /is UTF-8, but.*Remove the charset/],
  ['UTF-16 without a mark or a charset', Buffer.from('{}', 'utf16le'), 'application/json', 400, /not UTF-8\. Send/],
  ['an unknown charset', latin1, withCharset('klingon'), 415, /"klingon" is not supported\. Send JSON in UTF-8/],
  [
    'bytes that the charset does not have',
    Buffer.from([0x22, 0xff, 0x22]),
    withCharset('shift_jis'),
    400,
    /is not shift_jis/,
  ],
  ['gzip', gzipSync(NAME), 'application/json', 415, /compressed\. Send it uncompressed/],
  ['a repeated field', '{"a":[{"b":1,"c":{"b":2},"\\u0062":3}]}', 'application/json', 400, /"\\u0062" twice/],
  ['a syntax error', '{"a": 1', 'application/json', 400, /not valid JSON: .*position 7/],
  ['a field that changes prototypes', '{"__proto__": {}}', 'application/json', 400, /"__proto__".*Remove it/],
  ['a form', 'a=1', 'application/x-www-form-urlencoded', 415, /x-www-form-urlencoded.*application\/json/],
])('%s is refused with the remedy', async (_, body, type, status, message) => {
  const answer = await send(body, type);
  expect(answer).toMatchObject({ status, message: expect.stringMatching(message) as string });
});

test('a body that the header calls compressed is refused, and an empty one counts as none', async () => {
  expect(await send(NAME, undefined, { 'content-encoding': 'br' })).toMatchObject({ status: 415 });
  expect(await send(' ')).toEqual({ status: 200, body: 'none' });
});

test('the same field in different objects is not a repetition, however a text looks', async () => {
  const body = { a: { x: 1 }, b: [{ x: 1 }, { x: '"x":{' }], 'x"': '\\', x: { a: '}' }, c: 'a' };
  expect(await send(JSON.stringify(body))).toEqual({ status: 200, body });
});

test('fields are checked after a text with millions of escapes', async () => {
  const headers = { 'content-type': 'application/json' };
  const post = (name: string) =>
    app.inject({ method: 'POST', url: '/large', headers, payload: `{"a":"${'a\\n'.repeat(5e6)}","${name}" :1}` });
  expect((await post('b')).json()).toEqual(['a', 'b']);
  expect((await post('a')).body).toContain('twice in the same object');
});

test('a number that JavaScript would round arrives as a string, or is refused by the name of its field', async () => {
  const payload = '{"id": 820982911946154508, "n": 1.5}';
  expect(await send(payload)).toEqual({ status: 200, body: { id: '820982911946154508', n: 1.5 } });
  const answer = await app.inject({
    method: 'POST',
    url: '/integer',
    payload,
    headers: { 'content-type': 'application/json' },
  });
  expect(answer.json()).toMatchObject({
    statusCode: 400,
    message: expect.stringMatching(/^body "id" must be integer \(JavaScript would round 820982911946154508/) as string,
  });
});

test('a route can keep the numbers of a body as they were written', async () => {
  const [payload, headers] = ['{"data":{"quantity":2.0,"amount":149.90}}', { 'content-type': 'application/json' }];
  expect((await app.inject({ method: 'POST', url: '/spelled', payload, headers })).body).toBe(payload);
});

test('a body can have 256 KiB, and the error for a larger one names this limit', async () => {
  const text = 'x'.repeat(256 * 1024 - 2);
  expect(await send(`"${text}"`)).toEqual({ status: 200, body: text });
  expect(await send(`"${text}x"`)).toMatchObject({
    status: 413,
    message: expect.stringContaining('256 KiB') as string,
  });
});

import zlib from 'node:zlib';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { deadLettersOf } from '../../index.ts';
import { wireNumberOf, wireValueOf } from '../../rabbitmq/field-tables.ts';
import { joinProperties, splitProperties } from '../../rabbitmq/raw-properties.ts';
import { messageOfLetter } from '../frameworks/message.ts';
import { type LetterParts, letterWith } from '../store/letters.fixture.ts';
import { correctLetter, faultOfRules } from './correct.ts';
import { applyChanges, draftOf } from './edit.ts';
import { readRules, type RuleTexts } from './rules.ts';

const KIND = deadLettersOf('billing.dlq');

function corrected(parts: LetterParts, texts: RuleTexts, kind = KIND) {
  const result = correctLetter(kind, letterWith(parts), readRules(texts));
  if ('refusal' in result) throw new Error(result.refusal);
  return result;
}

const bodyAfter = (body: string, texts: RuleTexts) => corrected({ body }, texts).letter.body.toString();
const set = (...texts: string[]) => ({ set: texts });
const rename = (text: string) => ({ rename: [text] });
const unset = (text: string) => ({ unset: [text] });

test.each<[string, RuleTexts, string]>([
  ['{"a":"x"}', set('body.a=123'), '{"a":"123"}'],
  ['{"a":1}', set('body.a=1.50'), '{"a":1.50}'],
  ['{"a":true}', set('body.a=false'), '{"a":false}'],
  ['{"a":"2"}', set('body.a:=2'), '{"a":2}'],
  ['{"a":null}', set('body.a=820982911946154508', 'body.b=007'), '{"a":820982911946154508,"b":"007"}'],
  ['{"a":null}', set('body.a.b.c=say "hi"'), '{"a":{"b":{"c":"say \\"hi\\""}}}'],
  ['{\n  "a": 1\n}\n', set('body.b=2'), '{\n  "a": 1,\n  "b": 2\n}\n'],
  ['{"l":[{"a":1},[{"a":2}],{}]}', set('body.l.a=3'), '{"l":[{"a":3},[{"a":3}],{"a":3}]}'],
  ['{"a":{},"a.b":1}', set('body.a.b=2'), '{"a":{},"a.b":2}'],
  ['{"\\u0061":1,"b":1,"b":2}', set('body.a=2'), '{"\\u0061":2,"b":1,"b":2}'],
  ['\uFEFF {"a":1}', set('body.__proto__=2'), '\uFEFF {"a":1,"__proto__":2}'],
  ['{"qty" : 1.50, "b":2}', rename('body.qty=body.quantity'), '{"quantity" : 1.50, "b":2}'],
  ['[{"a":1},{"c":2}]', rename('body.a=body.b'), '[{"b":1},{"c":2}]'],
  ['{"a.b":1,"c":2}', rename('body.a.b=body.a.d'), '{"a.d":1,"c":2}'],
  ['{"a":{"b":[1, 2.0]}}', rename('body.a.b=body.c.d'), '{"a":{},"c":{"d":[1, 2.0]}}'],
  ['{"l":[{"a":1},{"a":2}]}', rename('body.l.a=body.l.m.a'), '{"l":[{"m":{"a":1}},{"m":{"a":2}}]}'],
  ['{"a": 1, "b": 2, "c": 3}', { unset: ['body.a', 'body.c', 'body.d'] }, '{"b": 2}'],
])('%j with %j becomes %j', (body, texts, expected) => {
  expect(bodyAfter(body, texts)).toBe(expected);
});

const EVENT = '{"specversion":"1.0","id":"1","source":"/shop","type":"paid"';

test.each<[LetterParts, RuleTexts, string]>([
  [{ body: '{"b":1}' }, rename('body.a=body.c'), 'body.a is missing'],
  [{ body: '{"a":1,"b":null}' }, rename('body.a=body.b'), 'body.b already exists'],
  [{ body: '{"l":[{"a":1}]}' }, rename('body.l.a=body.a'), 'body.l.a is in an array, and body.a is outside'],
  [{ body: '{"a":1,"l":[]}' }, rename('body.a=body.l.a'), 'body.l.a is in an empty array'],
  [{ body: '{"a":1,"a":2}' }, unset('body.a'), 'has the key body.a twice'],
  [{ body: '{"a":1}' }, set('body.a=1,5'), 'body.a has the type number'],
  [{ body: '{"a":1}' }, set('body.a.b=1'), 'body.a is not an object'],
  [{ body: '{"a":"\\u0078"}' }, { ...set('body.a=x'), ...unset('header.b') }, 'nothing would change'],
  [{ body: '<a>1</a>' }, set('body.a=2'), 'its body is not JSON'],
  [{ body: Buffer.of(8, 1) }, set('body.a=2'), 'it is binary'],
  [{ headers: { 'x-signature': 'a' } }, set('body.a=2'), 'x-signature would no longer match'],
  [{ body: 'a=1', properties: { contentType: 'application/x-www-form-urlencoded' } }, set('body.a=2'), 'a form'],
  [{ body: `${EVENT},"data_base64":"${btoa('{"a":1}')}"}` }, set('body.a=2'), 'encoded data'],
  [{ body: `${EVENT}}` }, set('header.ce-type=sent'), 'an attribute of a CloudEvent'],
  [{ properties: { contentType: 'text/json; charset=latin1' } }, set('body.a=東'), 'lacks the character'],
  [{ headers: { a: { b: 1 } } }, set('header.a.b=2'), 'header.a is a table'],
  [{ headers: { a: 1 } }, set('header.a=one'), 'must be a number'],
  [{ headers: { a: 1, b: 2 } }, rename('header.a=header.b'), 'header.b already exists'],
  [{ headers: { task: 'add', retries: 3 } }, set('header.retries=1'), 'a redrive sets or removes header.retries'],
])('%j is not corrected by %j', (parts, texts, why) => {
  expect(() => corrected(parts, texts)).toThrow(why);
});

test('a header of the broker is refused before we look at a letter', () => {
  expect(faultOfRules(KIND, readRules(unset('header.x-death')))).toContain('a redrive sets or removes');
});

test('headers keep their places and their wire types, whatever the body is', () => {
  const short = (text: string) => wireNumberOf('s', text) ?? Buffer.of();
  const entries = (table: Record<string, Buffer>) => Object.entries(table);
  const headers = entries({ a: short('1'), b: short('2'), c: wireValueOf('x'), d: wireValueOf('y') });
  const parts = { body: Buffer.of(8, 1), rawProperties: joinProperties({ appId: Buffer.from('shop'), headers }) };
  const texts = { ...rename('header.a=header.z'), ...set('header.b=7', 'header.d=8'), ...unset('header.c') };
  const { letter, differences } = corrected(parts, texts);
  expect(splitProperties(letter.rawProperties)).toEqual({
    appId: Buffer.from('shop'),
    headers: entries({ z: short('1'), b: short('7'), d: wireValueOf('8') }),
  });
  expect([letter.headers, letter.body]).toEqual([{ z: 1, b: 7, d: '8' }, parts.body]);
  expect(differences()).toContainEqual({ field: 'header.d', before: '"y"', after: '"8"' });
});

test('a corrected letter has the hashes of its new content, and lists its differences', () => {
  const texts = { ...rename('body.l.a=body.l.b'), ...set(`body.c=${'x'.repeat(500)}`) };
  const { letter, differences } = corrected({ body: '{"l":[{},{"a":1.50}],"c":"old"}' }, texts);
  expect(letter.hashes.body).toBe(letterWith({ body: letter.body }).hashes.body);
  expect(differences()).toEqual([
    { field: 'body.l[1].a', before: '1.50', after: null },
    { field: 'body.l[1].b', before: null, after: '1.50' },
    { field: 'body.c', before: '"old"', after: `"${'x'.repeat(199)}…` },
  ]);
});

describe.each<[string, (text: string) => Buffer, LetterParts]>([
  ['gzip', zlib.gzipSync, { properties: { contentEncoding: 'gzip:UTF-8' } }],
  ['zlib, as Celery declares it', zlib.deflateSync, { headers: { compression: 'application/x-gzip' } }],
  ['raw deflate', zlib.deflateRawSync, { properties: { contentEncoding: 'deflate' } }],
  [
    'Brotli',
    (text) => zlib.brotliCompressSync(text, { params: { [zlib.constants.BROTLI_PARAM_QUALITY]: 5 } }),
    { properties: { contentEncoding: 'br' } },
  ],
  ['Latin-1', (text) => Buffer.from(text, 'latin1'), { properties: { contentEncoding: 'ISO-8859-1' } }],
  ['UTF-16', (text) => Buffer.from(`\uFEFF${text}`, 'utf16le'), {}],
])('a body in %s', (_, encode, parts) => {
  const [before, after] = ['{"name":"Zoë", "n":1.50}', '{"name":"Müller", "n":1.50}'];

  test('keeps that format in a correction', () => {
    expect(corrected({ ...parts, body: encode(before) }, set('body.name=Müller')).letter.body).toEqual(encode(after));
  });

  test('keeps that format in the edit of a single letter', () => {
    const letter = letterWith({ ...parts, body: encode(before) });
    expect(draftOf(KIND, letter).text).toBe(before);
    expect(applyChanges(KIND, letter, { text: after }).body).toEqual(encode(after));
  });
});

test.each<[string, (json: string) => string, LetterParts]>([
  ['a structured CloudEvent', (json) => `${EVENT}, "data": ${json}}`, {}],
  [
    'a binary CloudEvent',
    String,
    { headers: { 'ce-specversion': '1.0', 'ce-id': '1', 'ce-source': '/shop', 'ce-type': 'paid' } },
  ],
  ['NDJSON', (json) => `${json}\r\n\n ${json}\n`, { properties: { contentType: 'application/x-ndjson' } }],
  [
    'a wrapper of EasyNetQ',
    (json) => JSON.stringify({ Queue: 'billing', Exception: 'Declined', Message: json, BasicProperties: {} }),
    {},
  ],
  [
    'a wrapper of Kicks',
    (json) => JSON.stringify({ error: 'reject', num_attempts: 2, failed_at: '2026-01-01', payload: btoa(json) }),
    {},
  ],
])('the body of %s is the data that conditions see', (_, wrap, parts) => {
  const { letter } = corrected({ ...parts, body: wrap('{"id":1.50}') }, rename('body.id=body.type'));
  expect(letter.body.toString()).toBe(wrap('{"type":1.50}'));
  expect(messageOfLetter(letter).body.toString()).toContain('{"type":1.50}');
});

test('a kind with decode is only corrected if that gives the JSON of the body', () => {
  const decoding = (shape: (data: unknown) => unknown) =>
    deadLettersOf('billing.dlq', { decode: (bytes) => shape(JSON.parse(zlib.gunzipSync(bytes).toString())) });
  const parts = { body: zlib.gzipSync('{"a":1}') };
  const same = decoding((data) => data);
  expect(corrected(parts, set('body.a=2'), same).letter.body).toEqual(zlib.gzipSync('{"a":2}'));
  const other = decoding((data) => ({ data }));
  expect(() => corrected(parts, set('body.a=2'), other)).toThrow('come from decode');
});

test('only the bytes of the named field change, in any JSON', () => {
  const space = fc.constantFrom('', ' ', '\n\t', '\r\n  ');
  const value = fc.oneof(
    fc.constantFrom('1.50', '820982911946154508', '1E+2', '-0', '"\\u00e9\\/"', '"\\\\"', '{"k":1,"k":[ ]}', '"},\\""'),
    fc.json({ maxDepth: 2 }),
  );
  const member = fc.tuple(space, space, space, value);
  const action = fc.constantFrom('rename', 'set', 'unset');
  const members = fc.array(member, { minLength: 2, maxLength: 5 });
  fc.assert(
    fc.property(members, fc.nat(), action, space, value, (parts, chosen, what, padding, json) => {
      const n = 1 + (chosen % (parts.length - 1));
      const write = (change: (key: string, old: string) => [string, string] | undefined) => {
        const texts = parts.flatMap(([a, b, c, old], index) => {
          const [key, text] = (index === n ? change(`k${index}`, old) : [`k${index}`, old]) ?? [];
          return key === undefined ? [] : `${a}"${key}"${b}:${c}${text}`;
        });
        const item = `{${texts.join()}${padding}}`;
        return `${padding}{"k${n}":0.10,"list":[${item}${padding},${item}]}${padding}`;
      };
      const field = `body.list.k${n}`;
      const [texts, expected] = {
        rename: [rename(`${field}=body.list.new`), write((_, old) => ['new', old])] as const,
        set: [set(`${field}:=[${json}, 2.0]`), write((key) => [key, `[${json}, 2.0]`])] as const,
        unset: [unset(field), write(() => undefined)] as const,
      }[what];
      const body = bodyAfter(
        write((key, old) => [key, old]),
        texts,
      );
      expect(JSON.parse(body)).toEqual(JSON.parse(expected));
      expect(body).toBe(expected);
    }),
    { seed: 1, numRuns: 300 },
  );
});

// What the desk shows, finds, hides and sends back, from the bytes that a letter arrives with.
import { brotliCompressSync } from 'node:zlib';
import { describe, expect, test } from 'vitest';
import { deadLettersOf } from '../../index.ts';
import { fieldsIn } from '../../messages/fields/fields.ts';
import { jsonTextOf } from '../../messages/fields/view.ts';
import { matcherOf, readWhere } from '../../messages/fields/where.ts';
import { applyChanges, draftOf } from '../edit/edit.ts';
import { letterWith } from '../store/letters.fixture.ts';
import { changedFieldsOf } from './body.ts';
import { documentOf, writeDocument } from './document.ts';
import { escapeText, linesOf } from './lines.ts';
import { viewOfLetter } from './view.ts';

const latin1 = (text: string) => Buffer.from(text, 'latin1');
const utf16 = (text: string) => Buffer.from(text, 'utf16le');
const json = (charset: string) => ({ contentType: `application/json; charset=${charset}` });
const xml = (encoding: string, name: string) => `<?xml version="1.0" encoding="${encoding}"?><name>${name}</name>`;
const FORM = { contentType: 'application/x-www-form-urlencoded' };

function letter(
  body: Buffer | string,
  properties = {},
  { hide, headers = {} }: { hide?: string[]; headers?: Record<string, string> } = {},
) {
  const kind = deadLettersOf('billing.dlq', { ...(hide && { hide }) });
  const stored = letterWith({ body, properties, headers });
  const view = viewOfLetter(kind, stored);
  return {
    view,
    shown: view.body.format === 'json' ? jsonTextOf(view.body.json) : 'text' in view.body ? view.body.text : null,
    exported: writeDocument(documentOf(kind, stored, 'queue')).toString(),
    /** Whether the stored lines, in which SQL searches, have the word. */
    search: (word: string) => String(linesOf(view).lines).toLowerCase().includes(escapeText(word.toLowerCase())),
    where: (condition: string) => matcherOf([readWhere(condition)])(fieldsIn(view)),
    draft: () => draftOf(kind, stored),
    edit: (text: string) => applyChanges(kind, stored, { text }).body,
    sendTo: (queue: string) => applyChanges(kind, stored, { queue }).body,
  };
}

describe.each<[string, Buffer | string, object, string]>([
  ['Windows-1252', latin1('{"name":"M\xfcller","total":"12 \x80"}'), json('windows-1252'), 'body.total=12 €'],
  ['Brotli', brotliCompressSync('{"name":"Müller"}'), { contentEncoding: 'br' }, 'body.name=Müller'],
  ['a form', 'user%5Bname%5D=M%C3%BCller&mail=ada%40example.com', FORM, 'body.user.name=Müller'],
  ['XML in Latin-1', latin1(xml('ISO-8859-1', 'Müller')), { contentType: 'application/xml' }, 'body~Müller'],
  ['XML with entities', '<name>M&#252;ller</name>', {}, 'body~Müller'],
  ["Python's JSON with NaN", '{"name": "M\\u00fcller", "rate": NaN}', {}, 'body~Müller'],
  ['NDJSON', '{"name":"Meier"}\n{"name":"Müller"}\n', { contentType: 'application/x-ndjson' }, 'body.name=Müller'],
])('a body in %s', (_, body, properties, condition) => {
  test('can be searched and filtered', () => {
    const { search, where } = letter(body, properties);
    expect([search('müller'), search('Schulz'), where(condition)]).toEqual([true, false, true]);
  });

  test('reveals no hidden value', () => {
    const headers = { 'x-error': 'unknown customer "Müller"' };
    const { view, shown, exported, search, draft } = letter(body, properties, { hide: ['name'], headers });
    expect(JSON.stringify([view.headers, shown, exported, draft()])).not.toContain('ller');
    expect(search('Müller')).toBe(false);
  });
});

test('a form shows the fields that are not hidden', () => {
  const { shown } = letter('card[number]=4111&items[0][pin]=7&mail=ada%40example.com', FORM, {
    hide: ['card', 'items.pin'],
  });
  expect(shown).toBe('{"card":"[hidden]","items":[{"pin":"[hidden]"}],"mail":"ada@example.com"}');
});

test('a wrong label shows what it declares, and the value stays hidden in both readings', () => {
  const [body, headers] = ['{"name":"Müller"}', { 'x-error': 'no Müller, no MÃ¼ller' }];
  expect(letter(body, json('ISO-8859-1')).shown).toBe('{"name":"MÃ¼ller"}');
  const { view, exported } = letter(body, json('ISO-8859-1'), { hide: ['name'], headers });
  expect(JSON.stringify([view.headers, exported])).not.toContain('ller');
});

test.each<[string, Buffer | string, object]>([
  ['JSON with NaN', '{"currency": "CHF", "rate": NaN}', {}],
  ['an unknown character set', '{"currency":"CHF","name":"Müller"}', json('cp850')],
  ['bytes that are not UTF-8', latin1('{"currency":"CHF","name":"Müller"}'), {}],
])('no condition on a path has an answer for %s', (_, body, properties) => {
  const { where } = letter(body, properties);
  expect([where('body.currency=CHF'), where('body.currency!=CHF')]).toEqual([undefined, undefined]);
});

describe('numbers stay as they were written', () => {
  const body = '{"quantity":2.0,"amount":149.90,"pin":1.50}';
  const event = `{"specversion":"1.0","id":"1","source":"/shop","type":"paid","data":${body}}`;

  test.each<[string, string, object?]>([
    ['JSON', body],
    ['a CloudEvent', event],
    ['a letter with credentials', body, { headers: { authorization: 'Bearer abcdefghij' } }],
    ['a kind that hides other fields', body, { hide: ['card'] }],
  ])('in %s', (_, text, options) => {
    const { shown, exported, search, where } = letter(text, {}, options);
    expect([shown, search('149.90'), where('body.amount=149.9'), where('body.quantity:number')]).toEqual([
      body,
      true,
      true,
      true,
    ]);
    expect(exported).toContain(body);
  });

  test('after an edit that only chooses a queue', () => {
    expect(letter(body).sendTo('mail').toString()).toBe(body);
  });

  test('in an edit with hidden values', () => {
    const { draft, edit } = letter(body, {}, { hide: ['pin'] });
    expect(draft().text).toBe('{"quantity":2.0,"amount":149.90,"pin":"[hidden]"}');
    expect(edit('{"quantity":2,"amount":150.00,"pin":"[hidden]"}').toString()).toBe(
      '{"quantity":2,"amount":150.00,"pin":1.50}',
    );
  });
});

test('a CloudEvent shows its data, and has its attributes as headers', () => {
  const { view, shown } = letter('{"specversion":"1.0","id":"1","source":"/shop","type":"paid","data":{"n":1}}');
  expect([shown, view.properties.type, view.headers['ce-source']]).toEqual(['{"n":1}', 'paid', '/shop']);
});

test('a body that is one long number keeps its digits', () => {
  expect(letter('12345678901234567890').shown).toBe('12345678901234567890');
});

describe('a body that repeats a credential of its headers', () => {
  const token = 'tok-4f9a8b7c6d';
  const body = `{"headers":{"token":"${token}"},"n":1}`;
  const masked = body.replace(token, '[hidden]');
  const { shown, exported, draft, edit } = letter(body, {}, { headers: { token } });

  test('is shown and exported without it', () => {
    expect([shown, draft().text]).toEqual([masked, masked]);
    const { data, received } = JSON.parse(exported) as Record<'data' | 'received', object>;
    expect(data).toEqual(JSON.parse(masked));
    expect(received).toMatchObject({ headers: { token: '[hidden]' }, bytes: btoa(masked) });
    expect(received).not.toHaveProperty('rawProperties');
  });

  test('gets it back in an edit', () => {
    expect(edit(masked.replace(':1', ':2')).toString()).toBe(body.replace(':1', ':2'));
  });

  test('cannot be edited so that its place is unclear', () => {
    expect(() => edit(`[${masked},${masked}]`)).toThrow('keep each [hidden]');
  });
});

describe('an edit', () => {
  test.each<[string, (text: string) => Buffer, object]>([
    ['UTF-8', (text) => Buffer.from(text), {}],
    ['UTF-8 with a mark', (text) => Buffer.from(`\uFEFF${text}`), {}],
    ['Latin-1', latin1, json('ISO-8859-1')],
    ["Spring's Latin-1", latin1, { contentEncoding: 'ISO-8859-1' }],
    ['UTF-16 without a mark', utf16, json('utf-16')],
    ['big-endian UTF-16', (text) => utf16(`\uFEFF${text}`).swap16(), json('UTF-16')],
  ])("goes back in %s, without the editor's mark", (_, encode, properties) => {
    const { draft, edit } = letter(encode('{"name":"Zoë"}\r\n'), properties);
    expect(draft().text).toBe('{"name":"Zoë"}\r\n');
    expect(edit('\uFEFF{"name":"Müller"}\r\n')).toEqual(encode('{"name":"Müller"}\r\n'));
    expect(() => edit('{"name":')).toThrow('the body was JSON');
  });

  test.each([
    ['windows-1252', '€', '\x80'],
    ['ISO-8859-15', '€', '\xa4'],
    ['Shift_JIS', '東京', '\x93\x8c\x8b\x9e'],
  ])('writes the characters of %s', (charset, text, bytes) => {
    expect(letter('""', json(charset)).edit(`"${text}"`)).toEqual(latin1(`"${bytes}"`));
  });

  test.each([
    ['ISO-8859-1', '€'],
    ['us-ascii', 'ü'],
    ['windows-1252', '東'],
    ['Shift_JIS', '¥'],
  ])('is refused if %s lacks %s', (charset, character) => {
    const { edit } = letter('""', json(charset));
    expect(() => edit(`"a${character}"`)).toThrow(`is in ${charset}, which lacks the character "${character}"`);
  });

  test('follows the declaration of XML', () => {
    const { edit } = letter(latin1(xml('ISO-8859-1', 'Zoë')));
    expect(edit(xml('ISO-8859-1', 'Müller'))).toEqual(latin1(xml('ISO-8859-1', 'Müller')));
    expect(edit(xml('UTF-8', '€'))).toEqual(Buffer.from(xml('UTF-8', '€')));
  });

  test('keeps hidden values and credentials in another character set', () => {
    const hidden = letter(latin1('{"name":"Zoë","n":1}'), json('latin1'), { hide: ['name'] });
    expect(hidden.edit('{"name":"[hidden]","n":2}')).toEqual(latin1('{"name":"Zoë","n":2}'));
    const { draft, edit } = letter(latin1('Zoë abcdefghij'), json('latin1'), {
      headers: { 'x-api-key': 'abcdefghij' },
    });
    expect([draft().text, edit('Zoé [hidden]')]).toEqual(['Zoë [hidden]', latin1('Zoé abcdefghij')]);
  });

  test.each([
    [json('cp850'), 'its character set cp850 is unknown'],
    [{}, 'it is binary, or not in UTF-8'],
    [{ contentEncoding: 'gzip:UTF-8' }, 'it is encoded as gzip:UTF-8'],
  ])('is not offered with %j', (properties, refusal) => {
    expect(letter(latin1('Zoë'), properties).draft()).toMatchObject({ text: null, refusal });
  });
});

test('the route that a service records counts as changed, because a retry puts our exchange there', () => {
  const route = { 'x-original-exchange': 'shipping.ingestion-redrive.shop', 'x-original-routing-key': 'order.paid' };
  const changed = changedFieldsOf(letterWith({ headers: { ...route, tenant: 'acme' } }), undefined);
  expect(changed).toEqual(expect.arrayContaining(Object.keys(route).map((name) => `header.${name}`)));
  expect(changed).not.toContain('header.tenant');
});

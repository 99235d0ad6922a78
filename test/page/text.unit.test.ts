import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { PAGE_FOLDER } from '../../apis/pages/files.ts';
import { webPages } from '../../apis/pages/markup.ts';
import { pagesOf } from '../../apis/web/app.ts';
import { defineConfig, defineKind, Type } from '../../index.ts';
import { LIBRARY_TEXTS } from './all-texts.ts';
import { importTexts } from '../../plugins/orders/pages/browser/text/import-texts.js';
import { chooseLocale, createFormats, createText } from '../../apis/pages/browser/text/language.js';
import { orderTexts, replacedTexts } from '../../plugins/orders/pages/browser/text/order-texts.js';
import { shopTexts } from '../../plugins/orders/pages/browser/text/shop-texts.js';
import { WITHOUT } from '../../apis/pages/browser/text/project.js';
import { texts } from '../../apis/pages/browser/text/texts.js';
import { RequestFailed, whyItFailed } from '../../apis/pages/browser/view/request.js';
import { ALL_PAGES } from './all-pages.ts';

/** Paths and HTML of all pages, with and without orders. */
const pages = [...Object.entries(webPages(undefined, []).html), ...Object.entries(ALL_PAGES.html)];

const placeholdersOf = (text: string) => [...text.matchAll(/\{\w+\}/g)].map(([whole]) => whole).sort();

/** All texts of the library, and those that plugins add. */
const all = new Map(Object.entries({ ...importTexts, ...orderTexts, ...shopTexts, ...LIBRARY_TEXTS }));

test('each text has the same placeholders in both languages', () => {
  for (const [key, [english, portuguese]] of all) {
    expect([key, placeholdersOf(portuguese)]).toEqual([key, placeholdersOf(english)]);
    expect(portuguese.trim(), key).not.toBe('');
  }
});

test('the desk does not override a shared text', () => {
  for (const [key, text] of Object.entries(texts)) expect([key, all.get(key)]).toEqual([key, text]);
});

test('the texts about orders replace texts about messages, with the same placeholders', () => {
  for (const [key, [english, portuguese]] of Object.entries(replacedTexts)) {
    const replaced = all.get(key);
    expect(replaced, key).toBeDefined();
    expect([english, portuguese], key).not.toEqual(replaced);
    for (const text of [english, portuguese])
      expect([key, placeholdersOf(text)]).toEqual([key, placeholdersOf(replaced?.[0] ?? '')]);
  }
});

/** These texts only appear in a project that has sources, reads the queues of other programs, or has a broker in some process. */
const NEEDS_BROKER =
  /^(table\.|unaccounted\.|queue\.|received\.queue|overview\.(tables|unpublished)|flow\.table|error\.code\.(SOURCE_|ORDER_|MESSAGE_OF_TABLE)|problem\.(broker_|source_|table_|differences|drift|column_|not_watched|lagging)|balance\.(stopped|verified|walk|drift|changed|different|filtered|unpublished|away|none|missing|too-many)|(message\.)?state\.deleted|message\.version|event\.updated|connection\.away\.broker|operation\.waits|dry-run\.unchecked|jobs\.(in-broker|at-least))/;

test.each([
  [
    'en',
    /(?<!error )\bmessage|destination|scheduler|web process|broker|publish|\bsource|balance|\btable|endput|ticket/i,
  ],
  ['pt-BR', /mensage(?!m de erro)|destino(?! conhecido)|processo web|broker|publica|orige[mn]|balanço|tabela/i],
])('a project without a broker has only the words of jobs (%s)', (locale, absent) => {
  const { known } = createText(LIBRARY_TEXTS, locale, ['broker', 'letters', 'sources', 'tables']);
  const shown = Object.keys(LIBRARY_TEXTS).flatMap((key) => (NEEDS_BROKER.test(key) ? [] : known(key, '')));
  expect(shown.filter((text) => absent.test(text))).toEqual([]);
});

test('the words of jobs keep capitals, plurals and values, and replace only texts that exist', () => {
  const { text, count } = createText(LIBRARY_TEXTS, 'en', ['broker', 'letters']);
  expect([text('jobs.title'), text('totals.stored'), count('missed.stored', 2)]).toEqual([
    'Jobs',
    'Succeeded',
    '2 jobs succeeded',
  ]);
  expect(text('letters.choose', { title: 'a stored message' })).toBe('Select a stored message');
  for (const [key, [english, portuguese]] of Object.values(WITHOUT).flatMap((some) => Object.entries(some))) {
    const [usual = 'no such text {key}'] = all.get(key) ?? [];
    for (const own of [english, portuguese]) expect([key, placeholdersOf(own)]).toEqual([key, placeholdersOf(usual)]);
  }
});

test.each([
  ['broker letters sources tables', { broker: false }],
  ['letters sources tables', {}],
  ['letters tables', { sources: { shop: { tables: {} } } }],
])('the pages know that a project lacks: %s', async (lacks, more) => {
  const kinds = [defineKind({ name: 'mail', data: Type.Object({}), handle: () => undefined })];
  const { html } = await pagesOf(defineConfig({ kinds, ...more }).kinds);
  for (const markup of Object.values(html)) expect(markup).toContain(`data-lacks="${lacks}"`);
});

test.each(pages)('every text key in the markup of %s exists', (_path, markup) => {
  const named = [...markup.matchAll(/data-(?:text|label|placeholder|content)="([^"]+)"/g)].map(([, key = '']) => key);
  expect(named.length).toBeGreaterThan(5);
  expect(named.filter((key) => !all.has(key))).toEqual([]);
});

async function filesIn(...folders: string[]): Promise<string[]> {
  const paths = folders.map(async (folder) =>
    (await readdir(folder, { recursive: true })).map((name) => join(folder, name)),
  );
  return (await Promise.all(paths)).flat();
}

test('every text is used', async () => {
  const sources = (await filesIn(PAGE_FOLDER, ...Object.values(ALL_PAGES.folders))).filter((path) =>
    /(?<!texts)\.js$/.test(path),
  );
  const read = await Promise.all(sources.map((path) => readFile(path, 'utf8')));
  const code = [...read, ...pages.map(([, markup]) => markup)].join('\n');
  // Composed keys, such as `reason.${reason}`. A value contains no dot.
  const composed = [...code.matchAll(/`((?:[\w.-]|\$\{[^{}`]+\})+)`/g)].flatMap(([, template = '']) => {
    const fixed = template.replaceAll(/\$\{[^{}]+\}/g, '');
    if (fixed === template || !/\w\.|\.\w/.test(fixed)) return [];
    const parts = template.split(/\$\{[^{}]+\}/).map((part) => part.replaceAll('.', '\\.'));
    return [new RegExp(`^${parts.join('[\\w:-]+')}$`)];
  });
  expect(composed.length).toBeGreaterThan(10);
  const unused = [...all.keys()].filter((key) => {
    const isNamed = code.includes(`'${key}'`) || code.includes(`"${key}"`);
    return !isNamed && !composed.some((pattern) => pattern.test(key));
  });
  expect(unused).toEqual([]);
  const withForms = [...all].flatMap(([key, [english]]) => (english.includes('|') ? [key] : []));
  expect(withForms.filter((key) => code.includes(`text('${key}'`))).toEqual([]);
});

test('every error code with a text exists in the API', async () => {
  const folders = ['apis', 'plugins/orders'].map((name) => fileURLToPath(new URL(`../../${name}`, import.meta.url)));
  const files = (await filesIn(...folders)).filter((path) => /(?<!test)\.ts$/.test(path));
  const code = (await Promise.all(files.map((path) => readFile(path, 'utf8')))).join('\n');
  const known = [...all.keys()].flatMap((key) => /^error\.code\.(.+)$/.exec(key)?.[1] ?? []);
  expect(known.length).toBeGreaterThan(15);
  expect(known.filter((name) => !code.includes(`'${name}'`))).toEqual([]);
});

test('an error is explained by the page, or by the API if the request was invalid, without internal details', () => {
  const portuguese = createText(texts, 'pt-BR');
  const say = (...[status, said, code]: ConstructorParameters<typeof RequestFailed>) =>
    whyItFailed(new RequestFailed(status, said, code), portuguese);
  expect(say(503, 'Endput is away: ECONNREFUSED', 'ENDPUT_UNAVAILABLE')).toMatch(
    /^O banco de dados de destino está indisponível/,
  );
  expect(say(400, 'limit must be <= 200', 'INVALID_REQUEST')).toBe('limit must be <= 200');
  expect(say(500, 'relation "x" does not exist', 'toString')).toBe('O servidor respondeu com o status 500.');
  expect(say(404, undefined)).toBe('O servidor respondeu com o status 404.');
  expect(say(undefined, undefined)).toBe('O servidor não responde.');
  expect(whyItFailed(new TypeError('x is not a function'), portuguese)).toBe('O servidor não responde.');
});

test.each([
  [['pt-BR', 'en'], 'pt-BR'],
  [['pt'], 'pt-BR'],
  [['en-GB', 'pt-BR'], 'en-GB'],
  [['de-DE', 'pt-PT', 'en'], 'pt-BR'],
  [['de-DE'], 'en'],
  [['en-!!'], 'en'],
  [[], 'en'],
])('a browser that asks for %j gets %s', (wanted, locale) => {
  expect(chooseLocale(wanted)).toBe(locale);
});

test('placeholders and plurals are filled in', () => {
  const english = createText({ ...texts, ...orderTexts }, 'en');
  expect(english.text('messages.attempt', { attempt: 2, of: 5 })).toBe('attempt 2 of 5');
  expect(english.count('products.orders', 1)).toBe('1 order');
  expect(english.count('products.orders', 12_345)).toBe('12,345 orders');
  const portuguese = createText(orderTexts, 'pt-BR');
  expect(portuguese.count('products.orders', 1)).toBe('1 pedido');
  expect(portuguese.count('products.orders', 12_345)).toBe('12.345 pedidos');
  expect(portuguese.count('products.orders', 1_000_000)).toBe('1.000.000 pedidos');
});

test('values are not interpreted, and unknown keys fall back', () => {
  const { text, known } = createText({ ...texts, ...orderTexts }, 'en');
  expect(text('products.none', { search: '{n} $& <b>' })).toBe('No products match “{n} $& <b>”.');
  expect(known('reason.attempts_exhausted', 'x')).toBe('Attempts exhausted');
  expect(known('reason.toString', 'toString')).toBe('toString');
});

test('amounts are exact at any size', () => {
  const { money } = createFormats('en');
  expect(money('9007199254740993.01')).toBe('9,007,199,254,740,993.01');
  expect(money('0.5')).toBe('0.50');
  expect(createFormats('pt-BR').money('1234.5')).toBe('1.234,50');
  for (const odd of ['NaN', '', '1e5', '12,50', '<b>']) expect(money(odd)).toBe(odd);
});

test('times and durations use a suitable unit', () => {
  const { fromNow, duration, short, time } = createFormats('en');
  expect(fromNow(7_200)).toBe('in 7 sec.');
  expect(fromNow(-120_000)).toBe('2 min. ago');
  expect(fromNow(-3 * 86_400_000)).toBe('3 days ago');
  expect(duration(0.04)).toBe('0.04 ms');
  expect(duration(3_400)).toBe('3.4 sec');
  expect(short(99_999)).toBe('99,999');
  expect(short(1_234_567)).toBe('1.235M');
  expect(time('no time')).toBe('no time');
});

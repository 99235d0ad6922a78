import { inspect } from 'node:util';
import { encodeHTML, encodeXML } from 'entities';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { escapeUnicode } from './failure.ts';
import { HIDDEN, maskOfValues } from './hide.ts';

const json = (text: string) => JSON.stringify(text).slice(1, -1);
const bytes = (write: (byte: number) => string) => (text: string) =>
  json(text).replace(/\P{ASCII}/gu, (one) => [...Buffer.from(one)].map(write).join(''));

const ENCODINGS = {
  url: encodeURIComponent,
  lowerCaseUrl: (text) => encodeURIComponent(text).replace(/%../g, (one) => one.toLowerCase()),
  form: (text) => new URLSearchParams({ q: text }).toString().slice(2),
  json,
  php: (text) => escapeUnicode(json(text)).replaceAll('/', '\\/'),
  go: (text) => json(text).replace(/[<>&]/g, (one) => `\\u00${one.charCodeAt(0).toString(16)}`),
  pythonBytes: bytes((byte) => `\\x${byte.toString(16)}`),
  octal: bytes((byte) => `\\${byte.toString(8)}`),
  quotedPrintable: bytes((byte) => `=${byte.toString(16).toUpperCase()}`),
  html: encodeHTML,
  xml: encodeXML,
  sql: (text) => text.replaceAll("'", "''"),
  csv: (text) => text.replaceAll('"', '""'),
  inspect: (text) => inspect(text).slice(1, -1),
  decomposed: (text) => text.normalize('NFD'),
} satisfies Record<string, (text: string) => string>;
const VALUES = [
  ...['Zoë Quillfeather', '+44 20 7946 0123', "Seán O'Brien", 'ana+news@example.com', 'Große Straße 5/7\nKöln'],
  ...['山田太郎', '김민준', 'Ольга', 'R&D <"lab"> 100%', 'C:\\new\\été', '🎉🍵🎉', 'p%41ss wörd'],
];
const spellings = fc
  .tuple(fc.constantFrom(...VALUES), fc.array(fc.constantFrom(...Object.values(ENCODINGS)), { maxLength: 3 }))
  .map(([value, encodings]) => ({ value, spelled: encodings.reduce((text, encode) => encode(text), value) }));

test('a value is masked under any three encodings, and the text around it stays as it is', () => {
  fc.assert(
    fc.property(spellings, ({ value, spelled }) => {
      // Punctuation at the end of a value may remain.
      const masked = maskOfValues(value)(`é%20 (${spelled}) failed`).replace(/\][\w%&;#\\]*(?=\))/, (end) =>
        value.endsWith('%') ? ']' : end,
      );
      expect(masked.replace(/(?:\[hidden\])+/, HIDDEN)).toBe(`é%20 (${HIDDEN}) failed`);
    }),
    { numRuns: 2_000 },
  );
});

test('Base64 and hexadecimal are masked if a value is anywhere inside', () => {
  const formats = fc.constantFrom('base64', 'base64url', 'hex');
  fc.assert(
    fc.property(spellings, formats, fc.nat(5), ({ value, spelled }, format, offset) => {
      const token = encodeURIComponent(Buffer.from(`${':'.repeat(offset)}${spelled}:x`).toString(format));
      expect(maskOfValues(value)(`token ${token} expired`)).toBe(`token ${HIDDEN} expired`);
    }),
    { numRuns: 500 },
  );
});

test.each([
  ['call 44-20-7946-0123 now', `call ${HIDDEN} now`],
  ['by Zo=C3=\n=AB Quill=\nfeather', `by ${HIDDEN}`],
  ['/people/zoe-quillfeather/edit', `/people/${HIDDEN}/edit`],
  ['?q=%2B44%2020%2', `?q=${HIDDEN}%2`],
  [inspect(Buffer.from('Anna')), `<Buffer ${HIDDEN}>`],
  ['an name, status 503, dW5yZWxhdGVk', 'an name, status 503, dW5yZWxhdGVk'],
  ['%E0%A4%A %ff \\u{fffff} \\ud800 &#99999999; &no;', '%E0%A4%A %ff \\u{fffff} \\ud800 &#99999999; &no;'],
])('only the values are masked in: %s', (text, masked) => {
  expect(maskOfValues([VALUES, 'Anna', 5.03])(text)).toBe(masked);
});

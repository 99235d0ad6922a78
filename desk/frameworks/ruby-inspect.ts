// Translates what Ruby's `inspect` prints for a hash, such as `{:priority=>0, :headers=>{"tenant"=>nil}}`, into JSON.
import { isUtf8 } from 'node:buffer';

const TOKEN = new RegExp(
  [
    String.raw`"(?<text>(?:[^"\\]|\\.)*)"`,
    String.raw`(?<time>\d{4}-\d\d-\d\d \d\d:\d\d:\d\d (?:UTC|[+-]\d{4}))`,
    // Ruby 3.4 prints the key `:name=>` as `name: `.
    String.raw`:(?<symbol>\w+)|\b(?<key>\w+):`,
    String.raw`=>|\bnil\b`,
  ].join('|'),
  'g',
);

const ESCAPE = /\\(?:x([\dA-F]{2})|u([\dA-F]{4})|u\{([\dA-F]{1,6})\}|(.))/gi;
const CONTROLS: Partial<Record<string, string>> = {
  a: '\x07',
  b: '\b',
  e: '\x1B',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
};

const utf8Of = (text: string): string => Buffer.from(text).toString('latin1');

/** A binary string has an escape for each byte of a character, so this collects bytes. Returns undefined if they are not UTF-8. */
function unescaped(text: string): string | undefined {
  const latin1 = utf8Of(text).replace(ESCAPE, (_, byte?: string, short?: string, long?: string, other: string = '') => {
    const code = short ?? long;
    if (code !== undefined) return utf8Of(String.fromCodePoint(parseInt(code, 16)));
    return byte === undefined ? (CONTROLS[other] ?? other) : String.fromCharCode(parseInt(byte, 16));
  });
  const bytes = Buffer.from(latin1, 'latin1');
  return isUtf8(bytes) ? bytes.toString() : undefined;
}

/** The result is not valid JSON if the hash has a value that JSON cannot hold. */
export const jsonOfRuby = (inspected: string): string =>
  inspected.replace(TOKEN, (token, text?: string, time?: string, symbol?: string, key?: string) => {
    if (key !== undefined) return `"${key}":`;
    const value = text === undefined ? (time ?? symbol) : unescaped(text);
    if (value !== undefined) return JSON.stringify(value);
    return token === '=>' ? ':' : token === 'nil' ? 'null' : '?';
  });

// Reads the fields of a URL-encoded form. Names such as `card[number]` become nested fields, so that `hide` and conditions find them by path.
import { decodeText } from '../../messages/charsets.ts';

export const FORM_TYPE = /^\s*application\/x-www-form-urlencoded/i;

const PAIR = /^[\w.%+*$:@~[\]-]{1,256}=[^\r\n]*$/;
const pairsIn = (text: string): string[] => text.trimEnd().split('&').filter(Boolean);

/** Other text, such as Base64, must not pass for the name of a field, because `hide` shows names. */
export const isForm = (text: string): boolean => /=[^=\s]/.test(text) && pairsIn(text).every((pair) => PAIR.test(pair));

interface Field {
  path: string[];
  value: string;
}

const byteOf = (escape: string): string => (escape === '+' ? ' ' : String.fromCharCode(parseInt(escape.slice(1), 16)));

/** Returns undefined if an escape does not fit the character set. `URLSearchParams` knows only UTF-8, and would replace it silently. */
export function parseForm(bytes: Buffer, charset: string | undefined): object | undefined {
  const decode = (part: string) => decodeText(Buffer.from(part.replace(/\+|%[\da-f]{2}/gi, byteOf), 'latin1'), charset);
  const fields: Field[] = [];
  for (const pair of bytes
    .toString('latin1')
    .replace(/\r?\n$/, '')
    .split('&')
    .filter(Boolean)) {
    const at = pair.indexOf('=');
    const [name, value] = [decode(pair.slice(0, at)), decode(pair.slice(at + 1))];
    if (name === undefined || value === undefined) return undefined;
    fields.push({ path: name.match(/[^.[\]]+/g) ?? [name], value });
  }
  return Object.fromEntries(childrenOf(fields));
}

function childrenOf(fields: readonly Field[]): [string, unknown][] {
  const groups = new Map<string, Field[]>();
  for (const { path, value } of fields) {
    const [name, ...rest] = path;
    if (name === undefined) continue;
    const group = groups.get(name) ?? [];
    group.push({ path: rest, value });
    groups.set(name, group);
  }
  return [...groups].map(([name, group]) => [name, valueOf(group)]);
}

/** Repeated names and indexes, as in `items[0][sku]`, make an array. */
function valueOf(fields: readonly Field[]): unknown {
  const children = childrenOf(fields);
  const isIndex = ([name]: [string, unknown]) => /^\d+$/.test(name);
  const named = children.filter((child) => !isIndex(child));
  const values = [
    ...fields.flatMap(({ path, value }) => (path.length === 0 ? [value] : [])),
    ...children.filter(isIndex).map(([, value]) => value),
    ...(named.length > 0 ? [Object.fromEntries(named)] : []),
  ];
  return values.length === 1 && !children.some(isIndex) ? values[0] : values;
}

// Parses source table names in the config. They use SQL syntax, and `*` outside double quotes is a wildcard.
import { fits } from '../runtime/wildcards.ts';

/** The unquoted schema and table names, each split at its wildcards. */
type Parts = [schema: string[], table: string[]];

function partsOf(name: string): Parts {
  const parts = [['']];
  for (const [token, quoted] of name.matchAll(/"((?:[^"]|"")*)"|[.*]|[^".*\s]+/g)) {
    const part = parts.at(-1) ?? [];
    if (token === '.') parts.push(['']);
    else if (token === '*') part.push('');
    // PostgreSQL case-folds only ASCII letters.
    else part.push(`${part.pop() ?? ''}${quoted?.replaceAll('""', '"') ?? token.replaceAll(/[A-Z]/g, lowerCase)}`);
  }
  return [parts.at(-2) ?? ['public'], parts.at(-1) ?? []];
}

const lowerCase = (text: string): string => text.toLowerCase();

export const isPattern = (name: string): boolean => partsOf(name).some(({ length }) => length > 1);

/** Each table is compared with many others. The cache has a limit, because names also come from messages. */
const identities = new Map<string, string>();
const CACHE = { names: 20_000, longestName: 300 };

/** Normalizes a name or pattern, so that `users` and `public."users"` compare equal. */
export function identityOf(name: string): string {
  const known = identities.get(name);
  if (known !== undefined) return known;
  if (identities.size >= CACHE.names) identities.clear();
  const identity = JSON.stringify(partsOf(name));
  if (name.length <= CACHE.longestName) identities.set(name, identity);
  return identity;
}

/** Counts the non-wildcard characters. If several patterns match a table, the highest count wins. */
export const specificityOf = (pattern: string): number => partsOf(pattern).flat().join('').length;

export function matches(pattern: string, name: string): boolean {
  const given = partsOf(name);
  return partsOf(pattern).every((part, n) => fits(part, given[n]?.join('') ?? ''));
}

/** Whether a name fits a pattern, which may have `*`, apart from case, separators and a typo. A long pattern may have two typos. */
export function nearlyFits(pattern: string, name: string): boolean {
  const isOpen = pattern.includes('*');
  // Next to `*`, the end of a word matters: `session_*` may mean `sessions`, but `temp_*` not `templates`.
  const [a = '', b = ''] = [pattern.replace(/^(?!\*)|(?<!\*)$/g, '_'), `_${name}_`].map((text) =>
    text.replaceAll(/[^\p{L}\p{N}*]+|(?<=\p{Ll})(?=\p{Lu})/gu, isOpen ? '_' : '').toLowerCase(),
  );
  const from = (i: number, j: number, typos: number): boolean => {
    if (typos < 0 || i > a.length || j > b.length) return false;
    if (i === a.length && j === b.length) return true;
    if (a[i] === '*') return from(i + 1, j, typos) || from(i, j + 1, typos);
    if (a[i] === b[j] && from(i + 1, j + 1, typos)) return true;
    if (a[i] === b[j + 1] && a[i + 1] === b[j] && from(i + 2, j + 2, typos - 1)) return true;
    return from(i, j + 1, typos - 1) || (a[i] !== '_' && (from(i + 1, j, typos - 1) || from(i + 1, j + 1, typos - 1)));
  };
  const { length } = a.replaceAll(/[*_]/g, '');
  // With a typo, a short pattern would fit too many names.
  return length > 0 && from(0, 0, length >= 8 ? 2 : length >= (isOpen ? 4 : 3) ? 1 : 0);
}

/** Whether a pattern may have been meant for a table that the pattern `rival` has got. Compares the schemas only if the table is just `*`. */
export function mayMean(pattern: string, name: string, rival: string): boolean {
  const n = plainNameOf(pattern) === '' ? 0 : 1;
  const [own, other] = [partsOf(pattern)[n], partsOf(rival)[n]];
  return own.join('').length > other.join('').length && nearlyFits(own.join('*'), partsOf(name)[n].join(''));
}

const quoted = (name: string): string => (/^[a-z_][a-z0-9_]*$/.test(name) ? name : `"${name.replaceAll('"', '""')}"`);

/** Returns the unqualified, unquoted table name. */
export const plainNameOf = (name: string): string => partsOf(name)[1].join('');

/** Replaces each `*` with `text`. For example, `replica.*` and `Line items` result in `replica."Line items"`. */
export const filledIn = (pattern: string, text: string): string =>
  partsOf(pattern)
    .map((part) => quoted(part.join(text)))
    .join('.');

/** Returns a name that both patterns match, or undefined if there is none. */
export function commonMatchOf(one: string, other: string): string | undefined {
  const others = partsOf(other);
  const longer = (a = '', b = '') => (a.length > b.length ? a : b);
  const name = partsOf(one)
    .map((a, n) => {
      const b = others[n] ?? [];
      const exact = [a, b].find(({ length }) => length === 1);
      const between = [...a.slice(1, -1), ...b.slice(1, -1)];
      return quoted((exact ?? [longer(a[0], b[0]), ...between, 'example', longer(a.at(-1), b.at(-1))]).join(''));
    })
    .join('.');
  return matches(one, name) && matches(other, name) ? name : undefined;
}

// Finds the routing keys that two bindings of topic exchanges have in common.

/**
 * Returns a pattern whose keys match both patterns, or undefined if no key does. The result also matches both if it is used as a key.
 * If the common keys need several patterns, it is one of them.
 */
export function overlapOf(first: string, second: string): string | undefined {
  if (!beginAlike(first, second)) return undefined;
  const [left, right] = [wordsOf(first), wordsOf(second)];
  // Without this, patterns with many `#` would take exponential time.
  const visited = new Set<number>();
  function from(i: number, j: number): string[] | undefined {
    const position = i * (right.length + 1) + j;
    if (visited.has(position)) return undefined;
    visited.add(position);
    const [a, b] = [left[i], right[j]];
    if (a === undefined && b === undefined) return [];
    if (a === '#' && b === '#') return prepend('#', from(i + 1, j) ?? from(i, j + 1));
    if (a === '#') return from(i + 1, j) ?? (b === undefined ? undefined : prepend(b, from(i, j + 1)));
    if (b === '#') return from(i, j + 1) ?? (a === undefined ? undefined : prepend(a, from(i + 1, j)));
    if (a === undefined || b === undefined || (a !== b && a !== '*' && b !== '*')) return undefined;
    return prepend(a === '*' ? b : a, from(i + 1, j + 1));
  }
  return from(0, 0)?.join('.');
}

const wordsOf = (pattern: string): string[] => (pattern === '' ? [] : pattern.split('.'));

const prepend = (word: string, rest: string[] | undefined): string[] | undefined => rest && [word, ...rest];

/** Rules out most of an exchange's thousands of bindings cheaply: a common key has to begin with the text that each pattern has before its first wildcard. */
function beginAlike(first: string, second: string): boolean {
  for (let n = 0; n < first.length && n < second.length; n += 1) {
    const [a, b] = [first[n], second[n]];
    if (a === '*' || a === '#' || b === '*' || b === '#') return true;
    if (a !== b) return false;
  }
  return true;
}

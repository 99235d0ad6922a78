/** Splits a list into chunks of `size` items. The last chunk may be shorter, but is never empty. */
export const inParts = <Item>(items: readonly Item[], size: number): Item[][] =>
  Array.from({ length: Math.ceil(items.length / size) }, (_, n) => items.slice(n * size, (n + 1) * size));

/** Splits a list into chunks that each weigh at most `maxWeight`. An item that exceeds the limit gets its own chunk. */
export function inPartsByWeight<Item>(
  items: readonly Item[],
  maxWeight: number,
  weightOf: (item: Item) => number,
): Item[][] {
  const parts: Item[][] = [];
  let sum = Infinity;
  for (const item of items) {
    const weight = weightOf(item);
    sum += weight;
    if (sum > maxWeight) {
      parts.push([]);
      sum = weight;
    }
    parts.at(-1)?.push(item);
  }
  return parts;
}

/** Counts the items that have the same key. */
export function createTally<T>(keyOf: (item: T) => string) {
  const counts = new Map<string, T & { count: number }>();
  return {
    add: (item: T, times = 1) =>
      counts.set(keyOf(item), { ...item, count: (counts.get(keyOf(item))?.count ?? 0) + times }),
    top: (limit: number) => [...counts.values()].sort((a, b) => b.count - a.count).slice(0, limit),
  };
}

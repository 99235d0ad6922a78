/** Minimum milliseconds between two warnings about the same kind. */
const WARNING_INTERVAL = 60_000;

/** Returns a function that is true if it is time for another warning about a kind. The caller then has to log it. */
export function createWarningLimit(): (kind: string) => boolean {
  const warnedAt = new Map<string, number>();
  return (kind) => {
    if (performance.now() - (warnedAt.get(kind) ?? -Infinity) < WARNING_INTERVAL) return false;
    warnedAt.set(kind, performance.now());
    return true;
  };
}

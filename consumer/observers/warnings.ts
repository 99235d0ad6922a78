/** Minimum interval between warnings for the same kind, in milliseconds. */
const WARNING_INTERVAL = 60_000;

/** Creates a per-kind warning throttle, which returns true when the caller should log the warning. */
export function createWarningLimit(): (kind: string) => boolean {
  const warnedAt = new Map<string, number>();
  return (kind) => {
    if (performance.now() - (warnedAt.get(kind) ?? -Infinity) < WARNING_INTERVAL) return false;
    warnedAt.set(kind, performance.now());
    return true;
  };
}

/** Creates a throttle, which returns true if a subject has had no warning for `interval` milliseconds. */
export function createWarningLimit(interval = 60_000): (subject?: string) => boolean {
  const warnedAt = new Map<string, number>();
  return (subject = '') => {
    if (performance.now() - (warnedAt.get(subject) ?? -Infinity) < interval) return false;
    warnedAt.set(subject, performance.now());
    return true;
  };
}

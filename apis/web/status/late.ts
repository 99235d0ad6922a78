/** A message, change or run counts as late after this many seconds. The alerts use the same threshold. */
export const LATE = 300;

export const isLate = (since: string | null, { now }: { now: Date }): since is string =>
  since !== null && now.getTime() - Date.parse(since) > LATE * 1_000;

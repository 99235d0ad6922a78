// Decides whether some letters began just after a deploy. Times are epoch milliseconds.

/** The first letter may fail this long after the deploy. The broker records the time of a death in whole seconds, so it may seem earlier. */
export const JUST_AFTER = { earliest: -1_000, latest: 10 * 60_000 };
/** A few letters of a group may have failed earlier, for another reason. */
const STRAY_SHARE = 0.02;
/** If consumers are replaced this often, as workers with a time limit are, then every letter follows a deploy. */
const ROUTINE = { deploys: 5, within: 3_600_000 };
/** We must have looked at this much time before a deploy to say that it had no such letters. */
const QUIET_BEFORE = 60_000;

/** Returns the deploy just after which the letters began. Both lists are in ascending order. Letters before `selectedFrom` are unknown. */
export function deployBefore(
  deploys: readonly number[],
  failures: readonly number[],
  selectedFrom = -Infinity,
): number | undefined {
  const onset = failures[Math.floor(failures.length * STRAY_SHARE)];
  if (onset === undefined) return undefined;
  const deploy = deploys.findLast((at) => onset - at >= JUST_AFTER.earliest);
  if (deploy === undefined || onset - deploy > JUST_AFTER.latest || deploy - QUIET_BEFORE < selectedFrom)
    return undefined;
  const recent = deploys.filter((at) => at <= deploy && at > deploy - ROUTINE.within);
  return recent.length < ROUTINE.deploys ? deploy : undefined;
}

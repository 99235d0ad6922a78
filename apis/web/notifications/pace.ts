// Decides whether a cause that has been reported gets letters so much faster that it must not wait for its next digest.
import { ESCALATION_FACTOR, FEW_LETTERS } from '../../../desk/known/escalation.ts';

/** Describes how fast a cause has had new dead letters. Times are in epoch milliseconds. */
export interface Pace {
  /** When we first saw the cause, and how many letters it has had before the burst. */
  since: number;
  letters: number;
  /** The letters of the current minute that have not been reported. */
  burst: { since: number; letters: number } | null;
  /** The size of the burst that the last digest has reported early, or 0 if that digest was on time. */
  lastSurge: number;
}

const MINUTE = 60_000;

const endBurst = (pace: Pace): Pace => ({ ...pace, letters: pace.letters + (pace.burst?.letters ?? 0), burst: null });

export function paceAfter(before: Pace | undefined, gained: number, now: number): Pace {
  const pace = before ?? { since: now, letters: 0, burst: null, lastSurge: 0 };
  const current = pace.burst && now - pace.burst.since > MINUTE ? endBurst(pace) : pace;
  if (gained === 0) return current;
  const { since = now, letters = 0 } = current.burst ?? {};
  return { ...current, burst: { since, letters: letters + gained } };
}

/** Returns the letters of the current minute and the average before it, if the former are ten times that average and the last surge. */
export function surgeOf({ since, letters, burst, lastSurge }: Pace) {
  if (!burst) return undefined;
  const usual = letters / Math.max(1, (burst.since - since) / MINUTE);
  const isSurge = burst.letters > FEW_LETTERS && burst.letters >= ESCALATION_FACTOR * Math.max(usual, lastSurge);
  return isSurge ? { last_minute: burst.letters, usual_per_minute: Number(usual.toPrecision(2)) } : undefined;
}
export type Surge = NonNullable<ReturnType<typeof surgeOf>>;

export const paceAfterReport = (pace: Pace, isEarly: boolean): Pace => ({
  ...endBurst(pace),
  lastSurge: isEarly ? Math.max(pace.lastSurge, surgeOf(pace)?.last_minute ?? 0) : 0,
});

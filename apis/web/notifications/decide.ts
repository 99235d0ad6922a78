// Decides what a channel is notified of, by comparing the troubles that exist with those that it knows.
import type { Absence, Notification, Trouble } from './trouble.ts';

/** All durations are in milliseconds. */
export interface Timing {
  /** The shortest time between two digests of a cause. */
  every: number;
  /** A digest is sent once no letter has died for `quiet`, or once its first letter has waited for `gather`. */
  quiet: number;
  gather: number;
  /** Other troubles are reported once they have lasted this long, and any trouble is over once it has been gone this long. */
  steady: number;
}

export const timingOf = (every: number): Timing => ({
  every,
  quiet: Math.min(every, 15_000),
  gather: Math.min(every, 40_000),
  steady: Math.min(every, 30_000),
});

/** What a channel knows about a trouble. Times are in milliseconds since 1970. */
export interface Tracked {
  trouble: Trouble;
  /** Whether the last notification about it said that it exists. */
  isOpen: boolean;
  reportedAt: number | null;
  /** What has not been reported yet: a number of dead letters, or 1 for another trouble. `isBacklog` if it is older than the channel. */
  pending: { count: number; since: number; grewAt: number; isBacklog: boolean } | null;
  goneSince: number | null;
}

export interface Observation {
  now: number;
  /** Whether the channel is new. */
  isFirst: boolean;
  /** `recent` counts the letters that are known to have died since the previous observation. */
  found: readonly { trouble: Trouble; recent?: number }[];
  absenceOf: (trouble: Trouble) => Absence;
}

/** If more troubles of a type are due at once, they share one notification, which lists this many. */
const MAX_LISTED = 5;
/** Once so many troubles of a type were reported within a period, further ones share one notification per `gather`. */
const CROWD = 10;
/** A trouble other than dead letters that returns is reported again after the period, or after this many milliseconds. */
const LONGEST_SILENCE = 15 * 60_000;

export const OTHER_CAUSES = 'dead_letters:others';

/** Returns the new states, and the notifications to send. It does not change `before`. */
export function decide(
  before: ReadonlyMap<string, Tracked>,
  observation: Observation,
  timing: Timing,
): { after: Map<string, Tracked>; notifications: Notification[] } {
  const { now, found, absenceOf } = observation;
  const after = new Map(found.map((one) => [one.trouble.key, trackFound(one, before, observation)]));
  const present = new Set(after.values());
  for (const [key, tracked] of before) {
    const next = after.has(key) ? undefined : trackAbsent(tracked, absenceOf(tracked.trouble), now, timing);
    if (next) after.set(key, next);
  }

  const notifications: Notification[] = [];
  const all = [...after.values()];
  for (const type of new Set(all.map(({ trouble }) => trouble.type))) {
    const ofType = all.filter(({ trouble }) => trouble.type === type);
    for (const group of groupsToOpen(ofType, present, now, timing)) {
      notifications.push(notificationOf(type, 'open', group));
      for (const one of group) after.set(one.trouble.key, { ...one, isOpen: true, reportedAt: now, pending: null });
    }
    for (const group of groupsToClose(ofType, now, timing)) {
      notifications.push(notificationOf(type, 'over', group));
      for (const one of group) after.set(one.trouble.key, { ...one, isOpen: false });
    }
  }
  return { after, notifications };
}

const sizeOf = (trouble: Trouble): number => (trouble.type === 'dead_letters' ? trouble.count : 1);

function trackFound(
  { trouble, recent = 0 }: Observation['found'][number],
  before: ReadonlyMap<string, Tracked>,
  { now, isFirst }: Observation,
): Tracked {
  const known = before.get(trouble.key);
  const { isOpen = false, reportedAt = null, pending = null } = known ?? {};
  let gained = isOpen || pending ? 0 : 1;
  if (trouble.type === 'dead_letters') {
    // A cause that is tracked from now on may have been reported among the others.
    const untracked = before.has(OTHER_CAUSES) ? trouble.count : 0;
    const previous = !known ? untracked : known.goneSince === null ? sizeOf(known.trouble) : 0;
    // The totals show a death that was committed late. The times show one that has replaced a letter, as after a redrive.
    gained = Math.max(trouble.count - previous, recent);
  }
  const count = Math.min(sizeOf(trouble), (pending?.count ?? 0) + gained);
  const begun = pending ?? { since: now, grewAt: now, isBacklog: isFirst };
  const next = count === 0 ? null : { ...begun, count, ...(gained > 0 && { grewAt: now }) };
  return { trouble, isOpen, reportedAt, pending: next, goneSince: null };
}

/** Returns undefined if the trouble can be forgotten. */
function trackAbsent(tracked: Tracked, absence: Absence, now: number, timing: Timing): Tracked | undefined {
  if (absence === 'unwatched') return undefined;
  if (absence === 'unknown') return { ...tracked, goneSince: null };
  // It is remembered until it may be reported again, so that a trouble that comes and goes cannot flood the channel.
  if (!tracked.isOpen && mayReport(tracked, now, timing)) return undefined;
  return { ...tracked, pending: null, goneSince: tracked.goneSince ?? now };
}

const mayReport = ({ trouble, reportedAt }: Tracked, now: number, { every }: Timing): boolean =>
  reportedAt === null ||
  now - reportedAt >= (trouble.type === 'dead_letters' ? every : Math.min(every, LONGEST_SILENCE));

/** Selects the troubles of one type that are reported now. Each group becomes one notification. */
function groupsToOpen(
  all: readonly Tracked[],
  present: ReadonlySet<Tracked>,
  now: number,
  timing: Timing,
): Tracked[][] {
  const waiting = all.filter((one) => one.pending && present.has(one) && mayReport(one, now, timing));
  const hasWaited = ({ trouble, pending }: Tracked) =>
    now - (pending?.since ?? now) >= (trouble.type === 'dead_letters' ? timing.gather : timing.steady);
  const isRipe = (one: Tracked) =>
    hasWaited(one) || (one.trouble.type === 'dead_letters' && now - (one.pending?.grewAt ?? now) >= timing.quiet);
  const reportedWithin = (time: number) =>
    all.filter(({ reportedAt }) => reportedAt !== null && now - reportedAt < time).length;

  const isCrowded = reportedWithin(timing.every) >= CROWD;
  if (!isCrowded && waiting.length <= MAX_LISTED && !waiting.some(({ pending }) => pending?.isBacklog))
    return waiting.filter(isRipe).map((one) => [one]);
  if (waiting.length === 0 || (isCrowded && reportedWithin(timing.gather) > 0)) return [];
  if (!waiting.every(isRipe) && !waiting.some(hasWaited)) return [];
  // A death is a fact, but another trouble that has only just begun may still pass.
  return [waiting.filter((one) => one.trouble.type === 'dead_letters' || isRipe(one))];
}

function groupsToClose(all: readonly Tracked[], now: number, { steady }: Timing): Tracked[][] {
  const gone = all.filter(({ isOpen, goneSince }) => isOpen && goneSince !== null);
  const goneFor = (time: number) => gone.filter(({ goneSince }) => now - (goneSince ?? now) >= time);
  const over = goneFor(steady);
  if (gone.length <= MAX_LISTED) return over.map((one) => [one]);
  return over.length === gone.length || goneFor(2 * steady).length > 0 ? [over] : [];
}

function notificationOf(
  type: Trouble['type'],
  status: Notification['status'],
  group: readonly Tracked[],
): Notification {
  const all = group
    .map(({ trouble, pending }) => ({ trouble, letters: type === 'dead_letters' ? (pending?.count ?? 0) : 0 }))
    .toSorted((a, b) => b.letters - a.letters || a.trouble.key.localeCompare(b.trouble.key));
  const listed = all.filter(({ trouble }) => trouble.key !== OTHER_CAUSES).slice(0, MAX_LISTED);
  // It is not known which of the other causes have new letters, but there cannot be more of them than letters.
  const counts = all.map(({ trouble, letters }) =>
    trouble.type === 'dead_letters' && trouble.cause_key === null ? Math.min(trouble.causes, letters) : 1,
  );
  return {
    type,
    status,
    troubles: listed.map(({ trouble, letters }) => (letters > 0 ? { ...trouble, new: letters } : trouble)),
    more: counts.reduce((sum, count) => sum + count, 0) - listed.length,
    letters: all.reduce((sum, { letters }) => sum + letters, 0),
  };
}

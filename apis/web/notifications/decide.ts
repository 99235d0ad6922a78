// Decides which notifications to send, by comparing the current problems with a channel's tracked state.
import type { LettersLeft } from '../../../desk/store/queue-counts.ts';
import type { Absence } from '../status/rule.ts';
import { type Pace, paceAfter, paceAfterReport, type Surge, surgeOf } from './pace.ts';
import type { StoredProblem } from './select.ts';

/** A cause has come back in this queue after a redrive without a failure. */
export type Comeback = Record<'queue' | 'redriven_at', string>;

/** `escalation` and `regressions` say why a digest has not waited. `left` is set once a problem of some queues is over. */
export type Trouble = StoredProblem & {
  new?: number;
  escalation?: Surge;
  regressions?: Comeback[];
  left?: LettersLeft;
};

/** Reports that problems of one type are open or resolved. It is stored in the database in this shape until it is sent. */
export interface Notification {
  type: StoredProblem['type'];
  status: 'open' | 'over';
  /** The problems to list, sorted by `new`, which is the number of dead letters that were not reported before. */
  troubles: Trouble[];
  /** The number of problems that are not listed. */
  more: number;
  /** The total number of new dead letters, including those with unlisted causes. */
  letters: number;
  /** The letters that are left in the queues of all its problems. */
  left?: LettersLeft;
}

/** All durations are in milliseconds. */
export interface Timing {
  /** The minimum interval between notifications about dead letters with the same cause. */
  every: number;
  /** Debounces notifications about dead letters. `quiet` is the wait after the latest one, and `gather` is the maximum wait after the first. */
  quiet: number;
  gather: number;
  /** Problems other than dead letters must last this long to be reported. Any problem must be absent this long to count as resolved. */
  steady: number;
}

export const timingOf = (every: number): Timing => ({
  every,
  quiet: Math.min(every, 15_000),
  gather: Math.min(every, 40_000),
  steady: Math.min(every, 30_000),
});

/** A problem's state in one channel. Times are in epoch milliseconds. */
export interface Tracked {
  problem: StoredProblem;
  /** Whether the problem was last reported as open. */
  isOpen: boolean;
  reportedAt: number | null;
  /**
   * The part that is still to be reported. `count` is the number of dead letters, or 1 for other problems. `isBacklog` is true if the
   * problem existed before the channel was added.
   */
  pending: { count: number; since: number; grewAt: number; isBacklog: boolean } | null;
  goneSince: number | null;
  /** The other fields are only set for dead letters. */
  pace?: Pace | undefined;
  /** The latest regression in each queue. */
  regressions?: (Comeback & { isReported: boolean })[] | undefined;
  /** The queues whose letters have been reported. */
  diedIn?: string[] | undefined;
}

interface Observation {
  now: number;
  /** Whether the channel is new. */
  isFirst: boolean;
  /**
   * `recent` counts the messages that are known to have died since the previous observation. `returned` counts those that a redrive has
   * put back since then, although they have not died again.
   */
  found: readonly { problem: StoredProblem; recent?: number; returned?: number; regressions?: Comeback[] }[];
  absenceOf: (problem: StoredProblem) => Absence;
}

/** The maximum number of problems listed per notification. If more of one type are due at once, they are batched into one notification. */
const MAX_LISTED = 5;
/** Once this many problems of one type have been reported recently, further ones are combined and sent at most once per `Timing.gather`. */
const CROWD = 10;
/** Upper bound on how long a recurring problem stays muted, in milliseconds. Does not apply to dead letters. */
const LONGEST_SILENCE = 15 * 60_000;

export const OTHER_CAUSES = 'dead_letters:others';

/** Returns the new states and the notifications to send. Does not mutate `before`. */
export function decide(
  before: ReadonlyMap<string, Tracked>,
  observation: Observation,
  timing: Timing,
): { after: Map<string, Tracked>; notifications: Notification[] } {
  const { now, found, absenceOf } = observation;
  const after = new Map(found.map((one) => [one.problem.key, trackFound(one, before, observation)]));
  const present = new Set(after.values());
  for (const [key, tracked] of before) {
    const next = after.has(key) ? undefined : trackAbsent(tracked, absenceOf(tracked.problem), now, timing);
    if (next) after.set(key, next);
  }

  const notifications: Notification[] = [];
  const all = [...after.values()];
  for (const type of new Set(all.map(({ problem }) => problem.type))) {
    const ofType = all.filter(({ problem }) => problem.type === type);
    // Combine problems of one type into a single notification, since a stopped consumer affects all lanes at once.
    const merge = (groups: Tracked[][]) =>
      groups.length < 2 || NEVER_COMBINED.includes(type) ? groups : [groups.flat()];
    for (const group of merge(groupsToOpen(ofType, present, now, timing))) {
      notifications.push(notificationOf(type, 'open', group, (one) => reasonsOf(one, now, timing)));
      for (const one of group) after.set(one.problem.key, reported(one, now, timing));
    }
    for (const group of merge(groupsToClose(ofType, now, timing))) {
      notifications.push(notificationOf(type, 'over', group));
      for (const one of group) after.set(one.problem.key, { ...one, isOpen: false });
    }
  }
  return { after, notifications };
}

/** The recipients of these types get one notification for each problem. */
const NEVER_COMBINED: readonly StoredProblem['type'][] = [
  'dead_letters',
  'known_escalated',
  'lane_held',
  'groups_blocked',
  'table_stopped',
  'column_waiting',
  'schema_added',
  'source_unavailable',
  'differences',
];

const reported = (tracked: Tracked, now: number, timing: Timing): Tracked => ({
  ...tracked,
  isOpen: true,
  reportedAt: now,
  pending: null,
  ...(tracked.pace && { pace: paceAfterReport(tracked.pace, !mayReport(tracked, now, timing)) }),
  ...(tracked.regressions && { regressions: tracked.regressions.map((one) => ({ ...one, isReported: true })) }),
});

type Reasons = Pick<Trouble, 'escalation' | 'regressions'>;

/** Says why a digest must not wait. A surge only matters while the cause has to wait after its last digest. */
function reasonsOf(tracked: Tracked, now: number, timing: Timing): Reasons {
  const escalation = tracked.pace && !mayReport(tracked, now, timing) ? surgeOf(tracked.pace) : undefined;
  const regressions = (tracked.regressions ?? []).flatMap(({ isReported, ...one }) => (isReported ? [] : one));
  return { ...(escalation && { escalation }), ...(regressions.length > 0 && { regressions }) };
}

/** An operator has asked to hear about the escalation of a known cause, which cannot resolve itself. */
const isUrgent = (tracked: Tracked, now: number, timing: Timing): boolean =>
  tracked.problem.type === 'known_escalated' || Object.keys(reasonsOf(tracked, now, timing)).length > 0;

/** Adds the regressions that a check has found. Each replaces an earlier one in its queue. */
function regressionsAfter(before: Tracked['regressions'] = [], found: readonly Comeback[]) {
  const fresh = found.filter(
    (one) => !before.some((old) => old.queue === one.queue && old.redriven_at === one.redriven_at),
  );
  const kept = before.filter((old) => !fresh.some(({ queue }) => queue === old.queue));
  return [...kept, ...fresh.map((one) => ({ ...one, isReported: false }))];
}

const sizeOf = (problem: StoredProblem): number => (problem.type === 'dead_letters' ? problem.count : 1);

function trackFound(
  { problem, recent = 0, returned = 0, regressions = [] }: Observation['found'][number],
  before: ReadonlyMap<string, Tracked>,
  { now, isFirst }: Observation,
): Tracked {
  const known = before.get(problem.key);
  const { isOpen = false, reportedAt = null, pending = null } = known ?? {};
  let gained = isOpen || pending ? 0 : 1;
  if (problem.type === 'dead_letters') {
    // Causes that we don't track individually are reported together as `OTHER_CAUSES`. So when we start to track a cause, its existing dead
    // letters may already have been reported, and must not count as new.
    const untracked = before.has(OTHER_CAUSES) ? problem.count : 0;
    const previous = !known ? untracked : known.goneSince === null ? sizeOf(known.problem) : 0;
    // Count new dead letters in two ways, and take the larger result. The growth of the total misses messages that were redriven and died
    // again, while the count of recent deaths misses those that committed late.
    // Letters that a redrive has returned are not new to a channel, unless it believes that their cause is resolved.
    gained = Math.max(problem.count - previous - (isOpen ? returned : 0), recent);
  }
  const count = Math.min(sizeOf(problem), (pending?.count ?? 0) + gained);
  const begun = pending ?? { since: now, grewAt: now, isBacklog: isFirst };
  const next = count === 0 ? null : { ...begun, count, ...(gained > 0 && { grewAt: now }) };
  const tracked = { ...known, problem, isOpen, reportedAt, pending: next, goneSince: null };
  if (problem.type !== 'dead_letters') return tracked;
  // The letters that are older than the channel say nothing about the pace of their cause.
  const pace = paceAfter(known?.pace, isFirst ? 0 : gained, now);
  return { ...tracked, pace, regressions: regressionsAfter(known?.regressions, regressions) };
}

/** Updates a tracked problem that the latest check did not find. Returns undefined if it can be forgotten. */
function trackAbsent(tracked: Tracked, absence: Absence, now: number, timing: Timing): Tracked | undefined {
  if (absence === 'unwatched') return undefined;
  if (absence === 'unknown') return { ...tracked, goneSince: null };
  if (absence === 'unchecked' && tracked.goneSince === null) return tracked;
  // Keep tracking a resolved problem until its cooldown ends, so that flapping cannot flood the channel.
  if (!tracked.isOpen && mayReport(tracked, now, timing)) return undefined;
  const regressions = tracked.regressions?.filter(({ isReported }) => isReported);
  return { ...tracked, ...(regressions && { regressions }), pending: null, goneSince: tracked.goneSince ?? now };
}

const mayReport = ({ problem, reportedAt }: Tracked, now: number, { every }: Timing): boolean =>
  reportedAt === null ||
  now - reportedAt >= (problem.type === 'dead_letters' ? every : Math.min(every, LONGEST_SILENCE));

/** Selects which problems of one type to report now. Each group becomes one notification. */
function groupsToOpen(
  all: readonly Tracked[],
  present: ReadonlySet<Tracked>,
  now: number,
  timing: Timing,
): Tracked[][] {
  const waiting = all.filter(
    (one) => one.pending && present.has(one) && (mayReport(one, now, timing) || isUrgent(one, now, timing)),
  );
  const hasWaited = (one: Tracked) =>
    isUrgent(one, now, timing) ||
    now - (one.pending?.since ?? now) >= (one.problem.type === 'dead_letters' ? timing.gather : timing.steady);
  const isDue = (one: Tracked) =>
    hasWaited(one) || (one.problem.type === 'dead_letters' && now - (one.pending?.grewAt ?? now) >= timing.quiet);
  const reportedWithin = (time: number) =>
    all.filter(({ reportedAt }) => reportedAt !== null && now - reportedAt < time).length;

  const isCrowded = reportedWithin(timing.every) >= CROWD;
  if (!isCrowded && waiting.length <= MAX_LISTED && !waiting.some(({ pending }) => pending?.isBacklog))
    return waiting.filter(isDue).map((one) => [one]);
  if (waiting.length === 0 || (isCrowded && reportedWithin(timing.gather) > 0)) return [];
  if (!waiting.every(isDue) && !waiting.some(hasWaited)) return [];
  // Always include dead letters. Hold back other problems until they are due, since they may still resolve themselves.
  return [waiting.filter((one) => one.problem.type === 'dead_letters' || isDue(one))];
}

function groupsToClose(all: readonly Tracked[], now: number, { steady }: Timing): Tracked[][] {
  const gone = all.filter(({ isOpen, goneSince }) => isOpen && goneSince !== null);
  const goneFor = (time: number) => gone.filter(({ goneSince }) => now - (goneSince ?? now) >= time);
  const over = goneFor(steady);
  if (gone.length <= MAX_LISTED) return over.map((one) => [one]);
  return over.length === gone.length || goneFor(2 * steady).length > 0 ? [over] : [];
}

function notificationOf(
  type: StoredProblem['type'],
  status: Notification['status'],
  group: readonly Tracked[],
  explain: (tracked: Tracked) => Reasons = () => ({}),
): Notification {
  const all = group
    .map((one) => ({
      problem: { ...one.problem, ...explain(one) },
      letters: type === 'dead_letters' ? (one.pending?.count ?? 0) : 0,
    }))
    .toSorted((a, b) => b.letters - a.letters || a.problem.key.localeCompare(b.problem.key));
  const listed = all.filter(({ problem }) => problem.key !== OTHER_CAUSES).slice(0, MAX_LISTED);
  // Count the problems. The `OTHER_CAUSES` entry combines many causes, and we don't know how many of them have new dead letters. So count
  // all of its causes, but no more than it has new dead letters.
  const counts = all.map(({ problem, letters }) =>
    problem.type === 'dead_letters' && problem.cause_key === null ? Math.min(problem.causes, letters) : 1,
  );
  return {
    type,
    status,
    troubles: listed.map(({ problem, letters }) => (letters > 0 ? { ...problem, new: letters } : problem)),
    more: counts.reduce((sum, count) => sum + count, 0) - listed.length,
    letters: all.reduce((sum, { letters }) => sum + letters, 0),
  };
}

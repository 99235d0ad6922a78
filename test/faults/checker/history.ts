/**
 * Checks order and limits. Its evidence comes from outside the system: what senders had confirmed, the effects that `store` has written,
 * and the starts and ends that handlers have reported. All times are milliseconds since 1970 on one clock.
 */

import type { Violation } from './violation.ts';

export interface Limits {
  concurrency?: number;
  perSecond?: number;
}

export interface LaneRules {
  /** Only ordered lanes have it. It says what a dead letter does to its group. */
  onDead?: 'block' | 'pass';
  total?: Limits;
  perGroup?: Limits;
}

/** Each message has a unique name. */
interface Named {
  name: string;
  lane: string;
  group: string;
}

export interface Sent extends Named {
  /**
   * How it has to end. `redriven` messages are dead letters at first, and take effect after a redrive or an edit. `restored` messages are
   * also discarded and restored before that.
   */
  end: 'stored' | 'redriven' | 'restored' | 'dead' | 'discarded' | 'canceled' | 'scheduled' | 'replaced';
  /** The attempt that succeeds. */
  attempt: number;
  /** What its effect has to contain. */
  content: string;
  /** When its sender learned that the destination had it. Only HTTP requests, webhooks and the senders of unique jobs note that. */
  acceptedAt?: number;
  /** Its sender repeated it for longer than its kind recognizes duplicates. */
  mayRepeat?: boolean;
  /** The time for which it was scheduled. */
  notBefore?: number;
  /** When an operator began to discard, cancel or erase it. */
  discardedAt?: number;
  /** For a follow-up, the name of the message that sends it. It must exist if and only if that message took effect. */
  parent?: string;
  /** The timeout of its kind, which replaces `handlerTimeout`. */
  timeout?: number;
  /** Set if it shares its debounce key with other messages. */
  debounceKey?: string;
  uniqueKey?: string;
  /** For a message with a unique key, the names of those that were seen to have ended before it was sent. */
  endedBefore?: readonly string[];
  /** The messages of a backlog share a group, and reach the destination in one commit. */
  backlog?: string;
  priority?: number;
  /** Set if it is meant to die, and its kind has `storeDead`. */
  storeDead?: 'writes' | 'fails' | undefined;
  /** What its first step waits for. `awaited` has names, which include those of events that are never sent. */
  wait?: { awaited: readonly string[]; timeout: number; onDead?: 'pass' | undefined; sleeps: boolean };
  /** When an operator began to end its wait. */
  wokenAt?: number;
}

export interface Effect {
  name: string;
  at: number;
  attempt: number;
  content: string;
  /** Identifies the run of the handler or of `store` that produced the effect. */
  run: string;
  /** For a follow-up, the run that sent it. */
  sentBy: string | null;
}

export interface Run extends Named {
  pid: number;
  start: number;
  /** Undefined if its process was killed. */
  end: number | undefined;
}

/** A consumer that starts while a lane is paused has to know of the pause. The others may take any time to notice it. */
export interface Pause {
  lane: string;
  pid: number | undefined;
  until: number;
}

export interface History {
  lanes: Readonly<Record<string, LaneRules>>;
  /** The length of a lease. Limits count leases, and a process that stalls can start a handler late, or end it after its lease. */
  leaseTime: number;
  /** A handler that a busy machine delays for this long uses up an attempt. */
  handlerTimeout: number;
  pauses: readonly Pause[];
  /** In the order of acceptance: a message was confirmed before the next one of its group was sent, unless they share a transaction. */
  sent: readonly Sent[];
  /** In the order in which they were written. */
  effects: readonly Effect[];
  runs: readonly Run[];
}

/** Finds all violations in the history of a system that has finished its work. */
export function judgeHistory(history: History): Violation[] {
  const effects = groupBy(
    history.effects.map((effect, place) => ({ ...effect, place })),
    ({ name }) => name,
  );
  const sent = acceptedMessages(history.sent, history.effects);
  return [
    ...findStrangers(history, sent, effects),
    ...[...groupBy(sent, groupOf).values()].flatMap((group) => [...judgeGroup(group, history, effects)]),
    ...sent.flatMap((message) => [...judgeEffect(message, history, effects)]),
    ...findEarlyStarts(history),
    ...judgeLimits(history),
  ];
}

/** The messages that have to exist, in the order of acceptance within each group. A follow-up is accepted when its parent takes effect. */
export function acceptedMessages<Message extends Sent>(
  sent: readonly Message[],
  effects: readonly Effect[],
): Message[] {
  const byParent = groupBy(sent, ({ parent }) => parent ?? '');
  return [...new Set(['', ...effects.map(({ name }) => name)])].flatMap((parent) => byParent.get(parent) ?? []);
}

type Effects = ReadonlyMap<string, (Effect & { place: number })[]>;

export const groupOf = ({ lane, group }: Named): string => `${lane}/${group}`;

function* findStrangers(history: History, sent: readonly Sent[], effects: Effects): Generator<Violation> {
  const parents = new Map(history.sent.map(({ name, parent }) => [name, parent]));
  const expected = new Set(sent.map(({ name }) => name));
  for (const { name: about, sentBy } of history.effects) {
    const parent = parents.get(about);
    if (!parents.has(about)) yield { kind: 'effect_of_nothing', about, detail: 'it was not sent' };
    else if (!expected.has(about)) yield { kind: 'follow_up_of_nothing', about, detail: 'its parent has no effect' };
    else if (parent !== undefined && !effects.get(parent)?.some(({ run }) => run === sentBy))
      yield { kind: 'follow_up_of_nothing', about, detail: 'another run of its parent was committed' };
  }
}

function* judgeEffect(message: Sent, { runs, handlerTimeout }: History, effects: Effects): Generator<Violation> {
  const { name: about, content, attempt, mayRepeat, timeout = handlerTimeout } = message;
  const [effect, ...others] = effects.get(about) ?? [];
  if (!effect) return;
  if (others.length > 0 && !mayRepeat)
    yield { kind: 'effect_doubled', about, detail: `it has ${others.length + 1} effects` };
  if (effect.content !== content)
    yield { kind: 'wrong_content', about, detail: `${effect.content} instead of ${content}` };
  // The timer of an attempt starts a little before its handler.
  const hasTimedOut = ({ name, start, end = start }: Run) => name === about && end - start > 0.9 * timeout;
  if (effect.attempt !== attempt && !runs.some(hasTimedOut))
    yield { kind: 'wrong_attempt', about, detail: `attempt ${effect.attempt} instead of ${attempt}` };
}

/** Checks that each message of a group took effect if it had to, and only after the messages ahead of it. */
function* judgeGroup(group: readonly Sent[], { lanes }: History, effects: Effects): Generator<Violation> {
  const effectOf = ({ name }: Sent) => effects.get(name)?.[0];
  for (const [index, message] of group.entries()) {
    const { name: about, end, lane, notBefore } = message;
    const onDead = lanes[lane]?.onDead;
    // A scheduled message joins its group when it is due, and a dead letter that lets others pass joins it again when it is redriven.
    const keepsPlace = (one: Sent) =>
      one.notBefore === undefined && (onDead === 'block' || (onDead === 'pass' && one.end === 'stored'));
    const ahead = group.filter(
      (other, place) => keepsPlace(other) && (place < index || (other.acceptedAt ?? Infinity) < (notBefore ?? 0)),
    );
    const blocker = ahead.find((other) => other.end === 'dead');
    const effect = effectOf(message);

    if (blocker || !['stored', 'redriven', 'restored'].includes(end)) {
      if (effect)
        yield { kind: 'effect_forbidden', about, detail: blocker ? `${blocker.name} blocks it` : `it is ${end}` };
    } else if (effect) {
      const passed = ahead.find((other) =>
        leavesGroup(other)
          ? effect.at < (other.discardedAt ?? Infinity)
          : effect.place < (effectOf(other)?.place ?? Infinity),
      );
      if (passed) yield { kind: 'out_of_order', about, detail: `it has passed ${passed.name}` };
    } else {
      // A message that joins its group late may land behind a dead letter that was sent after it.
      const joinsLate = notBefore !== undefined || end === 'restored';
      if (joinsLate && onDead === 'block' && group.some((other) => other.end === 'dead')) continue;
      const missing = ahead.find((other) => !leavesGroup(other) && !effectOf(other));
      if (missing) yield { kind: 'stuck', about, detail: `it is behind ${missing.name}` };
      else yield { kind: 'effect_missing', about, detail: `it should be ${end}` };
    }
  }
}

const leavesGroup = ({ end }: Sent): boolean => end === 'discarded' || end === 'restored';

function* findEarlyStarts({ sent, runs, pauses }: History): Generator<Violation> {
  const times = new Map(sent.map(({ name, notBefore }) => [name, notBefore]));
  for (const { name: about, start, lane, pid } of runs) {
    if (pauses.some((pause) => pause.lane === lane && pause.pid === pid && start < pause.until))
      yield { kind: 'pause_ignored', about, detail: `in lane ${lane}` };
    const early = (times.get(about) ?? 0) - start;
    if (early > 0) yield { kind: 'too_early', about, detail: `by ${early} ms` };
  }
}

export function* judgeLimits({ lanes, runs, leaseTime }: History): Generator<Violation> {
  for (const [lane, ofLane] of groupBy(runs, (run) => run.lane)) {
    const { onDead, total = {}, perGroup = {} } = lanes[lane] ?? {};
    yield* judgeRuns(lane, ofLane, total, leaseTime);
    const limits = onDead === undefined ? perGroup : { ...perGroup, concurrency: 1 };
    for (const [group, ofGroup] of groupBy(ofLane, groupOf)) yield* judgeRuns(group, ofGroup, limits, leaseTime);
  }
}

export function* judgeRuns(
  about: string,
  runs: readonly Run[],
  limits: Limits,
  leaseTime: number,
): Generator<Violation> {
  const { concurrency = Infinity, perSecond } = limits;
  // A run counts only while its lease is sure to last.
  const most = mostAtOnce(runs.map(({ start, end = start }) => [start, Math.min(end, start + leaseTime / 2)]));
  if (most > concurrency) yield { kind: 'concurrency', about, detail: `${most} instead of ${concurrency}` };
  if (perSecond === undefined) return;
  const excess = excessOf(
    runs.map(({ start }) => start),
    perSecond,
  );
  // Leases that were granted within the length of one lease can start together.
  if (excess > perSecond * (1 + leaseTime / 1_000))
    yield { kind: 'rate', about, detail: `${Math.floor(excess)} more than ${perSecond}/s allows` };
}

/** The largest number of intervals that overlap. One may begin when another one ends. */
function mostAtOnce(intervals: readonly (readonly [start: number, end: number])[]): number {
  const steps = intervals.flatMap(([start, end]) => [
    { at: start, step: 1 },
    { at: end, step: -1 },
  ]);
  let [running, most] = [0, 0];
  for (const { step } of steps.sort((a, b) => a.at - b.at || a.step - b.step)) {
    running += step;
    most = Math.max(most, running);
  }
  return most;
}

/** The largest number of starts by which any period exceeds a rate. */
function excessOf(starts: readonly number[], perSecond: number): number {
  let [excess, most, previous] = [0, 0, -Infinity];
  for (const start of starts.toSorted((a, b) => a - b)) {
    excess = 1 + Math.max(0, excess - ((start - previous) * perSecond) / 1_000);
    [most, previous] = [Math.max(most, excess), start];
  }
  return most;
}

export function groupBy<T>(items: readonly T[], keyOf: (item: T) => string): Map<string, T[]> {
  const groups = new Map<string, T[]>();
  for (const item of items) {
    const group = groups.get(keyOf(item));
    if (group) group.push(item);
    else groups.set(keyOf(item), [item]);
  }
  return groups;
}

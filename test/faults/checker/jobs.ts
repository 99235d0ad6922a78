/** Checks debouncing, uniqueness, priorities, `storeDead` and schedules. See `history.ts` for the evidence. */
import { groupBy, type History, judgeRuns, type Run, type Sent } from './history.ts';
import type { Violation } from './violation.ts';

const byKey = <Message extends Sent>(sent: readonly Message[], key: 'debounceKey' | 'uniqueKey' | 'backlog') =>
  groupBy(
    sent.filter((message) => message[key] !== undefined),
    (message) => message[key] ?? '',
  );

/** Timing decides which debounced or unique messages run. One that has started, or is the last of its debounce key, keeps its planned end. */
export function withReplaced<Message extends Sent>(sent: readonly Message[], runs: readonly Run[]): Message[] {
  const started = new Set(runs.map(({ name }) => name));
  const outdated = new Set([...byKey(sent, 'debounceKey').values()].flatMap((own) => own.slice(0, -1)));
  return sent.map((one) =>
    (outdated.has(one) || one.uniqueKey) && !started.has(one.name) ? { ...one, end: 'replaced' } : one,
  );
}

/** `sent` comes from `withReplaced`. `replaced` names the messages that the destination has replaced. */
export function* judgeDebounce(
  { sent, runs, effects, leaseTime }: Pick<History, 'sent' | 'runs' | 'effects' | 'leaseTime'>,
  replaced: readonly string[],
): Generator<Violation> {
  for (const { name: about, end, mayRepeat } of sent)
    if (end !== 'replaced' && !mayRepeat && replaced.includes(about))
      yield { kind: 'wrongly_replaced', about, detail: `it should be ${end}` };
  const keys = byKey(sent, 'debounceKey');
  for (const [key, own] of keys) {
    const placeOf = ({ name }: { name: string }) => own.findIndex((one) => one.name === name);
    const places = effects.map(placeOf).filter((place) => place >= 0);
    if (places.some((place, n) => place < (places[n - 1] ?? 0)))
      yield { kind: 'out_of_order', about: key, detail: places.map((place) => own[place]?.name).join() };
    const ownRuns = runs.filter((run) => placeOf(run) >= 0);
    yield* judgeRuns(key, ownRuns, { concurrency: 1 }, leaseTime);
  }
  for (const [about, own] of groupBy([...keys.values()].flat(), ({ lane }) => lane))
    if (!own.some(({ end }) => end === 'replaced'))
      yield { kind: 'not_replaced', about, detail: `none of ${own.length} messages` };
}

/** `sent` comes from `withReplaced`. `replacedBy` has the name of the other message for each one that the destination has replaced. */
export function* judgeUnique(
  {
    sent,
    runs,
    effects,
    leaseTime,
  }: Pick<History, 'sent' | 'effects' | 'leaseTime'> & { runs: readonly (Run & { id: string })[] },
  replacedBy: ReadonlyMap<string, string | undefined>,
): Generator<Violation> {
  const runsOf = groupBy(runs, ({ name }) => name);
  const startOf = ({ name }: Sent) => Math.min(...(runsOf.get(name) ?? []).map(({ start }) => start));
  /** A message cannot end before the run that has produced its effect. */
  const liveUntil = ({ name }: Sent) =>
    runsOf.get(name)?.find(({ id }) => effects.some(({ run }) => run === id))?.end ?? -Infinity;
  const keys = byKey(sent, 'uniqueKey');
  for (const [key, own] of keys) {
    yield* judgeRuns(
      key,
      own.flatMap(({ name }) => runsOf.get(name) ?? []),
      { concurrency: 1 },
      leaseTime,
    );
    for (const message of own) {
      const { name: about, acceptedAt = Infinity, endedBefore = [] } = message;
      const start = startOf(message);
      const holder = own.find((one) => startOf(one) < start && Math.min(acceptedAt, start) < liveUntil(one));
      if (holder && start < Infinity) yield { kind: 'not_unique', about, detail: `${holder.name} had the key` };
      const other = replacedBy.get(about) ?? '';
      const wasLive = own.some(({ name }) => name === other) && !replacedBy.has(other) && !endedBefore.includes(other);
      if (replacedBy.has(about) && !wasLive)
        yield { kind: 'dropped_for_nothing', about, detail: `it names ${other || 'no message'}` };
    }
  }
  const all = [...keys.values()].flat();
  if (all.length > 0 && !all.some(({ name }) => replacedBy.has(name)))
    yield { kind: 'not_replaced', about: 'unique', detail: `none of ${all.length} messages` };
}

/** A stalled process starts its handlers late, so a message may pass as many others as can hold a lease beside it. */
export function* judgePriorities({
  lanes,
  sent,
  runs,
}: Pick<History, 'lanes' | 'sent' | 'runs'>): Generator<Violation> {
  const runsOf = groupBy(runs, ({ name }) => name);
  const startOf = ({ name }: Sent) => Math.min(...(runsOf.get(name) ?? []).map(({ start }) => start));
  for (const backlog of byKey(sent, 'backlog').values()) {
    const ranked = backlog.toSorted((a, b) => (b.priority ?? 0) - (a.priority ?? 0));
    for (const [rank, message] of ranked.entries()) {
      const { total, perGroup } = lanes[message.lane] ?? {};
      const passed = ranked.slice(0, rank).filter((other) => startOf(other) > startOf(message));
      if (passed.length >= ((perGroup ?? total)?.concurrency ?? Infinity))
        yield {
          kind: 'priority_ignored',
          about: message.name,
          detail: `before ${passed.map(({ name }) => name).join()}`,
        };
    }
  }
}

/** A message and the writes of its `storeDead`, from one snapshot. */
export interface Deaths {
  name: string;
  state: string;
  cycle: number;
  error: string | null;
  writes: number;
}

export function* judgeDeaths(sent: readonly Sent[], rows: readonly Deaths[]): Generator<Violation> {
  const messages = new Map(sent.map((message) => [message.name, message]));
  for (const { name: about, state, cycle, error, writes } of rows) {
    const { storeDead, mayRepeat } = messages.get(about) ?? {};
    // Each earlier cycle has ended with a death and a redrive.
    const expected = storeDead === 'writes' ? cycle + Number(state === 'dead' || state === 'discarded') : 0;
    if (writes !== expected && !mayRepeat)
      yield { kind: 'wrong_cleanup', about, detail: `${writes} writes instead of ${expected}` };
    if (storeDead === 'fails' && state === 'dead' && !/.\nThen storeDead failed: ./.test(error ?? ''))
      yield { kind: 'wrong_cleanup', about, detail: `its only error is ${String(error)}` };
  }
}

/** Runs and effects are named after their `scheduledAt`, in ISO format. */
export interface Recurring {
  runs: readonly (Pick<Run, 'name' | 'start'> & { messageId: string })[];
  /** `takes` says for how many milliseconds the handler had to wait. */
  effects: readonly { name: string; takes: number }[];
  timeout: number;
  /** The number of its messages, including those that retention has deleted. */
  count: number;
}

export function* judgeSchedule({ runs, effects, timeout, count }: Recurring): Generator<Violation> {
  const times = groupBy(runs, ({ name }) => name);
  for (const [about, own] of times) {
    const { size } = new Set(own.map(({ messageId }) => messageId));
    if (size > 1) yield { kind: 'time_doubled', about, detail: `it has ${size} messages` };
    if (!own.every(({ start }) => start >= Date.parse(about)))
      yield { kind: 'too_early', about, detail: 'in a schedule' };
  }
  for (const [about, own] of groupBy(effects, ({ name }) => name)) {
    if (own.length > 1) yield { kind: 'effect_doubled', about, detail: `it has ${own.length} effects` };
    if (own.some(({ takes }) => takes > timeout))
      yield { kind: 'effect_forbidden', about, detail: 'it had to time out' };
  }
  if (count !== times.size)
    yield { kind: 'wrong_count', about: 'the schedule', detail: `${count} instead of ${times.size}` };
}

/** Runs and effects are named after their key, the version in their data and their `scheduledAt`, with spaces in between. */
export interface Keyed extends Pick<Recurring, 'runs' | 'count'> {
  effects: readonly { name: string }[];
  /** The committed calls, in order. Each had locked its schedule by the time `at`. */
  changes: readonly { key: string; version: number; at: number }[];
}

export function* judgeKeyedSchedules({ runs, effects, changes, count }: Keyed): Generator<Violation> {
  const ofKey = <Named extends { name: string }>(all: readonly Named[], key: string) =>
    all.flatMap((one) =>
      one.name.startsWith(`${key} `) ? { ...one, name: one.name.split(' ')[2] ?? '', takes: 0 } : [],
    );
  for (const key of groupBy(runs, ({ name }) => name.split(' ')[0] ?? '').keys()) {
    const own = ofKey(runs, key);
    const times = new Set(own.map(({ name }) => name)).size;
    yield* judgeSchedule({ runs: own, effects: ofKey(effects, key), timeout: 0, count: times });
  }
  const names = new Set(runs.map(({ name }) => name));
  for (const about of names) {
    const [key, version, time = ''] = about.split(' ');
    const [made, next] = changes.filter((one) => one.key === key && one.version >= Number(version));
    if (made?.version !== Number(version)) yield { kind: 'effect_forbidden', about, detail: 'it was rolled back' };
    else if (next && Date.parse(time) > next.at)
      yield { kind: 'effect_forbidden', about, detail: 'its schedule was replaced or removed' };
  }
  if (count !== names.size || effects.length !== count)
    yield {
      kind: 'wrong_count',
      about: 'keyed schedules',
      detail: `${count} runs, ${names.size} started, ${effects.length} stored`,
    };
}

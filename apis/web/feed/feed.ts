import { isDeepStrictEqual } from 'node:util';
import { type ErasedCycles, isErasedIn } from '../../../messages/erased.ts';
import type { AttemptEvent, OutcomeCounts, Totals } from '../schemas.ts';
import {
  type Bucket,
  type Delta,
  DELTA_ATTEMPTS,
  FEED_NAME_LENGTH,
  type FeedList,
  type Hello,
  type ListContent,
  LONGEST_INTERVAL,
  type ServerFrame,
  type Snapshot,
  SNAPSHOT_ATTEMPTS,
} from './messages.ts';

type Connections = Snapshot['connections'];
type Outcome = AttemptEvent['outcome'];

/**
 * Holds the feed's state and builds its frames. Changes are buffered until `flush` merges them into one delta. Snapshots reflect the state
 * as of the last delta, so clients see each change exactly once. `now` is in milliseconds.
 */
export function createFeed(options: { copyId: string; maxAttempts: number; now: number }) {
  const { copyId } = options;
  /** The most recent frames, without gaps. */
  const kept: Buffer[] = [];
  let keptBytes = 0;
  const sample = createAttemptSample();
  const attemptRates = createAttemptRates(options.now);
  const connecting = { state: 'connecting', since: iso(options.now) } as const;
  const state: Omit<Snapshot, 'type' | 'copy_id' | 'seq' | 'at' | 'because'> = {
    max_attempts: options.maxAttempts,
    connections: { endput: connecting, broker: connecting },
    totals: null,
    attempts: [],
    rates: attemptRates.rates(),
    history: { bucket_seconds: BUCKET_SECONDS, buckets: [] },
    queues: { primary_ready: null },
  };
  /** Plugin lists by name, as of the last frame. */
  const lists: Record<string, FeedList> = {};
  /** Changes since the last frame. `lists` holds complete lists, not diffs. */
  let noted: Partial<Pick<Delta, 'totals' | 'queues' | 'connections' | 'arrivals'>> & {
    lists?: Record<string, ListContent>;
  } = {};
  let seq = 0;
  let flushedAt = options.now;
  /** The time of the last frame on a monotonic clock, in milliseconds. Used to time keepalives. */
  let flushedAfter: number | undefined;
  let lastSnapshot: { seq: number; because: Snapshot['because']; bytes: Buffer } | undefined;

  function snapshot(because: Snapshot['because']): Buffer {
    // Cache the serialized snapshot, so that clients reconnecting at the same time share one buffer.
    if (lastSnapshot?.seq === seq && lastSnapshot.because === because) return lastSnapshot.bytes;
    const frame: Snapshot = { type: 'snapshot', copy_id: copyId, seq, at: iso(flushedAt), because, ...state, ...lists };
    const bytes = Buffer.from(JSON.stringify(frame));
    lastSnapshot = { seq, because, bytes };
    return bytes;
  }

  function forgetFrames(): void {
    kept.length = 0;
    keptBytes = 0;
  }

  return {
    connection(name: keyof Connections, connection: Connections['endput']['state'], now: number): void {
      const known = noted.connections ?? state.connections;
      if (known[name].state === connection) return;
      noted.connections = { ...known, [name]: { state: connection, since: iso(now) } };
    },
    stateOf: (name: keyof Connections) => state.connections[name].state,
    totals(totals: Totals): void {
      noted.totals = totals;
    },
    lists(byName: Record<string, ListContent>): void {
      noted.lists = { ...noted.lists, ...byName };
    },
    queues(queues: Snapshot['queues']): void {
      if ((noted.queues ?? state.queues).primary_ready !== queues.primary_ready) noted.queues = queues;
    },
    /** Records that a multi-step message has completed its first step. */
    arrived(arrival: NonNullable<Delta['arrivals']>[number]): void {
      attemptRates.arrived(arrival.source);
      noted.arrivals ??= [];
      if (noted.arrivals.length < DELTA_ATTEMPTS) noted.arrivals.push(arrival);
    },
    /** Counts an attempt. `make` builds its feed event, and is only called if the attempt is sampled for display. Pass undefined to only count it. */
    attempt(
      source: string,
      outcome: Outcome,
      make: (() => AttemptEvent) | undefined,
      position = FIRST,
      weight = 1,
    ): void {
      attemptRates.count(source, outcome, position, weight);
      sample.add(outcome, make, weight);
    },
    /** Counts messages that succeeded without a retry, and shows one as an example. The `first` field says how many were in their first cycle. */
    successes(source: string, { attempts, first }: { attempts: number; first: number }, example: AttemptEvent): void {
      attemptRates.count(source, 'succeeded', FIRST, first);
      attemptRates.count(source, 'succeeded', { cycle: 1, attempt: 1 }, attempts - first);
      sample.add('succeeded', () => example, attempts);
    },
    /** Builds a frame from the buffered changes, or returns undefined if there is nothing to send. `passed` is monotonic time in milliseconds. */
    flush(now: number, passed = now): { bytes: Buffer } | undefined {
      const { lists: notedLists = {}, ...others } = noted;
      const delta: Omit<Delta, 'type' | 'copy_id' | 'seq' | 'at'> = others;
      noted = {};
      if (delta.connections) state.connections = delta.connections;
      if (delta.totals) state.totals = delta.totals;
      if (delta.queues) state.queues = delta.queues;
      for (const [name, { items, count }] of Object.entries(notedLists)) {
        const list = { keys: items.map(({ key }) => key), changed: [...items], count };
        if (isDeepStrictEqual(list, lists[name])) continue;
        const known = new Map(lists[name]?.changed.map((item) => [item.key, item]));
        const changed = items.filter((item) => !isDeepStrictEqual(item, known.get(item.key)));
        Object.assign(delta, { [name]: { ...list, changed } });
        lists[name] = list;
      }
      const attempts = sample.take();
      if (attempts) {
        delta.attempts = attempts;
        state.attempts = [...attempts.list, ...state.attempts].slice(0, SNAPSHOT_ATTEMPTS);
      }
      const advanced = attemptRates.advance(now);
      if (advanced && !isDeepStrictEqual(advanced.rates, state.rates)) delta.rates = state.rates = advanced.rates;
      if (advanced && advanced.buckets.length > 0) {
        delta.buckets = advanced.buckets;
        state.history.buckets = [...state.history.buckets, ...advanced.buckets].slice(-MAX_BUCKETS);
      }
      flushedAfter ??= passed;
      if (Object.keys(delta).length === 0 && passed - flushedAfter < LONGEST_INTERVAL) return undefined;
      seq += 1;
      flushedAt = now;
      flushedAfter = passed;
      const text = JSON.stringify({ type: 'delta', copy_id: copyId, seq, at: iso(now), ...delta } satisfies Delta);
      const bytes = Buffer.from(text);
      kept.push(bytes);
      keptBytes += bytes.length;
      while (keptBytes > KEPT_BYTES) keptBytes -= kept.shift()?.length ?? 0;
      return { bytes };
    },
    /** The message IDs in the current snapshot's attempt list. */
    messageIds: (): string[] => state.attempts.map(({ message_id }) => message_id),
    forgetAttempts(erased: ErasedCycles): void {
      if (!state.attempts.some((attempt) => isErasedIn(erased, attempt))) return;
      state.attempts = state.attempts.filter((attempt) => !isErasedIn(erased, attempt));
      lastSnapshot = undefined;
      forgetFrames();
    },
    /** Clears the replay buffer. Clients that missed a frame get a snapshot instead. */
    forgetFrames,
    /** Returns the frames to send in reply to a hello. The buffers are shared between clients and must not be modified. */
    answer({ resume }: Hello): { kind: 'resumed' | Snapshot['because']; frames: Buffer[] } {
      if (resume === undefined) return { kind: 'first', frames: [snapshot('first')] };
      if (resume.copy_id !== copyId) return { kind: 'other_copy', frames: [snapshot('other_copy')] };
      const missed = seq - resume.seq;
      if (missed < 0 || missed > kept.length) return { kind: 'missed_too_much', frames: [snapshot('missed_too_much')] };
      const head: ServerFrame = { type: 'resumed', copy_id: copyId, seq: resume.seq, missed };
      return { kind: 'resumed', frames: [Buffer.from(JSON.stringify(head)), ...kept.slice(kept.length - missed)] };
    },
  };
}
export type Feed = ReturnType<typeof createFeed>;

/** How far a message has progressed. Steps count from 1, and attempts restart at each step. `isEarly`: the message ended before its last step. */
type Position = Pick<AttemptEvent, 'cycle' | 'attempt'> & { step?: number; isEarly?: boolean };
const FIRST: Position = { cycle: 0, attempt: 1 };

const iso = (milliseconds: number): string => new Date(milliseconds).toISOString();

/** The size of the replay buffer for reconnecting clients. Beyond this, sending a snapshot is cheaper. */
const KEPT_BYTES = 256 * 1024;

const RATE_SECONDS = 5;
/** The width of each chart bar, in seconds. The whole chart covers five minutes. */
const BUCKET_SECONDS = 2;
const MAX_BUCKETS = 150;
/** Caps on the sources reported and tracked. Source names come from messages, so their number is unbounded. */
const MAX_SOURCES = 20;
const MAX_SOURCES_COUNTED = 200;
/** If the clock jumps back by more than this many seconds, counting restarts from the new time. */
const SET_BACK = 2;

const OUTCOMES = ['succeeded', 'retrying', 'dead'] as const;
const noOutcomes = (): OutcomeCounts => ({ succeeded: 0, retrying: 0, dead: 0 });
const sumOf = ({ succeeded, retrying, dead }: OutcomeCounts): number => succeeded + retrying + dead;

/** Per-source counts. An attempt that directly follows a redrive counts toward neither `firstAttempts` nor `fromRetry`. */
type Counts = OutcomeCounts & { firstAttempts: number; fromRetry: number };
const COUNTED = [...OUTCOMES, 'firstAttempts', 'fromRetry'] as const;
const nothing = (): Counts => ({ ...noOutcomes(), firstAttempts: 0, fromRetry: 0 });

function createAttemptRates(startedAt: number) {
  let second = Math.floor(startedAt / 1000);
  let current = new Map<string, Counts>();
  let bucket: Omit<Bucket, 'at'> = noOutcomes();
  const seconds: Map<string, Counts>[] = [];

  const countsOf = (source: string): Counts => {
    const name = current.has(source) || current.size < MAX_SOURCES_COUNTED ? source : 'others';
    const counts = current.get(name) ?? nothing();
    current.set(name, counts);
    return counts;
  };

  const rates = (): Snapshot['rates'] => {
    const bySource = new Map<string, Counts>();
    const all = nothing();
    for (const [source, counts] of seconds.flatMap((counted) => [...counted])) {
      const known = bySource.get(source) ?? nothing();
      bySource.set(source, known);
      for (const name of COUNTED) {
        known[name] += counts[name];
        all[name] += counts[name];
      }
    }
    const span = Math.max(1, seconds.length);
    const perSecond = (count: number) => Math.round((count / span) * 10) / 10;
    const outcomesOf = ({ succeeded, retrying, dead }: Counts): OutcomeCounts => ({
      succeeded: perSecond(succeeded),
      retrying: perSecond(retrying),
      dead: perSecond(dead),
    });
    const busiest = [...bySource].sort(([, a], [, b]) => sumOf(b) - sumOf(a)).slice(0, MAX_SOURCES);
    return {
      over_seconds: span,
      outcomes: outcomesOf(all),
      from_retry: perSecond(all.fromRetry),
      sources: busiest.map(([source, counts]) => ({
        source,
        ...outcomesOf(counts),
        first_attempts: perSecond(counts.firstAttempts),
      })),
    };
  };

  return {
    rates,
    /** Counts a multi-step message as a new arrival once its first step has finished. */
    arrived(source: string): void {
      countsOf(source).firstAttempts += 1;
    },
    count(source: string, outcome: Outcome, position: Position, attempts = 1): void {
      const { cycle, attempt, step = 1, isEarly = false } = position;
      bucket[outcome] += attempts;
      if (isEarly) bucket.ended_early = (bucket.ended_early ?? 0) + attempts;
      const counts = countsOf(source);
      counts[outcome] += attempts;
      if (attempt > 1) counts.fromRetry += attempts;
      else if (cycle === 0 && step === 1) counts.firstAttempts += attempts;
    },
    /** Returns the rates and newly completed buckets, or undefined if called again within the same second. */
    advance(now: number): { rates: Snapshot['rates']; buckets: Bucket[] } | undefined {
      const to = Math.floor(now / 1000);
      // The clock was set back. Bars that were already sent stay, and counting continues from the new time.
      if (to < second - SET_BACK) second = to - 1;
      if (to <= second) return undefined;
      // If the process was suspended for a long time, skip buckets that are too old for the chart.
      second = Math.max(second, to - MAX_BUCKETS * BUCKET_SECONDS);
      const buckets: Bucket[] = [];
      for (; second < to; second += 1) {
        seconds.push(current);
        current = new Map();
        if (seconds.length > RATE_SECONDS) seconds.shift();
        const end = second + 1;
        if (end % BUCKET_SECONDS > 0) continue;
        buckets.push({ at: iso((end - BUCKET_SECONDS) * 1000), ...bucket });
        bucket = noOutcomes();
      }
      return { rates: rates(), buckets };
    },
  };
}

/** Counts the attempts between two frames and keeps a random sample of each outcome, so that rare failures are shown too. */
function createAttemptSample() {
  const nothingKept = (): Record<Outcome, AttemptEvent[]> => ({ succeeded: [], retrying: [], dead: [] });
  let kept = nothingKept();
  let outcomes = noOutcomes();
  return {
    add(outcome: Outcome, make: (() => AttemptEvent) | undefined, attempts = 1): void {
      outcomes[outcome] += attempts;
      if (make === undefined) return;
      const list = kept[outcome];
      const place = list.length < DELTA_ATTEMPTS ? list.length : Math.floor(Math.random() * outcomes[outcome]);
      if (place < DELTA_ATTEMPTS) list[place] = make();
    },
    /** Returns the attempts since the last call, newest first; undefined if there were none. */
    take(): Delta['attempts'] {
      const of = sumOf(outcomes);
      if (of === 0) return undefined;
      const turns = Array.from({ length: DELTA_ATTEMPTS }, (_, n) => OUTCOMES.flatMap((name) => kept[name][n] ?? []));
      const list = turns.flat().slice(0, DELTA_ATTEMPTS);
      list.sort((a, b) => b.at.localeCompare(a.at));
      const taken = { list, sampled: { shown: list.length, of }, outcomes };
      kept = nothingKept();
      outcomes = noOutcomes();
      return taken;
    },
  };
}

const graphemes = new Intl.Segmenter();

/** Truncates a string to `FEED_NAME_LENGTH` UTF-16 code units without splitting a grapheme. */
export function shortened(text: string): string {
  if (text.length <= FEED_NAME_LENGTH) return text;
  const start = text.slice(0, FEED_NAME_LENGTH);
  // Drop a grapheme that straddles the limit, unless that would leave an empty string.
  const last = graphemes.segment(text.slice(0, 2 * FEED_NAME_LENGTH)).containing(FEED_NAME_LENGTH)?.index ?? 0;
  return (last > 0 ? start.slice(0, last) : start).toWellFormed();
}

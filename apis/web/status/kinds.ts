// Collects per-kind statistics from the destination and the broker, for the overview and the metrics.
import { setTimeout as sleep } from 'node:timers/promises';
import { type Activity, readActivity } from '../../../db/destination/activity.ts';
import {
  countRunning,
  countStates,
  countWaiting,
  type RunningCount,
  type StateCount,
  type WaitingCount,
} from '../../../db/destination/by-kind.ts';
import { type LaneState, readLanes } from '../../../db/destination/lanes.ts';
import { replyCodeOf } from '../../../rabbitmq/connection.ts';
import { intakeQueue, laneQueue, type Name } from '../../../rabbitmq/topology.ts';
import { inTime, shareReading } from '../../../runtime/abort.ts';
import { byKind, groupedBy, sumOf } from '../by-kind.ts';
import type { Services } from '../services.ts';
import type { KindOverview, LaneOverview } from './schema.ts';

export type KindFacts = Omit<KindOverview, 'verdict' | 'problems' | 'tables' | 'top_cause'>;
export type LaneFacts = LaneOverview & { kinds: string[] };
type KindServices = Pick<Services, 'pool' | 'deskPool' | 'lanes' | 'queues'>;

interface QueueState {
  ready: number;
  consumers: number;
}

export interface KindReads {
  states: readonly StateCount[];
  waiting: readonly WaitingCount[];
  running: readonly RunningCount[];
  activity: readonly Activity[];
  lanes: readonly LaneState[];
  /** Maps each lane to its queue state, or to undefined if the broker does not respond. */
  queues: ReadonlyMap<string, QueueState | undefined>;
}

/** Counting a large backlog is slow, so the result is cached for `REST_FACTOR` times the query duration, capped at `MAX_REST` milliseconds. */
const REST_FACTOR = 20;
const MAX_REST = 30_000;
/** Consumers briefly unsubscribe to change their prefetch limit, so if a queue has no consumers, check again after this many milliseconds. */
const RECHECK_DELAY = 250;

/** If `read` takes more than a second, falls back to the previous result, as long as that result is less than a minute old. */
export function orPrevious<T>(read: () => Promise<T>): () => Promise<T> {
  let previous: { value: T; at: number } | undefined;
  return async () => {
    const next = read().then((value) => (previous = { value, at: performance.now() }));
    const fallback = previous && performance.now() - previous.at < 60_000 ? previous : next;
    return ((await inTime(next, 1_000)) ?? (await fallback)).value;
  };
}

/** The returned function rejects if the destination cannot be read. */
export function createKindReader({ pool, deskPool, lanes, queues }: KindServices): () => Promise<KindReads> {
  const cachedFor = (took: number) => Math.min(took * REST_FACTOR, MAX_REST);
  const readWaiting = orPrevious(shareReading(() => countWaiting(deskPool), cachedFor));

  // A queue doesn't exist until its first consumer starts, so treat a 404 as an empty queue.
  const readQueue = (queue: Name): Promise<QueueState | undefined> =>
    queues
      .readQueue(queue)
      .catch((error: unknown) => (replyCodeOf(error) === 404 ? { ready: 0, consumers: 0 } : undefined));
  async function readLane(name: string, hasIntake: boolean): Promise<QueueState | undefined> {
    let own = await readQueue(laneQueue(name));
    if (own?.consumers === 0) own = await sleep(RECHECK_DELAY).then(() => readQueue(laneQueue(name)));
    const intake = own && hasIntake ? await readQueue(intakeQueue(name)) : { ready: 0 };
    return own && intake && { ...own, ready: own.ready + intake.ready };
  }

  return async () => {
    const known = await readLanes(pool);
    const ofLanes = [...lanes.all.keys()].map(async (name) => {
      const hasIntake = known.some((lane) => lane.name === name && lane.hasIntake);
      return [name, await readLane(name, hasIntake)] as const;
    });
    // Run these queries sequentially to leave connections free for requests.
    const readCounts = async () => ({
      states: await countStates(pool),
      running: await countRunning(pool),
      activity: await readActivity(pool),
    });
    const [counts, waiting, depths] = await Promise.all([readCounts(), readWaiting(), Promise.all(ofLanes)]);
    return { ...counts, waiting, lanes: known, queues: new Map(depths) };
  };
}

/** Formats times in ISO 8601, earliest first. */
const sorted = (times: readonly (Date | string | null)[]): string[] =>
  times.flatMap((time) => (time === null ? [] : new Date(time).toISOString())).sort();

/** Returns facts for the configured lanes and kinds, plus the `others` and any kinds that have dead or waiting messages. Kinds are sorted by name. */
export function factsOfKinds(
  reads: KindReads,
  { kinds, lanes }: Pick<Services, 'kinds' | 'lanes'>,
  others: Iterable<string> = [],
) {
  const states = new Map(byKind(reads.states, kinds));
  const waiting = new Map(byKind(reads.waiting, kinds));
  const running = new Map(byKind(reads.running, kinds));
  const activity = new Map(byKind(reads.activity, kinds));
  const configured = new Set([...kinds.values()].flatMap(({ name, standsFor }) => (standsFor ? [] : name)));
  const open = [...states].filter(([, own]) => own.some(({ state }) => state === 'dead' || state === 'waiting'));
  const laneNames = new Map([...configured].map((kind) => [kind, lanes.of(kind)]));
  const sharers = new Map(groupedBy([...configured], lanes.of));

  /** The broker only counts the deliveries of a lane. These may be lists, tickets or of other kinds, so they give a lower bound. */
  function countUnfinished(kind: string, waits: readonly WaitingCount[], inFlight: number) {
    const runs = running.get(kind) ?? [];
    const lane = laneNames.get(kind);
    const queued = lane === undefined ? 0 : reads.queues.get(lane)?.ready;
    const own = sharers.get(lane ?? '')?.length === 1 ? (queued ?? 0) - sumOf(waits, 'announced') : 0;
    const inBroker = Math.max(0, own) + Math.max(0, inFlight - sumOf(runs, 'withoutRow'));
    const retrying = Math.max(0, sumOf(waits, 'failed') - sumOf(runs, 'failed'));
    const rows = sumOf(waits, 'due') + sumOf(waits, 'retries') + sumOf(waits, 'blocked') + sumOf(waits, 'inWaits');
    return {
      waiting: Math.max(0, rows - retrying - sumOf(runs, 'running') + sumOf(runs, 'withoutRow')) + inBroker,
      waiting_in_broker: inBroker,
      waiting_is_exact: queued === 0,
      running: sumOf(runs, 'running'),
      retrying,
    };
  }

  const numbers = [...new Set([...configured, ...others, ...open.map(([kind]) => kind)])].sort().map((kind) => {
    const inState = (wanted: StateCount['state']) =>
      sumOf(states.get(kind)?.filter(({ state }) => state === wanted) ?? [], 'messages');
    // The waiting counts may be stale, so ignore them if the totals show that nothing is waiting.
    const waits = inState('waiting') > 0 ? (waiting.get(kind) ?? []) : [];
    const reports = activity.get(kind) ?? [];
    const attempts = (outcome: 'succeeded' | 'retrying' | 'dead') => sumOf(reports, outcome);
    const lastMinute = { succeeded: attempts('succeeded'), retrying: attempts('retrying'), dead: attempts('dead') };
    const [oldest = null] = sorted([...waits.map((one) => one.dueSince), ...reports.map((one) => one.oldestAt)]);
    return {
      kind,
      configured: configured.has(kind),
      rate: reports.length === 0 ? null : Math.round(sumOf(reports, 'rate') * 10) / 10,
      last_minute: reports.length === 0 ? null : lastMinute,
      last_active_at: sorted(reports.map(({ activeAt }) => activeAt)).at(-1) ?? null,
      ...countUnfinished(kind, waits, sumOf(reports, 'inFlight')),
      backlog: sumOf(waits, 'due') + sumOf(reports, 'inFlight'),
      oldest_waiting_at: oldest,
      retries: sumOf(waits, 'retries'),
      scheduled: sumOf(waits, 'scheduled'),
      blocked: sumOf(waits, 'blocked'),
      in_waits: sumOf(waits, 'inWaits'),
      stored: inState('stored'),
      dead: inState('dead'),
      discarded: inState('discarded'),
      replaced: sumOf(states.get(kind) ?? [], 'replaced'),
    };
  });

  function laneOf(name: string): LaneFacts {
    const users = numbers.filter(({ kind }) => laneNames.get(kind) === name);
    const state = reads.lanes.find((lane) => lane.name === name);
    const queue = reads.queues.get(name);
    return {
      name,
      kinds: lanes.kindsIn(name),
      shared: users.length > 1,
      queued: queue?.ready ?? null,
      consumers: queue?.consumers ?? null,
      oldest_waiting_at: sorted(users.map((user) => user.oldest_waiting_at))[0] ?? null,
      paused_at: state?.pausedAt?.toISOString() ?? null,
      paused_by: state?.pausedBy ?? null,
      waits_for: state?.service ?? null,
      waits_since: state?.since?.toISOString() ?? null,
    };
  }
  const all = new Map([...lanes.all.keys()].map((name) => [name, laneOf(name)]));
  const withLanes = numbers.map((one): KindFacts => ({ ...one, lane: all.get(laneNames.get(one.kind) ?? '') ?? null }));
  return { kinds: withLanes, lanes: [...all.values()] };
}

import type { Drift } from '../../../tables/schema/drift.ts';
import { type LaneState, readLanes } from '../../../db/destination/lanes.ts';
import { describeLoss, type Loss, readLosses } from '../../../db/destination/recovery/losses.ts';
import { countFailedDeletions, countSettled, readTotals, type Total } from '../../../db/destination/totals.ts';
import { readVerifications, type Verification } from '../../../tables/verify/verifications.ts';
import type { Pool } from '../../../db/pool.ts';
import { DEAD_LETTER_QUEUE } from '../../../rabbitmq/topology.ts';
import { shareReading } from '../../../runtime/abort.ts';
import type { TableResult } from '../../../tables/verify/result.ts';
import type { Kinds } from '../../../messages/message-kind.ts';
import { HTTP_SOURCE } from '../../../messages/outgoing.ts';
import { shownKeyOf } from '../../../messages/table-patterns.ts';
import type { Services } from '../services.ts';
import { sumOf } from '../by-kind.ts';
import type { ReceivingSource } from '../plugin.ts';
import { nothingOf, shownTotals } from '../totals/shown.ts';
import { type SchedulerCounts, restingOf } from '../scheduler/counts.ts';
import { createReceivedReader, exportReceived, receivedBalanceOf, type ReceivedSource } from './received.ts';
import type { Balance } from './schema.ts';
import { readSources, sentBy, type SourceAnswer, type StoppedTable } from './source-apis.ts';
import { judgeBalance, judgeSource, waitsFor } from './verdict.ts';

/** How long the balance is cached, in milliseconds. Computing it queries every server. */
const SHARED_FOR = 500;

export type BalanceServices = Pick<
  Services,
  'pool' | 'kinds' | 'queues' | 'readSchedulerCounts' | 'sourceApis' | 'metrics' | 'env' | 'logger'
>;

/** Returns a function that computes the balance. It cannot reuse the overview's cached counts, because the order of its reads matters. */
export function createBalanceReader(
  services: BalanceServices,
  receiving: readonly ReceivingSource[],
  readDrift: () => Promise<Drift[]>,
): () => Promise<Balance> {
  const { pool, kinds, queues, readSchedulerCounts, sourceApis, metrics, logger } = services;
  const readReceived = createReceivedReader(services, receiving);
  // With no webhooks or queues configured, these metrics only count one-off imports of dead letters, so a scrape need not wait for fresh values.
  exportReceived(metrics, readReceived, receiving.length > 0 ? undefined : 0);
  const hasSettled = createStillness();
  async function read() {
    const received = await readReceived();
    const [totals, failedDeletions, verifications, lanes, drift, lines, losses] = await Promise.all([
      readTotals(pool),
      countFailedDeletions(pool),
      readVerifications<TableResult>(pool).then((all) => all.map((one) => withShownKeys(kinds, one))),
      readLanes(pool),
      readDrift(),
      readSchedulerCounts(),
      readLosses(pool),
    ]);
    const depths = [queues.readReady(), queues.readInFlight(), queues.readyIn(DEAD_LETTER_QUEUE)];
    const [ready, inHand, deadLetters] = await Promise.all(depths);
    const sources = new Map<string, SourceState | undefined>();
    for (const [source, answer] of await readSources(sourceApis, logger))
      sources.set(source, answer && (await readSourceState(answer, pool)));
    // HTTP messages have no source table, so the destination's count serves as the row count.
    const own = totals.filter(({ source }) => source === HTTP_SOURCE);
    const rows = sumOf(own, 'messages');
    if (rows > 0) sources.set(HTTP_SOURCE, { rows, unpublished: 0, running: false });
    const reads = { totals, received, failedDeletions, verifications, lanes, drift, lines, losses, sources };
    const balance = balanceOf({ ...reads, queues: { ready, inHand, deadLetters } }, hasSettled, new Date());
    return { ...balance, ...queues.note };
  }
  return shareReading(read, (took) => SHARED_FOR - took);
}

export function withShownKeys(kinds: Kinds, verification: Verification<TableResult>): Verification<TableResult> {
  const { result } = verification;
  const examples = result.examples.map((one) => ({ ...one, key: shownKeyOf(kinds, verification, one.key) }));
  return { ...verification, result: { ...result, examples } };
}

interface SourceState {
  rows: number;
  unpublished: number;
  running: boolean;
  changed?: number;
  /** The source's latest publishing run, set only while changes are pending. It reveals progress on row updates, which leave the counts unchanged. */
  run?: unknown;
  sent?: number;
  /** The progress of the current snapshot. */
  walk?: NonNullable<Balance['sources'][number]['walk']> | null;
  stopped?: StoppedTable[];
  /** One entry per table and kind. */
  tables?: { table: string; kind: string }[];
}

async function readSourceState(answer: SourceAnswer, pool: Pool): Promise<SourceState> {
  const { rows, unpublished, state, tables, stopped, dropped = [] } = answer;
  const sent = sentBy(answer);
  const snapshots = tables.flatMap(({ table, walk }) =>
    walk && !stopped.some((one) => one.table === table) ? [{ table, ...walk }] : [],
  );
  const changed = sumOf(tables, 'changed');
  const running = state === 'running' || snapshots.length > 0;
  const droppedKinds = dropped.flatMap(({ kinds }) => kinds);
  return {
    rows: rows + (await countKept(pool, droppedKinds)),
    unpublished,
    changed,
    running,
    walk: snapshots[0] ?? null,
    tables,
    ...(changed > 0 && { run: answer.run }),
    ...(sent > 0 && { sent }),
    ...(stopped.length > 0 && { stopped }),
  };
}

/** Counts the rows kept in copies of dropped tables. The source can no longer count them, so the destination's numbers are used. */
async function countKept(pool: Pool, kinds: readonly string[]): Promise<number> {
  if (kinds.length === 0) return 0;
  const settled = await countSettled(pool);
  const own = kinds.flatMap((kind) => settled.get(kind) ?? []);
  return sumOf(own, 'stored') + sumOf(own, 'failed') + sumOf(own, 'filtered');
}

function stateOfReceived({ received, queues }: ReceivedSource): SourceState | undefined {
  if (queues.some(({ state }) => state === 'unreachable')) return undefined;
  const backlog = queues.reduce((sum, queue) => sum + (queue.backlog ?? 0), 0);
  return { rows: received + backlog, unpublished: backlog, running: false };
}

/** The inputs to the balance. Read `totals` before the sources' counts, or rows settled between the two reads would make `in_flight` negative. */
export interface BalanceReads {
  totals: readonly Total[];
  /** Counts for webhook and queue sources. These override the matching `totals`, which were read at a different time. */
  received?: readonly ReceivedSource[];
  /** Maps each source to the number of dead letters for its deleted rows. */
  failedDeletions?: ReadonlyMap<string, number>;
  lanes?: readonly Pick<LaneState, 'name' | 'service'>[];
  drift?: readonly Drift[];
  lines?: SchedulerCounts;
  losses?: readonly Loss[];
  verifications?: readonly Verification<TableResult>[];
  /** Broker queue depths. The first two are the ready and the unacknowledged messages, summed over all lanes and the quarantine. */
  queues: { ready: number | undefined; inHand: number | undefined; deadLetters: number | undefined };
  /** The state of each source with an API; undefined if the API does not respond. */
  sources: ReadonlyMap<string, SourceState | undefined>;
}

/** Computes each source's balance. Rows count as missing only after the counts have stopped changing for a while, which `hasSettled` reports. */
export function balanceOf(reads: BalanceReads, hasSettled: (what: string) => boolean, now: Date): Balance {
  const { queues } = reads;
  const totals = shownTotals(reads.totals, undefined, now);
  const resting = totals.sources.map((one) => restingOf(one, reads.lines));
  const waiting = resting.reduce((left, { scheduled, blocked }) => left - scheduled - blocked, totals.waiting.count);
  const receivers = new Map(reads.received?.map((receiver) => [receiver.source, receiver]));
  const states = new Map(reads.sources);
  for (const [source, receiver] of receivers) states.set(source, stateOfReceived(receiver));
  const counted = new Map(totals.sources.map((one) => [one.source, one]));
  const active = [
    ...totals.sources.filter((one) => one.stored > 0),
    ...reads.totals.filter((one) => one.reason === 'replaced'),
    ...resting.filter((one) => one.scheduled + one.blocked > 0),
  ];
  const known = new Set([...states.keys(), ...active.map(({ source }) => source)]);
  const sources = [...known].sort().map((source) => {
    const receiver = receivers.get(source);
    const own = receiver ?? counted.get(source) ?? nothingOf(source);
    const { stored, dead, discarded } = own;
    const { scheduled, blocked, inWaits } = restingOf(own, reads.lines);
    const state = states.get(source);
    const { tables, ...counts } = state ?? { running: null, rows: null, unpublished: null, tables: undefined };
    const verified = reads.sources.has(source) ? verifiedOf(source, tables, reads.verifications) : [];
    const drift = reads.drift?.flatMap(({ table, reason, ...one }) => (one.source === source ? { table, reason } : []));
    const failedDeletions = reads.failedDeletions?.get(source) ?? 0;
    const withReason = (reason: string) => reads.totals.filter((one) => one.source === source && one.reason === reason);
    const filtered = sumOf(withReason('filtered'), 'messages');
    const replaced = receiver?.replaced ?? sumOf(withReason('replaced'), 'messages');
    const accounted = stored + dead + discarded + filtered + replaced + scheduled + blocked - failedDeletions;
    return {
      source,
      has_api: states.has(source),
      reachable: state !== undefined,
      ...counts,
      ...(drift && drift.length > 0 && { drift }),
      ...(verified.length > 0 && { verified }),
      ...(receiver && {
        received: { ...receivedBalanceOf(receiver), waiting: receiver.waiting - scheduled - blocked },
      }),
      stored,
      dead,
      discarded,
      ...(filtered > 0 && { filtered }),
      ...(replaced > 0 && { replaced }),
      ...(scheduled > 0 && { scheduled }),
      ...(inWaits > 0 && { in_waits: inWaits }),
      ...(blocked > 0 && { blocked }),
      // Unknown if a table is stopped, because its rows may be missing from the count.
      in_flight: state === undefined || state.stopped ? null : state.rows - state.unpublished - accounted,
    };
  });
  // Invalid messages can claim any source name, so names that appear only in dead letters are grouped as unknown.
  const unrecognized = totals.sources.filter(({ source }) => !known.has(source));
  const unknown = { dead: sumOf(unrecognized, 'dead'), discarded: sumOf(unrecognized, 'discarded') };
  const isCurrent = [...states.values()].every((state) => !state?.changed);
  const received = sources.flatMap((source) => source.received ?? []);
  const addsUp = isCurrent && sources.every(({ in_flight: inFlight }) => (inFlight ?? 0) === 0);
  const counts = sources.map((source) => ({ ...source, verified: undefined, received: undefined }));
  const isStill = hasSettled(JSON.stringify([counts, unknown, waiting, queues.ready]));
  const held = reads.lanes?.flatMap(({ name: lane, service }) => (service === null ? [] : { lane, service })) ?? [];
  const quiet =
    sources.every(({ running }) => running !== true) &&
    received.every((one) => one.waiting === 0 && one.queues.every((queue) => !queue.backlog && !waitsFor(queue))) &&
    waiting === 0 &&
    // Scheduled messages normally don't keep the system from being quiet. They do while a lane is held, as they may be waiting for an unavailable table.
    (held.length === 0 || resting.every(({ scheduled }) => scheduled === 0)) &&
    queues.ready === 0 &&
    (addsUp || (queues.inHand === 0 && isStill));
  const asked = sources.filter((source) => source.has_api);
  const isKnown = quiet && asked.length > 0 && asked.every(({ reachable }) => reachable);
  // Some problems, such as a stopped table, make the system unbalanced even while messages are still in flight.
  const isOff = sources.some((one) =>
    ['stopped', 'different', 'unaccounted'].includes(judgeSource({ ...one, difference: null })),
  );
  // The counts are in the database, so they still add up after it has gone back in time.
  const loss = reads.losses?.find(({ server }) => server === 'destination');
  const compared = sources.map((source) => ({ ...source, difference: quiet ? source.in_flight : null }));
  const balance = {
    as_of: now.toISOString(),
    quiet,
    balanced: isOff || loss ? false : isKnown ? addsUp : null,
    ...(loss && { lost: describeLoss(loss) }),
    sources: compared.map((source) => ({ ...source, verdict: judgeSource(source) })),
    unknown,
    queues: {
      primary_queue: queues.ready ?? null,
      in_hand: queues.inHand ?? null,
      dlq_queue: queues.deadLetters ?? null,
      retries: waiting,
      ...(held.length > 0 && { held }),
    },
  };
  return { ...balance, verdict: judgeBalance(balance) };
}

/** Returns the latest verification for each current table. `tables` is undefined if the source is unreachable. */
function verifiedOf(source: string, tables: SourceState['tables'], all: BalanceReads['verifications'] = []) {
  const own = all.filter((one) => one.source === source);
  return (tables ?? own).map(({ table, kind }) => {
    const latest = own.find((one) => one.table === table && one.kind === kind);
    return { table, kind, at: latest?.endedAt.toISOString() ?? null, result: latest?.result ?? null };
  });
}

/** How long counts must be stable before rows are reported missing, in ms. The broker's unacknowledged count can lag by up to 10 s. */
const STILL = 12_000;

export function createStillness(clock: () => number = Date.now) {
  let previous: string | undefined;
  let since = 0;
  return (what: string): boolean => {
    const now = clock();
    if (what !== previous) since = now;
    previous = what;
    return now - since >= STILL;
  };
}

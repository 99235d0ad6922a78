// Gathers the system state that is shared by the overview and all notification channels. problems.ts interprets it.
import { readTopCauses } from '../../../db/destination/by-kind.ts';
import { readFloods } from '../../../desk/store/floods.ts';
import { countUnknownFates, type UnknownFates } from '../../../db/destination/dead-letters/fates.ts';
import { readWaitingRedrives, type WaitingRedrive } from '../../../db/destination/dead-letters/operations.ts';
import { learnVirtualHosts } from '../../../desk/store/origins.ts';
import { readRetryControls, type RetryControl } from '../../../desk/store/retry-controls.ts';
import { type Loss, readLosses } from '../../../db/destination/recovery/losses.ts';
import { findOverdue } from '../../../db/destination/scheduler/keyed-schedules.ts';
import { countDeclined, type DeclinedCount } from '../../../db/destination/steps/declined.ts';
import { type BlockedWaits, countBlockedWaits } from '../../../db/destination/waits/links.ts';
import { withClient } from '../../../db/pool.ts';
import { causeOf } from '../../../messages/cause.ts';
import { isForeign, namesOf, namesOfForeign } from '../../../messages/message-kind.ts';
import { filledIn } from '../../../messages/table-names.ts';
import { shareReading } from '../../../runtime/abort.ts';
import { logFailure } from '../../../runtime/programming-errors.ts';
import { learnTables } from '../../../tables/schema/descriptions.ts';
import { type Drift, readDrift } from '../../../tables/schema/drift.ts';
import type { TableResult } from '../../../tables/verify/result.ts';
import { readVerifications } from '../../../tables/verify/verifications.ts';
import { type BalanceServices, createBalanceReader } from '../balance/balance.ts';
import type { Balance } from '../balance/schema.ts';
import { readSources } from '../balance/source-apis.ts';
import { byKind, currentName, sumOf } from '../by-kind.ts';
import type { QueueNotice } from '../../../rabbitmq/foreign/report.ts';
import { receivingSourcesOf, webPartsOf } from '../plugin.ts';
import { countsByLane, type SchedulerCount } from '../scheduler/counts.ts';
import { showSchedules } from '../scheduler/schedules.ts';
import type { Monitored, Services } from '../services.ts';
import { type Failures, readRetryFacts, readStreaks, type RetryFacts, withErrors } from './failures.ts';
import { createKindReader, factsOfKinds, type KindFacts, type LaneFacts, orPrevious } from './kinds.ts';
import { type KnownFacts, readKnownFacts } from './known-facts.ts';
import { LATE } from './late.ts';
import type { KindOverview } from './schema.ts';
import { factsOfTables, type TableFacts, type TableReads } from './tables.ts';

export interface Facts extends Monitored, Pick<TableReads, 'answers' | 'verifications'>, Pick<Services, 'sources'> {
  now: Date;
  losses: readonly Loss[];
  /** The kinds that send dead letters back to other programs. */
  sendingBack?: readonly string[];
  waitingRedrives?: readonly WaitingRedrive[];
  retryControls?: readonly RetryControl[];
  /** Undefined if the read failed, or if no kind sends letters back. */
  retries?: RetryFacts | undefined;
  /** Undefined if the read failed. */
  queueNotices?: readonly QueueNotice[] | undefined;
  /** The sources from which we hold too many letters to read more. Undefined if the read failed. */
  floods?: readonly { kind: string; source: string; letters: number }[] | undefined;
  /** Undefined if the read failed. */
  unknownFates?: readonly UnknownFates[] | undefined;
  /** Undefined if no kind sends letters back. */
  known?: KnownFacts | undefined;
  /** Why each source last failed to answer. */
  sourceErrors: ReadonlyMap<string, string>;
  kinds: readonly (KindFacts & Pick<KindOverview, 'top_cause'>)[];
  lanes: readonly LaneFacts[];
  /** Undefined if the read failed. */
  failures: readonly Failures[] | undefined;
  tables: readonly TableFacts[];
  /** Keyed by lane. This field, `blockedWaits`, `declined`, `drift` and `balance` are each undefined if the read failed. */
  scheduler: ReadonlyMap<string, Pick<SchedulerCount, 'blocked' | 'blockedGroups' | 'heldGroups'>> | undefined;
  blockedWaits: readonly BlockedWaits[] | undefined;
  declined: readonly DeclinedCount[] | undefined;
  /** The earliest overdue time among the keyed schedules of each kind. Undefined if the read failed. */
  overdue: ReadonlyMap<string, Date> | undefined;
  drift: readonly Drift[] | undefined;
  balance: Pick<Balance, 'sources'> | undefined;
}

/** Computes a cache TTL: `factor` times the read duration, clamped between `shortest` and `longest` milliseconds. */
const sharedFor = (factor: number, shortest: number, longest: number) => (took: number) =>
  Math.min(longest, Math.max(shortest, took * factor));

/** The overview lists at most this many unconfigured kinds (those with the most dead letters), because publishers can send any kind name. */
const MAX_UNKNOWN = 50;

/** Creates the readers shared by routes, metrics and notifications. Each reader rejects if the destination cannot be read. */
export async function createHealth(
  services: BalanceServices & Pick<Services, 'deskPool' | 'lanes' | 'sources' | 'monitor' | 'masking'>,
) {
  const { pool, kinds, sources = {}, sourceApis, logger } = services;
  // Sources report schema-qualified table names, so qualify these names too.
  const named = Object.entries(sources).flatMap(([source, { attached }]) =>
    (attached?.tables ?? []).map((target) => ({ ...target, table: filledIn(target.table, ''), source })),
  );
  const readKinds = createKindReader(services);
  const sourceErrors = new Map<string, string>();
  const readAnswers = shareReading(() => readSources(sourceApis, logger, sourceErrors), sharedFor(5, 1_500, 10_000));
  const readDrifts = shareReading(
    () => withClient(pool, (client) => readDrift(client, kinds)),
    sharedFor(30, 0, 60_000),
  );
  const readBlockedWaits = async () =>
    byKind(await countBlockedWaits(services.deskPool), kinds).flatMap(([kind, own]) =>
      own[0] ? { ...own[0], kind, waiters: sumOf(own, 'waiters') } : [],
    );
  const readDeclined = async () =>
    byKind(await countDeclined(services.deskPool), kinds).flatMap(([kind, own]) => {
      const steps = [...new Set(own.flatMap((one) => one.steps))];
      return own[0] ? { ...own[0], kind, steps, messages: sumOf(own, 'messages') } : [];
    });
  async function readOverdue(): Promise<Map<string, Date>> {
    const lanes = [...kinds.values()].flatMap((kind) =>
      namesOf(kind).map((name) => [name, services.lanes.of(kind.name)] as const),
    );
    const found = await findOverdue(services.deskPool, LATE, Object.fromEntries(lanes));
    return new Map(
      byKind(found, kinds).map(([kind, own]) => [kind, new Date(Math.min(...own.map(({ since }) => since.getTime())))]),
    );
  }
  async function readQueueNotices(): Promise<QueueNotice[]> {
    const { env } = services;
    const reading = (await webPartsOf(kinds)).flatMap(
      (part) => (env && part.noticesOfQueues?.(kinds, env, pool)) ?? [],
    );
    return (await Promise.all(reading)).flat();
  }
  async function readAllFloods() {
    const floods = [];
    for (const kind of kinds.values())
      for (const [source, letters] of isForeign(kinds, kind.name)
        ? await readFloods(services.deskPool, namesOf(kind))
        : [])
        floods.push({ kind: kind.name, source, letters });
    return floods;
  }
  const readUnknownFates = async () =>
    (await countUnknownFates(services.deskPool)).map((one) => ({
      ...one,
      kinds: [...new Set(one.kinds.map((kind) => currentName(kind, kinds)))],
    }));
  const readBalance = createBalanceReader(services, await receivingSourcesOf(kinds), readDrifts);

  /** Makes a read best-effort, so that the other facts are still reported if it is slow or fails. */
  function optional<T>(name: string, read: () => Promise<T>) {
    const log = (err: unknown): undefined => {
      logFailure(logger, { err }, `the health check could not read the ${name}`);
    };
    return orPrevious(() => read().catch(log));
  }
  const parts = {
    scheduler: optional('scheduler', async () => countsByLane(await services.readSchedulerCounts(), services)),
    waits: optional('waits', shareReading(readBlockedWaits, sharedFor(20, 0, 30_000))),
    declined: optional('declined messages', shareReading(readDeclined, sharedFor(20, 0, 30_000))),
    overdue: optional('schedules', shareReading(readOverdue, sharedFor(20, 0, 30_000))),
    retries: optional(
      'retries',
      shareReading(() => readRetryFacts(services.deskPool, kinds), sharedFor(20, 0, 30_000)),
    ),
    queueNotices: optional('queues of the patterns', readQueueNotices),
    floods: optional('floods', shareReading(readAllFloods, sharedFor(20, 0, 30_000))),
    unknownFates: optional('letters of unknown fate', shareReading(readUnknownFates, sharedFor(20, 0, 30_000))),
    drift: optional('drift', readDrifts),
    streaks: optional(
      'failures',
      shareReading(() => readStreaks(services), sharedFor(20, 0, 30_000)),
    ),
    balance: optional('balance', shareReading(readBalance, sharedFor(10, 5_000, 15_000))),
  };

  async function readFacts(): Promise<Facts> {
    const matched = await learnTables(pool, kinds);
    await learnVirtualHosts(pool, kinds);
    const known = [...named, ...matched].map(({ source, table, kind }) => ({ source, table, kind: kind.name }));
    // Run this query first, so that a destination outage causes one error rather than one per reader.
    const verifications = await readVerifications<TableResult>(pool);
    const reading = [readKinds(), readAnswers(), parts.scheduler(), parts.drift(), parts.balance()] as const;
    const [reads, answers, scheduler, drift, balance, blockedWaits, declined, monitored] = await Promise.all([
      ...reading,
      parts.waits(),
      parts.declined(),
      services.monitor.read(),
    ]);

    // This follows the totals at once, and is not cached, because we subtract the known letters from them.
    const knownFacts = namesOfForeign(kinds).length > 0 ? await readKnownFacts(services.deskPool, kinds) : undefined;
    const overdue = await parts.overdue();
    const { kinds: all, lanes } = factsOfKinds(reads, services, overdue?.keys());
    const unknown = all.filter(({ configured }) => !configured).sort((a, b) => b.dead - a.dead);
    const omitted = new Set(unknown.slice(MAX_UNKNOWN).map(({ kind }) => kind));
    const names = reads.states.map(({ kind }) => [kind, currentName(kind, kinds)] as const);
    const showsErrors = (await services.masking?.isDone()) ?? true;
    const causes = showsErrors
      ? await readTopCauses(pool, new Map(names.filter(([, name]) => !omitted.has(name))))
      : [];
    const streaks = await parts.streaks();
    const failures = streaks && (await withErrors(streaks, pool, showsErrors));
    const losses = await readLosses(pool);
    const sendingBack = namesOfForeign(kinds);
    const waitingRedrives = sendingBack.length > 0 ? await readWaitingRedrives(pool) : [];
    const retryControls = sendingBack.length > 0 ? await readRetryControls(pool) : [];
    const retries = sendingBack.length > 0 ? await parts.retries() : undefined;
    const queueNotices = sendingBack.length > 0 ? await parts.queueNotices() : [];
    const floods = await parts.floods();
    const unknownFates = sendingBack.length > 0 ? await parts.unknownFates() : [];
    const schedules = await showSchedules(services);
    const shown = all.flatMap((one) => {
      const schedule = schedules.get(one.kind);
      const top = causes.find(({ kind }) => kind === one.kind);
      const cause = top && { cause_key: top.causeKey, cause: causeOf(top.errorMessage), count: top.letters };
      return omitted.has(one.kind) ? [] : { ...one, top_cause: cause ?? null, ...(schedule && { schedule }) };
    });
    const tables = factsOfTables({ answers, known, states: reads.states, verifications }, kinds);
    const ofSources = { tables, sources, answers, sourceErrors, verifications };
    const ofLetters = { sendingBack, waitingRedrives, retryControls, retries, queueNotices, floods, unknownFates };
    const ofParts = { scheduler, blockedWaits, declined, overdue, drift, balance, ...ofLetters, known: knownFacts };
    return { ...monitored, ...ofSources, ...ofParts, now: new Date(), losses, failures, kinds: shown, lanes };
  }
  return { readKinds, readBalance, readFacts: shareReading(readFacts, sharedFor(2, 1_500, 5_000)) };
}
export type Health = Awaited<ReturnType<typeof createHealth>>;

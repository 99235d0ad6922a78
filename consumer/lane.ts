import type { ConsumerShares } from '../db/destination/budgets.ts';
import { poolFor } from '../db/shared-pool.ts';
import type { Around } from '../messages/around.ts';
import { sendingOf } from '../messages/follow-ups.ts';
import type { Services } from '../messages/services.ts';
import { messagingAttributes } from '../rabbitmq/spans.ts';
import { type OwnName, realName } from '../rabbitmq/topology.ts';
import type { Closers } from '../runtime/lifecycle.ts';
import type { Tracing } from '../runtime/tracing.ts';
import type { ConsumerSetup } from './configuration.ts';
import type { Needs } from './context.ts';
import { createInterrupted, type InterruptedContext } from './interrupted.ts';
import type { Events } from './observers/events.ts';
import { createOtherKinds, type OtherKinds, passOnOtherKinds } from './other-kinds.ts';
import { declineOtherSteps } from './other-steps.ts';
import { createOutageHold, type OutageHold } from './outage/hold.ts';
import type { Outlet } from './pipeline/after-settling.ts';
import { createWrap } from './pipeline/around.ts';
import { type Attempts, type AttemptsContext, createAttempts } from './pipeline/attempt.ts';
import type { Extension } from './pipeline/extension.ts';
import type { Feed } from './pipeline/feed.ts';
import { readLargeBodies } from './pipeline/large-bodies.ts';
import { type Pipeline, runPipeline } from './pipeline/pipeline.ts';
import { openQueries } from './pipeline/queries.ts';
import { openStores } from './pipeline/stores.ts';
import { createTraces } from './pipeline/traces.ts';
import { screenRows } from './quarantine/reading.ts';
import { isSuspect } from './quarantine/suspicion.ts';
import { createAccept, isForScheduler } from './scheduler/accept.ts';
import { skipAliasedMessages } from './scheduler/aliases.ts';
import { replaceCanceledMessages } from './scheduler/canceled.ts';
import { countCanceledAttempts } from './scheduler/canceled-attempts.ts';
import { createJobs, type JobsContext } from './scheduler/jobs.ts';
import { createLeaseKeeper } from './scheduler/keeper.ts';
import { holdGroups, type Leases } from './scheduler/leases.ts';
import { countCrashesOfLongJobs } from './scheduler/long-jobs.ts';
import { createOverruns } from './scheduler/overruns.ts';
import { createPump, type Pump, type PumpContext } from './scheduler/pump.ts';
import { awaitTimelyEvents, readWaitResults } from './scheduler/waits.ts';
import { createWakeUps } from './scheduler/wake-ups.ts';
import { createStrays, repeatAfterLateAttempts } from './tables/late-attempts.ts';
import { recordReplacedVersions } from './tables/supersede.ts';
import { createTables } from './tables/tables.ts';
import { unlessFrozen } from './tasks/retention.ts';
import { createSampler } from './sampler.ts';
import type { ShortRun } from './until-idle/run.ts';

/** Creates the state that outlives a session. */
export function createState(
  context: Parameters<typeof createTables>[0] & Needs<'configuration'> & InterruptedContext & Partial<Needs<'wakeUps'>>,
) {
  const interrupted = createInterrupted(context);
  return {
    tables: createTables({ ...context, migrates: context.configuration.migrates }),
    strays: createStrays(),
    interrupted,
    ...createSampler({ ...context, interrupted }),
    wakeUps: context.wakeUps ?? createWakeUps(),
    keeper: createLeaseKeeper(context.configuration),
  };
}
export type State = ReturnType<typeof createState>;

/** Dependencies shared by all lanes in a process. */
export interface SharedContext extends ConsumerSetup, Outlet, State, Needs<'pool' | 'metrics' | 'logger' | 'cutOff'> {
  shares: ConsumerShares;
  events: Events;
  services: Services;
  around: Around | undefined;
  tracing?: Tracing | undefined;
  /** Set if the consumer runs only until it is idle. */
  shortRun?: ShortRun | undefined;
}

/** What the attempts of a lane or of its quarantine need. */
export type LaneContext = AttemptsContext &
  Pick<SharedContext, 'keeper' | 'wakeUps' | 'trust' | 'shortRun'> & { isQuarantine?: boolean };
export interface PipelineContext extends LaneContext, PumpContext {
  lane: PumpContext['lane'];
  /** Receives the lane's limiter, so that the caller can pause the lane. */
  onLimiter: (limiter: Pipeline['limiter']) => void;
  onPump?: (pump: Pump) => void;
}
export type OpenFeed = (pipeline: Pipeline, context: PipelineContext & { otherKinds: OtherKinds }, pump: Pump) => Feed;

/** Runs a lane's pipeline with the scheduler as a feed, and with a second feed if there is one. */
export const runLane = (given: PipelineContext, openFeed?: OpenFeed): Promise<void> =>
  runPipeline({ ...given, otherKinds: createOtherKinds(given, given.lane.name) }, (pipeline, context) => {
    const pump = createPump(pipeline, context);
    context.onPump?.(pump);
    context.onLimiter(pipeline.limiter);
    return {
      attempts: assembleAttempts({ ...context, onSteady: pipeline.limiter.steady }, pump.leases, pump.extension),
      feeds: openFeed ? [pump.feed, openFeed(pipeline, context, pump)] : [pump.feed],
    };
  });

/** Combines the steps of an attempt with the features that only some messages need. */
export function assembleAttempts(
  context: LaneContext & JobsContext & { otherKinds: OtherKinds },
  leases: Leases,
  ofFeed: Extension = {},
): Attempts {
  const { kinds, lanes, hold, tables, otherKinds } = context;
  const jobs = createJobs(context, leases);
  const overruns = createOverruns(context, leases);
  return createAttempts(context, {
    extensions: [
      screenRows(context, (id) => context.isQuarantine === true || isSuspect(leases.get(id)?.expiries ?? 0)),
      context.traces?.extension ?? {},
      skipAliasedMessages(context),
      jobs.extension,
      readWaitResults(context),
      readLargeBodies(context),
      countCrashesOfLongJobs(context, leases),
      replaceCanceledMessages(context),
      countCanceledAttempts(context),
      holdGroups(leases),
      repeatAfterLateAttempts(context),
      passOnOtherKinds(context, otherKinds),
      declineOtherSteps(context),
      awaitTimelyEvents(context),
      recordReplacedVersions(context),
      { beforeRunning: ({ run }) => hold(() => tables.prepare(run)) },
      ofFeed,
    ],
    isForScheduler: (message) => isForScheduler(message, kinds, lanes),
    accept: createAccept(context),
    onStart: leases.start,
    jobOf: jobs.get,
    countSteadyJobs: jobs.countSteady,
    onTimeout: overruns.add,
    overrunOf: overruns.of,
  });
}

export function openHold(
  context: Needs<'configuration' | 'kinds' | 'logger' | 'cutOff'>,
  closers: Closers,
  onOutage: (reason: string | undefined) => void = () => undefined,
): OutageHold {
  const hold = createOutageHold({ ...context, limit: context.configuration.outageHold, onOutage });
  return unlessFrozen(hold, context.kinds, closers);
}

/** Opens the handler and store connection pools for a lane or its quarantine, and returns the context for running attempts. */
export function openLane(
  shared: SharedContext,
  { name, queue, concurrency, hold }: { name: string; queue: OwnName; concurrency: number; hold: OutageHold },
  closers: Closers,
): Omit<LaneContext, 'lane'> {
  const { configuration, pool, decide, logger, cutOff, services } = shared;
  const { destinationUrl, storeTimeout, handlerTimeout, rabbitmq } = configuration;
  const describe = (kind: string) => ({
    ...messagingAttributes('process', kind, realName(rabbitmq, queue), rabbitmq.url),
    ...shared.spanAttributes,
  });
  const traces = shared.tracing && createTraces(shared.tracing, describe);
  const wrap = createWrap(shared.around, traces?.inSpan);
  const sending = sendingOf(shared.kinds, shared.lanes.of, traces?.parentOfFollowUp);
  const common = { pool, hold, decide, sending, logger, cutOff, wrap, services };
  const shares = shared.shares.lane();
  const { close, ...queries } = openQueries(destinationUrl, 'consumer: query', { ...common, share: shares.query });
  closers.push(`query pool of ${name}`, close);
  const forStores = { ...common, share: shares.store, timeout: storeTimeout, concurrency };
  const stores = openStores(destinationUrl, 'consumer: store', { ...forStores, interrupted: shared.interrupted });
  closers.push(`store pool of ${name}`, stores.close);
  const lanePool = poolFor(pool, shares.settling);
  return { ...shared, ...common, ...queries, stores, lanePool, traces, timeout: handlerTimeout };
}

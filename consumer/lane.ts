import type { ConsumerShares } from '../db/destination/budgets.ts';
import { poolFor } from '../db/shared-pool.ts';
import type { Pool } from '../db/pool.ts';
import type { Around } from '../messages/around.ts';
import { sendingOf } from '../messages/follow-ups.ts';
import type { Services } from '../messages/services.ts';
import { type OwnName, realName } from '../rabbitmq/topology.ts';
import type { Closers } from '../runtime/lifecycle.ts';
import type { Logger } from '../runtime/logger.ts';
import type { Tracing } from '../runtime/tracing.ts';
import { createWrap } from './pipeline/around.ts';
import type { AttemptsContext } from './pipeline/attempt.ts';
import type { Broker } from './broker/broker.ts';
import type { Claims } from './claims.ts';
import type { ConsumerSetup } from './configuration.ts';
import type { PublishContext } from './pipeline/after-settling.ts';
import type { Strays } from './tables/late-attempts.ts';
import type { WakeUps } from './scheduler/wake-ups.ts';
import type { LeaseKeeper } from './scheduler/keeper.ts';
import type { Events } from './observers/events.ts';
import { createTally } from './broker/tally.ts';
import type { OutageHold } from './outage/hold.ts';
import { openQueries } from './pipeline/queries.ts';
import { openStores } from './pipeline/stores.ts';
import type { Tables } from './tables/tables.ts';
import { createTraces } from './pipeline/traces.ts';

/** Dependencies shared by all lanes in a process. */
export interface SharedContext extends Omit<ConsumerSetup, 'listeners'> {
  pool: Pool;
  shares: ConsumerShares;
  broker: Broker;
  tables: Tables;
  strays: Strays;
  claims: Claims;
  wakeUps: WakeUps;
  keeper: LeaseKeeper;
  events: Events;
  services: Services;
  around: Around | undefined;
  tracing?: Tracing | undefined;
  logger: Logger;
  /** Aborts handlers and any pending server calls. */
  cutOff: AbortSignal;
}

/** Builds the context for publishing records, tickets and dead letters. `cutOff` aborts pending publishes. */
export function publishContextOf(shared: SharedContext, cutOff: AbortSignal): PublishContext {
  const { kinds, lanes, trust, maxAttemptsOf, broker, events } = shared;
  const publish = broker.publisherFor(cutOff);
  const record: PublishContext['record'] = (records) => events.record(records, publish);
  const tally = createTally(publish, shared);
  return { kinds, lanes, trust, maxAttemptsOf, transport: broker.transport, publish, record, tally };
}

/** Opens the handler and store connection pools for a lane or its quarantine, and returns the context for running attempts. */
export function openLane(
  shared: SharedContext,
  { name, queue, concurrency, hold }: { name: string; queue: OwnName; concurrency: number; hold: OutageHold },
  closers: Closers,
): Omit<AttemptsContext, 'lane'> & Pick<SharedContext, 'keeper'> {
  const { configuration, pool, tables, strays, wakeUps, keeper, events, decide, logger, cutOff } = shared;
  const { destinationUrl, storeTimeout, handlerTimeout, attemptLogTtl, rabbitmq } = configuration;
  const traces = shared.tracing && createTraces(shared.tracing, realName(rabbitmq, queue), rabbitmq.url);
  const wrap = createWrap(shared.around, traces?.inSpan);
  const sending = sendingOf(shared.kinds, shared.lanes.of, traces?.parentOfFollowUp);
  const common = { pool, hold, decide, sending, logger, cutOff, wrap, services: shared.services };
  const shares = shared.shares.lane();
  const { close, ...queries } = openQueries(destinationUrl, 'consumer: query', { ...common, share: shares.query });
  closers.push(`query pool of ${name}`, close);
  const stores = openStores(destinationUrl, 'consumer: store', {
    ...common,
    share: shares.store,
    timeout: storeTimeout,
    concurrency,
  });
  closers.push(`store pool of ${name}`, stores.close);
  return {
    ...common,
    ...queries,
    ...publishContextOf(shared, cutOff),
    stores,
    lanePool: poolFor(pool, shares.settling),
    tables,
    strays,
    claims: shared.claims,
    wakeUps,
    keeper,
    events,
    traces,
    timeout: handlerTimeout,
    ttl: attemptLogTtl,
  };
}

import { randomUUID } from 'node:crypto';
import { type Check, type CheckedLane, checkForWork } from '../db/destination/check.ts';
import { reportBacklogs, reportCheckpoint, reportHolds } from '../db/destination/lanes.ts';
import type { Message } from '../messages/message.ts';
import type { Subscription } from '../rabbitmq/subscription.ts';
import { inTime } from '../runtime/abort.ts';
import type { Task } from '../runtime/tasks.ts';
import type { Needs } from './context.ts';
import type { Limiter, Hold } from './pipeline/limiter.ts';
import { POLL_INTERVAL } from './scheduler/keeper.ts';
import type { Tables } from './tables/tables.ts';

/** How often to renew reported holds so that they don't expire, in milliseconds. */
const HOLD_REPORT_INTERVAL = 20_000;
/** Tell the sweeper that a lane has a backlog once it has been full for this many milliseconds. Shorter waits never make a message overdue. */
const BACKLOG_AFTER = 3_000;

/**
 * A checkpoint is a request from `verify` to report when a lane has finished the deliveries received so far. This tracks the latest
 * request. Once we have reported, we unset `isReached`.
 */
interface Checkpoint {
  subscription: Pick<Subscription, 'checkpoint'>;
  number?: number;
  isReached?: (() => boolean) | undefined;
}

interface LaneStatesContext extends Needs<'pool' | 'wakeUps' | 'keeper' | 'metrics' | 'logger'> {
  consumerId: string;
  tables: Pick<Tables, 'holds'>;
}

/**
 * Syncs this consumer's lane state with the desk and `verify`. Applies pauses, reports held lanes and backlogs, and tells `verify` when a
 * lane has caught up. The same statement wakes the lanes and tasks that have work.
 */
export async function openLaneStates(
  served: readonly string[],
  { consumerId, pool, tables, wakeUps, keeper, metrics, logger }: LaneStatesContext,
) {
  const limiters = new Map<string, Limiter<Message>>();
  const holds = new Map<string, Hold>();
  const paused = new Set<string>();
  // Force an initial report, to clear any holds left by this consumer's previous session.
  let hasChanged = true;
  metrics.laneHeldSince.reset();
  let reportedAt = -Infinity;
  const checkpoints = new Map<string, Checkpoint>();
  const session = randomUUID();
  let lastCheck: Check | undefined;

  const followCheckpoint = async ({ name, checkpoint: number }: CheckedLane): Promise<void> => {
    const seen = checkpoints.get(name);
    if (!seen) return;
    // Skip the first checkpoint: it may have been requested before this consumer took over a dead consumer's deliveries.
    if (seen.number !== undefined && seen.number !== number) seen.isReached = seen.subscription.checkpoint();
    seen.number = number;
    if (!seen.isReached?.()) return;
    await reportCheckpoint(pool, name, number, session);
    seen.isReached = undefined;
  };

  let tableHolds: ReturnType<Tables['holds']> = new Map();
  const followTables = (): void => {
    if (tables.holds() === tableHolds) return;
    for (const [lane, { service }] of tableHolds) metrics.laneHeldSince.remove({ lane, service });
    tableHolds = tables.holds();
    for (const [lane, { service, since }] of tableHolds)
      metrics.laneHeldSince.set({ lane, service }, since.getTime() / 1000);
    hasChanged = true;
  };

  const exchange = async (): Promise<void> => {
    followTables();
    const isOld = holds.size + tableHolds.size > 0 && performance.now() - reportedAt > HOLD_REPORT_INTERVAL;
    if (hasChanged || isOld) {
      hasChanged = false;
      reportedAt = performance.now();
      const all = new Map(holds);
      // If a lane waits for both a table and a service, report the table and how to fix it, because that problem needs an operator.
      for (const [lane, { service, since, explanation }] of tableHolds)
        all.set(lane, { service: `${service} ${explanation}`, since });
      const list = [...all].map(([lane, hold]) => ({ lane, ...hold }));
      await reportHolds(pool, consumerId, list).catch((error: unknown) => {
        hasChanged = true;
        throw error;
      });
    }
    lastCheck = await keeper.watch(() => checkForWork(pool, lastCheck));
    const { lanes: states, due } = lastCheck;
    for (const lane of served) {
      const limiter = limiters.get(lane);
      metrics.laneRunning.set({ lane }, limiter?.running() ?? 0);
      const isPaused = states.some(({ name, pausedAt }) => name === lane && pausedAt !== null);
      metrics.lanePaused.set({ lane }, isPaused ? 1 : 0);
      if (isPaused === paused.has(lane)) continue;
      if (isPaused) paused.add(lane);
      else paused.delete(lane);
      logger.info({ lane }, isPaused ? 'the lane was paused at the desk' : 'the lane was resumed at the desk');
      limiter?.pause(isPaused);
    }
    for (const name of due) wakeUps.wakeUp(name);
    const full = served.filter((lane) => (limiters.get(lane)?.fullFor() ?? 0) > BACKLOG_AFTER);
    if (full.length > 0) await reportBacklogs(pool, full);
    for (const state of states) await followCheckpoint(state);
  };

  // Read the states first. Otherwise, a paused lane would run for a moment whenever a consumer starts or reconnects.
  await exchange();

  return {
    onSubscription: (lane: string, subscription: Checkpoint['subscription']): void =>
      void checkpoints.set(lane, { subscription }),
    onLimiter: (lane: string, limiter: Limiter<Message>): void => {
      limiters.set(lane, limiter);
      limiter.pause(paused.has(lane));
      if (lastCheck?.due.includes(lane)) wakeUps.wakeUp(lane);
    },
    onHold(lane: string, hold: Hold | undefined): void {
      hasChanged = true;
      if (hold) {
        holds.set(lane, hold);
        metrics.laneHeldSince.set({ lane, service: hold.service }, hold.since.getTime() / 1000);
        logger.warn(
          { lane, service: hold.service },
          'a service is unavailable, its lane waits without using up attempts',
        );
      } else {
        metrics.laneHeldSince.remove({ lane, service: holds.get(lane)?.service ?? '' });
        holds.delete(lane);
        logger.info({ lane }, 'the service responds again, its lane continues');
      }
    },
    task: {
      name: 'lane states',
      interval: POLL_INTERVAL,
      runOnce: exchange,
      // Best effort: if this fails, the holds expire on their own.
      async close() {
        if (holds.size + tableHolds.size > 0 || hasChanged)
          await inTime(reportHolds(pool, consumerId, []), POLL_INTERVAL);
      },
    } satisfies Task,
  };
}

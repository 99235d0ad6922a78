import { readPausedLanes, reportBacklogs, reportHolds } from '../db/endput/lanes.ts';
import type { Pool } from '../db/pool.ts';
import type { Message } from '../messages/message.ts';
import { inTime, pause } from '../runtime/abort.ts';
import { CONSUMER } from '../messages/record.ts';
import type { Logger } from '../runtime/logger.ts';
import type { Gate, Hold } from './gate.ts';
import type { ConsumerMetrics } from './metrics.ts';

/** Milliseconds between two looks at the lanes that operators have paused, and between two confirmations of a hold. */
const INTERVAL = 1_000;
const CONFIRM = 20_000;
/** Milliseconds for which a lane has to be full before the sweeper is notified. Shorter waits never make a message overdue. */
const BACKLOG = 3_000;

/** Connects the lanes of this consumer with the desk: pauses them, and reports which of them are held or have a backlog. */
export async function openLaneStates(
  served: readonly string[],
  { pool, metrics, logger }: { pool: Pool; metrics: ConsumerMetrics; logger: Logger },
) {
  const gates = new Map<string, Gate<Message>>();
  const holds = new Map<string, Hold>();
  const paused = new Set<string>();
  // The previous session of this consumer may have reported holds.
  let hasChanged = true;
  metrics.laneHeldSince.reset();
  let reportedAt = -Infinity;

  const exchange = async (): Promise<void> => {
    const isOld = holds.size > 0 && performance.now() - reportedAt > CONFIRM;
    if (hasChanged || isOld) {
      hasChanged = false;
      reportedAt = performance.now();
      await reportHolds(
        pool,
        CONSUMER,
        [...holds].map(([lane, hold]) => ({ lane, ...hold })),
      ).catch((error: unknown) => {
        hasChanged = true;
        throw error;
      });
    }
    const pausedNow = await readPausedLanes(pool);
    for (const lane of served) {
      const gate = gates.get(lane);
      metrics.laneRunning.set({ lane }, gate?.running() ?? 0);
      const isPaused = pausedNow.has(lane);
      metrics.lanePaused.set({ lane }, isPaused ? 1 : 0);
      if (isPaused === paused.has(lane)) continue;
      if (isPaused) paused.add(lane);
      else paused.delete(lane);
      logger.info({ lane }, isPaused ? 'the lane was paused at the desk' : 'the lane was resumed at the desk');
      gate?.pause(isPaused);
    }
    const full = served.filter((lane) => (gates.get(lane)?.fullFor() ?? 0) > BACKLOG);
    if (full.length > 0) await reportBacklogs(pool, full);
  };

  // Otherwise, a paused lane would run for a moment whenever a consumer starts or reconnects.
  await exchange();

  return {
    onGate: (lane: string, gate: Gate<Message>): void => {
      gates.set(lane, gate);
      gate.pause(paused.has(lane));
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
    /** Runs until `stop` is aborted, and never rejects. */
    async run(stop: AbortSignal): Promise<void> {
      while (!stop.aborted) {
        await exchange().catch((err: unknown) => logger.debug({ err }, 'the states of lanes could not be exchanged'));
        await pause(INTERVAL, stop);
      }
      // If this fails, the holds expire.
      if (holds.size > 0 || hasChanged) await inTime(reportHolds(pool, CONSUMER, []), INTERVAL).catch(() => undefined);
    },
  };
}

// A job that was leased ahead only starts if it is unchanged once a slot is free. So every change that commits while it waits has the same
// effect as on a job without a lease, even if no notification reaches us.
import { setImmediate } from 'node:timers/promises';
import { findUnchanged, LONGEST_AHEAD } from '../../db/destination/scheduler/ahead.ts';
import type { Pool } from '../../db/pool.ts';
import type { Message } from '../../messages/message.ts';
import { inTime } from '../../runtime/abort.ts';
import type { Pipeline } from '../pipeline/pipeline.ts';
import type { Leases } from './leases.ts';

interface Options extends Pick<Pipeline, 'limiter' | 'activities'> {
  lane: string;
  pool: Pool;
  leases: Pick<Leases, 'get'>;
  /** Returns the leases of jobs that have changed. The next poll sees them as they are now. */
  takeBack: (messages: readonly Message[]) => void;
}

export function createRecheck({ lane, pool, leases, limiter, activities, takeBack }: Options) {
  let isChecking = false;
  const isReady = ({ messageId }: Message): boolean => leases.get(messageId)?.unchecked === undefined;

  /** The jobs that have a slot at the same time share one statement. */
  async function checkAll(): Promise<void> {
    await setImmediate();
    for (let next = due(); next.length > 0; next = due()) {
      const jobs = next.map(({ job }) => job);
      // The poll that returns these leases reports an outage.
      const unchanged = await inTime(findUnchanged(pool, lane, jobs), LONGEST_AHEAD).catch(() => undefined);
      for (const { lease, job } of next) if (unchanged?.has(job.messageId)) lease.unchecked = undefined;
      takeBack(next.flatMap(({ lease, message }) => (lease.unchecked ? message : [])));
      limiter.startNext();
    }
    isChecking = false;
  }

  const due = () =>
    limiter.upNext().flatMap((message) => {
      const lease = leases.get(message.messageId);
      return lease?.unchecked ? { message, lease, job: lease.unchecked } : [];
    });

  return {
    isReady,
    /** Call this whenever the limiter changes. */
    wake(): void {
      if (isChecking || limiter.upNext().every(isReady)) return;
      isChecking = true;
      activities.run(checkAll());
    },
  };
}

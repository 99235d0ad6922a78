// Provides the statistics of the queues to which we have sent letters. A canary's step needs three readings, and a large or busy broker is
// only surveyed about twice a minute. So we ask for the queue of a canary by itself.
import { ignoreManagementError, type Management } from '../../rabbitmq/management.ts';
import { readStatistics, type Statistics, type Survey } from '../../rabbitmq/survey.ts';
import type { OpenWatch } from '../store/watches.ts';

/** The pause between two requests for one queue, in milliseconds. */
const INTERVAL = 1_000;

/** `takenAt` is a value of `performance.now()`. */
type DatedStatistics = Statistics & { takenAt: number };

interface Followed {
  nextAt: number;
  last?: DatedStatistics;
}

export function createStatisticsReader(management: Management) {
  const followed = new Map<string, Followed>();

  async function refresh(queue: string, state: Followed): Promise<void> {
    const takenAt = performance.now();
    state.nextAt = Infinity;
    const statistics = await readStatistics(management, queue).catch(ignoreManagementError);
    if (statistics) state.last = { ...statistics, takenAt };
    state.nextAt = performance.now() + INTERVAL;
  }

  return {
    /** Starts the requests that are due, and does not wait for them. We follow a queue until all its sends have ended. */
    follow(watches: readonly OpenWatch[]): void {
      for (const queue of followed.keys()) if (!watches.some((one) => one.queue === queue)) followed.delete(queue);
      for (const { queue, delivered } of watches)
        if (delivered && !followed.has(queue)) followed.set(queue, { nextAt: -Infinity });
      for (const [queue, state] of followed) if (performance.now() >= state.nextAt) void refresh(queue, state);
    },
    /** Once a queue has answered by itself, we ignore the survey, because RabbitMQ caches its lists, and an old report would look new. */
    of(queue: string, survey: Survey): DatedStatistics | undefined {
      const listed = survey.queues.get(queue)?.statistics;
      return listed && (followed.get(queue)?.last ?? { ...listed, takenAt: survey.takenAt });
    },
  };
}

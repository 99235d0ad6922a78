// Recognizes a service that polls its queue only now and then. The rates of the statistics forget a poll within seconds, and a waiting letter
// would rarely be tried at that moment. The totals do not forget it.
import type { Survey } from '../../rabbitmq/survey.ts';

/** How long a poll counts, in milliseconds. This covers several tries of a waiting letter, also if surveys are slow. */
const MEMORY = 60_000;

/** Returns a function that says whether the queue's total of polls has recently risen between two of its calls. */
export function createPollerCheck(queue: string): (survey: Survey | undefined) => boolean {
  let last = { at: -Infinity, polls: 0 };
  let polledAt = -Infinity;
  return (survey) => {
    const statistics = survey?.queues.get(queue)?.statistics;
    if (!survey || !statistics) return false;
    const now = { at: survey.takenAt, polls: statistics.fetched + (statistics.emptyPolls ?? 0) };
    if (now.polls > last.polls) polledAt = last.at;
    if (now.at > last.at) last = now;
    return now.at - polledAt < MEMORY;
  };
}

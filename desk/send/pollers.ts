// Recognizes a service that polls its queue only now and then. RabbitMQ's rates show a poll for only a few seconds, which we would usually
// miss, so we compare its running totals instead.
import type { Survey } from '../../rabbitmq/survey.ts';

/** How long after a poll we assume that the service is running, in milliseconds. This covers several checks, even if surveys are slow. */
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

// Counts the messages and consumers of another program's queue, for the sender and the watcher.
import { countsOn, mayBeUnreal } from '../../rabbitmq/confirmed-counts.ts';
import { type BrokerConnection, onChannel, replyCodeOf } from '../../rabbitmq/connection.ts';
import type { Depth } from '../../rabbitmq/hazards/sending.ts';
import { STATISTICS_LAG, type Survey } from '../../rabbitmq/survey.ts';
import { unlessRefused } from '../../rabbitmq/foreign/inspect.ts';

/**
 * The depth includes the letters that we have sent before `at`, which is a value of `performance.now()`. `ready` is infinite if the count
 * may not be real.
 */
export type TimedDepth = Depth & { at: number };

/** A count is undefined if the broker refuses to count the queue, and has no statistics about it. */
export type Counted = TimedDepth | 'missing' | 'down' | undefined;

/** Each refusal leaves an error in the broker's log, so a counter stops asking after the first. */
export function createCounter(connection: BrokerConnection, queue: string) {
  let isRefused = false;
  return async () => {
    const counts = isRefused ? 'refused' : await count(connection, queue);
    isRefused = counts === 'refused';
    return counts;
  };
}

type Answer = NonNullable<Counted> | 'refused';

async function count(connection: BrokerConnection, queue: string): Promise<Answer> {
  const at = performance.now();
  try {
    return await onChannel(connection, async (channel) => {
      const openedAt = performance.now();
      const counts = await countsOn(channel, queue);
      const delay = performance.now() - openedAt - (openedAt - at);
      return { ...counts, at, ...(mayBeUnreal(counts, delay) && { ready: Infinity }) };
    });
  } catch (error) {
    // The broker also returns 404 when the queue's node is down, so check the error text.
    if (replyCodeOf(error) === 404) return String(error).includes('no queue') ? 'missing' : 'down';
    return unlessRefused(error);
  }
}

/** Counts a program that polls the queue as a consumer. If the broker refuses to count, this falls back on the survey, which lags. */
export function withStatistics(counts: Answer, name: string, survey: Survey | undefined, wasPolled = false): Counted {
  const { statistics, consumers = [] } = survey?.queues.get(name) ?? {};
  const pollers = Number(wasPolled || statistics?.isPolled === true);
  if (typeof counts === 'object') return { ...counts, consumers: counts.consumers + pollers };
  if (counts !== 'refused') return counts;
  if (!survey || !statistics) return undefined;
  return { ready: statistics.ready, consumers: consumers.length + pollers, at: survey.takenAt - STATISTICS_LAG };
}

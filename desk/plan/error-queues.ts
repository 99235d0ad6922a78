// Recognizes the queues into which a program moves its failed messages, by the conventions of frameworks and the names that teams choose.
import { isServed } from '../../rabbitmq/hazards/hazard.ts';
import type { SurveyedQueue } from '../../rabbitmq/survey.ts';
import { errorQueuePatternOf } from '../frameworks/all.ts';
import { matchesPattern } from '../../rabbitmq/foreign/queue.ts';

/**
 * Matches the last words of names such as `orders_error`, `orders_skipped`, `billing.dlq`, `failed`, `default.XQ` and
 * `EasyNetQ_Default_Error_Queue`.
 */
const ENDING =
  /(^| )(errors?|skipped|failed|failures?|dlq|dlx|xq|dead|dead ?letters?|poison|parked|parking ?lot)( messages| jobs)?( queue| q)?( v?\d+)?$/;
/** Matches the first words of names such as `dlq.billing`. It omits `error`, because `error-reports` is usually a service's queue. */
const BEGINNING = /^(dlq|dlx|dead ?letters?) /;

function isNamedLikeErrorQueue(name: string): boolean {
  const words = name
    .replaceAll(/([a-z])([A-Z])/g, '$1 $2')
    .replaceAll(/[^\p{L}\p{N}]+/gu, ' ')
    .trim()
    .toLowerCase();
  return ENDING.test(words) || BEGINNING.test(words);
}

/**
 * Whether the queue follows a convention for error queues, and has no consumer. A poller does not count as one, because we poll an error
 * queue ourselves once we have taken it.
 */
export const isErrorQueue = (queue: SurveyedQueue): boolean =>
  !isServed(queue) && (isNamedLikeErrorQueue(queue.name) || errorQueuePatternOf(queue) !== undefined);

/**
 * Whether the operator's pattern confirms that this queue holds failed messages. `*` never does. For a framework's error queue, any
 * narrower pattern is enough. For other queues, the pattern must itself look like an error queue's name, as `*.failed` does, because
 * `orders.*` also matches the queue of a service that handles failed orders.
 */
export function namesErrorQueue(pattern: string, queue: SurveyedQueue): boolean {
  if (!matchesPattern(pattern, queue.name)) return false;
  const isNarrow = /[\p{L}\p{N}]/u.test(pattern);
  return isNamedLikeErrorQueue(pattern) || (isNarrow && errorQueuePatternOf(queue) !== undefined);
}

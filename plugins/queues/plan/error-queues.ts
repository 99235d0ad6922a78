// The names that frameworks and teams give to the queues into which a program moves its failed messages.

/** As in `orders_error`, `orders_skipped`, `error`, `billing.dlq`, `failed`, `default.XQ` and `EasyNetQ_Default_Error_Queue`. */
const ENDING =
  /(^| )(errors?|skipped|failed|failures?|dlq|dlx|xq|dead|dead ?letters?|poison|parked|parking ?lot)( messages| jobs)?( queue| q)?( v?\d+)?$/;
/** As in `dlq.billing`. Words like `error` don't count here, because `error-reports` is usually a service's queue. */
const BEGINNING = /^(dlq|dlx|dead ?letters?) /;

/** A name is only a hint. The caller has to check that no service reads the queue. */
export function isNamedLikeErrorQueue(name: string): boolean {
  const words = name
    .replaceAll(/([a-z])([A-Z])/g, '$1 $2')
    .replaceAll(/[^\p{L}\p{N}]+/gu, ' ')
    .trim()
    .toLowerCase();
  return ENDING.test(words) || BEGINNING.test(words);
}

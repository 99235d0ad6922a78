/**
 * An internal variable with the shortest response timeout, in milliseconds. Our tests set it, because they share a few cores with all of
 * their servers, and a stall must not count as an outage. Unlike an option, it also reaches the processes that a test starts.
 */
export const MIN_TIMEOUT_VARIABLE = 'ORDER_INGESTION_MIN_TIMEOUT';

/** Returns how long to wait for a response before the other side counts as unavailable. Outside tests, that is `milliseconds`. */
export const responseTimeout = (milliseconds: number): number =>
  Math.max(milliseconds, Number(process.env[MIN_TIMEOUT_VARIABLE]) || 0);

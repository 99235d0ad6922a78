/**
 * An internal environment variable that sets a lower bound on response timeouts, in milliseconds. Our tests set it because they share a few
 * cores with their servers, and a stall must not count as an outage. Unlike an option, it is inherited by child processes.
 */
export const MIN_TIMEOUT_VARIABLE = 'ORDER_INGESTION_MIN_TIMEOUT';

/** Returns how long to wait before treating a peer as unavailable. Outside tests, this is just `milliseconds`. */
export const responseTimeout = (milliseconds: number): number =>
  Math.max(milliseconds, Number(process.env[MIN_TIMEOUT_VARIABLE]) || 0);

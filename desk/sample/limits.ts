/** The explanation that follows a sample must also fit into the timeout of the command's request. */
export const SAMPLE_SECONDS = { least: 1, most: 120 };

/**
 * A sample ends at the first of these limits. `values` and `storedBytes` bound the memory of its fields. `deliveries` and `receivedBytes`
 * also count our own retries, which it skips.
 */
export const SAMPLE_LIMITS = {
  messages: 5_000,
  values: 250_000,
  storedBytes: 16 * 1024 * 1024,
  deliveries: 50_000,
  receivedBytes: 256 * 1024 * 1024,
};

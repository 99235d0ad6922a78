/**
 * `make test-all` runs the short form: few orders, one transport, and only faults that take seconds. `make faults` runs the whole
 * suite: 20,000 orders and every fault, on every available broker and transport.
 */
export const isWhole = process.env.FAULTS === 'whole';

/** The number of orders during a fault, for both sources together. */
export const ORDERS = Number(process.env.FAULT_ORDERS ?? (isWhole ? 20_000 : 1_200));

/** Determines all random choices. It is printed with the results, and FAULT_SEED repeats a run. The short form always uses the same. */
export const seed = Number(process.env.FAULT_SEED ?? (isWhole ? Math.floor(Math.random() * 2 ** 31) : 1));

/** Regular expressions that select faults by name and grounds by title, such as `FAULT="database is"`. */
export const wanted = new RegExp(process.env.FAULT ?? '');
export const wantedGround = new RegExp(process.env.FAULT_GROUND ?? '');
export const isOnEveryGround = isWhole || process.env.FAULT_GROUND !== undefined;

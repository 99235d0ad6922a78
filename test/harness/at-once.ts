import { availableParallelism } from 'node:os';

/** The number of test files that run in parallel: one for each core. Each one needs one of the 16 databases of Redis. */
export const AT_ONCE = Math.min(16, availableParallelism());

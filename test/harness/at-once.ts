import { availableParallelism } from 'node:os';

/** Each worker needs one of the 16 databases of Redis. */
const workersWith = (perCore: number) => Math.min(16, Math.ceil(perCore * availableParallelism()));

/** The largest number of test files that run in parallel. Tests of whole systems spend about half of their time waiting. */
export const AT_ONCE = workersWith(2);
/** The tests of `make test` wait less, so further workers would only load the same modules again. */
export const QUICK_AT_ONCE = workersWith(1.5);

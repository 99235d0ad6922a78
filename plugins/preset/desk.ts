// Exposes the plugin for queues to the command `desk`.
export { giveLettersBack, type Return } from '../queues/dead-letters/give-back.ts';
export { matchesNothing } from '../queues/plan/matches.ts';
export type { Plan } from '../queues/plan/plan.ts';
export type { Fix } from '../queues/plan/policies.ts';
export { findUnmatched, readPlan } from '../queues/plan/read.ts';

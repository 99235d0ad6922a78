// Exposes the plugin for queues to the commands `desk` and `recovery`.
export { giveLettersBack, type Return } from '../queues/dead-letters/sending/give-back.ts';
export { removeOwnQueues } from '../queues/dead-letters/leaving.ts';
export { replaceBroker, requireOwnOrigin } from '../queues/dead-letters/move.ts';
export { brokerIn, canEnterHome, homeOf, withDatabase } from '../queues/plan/look.ts';
export { matchesNothing } from '../queues/plan/matches.ts';
export type { Plan } from '../queues/plan/plan.ts';
export type { Fix } from '../queues/plan/policies.ts';
export { type ClosedHost, findUnmatched, type PlanOfHost, readPlan, readPlans } from '../queues/plan/read.ts';

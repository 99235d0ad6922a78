// Exposes the plugin for queues to the commands `desk` and `recovery`.
export { giveLettersBack, type Return } from '../../desk/give-back/give-back.ts';
export { removeOwnQueues } from '../../desk/give-back/leaving.ts';
export { replaceBroker, requireOwnOrigin } from '../../desk/plan/move.ts';
export { brokerIn, canEnterHome, homeOf, withDatabase } from '../../desk/plan/look.ts';
export { matchesNothing } from '../../desk/plan/matches.ts';
export type { Plan } from '../../desk/plan/plan.ts';
export type { Fix } from '../../desk/plan/policies.ts';
export { type ClosedHost, findUnmatched, type PlanOfHost, readPlan, readPlans } from '../../desk/plan/read.ts';

// The one statement that a consumer runs every second. It finds all work that has no wake-up, or has lost it, so other tasks can rest.
import { type Pool, rowsOf } from '../pool.ts';
import type { LaneState } from './lanes.ts';
import { SCHEDULES_WAKE_UP } from './scheduler/keyed-schedules.ts';
import { SQL_JOBS_WAKE_UP } from './scheduler/unplaced.ts';
import { WAITS_WAKE_UP } from './waits/waits.ts';

export const TOTALS_WAKE_UP = '(totals)';
export const UNRECORDED_WAKE_UP = '(unrecorded attempts)';

/** The condition under which each task may have work. */
const TASKS = {
  [SQL_JOBS_WAKE_UP]: 'exists (select from ingestion.unplaced_kinds())',
  [SCHEDULES_WAKE_UP]: 'exists (select from ingestion.kinds_with_due_schedules())',
  [WAITS_WAKE_UP]: `pg_relation_size('ingestion.waits') > 0`,
  [TOTALS_WAKE_UP]: 'exists (table ingestion.totals_changes)',
  [UNRECORDED_WAKE_UP]: 'exists (table ingestion.unrecorded)',
};
const WAKE_UPS = Object.entries(TASKS).map(([name, condition]) => `case when ${condition} then '${name}' end`);

const CHECK = `
  select name, paused_at as "pausedAt", checkpoint, ingestion.has_work(l) as "hasWork",
         (select array_remove(array[${WAKE_UPS.join()}], null)) as tasks
    from ingestion.lanes l`;

export type CheckedLane = Pick<LaneState, 'name' | 'pausedAt' | 'checkpoint' | 'hasWork'>;

/** Resolves with all lanes, and with the wake-ups that are due for lanes and tasks. */
export async function checkForWork(pool: Pool): Promise<{ lanes: CheckedLane[]; due: string[] }> {
  const lanes = await rowsOf<CheckedLane & { tasks: string[] }>(pool, { name: 'check_for_work', text: CHECK });
  return { lanes, due: [...lanes.flatMap(({ name, hasWork }) => (hasWork ? name : [])), ...(lanes[0]?.tasks ?? [])] };
}

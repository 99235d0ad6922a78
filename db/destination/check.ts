// The one statement that a consumer runs every second. It finds all work that has no wake-up, or has lost it, so other tasks can rest.
import { type Pool, rowsOf } from '../pool.ts';
import { GLANCE } from './configs.ts';
import type { LaneState } from './lanes.ts';
import { SCHEDULES_WAKE_UP } from './scheduler/keyed-schedules.ts';
import { SQL_JOBS_WAKE_UP } from './scheduler/unplaced.ts';
import { WAITS_WAKE_UP } from './waits/waits.ts';

export const TOTALS_WAKE_UP = '(totals)';
export const UNRECORDED_WAKE_UP = '(unrecorded attempts)';
export const OVERDUE_WAKE_UP = '(overdue)';
export const CONFIGS_WAKE_UP = '(configs)';
export const SERVER_WAKE_UP = '(server)';

/** The condition under which each task may have work. */
const TASKS = {
  [SQL_JOBS_WAKE_UP]: 'exists (select from ingestion.unplaced_kinds())',
  [SCHEDULES_WAKE_UP]: 'exists (select from ingestion.kinds_with_due_schedules())',
  [WAITS_WAKE_UP]: `pg_relation_size('ingestion.waits') > 0`,
  [TOTALS_WAKE_UP]: 'exists (table ingestion.totals_changes)',
  [UNRECORDED_WAKE_UP]: 'exists (table ingestion.unrecorded)',
  [OVERDUE_WAKE_UP]:
    '(select true from ingestion.messages where due_at < now() and lane is null and died_in is null order by due_at limit 1)',
};
const WAKE_UPS = Object.entries(TASKS).map(([name, condition]) => `case when ${condition} then '${name}' end`);

/** These tasks have work when their value changes. */
const SIGNS = {
  [CONFIGS_WAKE_UP]: `(select md5(glance::text) from (${GLANCE}) glance)`,
  [SERVER_WAKE_UP]: `concat(pg_postmaster_start_time(), (select oid from pg_database where datname = current_database()))`,
};

const CHECK = `
  select name, paused_at as "pausedAt", checkpoint, ingestion.has_work(l) as "hasWork",
         (select array_remove(array[${WAKE_UPS.join()}], null)) as tasks, (select array[${Object.values(SIGNS).join()}]) as signs
    from ingestion.lanes l`;

export type CheckedLane = Pick<LaneState, 'name' | 'pausedAt' | 'checkpoint' | 'hasWork'>;

export interface Check {
  lanes: CheckedLane[];
  /** The wake-ups that are due for lanes and tasks. */
  due: string[];
  signs: string[];
}

export async function checkForWork(pool: Pool, before?: Check): Promise<Check> {
  type Row = CheckedLane & Record<'tasks' | 'signs', string[]>;
  const lanes = await rowsOf<Row>(pool, { name: 'check_for_work', text: CHECK });
  const { tasks = [], signs = [] } = lanes[0] ?? {};
  const changed = Object.keys(SIGNS).filter((_, n) => signs[n] !== before?.signs[n]);
  return { lanes, signs, due: [...lanes.flatMap(({ name, hasWork }) => (hasWork ? name : [])), ...tasks, ...changed] };
}

import { type Pool, rowsOf } from '../../pool.ts';
import { hasBlocked } from './blocked.ts';
import { IS_HELD } from './held.ts';

export interface Backlog {
  lane: string;
  running: number;
  /** Due messages with no lease. Includes blocking dead letters and the messages queued behind them. */
  queued: number;
  /** When the oldest runnable message became due. */
  readySince: Date | null;
  heldGroups: number;
  hasBlocked: boolean;
}

/** Counts each lane's messages. Pending entries that are not due yet are left out. */
export const readBacklogs = (pool: Pool): Promise<Backlog[]> =>
  rowsOf(pool, {
    name: 'read_scheduler_backlogs',
    text: `
      select l.name as lane, ${hasBlocked('l.name')} as "hasBlocked",
             (select count(*)::int from ingestion.groups g where g.lane = l.name and ${IS_HELD}) as "heldGroups",
             running, queued, ready_since as "readySince"
        from ingestion.lanes l, ingestion.lane_backlog(l.name)`,
  });

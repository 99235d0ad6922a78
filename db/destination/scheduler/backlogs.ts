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

/** To bound the query cost, `readySince` considers only this many groups, starting with those ready the longest. */
const MAX_GROUPS = 1_000;

/** Counts each lane's messages from indexes alone. Pending entries that are not due yet are never read. */
export const readBacklogs = (pool: Pool): Promise<Backlog[]> =>
  rowsOf(pool, {
    name: 'read_scheduler_backlogs',
    text: `
      select l.name as lane, ${hasBlocked('l.name')} as "hasBlocked",
             (select count(*)::int from ingestion.groups g where g.lane = l.name and ${IS_HELD}) as "heldGroups",
             (select count(*)::int from ingestion.line where lane = l.name and lease is not null) as running,
             (select count(*)::int from ingestion.line where lane = l.name and lease is null)
               + (select count(*)::int from ingestion.arrivals where lane = l.name and at <= now()) as queued,
             (select min((select due_at from ingestion.messages where message_id = first.message_id and due_at <= now())) from (
                select (select message_id from ingestion.line
                         where lane = l.name and group_key = g.key and place = g.head and lease is null limit 1) as message_id
                  from (select key, head from ingestion.groups where lane = l.name and ready_at <= now() order by ready_at limit ${MAX_GROUPS}) g
                union all
                (select message_id from ingestion.arrivals where lane = l.name and at = '-infinity' order by at, n limit 1)
                union all
                (select message_id from ingestion.arrivals where lane = l.name and at > '-infinity' and at <= now() order by at, n limit 1)
              ) first) as "readySince"
        from ingestion.lanes l`,
  });

import { type Pool, rowsOf } from '../../pool.ts';

// A lane without a free slot is left to the consumers that hold its leases, unless one of those has expired.
const DUE = `
  select l.name, work as "hasWork"
    from ingestion.lanes l, ingestion.cursor_of(l.name) c, ingestion.has_work(l) work, (select now() + $2 * interval '1 ms' as soon) t
   where l.name = any ($1::text[]) and l.paused_at is null and (c.rate_used_until - (l.burst - 1) * l.spacing > soon) is not true
     and (coalesce(ingestion.free_slots(l, c), 1) > 0 or exists (select from ingestion.leases_of_lane(c.lane, c.leases_from, now())))
     and (work or l.group_spacing is not null and exists (
           select from ingestion.groups g where g.lane = c.lane and g.ready_at between now() and soon and g.held_since is null
              and g.rate_used_until > now() and exists (select from ingestion.first_waiting(c.lane, g.key, g.spans, 1))))`;

/** Lists those of the lanes that have due messages, and whose shared limits allow a start within `wait` milliseconds. */
export const readDueLanes = (pool: Pool, lanes: readonly string[], wait: number) =>
  rowsOf<{ name: string; hasWork: boolean }>(pool, DUE, [lanes, wait]);

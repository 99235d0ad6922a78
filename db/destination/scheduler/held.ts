// Lists groups that are on hold because a handler threw `Unavailable` or `RetryLater`.
import { type Pool, rowsOf } from '../../pool.ts';
import { microsecondsOf, timeAt } from './listed.ts';

/** A cursor for paging through held groups: when the hold began (epoch microseconds), then the queue position of one of the group's messages. */
interface HeldPlace {
  held: string;
  place: string;
}

export interface HeldGroup extends HeldPlace {
  lane: string;
  group: string;
  /** The ID of a message in the group. Identifies the group even when its key is hidden. */
  messageId: string;
  /** Null if the handler threw `RetryLater`. */
  service: string | null;
  since: Date;
  /** The earliest time that the group's next message may start. */
  until: Date;
  waiting: number;
}

const LEASED = 'ingestion.line e where e.lane = g.lane and e.group_key = g.key and e.lease is not null';

/** SQL for the queue position of group `g`. Pagination cursors identify a group by this position, because its key may be hidden from the user. */
const PLACE = `coalesce(g.head, (select min(e.place) from ${LEASED}))`;

/** Whether group `g` is held and has messages in the scheduler. */
export const IS_HELD = `g.held_since is not null and ${PLACE} is not null`;

/** Oldest first. */
export const readHeldGroups = (pool: Pool, limit: number, after: HeldPlace | undefined): Promise<HeldGroup[]> =>
  rowsOf(
    pool,
    `with page as materialized (
       select g.* from ingestion.lanes l cross join lateral (
         select *, ${PLACE} as place from ingestion.groups g
          where g.lane = l.name and ${IS_HELD} and g.held_since >= ${timeAt('$1')} and (g.held_since, ${PLACE}) > (${timeAt('$1')}, $2::bigint)
          order by g.held_since, place limit $3) g
        order by g.held_since, g.place limit $3
     )
     select g.lane, g.key as "group", g.held_for as service, g.held_since as since, g.held_until as until,
            ${microsecondsOf('g.held_since')} as held, g.place::text,
            coalesce((select message_id from ingestion.line e
                       where e.lane = g.lane and e.group_key = g.key and e.lease is null and e.place >= g.head order by e.place limit 1),
                     (select message_id from ${LEASED} limit 1)) as "messageId",
            (select count(*)::int from ingestion.line e
              where e.lane = g.lane and e.group_key = g.key and e.lease is null and e.place >= g.head)
              + (select count(*)::int from ${LEASED}) as waiting
       from page g order by g.held_since, g.place`,
    [after?.held ?? null, after?.place ?? 0, limit],
  );

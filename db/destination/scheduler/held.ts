// Lists the groups that a handler has held by throwing `Unavailable` or `RetryLater`.
import { type Pool, rowsOf } from '../../pool.ts';
import { microsecondsOf, timeAt } from './listed.ts';

/** A position in the list: when a group was held, in microseconds since 1970, and the place of one of its messages. */
interface HeldPlace {
  held: string;
  place: string;
}

export interface HeldGroup extends HeldPlace {
  lane: string;
  group: string;
  /** One of its messages. It identifies the group even if the key is hidden. */
  messageId: string;
  /** Null if the handler has thrown `RetryLater`. */
  service: string | null;
  since: Date;
  /** The earliest start of its next message. */
  until: Date;
  waiting: number;
}

const LEASED = 'ingestion.line e where e.lane = g.lane and e.group_key = g.key and e.lease is not null';

/** SQL for the place of a message in group `g`. Page cursors use it instead of the key, which may be hidden. */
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

-- A handler holds its group by throwing `Unavailable` or `RetryLater`. The group starts nothing before `held_until`, and then one message
-- as a probe. Attempts that were already running do not count as probes. See poll.sql for the lock and the planner settings that the steps
-- of a poll rely on.

-- Starts or extends the holds that handlers have asked for. Each names an unavailable service, or a delay in milliseconds. The caller must
-- release the leases afterwards, which refreshes their groups.
create or replace function ingestion.hold_groups(
  l ingestion.lanes, moment timestamptz, ids uuid[], leases bigint[], services text[], delays bigint[]
) returns void language plpgsql as $$
declare
  of_lane text collate "C" := l.name;
begin
  with asked as (
    select e.group_key as key, max(e.lease) as lease, max(h.service) as service, max(h.delay) as delay
      from unnest(ids, leases, services, delays) as h (id, lease, service, delay)
     cross join lateral (select * from ingestion.line where message_id = h.id limit 1) e
     where e.lease = h.lease and e.lane = of_lane and e.group_key <> '' and (h.service is not null or h.delay is not null)
     group by 1
  ), known as (
    select a.*, g.held_since, g.held_until, g.held_for, g.held_in_turn, g.failed_probes, a.lease < g.held_in_turn as was_running
      from asked a left join lateral (select * from ingestion.groups where lane = of_lane and key = a.key limit 1) g on true
  ), counted as (
    select *, case when was_running then failed_probes else coalesce(failed_probes + 1, 0) end as failures from known
  )
  insert into ingestion.groups (lane, key, held_since, held_until, held_for, held_in_turn, failed_probes)
  select of_lane, key, coalesce(held_since, moment),
         greatest(held_until, moment + delay * interval '1 ms',
                  -- As in a lane that is held, the intervals between probes double from 1 s to 30 s.
                  case when service is not null and was_running is not true
                       then moment + least(2 ^ least(failures, 5), 30) * interval '1 s' end),
         case when was_running then coalesce(service, held_for) else service end,
         case when was_running then held_in_turn else ingestion.turn_number() end, failures
    from counted
  on conflict (lane, key) do update
     set held_since = excluded.held_since, held_until = excluded.held_until, held_for = excluded.held_for,
         held_in_turn = excluded.held_in_turn, failed_probes = excluded.failed_probes;
end
$$;

-- Ends the holds of groups whose probes got through. Call it after `hold_groups`, which deals with the failed probes.
create or replace function ingestion.end_holds(l ingestion.lanes, ids uuid[], leases bigint[]) returns void language plpgsql as $$
declare
  of_lane text collate "C" := l.name;
begin
  perform from ingestion.groups where lane = of_lane and held_since is not null order by held_since limit 1;
  if not found then return; end if;
  update ingestion.groups set held_since = null, held_until = null, held_for = null, held_in_turn = null, failed_probes = null
   where ctid = any (array(
     select g.ctid from unnest(ids, leases) as d (id, lease)
      cross join lateral (select * from ingestion.line where message_id = d.id limit 1) e
      cross join lateral (select ctid, * from ingestion.groups where lane = of_lane and key = e.group_key limit 1) g
      where e.lease = d.lease and e.lane = of_lane and e.lease >= g.held_in_turn));
end
$$;

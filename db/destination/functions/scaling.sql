-- The autoscaler of the Helm chart reads the backlog of the scheduler here, because RabbitMQ does not see it.

-- Counts the messages of a lane that more consumers could start, up to 100,000. It leaves out those that wait for their time, their group, a
-- shared limit or the end of a pause. Due pending entries and expired leases always count, because they need a consumer to poll.
create or replace function ingestion.runnable_messages(lane_name text) returns integer language plpgsql
  set plan_cache_mode = force_generic_plan set enable_seqscan = off set enable_bitmapscan = off set jit = off
as $$
declare
  of_lane text collate "C" := lane_name;
  c constant ingestion.cursors := ingestion.cursor_of(lane_name);
  l ingestion.lanes;
  expired integer;
begin
  select * into l from ingestion.lanes where name = lane_name;
  if l.paused_at is not null then return 0; end if;
  expired := (select count(*) from ingestion.line where lane = of_lane and lease is not null and until < now());
  return expired + (select count(*) from (
    select from ingestion.arrivals where lane = of_lane and at <= now()
    union all
    select from ingestion.groups g cross join lateral (
      select from ingestion.line where lane = of_lane and group_key = g.key and lease is null and place >= g.head order by place
       limit greatest(0, least(
         100000,
         ingestion.group_width(l, g.key, g.held_since is not null)
           - (select count(*) from ingestion.line where lane = of_lane and group_key = g.key and lease is not null),
         case when g.key <> '' then ingestion.spare_starts(g.rate_used_until, l.group_spacing) end))
    ) e where g.lane = of_lane and g.ready_at <= now()
    limit greatest(0, least(100000, ingestion.free_slots(l, c), ingestion.spare_starts(c.rate_used_until, l.spacing)))
  ) runnable);
end
$$;

-- Returns 0 while a rate is being used up, and otherwise the starts that it allows in ten seconds. Null means that there is no rate.
create or replace function ingestion.spare_starts(used_until timestamptz, spacing interval) returns bigint language sql stable
  return case when used_until > now() and spacing is not null then 0 else ceil(10 / date_part('epoch', spacing)) end;

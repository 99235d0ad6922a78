-- Counts the scheduler's messages, which RabbitMQ does not see, for the autoscaler of the Helm chart, the metrics and `status`.

-- Counts the messages of a lane that more consumers could start, up to 100,000. It leaves out those that wait for their time, their group, a
-- shared limit or the end of a pause. Due pending entries and expired leases always count, because they need a consumer to poll.
-- The name `*` asks for the busiest lane, and includes the deliveries that a web process has recently counted in the broker.
-- Runs as the owner, so that an autoscaler needs no access to messages.
create or replace function ingestion.runnable_messages(lane_name text) returns integer language plpgsql security definer
  set search_path = pg_catalog, pg_temp set plan_cache_mode = force_generic_plan set enable_seqscan = off set enable_bitmapscan = off set jit = off
as $$
declare
  c ingestion.cursors;
  l ingestion.lanes;
  expired integer;
begin
  if lane_name = '*' then
    return (select coalesce(max(greatest(ingestion.runnable_messages(a.name), w.queued)), 0) from ingestion.lanes a
              left join ingestion.waiting_work w on w.place = 'depth' and w.name = a.name and w.seen_at > now() - interval '1 minute'
             where a.paused_at is null);
  end if;
  c := ingestion.cursor_of(lane_name);
  select * into l from ingestion.lanes where name = lane_name;
  -- Earlier charts ask for `primary`, which has no kinds in a system that began without a broker. They get its busiest lane.
  if lane_name = 'primary' and coalesce(l.kinds, '{}') = '{}' and exists (table ingestion.ran_alone) then
    return (select coalesce(max(ingestion.runnable_messages(name)), 0) from ingestion.lanes where name <> lane_name);
  end if;
  if l.paused_at is not null then return 0; end if;
  expired := (select count(*) from ingestion.leases_of_lane(c.lane, c.leases_from, now()));
  return expired + (select count(*) from (
    select from ingestion.due_entries(c, now())
    union all
    select from ingestion.unplaced_kinds() kind cross join lateral ingestion.unplaced_entries(kind)
     where (select lane from ingestion.kinds where name = kind) = lane_name
    union all
    select from (
      select key, spans, greatest(0, least(
               100000,
               ingestion.group_width(l, key, held_since is not null) - (select count(*) from ingestion.leases_of_group(c, key)),
               case when key <> '' then ingestion.spare_starts(rate_used_until, l.group_spacing) end)) as most
        from ingestion.groups where lane = c.lane and ready_at between c.ready_from and now() order by ready_at
    ) g cross join lateral ingestion.first_waiting(c.lane, g.key, g.spans, g.most)
    limit greatest(0, least(100000, ingestion.free_slots(l, c), ingestion.spare_starts(c.rate_used_until, l.spacing)))
  ) runnable);
end
$$;

-- Returns 0 while a rate is being used up, and otherwise the starts that it allows in ten seconds. Null means that there is no rate.
create or replace function ingestion.spare_starts(used_until timestamptz, spacing interval) returns bigint language sql stable
  return case when used_until > now() and spacing is not null then 0 else ceil(10 / date_part('epoch', spacing)) end;

-- Shows whether a lane is moving. `progress` changes with every admission. `suspects` counts the leased messages whose earlier leases have
-- expired at least `suspicious` times, except for running jobs.
create or replace function ingestion.lane_activity(lane_name text, suspicious integer, out leases integer, out suspects integer, out progress text)
language plpgsql stable
  set plan_cache_mode = force_generic_plan set enable_seqscan = off set enable_bitmapscan = off set jit = off
as $$
declare
  c constant ingestion.cursors := ingestion.cursor_of(lane_name);
begin
  select count(*), count(*) filter (where lapses >= suspicious and not has_job) into leases, suspects
    from ingestion.leases_of_lane(c.lane, greatest(c.leases_from, now()), 'infinity');
  progress := coalesce(hashtext(c.backlog::text), (select n from ingestion.due_entries(c, now()) limit 1));
end
$$;

-- Counts the messages of a lane. `ready_since` is when the oldest runnable one became due, judging by the 1,000 groups that have been ready longest.
create or replace function ingestion.lane_backlog(lane_name text, out running integer, out queued integer, out ready_since timestamptz)
language plpgsql stable
  set plan_cache_mode = force_generic_plan set enable_seqscan = off set enable_bitmapscan = off set jit = off
as $$
declare
  c constant ingestion.cursors := ingestion.cursor_of(lane_name);
  live_groups constant ingestion.groups[] := array(
    (select g from ingestion.groups g where lane = c.lane and ready_at >= c.ready_from order by ready_at)
    union all (select g from ingestion.groups g where lane = c.lane and ready_at is null and stamp >= c.busy_from order by stamp) limit 1000);
begin
  -- A job that was leased ahead counts as queued until it reports.
  select count(*) filter (where not ingestion.is_ahead(e)), count(*) filter (where ingestion.is_ahead(e)) into running, queued
    from ingestion.line e where ctid = any (array(select spot from ingestion.leases_of_lane(c.lane, c.leases_from, 'infinity')));
  -- With many groups, one scan of the index is faster, even if it passes finished messages.
  queued := queued + (select count(*) from ingestion.due_entries(c, now())) + case
    when cardinality(live_groups) = 1000 then (select count(*) from ingestion.line where lane = c.lane and lease is null)
    else (select count(*) from unnest(live_groups) g cross join lateral ingestion.first_waiting(c.lane, g.key, g.spans, null)) end;
  select min((select due_at from ingestion.messages where message_id = first.id and due_at <= now())) into ready_since from (
    select (select message_id from ingestion.line where lane = c.lane and group_key = g.key and place = g.head and lease is null limit 1)
      from unnest(live_groups) g where ready_at <= now()
    union all (select message_id from ingestion.due_entries(c, now()) limit 1)
    union all (select message_id from ingestion.due_entries(c, '-infinity') limit 1)
    union all (select message_id from ingestion.arrivals
                where lane = c.lane and at between greatest(coalesce(c.first_at, c.next_at), 'epoch') and now() order by at, n limit 1)
  ) first (id);
end
$$;

-- Keeps table `groups` consistent with the queue.

-- Refreshes some groups. The arrays run in parallel, and may name a group several times. `places` extends its spans with places that are
-- new or have just lost their lease. `new_leases` counts the leases that were just granted, which use up its rate.
create or replace function ingestion.refresh_groups(l ingestion.lanes, moment timestamptz, keys text[], places bigint[], new_leases integer[])
returns void language plpgsql as $$
declare
  c ingestion.cursors;
begin
  if keys is null then return; end if;
  c := ingestion.cursor_of(l.name);
  -- A clock that was set back must not put a group below the cursor.
  moment := greatest(moment, c.polled_at);
  with touched as (
    -- A span reaches from the first place of a priority to its last possible one.
    select key, coalesce(range_agg(int8range(place, (band + 1) << 48)) filter (where place is not null), '{}') as spans, sum(n)::integer as starts
      from (select key collate "C", place >> 48 as band, min(place) as place, coalesce(sum(n), 0) as n
              from unnest(keys, places, new_leases) as u (key, place, n) group by 1, 2 order by 1) b group by 1
  ), facts as materialized (
    select t.key, t.starts, first.place as head, first.until as earliest_start, w.width,
           g.spot, g.stamp, g.spans as old_spans, g.ready_at as old_ready_at, g.rate_used_until as old_used_until, g.held_until,
           case when first.place is null then '{}'
                -- With over a thousand priorities, rewriting the spans would cost more than they save.
                when pg_column_size(w.spans) > 32000 then int8multirange(int8range(first.place, upper(w.spans)))
                else w.spans * int8multirange(int8range(first.place, null)) end as spans,
           case when t.starts > 0 and t.key <> '' then greatest(g.rate_used_until, moment) + t.starts * l.group_spacing
                when g.rate_used_until > moment then g.rate_used_until end as used_until,
           -- Count the leases only if the group has a limit, and a waiting message or a hold.
           case when w.width is not null and (first.place is not null or g.held_since is not null) then
             (select count(*) from ingestion.leases_of_group(c, t.key))
           end as leases
      from touched t
      left join lateral ingestion.find_group(c, t.key) g on true
     cross join lateral (select ingestion.group_width(l, t.key, g.held_since is not null) as width, coalesce(g.spans + t.spans, t.spans) as spans offset 0) w
      left join lateral ingestion.first_waiting(c.lane, t.key, w.spans, 1) first on true
  ), derived as (
    select *,
           -- An empty group keeps its row while its rate, its hold or its probe lasts.
           head is null and used_until is null and (held_until > moment or leases > 0) is not true as is_over,
           case when head is null then greatest(used_until, case when held_until > moment then held_until end)
                when leases >= width then null
                else greatest(
                  -- A group that was just served goes to the back. The others keep their position.
                  case when starts > 0 then moment + interval '1 us' else least(old_ready_at, moment) end,
                  earliest_start, held_until, used_until - (l.group_burst - 1) * l.group_spacing)
           end as ready_at
      from facts
  ), gone as (
    delete from ingestion.groups where ctid = any (array(select spot from derived where is_over))
  )
  insert into ingestion.groups (lane, key, stamp, head, spans, ready_at, rate_used_until)
  select c.lane, key, coalesce(stamp, ready_at, moment), head, spans, ready_at, used_until from derived
   where not is_over and (spans, ready_at, used_until) is distinct from (old_spans, old_ready_at, old_used_until)
  on conflict (lane, key, stamp) do update
     set stamp = coalesce(excluded.ready_at, moment), head = excluded.head, spans = excluded.spans, ready_at = excluded.ready_at,
         rate_used_until = excluded.rate_used_until;
end
$$;

-- Moves the entries of messages whose lane or group this transaction has changed. `lane_names` lists their old and new lanes. Places are
-- numbered across lanes and do not change, so messages that now share a group stay in the order of their admission.
create or replace function ingestion.regroup(lane_names text[]) returns void language plpgsql
  set plan_cache_mode = force_generic_plan set enable_seqscan = off set enable_bitmapscan = off set jit = off
as $$
declare
  locked constant ingestion.lanes[] := array(select ingestion.lock_lane(name) from (select unnest(lane_names) order by 1) sorted (name));
  moment constant timestamptz := clock_timestamp();
  l ingestion.lanes;
  touched record;
begin
  perform ingestion.reset_cursor(name) from unnest(lane_names) name;
  update ingestion.arrivals a set lane = (select lane from ingestion.messages where message_id = a.message_id)
   where a.lane = any (lane_names)
     and (select lane <> a.lane and lane = any (lane_names) from ingestion.messages where message_id = a.message_id);
  for touched in
    with misplaced as materialized (
      select e.message_id, e.lane as old_lane, e.group_key as old_key, m.lane, m.group_key, e.place,
             e.lease is null and e.until is not null as stays
        from ingestion.line e cross join lateral (select * from ingestion.messages where message_id = e.message_id limit 1) m
       where e.lane = any (lane_names) and m.lane = any (lane_names) and (m.lane, m.group_key) <> (e.lane, e.group_key)
    ), moved as (
      update ingestion.line e set (lane, group_key) = (select lane, group_key from ingestion.messages where message_id = e.message_id)
       where message_id = any (array(select message_id from misplaced))
    )
    select lane, array_agg(key) as keys, array_agg(place) as places, array_agg(message_id) filter (where stays) as staying
      from (select lane, group_key as key, place, message_id, stays from misplaced
            union all select old_lane, old_key, null, null, false from misplaced) t group by lane
  loop
    select * into strict l from unnest(locked) where name = touched.lane collate "default";
    perform ingestion.refresh_groups(l, moment, touched.keys, touched.places, null);
    -- The new lane may not let retries and dead letters keep their places.
    perform ingestion.release_leases(l, moment, null, null, touched.staying);
  end loop;
end
$$;

-- Whether a group contains the runs of a schedule. A dead letter never blocks such a group.
create or replace function ingestion.is_schedule(key text) returns boolean language sql immutable
  return starts_with(key, '(schedule) ');

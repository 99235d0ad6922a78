-- Leases for jobs that a consumer expects to start in a moment. See "Leasing ahead" in contributing/scheduler.md.

-- Leases up to `most` more messages. Call it after `turn`, in the same statement. It only takes messages whose early lease nobody can
-- notice, and stops at one that may have crashed a consumer, because the expiry of these leases counts no crash.
create or replace function ingestion.lease_ahead(lane_name text, moment timestamptz, lease_time interval, most integer)
returns uuid[] language plpgsql
  set plan_cache_mode = force_generic_plan set enable_seqscan = off set enable_bitmapscan = off set jit = off
as $$
declare
  l constant ingestion.lanes := ingestion.lock_lane(lane_name);
  c constant ingestion.cursors := ingestion.cursor_of(lane_name);
  -- A group that `turn` has just served is ready a microsecond later.
  ready constant ingestion.groups[] := array(
    select g from ingestion.groups g where lane = c.lane and ready_at between c.ready_from and moment + interval '1 us' order by ready_at limit 2);
  ids uuid[];
begin
  if not (l.paused_at, l.concurrency, l.spacing, ready[1].held_since) is null or cardinality(ready) <> 1 or ready[1].key <> '' then
    return null;
  end if;
  with candidates as (
    select spot, bool_or(redelivered or f.place >> 48 <> 0) over (order by f.place) as is_barred
      from ingestion.first_waiting(c.lane, '', ready[1].spans, most) f
     cross join lateral (select redelivered from ingestion.line where ctid = f.spot limit 1) e
  ), leased as (
    update ingestion.line set lease = (select ingestion.turn_number()), job_lease = -(select ingestion.turn_number()), until = moment + lease_time
     where ctid = any (array(select spot from candidates where not is_barred)) returning message_id, place
  )
  select array_agg(message_id order by place) into ids from leased;
  if ids is not null then perform ingestion.refresh_groups(l, moment, '{""}', null, array[cardinality(ids)]); end if;
  return ids;
end
$$;

-- Ends leases as if they had never been granted, and wakes the other consumers. Call it outside a transaction.
create or replace function ingestion.return_unused(lane_name text, ids uuid[], leases bigint[]) returns void language plpgsql
  set plan_cache_mode = force_generic_plan set enable_seqscan = off set enable_bitmapscan = off set jit = off
as $$
declare
  l constant ingestion.lanes := ingestion.lock_lane(lane_name);
  keys text[];
  places bigint[];
begin
  with ended as (
    update ingestion.line set lease = null, until = null
     where ctid = any (array(select spot from ingestion.find_leases(l.name, ids, leases))) returning group_key, place
  )
  select array_agg(group_key), array_agg(place) into keys, places from ended;
  perform ingestion.refresh_groups(l, clock_timestamp(), keys, places, null);
  perform pg_notify('ingestion_sent', lane_name);
end
$$;

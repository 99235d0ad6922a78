-- Leases for jobs that a consumer expects to start in a moment. See "Leasing ahead" in contributing/scheduler.md.

-- A shared limit counts a job when it is leased, so its job must start at once.
create or replace function ingestion.may_lease_ahead(l ingestion.lanes) returns boolean language sql immutable
  return l.paused_at is null and l.concurrency is null and l.spacing is null;

-- Whether a job was leased ahead, and has not reported yet that it is running.
create or replace function ingestion.is_ahead(e ingestion.line) returns boolean language sql immutable
  return (e.ahead_lease = e.lease and e.job_lease is distinct from e.lease) is true;

-- Leases up to `most` more messages. Call it after `turn`, in the same statement. It stops at the first message that has one of these:
--   a priority, or an earlier lease that may have crashed a consumer, because the expiry of these leases counts no crash;
--   a debounce key, because a newer message could not replace it;
--   an earlier attempt, because the outcomes that its next step gets are in other rows, which the consumer does not check again.
create or replace function ingestion.grant_ahead(lane_name text, moment timestamptz, lease_time interval, most integer)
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
  if not ingestion.may_lease_ahead(l) or ready[1].held_since is not null or cardinality(ready) <> 1 or ready[1].key <> '' then
    return null;
  end if;
  with candidates as (
    select spot, bool_or(redelivered or f.place >> 48 <> 0 or is_plain is not true) over (order by f.place) as is_barred
      from ingestion.first_waiting(c.lane, '', ready[1].spans, most) f
     cross join lateral (select message_id, redelivered from ingestion.line where ctid = f.spot limit 1) e
      left join lateral (select attempt = 0 and (debounce is null or ingestion.is_unique(debounce)) as is_plain
                           from ingestion.messages where message_id = e.message_id limit 1) m on true
  ), leased as (
    update ingestion.line set lease = (select ingestion.turn_number()), ahead_lease = (select ingestion.turn_number()), until = moment + lease_time
     where ctid = any (array(select spot from candidates where not is_barred)) returning message_id, place
  )
  select array_agg(message_id order by place) into ids from leased;
  if ids is not null then perform ingestion.refresh_groups(l, moment, '{""}', null, array[cardinality(ids)]); end if;
  return ids;
end
$$;

-- If a job is leased ahead, only its consumer knows whether it has started. This asks that consumer not to start it, and returns true until
-- the answer has come. It keeps the locks, so that a cancel in the same statement finds the job as it was.
create or replace function ingestion.recall_job(id uuid) returns boolean language plpgsql
  set plan_cache_mode = force_generic_plan set enable_seqscan = off set enable_bitmapscan = off set jit = off
as $$
declare
  lane_name text;
begin
  select lane into lane_name from ingestion.messages where message_id = id and state = 'waiting' for update;
  if lane_name is null then return false; end if;
  perform ingestion.lock_any_lane(lane_name);
  update ingestion.line e set recalled_lease = lease
   where message_id = id and lane = lane_name and ingestion.is_ahead(e) and unused_lease is distinct from lease;
  if not found then return false; end if;
  -- This gives the row a new `xmin`, so the consumer's check fails.
  update ingestion.messages set revision = revision where message_id = id;
  return true;
end
$$;

-- Ends leases as if they had never been granted, and wakes the other consumers. Call it outside a transaction. A recalled job keeps its
-- lease for another second, so that no poll gets it before the cancel does.
create or replace function ingestion.return_unused(lane_name text, ids uuid[], leases bigint[]) returns void language plpgsql
  set plan_cache_mode = force_generic_plan set enable_seqscan = off set enable_bitmapscan = off set jit = off
as $$
declare
  l constant ingestion.lanes := ingestion.lock_lane(lane_name);
  spots constant tid[] := array(select spot from ingestion.find_leases(l.name, ids, leases));
  kept_until constant timestamptz := clock_timestamp() + interval '1 s';
  keys text[];
  places bigint[];
begin
  update ingestion.line set unused_lease = lease, until = kept_until where ctid = any (spots) and recalled_lease = lease;
  if found then perform ingestion.expect_lease_end(l.name, kept_until); end if;
  with ended as (
    update ingestion.line set lease = null, until = null
     where ctid = any (spots) and recalled_lease is distinct from lease returning group_key, place
  )
  select array_agg(group_key), array_agg(place) into keys, places from ended;
  perform ingestion.refresh_groups(l, clock_timestamp(), keys, places, null);
  perform pg_notify('ingestion_sent', lane_name);
end
$$;

-- The scheduler is a second queue for each lane. It provides order, fairness, shared limits and scheduled messages.
--
-- Senders only append pending entries to table `arrivals`. A poll (function `turn`) does all the scheduling, under one lock per lane. It
-- admits pending messages to the queue (table `line`), keeps track of which `groups` are ready, and grants leases. A lease is a delivery,
-- its release is the acknowledgment, and its expiry causes a redelivery.
--
-- These tables grow from empty to millions of rows and shrink again faster than their statistics are updated. The steps of a poll therefore
-- find rows with "lateral ... limit 1" and change them by ctid: with plain joins or MERGE, the planner may scan all groups once per group.
-- They also copy the name of the lane to a variable that has the collation of the indexes.
--
-- After editing a file in this folder, run `npm run sql-functions`. Earlier releases call these functions too, so their calls must stay
-- valid.

-- Polls a lane: renews the leases in `kept`, releases those in `done`, gives back those in `returned`, and leases up to `room` messages.
-- `wake_in` is the number of milliseconds until another poll will find work, or null if that is unknown.
-- Call it outside a transaction, at isolation level read committed, so that a stalled client cannot keep the lock.
create or replace function ingestion.turn(
  lane_name text, room integer, lease_time interval, takes_back boolean, counts_lapses_until timestamptz,
  kept uuid[], kept_leases bigint[],
  done uuid[], done_leases bigint[], hold_services text[], hold_delays bigint[],
  returned uuid[], returned_leases bigint[],
  out new_lease bigint, out taken uuid[], out taken_lapses integer[], out taken_again boolean[],
  out renewed uuid[], out moment timestamptz, out wake_in float8
) language plpgsql
  set plan_cache_mode = force_generic_plan set enable_seqscan = off set enable_bitmapscan = off set jit = off
as $$
declare
  l ingestion.lanes := ingestion.lock_lane(lane_name);
  admitted record;
  slots integer;
  allowed integer;
  wake_at timestamptz;
begin
  moment := clock_timestamp();
  if cardinality(kept) > 0 then
    renewed := ingestion.renew_leases(l, moment + lease_time, kept, kept_leases);
  end if;
  renewed := renewed || ingestion.poll_placeholders(
    l, moment, moment + lease_time, takes_back, kept, kept_leases, done || returned, done_leases || returned_leases);
  if l.ordered and l.has_intake then
    l.intake_lags_until := ingestion.expect_intake_lag(l, moment);
  end if;
  admitted := ingestion.admit_arrivals(l, moment);
  if cardinality(hold_services) > 0 then
    perform ingestion.hold_groups(l, moment, done, done_leases, hold_services, hold_delays);
  end if;
  if cardinality(done) > 0 then
    perform ingestion.end_holds(l, done, done_leases);
  end if;
  if cardinality(done) > 0 or admitted.changed is not null then
    perform ingestion.release_leases(l, moment, done, done_leases, admitted.changed);
  end if;
  if cardinality(returned) > 0 then
    perform ingestion.give_back_leases(l, moment, returned, returned_leases);
  end if;
  if takes_back then
    perform ingestion.take_back_leases(l, moment, (moment <= counts_lapses_until) is true);
  end if;

  slots := least(room, ingestion.free_slots(l));
  allowed := least(slots, ingestion.rate_allowance(l.rate_used_until, l.spacing, l.burst, moment));
  if allowed > 0 and admitted.is_undecided is not true then
    select * into taken, taken_lapses, taken_again from ingestion.grant_leases(l, moment, allowed, moment + lease_time);
  end if;
  if taken is not null then
    new_lease := ingestion.turn_number();
  end if;
  -- A rate is charged when the lease is granted, so that there is no burst after a pause or a restart.
  if taken is not null and l.spacing is not null then
    l.rate_used_until := greatest(l.rate_used_until, moment) + cardinality(taken) * l.spacing;
    update ingestion.lanes set rate_used_until = l.rate_used_until where name = lane_name;
  end if;

  wake_at := case when admitted.has_more then moment else ingestion.next_turn_at(l, slots > coalesce(cardinality(taken), 0)) end;
  if wake_at is not null then
    wake_in := extract(epoch from greatest(wake_at, moment) - moment) * 1000;
  end if;
end
$$;

-- Returns when another poll will find work, or null if that is unknown. Without `has_room`, ready groups are ignored, because the next
-- release triggers a poll anyway.
create or replace function ingestion.next_turn_at(l ingestion.lanes, has_room boolean) returns timestamptz language plpgsql as $$
declare
  of_lane text collate "C" := l.name;
begin
  return least(
    -- Overdue entries may be waiting for the intake queue, which must not cause a busy loop.
    (select greatest(at, least(coalesce(l.intake_lags_until, at), clock_timestamp() + interval '250 ms'))
       from ingestion.arrivals where lane = of_lane and at > '-infinity' order by at limit 1),
    (select greatest(ready_at, l.rate_used_until - (l.burst - 1) * l.spacing) from ingestion.groups
      where lane = of_lane and ready_at < 'infinity' and has_room order by ready_at limit 1));
end
$$;

-- Locks a lane until the end of the transaction, and returns its row. Every writer of tables `line` and `groups` must hold this lock.
create or replace function ingestion.lock_lane(lane_name text) returns ingestion.lanes language plpgsql as $$
declare
  l ingestion.lanes;
begin
  perform pg_advisory_xact_lock(hashtextextended('ingestion.turn ' || lane_name, 0));
  select * into strict l from ingestion.lanes where name = lane_name;
  return l;
end
$$;

-- Like `lock_lane`, but also works before a consumer has registered the lane. Lock messages first, so that polls never wait for their rows.
create or replace function ingestion.lock_any_lane(lane_name text) returns ingestion.lanes language plpgsql as $$
begin
  insert into ingestion.lanes (name) select lane_name where not exists (select from ingestion.lanes where name = lane_name)
  on conflict do nothing;
  return ingestion.lock_lane(lane_name);
end
$$;

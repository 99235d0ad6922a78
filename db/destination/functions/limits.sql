-- The limits that all consumers of a lane share. A rate allows `burst` starts at once, and one more after each `spacing`.

-- Stores the rules of a lane, and recomputes its groups if necessary. Without `may_loosen`, the lane keeps its order and its blocking dead
-- letters, even if `wanted` has neither.
create or replace function ingestion.apply_rules(wanted ingestion.lanes, may_loosen boolean) returns void language plpgsql
  set plan_cache_mode = force_generic_plan set enable_seqscan = off set enable_bitmapscan = off set jit = off
as $$
declare
  l ingestion.lanes := ingestion.lock_lane(wanted.name);
  moment constant timestamptz := clock_timestamp();
  of_lane text collate "C" := l.name;
begin
  if l.ordered and not may_loosen then
    wanted.dead_blocks := l.dead_blocks or wanted.ordered and wanted.dead_blocks;
    wanted.ordered := true;
  end if;
  update ingestion.lanes
     set ordered = wanted.ordered, dead_blocks = wanted.dead_blocks, concurrency = wanted.concurrency, spacing = wanted.spacing,
         burst = wanted.burst, group_concurrency = wanted.group_concurrency, group_spacing = wanted.group_spacing,
         group_burst = wanted.group_burst, limits_confirmed_at = moment
   where name = l.name;
  -- Every consumer calls this when it starts, so a restart also finds rows that were edited by hand.
  perform ingestion.reset_cursor(l.name);
  -- If the rate was raised, starts that were charged at the old rate must not delay new ones.
  update ingestion.cursors set rate_used_until = moment + wanted.burst * wanted.spacing
   where lane = of_lane and rate_used_until > moment + coalesce(wanted.burst * wanted.spacing, '0');
  if (l.ordered, l.dead_blocks, l.group_concurrency, l.group_spacing, l.group_burst) is not distinct from
     (wanted.ordered, wanted.dead_blocks, wanted.group_concurrency, wanted.group_spacing, wanted.group_burst) then
    return;
  end if;
  update ingestion.groups set rate_used_until = moment + wanted.group_burst * wanted.group_spacing
   where lane = of_lane and rate_used_until > moment + coalesce(wanted.group_burst * wanted.group_spacing, '0');
  -- Retries and dead letters that have kept their places may have to leave.
  perform ingestion.release_leases(wanted, moment, null, null, array(
    select message_id from ingestion.line where lane = of_lane and lease is null and until is not null));
  perform ingestion.refresh_groups(wanted, moment, array(select key from ingestion.groups where lane = of_lane), null, null);
end
$$;

-- Returns how many starts a rate allows at this moment, or null if there is no rate.
create or replace function ingestion.rate_allowance(used_until timestamptz, spacing interval, burst integer, moment timestamptz) returns integer
  language sql immutable
  return burst - ceil(date_part('epoch', greatest(used_until, moment) - moment) / date_part('epoch', spacing))::integer;

-- Returns how many leases a group may have, or null if there is no limit.
create or replace function ingestion.group_width(l ingestion.lanes, key text, is_held boolean) returns integer language sql immutable
  return case when key = '' then null when l.ordered or is_held or ingestion.is_schedule(key) then 1 else l.group_concurrency end;

-- Returns how many more leases the lane may have, or null if there is no limit. It counts the leases, because a counter could drift.
create or replace function ingestion.free_slots(l ingestion.lanes, c ingestion.cursors) returns integer language plpgsql stable as $$
begin
  if l.paused_at is not null then return 0; end if;
  if l.concurrency is null then return null; end if;
  return l.concurrency - (select count(*) from ingestion.leases_of_lane(c.lane, c.leases_from, 'infinity'));
end
$$;

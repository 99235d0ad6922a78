-- A handler holds its group by throwing `Unavailable` or `RetryLater`. The group starts nothing before `held_until`, and then one probe.
-- Attempts that were already running do not count as probes.

-- Starts or extends the holds that handlers have asked for. Each names an unavailable service, or a delay in milliseconds. The caller must
-- release the leases afterwards, which refreshes their groups.
create or replace function ingestion.hold_groups(
  c ingestion.cursors, moment timestamptz, ids uuid[], leases bigint[], services text[], delays bigint[]
) returns void language plpgsql as $$
begin
  with asked as (
    select e.group_key as key, array_agg(e.lease) as numbers, max(services[nth]) as service,
           -- An operator may have made the retry due since its attempt was settled.
           max(case when m.attempt > 0 and m.due_at <= moment then 0 else delays[nth] end) as delay
      from ingestion.find_leases(c.lane, ids, leases) e left join lateral (select * from ingestion.messages where message_id = e.id limit 1) m on true
     where e.group_key <> '' and (services[nth] is not null or delays[nth] is not null) group by 1
  ), known as (
    select a.*, g.stamp, g.held_since, g.held_until, g.held_for, g.failed_probes,
           g.held_since is not null and (g.probe_lease = any (a.numbers)) is not true as was_running
      from asked a left join lateral ingestion.find_group(c, a.key) g on true
  ), counted as (
    select *, case when was_running then failed_probes else coalesce(failed_probes + 1, 0) end as failures from known
  )
  insert into ingestion.groups (lane, key, stamp, spans, held_since, held_until, held_for, failed_probes)
  select c.lane, key, coalesce(stamp, moment), '{}', coalesce(held_since, moment),
         greatest(held_until, moment + delay * interval '1 ms',
                  -- As in a lane that is held, the intervals between probes double from 1 s to 30 s.
                  case when service is not null and not was_running
                       then moment + least(2 ^ least(failures, 5), 30) * interval '1 s' end),
         case when was_running then coalesce(service, held_for) else service end, failures
    from counted
  on conflict (lane, key, stamp) do update
     set held_since = excluded.held_since, held_until = excluded.held_until, held_for = excluded.held_for,
         probe_lease = null, failed_probes = excluded.failed_probes;
end
$$;

-- Ends the holds whose probes are among these leases, and returns the keys of their groups. `hold_groups` deals with failed probes first.
create or replace function ingestion.pass_probes(c ingestion.cursors, ids uuid[], leases bigint[]) returns setof text language plpgsql as $$
begin
  return query update ingestion.groups set held_since = null, held_until = null, held_for = null, probe_lease = null, failed_probes = null
   where ctid = any (array(
     select g.spot from ingestion.find_leases(c.lane, ids, leases) e, ingestion.find_group(c, e.group_key) g where e.lease = g.probe_lease))
   returning key;
end
$$;

-- Ends the hold on the group of a message, and makes the retries of that group due, because `RetryLater` has postponed them, too. Returns
-- false if the group is not held. Call it outside a transaction.
create or replace function ingestion.release_group(id uuid, actor text) returns boolean language plpgsql as $$
declare
  g ingestion.groups;
  l ingestion.lanes;
  retries uuid[];
begin
  select held.* into g from ingestion.messages m join ingestion.groups held on held.lane = m.lane and held.key = m.group_key
   where m.message_id = id and held.held_since is not null;
  if not found then return false; end if;
  retries := array(select message_id from ingestion.messages
                    where due_at > now() and lane = g.lane and group_key = g.key and error_kind is not null order by message_id for update);
  l := ingestion.lock_any_lane(g.lane collate "default");
  update ingestion.groups set held_since = null, held_until = null, held_for = null, probe_lease = null, failed_probes = null
   where lane = g.lane and key = g.key and held_since is not null;
  if not found then return false; end if;
  update ingestion.messages set due_at = now() where message_id = any (retries);
  perform ingestion.look_again(retries);
  perform ingestion.wake_group(l, g.key collate "default");
  -- The key may be personal data, which an erasure would not find here.
  insert into ingestion.audit (actor, action, detail) values (actor, 'release_group', jsonb_build_object('lane', g.lane, 'message_id', id));
  return true;
end
$$;

-- Lets a group start its next message now, as a probe if it is still held. Returns whether that has shortened a hold.
create or replace function ingestion.wake_group(l ingestion.lanes, of_key text) returns boolean language plpgsql
  set plan_cache_mode = force_generic_plan set enable_seqscan = off set enable_bitmapscan = off set jit = off
as $$
declare
  moment constant timestamptz := clock_timestamp();
  was_waiting boolean;
begin
  update ingestion.groups set held_until = moment where lane = l.name collate "C" and key = of_key and held_until > moment;
  was_waiting := found;
  perform ingestion.refresh_groups(l, moment, array[of_key], null, null);
  return was_waiting;
end
$$;

-- The schedules of `scheduleIn`, see db/destination/schedule-in.ts. `kinds` has a kind's name, followed by its aliases. The functions that
-- run as the owner check the permissions of a sender or a reader themselves.

create or replace function ingestion.caller_may(privilege text, on_table text) returns boolean language sql stable
  return has_table_privilege(coalesce(nullif(current_setting('role'), 'none')::name, session_user), on_table, privilege);

-- Creates or replaces a schedule, or removes it if `given` is null. Returns whether it has removed one.
create or replace function ingestion.change_schedule(kinds text[], schedule uuid, quoted_key text, given json) returns boolean
  language plpgsql security definer set search_path = pg_catalog, pg_temp set enable_seqscan = off
as $$
declare
  own_key constant text := ingestion.storable(quoted_key);
begin
  if not ingestion.caller_may('insert', 'ingestion.sends') then
    raise insufficient_privilege using message = 'permission denied for table sends';
  end if;
  -- A key has another ID after its kind has lost its first alias.
  delete from ingestion.keyed_schedules where (kind = any (kinds) and key = own_key or id = schedule) and (given is null or id <> schedule);
  if given is null then return found; end if;
  insert into ingestion.keyed_schedules as s
  select schedule, kinds[1], own_key, cron, "timeZone", decode(body, 'base64'), ingestion.storable("group"), since, next, next
    from json_to_record(given) as (cron text, "timeZone" text, body text, "group" text, since timestamptz, next timestamptz)
      on conflict (id) do update set (kind, cron, time_zone, body, group_key, since, next_at, check_at) = (
        select excluded.kind, excluded.cron, excluded.time_zone, excluded.body, excluded.group_key, since, at, at from (
          select s.since, s.next_at where (s.cron, s.time_zone) = (excluded.cron, excluded.time_zone)
          union all
          -- A time that the previous expression has missed still runs.
          select excluded.since, case when s.next_at > excluded.since then excluded.next_at else coalesce((given ->> 'owed')::timestamptz, s.next_at) end
           where (s.cron, s.time_zone) <> (excluded.cron, excluded.time_zone)) times (since, at));
  return false;
end
$$;

-- Lists schedules by key, from `first_key` on.
create or replace function ingestion.find_schedules(kinds text[], first_key text, most integer, with_bodies boolean)
  returns setof ingestion.keyed_schedules language plpgsql stable security definer set search_path = pg_catalog, pg_temp set enable_seqscan = off
as $$
begin
  if not (case when with_bodies then ingestion.caller_may('select', 'ingestion.message_bodies')
               else ingestion.caller_may('insert', 'ingestion.sends') or ingestion.caller_may('select', 'ingestion.jobs') end) then
    raise insufficient_privilege using message = 'permission denied for table keyed_schedules';
  end if;
  return query select id, kind, key, cron, time_zone, case when with_bodies then body end, null::text, since, next_at, check_at, last_at, last_id
    from unnest(kinds) name, lateral (select * from ingestion.keyed_schedules where kind = name and key >= first_key order by key limit most) s
   order by key limit most;
end
$$;

-- Lists the kinds that have a schedule to look at, and that a consumer has confirmed within a minute. It reads one index entry for each kind.
create or replace function ingestion.kinds_with_due_schedules() returns setof text language plpgsql stable
  set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off set jit = off
as $$
begin
  return query select name from ingestion.kinds, lateral (
    select from ingestion.keyed_schedules where kind = name and check_at <= now() order by check_at limit 1) s
   where served_at > now() - interval '1 min';
end
$$;

-- Returns the ID of the keyed schedule that has created a message, or null. A run has it in its schedule's own group, or as its debounce key.
create or replace function ingestion.schedule_of(group_key text, debounce json) returns uuid language sql immutable as $$
  select case when debounce -> 'ownGroup' is not null then debounce ->> 'key'
              when ingestion.is_schedule(group_key) then substring(group_key from ' ([0-9a-f]{8}(?:-[0-9a-f]{4}){4}[0-9a-f]{8})$') end::uuid
$$;

-- Whether a run in its schedule's own group has to wait for a run of that schedule in another group.
create or replace function ingestion.has_run_elsewhere(c ingestion.cursors, own_group text) returns boolean language plpgsql stable as $$
begin
  return exists (select from ingestion.debounced_of(c, ingestion.schedule_of(own_group, null)));
end
$$;

-- Adds the runs among these messages to `debounced`, which lets one run of a schedule into the queue at a time. Runs that are already
-- queued in the schedule's own group come first. A run keeps the place of its admission, so that it stays in order with the other messages.
create or replace function ingestion.line_up_runs(c ingestion.cursors, moment timestamptz, ids uuid[], places bigint[])
returns void language plpgsql as $$
begin
  perform pg_advisory_xact_lock_shared(hashtextextended('ingestion.debounced', 0));
  insert into ingestion.debounced (message_id, key, since, place)
  select r.message_id, m.key, moment, r.place from unnest(ids, places) with ordinality as i (id, place, nth)
   cross join lateral (select ingestion.schedule_of(group_key, debounce) as key, (debounce ->> 'ownGroup') collate "C" as own_group
                         from ingestion.messages where message_id = i.id limit 1) m
   cross join lateral (
     (select message_id, place from ingestion.line where lane = c.lane and group_key = m.own_group and lease is not null offset 0)
     union all (select message_id, place from ingestion.line where lane = c.lane and group_key = m.own_group and lease is null offset 0)
     union all select i.id, i.place) r
   where m.key is not null order by i.nth, r.message_id = i.id
      on conflict do nothing;
end
$$;

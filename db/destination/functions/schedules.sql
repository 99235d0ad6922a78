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

SET check_function_bodies = off;

CREATE SCHEMA ingestion;

CREATE SEQUENCE ingestion.send_slots INCREMENT -1 MINVALUE -2147483648 MAXVALUE -1 START -1 CACHE 1 CYCLE;
CREATE SEQUENCE ingestion.sequences_intact INCREMENT 1 MINVALUE 1 MAXVALUE 9223372036854775807 START 1 CACHE 1;

CREATE OR REPLACE FUNCTION ingestion.abort_job(id uuid, actor text, error_text text, cause uuid) RETURNS boolean LANGUAGE plpgsql
AS $function$
declare
  m ingestion.messages;
begin
  select * into m from ingestion.messages
   where message_id = id and state = 'waiting' and version is null
     and (cycle, attempt) = (select job_cycle, job_attempt from ingestion.line where message_id = id) for update;
  if not found then return false; end if;
  perform ingestion.mark_canceled(m, actor, error_text, cause, coalesce(m.title, m.kind), true);
  return true;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.accept_calls(spots tid[]) RETURNS void LANGUAGE plpgsql
AS $function$
declare
  moment constant timestamptz := clock_timestamp();
  known_lanes text[];
  of_lane text;
  ignored text;
begin
  -- Each ID is judged, locked and inserted before the next, so nothing may read `judged` ahead of `created`. That is why `summary` depends
  -- on `created`. Tricks: row at a time, unread writes last.
  -- Even a single message pays for the startup of every node and expression here, so rare cases belong in functions.
  with judged as materialized (
    select *, case when not has_keys then 'unused'
                   when kind = '' then ingestion.cancel_at_commit(id)::text
                   else coalesce(nullif(ingestion.state_of_key(id), 'canceled'), ingestion.reuse_at_commit(sorted, moment)) end as verdict
      from (
        select case when alias is null then id else ingestion.resolve_key(id, alias) end as id,
               call, nth, has_keys, case when at > moment then at else '-infinity' end as at, kind, lane, decode(body, 'base64') as body,
               traceparent, ingestion.storable(title) as title, coalesce(ingestion.storable("group"), '') as group_key, priority, debounce
          from unnest(spots) with ordinality as i (spot, call)
         cross join lateral (select *, ingestion.registered_lane(kind) as lane from ingestion.sends where ctid = i.spot offset 0) c
         cross join lateral rows from (
           json_to_recordset(c.messages::json)
             as (id uuid, alias uuid, body text, traceparent text, title text, "group" text, at timestamptz, priority integer, debounce json)
         ) with ordinality as j (id, alias, body, traceparent, title, "group", at, priority, debounce, nth)
         order by 1, call, nth) sorted
  ), created as (
    insert into ingestion.messages (message_id, kind, source, state, title, lane, group_key, due_at, priority, debounce, first_seen_at, changed_at)
    select id, kind, 'ingestion:send-in', 'waiting', title, coalesce(lane, 'primary'), group_key, greatest(at, moment), priority, debounce, moment, moment
      from judged where verdict = 'unused'
        on conflict (message_id) do nothing returning message_id
  ), summary as materialized (
    select s.* from (select array_agg(message_id) as ids from created) c, lateral (
      select ingestion.sum_up_calls(ids, array_agg(id) filter (where verdict = 'unused'), array_agg(id) filter (where verdict = 'reused'),
                                    count(*) filter (where verdict = 'taken')) as superseded,
             jsonb_object_agg(id, call) filter (where kind = '') as last_cancels,
             array_agg(case when ingestion.is_unplaced(debounce) then '(jobs from SQL)' else lane end) filter (where nth = 1) as lanes
        from judged) s
  ), bodies as (
    insert into ingestion.message_bodies (message_id, traceparent, body)
    select id, traceparent, body from judged where verdict = 'unused' and not (select superseded from summary) ? id::text
  ), entries as (
    -- Jobs from SQL and those of unregistered kinds get parked entries.
    insert into ingestion.arrivals (lane, at, message_id, stream, debounce_hash)
    select case when ingestion.is_unplaced(debounce) then '!' || kind else coalesce(lane, '?' || kind) end, entry_at, id,
           ingestion.stream_of(entry_at, group_key, priority, debounce), ingestion.debounce_hash(debounce)
      from (select *, ingestion.first_entry_at(at, debounce) as entry_at from judged) j
     where (verdict = 'reused' or verdict = 'unused' and not (select superseded from summary) ? id::text)
       and call > coalesce(((select last_cancels from summary) -> id::text)::bigint, 0)
     order by call, nth
  )
  select lanes into known_lanes from summary where superseded is not null;

  delete from ingestion.sends where ctid = any (spots);
  -- Transactions that notify commit one at a time, so only the sender with the second lock does. The first lock shows the silent ones to a
  -- poll. A sender that cannot get it has missed that poll's check, and has to notify.
  foreach of_lane in array coalesce(known_lanes, '{}') loop
    ignored := case when not pg_try_advisory_xact_lock_shared(hashtextextended('ingestion.sending ' || of_lane, 0)) then pg_notify('ingestion_sent', of_lane)
                    when pg_try_advisory_xact_lock(hashtextextended('ingestion.sent ' || of_lane, 0)) then pg_notify('ingestion_sent', of_lane) end;
  end loop;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.accept_sent() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path TO 'pg_catalog', 'pg_temp' SET plan_cache_mode TO 'force_generic_plan' SET enable_seqscan TO 'off' SET enable_memoize TO 'off' SET jit TO 'off'
AS $function$
declare
  -- Appending copies a setting, so each one holds only this many rows.
  page_size constant integer := 1000;
  earlier constant integer := concat('0', current_setting('ingestion.collected', true))::integer;
  page text;
  spots tid[];
  ignored text;
begin
  if current_setting('ingestion.calls', true) = 'inserting' then
    -- The trigger has fired before the commit, because the caller made its constraints immediate. Defer it, and insert the row again.
    set constraints ingestion.accept_sent deferred;
    insert into ingestion.sends values (new.*);
    delete from ingestion.sends where ctid = new.ctid;
    return null;
  end if;
  if new.kind = '' and earlier = 0 and current_setting('ingestion.settling', true) <> '' then perform ingestion.lock_for_store(); end if;
  if earlier + 1 < concat('0', current_setting('ingestion.calls', true))::integer then
    page := 'ingestion.collected_' || earlier / page_size;
    ignored := set_config(page, concat_ws(' ', case when earlier % page_size > 0 then current_setting(page) end, new.ctid), true);
    ignored := set_config('ingestion.collected', (earlier + 1)::text, true);
    return null;
  elsif earlier > 0 then
    spots := array(select string_to_table(current_setting('ingestion.collected_' || n), ' ')::tid from generate_series(0, (earlier - 1) / page_size) n);
    ignored := set_config('ingestion.collected', '', true);
  end if;
  ignored := set_config('ingestion.calls', '', true);
  if pg_sequence_last_value('ingestion.sequences_intact') is null then perform ingestion.advance_sequences(); end if;
  ignored := ingestion.accept_calls(spots || new.ctid);
  return null;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.admit_older_consumer() RETURNS trigger LANGUAGE plpgsql
AS $function$
begin
  perform pg_advisory_xact_lock_shared(hashtextextended('ingestion.older consumers', 0));
  if exists (select from ingestion.store_format where opens_from >= 8) then
    raise exception 'a newer release has run steps in this database. Upgrade this consumer to release 1.6.0 or later';
  end if;
  select pid, backend_start into new.backend, new.backend_start from pg_stat_get_activity(pg_backend_pid());
  return new;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.advance_debounced(known bigint, most integer) RETURNS bigint LANGUAGE plpgsql SET enable_sort TO 'off'
AS $function$
declare
  newest bigint;
begin
  if not pg_try_advisory_xact_lock(hashtextextended('ingestion.debounced', 0)) then return known; end if;
  newest := (select coalesce(moved_to, n) + 0 from ingestion.debounced where coalesce(moved_to, n) + 0 >= known order by 1 desc limit 1);
  -- Move old rows up in the index, so that a message that waits for hours does not hold the cursor back.
  update ingestion.debounced set moved_to = newest where ctid = any (array(
    select ctid from ingestion.debounced where coalesce(moved_to, n) + 0 between known and newest - 300
     order by coalesce(moved_to, n) + 0 limit most for update skip locked));
  return coalesce((select coalesce(moved_to, n) + 0 from ingestion.debounced where coalesce(moved_to, n) + 0 >= known order by 1 limit 1), known);
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.advance_sequences() RETURNS void LANGUAGE plpgsql
AS $function$
begin
  perform pg_advisory_xact_lock(hashtextextended('ingestion.sequences', 0));
  perform setval(name::regclass, needed) from ingestion.late_sequences();
  perform setval('ingestion.sequences_intact', 1);
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.caller_may(privilege text, on_table text) RETURNS boolean LANGUAGE sql STABLE
RETURN has_table_privilege(COALESCE((NULLIF(current_setting('role'::text), 'none'::text))::name, SESSION_USER), on_table, privilege);

CREATE OR REPLACE FUNCTION ingestion.cancel_at_commit(id uuid) RETURNS void LANGUAGE plpgsql
AS $function$
declare
  actor constant text := 'system:application';
  m ingestion.messages;
  e ingestion.line;
  may_run boolean;
  has_started boolean;
begin
  select * into m from ingestion.messages where message_id = id for update;
  -- If a `store` canceled a message that its own transaction settles, the transaction would be rolled back and repeated forever.
  if m.state is distinct from 'waiting' or m.version is not null or strpos(current_setting('ingestion.settling', true), id::text) > 0 then
    return;
  end if;
  select * into e from ingestion.line where message_id = id;
  may_run := m.due_at < clock_timestamp() + interval '5 s';
  has_started := ((e.job_cycle, e.job_attempt) = (m.cycle, m.attempt)) is true or exists (
    select from ingestion.running where message_id = id and (cycle, attempt) = (m.cycle, m.attempt) and until > clock_timestamp());
  -- Only the release of a lease proves that the last attempt is in the attempt log.
  if m.attempt > 0 and not has_started and (m.lane is null or e.lease is not null or e.redelivered) then
    insert into ingestion.unrecorded values (id, m.cycle, m.attempt, m.changed_at, m.due_at, m.error_kind, m.error_message) on conflict do nothing;
  end if;
  perform ingestion.mark_canceled(m, actor, case when has_started then 'aborted by ' else 'canceled by ' end || actor,
                                  md5(e'canceled\ncanceled\ncanceled')::uuid, coalesce(m.title, m.kind), has_started);
  -- This frees the key for publishers, too. After an 'abort', `reuse_id` begins a new cycle.
  insert into ingestion.commands
  values (id, case when may_run then 'abort' else 'cancel' end, extract(epoch from clock_timestamp()) * 1000000, 'canceled', true);
  perform ingestion.look_again(array[id]);
  if may_run then perform pg_notify('ingestion_canceled', concat_ws(' ', id, m.cycle, m.attempt)); end if;
  if e.lane is not null then perform pg_notify('ingestion_sent', e.lane); end if;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.cancel_in(id uuid, kinds text[]) RETURNS text LANGUAGE plpgsql SECURITY DEFINER SET search_path TO 'pg_catalog', 'pg_temp'
AS $function$
declare
  m ingestion.messages;
  result text;
begin
  if not ingestion.caller_may('insert', 'ingestion.sends') then
    raise insufficient_privilege using message = 'permission denied for table sends';
  end if;
  id := ingestion.stored_id(id, null);
  select * into m from ingestion.messages where message_id = id;
  if m.version is not null then return 'table_row'; end if;
  if m.kind <> all (kinds) then return 'other_kind'; end if;
  result := case when m.state = 'waiting' or m.reason = 'canceled' then 'accepted'
                 when m.state is not null then 'too_late'
                 when ingestion.is_uncommitted(id) then 'accepted'
                 -- A first attempt from the broker has no row that could be discarded.
                 when exists (select from ingestion.running where message_id = id and until > clock_timestamp()) then 'too_late'
                 else 'unknown' end;
  perform ingestion.send_in('', json_build_array(json_build_object('id', id))::text, 1);
  return result;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.cancel_message(id uuid, seen_cycle integer, seen_attempt integer, actor text, of_issued bigint, new_title text, cause uuid) RETURNS text LANGUAGE plpgsql SET plan_cache_mode TO 'force_generic_plan' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET jit TO 'off'
AS $function$
declare
  result text := ingestion.note_command(id, 'cancel', of_issued);
  m ingestion.messages;
  l ingestion.lanes;
  may_run boolean;
begin
  if result is not null then return result; end if;
  select * into m from ingestion.messages where message_id = id for update;
  if m.state = 'waiting' and m.lane is not null then
    -- A consumer reads a message only after it has the lease, and none is granted until this transaction has ended. After a lease has
    -- expired, its handler may still be running.
    l := ingestion.lock_any_lane(m.lane);
    may_run := exists (
      select from ingestion.line e where e.message_id = id and (e.lease is not null or e.redelivered or e.lane <> l.name)
         and (e.unused_lease = e.lease) is not true
         -- A job that has timed out still has its lease, but cannot start again under it.
         and (e.job_lease = e.lease and (e.job_cycle, e.job_attempt) < (m.cycle, m.attempt)
              and (m.cycle, m.attempt) = (seen_cycle, seen_attempt)) is not true);
  elsif m.state = 'waiting' then
    -- Outside the scheduler, nothing shows that an attempt has started. But none starts before it is due.
    may_run := m.due_at < clock_timestamp() + interval '5 s' or (m.cycle, m.attempt) is distinct from (seen_cycle, seen_attempt);
  end if;

  if not may_run then
    perform ingestion.mark_canceled(m, actor, 'canceled by ' || actor, cause, coalesce(new_title, m.title), false);
    if m.lane is not null then
      update ingestion.line set lease = null, until = null where message_id = id and unused_lease = lease;
      perform ingestion.release_leases(l, clock_timestamp(), null, null, array[id]);
    end if;
  end if;

  result := case when m.state is null then 'unknown' when not may_run or m.reason = 'canceled' then 'canceled' else 'too_late' end;
  update ingestion.commands set outcome = result, frees_key = result = 'canceled'
   where message_id = id and action = 'cancel' and issued = of_issued;
  return result;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.change_schedule(kinds text[], schedule uuid, quoted_key text, given json) RETURNS boolean LANGUAGE plpgsql SECURITY DEFINER SET search_path TO 'pg_catalog', 'pg_temp' SET enable_seqscan TO 'off'
AS $function$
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
$function$;

CREATE OR REPLACE FUNCTION ingestion.claim_keys(ids uuid[], others uuid[]) RETURNS TABLE(id uuid, stored uuid, verdict text) LANGUAGE plpgsql SET enable_seqscan TO 'off' SET jit TO 'off'
AS $function$
begin
  perform pg_advisory_xact_lock_shared(hashtextextended('ingestion.aliases', 0));
  for id, stored in select k.id, ingestion.resolve_key(k.id, k.other) from unnest(ids, others) as k (id, other) order by 2 loop
    verdict := ingestion.state_of_key(stored);
    -- Release 1.5.0 promises that handlers cannot send a message again that a publisher with this system has canceled.
    if verdict = 'canceled' then
      -- A message that was canceled before the upgrade from 1.6.0 has only the text.
      perform from ingestion.messages where message_id = stored
          and coalesce(canceled_by = 'system:follow-up', error_message = 'canceled by system:follow-up');
      if found then verdict := 'taken'; end if;
    end if;
    return next;
  end loop;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.claim_sent(of_kind text, new_lane text, most integer DEFAULT NULL::integer) RETURNS void LANGUAGE plpgsql SET plan_cache_mode TO 'force_generic_plan' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET jit TO 'off'
AS $function$
declare
  parked constant text collate "C" := '?' || of_kind;
begin
  if not exists (select from ingestion.arrivals where lane = parked) then return; end if;
  if exists (select from ingestion.arrivals where debounce_hash is not null and lane || '' = parked) then most := null; end if;
  with moved as (
    update ingestion.arrivals set lane = new_lane where ctid = any (array(
      select ctid from ingestion.arrivals where lane collate "POSIX" = parked and stream >= 0 order by stream, at, n limit most
    )) returning message_id
  )
  update ingestion.messages set lane = new_lane where message_id = any (array(table moved)) and state = 'waiting' and lane <> new_lane;
end
$function$;

CREATE OR REPLACE PROCEDURE ingestion.copy_grants(IN new_table regclass) LANGUAGE plpgsql
AS $procedure$
declare
  statement text;
begin
  for statement in
    select format('grant %s on %s to %s', string_agg(privilege_type, ', '), new_table,
                  case grantee when 0 then 'public' else grantee::regrole::text end)
      from pg_class, aclexplode(relacl) where pg_class.oid = 'ingestion.messages'::regclass and grantee <> relowner group by grantee
     union all
    -- These are the policies of the command `grants`. Some hosts enable row-level security on every new table.
    select format('create policy %I on %s to %s using (true)', polname, new_table, polroles[1]::regrole) from pg_policy, pg_class c
     where polrelid = 'ingestion.messages'::regclass and polname = ('ingestion_' || pg_get_userbyid(polroles[1]))::name
       and c.oid = new_table and relrowsecurity
  loop
    execute statement;
  end loop;
end
$procedure$;

CREATE OR REPLACE FUNCTION ingestion.count_jobs(kinds text[], of_group text, OUT scheduled bigint, OUT waiting bigint, OUT running bigint, OUT retrying bigint, OUT dead bigint) RETURNS record LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path TO 'pg_catalog', 'pg_temp' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET jit TO 'off'
AS $function$
begin
  if not has_table_privilege(coalesce(nullif(current_setting('role'), 'none')::name, session_user), 'ingestion.jobs', 'select') then
    raise insufficient_privilege using message = 'permission denied for view jobs';
  end if;
  execute format($count$
    with active as materialized (select id from ingestion.running_jobs($1, $2)), totals as materialized (
      select kind, state, messages from ingestion.totals union all select kind, state, messages from ingestion.totals_changes
    )
    select count(*) filter (where phase = 'new' and is_later), count(*) filter (where phase = 'begun' or phase = 'new' and not is_later),
           (select count(*) from active), count(*) filter (where phase = 'retrying'), count(*) filter (where phase = 'dead') + (
             select coalesce(sum(messages), 0) from totals where $2 is null and state = 'dead' and ($1 is null or kind = any ($1)))
      from (select distinct unnest(coalesce($1, array(select distinct kind from totals)))) k (name), unnest($3) as p (phase), lateral (
        select message_id, due_at > statement_timestamp() as is_later from ingestion.messages
         where %s and ingestion.phase_of(state, reason, error_kind, attempt) collate "C" = p.phase offset 0) m
     where message_id not in (table active)$count$,
    case when of_group is null then 'kind collate "C" = k.name' else $c$kind = k.name and group_key = $2 and group_key <> ''$c$ end)
  into scheduled, waiting, running, retrying, dead
  using kinds, of_group, '{new,begun,retrying}'::text[] || case when of_group is not null then '{dead}'::text[] end;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.count_messages() RETURNS trigger LANGUAGE plpgsql
AS $function$
declare
  filtered constant uuid := 'ffffffff-ffff-ffff-ffff-ffffffffffff';
  of_kind text;
  outdated uuid[];
begin
  -- Logical replication and restores bring the totals along with the messages. The commit of a sender writes from within a trigger.
  if current_setting('session_replication_role') = 'replica' and pg_trigger_depth() = 1 then return null; end if;
  if tg_op = 'DELETE' then
    if ingestion.has_waits() then
      -- Retention spares awaited messages, so these were deleted by hand. Without the mark, they would look as if they had not arrived.
      outdated := array(select message_id from ingestion.awaited where message_id = any (array(select message_id from old_rows)));
      if cardinality(outdated) > 0 then
        perform ingestion.lock_waits();
        update ingestion.awaited set is_deleted = true where message_id = any (outdated);
      end if;
      insert into ingestion.wait_changes (ended)
      select array_agg(message_id) from old_rows where state <> 'stored' or cardinality(outdated) > 0 having count(*) > 0;
    end if;
  elsif exists (select from new_rows where state <> 'waiting' or attempt = 0 and (group_key <> '' or debounce is not null)) then
    if ingestion.has_waits() then
      insert into ingestion.wait_changes (ended, queued)
      select array_agg(message_id) filter (where state <> 'waiting'), array_agg(message_id) filter (where state = 'waiting' and attempt = 0)
        from new_rows;
    end if;
  end if;

  if tg_op = 'INSERT' then
    insert into ingestion.totals_changes
    select kind, source, state, case when state = 'stored' then attempt end,
           case when state = 'deleted' and content = filtered then 'filtered'
                when ingestion.is_deferred(lane, version, attempt, due_at, changed_at) then 'scheduled' else reason end,
           cause_key, operation, count(*)
      from new_rows group by 1, 2, 3, 4, 5, 6, 7;
    return null;
  elsif tg_op = 'DELETE' then
    insert into ingestion.totals_changes
    select kind, source, state, case when state = 'stored' then attempt end,
           case when state = 'deleted' and content = filtered then 'filtered'
                when ingestion.is_deferred(lane, version, attempt, due_at, changed_at) then 'scheduled' else reason end,
           cause_key, operation, -count(*)
      from old_rows group by 1, 2, 3, 4, 5, 6, 7;
    -- A source may publish a deleted message again, with another body.
    delete from ingestion.message_bodies b using old_rows o where b.message_id = o.message_id;
  else
    insert into ingestion.totals_changes
    select kind, source, state, case when state = 'stored' then attempt end,
           case when state = 'deleted' and content = filtered then 'filtered'
                when ingestion.is_deferred(lane, version, attempt, due_at, changed_at) then 'scheduled' else reason end,
           cause_key, operation, sum(n)
      from (select *, 1 as n from new_rows union all select *, -1 from old_rows) changes
     group by 1, 2, 3, 4, 5, 6, 7 having sum(n) <> 0;
  end if;

  for of_kind in select distinct kind from old_rows where state = 'stored' loop
    continue when (select max(hidden) from ingestion.results where kind = of_kind) is null
              and (select max(stored_at) from ingestion.kept_data where kind = of_kind) is null;
    if tg_op = 'DELETE' then
      outdated := array(select message_id from old_rows);
    else
      outdated := array(select message_id from (
        select message_id, cycle from old_rows where state = 'stored'
        except select message_id, cycle from new_rows where state = 'stored' and erased_cycle is distinct from cycle) o);
      -- An unchanged source row takes the new name of its kind.
      with renamed as (select message_id, kind from new_rows except select message_id, kind from old_rows),
           results as (update ingestion.results r set kind = n.kind from renamed n where r.message_id = n.message_id)
      update ingestion.kept_data d set kind = n.kind from renamed n where d.message_id = n.message_id;
    end if;
    delete from ingestion.results where message_id = any (outdated);
    delete from ingestion.kept_data where message_id = any (outdated);
    exit;
  end loop;
  return null;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.debounce_hash(debounce json) RETURNS integer LANGUAGE sql IMMUTABLE
RETURN hashtext((debounce ->> 'key'::text));

CREATE OR REPLACE FUNCTION ingestion.detach_entries(ids uuid[], old_lanes text[]) RETURNS void LANGUAGE plpgsql
AS $function$
declare
  of_lane text collate "C";
  unqueued uuid[];
begin
  for of_lane in
    select lane from ingestion.line where message_id = any (ids)
     union select lane from unnest(old_lanes) lane where ingestion.immediate_entries(lane, ids) <> '{}'
     order by 1
  loop
    -- Parked entries need no lock, because no poll reads them.
    if of_lane !~ '^[?!]' then perform ingestion.lock_any_lane(of_lane collate "default"); end if;
    -- The pending entry of a canceled message would admit the new one before its time.
    delete from ingestion.arrivals where ctid = any (array(select unnest(ingestion.immediate_entries(of_lane collate "default", ids))));
    update ingestion.debounced d set message_id = ingestion.placeholder_id(e.message_id, coalesce(e.lease, e.place))
      from ingestion.line e where e.message_id = any (ids) and e.lane = of_lane and d.message_id = e.message_id;
    with moved as (
      update ingestion.line set message_id = ingestion.placeholder_id(message_id, coalesce(lease, place)), detached_at = clock_timestamp()
       where message_id = any (ids) and lane = of_lane returning message_id
    )
    insert into ingestion.arrivals (lane, message_id) select of_lane, message_id from moved;
  end loop;
  -- No poll has seen the cancel of these messages, so they still have their debounce keys.
  with moved as (update ingestion.debounced set message_id = ingestion.placeholder_id(message_id, n) where message_id = any (ids) returning message_id)
  select array_agg(message_id) into unqueued from moved;
  -- The cursor of any lane will do.
  perform ingestion.free_debounce_keys(old_lanes[1], unqueued);
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.drop_repeated_follow_up() RETURNS trigger LANGUAGE plpgsql
AS $function$
declare
  original uuid;
begin
  perform pg_advisory_xact_lock(hashtextextended('ingestion.aliases', 0));
  select message_id into original from ingestion.follow_ups join ingestion.messages using (message_id) where alias = new.message_id;
  if not found then return new; end if;
  update ingestion.awaited set message_id = original where message_id = new.message_id and xmin = pg_current_xact_id()::xid;
  delete from ingestion.message_bodies where message_id = new.message_id;
  delete from ingestion.messages where message_id = new.message_id;
  insert into ingestion.received_totals values ('follow-up', ingestion.next_send_slot(), -1, 1, 0);
  return null;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.end_wait(of_wait uuid, is_up boolean, culprit uuid) RETURNS boolean LANGUAGE plpgsql SET plan_cache_mode TO 'force_generic_plan' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET jit TO 'off'
AS $function$
declare
  has_closed boolean;
begin
  perform ingestion.lock_waits();
  perform ingestion.follow_replacements(id) from ingestion.waits where is_up and id = of_wait and timed_out is null;
  with entries as materialized (select * from ingestion.entries_of_wait(of_wait)), closed as (
    update ingestion.waits set timed_out = not v.is_over, deadlocked_by = case when not v.is_over then culprit end
      from (select bool_and(has_ended) as is_over from entries) v
     where id = of_wait and timed_out is null and (v.is_over or is_up) returning id
  ), copied as (
    update ingestion.awaited a set (kind, state, attempt, progress, due_at, result, result_not_kept, error, reason) = (
      select coalesce(j.kind, a.kind), coalesce(j.state, 'unknown'), j.attempt, j.progress, j.due_at, j.result, j.result_not_kept, j.error, j.reason
        from (select) one left join lateral (select * from ingestion.jobs where id = a.message_id limit 1) j on true)
     where wait_id = (table closed)
       and ((nth, choice) in (select nth, choice from entries where state is distinct from 'stored' or version is not null)) is true
  ), unchosen as (
    delete from ingestion.awaited where wait_id = (table closed) and (nth, choice) not in (select nth, choice from entries)
  )
  select exists (table closed) into has_closed;
  return has_closed;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.entries_of_wait(of_wait uuid) RETURNS TABLE(nth integer, choice integer, message_id uuid, state text, version bigint, has_ended boolean) LANGUAGE sql STABLE
AS $function$
  select distinct on (nth) * from (
    select nth, choice, message_id, state, version,
           has_ended and (state is distinct from 'deleted' or ingestion.replacement_of(message_id) is null) as has_ended
      from ingestion.awaited_states where wait_id = of_wait) e
   order by nth, has_ended desc, state = 'stored' desc nulls last, case when not has_ended then state end, choice
$function$;

CREATE OR REPLACE FUNCTION ingestion.exclude_older_consumers() RETURNS boolean LANGUAGE plpgsql
AS $function$
begin
  if exists (select from ingestion.store_format where opens_from >= 8) then return true; end if;
  perform pg_advisory_xact_lock(hashtextextended('ingestion.older consumers', 0));
  if exists (
    select from ingestion.processes p where format is null and process like 'consumer %' and (
      seen_at > now() - interval '30 s'
      or exists (select from pg_stat_activity where pid = p.backend and (backend_start <> p.backend_start) is not true))
  ) then
    return false;
  end if;
  update ingestion.store_format set opens_from = 8;
  return true;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.expect_lease_end(of_lane text, lease_end timestamp with time zone) RETURNS void LANGUAGE plpgsql
AS $function$
declare
  c constant ingestion.cursors := ingestion.cursor_of(of_lane);
begin
  if c.leases_from <= lease_end then return; end if;
  update ingestion.cursors set leases_from = lease_end, written_by = pg_current_xact_id() where lane = of_lane collate "C" and n = c.n;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.find_damage() RETURNS SETOF text LANGUAGE plpgsql SECURITY DEFINER SET search_path TO 'pg_catalog', 'pg_temp'
AS $function$
begin
  if pg_is_in_recovery() then return; end if;
  return query select format('sequence %s is behind its table', name) from ingestion.late_sequences();
  if exists (select from ingestion.sends) then return next 'calls of sendIn or cancelIn are stranded in ingestion.sends'; end if;
exception when undefined_table or undefined_column then
  -- The comparison with schema.sql names what is missing.
  return;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.find_jobs(kinds text[], of_state text, of_group text, most integer, after_at bigint, after_id uuid) RETURNS TABLE(id uuid, at bigint) LANGUAGE plpgsql STABLE SECURITY DEFINER ROWS 20 SET search_path TO 'pg_catalog', 'pg_temp' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET enable_sort TO 'off' SET jit TO 'off'
AS $function$
declare
  ascends constant boolean := (of_state in ('scheduled', 'waiting', 'running', 'retrying')) is true;
  phases constant text[] := case when of_state is null then '{new,begun,retrying,stored,replaced,dead,discarded}'
                                 when of_state = 'scheduled' then '{new}' when of_state = 'waiting' then '{new,begun}' else array[of_state] end;
  start constant timestamptz := coalesce(
    timestamptz 'epoch' + (after_at || ' microseconds')::interval, (case when ascends then '-infinity' else 'infinity' end)::timestamptz);
begin
  if not has_table_privilege(coalesce(nullif(current_setting('role'), 'none')::name, session_user), 'ingestion.jobs', 'select') then
    raise insufficient_privilege using message = 'permission denied for view jobs';
  end if;
  return query execute format($list$
    with active as materialized (select * from ingestion.running_jobs($1, $3))
    select id, (extract(epoch from f.at) * 1000000)::bigint from (
      select * from active where coalesce($2, 'running') = 'running' and (at, id) %1$s ($5, $6)
       union all
      select m.* from unnest($7) as k (name), unnest($8) as p (phase), lateral (
        select * from (select message_id as id, coalesce(due_at, changed_at) as at from ingestion.messages
                        where %3$s and ingestion.phase_of(state, reason, error_kind, attempt) collate "C" = p.phase) m
         where at %1$s= $5 and ((at, id) %1$s ($5, $6) and id not in (select id from active)) is not false
           and at > case when $2 = 'scheduled' then statement_timestamp() else '-infinity' end
           and at <= case when $2 = 'waiting' and p.phase = 'new' then statement_timestamp() else 'infinity' end
         order by at %2$s, id %2$s limit $4) m
    ) f order by f.at %2$s, id %2$s limit $4$list$,
    case when ascends then '>' else '<' end, case when ascends then 'asc' else 'desc' end,
    -- The collation decides between the two indexes.
    case when of_group is null then 'kind collate "C" = k.name' else $c$kind = k.name and group_key = $3 and group_key <> ''$c$ end)
  using kinds, of_state, of_group, most, start, after_id,
        coalesce(kinds, array(select kind from ingestion.totals union select kind from ingestion.totals_changes)), phases;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.find_leases(of_lane text, ids uuid[], leases bigint[]) RETURNS TABLE(spot tid, id uuid, lease bigint, group_key text, nth bigint) LANGUAGE sql STABLE
AS $function$
  select e.ctid, k.id, k.lease, e.group_key, k.nth from unnest(ids, leases) with ordinality as k (id, lease, nth)
   cross join lateral (select ctid, lane, lease, group_key from ingestion.line where message_id = k.id limit 1) e where e.lease = k.lease and e.lane = of_lane
$function$;

CREATE OR REPLACE FUNCTION ingestion.first_entry_at(at timestamp with time zone, debounce json) RETURNS timestamp with time zone LANGUAGE sql IMMUTABLE
RETURN CASE WHEN ((debounce)::jsonb ?| '{unique,unplaced}'::text[]) THEN '-infinity'::timestamp with time zone ELSE at END;

CREATE OR REPLACE FUNCTION ingestion.first_waiting(of_lane text, of_key text, spans int8multirange, most bigint) RETURNS TABLE(spot tid, place bigint, until timestamp with time zone) LANGUAGE sql STABLE
AS $function$
  select e.* from (select unnest(spans)) s (span) cross join lateral (
    select ctid, place, until from ingestion.line
     where lane = of_lane and group_key = of_key and lease is null and place >= lower(span) and place < upper(span) order by place limit most
  ) e limit most
$function$;

CREATE OR REPLACE FUNCTION ingestion.follow_replacements(of_wait uuid) RETURNS void LANGUAGE plpgsql
AS $function$
declare
  moved integer[];
begin
  with recursive chain (nth, choice, id, next_id) as (
    select nth, choice, message_id, ingestion.replacement_of(message_id) from ingestion.awaited where wait_id = of_wait
     union
    select nth, choice, next_id, ingestion.replacement_of(next_id) from chain where next_id is not null
  ), followed as (
    -- A replacement has existed, so if its row is missing, it was deleted. Trick: update by conflict.
    insert into ingestion.awaited as a (wait_id, nth, choice, message_id) select of_wait, nth, choice, id from chain
     where next_id is null and ((nth, choice) in (select nth, choice from chain where next_id is not null)) is true
        on conflict (wait_id, nth, choice) do update set message_id = excluded.message_id, is_deleted = true returning nth
  )
  select array_agg(nth) into moved from followed;
  -- An erasure of the replaced message could no longer find its key. An empty one still lets an event extend the wait.
  update ingestion.awaited set key = '' where wait_id = of_wait and nth = any (moved) and key <> '';
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.forget_waits(waiters uuid[]) RETURNS void LANGUAGE plpgsql
AS $function$
begin
  with gone as (
    delete from ingestion.waits w where waiter = any (waiters) and (
      (select state not in ('stored', 'deleted') and reason is distinct from 'canceled' from ingestion.messages where message_id = w.waiter)
      and (select strpos(progress::text, w.id::text) > 0 from ingestion.message_bodies where message_id = w.waiter)) is not true
    returning id
  )
  delete from ingestion.awaited where wait_id = any (array(table gone));
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.free_debounce_keys(of_lane text, ids uuid[]) RETURNS void LANGUAGE plpgsql
AS $function$
declare
  c ingestion.cursors;
  keys uuid[];
begin
  perform from ingestion.debounced where message_id = any (ids) limit 1;
  if not found then return; end if;
  c := ingestion.cursor_of(of_lane);
  with freed as (
    delete from ingestion.debounced d where message_id = any (ids)
       and (select state = 'waiting' and lane is not null from ingestion.messages where message_id = d.message_id) is not true
       and (select lease from ingestion.line where message_id = d.message_id) is null
    returning key
  )
  select array_agg(key) into keys from freed;
  insert into ingestion.arrivals (lane, at, message_id)
  select m.lane, m.due_at, m.message_id from unnest(keys) as k (key)
   cross join lateral (select * from ingestion.debounced_of(c, k.key) limit 1) d
   cross join lateral (select * from ingestion.messages where message_id = d.message_id limit 1) m
   where m.state = 'waiting' and m.lane is not null;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.grant_ahead(lane_name text, moment timestamp with time zone, lease_time interval, most integer) RETURNS uuid[] LANGUAGE plpgsql SET plan_cache_mode TO 'force_generic_plan' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET jit TO 'off'
AS $function$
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
$function$;

CREATE OR REPLACE FUNCTION ingestion.has_group_or_key(stream integer) RETURNS boolean LANGUAGE sql IMMUTABLE
RETURN (stream >= (2 * 65536));

CREATE OR REPLACE FUNCTION ingestion.has_waits() RETURNS boolean LANGUAGE plpgsql
AS $function$
begin
  return pg_relation_size('ingestion.waits') > 0
      or not pg_try_advisory_xact_lock_shared(hashtextextended('ingestion.unreported', 0))
      or pg_relation_size('ingestion.waits') > 0;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.hasten_retries(ids uuid[], cycles integer[], attempts integer[], own_lane text, first_at timestamp with time zone, spacing interval) RETURNS void LANGUAGE plpgsql SET enable_seqscan TO 'off' SET jit TO 'off'
AS $function$
declare
  moved uuid[];
begin
  perform from ingestion.messages where message_id = any (ids) order by message_id for update;
  perform ingestion.lock_any_lane(name) from (
    select distinct coalesce(lane, own_lane) as name from ingestion.messages where message_id = any (ids) order by 1) l;
  with changed as (
    update ingestion.messages m set due_at = i.at, lane = coalesce(lane, own_lane), group_key = coalesce(group_key, '')
      from (select *, first_at + (nth - 1) * spacing as at from unnest(ids, cycles, attempts) with ordinality as u (id, cycle, attempt, nth)) i
     where m.message_id = i.id and (m.cycle, m.attempt) = (i.cycle, i.attempt) and m.error_kind is not null
       and coalesce(m.due_at, '-infinity') > greatest(i.at, clock_timestamp() + case when m.lane is null then interval '5 s' else '0' end)
    returning i.id, i.nth
  )
  select array_agg(id order by nth) into moved from changed;
  perform ingestion.look_again(moved);
  perform ingestion.wake_group(ingestion.lock_any_lane(lane collate "default"), key collate "default") from (
    select distinct g.lane, g.key from ingestion.messages m join ingestion.groups g on g.lane = m.lane and g.key = m.group_key
     where m.message_id = any (moved) and g.held_since is not null) held;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.holders_of(id uuid) RETURNS uuid[] LANGUAGE plpgsql STABLE
AS $function$
declare
  m record;
  holders uuid[] := array[id];
begin
  select lane, group_key, debounce into m from ingestion.messages where message_id = id;
  if m.debounce is not null then
    holders := holders || (select message_id from ingestion.debounced where key = (m.debounce ->> 'key')::uuid order by n limit 1);
  end if;
  if coalesce(m.group_key, '') = '' then return holders; end if;
  if ingestion.is_schedule(m.group_key) or (select ordered from ingestion.lanes where name = m.lane) then
    holders := holders || coalesce(
      (select message_id from ingestion.line where lane = m.lane collate "C" and group_key = m.group_key and lease is not null limit 1),
      (select message_id from ingestion.line where lane = m.lane collate "C" and group_key = m.group_key and lease is null order by place limit 1));
  end if;
  return holders;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.ids_of_key(kind text, key text, OUT id uuid, OUT alias uuid) RETURNS record LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path TO 'pg_catalog', 'pg_temp'
AS $function$
begin
  select ids[1], ids[2] into id, alias from (select array(
    select concat(substr(hex, 1, 12), '8', substr(hex, 13, 3), to_hex(8 | ('x' || substr(hex, 16, 1))::bit(4)::integer & 11), substr(hex, 17, 15))::uuid
      from unnest('{application,follow-up}'::text[]) system, encode(sha512(convert_to(format('{"system":"%s","type":%s,"key":%s}',
             system, to_json(coalesce((select first_name from ingestion.kinds where name = kind), kind)), to_json(key)), 'UTF8')), 'hex') hex
  )) derived (ids);
  if ingestion.stored_id(id, alias) = alias then select alias, id into id, alias; end if;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.immediate_entries(of_lane text, ids uuid[]) RETURNS tid[] LANGUAGE plpgsql STABLE STRICT SET plan_cache_mode TO 'force_generic_plan' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET jit TO 'off'
AS $function$
declare
  c constant ingestion.cursors := ingestion.cursor_of(of_lane);
begin
  return array(select spot from ingestion.due_entries(c, '-infinity') where (message_id in (select unnest(ids))) is true);
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.is_deferred(lane text, version bigint, attempt integer, due_at timestamp with time zone, changed_at timestamp with time zone) RETURNS boolean LANGUAGE sql IMMUTABLE PARALLEL SAFE
RETURN ((lane IS NOT NULL) AND (version IS NULL) AND (attempt = 0) AND (due_at > changed_at));

CREATE OR REPLACE FUNCTION ingestion.is_schedule(key text) RETURNS boolean LANGUAGE sql IMMUTABLE
RETURN starts_with(key, '(schedule) '::text);

CREATE OR REPLACE FUNCTION ingestion.is_uncommitted(id uuid) RETURNS boolean LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path TO 'pg_catalog', 'pg_temp'
AS $function$
begin
  -- A standby cannot read the table.
  if concat(current_setting('ingestion.calls', true)) = '' then return false; end if;
  return exists (select from ingestion.sends where kind <> '' and strpos(messages, '"id":"' || id) > 0);
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.is_unique(debounce json) RETURNS boolean LANGUAGE sql IMMUTABLE
RETURN ((debounce -> 'unique'::text) IS NOT NULL);

CREATE OR REPLACE FUNCTION ingestion.is_unplaced(debounce json) RETURNS boolean LANGUAGE sql IMMUTABLE
RETURN ((debounce -> 'unplaced'::text) IS NOT NULL);

CREATE OR REPLACE FUNCTION ingestion.kinds_with_due_schedules() RETURNS SETOF text LANGUAGE plpgsql STABLE SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET enable_sort TO 'off' SET jit TO 'off'
AS $function$
begin
  return query select name from ingestion.kinds, lateral (
    select from ingestion.keyed_schedules where kind = name and check_at <= now() order by check_at limit 1) s
   where served_at > now() - interval '1 min';
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.label_entry() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan TO 'off'
AS $function$
declare
  m record;
begin
  new.xid := pg_current_xact_id();
  if new.stream is null then
    select group_key, priority, debounce into m from ingestion.messages where message_id = new.message_id;
    if ingestion.is_unique(m.debounce) then
      if not exists (select from ingestion.debounced where message_id = new.message_id) then new.at := '-infinity'; end if;
    end if;
    new.stream := ingestion.stream_of(new.at, m.group_key, m.priority, m.debounce);
    new.debounce_hash := ingestion.debounce_hash(m.debounce);
  end if;
  return new;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.lane_activity(lane_name text, suspicious integer, OUT leases integer, OUT suspects integer, OUT progress text) RETURNS record LANGUAGE plpgsql STABLE SET plan_cache_mode TO 'force_generic_plan' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET jit TO 'off'
AS $function$
declare
  c constant ingestion.cursors := ingestion.cursor_of(lane_name);
begin
  select count(*), count(*) filter (where lapses >= suspicious and not has_job) into leases, suspects
    from ingestion.leases_of_lane(c.lane, greatest(c.leases_from, now()), 'infinity');
  progress := coalesce(hashtext(c.backlog::text), (select n from ingestion.due_entries(c, now()) limit 1));
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.lane_backlog(lane_name text, OUT running integer, OUT queued integer, OUT ready_since timestamp with time zone) RETURNS record LANGUAGE plpgsql STABLE SET plan_cache_mode TO 'force_generic_plan' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET jit TO 'off'
AS $function$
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
$function$;

CREATE OR REPLACE FUNCTION ingestion.late_sequences() RETURNS TABLE(name text, needed bigint) LANGUAGE plpgsql SET enable_seqscan TO 'on' SET jit TO 'off'
AS $function$
begin
  -- The snapshot is older than the values of the sequences, so concurrent writers cannot make one look late.
  return query select * from (values
    ('ingestion.arrivals_n_seq', (select max(n) from ingestion.arrivals)),
    ('ingestion.audit_id_seq', greatest((select max(id) from ingestion.audit), (select max(request) from ingestion.erasures))),
    ('ingestion.debounced_n_seq', (select max(greatest(n, moved_to)) from ingestion.debounced)),
    -- The upper bits of a place are its priority.
    ('ingestion.line_place_seq', (select max(place & ((1::bigint << 48) - 1))
                                    from (select place from ingestion.line union all select place from ingestion.debounced) p)),
    ('ingestion.notifications_place_seq', (select max(place) from ingestion.notifications)),
    ('ingestion.wait_changes_n_seq', (select max(n) from ingestion.wait_changes))
  ) s (sequence, used) where used > coalesce(pg_sequence_last_value(sequence::regclass), 0);
  -- This one counts down, and wraps around. Slots that are far ahead of it are left from its previous round.
  return query select 'ingestion.send_slots', min(slot)::bigint
    from ingestion.received_totals, pg_sequence_last_value('ingestion.send_slots') latest
   where source = 'ingestion:send-in' and slot < coalesce(latest, 0) and (latest is null or slot > latest - 1000000000) having count(*) > 0;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.lease_ahead(lane_name text, moment timestamp with time zone, lease_time interval, most integer) RETURNS uuid[] LANGUAGE sql
RETURN NULL::uuid[];

CREATE OR REPLACE FUNCTION ingestion.leases_of_lane(of_lane text, since timestamp with time zone, latest timestamp with time zone) RETURNS TABLE(spot tid, until timestamp with time zone, lapses integer, has_job boolean) LANGUAGE sql STABLE
AS $function$
  select ctid, case when lease is not null then until end, lapses, lease is not distinct from job_lease from ingestion.line
   where lane = of_lane and case when lease is not null then until end between since and latest order by 2
$function$;

CREATE OR REPLACE FUNCTION ingestion.leave_family(id uuid) RETURNS void LANGUAGE plpgsql
AS $function$
begin
  update ingestion.follow_ups f
     set parent_id = coalesce(own.parent_id, id), deleted_ancestors = own.deleted_ancestors || id || f.deleted_ancestors,
         deleted_groups = own.deleted_groups || md5(json_build_array(m.kind, m.group_key)::text)::uuid || f.deleted_groups,
         follows_row = own.follows_row or f.follows_row
    from ingestion.messages m left join ingestion.follow_ups own using (message_id)
   where m.message_id = id and f.parent_id = id and f.deleted_ancestors[1] is distinct from id;
  -- Keep the row, because it may hold an alias.
  update ingestion.follow_ups set parent_id = null, deleted_ancestors = null, deleted_groups = null, follows_row = null where message_id = id;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.lock_for_store() RETURNS void LANGUAGE plpgsql
AS $function$
begin
  perform from ingestion.messages where message_id = any (
    current_setting('ingestion.settling')::uuid[] || array(select (messages::json -> 0 ->> 'id')::uuid from ingestion.sends where kind = '')
  ) order by message_id for update;
  -- Restore the count of calls, which the reset of the session after each `store` has cleared.
  perform set_config('ingestion.calls', count(*)::text, true) from ingestion.sends;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.lock_waits() RETURNS void LANGUAGE sql
RETURN pg_advisory_xact_lock(hashtextextended('ingestion.waits'::text, (0)::bigint));

CREATE OR REPLACE FUNCTION ingestion.look_again(ids uuid[]) RETURNS void LANGUAGE plpgsql
AS $function$
begin
  insert into ingestion.arrivals (lane, at, message_id)
  select case when is_unplaced then '!' || m.kind else m.lane end,
         case when m.due_at > clock_timestamp() and not is_unplaced then m.due_at else '-infinity' end, m.message_id
    from unnest(ids) with ordinality as i (id, nth)
   cross join lateral (select *, ingestion.is_unplaced(debounce) from ingestion.messages where message_id = i.id limit 1) m
   where m.lane is not null order by i.nth;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.look_at_deleted() RETURNS trigger LANGUAGE plpgsql
AS $function$
begin
  insert into ingestion.arrivals (lane, message_id) values (old.lane, old.message_id);
  return null;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.mark_replaced(replacements jsonb) RETURNS uuid[] LANGUAGE plpgsql
AS $function$
declare
  ids constant uuid[] := array(select jsonb_object_keys(replacements)::uuid);
begin
  -- The state `discarded` would put them on the desk, and into the indexes of dead letters.
  update ingestion.messages
     set state = 'deleted', reason = 'replaced', replaced_by = (replacements ->> message_id::text)::uuid,
         due_at = null, changed_at = now(), revision = revision + 1
   where message_id = any (ids);
  delete from ingestion.debounced where message_id = any (ids);
  return ids;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.new_places(size integer) RETURNS bigint[] LANGUAGE plpgsql SECURITY DEFINER SET search_path TO 'pg_catalog', 'pg_temp'
AS $function$
begin
  if pg_sequence_last_value('ingestion.sequences_intact') is null then perform ingestion.advance_sequences(); end if;
  return array(select nextval('ingestion.line_place_seq') from generate_series(1, size));
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.next_send_slot() RETURNS bigint LANGUAGE sql SECURITY DEFINER SET search_path TO 'pg_catalog', 'pg_temp'
RETURN nextval('ingestion.send_slots'::regclass);

CREATE OR REPLACE FUNCTION ingestion.note_command(id uuid, of_action text, of_issued bigint) RETURNS text LANGUAGE plpgsql
AS $function$
begin
  if of_issued is null then return null; end if;
  insert into ingestion.commands (message_id, action, issued) values (id, of_action, of_issued) on conflict do nothing;
  if found then return null; end if;
  return (select outcome from ingestion.commands where message_id = id and action = of_action and issued = of_issued);
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.phase_of(state text, reason text, error_kind text, attempt integer) RETURNS text LANGUAGE sql IMMUTABLE PARALLEL SAFE
RETURN CASE state WHEN 'waiting'::text THEN CASE WHEN (error_kind IS NOT NULL) THEN 'retrying'::text WHEN (attempt = 0) THEN 'new'::text ELSE 'begun'::text END WHEN 'deleted'::text THEN CASE WHEN (reason = 'replaced'::text) THEN 'replaced'::text ELSE 'stored'::text END ELSE state END;

CREATE OR REPLACE FUNCTION ingestion.placeholder_id(id uuid, lease bigint) RETURNS uuid LANGUAGE sql IMMUTABLE
RETURN (('ffffffffffff0'::text || "left"(encode(sha256((uuid_send(id) || int8send(lease))), 'hex'::text), 19)))::uuid;

CREATE OR REPLACE FUNCTION ingestion.rate_allowance(used_until timestamp with time zone, spacing interval, burst integer, moment timestamp with time zone) RETURNS integer LANGUAGE sql IMMUTABLE
RETURN (burst - (ceil((date_part('epoch'::text, (GREATEST(used_until, moment) - moment)) / date_part('epoch'::text, spacing))))::integer);

CREATE OR REPLACE FUNCTION ingestion.recall_job(id uuid) RETURNS boolean LANGUAGE plpgsql SET plan_cache_mode TO 'force_generic_plan' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET jit TO 'off'
AS $function$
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
$function$;

CREATE OR REPLACE FUNCTION ingestion.recount_messages() RETURNS void LANGUAGE sql
AS $function$
  insert into ingestion.totals_changes
  -- Table `forgotten` counts the finished messages that retention has deleted, but not by operation.
  select kind, source, state, attempt, reason, cause_key, case when state in ('waiting', 'dead') then operation end, sum(n) from (
    select kind, source, state, case when state = 'stored' then attempt end as attempt,
           case when state = 'deleted' and content = 'ffffffff-ffff-ffff-ffff-ffffffffffff' then 'filtered'
                when ingestion.is_deferred(lane, version, attempt, due_at, changed_at) then 'scheduled' else reason end as reason,
           cause_key, operation, 1 as n from ingestion.messages
     union all select kind, source, state, attempt, reason, null, null, messages from ingestion.forgotten
     union all select kind, source, state, attempt, reason, cause_key, operation, -messages
                 from (table ingestion.totals union all table ingestion.totals_changes) t
  ) counts group by 1, 2, 3, 4, 5, 6, 7 having sum(n) <> 0
$function$;

CREATE OR REPLACE FUNCTION ingestion.refuse_older_releases() RETURNS trigger LANGUAGE plpgsql
AS $function$
begin
  if exists (select from ingestion.store_format where opens_from < 5) and exists (select from new_rows) then
    -- Senders do not wait for each other. If the one that has the lock rolls back, the next sender makes the change.
    begin
      update ingestion.store_format set opens_from = 5
       where single in (select single from ingestion.store_format for update skip locked);
    exception when serialization_failure then
      -- Another sender has made the change since the snapshot of this one.
      null;
    end;
  end if;
  return null;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.refuse_truncate() RETURNS trigger LANGUAGE plpgsql
AS $function$
begin
  raise exception 'table % cannot be truncated, since other tables count its rows: delete them instead', tg_table_name;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.registered_lane(kind text) RETURNS text LANGUAGE plpgsql
AS $function$
declare
  result text;
begin
  select lane into result from ingestion.kinds where name = kind;
  if found or kind = '' then return result; end if;
  perform pg_advisory_xact_lock_shared(hashtextextended('ingestion.unregistered ' || kind, 0));
  -- A consumer may have registered it in the meantime. Release 1.3.0 does that only in table `lanes`.
  return coalesce((select lane from ingestion.kinds where name = kind), (select min(name) from ingestion.lanes where kind = any (kinds)));
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.regroup(lane_names text[]) RETURNS void LANGUAGE plpgsql SET plan_cache_mode TO 'force_generic_plan' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET jit TO 'off'
AS $function$
declare
  locked constant ingestion.lanes[] := array(select ingestion.lock_lane(name) from (select unnest(lane_names) order by 1) sorted (name));
  moment constant timestamptz := clock_timestamp();
  l ingestion.lanes;
  touched record;
begin
  perform ingestion.reset_cursor(name) from unnest(lane_names) name;
  -- Release 1.6.0 moves the runs of all keyed schedules into one group for their kind, where they would hold each other up.
  update ingestion.messages m set group_key = m.group_key || ' ' || s.id from ingestion.keyed_schedules s
   where m.message_id = s.last_id and m.xmin = pg_current_xact_id()::xid and ingestion.is_schedule(m.group_key) and right(m.group_key, 36) <> s.id::text;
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
$function$;

CREATE OR REPLACE FUNCTION ingestion.release_group(id uuid, actor text) RETURNS boolean LANGUAGE plpgsql
AS $function$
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
$function$;

CREATE OR REPLACE FUNCTION ingestion.repair_data() RETURNS void LANGUAGE plpgsql
AS $function$
begin
  perform ingestion.advance_sequences();
  -- A row of this table is only visible to others if its trigger did not fire.
  perform ingestion.accept_calls(array_agg(ctid order by age(xmin) desc, cmin::text::bigint, ctid)) from ingestion.sends having count(*) > 0;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.replace_canceled(id uuid, of_issued bigint, new_kind text, new_body bytea, new_traceparent text, new_lane text, new_group text, send_at timestamp with time zone, new_title text DEFAULT NULL::text, new_priority integer DEFAULT NULL::integer, new_debounce json DEFAULT NULL::json) RETURNS boolean LANGUAGE plpgsql
AS $function$
declare
  -- For a member of a list, consumers of release 1.3.0 pass 0, and leave the time at the end of the body.
  called constant bigint := coalesce(
    nullif(of_issued, 0), substring(encode(new_body, 'escape') from '"ingestion:headers":[{]"issued":"([0-9]{1,16})"[^{}]*[}][}]$')::bigint, 0
  );
  sent constant timestamptz := least(to_timestamp(called / 1e6), now());
  scheduled constant timestamptz := case when send_at > sent then send_at end;
  m ingestion.messages;
begin
  select * into m from ingestion.messages where message_id = id for update;
  if (m.reason = 'canceled' and called > (select max(issued) from ingestion.commands where message_id = id and frees_key)) is not true then
    return false;
  end if;
  perform ingestion.reuse_id(
    id, now(), new_kind, new_body, new_traceparent, new_lane, new_group, coalesce(scheduled, now()), new_title, new_priority, new_debounce);
  perform ingestion.detach_entries(array[id], array[m.lane, '?' || m.kind, '!' || m.kind]);
  insert into ingestion.arrivals (lane, at, message_id, sent_at)
  select new_lane, coalesce(scheduled, '-infinity'), id, sent where new_lane is not null;
  return true;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.replacement_of(id uuid) RETURNS uuid LANGUAGE sql STABLE
AS $function$
  select replaced_by from ingestion.messages where message_id = id and state = 'deleted' and reason = 'replaced'
$function$;

CREATE OR REPLACE FUNCTION ingestion.report_jobs(lane_name text, ids uuid[], leases bigint[], cycles integer[], attempts integer[], elapsed_ms integer[], fractions real[], steady boolean[]) RETURNS SETOF uuid LANGUAGE plpgsql SET plan_cache_mode TO 'force_generic_plan' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET jit TO 'off'
AS $function$
declare
  l constant ingestion.lanes := ingestion.lock_lane(lane_name);
  c constant ingestion.cursors := ingestion.cursor_of(lane_name);
begin
  update ingestion.line e
     set job_lease = j.lease, job_cycle = j.cycle, job_attempt = j.attempt, job_progress = j.fraction,
         job_started_at = case when e.job_lease = j.lease then e.job_started_at else now() - j.elapsed * interval '1 ms' end
    from unnest(ids, leases, cycles, attempts, elapsed_ms, fractions) as j (id, lease, cycle, attempt, elapsed, fraction)
   cross join lateral (select ctid as spot from ingestion.line where message_id = j.id limit 1) found_entry
   where e.ctid = spot and e.lease is not distinct from j.lease and e.lane = l.name
     and (e.job_lease, e.job_progress) is distinct from (j.lease, j.fraction);
  -- A probe that has run for a while has evidently reached its service. End the hold now, because the job may take hours.
  perform ingestion.refresh_groups(l, clock_timestamp(), array_agg(key), null, null)
     from ingestion.pass_probes(c, ids, array(select case when is_steady then lease end from unnest(leases, steady) as j (lease, is_steady))) key;
  return query select j.id from unnest(ids, cycles) as j (id, cycle)
   cross join lateral (select * from ingestion.messages where message_id = j.id limit 1) m
   where m.state = 'discarded' or m.version is null and m.cycle <> j.cycle;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.reset_cursor(of_lane text) RETURNS void LANGUAGE plpgsql
AS $function$
begin
  perform ingestion.lock_lane(of_lane);
  update ingestion.cursors set written_by = null where lane = of_lane collate "C";
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.resolve_key(id uuid, other uuid) RETURNS uuid LANGUAGE plpgsql
AS $function$
declare
  stored uuid;
begin
  if other is not null and not exists (select from ingestion.messages where message_id = other) then return id; end if;
  stored := ingestion.stored_id(id, other);
  if stored <> id then
    update ingestion.follow_ups set alias = id
     where message_id = (select message_id from ingestion.follow_ups where message_id = stored and alias is null for update skip locked);
  end if;
  return stored;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.return_unused(lane_name text, ids uuid[], leases bigint[]) RETURNS void LANGUAGE plpgsql SET plan_cache_mode TO 'force_generic_plan' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET jit TO 'off'
AS $function$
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
$function$;

CREATE OR REPLACE FUNCTION ingestion.reuse_at_commit(s record, moment timestamp with time zone) RETURNS text LANGUAGE plpgsql
AS $function$
declare
  old_lanes constant text[] := nullif(current_setting('ingestion.old_lanes', true), '')::text[];
begin
  perform set_config('ingestion.old_lanes', array(select distinct unnest(old_lanes || array[lane, '?' || kind, '!' || kind]))::text, true)
     from ingestion.messages where message_id = s.id;
  perform ingestion.reuse_id(
    s.id, moment, s.kind, s.body, s.traceparent, coalesce(s.lane, 'primary'), s.group_key, greatest(s.at, moment), s.title, s.priority, s.debounce);
  return 'reused';
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.reuse_id(id uuid, moment timestamp with time zone, new_kind text, new_body bytea, new_traceparent text, new_lane text, new_group text, new_due_at timestamp with time zone, new_title text, new_priority integer, new_debounce json) RETURNS void LANGUAGE plpgsql
AS $function$
declare
  may_run constant boolean := exists (select from ingestion.commands where message_id = id and frees_key and action = 'abort');
begin
  update ingestion.commands set frees_key = false where message_id = id and frees_key;
  perform ingestion.leave_family(id);
  update ingestion.messages
     set kind = new_kind, lane = new_lane, group_key = new_group, state = 'waiting', due_at = new_due_at,
         -- The attempts of the canceled message keep their positions in the attempt log, and one that still runs cannot be settled.
         cycle = cycle + (attempt > 0 or may_run)::integer, attempt = 0, deaths = 0, revision = revision + 1, first_seen_at = moment, changed_at = moment,
         died_at = null, reason = null, error_kind = null, error_message = null, error_stack = null, cause_key = null,
         failures = null, follows_failure = null, operation = null, owner = null, request_hash = null, reused_as = null,
         title = new_title, priority = new_priority, debounce = new_debounce, freed_at = null
   where message_id = id;
  -- The body may name the message by its alias. See keys.sql.
  if substring(new_body for 15) = '{"message_id":"' then new_body := overlay(new_body placing id::text::bytea from 16); end if;
  delete from ingestion.message_bodies where message_id = id;
  insert into ingestion.message_bodies (message_id, traceparent, body) values (id, new_traceparent, new_body);
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.review_waiter(of_waiter uuid, may_deadlock boolean) RETURNS text LANGUAGE plpgsql
AS $function$
declare
  w ingestion.open_waits;
  culprit uuid;
begin
  select * into w from ingestion.open_waits where waiter = of_waiter;
  if not found or may_deadlock then perform ingestion.forget_waits(array[of_waiter]); end if;
  if w.id is null then return 'none'; end if;
  if may_deadlock then perform ingestion.follow_replacements(w.id); end if;
  -- Children tend to end in order, so this usually stops at its first row.
  perform from ingestion.awaited_states where wait_id = w.id group by nth having not bool_or(has_ended) order by nth desc limit 1;
  if found then
    if may_deadlock then culprit := ingestion.find_deadlock(w); end if;
    if culprit is null then return 'waits'; end if;
  end if;
  perform from ingestion.messages where message_id = of_waiter for update skip locked;
  if not found then return 'locked'; end if;
  if not exists (select from ingestion.open_waits where id = w.id) then return 'none'; end if;
  return case when ingestion.end_wait(w.id, culprit is not null, culprit) then 'woken' else 'changed' end;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.review_waits() RETURNS text LANGUAGE plpgsql SET plan_cache_mode TO 'force_generic_plan' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET jit TO 'off'
AS $function$
declare
  quota constant integer := 200;
  taken integer;
  ended_ids uuid[];
  queued_ids uuid[];
  ends_at timestamptz;
  is_complete boolean;
  has_more boolean;
  w record;
  verdict text;
  woken uuid[];
  again uuid[];
begin
  if not pg_try_advisory_xact_lock(hashtextextended('ingestion.waits', 0)) then return 'done'; end if;
  select * into taken, ended_ids, queued_ids from ingestion.take_wait_changes(quota);
  if taken = 0 then return case when pg_relation_size('ingestion.waits') > 0 then 'quiet' else 'unused' end; end if;
  has_more := taken = quota;
  -- A wait for a replaced message begins anew, with the replacement.
  queued_ids := queued_ids || array(
    select message_id from ingestion.awaited where message_id = any (ended_ids) and ingestion.replacement_of(message_id) is not null);

  for w in
    select waiter, bool_or(is_queued) as is_queued from (values (ended_ids, false), (queued_ids, true)) c (ids, is_queued), lateral (
      select waiter from ingestion.waits where waiter = any (ids)
       union all
      select waiter from ingestion.waits where id = any (array(select wait_id from ingestion.awaited where message_id = any (ids)))
    ) affected group by waiter
  loop
    if ends_at is null then
      -- Any number of messages can wait for one event, so a review has a time limit.
      ends_at := clock_timestamp() + interval '250 ms';
      is_complete := pg_try_advisory_xact_lock(hashtextextended('ingestion.unreported', 0));
    end if;
    verdict := case when clock_timestamp() < ends_at then ingestion.review_waiter(w.waiter, w.is_queued) else 'skipped' end;
    has_more := has_more or verdict = 'skipped';
    if verdict = 'woken' then
      woken := array_append(woken, w.waiter);
    elsif verdict in ('skipped', 'locked', 'changed') or verdict = 'waits' and not is_complete then
      again := array_append(again, w.waiter);
    end if;
  end loop;
  -- Short rows keep the next review within its quota.
  insert into ingestion.wait_changes (queued) select again[n : n + 9] from generate_series(1, cardinality(again), 10) n;
  if woken is not null then perform ingestion.wake_waiters(woken); end if;
  return case when has_more then 'more' else 'done' end;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.run_message_now(id uuid, seen_cycle integer, seen_attempt integer, actor text, of_issued bigint, own_lane text) RETURNS text LANGUAGE plpgsql
AS $function$
declare
  result text := ingestion.note_command(id, 'run_now', of_issued);
  m ingestion.messages;
  has_effect boolean := false;
begin
  if result is not null then return result; end if;
  select * into m from ingestion.messages where message_id = id for update;
  if ingestion.phase_of(m.state, m.reason, m.error_kind, m.attempt) = 'begun' then
    if (m.cycle, m.attempt) is distinct from (seen_cycle, seen_attempt) then
      -- The message has just run, and may have begun a wait that the caller has not seen.
      update ingestion.commands set outcome = 'due' where message_id = id and action = 'run_now' and issued = of_issued;
      return 'due';
    end if;
    perform ingestion.end_wait(w.id, true, null) from ingestion.open_waits w where w.waiter = m.message_id;
  end if;
  if m.state = 'waiting' and m.debounce is not null then
    -- Its wait may not have begun yet.
    update ingestion.messages set debounce = debounce::jsonb - 'maxWait' || '{"wait": 0}' where message_id = id;
  end if;
  if m.state = 'waiting' and m.group_key <> '' then
    has_effect := ingestion.wake_group(ingestion.lock_any_lane(m.lane), m.group_key collate "default");
  end if;
  -- A retry outside the scheduler joins it, which turns its ticket into a wake-up. It stays outside if that ticket may be about to start it.
  if m.due_at > clock_timestamp() + (case when m.lane is null then interval '5 s' else '0' end)
     and (m.lane is not null or (m.cycle, m.attempt) = (seen_cycle, seen_attempt)) then
    -- Without the lock, a poll could ignore the new entry because the message is leased, and release that lease with the old due time.
    perform ingestion.lock_any_lane(coalesce(m.lane, own_lane));
    update ingestion.messages
       set due_at = now(), lane = coalesce(lane, own_lane), group_key = coalesce(group_key, ''),
           -- After an attempt, this column must keep the time at which the attempt ended.
           changed_at = case when attempt = 0 then now() else changed_at end
     where message_id = id;
    perform ingestion.look_again(array[id]);
    has_effect := true;
  elsif m.state = 'waiting' and m.group_key <> '' and not exists (select from ingestion.line where message_id = id) then
    -- The message became due while this command waited in the intake queue. It still goes before those that were sent after the command.
    perform ingestion.look_again(array[id]);
  end if;
  if has_effect then
    insert into ingestion.audit (actor, action, detail) values (actor, 'run_now', jsonb_build_object('message_id', id, 'kind', m.kind));
    -- This lets `runMessageNow` recognize a repeated click.
    perform ingestion.note_command(id, 'made_due', (extract(epoch from now()) * 1000000)::bigint);
  end if;

  result := case when m.state is null then 'unknown' when m.state = 'waiting' then 'due' else 'too_late' end;
  update ingestion.commands set outcome = result where message_id = id and action = 'run_now' and issued = of_issued;
  return result;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.runnable_messages(lane_name text) RETURNS integer LANGUAGE plpgsql SECURITY DEFINER SET search_path TO 'pg_catalog', 'pg_temp' SET plan_cache_mode TO 'force_generic_plan' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET jit TO 'off'
AS $function$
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
$function$;

CREATE OR REPLACE FUNCTION ingestion.running_jobs(kinds text[], of_group text) RETURNS TABLE(id uuid, at timestamp with time zone) LANGUAGE sql STABLE
AS $function$
  select j.id, coalesce(j.due_at, j.started_at) from ingestion.running r cross join lateral (select * from ingestion.jobs where id = r.message_id limit 1) j
   where j.state = 'running' and (kinds is null or j.kind = any (kinds))
     and (of_group is null or (select group_key from ingestion.messages where message_id = j.id) = of_group)
$function$;

CREATE OR REPLACE FUNCTION ingestion.schedule_of(group_key text, debounce json) RETURNS uuid LANGUAGE sql IMMUTABLE
AS $function$
  select case when debounce -> 'ownGroup' is not null then debounce ->> 'key'
              when ingestion.is_schedule(group_key) then substring(group_key from ' ([0-9a-f]{8}(?:-[0-9a-f]{4}){4}[0-9a-f]{8})$') end::uuid
$function$;

CREATE OR REPLACE FUNCTION ingestion.send_in(kind text, messages text, keys integer) RETURNS void LANGUAGE plpgsql
AS $function$
declare
  calls constant text := concat('0', current_setting('ingestion.calls', true))::integer + 1;
  ignored text;
begin
  -- Without its triggers, the commit would succeed and lose or miscount the messages. `enable trigger all` resets them to 'O'.
  if not exists (select from pg_catalog.pg_trigger where tgrelid = 'ingestion.sends'::regclass and tgname = 'accept_sent' and tgenabled in ('O', 'A')) then
    raise object_not_in_prerequisite_state using message = 'trigger accept_sent on ingestion.sends is disabled or missing. Run: order-ingestion migrate';
  elsif current_setting('session_replication_role') = 'replica' then
    if exists (select from pg_catalog.pg_trigger
                where tgrelid in ('ingestion.sends'::regclass, 'ingestion.messages'::regclass, 'ingestion.arrivals'::regclass)
                  and tgname in ('accept_sent', 'count_new', 'count_changed', 'label_new', 'label_changed') and tgenabled <> 'A') then
      raise object_not_in_prerequisite_state using
        message = 'our triggers have lost "enable always", which session_replication_role = replica requires. Run: order-ingestion migrate';
    end if;
  end if;
  ignored := set_config('ingestion.calls', 'inserting', true);
  insert into ingestion.sends values (kind, messages, keys > 0);
  -- A rollback to a savepoint restores this count along with the table.
  ignored := set_config('ingestion.calls', calls, true);
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.send_job(kind text, data anycompatible DEFAULT '{}'::text, key text DEFAULT NULL::text, run_at timestamp with time zone DEFAULT NULL::timestamp with time zone) RETURNS uuid LANGUAGE plpgsql
AS $function$
declare
  -- MAX_BODY_BYTES in messages/body.ts, without the envelope.
  largest constant integer := 256 * 1024 - 118;
  id uuid := gen_random_uuid();
  alias uuid;
  written bytea := convert_to(coalesce(
    case when pg_typeof(data) in ('text', 'varchar') then data::text::json else to_json(data) end::text, 'null'), 'UTF8');
begin
  if (octet_length(kind) between 1 and 255) is not true then
    raise invalid_parameter_value using message = 'ingestion.send_job: kind must be the name of a kind';
  elsif key = '' then
    raise invalid_parameter_value using message = 'ingestion.send_job: key must not be empty. Pass null for a job without a key';
  elsif run_at > clock_timestamp() + interval '367 days' then
    raise invalid_parameter_value using message = 'ingestion.send_job: run_at is more than a year ahead. Choose an earlier time';
  end if;
  if key is not null then select * into id, alias from ingestion.ids_of_key(kind, key); end if;
  if octet_length(written) > largest then
    written := written || format(',"refused_by_source":"the data has %s bytes, but the limit is %s"', octet_length(written), largest)::bytea;
  end if;
  -- `is_uncommitted` searches for the ID in exactly this form.
  perform ingestion.send_in(kind, format('[{"id":"%s","alias":%s,"at":%s,"debounce":{"unplaced":true},"body":%s}]',
    id, coalesce(to_json(alias), 'null'), coalesce(to_json(run_at), 'null'),
    to_json(encode(format('{"message_id":"%s","origin":{"system":"ingestion:send-in"},"unchecked":true,"data":', id)::bytea || written || '}', 'base64'))
  ), (key is not null)::integer);
  return id;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.spare_starts(used_until timestamp with time zone, spacing interval) RETURNS bigint LANGUAGE sql STABLE
RETURN CASE WHEN ((used_until > now()) AND (spacing IS NOT NULL)) THEN (0)::double precision ELSE ceil(((10)::double precision / date_part('epoch'::text, spacing))) END;

CREATE OR REPLACE FUNCTION ingestion.state_of_key(id uuid) RETURNS text LANGUAGE plpgsql
AS $function$
declare
  m record;
begin
  select state, reason into m from ingestion.messages where message_id = id;
  if not found then return 'unused'; end if;
  if m.reason = 'canceled' then
    select state, reason into m from ingestion.messages where message_id = id for update;
  elsif m.state = 'waiting' and current_setting('transaction_isolation') <> 'read committed' then
    -- The snapshot may hide a cancel. This raises a serialization failure in that case, instead of dropping the new message.
    perform from ingestion.messages where message_id = id for share skip locked;
  end if;
  return case when m.state is null then 'unused' when m.reason = 'canceled' then 'canceled' else 'taken' end;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.storable(quoted text) RETURNS text LANGUAGE plpgsql STABLE STRICT
AS $function$
begin
  -- Most strings have no escapes, and need no subtransaction.
  if strpos(quoted, E'\\') = 0 then return btrim(quoted, '"'); end if;
  begin
    return quoted::json #>> '{}';
  exception when untranslatable_character or feature_not_supported then
    return regexp_replace(substr(quoted, 2, length(quoted) - 2), E'\\\\([\\\\"])', E'\\1', 'g');
  end;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.stored_id(id uuid, other uuid) RETURNS uuid LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path TO 'pg_catalog', 'pg_temp' SET enable_seqscan TO 'off'
AS $function$
begin
  if exists (select from ingestion.messages where message_id = id) then return id; end if;
  if other is null then select message_id into other from ingestion.follow_ups where alias = id; end if;
  return coalesce((select message_id from ingestion.messages where message_id = other and source = 'follow-up'), id);
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.stream_of(at timestamp with time zone, group_key text, priority integer, debounce json) RETURNS integer LANGUAGE sql IMMUTABLE
RETURN ((((((CASE WHEN (group_key <> ''::text) THEN (1 + (hashtext(group_key) & 63)) ELSE 0 END * 4) + (((debounce IS NOT NULL))::integer * 2)) + ((at > '-infinity'::timestamp with time zone))::integer) * 65536) + 32768) - COALESCE(priority, 0));

CREATE OR REPLACE FUNCTION ingestion.sum_up_calls(created uuid[], unused uuid[], reused uuid[], taken bigint) RETURNS jsonb LANGUAGE plpgsql
AS $function$
declare
  received constant integer := coalesce(cardinality(created), 0);
  lost constant integer := coalesce(cardinality(unused), 0) - received;
begin
  if unused is null and reused is null and taken = 0 then return null; end if;
  insert into ingestion.received_totals values ('ingestion:send-in', nextval('ingestion.send_slots'), received, taken + lost, 0);
  if reused is not null then
    perform ingestion.detach_entries(reused, current_setting('ingestion.old_lanes')::text[]);
  elsif created is null then
    return null;
  elsif lost = 0 then
    return '{}';
  end if;
  return (select jsonb_object_agg(id, true) from (select unnest(unused) where lost > 0 except all select unnest(created) union all select unnest(reused)) s (id));
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.take_wait_changes(quota integer, OUT taken integer, OUT ended_ids uuid[], OUT queued_ids uuid[]) RETURNS record LANGUAGE plpgsql
AS $function$
declare
  saved record;
  expires timestamptz := now() + interval '5 min';
  next_xid xid8 := '0';
  open_xids xid8[] := '{}';
  last_xid xid8;
  seen pg_snapshot;
begin
  select c.*, c.xmin = c.written_by::xid and c.expires_at > now() as is_valid into saved from ingestion.wait_cursor c order by n desc limit 1;
  if saved.is_valid then
    expires := saved.expires_at;
    next_xid := saved.next_xid;
    open_xids := saved.open_xids;
  end if;
  with changes as (
    delete from ingestion.wait_changes where ctid = any (array(
      select ctid from ingestion.unseen_xids(open_xids, next_xid, '18446744073709551615') cross join lateral (
        select ctid, xid, n from ingestion.wait_changes where xid between low and high order by xid, n limit quota
      ) c order by xid, n limit quota))
    returning *
  )
  select count(*), array(select unnest(ended) from changes), array(select unnest(queued) from changes), max(xid), pg_current_snapshot()
    into taken, ended_ids, queued_ids, last_xid, seen from changes;
  -- An idle review writes nothing, except to renew a cursor that has expired.
  if taken = 0 and saved.is_valid is not false then return; end if;

  next_xid := least(pg_snapshot_xmax(seen), case when taken = quota then greatest(next_xid, last_xid) end);
  open_xids := array(
    select xid from (
      select pg_snapshot_xip(seen) union select pg_current_xact_id_if_assigned()
       union select xid from unnest(open_xids) xid where taken = quota and xid >= last_xid
    ) o (xid) where xid < next_xid);
  delete from ingestion.wait_cursor where n = saved.n;
  insert into ingestion.wait_cursor values (coalesce(saved.n + 1, 0), next_xid, open_xids, pg_current_xact_id(), expires);
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.turn(lane_name text, room integer, lease_time interval, takes_back boolean, counts_lapses_until timestamp with time zone, kept uuid[], kept_leases bigint[], done uuid[], done_leases bigint[], hold_services text[], hold_delays bigint[], returned uuid[], returned_leases bigint[], OUT new_lease bigint, OUT taken uuid[], OUT taken_lapses integer[], OUT taken_again boolean[], OUT renewed uuid[], OUT moment timestamp with time zone, OUT wake_in double precision) RETURNS record LANGUAGE plpgsql SET plan_cache_mode TO 'force_generic_plan' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET jit TO 'off'
AS $function$
declare
  l ingestion.lanes := ingestion.lock_lane(lane_name);
  -- A sender that is committing may be silent. Check before reading the entries, and unlock at once, or all senders would have to notify.
  sending constant bigint := hashtextextended('ingestion.sending ' || lane_name, 0);
  has_senders constant boolean := case when pg_try_advisory_lock(sending) then not pg_advisory_unlock(sending) else true end;
  c ingestion.cursors := ingestion.cursor_of(lane_name);
  saved constant ingestion.cursors := c;
  admitted record;
  slots integer;
  allowed integer;
begin
  moment := clock_timestamp();
  if moment < c.polled_at then
    -- The clock was set back.
    perform ingestion.reset_cursor(lane_name);
    c := ingestion.cursor_of(lane_name);
  elsif moment + lease_time < c.leases_from then
    -- This poll's leases will end below the cursor. Lower it and save it now, because `refresh_groups` reads the saved one.
    c.leases_from := moment + lease_time;
    c.n := (ingestion.advance_cursor(c, moment, c.leases_from)).n;
  end if;
  if cardinality(kept) > 0 then
    renewed := ingestion.renew_leases(l, moment + lease_time, kept, kept_leases);
  end if;
  renewed := renewed || ingestion.poll_placeholders(
    l, c, moment, moment + lease_time, takes_back, kept, kept_leases, done || returned, done_leases || returned_leases);
  -- Admission may grant leases only if the lane has no pause or shared limit, and no lease is given back or may have expired.
  admitted := ingestion.admit_arrivals(l, c, moment, case
    when (l.paused_at, l.concurrency, l.spacing) is null and cardinality(returned) = 0 and c.leases_from > moment then room end, moment + lease_time);
  l := admitted.l;
  c := admitted.c;
  if admitted.taken is not null then
    taken := admitted.taken;
    taken_lapses := array_fill(0, array[cardinality(taken)]);
    taken_again := array_fill(false, array[cardinality(taken)]);
  end if;
  if cardinality(hold_services) > 0 then
    perform ingestion.hold_groups(c, moment, done, done_leases, hold_services, hold_delays);
    c.held_from := least(c.held_from, moment);
  end if;
  if cardinality(done) > 0 and c.held_from is not null then
    perform ingestion.pass_probes(c, done, done_leases);
  end if;
  if cardinality(done) > 0 or admitted.changed is not null then
    perform ingestion.release_leases(l, moment, done, done_leases, admitted.changed);
  end if;
  if cardinality(returned) > 0 then
    perform ingestion.requeue_leases(l, moment, array(select spot from ingestion.find_leases(l.name, returned, returned_leases)), false);
  end if;
  if takes_back and c.leases_from < moment then
    perform ingestion.requeue_leases(
      l, moment, array(select spot from ingestion.leases_of_lane(c.lane, c.leases_from, moment)), (moment <= counts_lapses_until) is true);
  end if;

  -- During a backlog, lease less than the quota. Otherwise, lower priorities would start before the rest of a higher one is admitted.
  slots := least(room, ingestion.free_slots(l, c), case when admitted.has_more then 1000 end);
  allowed := least(slots, ingestion.rate_allowance(c.rate_used_until, l.spacing, l.burst, moment)) - coalesce(cardinality(taken), 0);
  if allowed > 0 and ingestion.has_ready_group(c, moment) then
    select taken || ids, taken_lapses || lapse_counts, taken_again || redeliveries into taken, taken_lapses, taken_again
      from ingestion.grant_leases(l, c, moment, allowed, moment + lease_time);
  end if;
  if taken is not null then
    new_lease := ingestion.turn_number();
    -- A rate is charged when the lease is granted, so that there is no burst after a pause or a restart.
    c.rate_used_until := coalesce(greatest(c.rate_used_until, moment) + cardinality(taken) * l.spacing, c.rate_used_until);
  end if;

  if admitted.debounces > 0 then c.debounced_from := ingestion.advance_debounced(c.debounced_from, admitted.debounces); end if;
  if pg_current_xact_id_if_assigned() is not null or c is distinct from saved then
    c := ingestion.advance_cursor(c, moment, moment + lease_time);
  end if;
  wake_in := least(case when has_senders then 20 end, case when admitted.has_more then 0 else
    date_part('epoch', greatest(ingestion.next_turn_at(l, c, slots > coalesce(cardinality(taken), 0)), moment) - moment) * 1000 end);
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.turn_number() RETURNS bigint LANGUAGE sql
RETURN (((EXTRACT(epoch FROM statement_timestamp()) * (1000000)::numeric))::bigint % '1000000000000000'::bigint);

CREATE OR REPLACE FUNCTION ingestion.unplaced_kinds() RETURNS SETOF text LANGUAGE plpgsql STABLE SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET jit TO 'off'
AS $function$
declare
  parked text collate "C" := '!';
begin
  loop
    parked := (select lane from ingestion.arrivals where lane > parked and lane < '"' order by lane limit 1);
    exit when parked is null;
    if exists (select from ingestion.unplaced_entries(substr(parked, 2))) then return next substr(parked, 2); end if;
  end loop;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.unquoted(value json) RETURNS json LANGUAGE sql IMMUTABLE PARALLEL SAFE
RETURN ((value #>> '{}'::text[]))::json;

CREATE OR REPLACE FUNCTION ingestion.unquoted(value anyelement) RETURNS anyelement LANGUAGE sql IMMUTABLE PARALLEL SAFE
AS $function$select value$function$;

CREATE OR REPLACE FUNCTION ingestion.unquoted(value jsonb) RETURNS jsonb LANGUAGE sql IMMUTABLE PARALLEL SAFE
RETURN ((value #>> '{}'::text[]))::jsonb;

CREATE OR REPLACE FUNCTION ingestion.unseen_xids(open_xids xid8[], next_xid xid8, last_xid xid8) RETURNS TABLE(low xid8, high xid8) LANGUAGE sql IMMUTABLE
AS $function$select xid, xid from unnest(open_xids) xid where xid < next_xid union all select next_xid, last_xid$function$;

CREATE OR REPLACE FUNCTION ingestion.wake_waiters(ids uuid[]) RETURNS void LANGUAGE plpgsql
AS $function$
declare
  of_lane text;
begin
  -- Lock the lanes for the same reason as in `run_message_now`.
  for of_lane in select distinct lane collate "C" from ingestion.messages where message_id = any (ids) and lane is not null order by 1 loop
    perform ingestion.lock_any_lane(of_lane), pg_notify('ingestion_sent', of_lane);
  end loop;
  delete from ingestion.arrivals where ctid = any (array(
    select a.ctid from (select distinct lane, due_at from ingestion.messages where message_id = any (ids)) m,
           lateral (select ctid, * from ingestion.arrivals where lane = m.lane collate "C" and at = m.due_at offset 0) a
     where (a.message_id in (select unnest(ids))) is true));
  update ingestion.messages set due_at = least(due_at, now()) where message_id = any (ids);
  perform ingestion.look_again(ids);
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.with_outcomes(kept json, refs json, kept_at timestamp with time zone) RETURNS json LANGUAGE plpgsql STABLE SET plan_cache_mode TO 'force_generic_plan' SET enable_seqscan TO 'off' SET jit TO 'off'
AS $function$
declare
  parts text[] := string_to_array(kept::text, '"ingestion:outcome":null');
  r record;
  fields text;
  path jsonb;
begin
  for r in
    select n, ref -> 'hidden' as hidden, j.result_not_kept as not_kept,
           -- A message that has ended since then has other content. This also keeps references from forming a circle.
           case when ref ? 'result' and j.ended_at < kept_at then j.result end as result,
           case when ref ? 'error' then j.error end as error
      from jsonb_array_elements(refs::jsonb) with ordinality as e (ref, n)
      left join lateral (select * from ingestion.jobs where id = (ref ->> 'id')::uuid and created_at < kept_at) j on true
     where n < cardinality(parts)
  loop
    fields := concat('{"result":', coalesce(r.result, 'null'), ',"error":', coalesce(to_json(r.error), 'null'),
                     ',"resultNotKept":' || to_json(r.not_kept), '}');
    for path in select jsonb_array_elements(r.hidden) loop
      fields := jsonb_set(fields::jsonb, array(select jsonb_array_elements_text(path)), '"[hidden]"', false);
    end loop;
    parts[r.n] := parts[r.n] || substr(left(fields, -1), 2);
  end loop;
  return array_to_string(parts, '');
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.words_of(title text) RETURNS text[] LANGUAGE sql IMMUTABLE PARALLEL SAFE
RETURN array_remove(regexp_split_to_array(lower("left"(title, 256)), '[^[:alnum:]]+'::text), ''::text);

CREATE OR REPLACE FUNCTION ingestion.words_query(words text) RETURNS tsquery LANGUAGE sql IMMUTABLE PARALLEL SAFE
RETURN ((SELECT string_agg((quote_literal(word.word) || ':*'::text), ' & '::text) AS string_agg FROM unnest(ingestion.words_of(words_query.words)) word(word)))::tsquery;

CREATE TYPE ingestion.stretch AS (stream integer, at timestamp with time zone, n bigint, last_stream integer);

CREATE TABLE ingestion.activity (
  kind text NOT NULL, consumer text NOT NULL, rate double precision NOT NULL, succeeded integer NOT NULL,
  retrying integer NOT NULL, dead integer NOT NULL, active_at timestamp with time zone, in_flight integer NOT NULL,
  oldest_at timestamp with time zone, seen_at timestamp with time zone NOT NULL DEFAULT now(),
  CONSTRAINT activity_pkey PRIMARY KEY (kind, consumer)
) WITH (fillfactor=50);

CREATE TABLE ingestion.acts (
  operation uuid NOT NULL, message_id uuid NOT NULL, at timestamp with time zone NOT NULL DEFAULT now(),
  cycle integer NOT NULL, attempt integer NOT NULL, reason text, error_kind text, error_message text,
  died_at timestamp with time zone, body_before bytea,
  CONSTRAINT acts_pkey PRIMARY KEY (operation, message_id)
);
CREATE INDEX acts_by_message ON ingestion.acts USING btree (message_id, at);

CREATE TABLE ingestion.api_tokens (
  hash bytea NOT NULL, name text NOT NULL, role text NOT NULL,
  created_at timestamp with time zone NOT NULL DEFAULT clock_timestamp(), expires_at timestamp with time zone NOT NULL,
  revoked_at timestamp with time zone, last_used_at timestamp with time zone,
  CONSTRAINT api_tokens_pkey PRIMARY KEY (hash),
  CONSTRAINT api_tokens_name_check CHECK ((name ~ '^[A-Za-z0-9][A-Za-z0-9._@-]{0,62}$'::text)),
  CONSTRAINT api_tokens_role_check CHECK ((role = ANY (ARRAY['sender'::text, 'viewer'::text, 'operator'::text])))
);
CREATE UNIQUE INDEX api_tokens_by_name ON ingestion.api_tokens USING btree (lower(name)) WHERE (revoked_at IS NULL);

CREATE TABLE ingestion.arrivals (
  lane text COLLATE "C" NOT NULL, at timestamp with time zone NOT NULL DEFAULT '-infinity'::timestamp with time zone,
  n bigint NOT NULL GENERATED ALWAYS AS IDENTITY, message_id uuid NOT NULL, sent_at timestamp with time zone,
  xid xid8 DEFAULT pg_current_xact_id(), stream integer NOT NULL, debounce_hash integer,
  CONSTRAINT arrivals_pkey PRIMARY KEY (lane, at, n)
) WITH (autovacuum_vacuum_scale_factor=0, autovacuum_vacuum_threshold=5000, vacuum_index_cleanup=on);
CREATE INDEX arrivals_by_debounce ON ingestion.arrivals USING btree (debounce_hash, at, n) WHERE (debounce_hash IS NOT NULL);
CREATE INDEX arrivals_by_stream ON ingestion.arrivals USING btree (lane COLLATE "POSIX", stream, at, n) WHERE (stream >= 0);
CREATE INDEX arrivals_by_xid ON ingestion.arrivals USING btree (lane COLLATE "POSIX", xid) WHERE (xid IS NOT NULL);
CREATE TRIGGER label_changed BEFORE UPDATE ON ingestion.arrivals FOR EACH ROW EXECUTE FUNCTION ingestion.label_entry();
CREATE TRIGGER label_new BEFORE INSERT ON ingestion.arrivals FOR EACH ROW WHEN ((new.stream IS NULL)) EXECUTE FUNCTION ingestion.label_entry();
CREATE TRIGGER refuse_older_releases AFTER INSERT ON ingestion.arrivals REFERENCING NEW TABLE AS new_rows FOR EACH STATEMENT EXECUTE FUNCTION ingestion.refuse_older_releases();

CREATE TABLE ingestion.audit (
  id bigint NOT NULL GENERATED ALWAYS AS IDENTITY, at timestamp with time zone NOT NULL DEFAULT clock_timestamp(),
  actor text NOT NULL, action text NOT NULL, detail jsonb NOT NULL DEFAULT '{}'::jsonb,
  CONSTRAINT audit_pkey PRIMARY KEY (id)
);
CREATE INDEX audit_refusals ON ingestion.audit USING btree (at) WHERE (action = ANY (ARRAY['refused'::text, 'login_refused'::text]));

CREATE TABLE ingestion.awaited (
  wait_id uuid NOT NULL, nth integer NOT NULL, choice integer NOT NULL, message_id uuid NOT NULL, kind text, key text,
  state text, attempt integer, progress real, due_at timestamp with time zone, result json, result_not_kept text,
  error text, reason text, is_deleted boolean,
  CONSTRAINT awaited_pkey PRIMARY KEY (wait_id, nth, choice)
);
CREATE INDEX awaited_by_message ON ingestion.awaited USING btree (message_id);

CREATE TABLE ingestion.chunks (
  message_id uuid NOT NULL, version bigint NOT NULL, start integer NOT NULL, bytes bytea NOT NULL,
  CONSTRAINT chunks_pkey PRIMARY KEY (message_id, version, start)
);

CREATE TABLE ingestion.claims (
  consumer uuid NOT NULL, attempts text[] NOT NULL, disconnected text[] NOT NULL, backend integer NOT NULL,
  seen_at timestamp with time zone NOT NULL, until timestamp with time zone NOT NULL,
  CONSTRAINT claims_pkey PRIMARY KEY (consumer)
);
ALTER TABLE ingestion.claims SET UNLOGGED;

CREATE TABLE ingestion.commands (
  message_id uuid NOT NULL, action text NOT NULL, issued bigint NOT NULL, outcome text,
  frees_key boolean NOT NULL DEFAULT false,
  CONSTRAINT commands_pkey PRIMARY KEY (message_id, action, issued)
);

CREATE TABLE ingestion.configs (
  id uuid NOT NULL, summary text NOT NULL, seen_at timestamp with time zone NOT NULL DEFAULT now(),
  CONSTRAINT configs_pkey PRIMARY KEY (id)
);

CREATE TABLE ingestion.created_objects (
  schema name COLLATE "C" NOT NULL, name name COLLATE "C" NOT NULL, follows_row_security boolean NOT NULL DEFAULT true,
  CONSTRAINT created_objects_pkey PRIMARY KEY (schema, name)
);

CREATE TABLE ingestion.cursors (
  lane text COLLATE "C" NOT NULL, n bigint NOT NULL, rate_used_until timestamp with time zone, written_by xid8,
  polled_at timestamp with time zone, unseen xid8[], unseen_from xid8, next_at timestamp with time zone,
  backlog ingestion.stretch[], first_n bigint, first_at timestamp with time zone, first_timed_n bigint,
  leases_from timestamp with time zone, placeholders_from timestamp with time zone, ready_from timestamp with time zone,
  busy_from timestamp with time zone, held_from timestamp with time zone, debounced_from bigint,
  CONSTRAINT cursors_pkey PRIMARY KEY (lane, n)
) WITH (autovacuum_vacuum_scale_factor=0, autovacuum_vacuum_threshold=1000, vacuum_index_cleanup=on);

CREATE TABLE ingestion.debounced (
  message_id uuid NOT NULL, key uuid NOT NULL, n bigint NOT NULL GENERATED ALWAYS AS IDENTITY,
  since timestamp with time zone NOT NULL, place bigint, moved_to bigint,
  CONSTRAINT debounced_pkey PRIMARY KEY (message_id)
) WITH (autovacuum_vacuum_scale_factor=0, autovacuum_vacuum_threshold=5000, vacuum_index_cleanup=on);
CREATE INDEX debounced_by_age ON ingestion.debounced USING btree (((COALESCE(moved_to, n) + 0)));
CREATE INDEX debounced_keys ON ingestion.debounced USING btree (key, COALESCE(moved_to, n));

CREATE TABLE ingestion.declined (
  message_id uuid NOT NULL, cycle integer NOT NULL, attempt integer NOT NULL, steps text[] NOT NULL,
  since timestamp with time zone NOT NULL DEFAULT now(), seen_at timestamp with time zone NOT NULL DEFAULT now(),
  CONSTRAINT declined_pkey PRIMARY KEY (message_id, cycle, attempt)
);

CREATE TABLE ingestion.descriptions (
  id text NOT NULL, source text NOT NULL, table_name text NOT NULL, kind text NOT NULL, description json NOT NULL,
  first_received_at timestamp with time zone NOT NULL DEFAULT clock_timestamp(),
  sent_at timestamp with time zone NOT NULL, applied_to text, found_in text, applied_at timestamp with time zone,
  CONSTRAINT descriptions_pkey PRIMARY KEY (id)
);
CREATE INDEX descriptions_by_copy ON ingestion.descriptions USING btree (applied_to);
CREATE INDEX descriptions_by_kind ON ingestion.descriptions USING btree (kind);

CREATE TABLE ingestion.erasures (
  message_id uuid NOT NULL, cycle integer NOT NULL, request bigint NOT NULL, has_died boolean NOT NULL,
  due_at timestamp with time zone NOT NULL DEFAULT now(), is_cleaned boolean NOT NULL DEFAULT false, problem text,
  CONSTRAINT erasures_pkey PRIMARY KEY (message_id, cycle, request)
);
CREATE INDEX erasures_due ON ingestion.erasures USING btree (due_at);

CREATE TABLE ingestion.follow_ups (
  message_id uuid NOT NULL, parent_id uuid, cycle integer NOT NULL, attempt integer NOT NULL, call integer NOT NULL,
  deleted_ancestors uuid[], deleted_groups uuid[], follows_row boolean, alias uuid,
  CONSTRAINT follow_ups_pkey PRIMARY KEY (message_id)
);
CREATE INDEX follow_ups_by_alias ON ingestion.follow_ups USING btree (alias) WHERE (alias IS NOT NULL);
CREATE INDEX follow_ups_of_parent ON ingestion.follow_ups USING btree (parent_id, cycle, attempt, call);
CREATE TRIGGER drop_repeated BEFORE INSERT ON ingestion.follow_ups FOR EACH ROW WHEN ((current_setting('ingestion.knows_aliases'::text, true) IS DISTINCT FROM 'on'::text)) EXECUTE FUNCTION ingestion.drop_repeated_follow_up();

CREATE TABLE ingestion.forgotten (
  kind text NOT NULL, source text NOT NULL, state text NOT NULL, attempt integer, reason text, messages bigint NOT NULL,
  CONSTRAINT forgotten_kind_source_state_attempt_reason_key UNIQUE NULLS NOT DISTINCT (kind, source, state, attempt, reason)
);
ALTER TABLE ingestion.forgotten REPLICA IDENTITY FULL;

CREATE TABLE ingestion.groups (
  lane text COLLATE "C" NOT NULL, key text COLLATE "C" NOT NULL, head bigint, ready_at timestamp with time zone,
  rate_used_until timestamp with time zone, held_since timestamp with time zone, held_until timestamp with time zone,
  held_for text, held_in_turn bigint, failed_probes integer, probe_lease bigint,
  spans int8multirange NOT NULL DEFAULT '{[-9000000000000000000,9000000000000000000)}'::int8multirange,
  stamp timestamp with time zone NOT NULL DEFAULT 'infinity'::timestamp with time zone,
  CONSTRAINT groups_pkey PRIMARY KEY (lane, key, stamp)
) WITH (autovacuum_vacuum_scale_factor=0, autovacuum_vacuum_threshold=5000, vacuum_index_cleanup=on);
CREATE INDEX groups_busy ON ingestion.groups USING btree (lane, stamp) WHERE (ready_at IS NULL);
CREATE INDEX groups_held ON ingestion.groups USING btree (lane, held_since) WHERE (held_since IS NOT NULL);
CREATE INDEX groups_ready ON ingestion.groups USING btree (lane, ready_at) WHERE (ready_at IS NOT NULL);

CREATE TABLE ingestion.heartbeats (
  source text NOT NULL, at timestamp with time zone NOT NULL,
  CONSTRAINT heartbeats_pkey PRIMARY KEY (source)
);

CREATE TABLE ingestion.history (
  kind text NOT NULL, minutes integer NOT NULL, since timestamp with time zone NOT NULL, succeeded integer NOT NULL,
  failed integer NOT NULL, dead integer NOT NULL, durations bigint[] NOT NULL, waits bigint[] NOT NULL,
  CONSTRAINT history_pkey PRIMARY KEY (kind, minutes, since)
) WITH (fillfactor=80);

CREATE TABLE ingestion.horizons (
  lane text NOT NULL, source text NOT NULL, rounds timestamp with time zone[] NOT NULL,
  CONSTRAINT horizons_pkey PRIMARY KEY (lane, source)
);

CREATE TABLE ingestion.installed_functions (
  signature text NOT NULL, definition bytea NOT NULL, postgres integer NOT NULL, version integer NOT NULL,
  sources text NOT NULL,
  CONSTRAINT installed_functions_pkey PRIMARY KEY (signature)
);

CREATE TABLE ingestion.kept_data (
  message_id uuid NOT NULL, kind text NOT NULL, stored_at timestamp with time zone NOT NULL DEFAULT now(),
  CONSTRAINT kept_data_pkey PRIMARY KEY (message_id)
);
CREATE INDEX kept_data_by_age ON ingestion.kept_data USING btree (kind, stored_at);

CREATE TABLE ingestion.keyed_schedules (
  id uuid NOT NULL, kind text NOT NULL, key text COLLATE "C" NOT NULL, cron text NOT NULL, time_zone text NOT NULL,
  body bytea NOT NULL, group_key text, since timestamp with time zone NOT NULL,
  next_at timestamp with time zone NOT NULL, check_at timestamp with time zone NOT NULL,
  last_at timestamp with time zone, last_id uuid,
  CONSTRAINT keyed_schedules_pkey PRIMARY KEY (id)
);
CREATE INDEX keyed_schedules_by_key ON ingestion.keyed_schedules USING btree (kind, key);
CREATE INDEX keyed_schedules_by_time ON ingestion.keyed_schedules USING btree (kind, next_at);
CREATE INDEX keyed_schedules_due ON ingestion.keyed_schedules USING btree (kind, check_at);

CREATE TABLE ingestion.kinds (
  name text NOT NULL, lane text NOT NULL, ordered boolean NOT NULL, served_at timestamp with time zone, first_name text,
  CONSTRAINT kinds_pkey PRIMARY KEY (name)
);

CREATE TABLE ingestion.lane_holds (
  lane text NOT NULL, consumer text NOT NULL, service text NOT NULL, since timestamp with time zone NOT NULL,
  seen_at timestamp with time zone NOT NULL DEFAULT now(),
  CONSTRAINT lane_holds_pkey PRIMARY KEY (lane, consumer)
);

CREATE TABLE ingestion.lanes (
  name text NOT NULL, paused_at timestamp with time zone, paused_by text, kinds text[] NOT NULL DEFAULT '{}'::text[],
  backlog_at timestamp with time zone, checkpoint integer NOT NULL DEFAULT 0,
  reached_by text[] NOT NULL DEFAULT '{}'::text[], primary_kind text, ordered boolean NOT NULL DEFAULT false,
  dead_blocks boolean NOT NULL DEFAULT true, concurrency integer, spacing interval, burst integer,
  group_concurrency integer, group_spacing interval, group_burst integer, rate_used_until timestamp with time zone,
  order_confirmed_at timestamp with time zone, limits_confirmed_at timestamp with time zone,
  has_intake boolean NOT NULL DEFAULT false, intake_lags_until timestamp with time zone,
  intake_reached timestamp with time zone,
  CONSTRAINT lanes_pkey PRIMARY KEY (name)
);

CREATE TABLE ingestion.letter_readers (
  kind text NOT NULL, reader uuid NOT NULL, stored_until timestamp with time zone NOT NULL,
  seen_at timestamp with time zone NOT NULL DEFAULT now(),
  CONSTRAINT letter_readers_pkey PRIMARY KEY (kind, reader)
);

CREATE TABLE ingestion.letter_sends (
  message_id uuid NOT NULL, operation uuid, delivery_hash uuid,
  started_at timestamp with time zone NOT NULL DEFAULT now(), sent_at timestamp with time zone,
  delivered_at timestamp with time zone, expires_at timestamp with time zone, watch_until timestamp with time zone,
  ended_at timestamp with time zone, retry_due_at timestamp with time zone, cycle integer NOT NULL,
  attempt integer NOT NULL, canary_detour integer, seems_republished boolean, origin text NOT NULL,
  state text COLLATE "C" NOT NULL, kind text COLLATE "C" NOT NULL, queue text COLLATE "C" NOT NULL,
  dead_letter_queue text COLLATE "C" NOT NULL, why text,
  CONSTRAINT letter_sends_pkey PRIMARY KEY (message_id, cycle, origin)
);
CREATE INDEX letter_sends_failed ON ingestion.letter_sends USING btree (operation) WHERE (state = ANY (ARRAY['not_sent'::text, 'unknown'::text]));
CREATE INDEX letter_sends_given_back ON ingestion.letter_sends USING btree (delivery_hash) WHERE (state = 'given_back'::text);
CREATE INDEX letter_sends_of_retries ON ingestion.letter_sends USING btree (kind, queue, COALESCE(delivered_at, started_at)) WHERE (origin = 'retry'::text);
CREATE INDEX letter_sends_open ON ingestion.letter_sends USING btree (kind, dead_letter_queue, queue, state, COALESCE(watch_until, delivered_at, sent_at)) WHERE (state = ANY (ARRAY['queued'::text, 'delivered'::text, 'watching'::text]));

CREATE TABLE ingestion.line (
  message_id uuid NOT NULL, lane text COLLATE "C" NOT NULL, group_key text COLLATE "C" NOT NULL,
  place bigint NOT NULL GENERATED BY DEFAULT AS IDENTITY, lease bigint, until timestamp with time zone,
  redelivered boolean NOT NULL DEFAULT false, lapses integer NOT NULL DEFAULT 0, job_lease bigint, job_cycle integer,
  job_attempt integer, job_started_at timestamp with time zone, job_progress real, detached_at timestamp with time zone,
  ahead_lease bigint, abandoned_lease bigint, recalled_lease bigint, unused_lease bigint,
  CONSTRAINT line_pkey PRIMARY KEY (message_id)
) WITH (autovacuum_vacuum_scale_factor=0, autovacuum_vacuum_threshold=5000, vacuum_index_cleanup=on);
CREATE INDEX line_expiries ON ingestion.line USING btree (lane, ( CASE WHEN (lease IS NOT NULL) THEN until ELSE NULL::timestamp with time zone END)) WHERE ( CASE WHEN (lease IS NOT NULL) THEN until ELSE NULL::timestamp with time zone END IS NOT NULL);
CREATE INDEX line_leases ON ingestion.line USING btree (lane, group_key, until) WHERE (lease IS NOT NULL);
CREATE INDEX line_placeholders ON ingestion.line USING btree (lane, detached_at) WHERE (detached_at IS NOT NULL);
CREATE INDEX line_waiting ON ingestion.line USING btree (lane, group_key, place) WHERE (lease IS NULL);

CREATE TABLE ingestion.locks (
  name text NOT NULL, owner uuid NOT NULL, expires_at timestamp with time zone NOT NULL,
  CONSTRAINT locks_pkey PRIMARY KEY (name)
);

CREATE TABLE ingestion.losses (
  server text NOT NULL, noticed_at timestamp with time zone NOT NULL DEFAULT now(),
  CONSTRAINT losses_pkey PRIMARY KEY (server),
  CONSTRAINT losses_server_check CHECK ((server = ANY (ARRAY['broker'::text, 'destination'::text])))
);

CREATE TABLE ingestion.message_bodies (
  message_id uuid NOT NULL, traceparent text, body bytea NOT NULL, progress json, is_received boolean,
  kept_cycle integer, kept_until timestamp with time zone, late_attempt_at timestamp with time zone, life bigint,
  CONSTRAINT message_bodies_pkey PRIMARY KEY (message_id)
);

CREATE TABLE ingestion.messages (
  message_id uuid NOT NULL, kind text NOT NULL, source text NOT NULL, state text NOT NULL,
  cycle integer NOT NULL DEFAULT 0, attempt integer NOT NULL DEFAULT 0, revision integer NOT NULL DEFAULT 0,
  deaths integer NOT NULL DEFAULT 0, due_at timestamp with time zone, died_at timestamp with time zone, reason text,
  error_kind text, error_message text, cause_key uuid, title text, operation uuid, owner text, request_hash uuid,
  first_seen_at timestamp with time zone NOT NULL DEFAULT now(),
  changed_at timestamp with time zone NOT NULL DEFAULT now(), reused_as uuid, version bigint, content uuid,
  row_key text, error_stack text, follows_failure boolean, lane text, group_key text COLLATE "C", failures text,
  erased_cycle integer, priority integer, debounce json, replaced_by uuid, freed_at timestamp with time zone,
  died_in text, died_of text, canceled_by text, was_aborted boolean, not_retried text,
  CONSTRAINT messages_pkey PRIMARY KEY (message_id),
  CONSTRAINT messages_check CHECK (((due_at IS NOT NULL) = (state = 'waiting'::text))),
  CONSTRAINT messages_check1 CHECK (((died_at IS NOT NULL) = (state = ANY (ARRAY['dead'::text, 'discarded'::text])))),
  CONSTRAINT messages_state_check CHECK ((state = ANY (ARRAY['waiting'::text, 'stored'::text, 'deleted'::text, 'dead'::text, 'discarded'::text]))) NOT VALID
);
CREATE INDEX messages_by_freed_key ON ingestion.messages USING btree ((((debounce ->> 'key'::text))::uuid), freed_at) WHERE (freed_at IS NOT NULL);
CREATE INDEX messages_by_group ON ingestion.messages USING btree (group_key, kind, ingestion.phase_of(state, reason, error_kind, attempt) COLLATE "C", COALESCE(due_at, changed_at)) WHERE (group_key <> ''::text);
CREATE INDEX messages_by_phase ON ingestion.messages USING btree (kind COLLATE "C", ingestion.phase_of(state, reason, error_kind, attempt) COLLATE "C", COALESCE(due_at, changed_at));
CREATE INDEX messages_dead ON ingestion.messages USING btree (died_at, message_id) INCLUDE (state, source, reason, cause_key) WHERE (died_at IS NOT NULL);
CREATE INDEX messages_dead_by_cause ON ingestion.messages USING btree (cause_key, state, died_at, message_id) INCLUDE (source) WHERE (died_at IS NOT NULL);
CREATE INDEX messages_dead_by_kind ON ingestion.messages USING btree (kind, died_at, message_id) INCLUDE (state, source, reason, cause_key) WHERE (died_at IS NOT NULL);
CREATE INDEX messages_dead_by_queue ON ingestion.messages USING btree (died_in, died_at, message_id) INCLUDE (state, source, cause_key, died_of) WHERE ((died_at IS NOT NULL) AND (died_in IS NOT NULL));
CREATE INDEX messages_dead_by_word ON ingestion.messages USING gin (array_to_tsvector(ingestion.words_of(title))) WHERE (died_at IS NOT NULL);
CREATE INDEX messages_dead_in_group ON ingestion.messages USING btree (lane, died_at, message_id) WHERE ((state = 'dead'::text) AND (group_key <> ''::text));
CREATE INDEX messages_dead_rows ON ingestion.messages USING btree (source) WHERE ((died_at IS NOT NULL) AND (row_key IS NOT NULL));
CREATE INDEX messages_deferred ON ingestion.messages USING btree (kind, due_at, message_id) INCLUDE (source) WHERE ingestion.is_deferred(lane, version, attempt, due_at, changed_at);
CREATE INDEX messages_due ON ingestion.messages USING btree (due_at) WHERE (due_at IS NOT NULL);
CREATE INDEX messages_due_outside ON ingestion.messages USING btree (due_at) WHERE ((due_at IS NOT NULL) AND (lane IS NULL));
CREATE INDEX messages_of_owner ON ingestion.messages USING btree (owner, first_seen_at, message_id) WHERE (owner IS NOT NULL);
CREATE TRIGGER count_changed AFTER UPDATE ON ingestion.messages REFERENCING OLD TABLE AS old_rows NEW TABLE AS new_rows FOR EACH STATEMENT EXECUTE FUNCTION ingestion.count_messages();
CREATE TRIGGER count_gone AFTER DELETE ON ingestion.messages REFERENCING OLD TABLE AS old_rows FOR EACH STATEMENT EXECUTE FUNCTION ingestion.count_messages();
CREATE TRIGGER count_new AFTER INSERT ON ingestion.messages REFERENCING NEW TABLE AS new_rows FOR EACH STATEMENT EXECUTE FUNCTION ingestion.count_messages();
CREATE TRIGGER look_at_deleted AFTER DELETE ON ingestion.messages FOR EACH ROW WHEN (((old.lane IS NOT NULL) AND (old.state = ANY (ARRAY['waiting'::text, 'dead'::text])))) EXECUTE FUNCTION ingestion.look_at_deleted();
CREATE TRIGGER no_truncate BEFORE TRUNCATE ON ingestion.messages FOR EACH STATEMENT EXECUTE FUNCTION ingestion.refuse_truncate();

CREATE TABLE ingestion.notification_channels (
  name text NOT NULL, looked_at timestamp with time zone NOT NULL DEFAULT now(), deaths_until timestamp with time zone,
  not_before timestamp with time zone NOT NULL DEFAULT now(), lease uuid, failures integer NOT NULL DEFAULT 0,
  problem text,
  CONSTRAINT notification_channels_pkey PRIMARY KEY (name)
);

CREATE TABLE ingestion.operations (
  id uuid NOT NULL, act text NOT NULL, state text NOT NULL DEFAULT 'running'::text, waits_for text, actor text NOT NULL,
  comment text, filter jsonb, message_ids uuid[], body bytea, rate integer, max_dead_share double precision,
  canary_step integer, canary_taken integer NOT NULL DEFAULT 0, canary_dead integer NOT NULL DEFAULT 0,
  ordered_at timestamp with time zone NOT NULL DEFAULT clock_timestamp(), finished_at timestamp with time zone,
  until timestamp with time zone NOT NULL DEFAULT clock_timestamp(), total integer NOT NULL,
  taken integer NOT NULL DEFAULT 0, after_died_at timestamp with time zone, after_message_id uuid,
  kinds text[] NOT NULL DEFAULT '{}'::text[], again boolean NOT NULL DEFAULT false, waits_for_queue text, to_queue text,
  redirected integer NOT NULL DEFAULT 0,
  CONSTRAINT operations_pkey PRIMARY KEY (id),
  CONSTRAINT operations_act_check CHECK ((act = ANY (ARRAY['redrive'::text, 'edit'::text, 'discard'::text, 'restore'::text, 'rebuild'::text]))),
  CONSTRAINT operations_max_dead_share_check CHECK (((max_dead_share >= (0)::double precision) AND (max_dead_share <= (1)::double precision))),
  CONSTRAINT operations_rate_check CHECK ((rate > 0)),
  CONSTRAINT operations_state_check CHECK ((state = ANY (ARRAY['running'::text, 'paused'::text, 'stopped'::text, 'cancelled'::text, 'done'::text]))),
  CONSTRAINT redrive_to_needs_a_release_after_1_7_0 CHECK (((to_queue IS NULL) OR (redirected = taken)))
);
CREATE INDEX operations_by_time ON ingestion.operations USING btree (ordered_at, id);
CREATE INDEX operations_open ON ingestion.operations USING btree (ordered_at) WHERE (finished_at IS NULL);
CREATE INDEX operations_with_body ON ingestion.operations USING gin (message_ids) WHERE (body IS NOT NULL);

CREATE TABLE ingestion.pairing (
  single boolean NOT NULL DEFAULT true, marker uuid, prefix text NOT NULL, database_id text NOT NULL,
  running_id text NOT NULL, addresses text[] NOT NULL, written_by xid8 NOT NULL,
  CONSTRAINT pairing_pkey PRIMARY KEY (single),
  CONSTRAINT pairing_single_check CHECK (single)
);

CREATE TABLE ingestion.pauses (
  names text[] NOT NULL, lanes text[] NOT NULL, paused_at timestamp with time zone NOT NULL, paused_by text,
  CONSTRAINT pauses_pkey PRIMARY KEY (names)
);

CREATE TABLE ingestion.process_reports (
  id uuid NOT NULL, process text NOT NULL, reason text, since timestamp with time zone NOT NULL,
  seen_at timestamp with time zone NOT NULL DEFAULT now(),
  CONSTRAINT process_reports_pkey PRIMARY KEY (id)
);

CREATE TABLE ingestion.processes (
  id uuid NOT NULL, process text NOT NULL, has_broker boolean NOT NULL, lanes text[] NOT NULL,
  seen_at timestamp with time zone NOT NULL, format integer, backend integer, backend_start timestamp with time zone,
  config uuid, started_at timestamp with time zone NOT NULL DEFAULT now(),
  CONSTRAINT processes_pkey PRIMARY KEY (id)
);
CREATE TRIGGER admit_older_consumer BEFORE INSERT OR UPDATE OF seen_at ON ingestion.processes FOR EACH ROW WHEN (((new.format IS NULL) AND (new.process ~~ 'consumer %'::text))) EXECUTE FUNCTION ingestion.admit_older_consumer();

CREATE TABLE ingestion.queue_readers (
  source text NOT NULL, reader uuid NOT NULL, until timestamp with time zone NOT NULL,
  CONSTRAINT queue_readers_pkey PRIMARY KEY (source)
);

CREATE TABLE ingestion.rabbitmq_prefix (
  only_row boolean NOT NULL DEFAULT true, prefix text NOT NULL,
  CONSTRAINT rabbitmq_prefix_pkey PRIMARY KEY (only_row),
  CONSTRAINT rabbitmq_prefix_only_row_check CHECK (only_row)
);

CREATE TABLE ingestion.ran_alone (
  single boolean NOT NULL,
  CONSTRAINT ran_alone_pkey PRIMARY KEY (single),
  CONSTRAINT ran_alone_single_check CHECK (single)
);

CREATE TABLE ingestion.received_totals (
  source text NOT NULL, slot integer NOT NULL, received bigint NOT NULL, duplicates bigint NOT NULL,
  ignored bigint NOT NULL, ignored_types jsonb,
  CONSTRAINT received_totals_pkey PRIMARY KEY (source, slot)
);

CREATE TABLE ingestion.replaced_keys (
  source text NOT NULL, kind text NOT NULL, table_name text NOT NULL, version bigint NOT NULL,
  CONSTRAINT replaced_keys_pkey PRIMARY KEY (source, kind)
);

CREATE TABLE ingestion.results (
  message_id uuid NOT NULL, cycle integer NOT NULL, result json, not_kept text, kind text NOT NULL,
  hidden integer NOT NULL DEFAULT 0, stored_at timestamp with time zone NOT NULL DEFAULT clock_timestamp(), refs json,
  CONSTRAINT results_pkey PRIMARY KEY (message_id)
);
CREATE INDEX results_by_age ON ingestion.results USING btree (kind, hidden, stored_at);

CREATE TABLE ingestion.retention (
  rules uuid NOT NULL, part text NOT NULL, page bigint NOT NULL, due_at timestamp with time zone NOT NULL,
  ended_at timestamp with time zone,
  CONSTRAINT retention_pkey PRIMARY KEY (rules)
);

CREATE TABLE ingestion.running (
  message_id uuid NOT NULL, consumer uuid NOT NULL, kind text NOT NULL, source text NOT NULL, title text,
  cycle integer NOT NULL, attempt integer NOT NULL, started_at timestamp with time zone NOT NULL,
  until timestamp with time zone NOT NULL,
  CONSTRAINT running_pkey PRIMARY KEY (message_id)
) WITH (fillfactor=50, autovacuum_vacuum_scale_factor=0, autovacuum_vacuum_threshold=5000);

CREATE TABLE ingestion.schedules (
  id uuid NOT NULL DEFAULT gen_random_uuid(), names text[] NOT NULL, cron text NOT NULL, time_zone text NOT NULL,
  since timestamp with time zone NOT NULL, confirmed_at timestamp with time zone NOT NULL,
  next_at timestamp with time zone NOT NULL, last_at timestamp with time zone, last_id uuid,
  CONSTRAINT schedules_pkey PRIMARY KEY (id)
);

CREATE TABLE ingestion.seen_queues (
  id uuid NOT NULL, reader_seen_at timestamp with time zone, use_seen_at timestamp with time zone,
  ours_until timestamp with time zone, listed_at timestamp with time zone NOT NULL DEFAULT now(),
  CONSTRAINT seen_queues_pkey PRIMARY KEY (id)
);

CREATE TABLE ingestion.sends (
  kind text NOT NULL, messages text NOT NULL, has_keys boolean NOT NULL
);
ALTER TABLE ingestion.sends SET UNLOGGED;
CREATE CONSTRAINT TRIGGER accept_sent AFTER INSERT ON ingestion.sends DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION ingestion.accept_sent();

CREATE TABLE ingestion.sent_letters (
  message_id uuid NOT NULL, cycle integer NOT NULL, body_hash uuid NOT NULL, id_hash uuid, death_hash uuid NOT NULL,
  route bytea NOT NULL, queue_hash uuid, retried_at timestamp with time zone, came_back boolean, repeated integer[],
  CONSTRAINT sent_letters_pkey PRIMARY KEY (message_id)
);
CREATE INDEX sent_letters_by_body ON ingestion.sent_letters USING btree (body_hash, queue_hash) WHERE (queue_hash IS NOT NULL);
CREATE INDEX sent_letters_by_id ON ingestion.sent_letters USING btree (id_hash, body_hash) WHERE (id_hash IS NOT NULL);
CREATE INDEX sent_letters_by_queue ON ingestion.sent_letters USING btree (queue_hash, retried_at) WHERE (retried_at IS NOT NULL);
CREATE INDEX sent_letters_repeated ON ingestion.sent_letters USING btree (message_id) WHERE (repeated IS NOT NULL);

CREATE TABLE ingestion.spot_checks (
  source text NOT NULL, history text NOT NULL, missing_version bigint NOT NULL, doubted_at timestamp with time zone,
  CONSTRAINT spot_checks_pkey PRIMARY KEY (source)
);

CREATE TABLE ingestion.store_format (
  single boolean NOT NULL DEFAULT true, format integer NOT NULL, opens_from integer NOT NULL, release text NOT NULL,
  CONSTRAINT store_format_pkey PRIMARY KEY (single),
  CONSTRAINT store_format_single_check CHECK (single)
);

CREATE TABLE ingestion.successors (
  message_id uuid NOT NULL, noted_at timestamp with time zone NOT NULL DEFAULT clock_timestamp(),
  CONSTRAINT successors_pkey PRIMARY KEY (message_id)
);

CREATE TABLE ingestion.totals (
  kind text NOT NULL, source text NOT NULL, state text NOT NULL, attempt integer, reason text, cause_key uuid,
  operation uuid, messages bigint NOT NULL, amount numeric NOT NULL,
  CONSTRAINT totals_kind_source_state_attempt_reason_cause_key_operation_key UNIQUE NULLS NOT DISTINCT (kind, source, state, attempt, reason, cause_key, operation)
);
ALTER TABLE ingestion.totals REPLICA IDENTITY FULL;

CREATE TABLE ingestion.totals_changes (
  kind text NOT NULL, source text NOT NULL, state text NOT NULL, attempt integer, reason text, cause_key uuid,
  operation uuid, messages bigint NOT NULL DEFAULT 0, amount numeric NOT NULL DEFAULT 0
) WITH (autovacuum_vacuum_scale_factor=0, autovacuum_vacuum_threshold=5000);
ALTER TABLE ingestion.totals_changes REPLICA IDENTITY FULL;

CREATE TABLE ingestion.unrecorded (
  message_id uuid NOT NULL, cycle integer NOT NULL, attempt integer NOT NULL,
  ended_at timestamp with time zone NOT NULL, due_at timestamp with time zone NOT NULL, error_kind text,
  error_message text,
  CONSTRAINT unrecorded_pkey PRIMARY KEY (message_id, cycle, attempt)
);

CREATE TABLE ingestion.untrusted (
  message_id uuid NOT NULL, publisher bytea NOT NULL, body_hash bytea NOT NULL,
  noted_at timestamp with time zone NOT NULL DEFAULT now(),
  CONSTRAINT untrusted_pkey PRIMARY KEY (message_id)
);
CREATE INDEX untrusted_by_publisher ON ingestion.untrusted USING btree (publisher, noted_at);

CREATE TABLE ingestion.users (
  name text NOT NULL, password_hash text NOT NULL, role text NOT NULL,
  created_at timestamp with time zone NOT NULL DEFAULT clock_timestamp(), disabled_at timestamp with time zone,
  CONSTRAINT users_pkey PRIMARY KEY (name),
  CONSTRAINT users_name_check CHECK ((name ~ '^[A-Za-z0-9][A-Za-z0-9._@-]{0,62}$'::text)),
  CONSTRAINT users_role_check CHECK ((role = ANY (ARRAY['customer'::text, 'viewer'::text, 'operator'::text])))
);
CREATE INDEX users_by_name ON ingestion.users USING btree (lower(name));

CREATE TABLE ingestion.verifications (
  source text NOT NULL, table_name text NOT NULL, began_at timestamp with time zone NOT NULL,
  ended_at timestamp with time zone NOT NULL DEFAULT now(), result jsonb NOT NULL, kind text NOT NULL DEFAULT ''::text,
  CONSTRAINT verifications_pkey PRIMARY KEY (source, table_name, kind)
);

CREATE TABLE ingestion.virtual_hosts (
  id uuid NOT NULL, name text NOT NULL, marker text, address text NOT NULL, cluster text NOT NULL,
  CONSTRAINT virtual_hosts_pkey PRIMARY KEY (id)
);

CREATE TABLE ingestion.wait_changes (
  xid xid8 NOT NULL DEFAULT pg_current_xact_id(), n bigint NOT NULL GENERATED ALWAYS AS IDENTITY, ended uuid[],
  queued uuid[],
  CONSTRAINT wait_changes_pkey PRIMARY KEY (xid, n)
) WITH (autovacuum_vacuum_scale_factor=0, autovacuum_vacuum_threshold=1000);

CREATE TABLE ingestion.wait_cursor (
  n bigint NOT NULL, next_xid xid8 NOT NULL, open_xids xid8[] NOT NULL, written_by xid8 NOT NULL,
  expires_at timestamp with time zone NOT NULL,
  CONSTRAINT wait_cursor_pkey PRIMARY KEY (n)
);

CREATE TABLE ingestion.waiting_work (
  place text NOT NULL, name text NOT NULL, progress text NOT NULL, queued bigint NOT NULL, allowed interval NOT NULL,
  since timestamp with time zone NOT NULL DEFAULT now(), seen_at timestamp with time zone NOT NULL DEFAULT now(),
  CONSTRAINT waiting_work_pkey PRIMARY KEY (place, name)
);

CREATE TABLE ingestion.waits (
  id uuid NOT NULL, waiter uuid NOT NULL, cycle integer NOT NULL, attempt integer NOT NULL, size integer NOT NULL,
  passes_dead boolean NOT NULL, timed_out boolean, deadlocked_by uuid, deadline timestamp with time zone,
  CONSTRAINT waits_pkey PRIMARY KEY (id)
) WITH (autovacuum_vacuum_threshold=0);
CREATE INDEX waits_by_waiter ON ingestion.waits USING btree (waiter);

CREATE TABLE ingestion.watermarks (
  kind text NOT NULL, queue text NOT NULL, up_at timestamp with time zone NOT NULL,
  read_until timestamp with time zone NOT NULL, delivered bigint, fetched bigint,
  CONSTRAINT watermarks_pkey PRIMARY KEY (kind, queue)
);

CREATE TABLE ingestion.letter_origins (
  kind text NOT NULL, virtual_host uuid NOT NULL, replaces uuid[] NOT NULL, used_at timestamp with time zone,
  CONSTRAINT letter_origins_pkey PRIMARY KEY (kind),
  CONSTRAINT letter_origins_virtual_host_fkey FOREIGN KEY (virtual_host) REFERENCES ingestion.virtual_hosts(id)
);

CREATE TABLE ingestion.notifications (
  channel text NOT NULL, place bigint NOT NULL GENERATED ALWAYS AS IDENTITY, id uuid NOT NULL DEFAULT gen_random_uuid(),
  created_at timestamp with time zone NOT NULL DEFAULT now(), content jsonb NOT NULL,
  rejections integer NOT NULL DEFAULT 0,
  CONSTRAINT notifications_pkey PRIMARY KEY (channel, place),
  CONSTRAINT notifications_channel_fkey FOREIGN KEY (channel) REFERENCES ingestion.notification_channels(name) ON DELETE CASCADE
);

CREATE TABLE ingestion.notified_troubles (
  channel text NOT NULL, key text NOT NULL, state jsonb NOT NULL,
  CONSTRAINT notified_troubles_pkey PRIMARY KEY (channel, key),
  CONSTRAINT notified_troubles_channel_fkey FOREIGN KEY (channel) REFERENCES ingestion.notification_channels(name) ON DELETE CASCADE
);

CREATE TABLE ingestion.sessions (
  id uuid NOT NULL, user_name text NOT NULL, issued_at timestamp with time zone NOT NULL,
  expires_at timestamp with time zone NOT NULL, renewable_until timestamp with time zone NOT NULL,
  revoked_at timestamp with time zone,
  CONSTRAINT sessions_pkey PRIMARY KEY (id),
  CONSTRAINT sessions_user_name_fkey FOREIGN KEY (user_name) REFERENCES ingestion.users(name) ON DELETE CASCADE
);
CREATE INDEX sessions_by_end ON ingestion.sessions USING btree (expires_at);
CREATE INDEX sessions_of_user ON ingestion.sessions USING btree (user_name);

CREATE VIEW ingestion.awaited_states AS SELECT a.wait_id,
    a.nth,
    a.choice,
    a.message_id,
    m.state,
    m.version,
    (
        CASE
            WHEN (m.state IS NULL) THEN (a.is_deleted OR ((a.key IS NULL) AND ( SELECT true
               FROM ingestion.follow_ups
              WHERE (follow_ups.message_id = a.message_id))))
            ELSE ((m.state <> 'waiting'::text) AND ((m.state <> 'dead'::text) OR ( SELECT waits.passes_dead
               FROM ingestion.waits
              WHERE (waits.id = a.wait_id))))
        END IS TRUE) AS has_ended
   FROM (ingestion.awaited a
     LEFT JOIN LATERAL ( SELECT messages.state,
            messages.version
           FROM ingestion.messages
          WHERE (messages.message_id = a.message_id)
         LIMIT 1) m ON (true));

CREATE VIEW ingestion.jobs AS SELECT id,
    kind,
        CASE
            WHEN (started_at IS NOT NULL) THEN 'running'::text
            WHEN ((phase = 'new'::text) AND (due_at > statement_timestamp())) THEN 'scheduled'::text
            WHEN (phase = ANY (ARRAY['new'::text, 'begun'::text])) THEN 'waiting'::text
            ELSE phase
        END AS state,
    (attempt + ((started_at IS NOT NULL))::integer) AS attempt,
        CASE
            WHEN (started_at IS NOT NULL) THEN ( SELECT e.job_progress
               FROM ingestion.line e
              WHERE ((e.message_id = m.id) AND (e.lease = e.job_lease) AND ((e.job_cycle = m.cycle) AND (e.job_attempt = m.attempt))))
            WHEN (phase = 'begun'::text) THEN ( SELECT
                    CASE
                        WHEN (NOT w.timed_out) THEN (1)::real
                        ELSE ((( SELECT count(DISTINCT awaited_states.nth) AS count
                           FROM ingestion.awaited_states
                          WHERE ((awaited_states.wait_id = w.id) AND awaited_states.has_ended)))::real / (w.size)::real)
                    END AS "case"
               FROM ingestion.waits w
              WHERE ((w.waiter = m.id) AND ((w.cycle = m.cycle) AND (w.attempt = m.attempt)))
             LIMIT 1)
            ELSE NULL::real
        END AS progress,
    due_at,
        CASE
            WHEN (phase = 'stored'::text) THEN ( SELECT
                    CASE
                        WHEN (r.refs IS NULL) THEN r.result
                        ELSE ingestion.with_outcomes(r.result, r.refs, r.stored_at)
                    END AS with_outcomes
               FROM ingestion.results r
              WHERE ((r.message_id = m.id) AND (r.cycle = m.cycle)))
            ELSE NULL::json
        END AS result,
        CASE
            WHEN ((phase = 'stored'::text) AND (erased_cycle = cycle)) THEN 'erased'::text
            WHEN (phase = 'stored'::text) THEN ( SELECT r.not_kept
               FROM ingestion.results r
              WHERE ((r.message_id = m.id) AND (r.cycle = m.cycle)))
            ELSE NULL::text
        END AS result_not_kept,
    error_message AS error,
    reason,
    title,
    source,
    created_at,
    started_at,
        CASE
            WHEN (phase = ANY (ARRAY['stored'::text, 'replaced'::text, 'dead'::text, 'discarded'::text])) THEN changed_at
            ELSE NULL::timestamp with time zone
        END AS ended_at,
    replaced_by
   FROM ( SELECT u.id,
            u.kind,
            u.source,
            u.title,
            u.cycle,
            u.attempt,
            u.phase,
            u.due_at,
            u.reason,
            u.error_message,
            u.created_at,
            u.changed_at,
            u.erased_cycle,
            u.replaced_by,
            u.has_row,
                CASE
                    WHEN (u.phase = ANY (ARRAY['new'::text, 'begun'::text, 'retrying'::text])) THEN ( SELECT r.started_at
                       FROM ingestion.running r
                      WHERE ((r.message_id = u.id) AND ((r.cycle = u.cycle) AND (r.attempt = u.attempt)) AND (r.until > statement_timestamp())))
                    ELSE NULL::timestamp with time zone
                END AS started_at
           FROM ( SELECT messages.message_id AS id,
                    messages.kind,
                    messages.source,
                    messages.title,
                    messages.cycle,
                    messages.attempt,
                    ingestion.phase_of(messages.state, messages.reason, messages.error_kind, messages.attempt) AS phase,
                    messages.due_at,
                    messages.reason,
                    messages.error_message,
                    messages.first_seen_at AS created_at,
                    messages.changed_at,
                    messages.erased_cycle,
                    messages.replaced_by,
                    true AS has_row
                   FROM ingestion.messages
                UNION ALL
                 SELECT running.message_id,
                    running.kind,
                    running.source,
                    running.title,
                    running.cycle,
                    running.attempt,
                    'new'::text,
                    NULL::timestamp with time zone,
                    NULL::text,
                    NULL::text,
                    running.started_at,
                    NULL::timestamp with time zone,
                    NULL::integer,
                    NULL::uuid,
                    false
                   FROM ingestion.running) u) m
  WHERE (has_row OR ((started_at IS NOT NULL) AND (NOT (EXISTS ( SELECT
           FROM ingestion.messages
          WHERE (messages.message_id = m.id)
         OFFSET 0)))));

CREATE VIEW ingestion.open_waits AS SELECT w.id,
    w.waiter,
    w.size,
    w.passes_dead,
    m.kind,
    m.lane,
    m.group_key,
    m.debounce,
    m.due_at
   FROM (ingestion.waits w
     CROSS JOIN LATERAL ( SELECT messages.message_id,
            messages.kind,
            messages.source,
            messages.state,
            messages.cycle,
            messages.attempt,
            messages.revision,
            messages.deaths,
            messages.due_at,
            messages.died_at,
            messages.reason,
            messages.error_kind,
            messages.error_message,
            messages.cause_key,
            messages.title,
            messages.operation,
            messages.owner,
            messages.request_hash,
            messages.first_seen_at,
            messages.changed_at,
            messages.reused_as,
            messages.version,
            messages.content,
            messages.row_key,
            messages.error_stack,
            messages.follows_failure,
            messages.lane,
            messages.group_key,
            messages.failures,
            messages.erased_cycle,
            messages.priority,
            messages.debounce
           FROM ingestion.messages
          WHERE (messages.message_id = w.waiter)
         LIMIT 1) m)
  WHERE ((w.timed_out IS NULL) AND ((m.state = 'waiting'::text) AND (m.cycle = w.cycle) AND (m.attempt = w.attempt)));

CREATE OR REPLACE FUNCTION ingestion.admit_arrivals(INOUT l ingestion.lanes, INOUT c ingestion.cursors, moment timestamp with time zone, room integer, lease_end timestamp with time zone, OUT taken uuid[], OUT changed uuid[], OUT has_more boolean, OUT debounces integer) RETURNS record LANGUAGE plpgsql
AS $function$
declare
  quota constant integer := 2000;
  chosen constant record := ingestion.choose_pending(l, c, moment, quota);
  spots constant tid[] := chosen.spots;
  of_lane text collate "C" := l.name;
  ids uuid[];
  times timestamptz[];
  keys text[];
  places bigint[];
  others json;
  prioritized uuid[];
  debounced uuid[];
  ignored uuid[];
  runs uuid[];
  run_places bigint[];
  new_lease bigint;
begin
  c := chosen.c;
  if spots is null then return; end if;
  if chosen.lags_until is not null then
    l.intake_lags_until := chosen.lags_until;
    update ingestion.lanes set intake_lags_until = greatest(intake_lags_until, l.intake_lags_until) where name = l.name;
  end if;
  -- Trick: full join.
  with gone as (delete from ingestion.arrivals where ctid = any (spots) returning ctid as spot, message_id, at)
  select array_agg(message_id order by nth), array_agg(at order by nth) into ids, times
    from gone full join unnest(spots) with ordinality as s (spot, nth) using (spot);
  if c.backlog is not null then c := ingestion.trim_backlog(c, moment); end if;
  -- Otherwise, the backlog is waiting for the intake queue or for jobs from SQL, and another poll would not help.
  has_more := c.backlog is not null and cardinality(spots) >= case when l.ordered then quota else 1 end;
  if ids is null then return; end if;

  if cardinality(ids) <= room and c.backlog is null and not ingestion.has_ready_group(c, moment) then
    new_lease := ingestion.turn_number();
  end if;
  places := ingestion.new_places(cardinality(ids));
  with seen as materialized (
    select a.id, a.nth, places[a.nth] as new_place, m.group_key, m.due_at, m.priority, coalesce(e.lane, m.lane) as lane,
           case when coalesce(e.lane, m.lane) <> of_lane then 'elsewhere'
                when e.lease is null and not e.redelivered then 'changed'
                -- If the message is leased or awaits a redelivery, its release will check it.
                when e.place is not null or m.lane is null or m.state <> 'waiting' then 'ignored'
                -- The message was postponed or replaced after this entry was added.
                when a.at > '-infinity' and (m.due_at > moment or m.revision > 0 and m.due_at > a.at) then 'early'
                when m.debounce -> 'ownGroup' is not null
                  or ingestion.is_schedule(m.group_key) and ingestion.has_run_elsewhere(c, m.group_key) then 'run'
                when m.debounce is not null then 'debounced'
                else 'new' end as verdict
      from unnest(ids, times) with ordinality as a (id, at, nth)
      left join lateral (select lane, place, lease, redelivered from ingestion.line where message_id = a.id limit 1) e on true
      left join lateral (
        select lane, state, group_key, due_at, priority, revision, debounce from ingestion.messages where message_id = a.id limit 1) m on true
  ), added as (
    insert into ingestion.line (message_id, lane, group_key, place, lease, until)
    select id, of_lane, group_key, ingestion.place_of(l, group_key, priority, new_place),
           case when group_key = '' then new_lease end, case when group_key = '' and new_lease is not null then lease_end end
      from seen where verdict = 'new' order by nth
    on conflict do nothing returning message_id, group_key, place, lease
  )
  select array_agg(message_id order by place) filter (where lease is not null),
         array_agg(group_key) filter (where lease is null), array_agg(place) filter (where lease is null),
         (select json_agg(seen) from seen where verdict <> 'new') into taken, keys, places, others from added;
  if keys is not null then perform ingestion.refresh_groups(l, moment, keys, places, null); end if;
  -- Starting a statement costs more than running it for one message, so the rare verdicts have their own.
  if others is null then return; end if;

  with seen as (
    select * from json_to_recordset(others) as s (id uuid, nth bigint, new_place bigint, due_at timestamptz, priority integer, lane text, verdict text)
  ), passed_on as (
    insert into ingestion.arrivals (lane, at, message_id)
    select lane, case when due_at > moment or verdict = 'early' then due_at else '-infinity' end, id from seen
     where verdict in ('elsewhere', 'early') order by nth
  )
  select array_agg(id) filter (where verdict = 'changed'), array_agg(id) filter (where verdict = 'ignored'),
         array_agg(id) filter (where verdict = 'changed' and priority is not null),
         array_agg(id order by nth) filter (where verdict in ('debounced', 'run')),
         array_agg(id order by nth) filter (where verdict = 'run'), array_agg(new_place order by nth) filter (where verdict = 'run')
    into changed, ignored, prioritized, debounced, runs, run_places from seen;
  if prioritized is not null then perform ingestion.reposition(l, moment, prioritized); end if;
  if ignored is not null then perform ingestion.free_debounce_keys(l.name, ignored); end if;
  if runs is not null then perform ingestion.line_up_runs(c, moment, runs, run_places); end if;
  if debounced is not null then perform ingestion.debounce(l, c, moment, debounced, chosen.cut_hash); end if;
  debounces := cardinality(debounced);
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.advance_cursor(c ingestion.cursors, moment timestamp with time zone, lease_end timestamp with time zone) RETURNS ingestion.cursors LANGUAGE plpgsql
AS $function$
begin
  -- Renew the old stamps of busy groups. Otherwise, a job that runs for hours would hold `busy_from` back for that long.
  if c.busy_from < moment - interval '5 s' then
    update ingestion.groups set stamp = moment where ctid = any (array(
      select ctid from ingestion.groups
       where lane = c.lane and ready_at is null and stamp between c.busy_from and moment - interval '4 s' order by stamp));
  end if;
  select least(lease_end, (select until from ingestion.leases_of_lane(c.lane, c.leases_from, lease_end) limit 1)),
         least(moment, (select detached_at from ingestion.line where lane = c.lane and detached_at >= c.placeholders_from order by 1 limit 1)),
         least(moment, (select ready_at from ingestion.groups where lane = c.lane and ready_at between c.ready_from and moment order by 1 limit 1)),
         least(moment, (select stamp from ingestion.groups where lane = c.lane and ready_at is null and stamp >= c.busy_from order by 1 limit 1)),
         (select held_since from ingestion.groups where lane = c.lane and held_since >= c.held_from order by 1 limit 1)
    into c.leases_from, c.placeholders_from, c.ready_from, c.busy_from, c.held_from;
  c.n := coalesce(c.n + 1, 0);
  c.polled_at := moment;
  c.written_by := pg_current_xact_id();
  with old as (delete from ingestion.cursors where lane = c.lane and n = c.n - 1)
  insert into ingestion.cursors select (c).*;
  return c;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.apply_rules(wanted ingestion.lanes, may_loosen boolean) RETURNS void LANGUAGE plpgsql SET plan_cache_mode TO 'force_generic_plan' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET jit TO 'off'
AS $function$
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
$function$;

CREATE OR REPLACE FUNCTION ingestion.before_unplaced(l ingestion.lanes, spots tid[]) RETURNS tid[] LANGUAGE plpgsql STABLE
AS $function$
begin
  return array(
    with of_lane as materialized (
      select name, coalesce(first_name, name) as first_name, served_at > max(served_at) over () - interval '1 min' as is_served
        from ingestion.kinds where lane = l.name
    ), oldest as materialized (
      select array(select name from of_lane where first_name = k.first_name) as names, e.n,
             coalesce(e.sent_at, (select first_seen_at from ingestion.messages where message_id = e.message_id)) as at
        from of_lane k cross join lateral (select * from ingestion.unplaced_entries(k.name) limit 1) e where k.is_served
    )
    select s.spot from unnest(spots) s (spot) cross join lateral (select * from ingestion.arrivals where ctid = s.spot limit 1) a
     where not ingestion.has_group_or_key(a.stream) or not exists (
       select from oldest o where (a.n > o.n or a.at > o.at)
          and (l.ordered or (select kind from ingestion.messages where message_id = a.message_id) = any (o.names)) offset 0));
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.choose_pending(l ingestion.lanes, INOUT c ingestion.cursors, moment timestamp with time zone, quota integer, OUT spots tid[], OUT cut_hash integer, OUT lags_until timestamp with time zone) RETURNS record LANGUAGE plpgsql STABLE
AS $function$
declare
  seen integer;
  has_timed boolean;
  earliest timestamptz;
  has_unplaced boolean;
  allowed tid[];
  -- This limits the search for `next_at`. Waits that end early leave many deleted entries further ahead.
  horizon constant timestamptz := moment + interval '5 min';
begin
  select count(*), array_agg(spot order by at = '-infinity', at, n) filter (where at <= moment),
         bool_or(at > '-infinity' and at <= moment), min(at) filter (where at > moment),
         case when c.backlog is not null or count(*) = quota or ingestion.has_group_or_key(max(stream)) then exists (
           select from ingestion.arrivals where lane = any (array(select '!' || name from ingestion.kinds where lane = l.name))) end
    into seen, spots, has_timed, earliest, has_unplaced from (select * from ingestion.unseen_entries(c, moment) limit quota) e;
  if seen = quota or c.backlog is not null or l.ordered and has_timed then
    c := ingestion.extend_backlog(c, moment);
    if l.ordered then
      lags_until := ingestion.expect_intake_lag(l, c.first_at, moment);
      l.intake_lags_until := coalesce(lags_until, l.intake_lags_until);
      spots := ingestion.merge_pending(l, c, moment, quota);
    else
      select w.spots, w.cut_hash into spots, cut_hash from ingestion.with_whole_keys(c, moment, quota, ingestion.share_quota(c, moment, quota)) w;
    end if;
  end if;
  if has_unplaced and spots is not null then
    allowed := ingestion.before_unplaced(l, spots);
    -- The other entries wait in the backlog.
    if allowed <> spots and c.backlog is null then c := ingestion.extend_backlog(c, moment); end if;
    spots := allowed;
  end if;

  if seen = quota or c.next_at <= moment then
    c.next_at := coalesce((select at from ingestion.arrivals where lane = c.lane and at > moment and at < horizon order by at limit 1), horizon);
  end if;
  c.next_at := least(c.next_at, earliest);
  -- If nothing was unseen, the old snapshot is still right. Keeping it spares an idle poll a write.
  if seen > 0 or c.unseen_from is null then
    c.unseen := array(select pg_snapshot_xip(pg_current_snapshot()));
    c.unseen_from := pg_snapshot_xmax(pg_current_snapshot());
  end if;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.cursor_of(of_lane text) RETURNS ingestion.cursors LANGUAGE plpgsql STABLE SET plan_cache_mode TO 'force_generic_plan' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET enable_sort TO 'off'
AS $function$
declare
  last record;
  c ingestion.cursors;
begin
  select s as saved, s.xmin = s.written_by::xid as is_valid into last from ingestion.cursors s where lane = of_lane collate "C" order by n desc limit 1;
  if last.is_valid then return last.saved; end if;
  c.lane := of_lane;
  c.n := (last.saved).n;
  c.rate_used_until := (last.saved).rate_used_until;
  select start, start, start, start, start, start, 0 from (values (timestamptz '-infinity')) v (start)
    into c.next_at, c.leases_from, c.placeholders_from, c.ready_from, c.busy_from, c.held_from, c.debounced_from;
  return c;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.debounce(l ingestion.lanes, c ingestion.cursors, moment timestamp with time zone, ids uuid[], cut_hash integer) RETURNS void LANGUAGE plpgsql
AS $function$
declare
  of_lane text collate "C" := l.name;
  first_new bigint;
  keys uuid[];
  replacements jsonb;
  replaced uuid[];
  postponed uuid[];
  group_keys text[];
  places bigint[];
begin
  perform pg_advisory_xact_lock_shared(hashtextextended('ingestion.debounced', 0));
  with given as (
    select i.id, i.nth, m.due_at, m.changed_at, (m.debounce ->> 'key')::uuid as key, ingestion.is_unique(m.debounce) as is_unique
      from unnest(ids) with ordinality as i (id, nth) cross join lateral (select * from ingestion.messages where message_id = i.id limit 1) m
  ), added as (
    insert into ingestion.debounced (message_id, key, since)
    select id, key, moment from given where key is not null
     -- Orders delayed messages among the others by due time. The running maximum keeps the order of admission within each of the two sets.
     order by case when not is_unique then max(due_at) over (partition by due_at > changed_at order by nth) end, nth
        on conflict do nothing returning n
  )
  select (select min(n) from added), array_agg(distinct key) filter (where is_unique) into first_new, keys from given;
  if first_new is not null and keys is not null then perform ingestion.drop_repeats(c, moment, keys, first_new); end if;
  keys := array(select distinct d.key from unnest(ids) as i (id) cross join lateral (select * from ingestion.debounced where message_id = i.id limit 1) d);

  -- Locked messages are skipped. At worst, one runs early, or runs before the one that would have replaced it.
  with unstarted as materialized (
    select d.message_id, d.key, d.n, d.n = max(d.n) over of_key as is_last,
           first_value(d.message_id) over (of_key order by d.n desc) as last_id,
           min(d.since) over of_key as since, min(coalesce(e.place, d.place)) over of_key as place
      from unnest(keys) as k (key) cross join lateral ingestion.debounced_of(c, k.key) d
      left join lateral (select * from ingestion.line where message_id = d.message_id limit 1) e on true
     cross join lateral (
       select from ingestion.messages
        where message_id = d.message_id and e.lease is null and e.redelivered is not true and not ingestion.is_unique(debounce)
          and ingestion.schedule_of(group_key, debounce) is null
          -- A redriven dead letter has old data, and an operator wants it to run. So it neither replaces nor is replaced.
          and state = 'waiting' and attempt = 0 and operation is null and lane = l.name limit 1 for update skip locked) m
    window of_key as (partition by d.key)
  ), inherited as (
    -- The last message inherits the earliest `since` and place of its key. Trick: update by conflict.
    insert into ingestion.debounced (message_id, key, since, place)
    select message_id, key, since, place from unstarted where is_last and n >= first_new and since < moment
        on conflict (message_id) do update set since = excluded.since, place = excluded.place
  )
  select jsonb_object_agg(message_id, last_id) filter (where not is_last), array_agg(message_id) filter (where is_last and n >= first_new)
    into replacements, postponed from unstarted;

  if replacements is not null then replaced := ingestion.mark_replaced(replacements); end if;
  update ingestion.messages m
     set due_at = least(moment + (debounce ->> 'wait')::float8 * interval '1 ms',
                        (select since from ingestion.debounced where message_id = m.message_id) + (debounce ->> 'maxWait')::float8 * interval '1 ms')
   where message_id = any (postponed) and debounce ->> 'wait' <> '0';

  places := ingestion.new_places(cardinality(keys));
  with firsts as materialized (
    select m.message_id, m.lane, m.group_key, m.due_at, m.priority, m.debounce, d.n, d.place,
           m.due_at <= moment and m.lane = l.name and (ingestion.debounce_hash(m.debounce) = cut_hash) is not true as is_ready
      from unnest(keys) as k (key)
     cross join lateral (select * from ingestion.debounced_of(c, k.key) limit 1) d
     cross join lateral (select * from ingestion.messages where message_id = d.message_id limit 1) m
      left join lateral (select * from ingestion.line where message_id = d.message_id limit 1) e on true
     where m.state = 'waiting' and m.lane is not null and e.place is null
  ), timed as (
    insert into ingestion.arrivals (lane, at, message_id, stream, debounce_hash)
    select lane, due_at, message_id, ingestion.stream_of(due_at, group_key, priority, debounce), ingestion.debounce_hash(debounce)
      from firsts where not is_ready order by n
  ), added as (
    -- A message takes the place of the one that it has replaced. Otherwise, a key that keeps changing would never get through a backlog.
    insert into ingestion.line (message_id, lane, group_key, place)
    select message_id, of_lane, group_key, ingestion.place_of(l, group_key, priority, coalesce(
             case when not (l.ordered and group_key <> '') or ingestion.schedule_of(group_key, debounce) is not null then place end,
             places[row_number() over (order by n)]))
      from firsts where is_ready order by n returning group_key, place
  )
  select array_agg(group_key), array_agg(place) into group_keys, places from added;
  perform ingestion.refresh_groups(l, moment, group_keys, places, null);
  if replaced is not null then
    perform ingestion.release_leases(l, moment, null, null, replaced);
  end if;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.debounced_of(c ingestion.cursors, of_key uuid) RETURNS SETOF ingestion.debounced LANGUAGE sql STABLE
AS $function$
  select * from ingestion.debounced where key = of_key and coalesce(moved_to, n) >= c.debounced_from order by n
$function$;

CREATE OR REPLACE FUNCTION ingestion.drop_repeats(c ingestion.cursors, moment timestamp with time zone, keys uuid[], first_new bigint) RETURNS void LANGUAGE plpgsql
AS $function$
declare
  replacements jsonb;
  locked uuid[];
begin
  with members as materialized (
    select d.message_id, d.key, d.n, m.is_new,
           (select message_id from ingestion.messages
             where m.is_new and (debounce ->> 'key')::uuid = d.key and freed_at > m.first_seen_at order by freed_at limit 1) as ended_id
      from unnest(keys) as k (key) cross join lateral ingestion.debounced_of(c, k.key) d
     cross join lateral (
       select first_seen_at, d.n >= first_new and attempt = 0 and operation is null and ingestion.is_unique(debounce) as is_new
         from ingestion.messages where message_id = d.message_id and state = 'waiting' limit 1) m
  ), repeats as materialized (
    select message_id, other,
           exists (select from ingestion.messages where message_id = j.message_id and state = 'waiting' for update skip locked) as is_ours
      from (select *, coalesce(ended_id, first_value(message_id) over (partition by key order by ended_id is not null, is_new, n)) as other
              from members) j
     where is_new and other <> message_id
  )
  select jsonb_object_agg(message_id, other) filter (where is_ours), array_agg(message_id) filter (where not is_ours)
    into replacements, locked from repeats;
  if replacements is not null then perform ingestion.mark_replaced(replacements); end if;
  if locked is null then return; end if;
  -- These rows are locked, so a later poll has to decide.
  delete from ingestion.debounced where message_id = any (locked);
  insert into ingestion.arrivals (lane, at, message_id, stream)
  select c.lane, moment + interval '250 ms', id, ingestion.stream_of(moment, '', null, '{}') from unnest(locked) id;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.due_entries(c ingestion.cursors, moment timestamp with time zone) RETURNS TABLE(spot tid, n bigint, message_id uuid) LANGUAGE sql STABLE
AS $function$
  (select ctid, n, message_id from ingestion.arrivals where lane = c.lane and at = '-infinity' and n >= c.first_n order by at, n)
  union all
  (select ctid, n, message_id from ingestion.arrivals where lane = c.lane and (at, n) >= (c.first_at, c.first_timed_n) and at <= moment order by at, n)
  union all
  select spot, n, message_id from ingestion.unseen_entries(c, moment)
   where at <= moment and (at = '-infinity' and n >= c.first_n or (at, n) >= (c.first_at, c.first_timed_n)) is not true
$function$;

CREATE OR REPLACE FUNCTION ingestion.entries_in(of_lane text, s ingestion.stretch, moment timestamp with time zone) RETURNS TABLE(spot tid, stream integer, at timestamp with time zone, n bigint) LANGUAGE sql STABLE
AS $function$
  (select ctid, stream, at, n from ingestion.arrivals
    where lane collate "POSIX" = of_lane and stream >= 0 and stream = s.stream and (at, n) >= (s.at, s.n) and at <= moment order by stream, at, n)
  union all
  (select ctid, stream, at, n from ingestion.arrivals
    where lane collate "POSIX" = of_lane and stream >= 0 and stream > s.stream and stream <= s.last_stream and at <= moment order by stream, at, n)
$function$;

CREATE OR REPLACE FUNCTION ingestion.expect_intake_lag(l ingestion.lanes, oldest timestamp with time zone, moment timestamp with time zone) RETURNS timestamp with time zone LANGUAGE sql STABLE
RETURN CASE WHEN ((l).has_intake AND ((oldest >= COALESCE((l).intake_lags_until, '-infinity'::timestamp with time zone)) AND (oldest <= (moment - '00:00:03'::interval)))) THEN (moment + '00:00:05'::interval) ELSE NULL::timestamp with time zone END;

CREATE OR REPLACE FUNCTION ingestion.extend_backlog(c ingestion.cursors, moment timestamp with time zone) RETURNS ingestion.cursors LANGUAGE plpgsql STABLE
AS $function$
declare
  -- These limits bound the time of a poll. Beyond either, the backlog gets one stretch for each section instead of each stream.
  most_entries constant integer := 50000;
  most_stretches constant integer := 500;
  fresh record;
begin
  select sum(size) as size, min(immediate_n) as first_n, min(timed_at) filter (where is_due) as first_at,
         array_agg((stream, at, n, stream)::ingestion.stretch) filter (where is_due) as stretches
    into fresh from (
      select stream, at <= moment as is_due, count(*) as size, min(at) as at, min(n) as n,
             min(n) filter (where at = '-infinity') as immediate_n, min(at) filter (where at > '-infinity') as timed_at
        from (select * from ingestion.unseen_entries(c, moment) limit most_entries) e group by 1, 2) s;
  if fresh.size = most_entries then
    c.backlog := array(select (s, '-infinity', 0, s + 65535)::ingestion.stretch from generate_series(0, 259 * 65536, 65536) s);
    select 0, '4713-01-01 BC', 0 into c.first_n, c.first_at, c.first_timed_n;
    return ingestion.trim_backlog(c, moment);
  end if;

  c.first_n := least(c.first_n, fresh.first_n);
  if fresh.first_at <= coalesce(c.first_at, 'infinity') then
    c.first_at := fresh.first_at;
    c.first_timed_n := 0;
  end if;
  c.backlog := array(select distinct on (s.stream, s.last_stream) s from unnest(c.backlog || fresh.stretches) s order by s.stream, s.last_stream, s);
  if cardinality(c.backlog) > most_stretches then
    c.backlog := array(select distinct on (stream >> 16) (stream, at, n, stream | 65535)::ingestion.stretch
                         from unnest(c.backlog) order by stream >> 16, stream, at, n);
  end if;
  return c;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.extend_waits(ids uuid[], uptime interval) RETURNS SETOF ingestion.waits LANGUAGE plpgsql SET plan_cache_mode TO 'force_generic_plan' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET jit TO 'off'
AS $function$
begin
  ids := array(
    select w.id from ingestion.waits w,
           lateral (select coalesce(w.deadline, due_at) as at from ingestion.open_waits where id = w.id limit 1) deadline
     where w.id = any (ids) and exists (
       select from ingestion.awaited a left join lateral (select * from ingestion.messages where message_id = a.message_id limit 1) m on true
        where a.wait_id = w.id and a.key is not null and case
          -- If the deadline passed while consumers were down, the event may be on its way from the broker or from another handler.
          when m.state is null then uptime < interval '5 s' and deadline.at < now() - uptime
          else m.first_seen_at <= deadline.at and ingestion.is_pending_event(m, w.waiter, deadline.at) end offset 0));
  if cardinality(ids) = 0 then return; end if;
  perform ingestion.lock_waits();
  return query update ingestion.waits w set deadline = coalesce(deadline, (select due_at from ingestion.messages where message_id = w.waiter))
                where id = any (ids) and timed_out is null returning *;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.find_deadlock(w ingestion.open_waits) RETURNS uuid LANGUAGE plpgsql
AS $function$
begin
  if coalesce(w.group_key, '') = '' and w.debounce is null and not exists (select from ingestion.awaited where message_id = w.waiter) then
    return null;
  end if;
  return (
    with recursive reached (entry, wait_id) as (
      select null::uuid, w.id
       union
      select coalesce(r.entry, a.message_id), o.id from reached r,
             lateral (select *, bool_or(has_ended) over (partition by nth) as is_over from ingestion.awaited_states where wait_id = r.wait_id) a,
             lateral (select id from ingestion.open_waits where waiter = any (ingestion.holders_of(a.message_id)) offset 0) o
       where a.state = 'waiting' and not a.is_over
    )
    select entry from reached where wait_id = w.id and entry is not null limit 1);
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.find_group(c ingestion.cursors, of_key text) RETURNS TABLE(spot tid, stamp timestamp with time zone, spans int8multirange, ready_at timestamp with time zone, rate_used_until timestamp with time zone, held_since timestamp with time zone, held_until timestamp with time zone, held_for text, failed_probes integer, probe_lease bigint) LANGUAGE sql STABLE
AS $function$
  select ctid, stamp, spans, ready_at, rate_used_until, held_since, held_until, held_for, failed_probes, probe_lease from ingestion.groups
   where lane = c.lane and key = of_key and stamp >= least(c.ready_from, c.busy_from) order by stamp desc limit 1
$function$;

CREATE OR REPLACE FUNCTION ingestion.find_schedules(kinds text[], first_key text, most integer, with_bodies boolean) RETURNS SETOF ingestion.keyed_schedules LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path TO 'pg_catalog', 'pg_temp' SET enable_seqscan TO 'off'
AS $function$
begin
  if not (case when with_bodies then ingestion.caller_may('select', 'ingestion.message_bodies')
               else ingestion.caller_may('insert', 'ingestion.sends') or ingestion.caller_may('select', 'ingestion.jobs') end) then
    raise insufficient_privilege using message = 'permission denied for table keyed_schedules';
  end if;
  return query select id, kind, key, cron, time_zone, case when with_bodies then body end, null::text, since, next_at, check_at, last_at, last_id
    from unnest(kinds) name, lateral (select * from ingestion.keyed_schedules where kind = name and key >= first_key order by key limit most) s
   order by key limit most;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.free_slots(l ingestion.lanes, c ingestion.cursors) RETURNS integer LANGUAGE plpgsql STABLE
AS $function$
begin
  if l.paused_at is not null then return 0; end if;
  if l.concurrency is null then return null; end if;
  return l.concurrency - (select count(*) from ingestion.leases_of_lane(c.lane, c.leases_from, 'infinity'));
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.grant_leases(l ingestion.lanes, c ingestion.cursors, moment timestamp with time zone, most integer, lease_end timestamp with time zone, OUT ids uuid[], OUT lapse_counts integer[], OUT redeliveries boolean[]) RETURNS record LANGUAGE plpgsql
AS $function$
declare
  keys text[];
  starts integer[];
begin
  with picked as materialized (
    select ctid as group_spot, *, ingestion.group_width(l, key, held_since is not null) as width
      from ingestion.groups where lane = c.lane and ready_at between c.ready_from and moment order by ready_at limit most
  ), shares as materialized (
    -- A group gets no more than its share, its free slots and its rate allow.
    select *, greatest(0, least(
             (select ceil(most::float8 / count(*))::integer from picked),
             p.width - (select count(*) from ingestion.leases_of_group(c, p.key) where p.width is not null),
             case when p.key <> '' then ingestion.rate_allowance(p.rate_used_until, l.group_spacing, l.group_burst, moment) end)) as share
      from picked p
  ), chosen as materialized (
    select e.spot, p.group_spot, p.width = 1 as fills_group from shares p
     cross join lateral (select spot, row_number() over () as nth from ingestion.first_waiting(c.lane, p.key, p.spans, p.share)) e
     order by e.nth, p.ready_at limit most
  ), leased as (
    update ingestion.line set lease = (select ingestion.turn_number()), until = lease_end
     where ctid = any (array(select spot from chosen)) returning *
  ), filled as (
    -- A group with a single slot is now busy. Unless it has a rate, setting that here saves the cost of a refresh.
    update ingestion.groups set ready_at = null, stamp = moment, probe_lease = case when held_since is not null then (select ingestion.turn_number()) end
     where ctid = any (array(select group_spot from chosen where fills_group)) returning key
  ), others as (
    -- Groups that were picked and got nothing are refreshed too, which deletes those that are empty.
    select * from (select group_key as key, 1 as n from leased union all select key, 0 from picked) t
     where l.group_spacing is not null or key not in (table filled)
  )
  select * into ids, lapse_counts, redeliveries, keys, starts
    from (select array_agg(message_id), array_agg(lapses), array_agg(redelivered) from (select * from leased order by place) e) granted,
         (select array_agg(key), array_agg(n) from others) refreshed;
  perform ingestion.refresh_groups(l, moment, keys, null, starts);
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.group_width(l ingestion.lanes, key text, is_held boolean) RETURNS integer LANGUAGE sql IMMUTABLE
RETURN CASE WHEN (key = ''::text) THEN NULL::integer WHEN ((l).ordered OR is_held OR ingestion.is_schedule(key)) THEN 1 ELSE (l).group_concurrency END;

CREATE OR REPLACE FUNCTION ingestion.has_ready_group(c ingestion.cursors, moment timestamp with time zone) RETURNS boolean LANGUAGE plpgsql STABLE
AS $function$
begin
  perform from ingestion.groups where lane = c.lane and ready_at between c.ready_from and moment order by ready_at limit 1;
  return found;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.has_run_elsewhere(c ingestion.cursors, own_group text) RETURNS boolean LANGUAGE plpgsql STABLE
AS $function$
begin
  return exists (select from ingestion.debounced_of(c, ingestion.schedule_of(own_group, null)));
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.has_work(l ingestion.lanes) RETURNS boolean LANGUAGE plpgsql STABLE SET plan_cache_mode TO 'force_generic_plan' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET jit TO 'off'
AS $function$
declare
  c constant ingestion.cursors := ingestion.cursor_of(l.name);
begin
  return (c.backlog is not null
    or (select bool_or(at <= now()) or count(*) = 100 from (select at from ingestion.unseen_entries(c, now()) limit 100) e)
    or l.paused_at is null and ingestion.has_ready_group(c, now())
    or (select true from ingestion.leases_of_lane(c.lane, c.leases_from, now()) limit 1)) is true;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.hold_groups(c ingestion.cursors, moment timestamp with time zone, ids uuid[], leases bigint[], services text[], delays bigint[]) RETURNS void LANGUAGE plpgsql
AS $function$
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
$function$;

CREATE OR REPLACE FUNCTION ingestion.is_ahead(e ingestion.line) RETURNS boolean LANGUAGE sql IMMUTABLE
RETURN ((((e).ahead_lease = (e).lease) AND ((e).job_lease IS DISTINCT FROM (e).lease)) IS TRUE);

CREATE OR REPLACE FUNCTION ingestion.is_pending_event(m ingestion.messages, waiter uuid, deadline timestamp with time zone) RETURNS boolean LANGUAGE plpgsql STABLE
AS $function$
begin
  return m.state = 'waiting'
     and case when m.attempt = 0 then m.lane is null or m.due_at <= deadline
              when m.error_kind is not null then m.due_at <= m.changed_at + interval '1 min'
              else m.due_at <= m.changed_at end
     and not exists (select from ingestion.follow_ups where message_id = m.message_id and parent_id = waiter)
     and not exists (select from ingestion.line where message_id = m.message_id and job_started_at < deadline);
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.leases_of_group(c ingestion.cursors, of_key text) RETURNS SETOF ingestion.line LANGUAGE sql STABLE
AS $function$
  select * from ingestion.line where lane = c.lane and group_key = of_key and lease is not null and until >= c.leases_from
$function$;

CREATE OR REPLACE FUNCTION ingestion.line_up_runs(c ingestion.cursors, moment timestamp with time zone, ids uuid[], places bigint[]) RETURNS void LANGUAGE plpgsql
AS $function$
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
$function$;

CREATE OR REPLACE FUNCTION ingestion.lock_any_lane(lane_name text) RETURNS ingestion.lanes LANGUAGE plpgsql
AS $function$
begin
  insert into ingestion.lanes (name) select lane_name where not exists (select from ingestion.lanes where name = lane_name)
  on conflict do nothing;
  return ingestion.lock_lane(lane_name);
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.lock_lane(lane_name text) RETURNS ingestion.lanes LANGUAGE plpgsql
AS $function$
declare
  l ingestion.lanes;
begin
  perform pg_advisory_xact_lock(hashtextextended('ingestion.turn ' || lane_name, 0));
  select * into strict l from ingestion.lanes where name = lane_name;
  return l;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.mark_canceled(m ingestion.messages, actor text, error_text text, cause uuid, new_title text, has_started boolean) RETURNS void LANGUAGE plpgsql
AS $function$
begin
  update ingestion.messages
     set state = 'discarded', reason = 'canceled', error_kind = 'canceled', error_message = error_text, cause_key = cause, error_stack = null,
         attempt = attempt + has_started::integer, deaths = 0, title = new_title, canceled_by = actor, was_aborted = has_started,
         due_at = null, died_at = now(), changed_at = now(), revision = revision + 1
   where message_id = m.message_id;
  insert into ingestion.audit (actor, action, detail) values (actor, 'cancel_message', jsonb_build_object('message_id', m.message_id, 'kind', m.kind));
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.may_lease_ahead(l ingestion.lanes) RETURNS boolean LANGUAGE sql IMMUTABLE
RETURN (((l).paused_at IS NULL) AND ((l).concurrency IS NULL) AND ((l).spacing IS NULL));

CREATE OR REPLACE FUNCTION ingestion.merge_pending(l ingestion.lanes, c ingestion.cursors, moment timestamp with time zone, quota integer) RETURNS tid[] LANGUAGE plpgsql STABLE
AS $function$
declare
  immediate constant tid[] := array(
    select ctid from ingestion.arrivals where lane = c.lane and at = '-infinity' and n >= c.first_n order by at, n limit quota);
  timed constant tid[] := array(
    select ctid from ingestion.arrivals where lane = c.lane and (at, n) >= (c.first_at, c.first_timed_n) and at <= moment order by at, n limit quota);
  accepted_until constant timestamptz := case when l.intake_lags_until > moment then l.intake_reached else moment end;
begin
  if timed = '{}' then return immediate; end if;
  return array(
    with entries as materialized (
      select a.spot, a.n, a.at > '-infinity' as is_timed, m.group_key,
             -- A redrive or retry has no send time. Using its due time would let timed entries pass messages that are still in the intake queue.
             coalesce(nullif(a.at, '-infinity'), a.sent_at, case when m.operation is null and m.attempt = 0 then m.due_at end, a.at) as at
        from (select ctid as spot, * from ingestion.arrivals where ctid = any (timed || immediate)) a
        left join lateral (select * from ingestion.messages where message_id = a.message_id limit 1) m on true
    ), cut as (
      -- If timed entries exceed the quota, the rest may belong before later immediate ones. So each group stops at `first_waiting`.
      select *, min(n) filter (where not is_timed and at >= (select max(at) from entries where is_timed having count(*) = quota))
                  over (partition by group_key) as first_waiting
        from entries
    ), merged as (
      select *, min(n) filter (where not is_timed) over (partition by group_key order by at desc) as next_in_group,
             count(*) filter (where not is_timed) over () = quota as has_more_immediate
        from cut where is_timed or (n >= first_waiting) is not true
    )
    select spot from merged
     where not is_timed or group_key = '' or next_in_group is not null or at <= accepted_until and not has_more_immediate
     -- A timed entry never passes an immediate one that was added before it.
     order by case when not is_timed or next_in_group < n then n else next_in_group end nulls last, is_timed desc, at, n);
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.next_turn_at(l ingestion.lanes, c ingestion.cursors, has_room boolean) RETURNS timestamp with time zone LANGUAGE plpgsql
AS $function$
declare
  first_at constant timestamptz := least(c.next_at, (
    select min(at) from (select at from ingestion.arrivals where lane collate "POSIX" = c.lane and xid = c.written_by offset 0) own));
begin
  return least(
    -- Overdue entries may be waiting for the intake queue or for jobs from SQL. Retry after 250 ms, instead of in a busy loop.
    case when c.backlog is not null then clock_timestamp() + interval '250 ms' end,
    greatest(first_at, least(coalesce(l.intake_lags_until, first_at), clock_timestamp() + interval '250 ms')),
    (select greatest(ready_at, c.rate_used_until - (l.burst - 1) * l.spacing) from ingestion.groups
      where lane = c.lane and ready_at between c.ready_from and c.next_at and has_room order by ready_at limit 1));
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.pass_probes(c ingestion.cursors, ids uuid[], leases bigint[]) RETURNS SETOF text LANGUAGE plpgsql
AS $function$
begin
  return query update ingestion.groups set held_since = null, held_until = null, held_for = null, probe_lease = null, failed_probes = null
   where ctid = any (array(
     select g.spot from ingestion.find_leases(c.lane, ids, leases) e, ingestion.find_group(c, e.group_key) g where e.lease = g.probe_lease))
   returning key;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.place_of(l ingestion.lanes, group_key text, priority integer, place bigint) RETURNS bigint LANGUAGE sql IMMUTABLE
RETURN ((place & (((1)::bigint << 48) - 1)) - CASE WHEN ((l).ordered AND (group_key <> ''::text)) THEN (0)::bigint ELSE ((COALESCE(priority, 0))::bigint << 48) END);

CREATE OR REPLACE FUNCTION ingestion.poll_placeholders(l ingestion.lanes, c ingestion.cursors, moment timestamp with time zone, new_end timestamp with time zone, takes_back boolean, kept uuid[], kept_leases bigint[], ended uuid[], ended_leases bigint[]) RETURNS uuid[] LANGUAGE plpgsql
AS $function$
declare
  e ingestion.line;
  original uuid;
  renewed uuid[];
begin
  for e in select * from ingestion.line where lane = c.lane and detached_at >= c.placeholders_from loop
    select id into original from unnest(kept, kept_leases) as k (id, lease) where ingestion.placeholder_id(id, lease) = e.message_id;
    if found then
      perform ingestion.renew_leases(l, new_end, array[e.message_id], array[e.lease]);
      renewed := renewed || original;
    elsif e.lease is null or takes_back and e.until < moment
       or e.message_id in (select ingestion.placeholder_id(id, lease) from unnest(ended, ended_leases) as k (id, lease)) then
      perform ingestion.release_leases(l, moment, array[e.message_id], array[e.lease], null);
    end if;
  end loop;
  return renewed;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.read_leased(ids uuid[]) RETURNS TABLE(message ingestion.messages, content ingestion.message_bodies) LANGUAGE plpgsql STRICT SET plan_cache_mode TO 'force_generic_plan' SET enable_seqscan TO 'off'
AS $function$
begin
  return query
    select m, b from unnest(ids) as i (id)
     cross join lateral (select m from ingestion.messages m where message_id = i.id limit 1) m
     cross join lateral (select b from ingestion.message_bodies b
                          where message_id = i.id and octet_length(body) <= 16000 / cardinality(ids) and progress is null limit 1) b;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.refresh_groups(l ingestion.lanes, moment timestamp with time zone, keys text[], places bigint[], new_leases integer[]) RETURNS void LANGUAGE plpgsql
AS $function$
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
$function$;

CREATE OR REPLACE FUNCTION ingestion.release_leases(l ingestion.lanes, moment timestamp with time zone, ids uuid[], leases bigint[], changed uuid[]) RETURNS void LANGUAGE plpgsql
AS $function$
declare
  keys text[];
  places bigint[];
  deletions uuid[];
  finished integer;
begin
  -- The success of an ordinary job only removes it from the queue. This spares most polls the large statement below.
  delete from ingestion.line where ctid = any (array(
    select spot from ingestion.find_leases(l.name, ids, leases) e
     where group_key = '' and (select state from ingestion.messages where message_id = e.id) = 'stored'
       and (select n from ingestion.debounced where message_id = e.id) is null));
  get diagnostics finished = row_count;
  if finished = cardinality(ids) and changed is null then return; end if;
  with looked as materialized (
    select e.ctid as spot, e.message_id, e.group_key, e.place, e.lease, m.lane, m.state, m.reason, m.due_at, m.group_key as new_key, m.priority, m.debounce,
           case when ingestion.is_schedule(e.group_key) then m.state = 'waiting'
                else l.ordered and e.group_key <> '' and (m.state = 'waiting' or m.state = 'dead' and l.dead_blocks) end is true as stays,
           -- A new version of a row keeps the place of the previous one. Otherwise, a row that keeps changing would never run.
           (d.lease is null and m.due_at <= clock_timestamp() and m.lane = l.name
              and (m.group_key = e.group_key or not l.ordered)) is true as is_ready
      from (select * from unnest(ids, leases) union select unnest(changed), null) as d (id, lease)
     cross join lateral (select ctid, * from ingestion.line where message_id = d.id limit 1) e
      -- A message that was deleted and sent again may no longer use the scheduler.
      left join lateral (select * from ingestion.messages where message_id = d.id limit 1) m on m.lane is not null
     -- A consumer that is late must not release the lease of its successor.
     where e.lease is not distinct from d.lease and e.lane = l.name
  ), stayed as (
    update ingestion.line e
       set lease = null, redelivered = false, lapses = 0,
           until = coalesce((select due_at from ingestion.messages where message_id = e.message_id), 'infinity')
     where ctid = any (array(select spot from looked where stays and not is_ready))
  ), readied as (
    update ingestion.line e set until = null, group_key = (select group_key from ingestion.messages where message_id = e.message_id)
     where ctid = any (array(select spot from looked where is_ready))
  ), gone as (
    delete from ingestion.line where ctid = any (array(select spot from looked where not (stays or is_ready)))
  ), retried as (
    insert into ingestion.arrivals (lane, at, message_id, stream, debounce_hash)
    select lane, due_at, message_id, ingestion.stream_of(due_at, new_key, priority, debounce), ingestion.debounce_hash(debounce)
      from looked where state = 'waiting' and not (stays or is_ready)
  )
  select array_agg(group_key) || array_agg(new_key) filter (where is_ready),
         array_agg(case when stays then place end) || array_agg(place) filter (where is_ready),
         array_agg(message_id) filter (where state = 'deleted' and reason is null and new_key <> '')
    into keys, places, deletions from looked
   -- Releasing a message without a group frees no group's slot, so it needs no refresh.
   where group_key <> '' or new_key <> '' or lease is null;
  perform ingestion.refresh_groups(l, moment, keys, places, null);
  perform ingestion.free_debounce_keys(l.name, ids || changed);
  if deletions is not null then
    -- A group key comes from the data of a row, so it must not outlive the deletion. See DELETED_ROWS in messages/placement.ts.
    update ingestion.messages set group_key = '(deleted rows)' where message_id = any (array(
      select message_id from ingestion.messages where message_id = any (deletions) and state = 'deleted' for update skip locked));
  end if;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.renew_leases(l ingestion.lanes, new_end timestamp with time zone, ids uuid[], leases bigint[]) RETURNS uuid[] LANGUAGE sql
AS $function$
  with extended as (
    update ingestion.line set until = new_end where ctid = any (array(select spot from ingestion.find_leases(l.name, ids, leases))) returning message_id
  ) select array_agg(message_id) from extended
$function$;

CREATE OR REPLACE FUNCTION ingestion.reposition(l ingestion.lanes, moment timestamp with time zone, ids uuid[]) RETURNS void LANGUAGE plpgsql
AS $function$
declare
  keys text[];
  places bigint[];
begin
  update ingestion.line e set place = ingestion.place_of(l, group_key, (select priority from ingestion.messages where message_id = e.message_id), place)
   where message_id = any (ids) and not (l.ordered and group_key <> '');
  select array_agg(group_key), array_agg(place) into keys, places from ingestion.line where message_id = any (ids);
  perform ingestion.refresh_groups(l, moment, keys, places, null);
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.requeue_leases(l ingestion.lanes, moment timestamp with time zone, spots tid[], counts boolean) RETURNS void LANGUAGE plpgsql
AS $function$
declare
  keys text[];
  places bigint[];
begin
  with ended as (
    update ingestion.line e set lease = null, until = null, redelivered = true,
           -- Releases up to 1.7.0 abandon a lease by negating it in `job_lease`.
           lapses = lapses + (counts and not ingestion.is_ahead(e) and (lease in (abandoned_lease, -job_lease)) is not true)::integer
     where ctid = any (spots) returning group_key, place
  )
  select array_agg(group_key), array_agg(place) into keys, places from ended;
  perform ingestion.refresh_groups(l, moment, keys, places, null);
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.share_quota(c ingestion.cursors, moment timestamp with time zone, quota integer) RETURNS tid[] LANGUAGE plpgsql STABLE
AS $function$
declare
  section record;
  share integer;
  spots tid[] := '{}';
begin
  for section in
    select array_agg(s order by s) as stretches, row_number() over (order by min(s.n)) as remaining
      from unnest(c.backlog) s group by s.stream >> 16 order by remaining desc
  loop
    share := (quota - cardinality(spots)) / section.remaining;
    spots := spots || array(
      select e.spot from unnest(section.stretches) s cross join lateral (select * from ingestion.entries_in(c.lane, s, moment) limit share) e
       limit share);
  end loop;
  return spots;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.trim_backlog(c ingestion.cursors, moment timestamp with time zone) RETURNS ingestion.cursors LANGUAGE plpgsql STABLE
AS $function$
begin
  select array_agg((e.stream, e.at, e.n, s.last_stream)::ingestion.stretch) into c.backlog
    from unnest(c.backlog) s cross join lateral (select * from ingestion.entries_in(c.lane, s, moment) limit 1) e;
  select n into c.first_n from ingestion.arrivals
   where lane = c.lane and at = '-infinity' and n >= c.first_n and c.backlog is not null order by at, n limit 1;
  select at, n into c.first_at, c.first_timed_n from ingestion.arrivals
   where lane = c.lane and (at, n) >= (c.first_at, c.first_timed_n) and at <= moment and c.backlog is not null order by at, n limit 1;
  return c;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.unplaced_entries(of_kind text) RETURNS SETOF ingestion.arrivals LANGUAGE sql STABLE
AS $function$
  select * from ingestion.arrivals where lane = '!' || of_kind collate "C" and (sent_at > now()) is not true order by at, n
$function$;

CREATE OR REPLACE FUNCTION ingestion.unseen_entries(c ingestion.cursors, moment timestamp with time zone) RETURNS TABLE(spot tid, stream integer, at timestamp with time zone, n bigint, message_id uuid) LANGUAGE sql STABLE
AS $function$
  (select ctid, stream, at, n, message_id from ingestion.arrivals where lane = c.lane and at between c.next_at and moment order by at)
  union all
  -- The last range has an end, because restored entries can have IDs from the future.
  select e.* from ingestion.unseen_xids(array_remove(c.unseen, c.written_by) || c.written_by, c.unseen_from,
                                        greatest(pg_snapshot_xmax(pg_current_snapshot()), pg_current_xact_id_if_assigned())) cross join lateral (
    select ctid, stream, at, n, message_id from ingestion.arrivals where lane collate "POSIX" = c.lane and xid between low and high offset 0
  ) e where at not between c.next_at and moment
$function$;

CREATE OR REPLACE FUNCTION ingestion.wake_group(l ingestion.lanes, of_key text) RETURNS boolean LANGUAGE plpgsql SET plan_cache_mode TO 'force_generic_plan' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET jit TO 'off'
AS $function$
declare
  moment constant timestamptz := clock_timestamp();
  was_waiting boolean;
begin
  update ingestion.groups set held_until = moment where lane = l.name collate "C" and key = of_key and held_until > moment;
  was_waiting := found;
  perform ingestion.refresh_groups(l, moment, array[of_key], null, null);
  return was_waiting;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.with_whole_keys(c ingestion.cursors, moment timestamp with time zone, quota integer, INOUT spots tid[], OUT cut_hash integer) RETURNS record LANGUAGE plpgsql STABLE
AS $function$
declare
  hash integer;
  of_key tid[];
  debounced tid[] := '{}';
begin
  for hash in
    select a.debounce_hash from unnest(spots) with ordinality as s (spot, nth)
     cross join lateral (select * from ingestion.arrivals where ctid = s.spot limit 1) a
     where a.debounce_hash is not null group by 1 order by min(s.nth)
  loop
    of_key := array(
      (select ctid from ingestion.arrivals
        where debounce_hash = hash and at = '-infinity' and n >= c.first_n and lane collate "POSIX" = c.lane order by at, n limit quota)
      union all
      (select ctid from ingestion.arrivals
        where debounce_hash = hash and (at, n) >= (c.first_at, c.first_timed_n) and at <= moment and lane collate "POSIX" = c.lane
        order by at, n limit quota));
    debounced := debounced || of_key;
    if cardinality(of_key) >= quota then cut_hash := hash; end if;
    exit when cardinality(debounced) >= quota;
  end loop;
  spots := array(select ctid from (
    select ctid, at, n from ingestion.arrivals where ctid = any (spots) and debounce_hash is null
    union all select ctid, at, n from ingestion.arrivals where ctid = any (debounced)) a order by at = '-infinity', at, n);
end
$function$;

CREATE TABLE ingestion.migrations (id serial PRIMARY KEY, name varchar(255) NOT NULL, run_on timestamp NOT NULL);

ALTER TABLE ingestion.migrations DISABLE TRIGGER USER;
INSERT INTO ingestion.migrations OVERRIDING SYSTEM VALUE VALUES
('1', '0001_endput', '2027-01-06 06:03:00.742713'),
('2', '0002_format', '2027-01-06 06:03:00.742713'),
('3', '0003_repeated_requests', '2027-01-06 06:03:00.742713'),
('4', '0004_schema', '2027-01-06 06:03:00.742713'),
('5', '0005_lanes', '2027-01-06 06:03:00.742713'),
('6', '0006_versions', '2027-01-06 06:03:00.742713'),
('7', '0007_lane_use', '2027-01-06 06:03:00.742713'),
('8', '0008_verifications', '2027-01-06 06:03:00.742713'),
('9', '0009_error_stacks', '2027-01-06 06:03:00.742713'),
('10', '0010_primary_kind', '2027-01-06 06:03:00.742713'),
('11', '0011_received', '2027-01-06 06:03:00.742713'),
('12', '0012_sent_letters', '2027-01-06 06:03:00.742713'),
('13', '0013_rabbitmq_prefix', '2027-01-06 06:03:00.742713'),
('14', '0014_descriptions', '2027-01-06 06:03:00.742713'),
('15', '0016_filtered_rows', '2027-01-06 06:03:00.742713'),
('16', '0017_kept_bodies', '2027-01-06 06:03:00.742713'),
('17', '0018_direct_versions', '2027-01-06 06:03:00.742713'),
('18', '0019_verified_kinds', '2027-01-06 06:03:00.742713'),
('19', '0020_line', '2027-01-06 06:03:00.742713'),
('20', '0021_later', '2027-01-06 06:03:00.742713'),
('21', '0022_follow_ups', '2027-01-06 06:03:00.742713'),
('22', '0023_waiting_messages', '2027-01-06 06:03:00.742713'),
('23', '0025_intake', '2027-01-06 06:03:00.742713'),
('24', '0026_api_tokens', '2027-01-06 06:03:00.742713'),
('25', '0027_by_kind', '2027-01-06 06:03:00.742713'),
('26', '0028_failed_attempts', '2027-01-06 06:03:00.742713'),
('27', '0029_notifications', '2027-01-06 06:03:00.742713'),
('28', '0030_retention', '2027-01-06 06:03:00.742713'),
('29', '0031_erasure', '2027-01-06 06:03:00.742713'),
('30', '0032_sent_bodies', '2027-01-06 06:03:00.742713'),
('31', '0033_retention_horizons', '2027-01-06 06:03:00.742713'),
('32', '0034_erasure_rules', '2027-01-06 06:03:00.742713'),
('33', '0035_claims', '2027-01-06 06:03:00.742713'),
('34', '0036_kinds', '2027-01-06 06:03:00.742713'),
('35', '0037_ignored_types', '2027-01-06 06:03:00.742713'),
('36', '0038_own_sources', '2027-01-06 06:03:00.742713'),
('37', '0039_rebuilt_copies', '2027-01-06 06:03:00.742713'),
('38', '0040_chunks_and_successors', '2027-01-06 06:03:00.742713'),
('39', '0041_scheduler', '2027-01-06 06:03:00.742713'),
('40', '0042_generated_functions', '2027-01-06 06:03:00.742713'),
('41', '0043_generated_functions', '2027-01-06 06:03:00.742713'),
('42', '0044_priority_and_debounce', '2027-01-06 06:03:00.742713'),
('43', '0045_send_in', '2027-01-06 06:03:00.742713'),
('44', '0046_schedules', '2027-01-06 06:03:00.742713'),
('45', '0047_running_jobs', '2027-01-06 06:03:00.742713'),
('46', '0048_generated_functions', '2027-01-06 06:03:00.742713'),
('47', '0049_replica_identity', '2027-01-06 06:03:00.742713'),
('48', '0050_recovery', '2027-01-06 06:03:00.742713'),
('49', '0053_status', '2027-01-06 06:03:00.742713'),
('50', '0054_untrusted', '2027-01-06 06:03:00.742713'),
('51', '0055_waits', '2027-01-06 06:03:00.742713'),
('52', '0056_generated_functions', '2027-01-06 06:03:00.742713'),
('53', '0057_jobs', '2027-01-06 06:03:00.742713'),
('54', '0058_messages_by_phase', '2027-01-06 06:03:01.991517'),
('55', '0059_messages_by_group', '2027-01-06 06:03:02.12043'),
('56', '0060_generated_functions', '2027-01-06 06:03:02.196387'),
('57', '0061_messages_due_outside', '2027-01-06 06:03:02.270582'),
('58', '0062_cursors', '2027-01-06 06:03:02.361013'),
('59', '0063_arrivals_by_xid', '2027-01-06 06:03:02.454378'),
('60', '0064_arrivals_by_stream', '2027-01-06 06:03:02.58407'),
('61', '0065_arrivals_by_debounce', '2027-01-06 06:03:02.677185'),
('62', '0066_line_leases', '2027-01-06 06:03:02.822604'),
('63', '0067_line_expiries', '2027-01-06 06:03:02.95565'),
('64', '0068_line_placeholders', '2027-01-06 06:03:03.093121'),
('65', '0069_groups_by_stamp', '2027-01-06 06:03:03.2237'),
('66', '0070_groups_busy', '2027-01-06 06:03:03.336524'),
('67', '0071_debounced_by_age', '2027-01-06 06:03:03.464413'),
('68', '0072_debounced_keys', '2027-01-06 06:03:03.598763'),
('69', '0073_use_cursors', '2027-01-06 06:03:03.66934'),
('70', '0074_generated_functions', '2027-01-06 06:03:03.66934'),
('71', '0075_streams', '2027-01-06 06:03:03.66934'),
('72', '0076_installed_functions', '2027-01-06 06:03:03.66934'),
('73', '0077_steps', '2027-01-06 06:03:03.66934'),
('74', '0078_configs', '2027-01-06 06:03:03.66934'),
('75', '0079_shared_keys', '2027-01-06 06:03:03.66934'),
('76', '0080_follow_ups_by_alias', '2027-01-06 06:03:03.914359'),
('77', '0081_locks', '2027-01-06 06:03:04.021678'),
('78', '0082_wait_cursor', '2027-01-06 06:03:04.021678'),
('79', '0083_replica_role', '2027-01-06 06:03:04.021678'),
('80', '0084_descriptions_by_copy', '2027-01-06 06:03:04.118872'),
('81', '0085_descriptions_by_kind', '2027-01-06 06:03:04.239534'),
('82', '0086_unique_jobs', '2027-01-06 06:03:04.300053'),
('83', '0087_messages_by_freed_key', '2027-01-06 06:03:04.375509'),
('84', '0088_retried_letters', '2027-01-06 06:03:04.443391'),
('85', '0089_sent_letters_by_body', '2027-01-06 06:03:04.487622'),
('86', '0090_sent_letters_by_queue', '2027-01-06 06:03:04.601238'),
('87', '0091_sent_letters_repeated', '2027-01-06 06:03:04.68518'),
('88', '0092_queue_of_death', '2027-01-06 06:03:04.757293'),
('89', '0093_messages_dead_by_queue', '2027-01-06 06:03:04.802065'),
('90', '0094_keyed_schedules', '2027-01-06 06:03:04.879843'),
('91', '0095_codes_for_texts', '2027-01-06 06:03:04.879843'),
('92', '0096_evidence', '2027-01-06 06:03:04.879843'),
('93', '0097_named_leases', '2027-01-06 06:03:04.879843'),
('94', '0098_keyed_schedules_by_time', '2027-01-06 06:03:04.992166'),
('95', '0099_letter_sends', '2027-01-06 06:03:05.065829'),
('96', '0100_redrive_to', '2027-01-06 06:03:05.065829'),
('97', '0002_count_orders', '2027-01-06 06:03:05.91239'),
('98', '0003_product_changes', '2027-01-06 06:03:05.940243');
ALTER TABLE ingestion.migrations ENABLE TRIGGER USER;

ALTER TABLE ingestion.activity DISABLE TRIGGER USER;
INSERT INTO ingestion.activity OVERRIDING SYSTEM VALUE VALUES
('order', 'host:3614', '1.1090470234414849', '9', '11', '11', '2027-01-06 06:03:29.239+00', '0', NULL, '2027-01-06 06:03:29.777334+00'),
('new-order', 'host:3614', '0.12322744704905386', '1', '0', '2', '2027-01-06 06:03:25.398+00', '0', NULL, '2027-01-06 06:03:29.777334+00'),
('purchase', 'host:3614', '0.24645489409810772', '2', '2', '2', '2027-01-06 06:03:27.961+00', '0', NULL, '2027-01-06 06:03:29.777334+00'),
('order', 'host:4170', '0', '0', '0', '0', NULL, '0', NULL, '2027-01-06 06:03:36.341663+00'),
('new-order', 'host:4170', '0', '0', '0', '0', NULL, '0', NULL, '2027-01-06 06:03:36.341663+00'),
('purchase', 'host:4170', '0', '0', '0', '0', NULL, '0', NULL, '2027-01-06 06:03:36.341663+00'),
('new-order', 'host:4306', '0', '0', '0', '0', NULL, '0', NULL, '2027-01-06 06:03:41.707627+00'),
('order', 'host:4306', '0', '0', '4', '0', '2027-01-06 06:03:42.495+00', '0', NULL, '2027-01-06 06:03:43.713388+00'),
('purchase', 'host:4306', '0', '0', '0', '0', '2027-01-06 06:03:41.966+00', '0', NULL, '2027-01-06 06:03:43.713388+00');
ALTER TABLE ingestion.activity ENABLE TRIGGER USER;

ALTER TABLE ingestion.acts DISABLE TRIGGER USER;
INSERT INTO ingestion.acts OVERRIDING SYSTEM VALUE VALUES
('797399ec-2409-4ff5-bffe-cae5e129768a', '019bc96f-bcbf-8fe8-9958-0b05ddbed6a0', '2027-01-06 06:03:28.537064+00', '0', '1', 'invalid_message', 'invalid_message', 'invalid order: price "0" is not a positive number with at most 2 decimals', '2027-01-06 06:03:24.521+00', E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633936662d626362662d386665382d393935382d306230356464626564366130222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a317d2c226f726967696e223a7b2273797374656d223a2273797374656d5f31222c2264617461626173655f7265736f75726365223a22746573745f3235336433396237363265353465633938363464383163666163613932643863222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a382c2270726f64756374223a2266726565206f6620636861726765222c227072696365223a2230222c22637265617465645f6174223a22323032362d30312d31375430303a35313a34312e3838373132335a222c2273656375726974795f636865636b223a747275657d7d'),
('85aa0594-e007-48a6-9a80-471ee61a158b', '019bc8ca-f13f-8a94-a7c3-b69869646dd1', '2027-01-06 06:03:29.058476+00', '0', '2', 'attempts_exhausted', 'transient', 'simulated failure: succeeds at attempt 3', '2027-01-06 06:03:24.682641+00', NULL),
('89798ef5-9ba3-4634-a84c-ec845e46d96d', '00000000-0000-4000-8000-000000000001', '2027-01-06 06:03:29.478862+00', '0', '1', 'refused_by_endput', 'refused_by_endput', 'the destination database rejected the row: unsupported Unicode escape sequence', '2027-01-06 06:03:25.377837+00', NULL),
('89798ef5-9ba3-4634-a84c-ec845e46d96d', '019bc901-dfbf-8f2a-b13d-c7b5c0cbdf0f', '2027-01-06 06:03:29.478862+00', '0', '2', 'attempts_exhausted', 'transient', 'simulated failure: succeeds at attempt 3', '2027-01-06 06:03:24.682641+00', NULL),
('89798ef5-9ba3-4634-a84c-ec845e46d96d', 'a3812351-9bc8-87d7-abbc-81313f90e096', '2027-01-06 06:03:29.478862+00', '0', '4', 'attempts_exhausted', 'transient', 'the payment provider answered with status 500', '2027-01-06 06:03:27.932411+00', NULL),
('aa743d9b-a919-4cfa-97a8-458f5073cea2', '019bc901-dfbf-83fe-a11f-d89484bd9458', '2027-01-06 06:03:29.675479+00', '0', '2', 'attempts_exhausted', 'transient', 'simulated failure: succeeds at attempt 3', '2027-01-06 06:03:24.682641+00', NULL),
('7fb31b2d-dbe9-488d-a3f0-65b4335312e1', '019bc901-dfbf-83fe-a11f-d89484bd9458', '2027-01-06 06:03:29.939584+00', '0', '2', 'attempts_exhausted', 'transient', 'simulated failure: succeeds at attempt 3', '2027-01-06 06:03:24.682641+00', NULL),
('5ba134a9-0d21-4188-9e27-fa71c7c2bad8', '019bc96f-bcbf-89b2-878b-1dca05d85d7d', '2027-01-06 06:03:45.676161+00', '0', '1', 'invalid_message', 'invalid_message', 'invalid order: price "0" is not a positive number with at most 2 decimals', '2027-01-06 06:03:24.458+00', NULL);
ALTER TABLE ingestion.acts ENABLE TRIGGER USER;

ALTER TABLE ingestion.audit DISABLE TRIGGER USER;
INSERT INTO ingestion.audit OVERRIDING SYSTEM VALUE VALUES
('1', '2027-01-06 06:03:22.112969+00', '', 'user_added', '{"by": "setting", "name": "operator", "role": "operator"}'),
('2', '2027-01-06 06:03:23.068405+00', 'operator', 'login', '{"role": "operator", "address": "127.0.0.1"}'),
('3', '2027-01-06 06:03:28.21262+00', 'operator', 'edit', '{"total": 1, "operation": "797399ec-2409-4ff5-bffe-cae5e129768a"}'),
('4', '2027-01-06 06:03:28.719818+00', 'operator', 'redrive', '{"total": 1, "comment": "the shop is open again", "operation": "85aa0594-e007-48a6-9a80-471ee61a158b"}'),
('5', '2027-01-06 06:03:29.233874+00', 'operator', 'discard', '{"total": 3, "comment": "a test order", "operation": "89798ef5-9ba3-4634-a84c-ec845e46d96d"}'),
('6', '2027-01-06 06:03:29.573561+00', 'operator', 'discard', '{"total": 1, "comment": "by mistake", "operation": "aa743d9b-a919-4cfa-97a8-458f5073cea2"}'),
('7', '2027-01-06 06:03:29.815325+00', 'operator', 'restore', '{"total": 1, "comment": "it was a mistake", "operation": "7fb31b2d-dbe9-488d-a3f0-65b4335312e1"}'),
('8', '2027-01-06 06:03:45.475395+00', 'operator', 'redrive', '{"rate": 1, "total": 4, "operation": "5ba134a9-0d21-4188-9e27-fa71c7c2bad8"}');
ALTER TABLE ingestion.audit ENABLE TRIGGER USER;

ALTER TABLE ingestion.claims DISABLE TRIGGER USER;
INSERT INTO ingestion.claims OVERRIDING SYSTEM VALUE VALUES
('bbc721da-f62b-4122-89ac-64ade1887d64', '{"ca276a8e-5164-8175-9ea2-ca1517a8291b 0 3 "}', '{}', '3664', '2027-01-06 06:03:31.674058+00', '2027-01-06 06:04:01.674058+00'),
('e4d0ca3e-dfbd-424e-9a74-13ed496670aa', '{"575f5e28-71d4-8aa4-b544-be68d17945cf 0 2 "}', '{}', '4240', '2027-01-06 06:03:37.055779+00', '2027-01-06 06:04:07.055779+00');
ALTER TABLE ingestion.claims ENABLE TRIGGER USER;

ALTER TABLE ingestion.configs DISABLE TRIGGER USER;
INSERT INTO ingestion.configs OVERRIDING SYSTEM VALUE VALUES
('1d4b36d9-ade6-8e82-9453-b0ab57751d9b', E'{"role":"web","schema":"public","channels":[],"kinds":[{"name":"new-order","names":["new-order"],"lane":"new-order","options":{"name":"\\"new-order\\"","lane":"\\"new-order\\"","order":"[false,true]","limits":"[{\\"concurrency\\":null},{\\"concurrency\\":null}]","schedule":"false","retries":"[null,null]","keep":"[{\\"stored\\":null,\\"discarded\\":null},{\\"data\\":0,\\"result\\":0}]","hide":"[]"}},{"name":"order","names":["order"],"lane":"primary","options":{"name":"\\"order\\"","lane":"\\"primary\\"","order":"[false,true]","limits":"[{\\"concurrency\\":null},{\\"concurrency\\":null}]","schedule":"false","retries":"[null,null]","keep":"[{\\"stored\\":null,\\"discarded\\":null},{\\"data\\":0,\\"result\\":0}]","hide":"[]"}},{"name":"purchase","names":["purchase"],"lane":"purchase","options":{"name":"\\"purchase\\"","lane":"\\"purchase\\"","order":"[false,true]","limits":"[{\\"concurrency\\":null},{\\"concurrency\\":null}]","schedule":"false","retries":"[null,null]","keep":"[{\\"stored\\":null,\\"discarded\\":null},{\\"data\\":0,\\"result\\":0}]","hide":"[]"}}],"audit":null,"mistakes":[]}', '2027-01-06 06:03:38.987551+00'),
('ccc50914-7a08-85a8-ae57-6e90267f781e', E'{"role":"consumer","schema":"public","channels":[],"kinds":[{"name":"new-order","names":["new-order"],"lane":"new-order","options":{"name":"\\"new-order\\"","lane":"\\"new-order\\"","order":"[false,true]","limits":"[{\\"concurrency\\":null},{\\"concurrency\\":null}]","schedule":"false","retries":"[null,null]","keep":"[{\\"stored\\":null,\\"discarded\\":null},{\\"data\\":0,\\"result\\":0}]","hide":"[]"}},{"name":"order","names":["order"],"lane":"primary","options":{"name":"\\"order\\"","lane":"\\"primary\\"","order":"[false,true]","limits":"[{\\"concurrency\\":null},{\\"concurrency\\":null}]","schedule":"false","retries":"[null,null]","keep":"[{\\"stored\\":null,\\"discarded\\":null},{\\"data\\":0,\\"result\\":0}]","hide":"[]"}},{"name":"purchase","names":["purchase"],"lane":"purchase","options":{"name":"\\"purchase\\"","lane":"\\"purchase\\"","order":"[false,true]","limits":"[{\\"concurrency\\":null},{\\"concurrency\\":null}]","schedule":"false","retries":"[null,null]","keep":"[{\\"stored\\":null,\\"discarded\\":null},{\\"data\\":0,\\"result\\":0}]","hide":"[]"}}],"audit":null,"mistakes":[]}', '2027-01-06 06:03:40.462296+00');
ALTER TABLE ingestion.configs ENABLE TRIGGER USER;

ALTER TABLE ingestion.history DISABLE TRIGGER USER;
INSERT INTO ingestion.history OVERRIDING SYSTEM VALUE VALUES
('new-order', '1', '2027-01-06 06:03:00+00', '1', '2', '2', '{532,1024}', '{581,584,604}'),
('new-order', '60', '2027-01-06 06:00:00+00', '1', '2', '2', '{532,1024}', '{581,584,604}'),
('order', '1', '2027-01-06 06:03:00+00', '9', '20', '10', '{570,534,513,530,2052,8192,1031,532,527,562}', '{594,1620,6236,1113,1622,3677,589}'),
('order', '60', '2027-01-06 06:00:00+00', '9', '20', '10', '{570,534,513,530,2052,8192,1031,532,527,562}', '{594,1620,6236,1113,1622,3677,589}'),
('purchase', '1', '2027-01-06 06:03:00+00', '2', '4', '2', '{597,599,571,605,626,574,565,566,577,1088,595,583,579}', '{616,607,1110,583,605,584,580,1101,590,1104,600}'),
('purchase', '60', '2027-01-06 06:00:00+00', '2', '4', '2', '{597,599,571,605,626,574,565,566,577,1088,595,583,579}', '{616,607,1110,583,605,584,580,1101,590,1104,600}');
ALTER TABLE ingestion.history ENABLE TRIGGER USER;

ALTER TABLE ingestion.installed_functions DISABLE TRIGGER USER;
INSERT INTO ingestion.installed_functions OVERRIDING SYSTEM VALUE VALUES
('ingestion.abort_job(uuid,text,text,uuid)', E'\\x62883e81dbf2a91ff9e5baa0ba8d02005345812c9101fa7660e5de2f9129668f', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.accept_calls(tid[])', E'\\x567d6f5c594d3b095196ca6b0d2c1fe294ef96e92891d203da88d4ecaa53f2b7', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.accept_sent()', E'\\xb5442257d8d2e06342a5ab3a24f462aafd2a56ca1e00ac7388c798344913a834', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.admit_arrivals(ingestion.lanes,ingestion.cursors,timestamp with time zone,integer,timestamp with time zone)', E'\\x2a1312d584c21ab5ad43f9326ac5517e83b75bfb27c4d027b3171fe83697e198', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.admit_older_consumer()', E'\\x0476c103dcc29aad88e6baad8f049ac14cc4ec8ed920ff7dcfd4d5c1483da67e', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.advance_cursor(ingestion.cursors,timestamp with time zone,timestamp with time zone)', E'\\x199577f189fa83337a200fbd0de49062c12f36ef7ea4068dec3d4f7629611e56', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.advance_debounced(bigint,integer)', E'\\x2ee3400595139747cffbabd0914f51a692d900197f179b79557f08e4c8bd2a1b', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.advance_sequences()', E'\\xc35a543ce3580c1399e49f49aacc7928a2027091e9935eeb249b4296893763e9', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.apply_rules(ingestion.lanes,boolean)', E'\\x67be6c4f4fe5288a18088fd004bb5dc4792190d0d9cfd5b5ba5a4f045dd8c167', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.before_unplaced(ingestion.lanes,tid[])', E'\\x60008cf9f214631d049c2b75995a1b5033ef129bf2aa00a8624ec9ba0181f82b', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.caller_may(text,text)', E'\\x421339fdd154fb9473512df9865e21365050805f1076c072d5d6b7906b245eb4', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.cancel_at_commit(uuid)', E'\\x5f2db8e05e4bc12b656c9ab5d64cf85f219f5839f13152fd605cbac85845ea1c', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.cancel_in(uuid,text[])', E'\\xde96920d32122f595998a9b2856a4f05bfbd90a9fae5d32e8c2c973f2d82a480', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.cancel_message(uuid,integer,integer,text,bigint,text,uuid)', E'\\xa4364f6591e2c8ec60705dde993cf90cc1f5fe93dde73c830a05352078d529d9', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.change_schedule(text[],uuid,text,json)', E'\\xd6977701a0ff71dd3ded557f06f1ae7ee3fff6e5a21253e9fddcbc19fb68a7a0', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.choose_pending(ingestion.lanes,ingestion.cursors,timestamp with time zone,integer)', E'\\xa7e76dcd20123f8b3ba165f05e52abca8286ecad4fd6317dce0f91f8cc104eab', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.claim_keys(uuid[],uuid[])', E'\\x020ee213127fad68961eb10b24dc55bf1943776dfd0d575a691b8c0d42c96cd8', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.claim_sent(text,text,integer)', E'\\x52722d79eeecba0d5f33d8ac7662f37e64280269427d591b4aeddbd579d19674', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.copy_grants(regclass)', E'\\xb18b99778414ba46aa61d5de0d06065f2cf7a55919df810eb6f82916f0d296d9', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.count_jobs(text[],text)', E'\\xd586b5d39eb8cf36e5c7c76716bb35994dc0ae9f07822098fa3245dfafee2fe8', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.count_messages()', E'\\xb606f0cc478419c429118538be6ba1bf15fc523cdfecd2a861187b42f6f9dc17', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.cursor_of(text)', E'\\x7677db0a177299f58640fc56d37675379e8fde2f7340ab9f61600863a03a13fb', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.debounce(ingestion.lanes,ingestion.cursors,timestamp with time zone,uuid[],integer)', E'\\x5409acc34991c05af7d08ef5262eb39f2c87e7676f254352179963e331ac0961', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.debounce_hash(json)', E'\\x397c3294c95979e84570ab670a9b2a01bac7eeb89b0aec206d92d7b2fc131571', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.debounced_of(ingestion.cursors,uuid)', E'\\xa4fc86b0a6ca52b016a1a0cb96161d60528edaf1fd914c2712bd29de6ceb9799', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.detach_entries(uuid[],text[])', E'\\x85b77d2cad514dd81e9075771f0517bf4fd24c62167617f0d531f487bd4d93a1', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.drop_repeated_follow_up()', E'\\x49e0a4fcb5f8b1bba1fb813910622ac5b08e4de5b48d925208a41e3e766bfd0c', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.drop_repeats(ingestion.cursors,timestamp with time zone,uuid[],bigint)', E'\\xb7ed8074067d6be1154dd372c7f9acbd3af3ba961f3cedc01f7bcab43767e367', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.due_entries(ingestion.cursors,timestamp with time zone)', E'\\xe7508e6d223ae969e6bf82364566c789e5f189af5163511071757dc1be2623a0', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.end_wait(uuid,boolean,uuid)', E'\\x2cf5a8c28f245e9a1f8c0563c125d11451911c24a3abc153db3fd34e120a91e6', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.entries_in(text,ingestion.stretch,timestamp with time zone)', E'\\x80b8fc412dbbf38d0f5fea51adeef1255649d5a83e7f42f2088d75e7466f2057', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.entries_of_wait(uuid)', E'\\x424339ec01aa6e1931357cd88ddcaebccc25026c4a4006e7fa3ea6195de4d48a', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.exclude_older_consumers()', E'\\xbb138912d49a9037ebe8e20438e22474012d7cec4d034484fcf9b8acdd31bb4d', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.expect_intake_lag(ingestion.lanes,timestamp with time zone,timestamp with time zone)', E'\\xecc195437e5bb6958248326c7eb010256d100ad1cbd9c972c7a336891b2900b8', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.expect_lease_end(text,timestamp with time zone)', E'\\xaeef71b152422695ffe31fe57939b63a82c582a94c9c941eda7f078d8e921c1b', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.extend_backlog(ingestion.cursors,timestamp with time zone)', E'\\x944c8cec66f50523cbec3c0e20e60eab2a637a52b8432491f8215e5db8f4f760', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.extend_waits(uuid[],interval)', E'\\x5c7a8b5d3136e462ae99d7eea2c6bd07b4f008df22b80d6105fb5909bad7ef01', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.find_damage()', E'\\x5bf2c3fd70aa43b096f6cda4f3f75bf014e31f1ac6c7ec8f4cb8814a3e50d7c9', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.find_deadlock(ingestion.open_waits)', E'\\x0aaddad36b8bccd3839534ab579b0c875139ba066b719b498d40e2ba0eff113c', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.find_group(ingestion.cursors,text)', E'\\x16453a2b38a1772ad8c02d928ae728822eb3a510f06e6c33d20a3842c167abcf', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.find_jobs(text[],text,text,integer,bigint,uuid)', E'\\xdecd728b0a0114a5e8ca8e39646aedf651179c21ad09026a3cfc77368570d08f', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.find_leases(text,uuid[],bigint[])', E'\\x7411ab15a5bcf68d8ba575f60d02a728c3704f46996583cfe65510f451d83c59', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.find_schedules(text[],text,integer,boolean)', E'\\x8ce89d0c1158c12cfe6e0991c10b8098ecface1ab4ee14f64e3112b5c4cfcdb7', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.first_entry_at(timestamp with time zone,json)', E'\\x8ced5c5535808aab9d2ed2c94fa2274dba857e3ee746f8b7ad8476ed820891e8', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.first_waiting(text,text,int8multirange,bigint)', E'\\xfd7860ad793c99753d6ff3c18dfb45ce723c5636339d47cd7afffd0acab809fc', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.follow_replacements(uuid)', E'\\x7a26cbdae66e399ae28c70c486622f08cb2bc7ba88ea996ec50bd0f18571f76c', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.forget_waits(uuid[])', E'\\xb453dc56d9b27a44f7139bc8302203d51e7d395a45e59edc984d4d6fc83563fc', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.free_debounce_keys(text,uuid[])', E'\\x9a83c8e86e1954833acd55830d563744d066670c16b1e00ae1af09e0fd958197', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.free_slots(ingestion.lanes,ingestion.cursors)', E'\\xef8fc4f55090698606750d4005486ce1b6e4a0a5ba0c642bf70843748f8891e3', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.grant_ahead(text,timestamp with time zone,interval,integer)', E'\\xb1387883eca8b23393f7e9387375f26560833f06be8a2c1d9f1ce3e36fd2823c', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.grant_leases(ingestion.lanes,ingestion.cursors,timestamp with time zone,integer,timestamp with time zone)', E'\\x26ba8833aba4a948cb5e926c5746998985df960bc229128833d3786dcb1dfc6d', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.group_width(ingestion.lanes,text,boolean)', E'\\xfd02522844c5dd884178ed830bd07dfd015dd4059194bb7936c06d5d9571ce00', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.has_group_or_key(integer)', E'\\x6b8c9913a0b394094d871ee070a2f5ba196f99c176d8bebee4d813a693bebb9b', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.has_ready_group(ingestion.cursors,timestamp with time zone)', E'\\x79ad5a27787499510ab37e537f9e1538f97a51ff867f90ea290eb8065bf9ab9b', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.has_run_elsewhere(ingestion.cursors,text)', E'\\x2c52999aeef1be6ad82a6c6064845f41f816ac63a6d26b446e30a25eb9f2b3e7', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.has_waits()', E'\\xd535117b1bdf9165512a26e09dcb1c0c03daef48baf5e42d7314a68c74976fac', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.has_work(ingestion.lanes)', E'\\xa8bb9592cefe42128079b31673e65fc0ab7f7c7a5af8d1129b0a8ce41980c1df', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.hasten_retries(uuid[],integer[],integer[],text,timestamp with time zone,interval)', E'\\x343062e9dd9d980980810d1a9c97b30653b0bf2508bee9b3b5a03a30b921b711', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.hold_groups(ingestion.cursors,timestamp with time zone,uuid[],bigint[],text[],bigint[])', E'\\x2ab0fae84d0d3f507e0da11dd8cc34c33a705f13a600edb854e5030ca01945ba', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.holders_of(uuid)', E'\\xe1280678c132069bb23326a6c0feb6d3ee826cf0e9be624dc05f2655b7eadcf0', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.ids_of_key(text,text)', E'\\xbb4d655df8b3850cd2c4133c97ec97fdad426598c701f7a7dc04707a74d0a0f4', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.immediate_entries(text,uuid[])', E'\\x62c988d9a0cd80c4221da59e172d49b98496c50cb9802593fdbe2b591078f8e4', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.is_ahead(ingestion.line)', E'\\x14ea53a2344d3478abb4637c7533caa9554dc49c125121856ec0470e59c7db7a', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.is_deferred(text,bigint,integer,timestamp with time zone,timestamp with time zone)', E'\\xf6a1e38ee733713adf2f8320b37589199ecda803809bc6a2c2d90ef07366380f', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.is_pending_event(ingestion.messages,uuid,timestamp with time zone)', E'\\x078037ffb27fdfa920ef925473931a67517ed91ff6fcc6ca2629d3f942f7c2b3', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.is_schedule(text)', E'\\x67328a18ddc2dcb9bb010a426a9450082a838a61dd32a404486e04dd9ad56c51', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.is_uncommitted(uuid)', E'\\xc077e7f8e088c1f6c03615e6906b5ca4af98a1883bf032108caf2d4d4a6b3638', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.is_unique(json)', E'\\x3d1f870ec2e77241b7d55bcb8802d534acc53605e62e71973b27bd7c39d78bda', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.is_unplaced(json)', E'\\x78850499f9c403eff774ccb26de6350514d3a743f32b996db980f78f4339cfb2', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.kinds_with_due_schedules()', E'\\x43222861392475c08b5c95981473c70ef2839c7860f9bc605f15e49ad5818383', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.label_entry()', E'\\x9a6b545d559651e1b7b2fe6744b6f5bd3d4c78e1a34808b27c877be4bd4831e3', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.lane_activity(text,integer)', E'\\x17c60901251ea69e114654a64e3f03d0a25f0d4c185dd487c945e2998aa9cf85', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.lane_backlog(text)', E'\\x5f0e40e2012946db85c4bb56be8681d5a65fd02a97540ca521892cee1ee3bd03', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.late_sequences()', E'\\xf4b812da79deff14ea79b7f6b965e2f032bd2741c6f9f2268a2f0ee4586f6015', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.lease_ahead(text,timestamp with time zone,interval,integer)', E'\\xc735cdc14427405cfaf0bbdd4c66a6d728ea81887dcff2c2487c0108759121b0', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.leases_of_group(ingestion.cursors,text)', E'\\xcf5cf14fadccb8d62985c2a2451d27f24c8e8ae4b116c6dc09f6007dfbfe7570', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.leases_of_lane(text,timestamp with time zone,timestamp with time zone)', E'\\xfe22f34561f9f6fb63eb57ce26d97b4514ff32846da984d82df435d0505c6e1c', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.leave_family(uuid)', E'\\x22066e4f91decdf39968e2a7f67a0eea1caec120a3199bc7a8a3be06b2781d5b', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.line_up_runs(ingestion.cursors,timestamp with time zone,uuid[],bigint[])', E'\\x7a83d4bc4f20fd4192a0048827d313387341ddc8baa7d5cac71697c2afc230c5', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.lock_any_lane(text)', E'\\x96dcf2503951c00aa8eeab2c034df61605a171fdd07319acefca4192b70bfbeb', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.lock_for_store()', E'\\x64c98f57b1ebbff22cf1bfd20843d30e149712feadcb0afde5c36ce9741f7da3', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.lock_lane(text)', E'\\xa7ec9e5707c5f893b1888c58afca6861d4efeabae7bb4957b729ca9bb45a2440', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.lock_waits()', E'\\xb547e7eb33595be69b5f0bdb15b94940bc8839c68f641f78d5e0564d19ad0f52', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.look_again(uuid[])', E'\\x3bef6bc834663de9440e87acad90e85141207b0ddd5f6d68adc6a0a4551e0ac9', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.look_at_deleted()', E'\\x4521d5aabf120a21356789f0a5771a264e223daa46eca6afde97d59e55642819', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.mark_canceled(ingestion.messages,text,text,uuid,text,boolean)', E'\\x1901c19d0641cc0c42ba952d034e05bd9c540d4984559e9221f8e8df20123aff', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.mark_replaced(jsonb)', E'\\xaa9a447d37ab94d9e3928c1baf000194c2fe8f48f428a88b5afdddf4a4ae6880', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.may_lease_ahead(ingestion.lanes)', E'\\x5fa4b12b58a19b8ab9ab34b4615c1ffb06daa0ff0e9228e8a29d922e814e5c35', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.merge_pending(ingestion.lanes,ingestion.cursors,timestamp with time zone,integer)', E'\\xf2c3845df5d09a65839cffa4ad0758d4d647689bdd72eb2b32683dbf22d68444', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.new_places(integer)', E'\\xc358e1e0bbd424a056c87983b242c5450c728849c7a6d3c356243c060c3619be', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.next_send_slot()', E'\\x6d884888fae19fbea42e586a3a2f7671b1db50bbf8a64aefad4e02269f27f6e1', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.next_turn_at(ingestion.lanes,ingestion.cursors,boolean)', E'\\x34e7e8579fe197a82faefdede4ce3c8a667991ae159e96d5aa9d4b532336931d', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.note_command(uuid,text,bigint)', E'\\xa989c609937f630397aba79452bfa6751896eb0589509e54b7c5afe60ce6666a', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.pass_probes(ingestion.cursors,uuid[],bigint[])', E'\\x49243bc23aeb26bf5904eb7b8b3fb15780534388521ff3a70ce043db5dc293b7', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.phase_of(text,text,text,integer)', E'\\x5edf2385e2b67589cac71caedf8c279fe04dc8cf9baa310726feb64867c046f5', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.place_of(ingestion.lanes,text,integer,bigint)', E'\\x8dde544cdd266a1968eaaa232fb5a64226344ff18fed33f2f7e3998a76103656', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.placeholder_id(uuid,bigint)', E'\\xad19bb41638ad374b24eea1b1a29b03b2a8e3a8a463f5b34d844b405630b7c02', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.poll_placeholders(ingestion.lanes,ingestion.cursors,timestamp with time zone,timestamp with time zone,boolean,uuid[],bigint[],uuid[],bigint[])', E'\\x8e5e818bcf551f9a7704dde6de85b193ec2f6bb667a0cf06004866ce1d445145', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.rate_allowance(timestamp with time zone,interval,integer,timestamp with time zone)', E'\\x3644582de5fb43463d04796482298cd765b6fdcd82b94015ca170aa9823f1598', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.read_leased(uuid[])', E'\\x52d5919966a10a4dd0058080cfaac92d67a6cce7faab9b8d405064a47cd5dfb8', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.recall_job(uuid)', E'\\x1b021b35847f18de91d76a920ba12871ffe08440339e1e89234790355db8600d', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.recount_messages()', E'\\xb93a2de68b0208831f86315059114103c0fa8d91b28d17b45c897704a81a5c3e', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.refresh_groups(ingestion.lanes,timestamp with time zone,text[],bigint[],integer[])', E'\\xa7d6b2a374e49015fc31f1b00a2e9ce34f9cab2e3b4195e0ef38f33e6fcb09bc', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.refuse_older_releases()', E'\\x5ef615e5b2ddcb7fbf9e715481809593bc5f178c856d8a8a87dece3300ceed7e', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.refuse_truncate()', E'\\xa002608192b724d8587a400b3334762752b2b222cda535f41295d92d1b2ff2fd', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.registered_lane(text)', E'\\xd84b81d460ead91cd71d4daa28ee27c51a8f6ebe38b168a58d022e12b1ae2415', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.regroup(text[])', E'\\x223cfe84c26701a0570515537f4bc6a3a6917e699705b14de6b274afab96d000', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.release_group(uuid,text)', E'\\xef2a6f3977bca570d178a74e84041e63d6c8f62c0d337db400d9578e1ad27942', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.release_leases(ingestion.lanes,timestamp with time zone,uuid[],bigint[],uuid[])', E'\\xbb1543692c20db63282524f12d1e780dfa390b55a26497f9359ac39b377ce575', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.renew_leases(ingestion.lanes,timestamp with time zone,uuid[],bigint[])', E'\\xb646115b48e6d60143fc8a9947016cd0dea5d37dae4b377fdced7829d045909e', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.repair_data()', E'\\x975aba9d4c8535401ae9bde4ac65ecfe0e88a565951374321748a4baa0642bc5', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.replace_canceled(uuid,bigint,text,bytea,text,text,text,timestamp with time zone,text,integer,json)', E'\\xf670c17f8a86c0c204ce4547dcbb282e10843510782b06e0801c38a82e6d0486', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.replacement_of(uuid)', E'\\x5c683859871a8d57e98a462fe80b63d02b957f53f8c5ffeb9746467e9a06d2da', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.report_jobs(text,uuid[],bigint[],integer[],integer[],integer[],real[],boolean[])', E'\\x5ac3052ee3be7f99a26001b07149505993619ed3c886503b0826e82cf4d38255', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.reposition(ingestion.lanes,timestamp with time zone,uuid[])', E'\\x9b47d4a82fe28a20f79df392df9688a3d59016d30e93da21640d199b10bca2fc', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.requeue_leases(ingestion.lanes,timestamp with time zone,tid[],boolean)', E'\\x1353b06bb1641272003dac1fdc1bdbf61b91655fa942a9b42245f63fc9c7c70f', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.reset_cursor(text)', E'\\x67d01ae4a0624bfd61b4b8605151865478358b5c522c36dce65f107276930e3b', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.resolve_key(uuid,uuid)', E'\\x5a3a6390c6cf0c93a663f58d61de33d35ee11b9d28bec3d357754042ab1b2106', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.return_unused(text,uuid[],bigint[])', E'\\x78f909968f11c4dd186ee05b1978dbb6522b2021e16b054b0b754a1b6fb30a1d', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.reuse_at_commit(record,timestamp with time zone)', E'\\x043ab0b8a46c5c2e7820367d188a909d53645cfa73d985a410847172298511a9', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.reuse_id(uuid,timestamp with time zone,text,bytea,text,text,text,timestamp with time zone,text,integer,json)', E'\\xc7f9beeafe0fc873456bcf221ea3faac3d8c219c64e7a84b5754329d0a5d35de', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.review_waiter(uuid,boolean)', E'\\x26205a8d13b657ef60ccbd610e1c79af6899a02fe13ac1511945c558781b2db1', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.review_waits()', E'\\x03975cf17100fb977469b1a032e4f680f6def7010128b440ad815572b83ee60f', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.run_message_now(uuid,integer,integer,text,bigint,text)', E'\\x3ca36410f76657a8f4e5e493adf47234dc7970724b3e1dbf2a50b973cf59b839', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.runnable_messages(text)', E'\\x24388eade8416ae4b1f02b2141927f18f9bbc9c9a5bd54b08e058ced57ed50e1', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.running_jobs(text[],text)', E'\\x89d1e6795d628ca9534cbcb8c1cee55d6a36ad760a1d6fd42dbc135f70ccb158', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.schedule_of(text,json)', E'\\x45cd5e1d3f3b438d9ec9a60b75e3f8533ec962acf0d5a1f8c883063f81869066', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.send_in(text,text,integer)', E'\\x08672030f98f70dedff59502f2c35eaf19f8543c6a4c3dc0d1e7218cd0363c02', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.send_job(text,anycompatible,text,timestamp with time zone)', E'\\x02d783ca700041bec4e1e53c90a15cf96374b04ed3c165094b5257f4f1ed4335', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.share_quota(ingestion.cursors,timestamp with time zone,integer)', E'\\x219ddb6f42bee7db4521606acee289f990dc4518915b877bd904201f7fe7bf8b', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.spare_starts(timestamp with time zone,interval)', E'\\xd018119b6546f54e541d673a3755f412b9af3cf62de64a7bac2d9cc8e0ed3763', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.state_of_key(uuid)', E'\\x4393f7ab8dfb28136e9e476ef8a4abfdf6fef4b445ee1e52d875b66ab179320f', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.storable(text)', E'\\xa15d08cc71234acb7636e0c13a89cddd3a7980bf886bcf4e827d37459256b776', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.stored_id(uuid,uuid)', E'\\x268fe9796f4a33c513fdf0d13396a667bf37cd8d5f4ee1243d668389d0b283d6', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.stream_of(timestamp with time zone,text,integer,json)', E'\\x9835d9f8944778e39641b929db91942922aa676258f51e111ff44d79b5493ae6', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.sum_up_calls(uuid[],uuid[],uuid[],bigint)', E'\\xa414166903349ee63c41b0b6680658670d9a988dcbe850074f6747889e622a74', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.take_wait_changes(integer)', E'\\x2b80ee21fcd4532950883852e05c83eb59ea6a72cd61ac4e2349484b45532830', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.trim_backlog(ingestion.cursors,timestamp with time zone)', E'\\xe6be3c9fd015b7722de65fa5d5ccef3f26e3ca9c078a91e15ab7e692f0571ae1', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.turn(text,integer,interval,boolean,timestamp with time zone,uuid[],bigint[],uuid[],bigint[],text[],bigint[],uuid[],bigint[])', E'\\x11f235cca80cd4b182d3557d5f765148e3b8b047b3c3051fddc3dfec4e39dc07', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.turn_number()', E'\\xf5b799ed4d657bfe8e22dca258c8dc5c2403bf376ac7878b82191ad5a965c65a', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.unplaced_entries(text)', E'\\x2953066f84cbe58ce00b31f7ad12f691cc5bcf69860b4cdc1b0e35bff95bf8d4', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.unplaced_kinds()', E'\\x6063f8af3ba72b24af82b346e44551edd095abaef92de6cddcac7fa85fb75b52', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.unquoted(json)', E'\\x929cca8bdd1bdb997a38772202863a93a86f4ef32fe5021608c6e55c471a4f36', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.unquoted(anyelement)', E'\\x1789058ac6ff596587726bc391447314322ce18790dddfae52e39ee7f3c76587', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.unquoted(jsonb)', E'\\x9ac3a2adda35f5f8e89acc56aa7d382018eef887179418d67af362829531ab18', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.unseen_entries(ingestion.cursors,timestamp with time zone)', E'\\x0ce6178d4e0f257b5875050a9b0c5929c9535e0b1158737584e79034fbf15279', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.unseen_xids(xid8[],xid8,xid8)', E'\\x0f6c7683d5c6bfc008a4cef3e82c7e8d7920ac18218d5547492eff81391cb6c4', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.wake_group(ingestion.lanes,text)', E'\\x6c8fd4d8b39ac50ada3224fe2d63a25c6fcf2452f963b15dc40006d18b909e0e', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.wake_waiters(uuid[])', E'\\x3b0ccab3233d280f79dfc428cd780c54205d1430f0c8bf4bb50be91f28029c2c', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.with_outcomes(json,json,timestamp with time zone)', E'\\x3fbc5bdf07daa9d12f88b64d9e2e2bcb7da1fd784b5d45b6a98a559041ff8393', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.with_whole_keys(ingestion.cursors,timestamp with time zone,integer,tid[])', E'\\x3f019105581a37cb43aeb02ca4fbf5cc8669101abcba7e0e61ee9545df8df1bc', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.words_of(text)', E'\\x50f32fe39666792d53c5f22f78df556133a88c300dd69b16be983950be28149b', '18', '8', 'bea7acd59f8dea6b'),
('ingestion.words_query(text)', E'\\x4ca1e733d2ebcd93eee5e7ae828a2b25de0595ab745c8374942fee23272ac9df', '18', '8', 'bea7acd59f8dea6b');
ALTER TABLE ingestion.installed_functions ENABLE TRIGGER USER;

ALTER TABLE ingestion.kinds DISABLE TRIGGER USER;
INSERT INTO ingestion.kinds OVERRIDING SYSTEM VALUE VALUES
('new-order', 'new-order', 'false', '2027-01-06 06:03:40.605332+00', 'new-order'),
('order', 'primary', 'false', '2027-01-06 06:03:40.605332+00', 'order'),
('purchase', 'purchase', 'false', '2027-01-06 06:03:40.605332+00', 'purchase');
ALTER TABLE ingestion.kinds ENABLE TRIGGER USER;

ALTER TABLE ingestion.lanes DISABLE TRIGGER USER;
INSERT INTO ingestion.lanes OVERRIDING SYSTEM VALUE VALUES
('new-order', NULL, NULL, '{new-order}', NULL, '0', '{}', NULL, 'false', 'true', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'false', NULL, NULL),
('primary', NULL, NULL, '{order}', NULL, '0', '{}', 'order', 'false', 'true', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'true', NULL, NULL),
('purchase', NULL, NULL, '{purchase}', NULL, '0', '{}', NULL, 'false', 'true', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'false', NULL, NULL);
ALTER TABLE ingestion.lanes ENABLE TRIGGER USER;

ALTER TABLE ingestion.message_bodies DISABLE TRIGGER USER;
INSERT INTO ingestion.message_bodies OVERRIDING SYSTEM VALUE VALUES
('019bc7ef-373f-87f4-a0bb-7a46ce03dd89', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633765662d333733662d383766342d613062622d376134366365303364643839222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a327d2c226f726967696e223a7b2273797374656d223a2273797374656d5f32222c2264617461626173655f7265736f75726365223a22746573745f3864383062346530343639323461613739633635373233353739353464663664222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a312c2270726f64756374223a22436166c3a920656d206772c3a36f732c203530302067222c227072696365223a2233392e3930222c22637265617465645f6174223a22323032362d30312d31365431373a35313a34312e3838373132335a222c2273656375726974795f636865636b223a747275657d7d', NULL, NULL, NULL, NULL, NULL, NULL),
('019bc826-25bf-8d74-8bbe-fa96252336ff', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633832362d323562662d386437342d386262652d666139363235323333366666222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a327d2c226f726967696e223a7b2273797374656d223a2273797374656d5f32222c2264617461626173655f7265736f75726365223a22746573745f3864383062346530343639323461613739633635373233353739353464663664222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a322c2270726f64756374223a22e4b8ade69687205c227465615c22222c227072696365223a2231322e3530222c22637265617465645f6174223a22323032362d30312d31365431383a35313a34312e3838373132335a222c2273656375726974795f636865636b223a747275657d7d', NULL, NULL, NULL, NULL, NULL, NULL),
('019bc85d-143f-8848-8720-5a3526de163b', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633835642d313433662d383834382d383732302d356133353236646531363362222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a327d2c226f726967696e223a7b2273797374656d223a2273797374656d5f32222c2264617461626173655f7265736f75726365223a22746573745f3864383062346530343639323461613739633635373233353739353464663664222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a332c2270726f64756374223a224d7567222c227072696365223a22392e39222c22637265617465645f6174223a22323032362d30312d31365431393a35313a34312e3838373132335a222c2273656375726974795f636865636b223a747275657d7d', NULL, NULL, NULL, NULL, NULL, NULL),
('019bc85d-143f-8737-a9a5-446011a3e33f', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633835642d313433662d383733372d613961352d343436303131613365333366222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a327d2c226f726967696e223a7b2273797374656d223a2273797374656d5f31222c2264617461626173655f7265736f75726365223a22746573745f3235336433396237363265353465633938363464383163666163613932643863222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a332c2270726f64756374223a224d7567222c227072696365223a22392e39222c22637265617465645f6174223a22323032362d30312d31365431393a35313a34312e3838373132335a222c2273656375726974795f636865636b223a747275657d7d', NULL, NULL, NULL, NULL, NULL, NULL),
('019bc8ca-f13f-8207-b9e3-583bf06d9a2e', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633863612d663133662d383230372d623965332d353833626630366439613265222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a337d2c226f726967696e223a7b2273797374656d223a2273797374656d5f32222c2264617461626173655f7265736f75726365223a22746573745f3864383062346530343639323461613739633635373233353739353464663664222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a352c2270726f64756374223a226e65766572207061737365732069747320736563757269747920636865636b222c227072696365223a22352e3030222c22637265617465645f6174223a22323032362d30312d31365432313a35313a34312e3838373132335a222c2273656375726974795f636865636b223a66616c73657d7d', NULL, NULL, NULL, NULL, NULL, NULL),
('019bc901-dfbf-83fe-a11f-d89484bd9458', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633930312d646662662d383366652d613131662d643839343834626439343538222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a337d2c226f726967696e223a7b2273797374656d223a2273797374656d5f32222c2264617461626173655f7265736f75726365223a22746573745f3864383062346530343639323461613739633635373233353739353464663664222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a362c2270726f64756374223a226e6f7220646f65732074686973222c227072696365223a22362e3030222c22637265617465645f6174223a22323032362d30312d31365432323a35313a34312e3838373132335a222c2273656375726974795f636865636b223a66616c73657d7d', NULL, NULL, NULL, NULL, NULL, NULL),
('019bc938-ce3f-875e-b9ba-e65a0f2ae753', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633933382d636533662d383735652d623962612d653635613066326165373533222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a337d2c226f726967696e223a7b2273797374656d223a2273797374656d5f32222c2264617461626173655f7265736f75726365223a22746573745f3864383062346530343639323461613739633635373233353739353464663664222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a372c2270726f64756374223a226e6f722074686973222c227072696365223a22372e3030222c22637265617465645f6174223a22323032362d30312d31365432333a35313a34312e3838373132335a222c2273656375726974795f636865636b223a66616c73657d7d', NULL, NULL, NULL, NULL, NULL, NULL),
('019bc8ca-f13f-8a94-a7c3-b69869646dd1', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633863612d663133662d386139342d613763332d623639383639363436646431222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a337d2c226f726967696e223a7b2273797374656d223a2273797374656d5f31222c2264617461626173655f7265736f75726365223a22746573745f3235336433396237363265353465633938363464383163666163613932643863222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a352c2270726f64756374223a226e65766572207061737365732069747320736563757269747920636865636b222c227072696365223a22352e3030222c22637265617465645f6174223a22323032362d30312d31365432313a35313a34312e3838373132335a222c2273656375726974795f636865636b223a66616c73657d7d', NULL, NULL, NULL, NULL, NULL, NULL),
('019bc901-dfbf-8f2a-b13d-c7b5c0cbdf0f', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633930312d646662662d386632612d623133642d633762356330636264663066222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a337d2c226f726967696e223a7b2273797374656d223a2273797374656d5f31222c2264617461626173655f7265736f75726365223a22746573745f3235336433396237363265353465633938363464383163666163613932643863222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a362c2270726f64756374223a226e6f7220646f65732074686973222c227072696365223a22362e3030222c22637265617465645f6174223a22323032362d30312d31365432323a35313a34312e3838373132335a222c2273656375726974795f636865636b223a66616c73657d7d', NULL, NULL, NULL, NULL, NULL, NULL),
('019bc938-ce3f-8298-951c-093ebaad1bdc', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633933382d636533662d383239382d393531632d303933656261616431626463222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a337d2c226f726967696e223a7b2273797374656d223a2273797374656d5f31222c2264617461626173655f7265736f75726365223a22746573745f3235336433396237363265353465633938363464383163666163613932643863222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a372c2270726f64756374223a226e6f722074686973222c227072696365223a22372e3030222c22637265617465645f6174223a22323032362d30312d31365432333a35313a34312e3838373132335a222c2273656375726974795f636865636b223a66616c73657d7d', NULL, NULL, NULL, NULL, NULL, NULL),
('019bc96f-bcbf-89b2-878b-1dca05d85d7d', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633936662d626362662d383962322d383738622d316463613035643835643764222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a327d2c226f726967696e223a7b2273797374656d223a2273797374656d5f32222c2264617461626173655f7265736f75726365223a22746573745f3864383062346530343639323461613739633635373233353739353464663664222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a382c2270726f64756374223a2266726565206f6620636861726765222c227072696365223a2230222c22637265617465645f6174223a22323032362d30312d31375430303a35313a34312e3838373132335a222c2273656375726974795f636865636b223a747275657d7d', NULL, NULL, NULL, NULL, NULL, NULL),
('019bc9a6-ab3f-80bc-8890-79131b4f5472', '00-019bc9a6ab3f80bc889079131b4f5472-889079131b4f5472-01', E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633961362d616233662d383062632d383839302d373931333162346635343732222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a317d2c226f726967696e223a7b2273797374656d223a2273797374656d5f32222c2264617461626173655f7265736f75726365223a22746573745f3864383062346530343639323461613739633635373233353739353464663664222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a392c2270726f64756374223a2270726963656c657373222c227072696365223a2231303030303030303030303030222c22637265617465645f6174223a22323032362d30312d31375430313a35313a34312e3838373132335a222c2273656375726974795f636865636b223a747275657d7d', NULL, NULL, NULL, NULL, NULL, NULL),
('019bc9a6-ab3f-8ce4-a6c9-437cafadcfb4', '00-019bc9a6ab3f8ce4a6c9437cafadcfb4-a6c9437cafadcfb4-01', E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633961362d616233662d386365342d613663392d343337636166616463666234222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a317d2c226f726967696e223a7b2273797374656d223a2273797374656d5f31222c2264617461626173655f7265736f75726365223a22746573745f3235336433396237363265353465633938363464383163666163613932643863222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a392c2270726f64756374223a2270726963656c657373222c227072696365223a2231303030303030303030303030222c22637265617465645f6174223a22323032362d30312d31375430313a35313a34312e3838373132335a222c2273656375726974795f636865636b223a747275657d7d', NULL, NULL, NULL, NULL, NULL, NULL),
('9213e0ac-8e5e-89cf-a0c2-6f7df0a1d9ab', NULL, E'\\x7b226d6573736167655f6964223a2239323133653061632d386535652d383963662d613063322d366637646630613164396162222c226f726967696e223a7b2273797374656d223a2273746f726566726f6e74227d2c2264617461223a7b226964696f6d61223a2270742d4252222c22636c69656e7465223a22527569222c226974656e73223a5b7b226964223a39392c226e6f6d65223a22233939222c22707265636f223a392e392c227175616e746964616465223a327d5d2c2276616c6f72546f74616c223a2231392e3830222c2264617461223a22323032372d30312d30365430363a30333a32352e3132335a227d7d', NULL, 'false', NULL, NULL, NULL, NULL),
('2183fe83-761d-8787-aa29-b95c3022bdda', NULL, E'\\x7b226d6573736167655f6964223a2232313833666538332d373631642d383738372d616132392d623935633330323262646461222c226f726967696e223a7b2273797374656d223a2273746f726566726f6e74227d2c2264617461223a7b226d656469636174696f6e4964223a226173706972696e222c2273656e6465725f757365724964223a22776172642033227d7d', NULL, 'false', NULL, NULL, NULL, NULL),
('00000000-0000-4000-8000-000000000001', NULL, E'\\x7b226d6573736167655f6964223a2230303030303030302d303030302d343030302d383030302d303030303030303030303031222c226f726967696e223a7b2273797374656d223a2277617264227d2c2264617461223a7b226d656469636174696f6e4964223a2270696c6c73205c7530303030222c2273656e6465725f757365724964223a2278227d7d', NULL, NULL, NULL, NULL, NULL, '1799215405267000'),
('00000000-0000-4000-8000-000000000002', NULL, E'\\x7b226d6573736167655f6964223a2230303030303030302d303030302d343030302d383030302d303030303030303030303032222c226f726967696e223a7b2273797374656d223a2277617264227d2c2264617461223a7b226d656469636174696f6e4964223a2264726f7073205c7530303030222c2273656e6465725f757365724964223a2278227d7d', NULL, NULL, NULL, NULL, NULL, '1799215405324000'),
('a3812351-9bc8-87d7-abbc-81313f90e096', NULL, E'\\x7b226d6573736167655f6964223a2261333831323335312d396263382d383764372d616262632d383133313366393065303936222c226f726967696e223a7b2273797374656d223a2273746f726566726f6e74227d2c2264617461223a7b226964696f6d61223a2270742d4252222c22636c69656e7465223a22416e61222c226974656e73223a5b7b226964223a312c226e6f6d65223a2243616e656361206272616e6361222c22707265636f223a392e392c227175616e746964616465223a327d5d2c2276616c6f72546f74616c223a2231392e3830222c2264617461223a22323032372d30312d30365430363a30333a32372e3435335a227d7d', '{"results":{"validate":{"1":"Caneca branca"},"reserveStock":"2027-01-06T06:18:27.561Z"},"steps":["validate","reserveStock","takePayment","printInvoice","store"],"step":"reserveStock","cycle":0,"attempt":2}', 'false', NULL, NULL, NULL, NULL),
('b8648b90-988b-8725-9441-c4ca5b80f8ae', NULL, E'\\x7b226d6573736167655f6964223a2262383634386239302d393838622d383732352d393434312d633463613562383066386165222c226f726967696e223a7b2273797374656d223a2273746f726566726f6e74227d2c2264617461223a7b226964696f6d61223a2270742d4252222c22636c69656e7465223a22457661222c226974656e73223a5b7b226964223a312c226e6f6d65223a2243616e656361206272616e6361222c22707265636f223a392e392c227175616e746964616465223a327d5d2c2276616c6f72546f74616c223a2231392e3830222c2264617461223a22323032372d30312d30365430363a30333a32372e3437375a227d7d', '{"results":{"validate":{"1":"Caneca branca"},"reserveStock":"2027-01-06T06:18:27.611Z"},"steps":["validate","reserveStock","takePayment","printInvoice","store"],"step":"reserveStock","cycle":0,"attempt":2}', 'false', NULL, NULL, NULL, NULL),
('b54517eb-cff9-8aad-822d-9dd68089ed3a', NULL, E'\\x7b226d6573736167655f6964223a2262353435313765622d636666392d386161642d383232642d396464363830383965643361222c226f726967696e223a7b2273797374656d223a2273746f726566726f6e74227d2c2264617461223a7b226964696f6d61223a2270742d4252222c22636c69656e7465223a224d61726961222c226974656e73223a5b7b226964223a312c226e6f6d65223a2243616e656361206272616e6361222c22707265636f223a392e392c227175616e746964616465223a327d5d2c2276616c6f72546f74616c223a2231392e3830222c2264617461223a22323032372d30312d30365430363a30333a32342e3834305a227d7d', '{"results":{"validate":{"1":"Caneca branca"},"reserveStock":"2027-01-06T06:18:25.615Z","takePayment":{"key":"b54517eb-cff9-8aad-822d-9dd68089ed3a:takePayment","id":"pay_1","state":"taken"},"printInvoice":1},"steps":["validate","reserveStock","takePayment","printInvoice","store"],"step":"printInvoice","cycle":0,"attempt":4}', 'false', NULL, NULL, NULL, NULL),
('575f5e28-71d4-8aa4-b544-be68d17945cf', NULL, E'\\x7b226d6573736167655f6964223a2235373566356532382d373164342d386161342d623534342d626536386431373934356366222c226f726967696e223a7b2273797374656d223a2273746f726566726f6e74227d2c2264617461223a7b226964696f6d61223a2270742d4252222c22636c69656e7465223a224d61726961222c226974656e73223a5b7b226964223a312c226e6f6d65223a2243616e656361206272616e6361222c22707265636f223a392e392c227175616e746964616465223a317d5d2c2276616c6f72546f74616c223a22392e3930222c2264617461223a22323032372d30312d30365430363a30333a33362e3138345a227d7d', '{"results":{"validate":{"1":"Caneca branca"},"reserveStock":"2027-01-06T06:18:36.495Z"},"steps":["validate","reserveStock","takePayment","printInvoice","store"],"step":"reserveStock","cycle":0,"attempt":2}', 'false', NULL, NULL, NULL, NULL),
('019bc96f-bcbf-8fe8-9958-0b05ddbed6a0', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633936662d626362662d386665382d393935382d306230356464626564366130222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a317d2c226f726967696e223a7b2273797374656d223a2273797374656d5f31222c2264617461626173655f7265736f75726365223a22746573745f3235336433396237363265353465633938363464383163666163613932643863222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a382c2270726f64756374223a2266726565206f6620636861726765222c227072696365223a22342e3530222c22637265617465645f6174223a22323032362d30312d31375430303a35313a34312e3838373132335a222c2273656375726974795f636865636b223a747275657d7d', NULL, NULL, NULL, NULL, NULL, NULL),
('ca276a8e-5164-8175-9ea2-ca1517a8291b', NULL, E'\\x7b226d6573736167655f6964223a2263613237366138652d353136342d383137352d396561322d636131353137613832393162222c226f726967696e223a7b2273797374656d223a2273746f726566726f6e74227d2c2264617461223a7b226964696f6d61223a2270742d4252222c22636c69656e7465223a224d61726961222c226974656e73223a5b7b226964223a312c226e6f6d65223a2243616e656361206272616e6361222c22707265636f223a392e392c227175616e746964616465223a327d5d2c2276616c6f72546f74616c223a2231392e3830222c2264617461223a22323032372d30312d30365430363a30333a33302e3738335a227d7d', '{"results":{"validate":{"1":"Caneca branca"},"reserveStock":"2027-01-06T06:18:30.890Z","takePayment":{"key":"ca276a8e-5164-8175-9ea2-ca1517a8291b:takePayment","id":"pay_2","state":"taken"}},"steps":["validate","reserveStock","takePayment","printInvoice","store"],"step":"takePayment","cycle":0,"attempt":3}', 'false', NULL, NULL, NULL, NULL),
('019bc7ef-373f-814f-b101-829abe8ee6ba', '00-019bc7ef373f814fb101829abe8ee6ba-b101829abe8ee6ba-01', E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633765662d333733662d383134662d623130312d383239616265386565366261222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a337d2c226f726967696e223a7b2273797374656d223a2273797374656d5f32222c2264617461626173655f7265736f75726365223a22746573745f3864383062346530343639323461613739633635373233353739353464663664222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a31302c2270726f64756374223a22776169747320666f722061207265747279222c227072696365223a22312e3130222c22637265617465645f6174223a22323032362d30312d31365431373a35313a34312e3838373132335a222c2273656375726974795f636865636b223a66616c73657d7d', NULL, NULL, NULL, NULL, NULL, NULL),
('019bc826-25bf-88f3-b165-765e3ad1c5ed', '00-019bc82625bf88f3b165765e3ad1c5ed-b165765e3ad1c5ed-01', E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633832362d323562662d383866332d623136352d373635653361643163356564222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a337d2c226f726967696e223a7b2273797374656d223a2273797374656d5f32222c2264617461626173655f7265736f75726365223a22746573745f3864383062346530343639323461613739633635373233353739353464663664222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a31312c2270726f64756374223a22616e6420736f20646f65732074686973222c227072696365223a22312e3230222c22637265617465645f6174223a22323032362d30312d31365431383a35313a34312e3838373132335a222c2273656375726974795f636865636b223a66616c73657d7d', NULL, NULL, NULL, NULL, NULL, NULL),
('019bc7ef-373f-869e-8b82-3faf2782484a', '00-019bc7ef373f869e8b823faf2782484a-8b823faf2782484a-01', E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633765662d333733662d383639652d386238322d336661663237383234383461222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a337d2c226f726967696e223a7b2273797374656d223a2273797374656d5f31222c2264617461626173655f7265736f75726365223a22746573745f3235336433396237363265353465633938363464383163666163613932643863222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a31302c2270726f64756374223a22776169747320666f722061207265747279222c227072696365223a22312e3130222c22637265617465645f6174223a22323032362d30312d31365431373a35313a34312e3838373132335a222c2273656375726974795f636865636b223a66616c73657d7d', NULL, NULL, NULL, NULL, NULL, NULL),
('019bc826-25bf-8bf2-a48e-92bea3a44ee0', '00-019bc82625bf8bf2a48e92bea3a44ee0-a48e92bea3a44ee0-01', E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633832362d323562662d386266322d613438652d393262656133613434656530222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a337d2c226f726967696e223a7b2273797374656d223a2273797374656d5f31222c2264617461626173655f7265736f75726365223a22746573745f3235336433396237363265353465633938363464383163666163613932643863222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a31312c2270726f64756374223a22616e6420736f20646f65732074686973222c227072696365223a22312e3230222c22637265617465645f6174223a22323032362d30312d31365431383a35313a34312e3838373132335a222c2273656375726974795f636865636b223a66616c73657d7d', NULL, NULL, NULL, NULL, NULL, NULL),
('67ee29dd-cfb8-805f-a62d-433634a68fa0', NULL, E'\\x7b226d6573736167655f6964223a2236376565323964642d636662382d383035662d613632642d343333363334613638666130222c226f726967696e223a7b2273797374656d223a2273746f726566726f6e74227d2c2264617461223a7b226964696f6d61223a2270742d4252222c22636c69656e7465223a224d61726961222c226974656e73223a5b7b226964223a312c226e6f6d65223a2243616e656361206272616e6361222c22707265636f223a392e392c227175616e746964616465223a337d5d2c2276616c6f72546f74616c223a2232392e3730222c2264617461223a22323032372d30312d30365430363a30333a34312e3437385a227d7d', '{"results":{"validate":{"1":"Caneca branca"},"reserveStock":"2027-01-06T06:18:41.827Z"},"steps":["validate","reserveStock","takePayment","printInvoice","store"],"step":"takePayment","cycle":0,"attempt":4}', 'false', NULL, NULL, NULL, NULL),
('3cfb9060-7977-8986-8605-e1a759cef6e7', NULL, E'\\x7b226d6573736167655f6964223a2233636662393036302d373937372d383938362d383630352d653161373539636566366537222c226f726967696e223a7b2273797374656d223a2273746f726566726f6e74227d2c2264617461223a7b226964696f6d61223a2270742d4252222c22636c69656e7465223a22527569222c226974656e73223a5b7b226964223a312c226e6f6d65223a2243616e656361206272616e6361222c22707265636f223a392e392c227175616e746964616465223a347d5d2c2276616c6f72546f74616c223a2233392e3630222c2264617461223a22323032372d30312d30365430363a30333a34352e3230385a227d7d', NULL, 'false', NULL, NULL, NULL, NULL),
('286b45aa-0725-80ba-ace3-6af12f624f3f', NULL, E'\\x7b226d6573736167655f6964223a2232383662343561612d303732352d383062612d616365332d366166313266363234663366222c226f726967696e223a7b2273797374656d223a2273746f726566726f6e74227d2c2264617461223a7b226d656469636174696f6e4964223a2269627570726f66656e222c2273656e6465725f757365724964223a22776172642033227d7d', NULL, 'false', NULL, NULL, NULL, NULL);
ALTER TABLE ingestion.message_bodies ENABLE TRIGGER USER;

ALTER TABLE ingestion.messages DISABLE TRIGGER USER;
INSERT INTO ingestion.messages OVERRIDING SYSTEM VALUE VALUES
('019bc894-02bf-8aed-a4f6-2d371a2e1f9c', 'order', 'system_2', 'stored', '0', '1', '0', '0', NULL, NULL, NULL, NULL, NULL, NULL, 'Teapot', NULL, NULL, NULL, '2027-01-06 06:03:24.286619+00', '2027-01-06 06:03:24.286619+00', NULL, '1799215404181223', '1abc9934-631c-c34b-01c0-4a01b72b6c4a', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc7ef-373f-82f1-9388-49da1ade073e', 'order', 'system_1', 'stored', '0', '1', '0', '0', NULL, NULL, NULL, NULL, NULL, NULL, 'Café em grãos, 500 g', NULL, NULL, NULL, '2027-01-06 06:03:24.428118+00', '2027-01-06 06:03:24.428118+00', NULL, '1799215404189725', '62ee2e10-b257-c873-0340-a35f5a2fdc4d', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc826-25bf-8332-93e8-82a0f17281f8', 'order', 'system_1', 'stored', '0', '1', '0', '0', NULL, NULL, NULL, NULL, NULL, NULL, '中文 "tea"', NULL, NULL, NULL, '2027-01-06 06:03:24.428118+00', '2027-01-06 06:03:24.428118+00', NULL, '1799215404189725', '5136690e-bd44-84b2-f2bb-5c31699533e6', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc894-02bf-8189-be79-3d577625abba', 'order', 'system_1', 'stored', '0', '1', '0', '0', NULL, NULL, NULL, NULL, NULL, NULL, 'Teapot', NULL, NULL, NULL, '2027-01-06 06:03:24.428118+00', '2027-01-06 06:03:24.428118+00', NULL, '1799215404189725', '1abc9934-631c-c34b-01c0-4a01b72b6c4a', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc7ef-373f-87f4-a0bb-7a46ce03dd89', 'order', 'system_2', 'stored', '0', '2', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, 'Café em grãos, 500 g', NULL, NULL, NULL, '2027-01-06 06:03:24.286619+00', '2027-01-06 06:03:24.611376+00', NULL, '1799215404181223', '62ee2e10-b257-c873-0340-a35f5a2fdc4d', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc826-25bf-8d74-8bbe-fa96252336ff', 'order', 'system_2', 'stored', '0', '2', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, '中文 "tea"', NULL, NULL, NULL, '2027-01-06 06:03:24.286619+00', '2027-01-06 06:03:24.611376+00', NULL, '1799215404181223', '5136690e-bd44-84b2-f2bb-5c31699533e6', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc85d-143f-8737-a9a5-446011a3e33f', 'order', 'system_1', 'stored', '0', '2', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, 'Mug', NULL, NULL, NULL, '2027-01-06 06:03:24.428118+00', '2027-01-06 06:03:24.682641+00', NULL, '1799215404189725', '98f828d2-d1ff-983c-89e4-14e06c2b9795', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc8ca-f13f-8207-b9e3-583bf06d9a2e', 'order', 'system_2', 'dead', '0', '2', '1', '0', NULL, '2027-01-06 06:03:24.682641+00', 'attempts_exhausted', 'transient', 'simulated failure: succeeds at attempt 3', '21419047-4739-d456-1b53-88e5b8dacb87', 'never passes its security check', NULL, NULL, NULL, '2027-01-06 06:03:24.428118+00', '2027-01-06 06:03:24.682641+00', NULL, '1799215404192294', '72c58df6-2217-2a98-3f62-62ef0fb10d3a', NULL, NULL, NULL, NULL, NULL, '
[0,1,1799215404377,100,0.031,"host:3614","transient","simulated failure: succeeds at attempt 3",1799215404192294,{}]
[0,2,1799215404675,null,0.234,"host:3614","transient","simulated failure: succeeds at attempt 3",1799215404192294,{}]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc938-ce3f-875e-b9ba-e65a0f2ae753', 'order', 'system_2', 'dead', '0', '2', '1', '0', NULL, '2027-01-06 06:03:24.682641+00', 'attempts_exhausted', 'transient', 'simulated failure: succeeds at attempt 3', '21419047-4739-d456-1b53-88e5b8dacb87', 'nor this', NULL, NULL, NULL, '2027-01-06 06:03:24.428118+00', '2027-01-06 06:03:24.682641+00', NULL, '1799215404192294', 'dcd0c53d-4cf8-6c5a-0d7e-718c8783beb9', NULL, NULL, NULL, NULL, NULL, '
[0,1,1799215404378,100,0.023,"host:3614","transient","simulated failure: succeeds at attempt 3",1799215404192294,{}]
[0,2,1799215404675,null,0.027,"host:3614","transient","simulated failure: succeeds at attempt 3",1799215404192294,{}]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc901-dfbf-83fe-a11f-d89484bd9458', 'order', 'system_2', 'dead', '0', '2', '3', '0', NULL, '2027-01-06 06:03:24.682641+00', 'attempts_exhausted', 'transient', 'simulated failure: succeeds at attempt 3', '21419047-4739-d456-1b53-88e5b8dacb87', 'nor does this', '7fb31b2d-dbe9-488d-a3f0-65b4335312e1', NULL, NULL, '2027-01-06 06:03:24.428118+00', '2027-01-06 06:03:29.939584+00', NULL, '1799215404192294', 'ec8d7a8a-aa79-8e46-4633-b9ed7ba25fc0', NULL, NULL, NULL, NULL, NULL, '
[0,1,1799215404377,100,0.086,"host:3614","transient","simulated failure: succeeds at attempt 3",1799215404192294,{}]
[0,2,1799215404675,null,0.054,"host:3614","transient","simulated failure: succeeds at attempt 3",1799215404192294,{}]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('286b45aa-0725-80ba-ace3-6af12f624f3f', 'new-order', 'storefront', 'waiting', '0', '0', '0', '0', '2027-01-06 06:03:45.366877+00', NULL, NULL, NULL, NULL, NULL, 'ibuprofen', NULL, NULL, '90030bbb-c8b2-ac1d-f659-635fbd0c6123', '2027-01-06 06:03:45.366877+00', '2027-01-06 06:03:45.366877+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc9a6-ab3f-80bc-8890-79131b4f5472', 'order', 'system_2', 'dead', '0', '1', '0', '0', NULL, '2027-01-06 06:03:24.576+00', 'refused_by_endput', 'refused_by_endput', 'the destination database rejected the row: numeric field overflow', '854b72a6-a6eb-7727-7a59-d14446c93bdc', 'priceless', NULL, NULL, NULL, '2027-01-06 06:03:24.576517+00', '2027-01-06 06:03:24.576517+00', NULL, '1799215404236278', '424344b5-8e62-46b7-37fc-c71cf68294b5', NULL, NULL, NULL, NULL, NULL, '
[0,1,1799215404378,null,0.05,"host:3614","refused_by_endput","the destination database rejected the row: numeric field overflow",1799215404236278,{}]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc9a6-ab3f-8ce4-a6c9-437cafadcfb4', 'order', 'system_1', 'dead', '0', '1', '0', '0', NULL, '2027-01-06 06:03:24.576+00', 'refused_by_endput', 'refused_by_endput', 'the destination database rejected the row: numeric field overflow', '854b72a6-a6eb-7727-7a59-d14446c93bdc', 'priceless', NULL, NULL, NULL, '2027-01-06 06:03:24.576517+00', '2027-01-06 06:03:24.576517+00', NULL, '1799215404240988', '424344b5-8e62-46b7-37fc-c71cf68294b5', NULL, NULL, NULL, NULL, NULL, '
[0,1,1799215404378,null,0.031,"host:3614","refused_by_endput","the destination database rejected the row: numeric field overflow",1799215404240988,{}]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc85d-143f-8848-8720-5a3526de163b', 'order', 'system_2', 'stored', '0', '2', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, 'Mug', NULL, NULL, NULL, '2027-01-06 06:03:24.286619+00', '2027-01-06 06:03:24.611376+00', NULL, '1799215404181223', '98f828d2-d1ff-983c-89e4-14e06c2b9795', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc938-ce3f-8298-951c-093ebaad1bdc', 'order', 'system_1', 'dead', '0', '2', '1', '0', NULL, '2027-01-06 06:03:24.682641+00', 'attempts_exhausted', 'transient', 'simulated failure: succeeds at attempt 3', '21419047-4739-d456-1b53-88e5b8dacb87', 'nor this', NULL, NULL, NULL, '2027-01-06 06:03:24.458952+00', '2027-01-06 06:03:24.682641+00', NULL, '1799215404204499', 'dcd0c53d-4cf8-6c5a-0d7e-718c8783beb9', NULL, NULL, NULL, NULL, NULL, '
[0,1,1799215404378,100,0.032,"host:3614","transient","simulated failure: succeeds at attempt 3",1799215404204499,{}]
[0,2,1799215404680,null,4.701,"host:3614","transient","simulated failure: succeeds at attempt 3",1799215404204499,{}]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('00000000-0000-4000-8000-000000000002', 'new-order', 'ward', 'dead', '0', '1', '1', '0', NULL, '2027-01-06 06:03:25.463642+00', 'refused_by_endput', 'refused_by_endput', 'the destination database rejected the row: unsupported Unicode escape sequence', '72d07423-8727-a616-f660-972aaafd8fdb', 'drops ', NULL, NULL, NULL, '2027-01-06 06:03:25.335132+00', '2027-01-06 06:03:25.463642+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '
[0,1,1799215405368,null,0.051,"host:3614","refused_by_endput","the destination database rejected the row: unsupported Unicode escape sequence",null,{}]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('2183fe83-761d-8787-aa29-b95c3022bdda', 'new-order', 'storefront', 'stored', '0', '1', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, 'aspirin', NULL, NULL, '7062328c-1a3f-2191-f462-bc59bc69a400', '2027-01-06 06:03:25.214736+00', '2027-01-06 06:03:25.491516+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('9213e0ac-8e5e-89cf-a0c2-6f7df0a1d9ab', 'purchase', 'storefront', 'stored', '0', '1', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, '#99', NULL, NULL, '66e58ade-24e8-819b-8b01-f58652754900', '2027-01-06 06:03:25.168103+00', '2027-01-06 06:03:25.549324+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('b54517eb-cff9-8aad-822d-9dd68089ed3a', 'purchase', 'storefront', 'stored', '0', '5', '5', '0', NULL, NULL, NULL, NULL, NULL, NULL, 'Caneca branca', NULL, 'maria', '53a91989-d6fd-31d5-e2a9-7b41de8d44bf', '2027-01-06 06:03:24.863461+00', '2027-01-06 06:03:27.41393+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('b8648b90-988b-8725-9441-c4ca5b80f8ae', 'purchase', 'storefront', 'dead', '0', '4', '4', '0', NULL, '2027-01-06 06:03:27.963498+00', 'attempts_exhausted', 'transient', 'the payment provider answered with status 500', '1a776d18-9d3c-dbca-cc6e-f18e93dc9867', 'Caneca branca', NULL, NULL, '30471b4d-05ce-c763-3db7-5c494a1ce705', '2027-01-06 06:03:27.480899+00', '2027-01-06 06:03:27.963498+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '
[0,3,1799215407785,100,15.717,"host:3614","transient","the payment provider answered with status 500",null,{"step":"takePayment","step_number":3,"steps":5,"step_attempt":1}]
[0,4,1799215407961,null,20.856,"host:3614","transient","the payment provider answered with status 500",null,{"step":"takePayment","step_number":3,"steps":5,"step_attempt":2}]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc96f-bcbf-8fe8-9958-0b05ddbed6a0', 'order', 'system_1', 'stored', '1', '1', '2', '0', NULL, NULL, NULL, NULL, NULL, NULL, 'free of charge', '797399ec-2409-4ff5-bffe-cae5e129768a', NULL, NULL, '2027-01-06 06:03:24.521254+00', '2027-01-06 06:03:28.596599+00', NULL, '1799215404204499', '1e545b01-90a1-2850-24b2-50b84a20b9d6', NULL, NULL, 'true', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc8ca-f13f-8a94-a7c3-b69869646dd1', 'order', 'system_1', 'dead', '1', '2', '4', '0', NULL, '2027-01-06 06:03:29.240068+00', 'attempts_exhausted', 'transient', 'simulated failure: succeeds at attempt 3', '21419047-4739-d456-1b53-88e5b8dacb87', 'never passes its security check', '85aa0594-e007-48a6-9a80-471ee61a158b', NULL, NULL, '2027-01-06 06:03:24.458952+00', '2027-01-06 06:03:29.240068+00', NULL, '1799215404204499', '72c58df6-2217-2a98-3f62-62ef0fb10d3a', NULL, NULL, 'true', NULL, NULL, '
[0,1,1799215404378,100,0.041,"host:3614","transient","simulated failure: succeeds at attempt 3",1799215404204499,{}]
[0,2,1799215404675,null,0.021,"host:3614","transient","simulated failure: succeeds at attempt 3",1799215404204499,{}]
[1,1,1799215409113,100,0.156,"host:3614","transient","simulated failure: succeeds at attempt 3",1799215404204499,{}]
[1,2,1799215409239,null,0.169,"host:3614","transient","simulated failure: succeeds at attempt 3",1799215404204499,{}]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('00000000-0000-4000-8000-000000000001', 'new-order', 'ward', 'discarded', '0', '1', '2', '0', NULL, '2027-01-06 06:03:25.377837+00', 'refused_by_endput', 'refused_by_endput', 'the destination database rejected the row: unsupported Unicode escape sequence', '72d07423-8727-a616-f660-972aaafd8fdb', 'pills ', '89798ef5-9ba3-4634-a84c-ec845e46d96d', NULL, NULL, '2027-01-06 06:03:25.278154+00', '2027-01-06 06:03:29.478862+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '
[0,1,1799215405308,null,0.362,"host:3614","refused_by_endput","the destination database rejected the row: unsupported Unicode escape sequence",null,{}]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc901-dfbf-8f2a-b13d-c7b5c0cbdf0f', 'order', 'system_1', 'discarded', '0', '2', '2', '0', NULL, '2027-01-06 06:03:24.682641+00', 'attempts_exhausted', 'transient', 'simulated failure: succeeds at attempt 3', '21419047-4739-d456-1b53-88e5b8dacb87', 'nor does this', '89798ef5-9ba3-4634-a84c-ec845e46d96d', NULL, NULL, '2027-01-06 06:03:24.458952+00', '2027-01-06 06:03:29.478862+00', NULL, '1799215404204499', 'ec8d7a8a-aa79-8e46-4633-b9ed7ba25fc0', NULL, NULL, NULL, NULL, NULL, '
[0,1,1799215404378,100,0.044,"host:3614","transient","simulated failure: succeeds at attempt 3",1799215404204499,{}]
[0,2,1799215404675,null,0.016,"host:3614","transient","simulated failure: succeeds at attempt 3",1799215404204499,{}]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('a3812351-9bc8-87d7-abbc-81313f90e096', 'purchase', 'storefront', 'discarded', '0', '4', '5', '0', NULL, '2027-01-06 06:03:27.932411+00', 'attempts_exhausted', 'transient', 'the payment provider answered with status 500', '1a776d18-9d3c-dbca-cc6e-f18e93dc9867', 'Caneca branca', '89798ef5-9ba3-4634-a84c-ec845e46d96d', NULL, '01a71d3c-dac6-5e3e-8c7c-84f321607df2', '2027-01-06 06:03:27.456289+00', '2027-01-06 06:03:29.478862+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '
[0,3,1799215407724,100,83.277,"host:3614","transient","the payment provider answered with status 500",null,{"step":"takePayment","step_number":3,"steps":5,"step_attempt":1}]
[0,4,1799215407930,null,29.991,"host:3614","transient","the payment provider answered with status 500",null,{"step":"takePayment","step_number":3,"steps":5,"step_attempt":2}]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('ca276a8e-5164-8175-9ea2-ca1517a8291b', 'purchase', 'storefront', 'waiting', '0', '3', '3', '0', '2027-01-06 06:03:30.949697+00', NULL, NULL, NULL, NULL, NULL, 'Caneca branca', NULL, 'maria', 'f8909d71-8b0d-975f-99fe-a24eb4dbceb4', '2027-01-06 06:03:30.793591+00', '2027-01-06 06:03:30.949697+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('575f5e28-71d4-8aa4-b544-be68d17945cf', 'purchase', 'storefront', 'waiting', '0', '2', '2', '0', '2027-01-06 06:03:36.507494+00', NULL, NULL, NULL, NULL, NULL, 'Caneca branca', NULL, 'maria', '6fa50555-96c5-87d9-ff0b-b054e4975fc0', '2027-01-06 06:03:36.196106+00', '2027-01-06 06:03:36.507494+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc7ef-373f-814f-b101-829abe8ee6ba', 'order', 'system_2', 'waiting', '0', '1', '0', '0', '2027-01-06 06:03:45.422+00', NULL, NULL, 'transient', 'simulated failure: succeeds at attempt 3', NULL, 'waits for a retry', NULL, NULL, NULL, '2027-01-06 06:03:42.43109+00', '2027-01-06 06:03:42.43109+00', NULL, '1799215422401682', '18298ae8-3c17-bde2-4994-cccd7d55f4b0', NULL, NULL, NULL, NULL, NULL, '
[0,1,1799215422419,3000,0.776,"host:4306","transient","simulated failure: succeeds at attempt 3",1799215422401682,{}]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc826-25bf-88f3-b165-765e3ad1c5ed', 'order', 'system_2', 'waiting', '0', '1', '0', '0', '2027-01-06 06:03:45.464+00', NULL, NULL, 'transient', 'simulated failure: succeeds at attempt 3', NULL, 'and so does this', NULL, NULL, NULL, '2027-01-06 06:03:42.473751+00', '2027-01-06 06:03:42.473751+00', NULL, '1799215422401682', '07782a72-902b-68de-02a3-21b90086c9fb', NULL, NULL, NULL, NULL, NULL, '
[0,1,1799215422461,3000,0.226,"host:4306","transient","simulated failure: succeeds at attempt 3",1799215422401682,{}]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc7ef-373f-869e-8b82-3faf2782484a', 'order', 'system_1', 'waiting', '0', '1', '0', '0', '2027-01-06 06:03:45.498+00', NULL, NULL, 'transient', 'simulated failure: succeeds at attempt 3', NULL, 'waits for a retry', NULL, NULL, NULL, '2027-01-06 06:03:42.506867+00', '2027-01-06 06:03:42.506867+00', NULL, '1799215422462575', '18298ae8-3c17-bde2-4994-cccd7d55f4b0', NULL, NULL, NULL, NULL, NULL, '
[0,1,1799215422494,3000,0.161,"host:4306","transient","simulated failure: succeeds at attempt 3",1799215422462575,{}]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc826-25bf-8bf2-a48e-92bea3a44ee0', 'order', 'system_1', 'waiting', '0', '1', '0', '0', '2027-01-06 06:03:45.499+00', NULL, NULL, 'transient', 'simulated failure: succeeds at attempt 3', NULL, 'and so does this', NULL, NULL, NULL, '2027-01-06 06:03:42.506867+00', '2027-01-06 06:03:42.506867+00', NULL, '1799215422462575', '07782a72-902b-68de-02a3-21b90086c9fb', NULL, NULL, NULL, NULL, NULL, '
[0,1,1799215422495,3000,0.037,"host:4306","transient","simulated failure: succeeds at attempt 3",1799215422462575,{}]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('67ee29dd-cfb8-805f-a62d-433634a68fa0', 'purchase', 'storefront', 'waiting', '0', '4', '4', '0', '2027-01-06 06:03:46.045808+00', NULL, NULL, NULL, NULL, NULL, 'Caneca branca', NULL, 'maria', '6fc4d0d1-acfd-8b6e-0a85-df2db3a3b546', '2027-01-06 06:03:41.492226+00', '2027-01-06 06:03:44.051808+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('3cfb9060-7977-8986-8605-e1a759cef6e7', 'purchase', 'storefront', 'waiting', '0', '0', '0', '0', '2027-01-06 06:03:45.340871+00', NULL, NULL, NULL, NULL, NULL, 'Caneca branca', NULL, NULL, '69b55b50-dd63-16a6-e437-0f7a80512285', '2027-01-06 06:03:45.340871+00', '2027-01-06 06:03:45.340871+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc96f-bcbf-89b2-878b-1dca05d85d7d', 'order', 'system_2', 'waiting', '1', '0', '1', '0', '2027-01-06 06:03:45.676161+00', NULL, NULL, NULL, NULL, NULL, 'free of charge', '5ba134a9-0d21-4188-9e27-fa71c7c2bad8', NULL, NULL, '2027-01-06 06:03:24.458952+00', '2027-01-06 06:03:45.676161+00', NULL, '1799215404192294', '1e545b01-90a1-2850-24b2-50b84a20b9d6', NULL, NULL, 'true', NULL, NULL, E'
[0,1,1799215404378,null,0.339,"host:3614","invalid_message","invalid order: price \\"0\\" is not a positive number with at most 2 decimals",1799215404192294,{}]', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
ALTER TABLE ingestion.messages ENABLE TRIGGER USER;

ALTER TABLE ingestion.operations DISABLE TRIGGER USER;
INSERT INTO ingestion.operations OVERRIDING SYSTEM VALUE VALUES
('797399ec-2409-4ff5-bffe-cae5e129768a', 'edit', 'done', NULL, 'operator', NULL, NULL, '{019bc96f-bcbf-8fe8-9958-0b05ddbed6a0}', E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633936662d626362662d386665382d393935382d306230356464626564366130222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a317d2c226f726967696e223a7b2273797374656d223a2273797374656d5f31222c2264617461626173655f7265736f75726365223a22746573745f3235336433396237363265353465633938363464383163666163613932643863222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a382c2270726f64756374223a2266726565206f6620636861726765222c227072696365223a22342e3530222c22637265617465645f6174223a22323032362d30312d31375430303a35313a34312e3838373132335a222c2273656375726974795f636865636b223a747275657d7d', NULL, NULL, NULL, '0', '0', '2027-01-06 06:03:28.208567+00', '2027-01-06 06:03:28.646892+00', '2027-01-06 06:03:28.208567+00', '1', '1', '2027-01-06 06:03:24.521+00', '019bc96f-bcbf-8fe8-9958-0b05ddbed6a0', '{order}', 'false', NULL, NULL, '0'),
('85aa0594-e007-48a6-9a80-471ee61a158b', 'redrive', 'done', NULL, 'operator', 'the shop is open again', NULL, '{019bc8ca-f13f-8a94-a7c3-b69869646dd1}', NULL, NULL, NULL, NULL, '0', '0', '2027-01-06 06:03:28.712662+00', '2027-01-06 06:03:29.157097+00', '2027-01-06 06:03:28.712662+00', '1', '1', '2027-01-06 06:03:24.682641+00', '019bc8ca-f13f-8a94-a7c3-b69869646dd1', '{order}', 'false', NULL, NULL, '0'),
('89798ef5-9ba3-4634-a84c-ec845e46d96d', 'discard', 'done', NULL, 'operator', 'a test order', NULL, '{019bc901-dfbf-8f2a-b13d-c7b5c0cbdf0f,00000000-0000-4000-8000-000000000001,a3812351-9bc8-87d7-abbc-81313f90e096}', NULL, NULL, NULL, NULL, '0', '0', '2027-01-06 06:03:29.233263+00', '2027-01-06 06:03:29.520728+00', '2027-01-06 06:03:29.233263+00', '3', '3', '2027-01-06 06:03:27.932411+00', 'a3812351-9bc8-87d7-abbc-81313f90e096', '{new-order,order,purchase}', 'false', NULL, NULL, '0'),
('aa743d9b-a919-4cfa-97a8-458f5073cea2', 'discard', 'done', NULL, 'operator', 'by mistake', NULL, '{019bc901-dfbf-83fe-a11f-d89484bd9458}', NULL, NULL, NULL, NULL, '0', '0', '2027-01-06 06:03:29.572848+00', '2027-01-06 06:03:29.727964+00', '2027-01-06 06:03:29.572848+00', '1', '1', '2027-01-06 06:03:24.682641+00', '019bc901-dfbf-83fe-a11f-d89484bd9458', '{order}', 'false', NULL, NULL, '0'),
('7fb31b2d-dbe9-488d-a3f0-65b4335312e1', 'restore', 'done', NULL, 'operator', 'it was a mistake', NULL, '{019bc901-dfbf-83fe-a11f-d89484bd9458}', NULL, NULL, NULL, NULL, '0', '0', '2027-01-06 06:03:29.814534+00', '2027-01-06 06:03:30.025881+00', '2027-01-06 06:03:29.814534+00', '1', '1', '2027-01-06 06:03:24.682641+00', '019bc901-dfbf-83fe-a11f-d89484bd9458', '{order}', 'false', NULL, NULL, '0'),
('5ba134a9-0d21-4188-9e27-fa71c7c2bad8', 'redrive', 'running', NULL, 'operator', NULL, NULL, '{019bc938-ce3f-8298-951c-093ebaad1bdc,019bc8ca-f13f-8207-b9e3-583bf06d9a2e,019bc938-ce3f-875e-b9ba-e65a0f2ae753,019bc96f-bcbf-89b2-878b-1dca05d85d7d}', NULL, '1', NULL, NULL, '0', '0', '2027-01-06 06:03:45.464966+00', NULL, '2027-01-06 06:03:45.464966+00', '4', '1', '2027-01-06 06:03:24.458+00', '019bc96f-bcbf-89b2-878b-1dca05d85d7d', '{order}', 'false', NULL, NULL, '0');
ALTER TABLE ingestion.operations ENABLE TRIGGER USER;

ALTER TABLE ingestion.pairing DISABLE TRIGGER USER;
INSERT INTO ingestion.pairing OVERRIDING SYSTEM VALUE VALUES
('true', 'f5b7f448-5473-8ad0-8876-320c28f440d1', '', '7727566924651043134 28792', '7727566924651043134 28792 1799214382.176603', '{127.0.0.1:11797/test_f0ace3c051574b94a41598498a321568}', '4058');
ALTER TABLE ingestion.pairing ENABLE TRIGGER USER;

ALTER TABLE ingestion.process_reports DISABLE TRIGGER USER;
INSERT INTO ingestion.process_reports OVERRIDING SYSTEM VALUE VALUES
('00000000-0000-0000-0000-000000000000', 'probe', NULL, '2027-01-06 06:03:23.043258+00', '2027-01-06 06:03:23.043258+00'),
('4bb27cfb-bd91-4add-8214-3342a1796c86', 'consumer on host:4306', 'attempt records wait in their queue: the attempt log at postgres://127.0.0.1:1/nowhere is unavailable: connect ECONNREFUSED 127.0.0.1:1', '2027-01-06 06:03:40.023+00', '2027-01-06 06:03:44.039511+00');
ALTER TABLE ingestion.process_reports ENABLE TRIGGER USER;

ALTER TABLE ingestion.processes DISABLE TRIGGER USER;
INSERT INTO ingestion.processes OVERRIDING SYSTEM VALUE VALUES
('c4d2ba06-64b2-4d60-b334-b77603830b07', 'consumer on host:3614', 'true', '{primary,new-order,purchase}', '2027-01-06 06:03:23.93025+00', '10', NULL, NULL, 'ccc50914-7a08-85a8-ae57-6e90267f781e', '2027-01-06 06:03:14.171639+00'),
('6bd92f3c-298c-4197-b6bc-97f1b2e0c1eb', 'consumer on host:4170', 'true', '{primary,new-order,purchase}', '2027-01-06 06:03:35.326211+00', '10', NULL, NULL, 'ccc50914-7a08-85a8-ae57-6e90267f781e', '2027-01-06 06:03:35.326211+00'),
('15256d21-c4a5-4afc-b574-e125be49afb6', 'web on host:3701', 'true', '{}', '2027-01-06 06:03:38.987551+00', '10', NULL, NULL, '1d4b36d9-ade6-8e82-9453-b0ab57751d9b', '2027-01-06 06:03:21.101399+00'),
('372f69b5-c730-4767-9546-519bafa8b8ee', 'consumer on host:4306', 'true', '{primary,new-order,purchase}', '2027-01-06 06:03:40.462296+00', '10', NULL, NULL, 'ccc50914-7a08-85a8-ae57-6e90267f781e', '2027-01-06 06:03:40.462296+00');
ALTER TABLE ingestion.processes ENABLE TRIGGER USER;

ALTER TABLE ingestion.rabbitmq_prefix DISABLE TRIGGER USER;
INSERT INTO ingestion.rabbitmq_prefix OVERRIDING SYSTEM VALUE VALUES
('true', '');
ALTER TABLE ingestion.rabbitmq_prefix ENABLE TRIGGER USER;

ALTER TABLE ingestion.running DISABLE TRIGGER USER;
INSERT INTO ingestion.running OVERRIDING SYSTEM VALUE VALUES
('ca276a8e-5164-8175-9ea2-ca1517a8291b', '6f67eded-f1e9-4fce-b04e-2d6841b30c37', 'purchase', 'storefront', NULL, '0', '3', '2027-01-06 06:03:31.173123+00', '2027-01-06 06:03:41.674123+00'),
('575f5e28-71d4-8aa4-b544-be68d17945cf', 'c2dfb74c-2cc9-4538-bfb4-e69beafd8164', 'purchase', 'storefront', NULL, '0', '2', '2027-01-06 06:03:36.545702+00', '2027-01-06 06:03:47.047702+00');
ALTER TABLE ingestion.running ENABLE TRIGGER USER;

ALTER TABLE ingestion.spot_checks DISABLE TRIGGER USER;
INSERT INTO ingestion.spot_checks OVERRIDING SYSTEM VALUE VALUES
('system_1', '7727566924651043134 27408 00000001, 7727566924651043134 28792 00000001', '0', NULL),
('system_2', '7727566924651043134 27410 00000001, 7727566924651043134 28792 00000001', '0', NULL);
ALTER TABLE ingestion.spot_checks ENABLE TRIGGER USER;

ALTER TABLE ingestion.store_format DISABLE TRIGGER USER;
INSERT INTO ingestion.store_format OVERRIDING SYSTEM VALUE VALUES
('true', '10', '8', '1.8.0');
ALTER TABLE ingestion.store_format ENABLE TRIGGER USER;

ALTER TABLE ingestion.totals DISABLE TRIGGER USER;
INSERT INTO ingestion.totals OVERRIDING SYSTEM VALUE VALUES
('order', 'system_2', 'stored', '1', NULL, NULL, NULL, '1', '0'),
('order', 'system_1', 'stored', '1', NULL, NULL, NULL, '3', '0'),
('order', 'system_2', 'stored', NULL, NULL, NULL, NULL, '0', '151.30'),
('new-order', 'storefront', 'stored', '1', NULL, NULL, NULL, '1', '0'),
('order', 'system_1', 'dead', NULL, 'refused_by_endput', '854b72a6-a6eb-7727-7a59-d14446c93bdc', NULL, '1', '0'),
('order', 'system_1', 'stored', '2', NULL, NULL, NULL, '1', '0'),
('order', 'system_2', 'stored', '2', NULL, NULL, NULL, '3', '0'),
('purchase', 'storefront', 'stored', '1', NULL, NULL, NULL, '1', '0'),
('order', 'system_2', 'dead', NULL, 'refused_by_endput', '854b72a6-a6eb-7727-7a59-d14446c93bdc', NULL, '1', '0'),
('purchase', 'storefront', 'stored', '5', NULL, NULL, NULL, '1', '0'),
('order', 'system_1', 'stored', '1', NULL, NULL, '797399ec-2409-4ff5-bffe-cae5e129768a', '1', '0'),
('order', 'system_1', 'stored', NULL, NULL, NULL, NULL, '0', '155.80'),
('order', 'system_1', 'dead', NULL, 'attempts_exhausted', '21419047-4739-d456-1b53-88e5b8dacb87', NULL, '1', '0'),
('order', 'system_2', 'dead', NULL, 'attempts_exhausted', '21419047-4739-d456-1b53-88e5b8dacb87', NULL, '2', '0'),
('purchase', 'storefront', 'discarded', NULL, 'attempts_exhausted', '1a776d18-9d3c-dbca-cc6e-f18e93dc9867', '89798ef5-9ba3-4634-a84c-ec845e46d96d', '1', '0'),
('new-order', 'ward', 'discarded', NULL, 'refused_by_endput', '72d07423-8727-a616-f660-972aaafd8fdb', '89798ef5-9ba3-4634-a84c-ec845e46d96d', '1', '0'),
('order', 'system_1', 'discarded', NULL, 'attempts_exhausted', '21419047-4739-d456-1b53-88e5b8dacb87', '89798ef5-9ba3-4634-a84c-ec845e46d96d', '1', '0'),
('purchase', 'storefront', 'dead', NULL, 'attempts_exhausted', '1a776d18-9d3c-dbca-cc6e-f18e93dc9867', NULL, '1', '0'),
('new-order', 'ward', 'dead', NULL, 'refused_by_endput', '72d07423-8727-a616-f660-972aaafd8fdb', NULL, '1', '0'),
('order', 'system_1', 'dead', NULL, 'attempts_exhausted', '21419047-4739-d456-1b53-88e5b8dacb87', '85aa0594-e007-48a6-9a80-471ee61a158b', '1', '0'),
('order', 'system_2', 'dead', NULL, 'attempts_exhausted', '21419047-4739-d456-1b53-88e5b8dacb87', '7fb31b2d-dbe9-488d-a3f0-65b4335312e1', '1', '0'),
('order', 'system_1', 'waiting', NULL, NULL, NULL, NULL, '2', '0'),
('order', 'system_2', 'waiting', NULL, NULL, NULL, NULL, '2', '0'),
('new-order', 'storefront', 'waiting', NULL, NULL, NULL, NULL, '1', '0'),
('purchase', 'storefront', 'waiting', NULL, NULL, NULL, NULL, '4', '0'),
('order', 'system_2', 'waiting', NULL, NULL, NULL, '5ba134a9-0d21-4188-9e27-fa71c7c2bad8', '1', '0');
ALTER TABLE ingestion.totals ENABLE TRIGGER USER;

ALTER TABLE ingestion.users DISABLE TRIGGER USER;
INSERT INTO ingestion.users OVERRIDING SYSTEM VALUE VALUES
('operator', '$scrypt$ln=15,r=8,p=3$aToHCq9-_KfmfdtFiMj7aw$C3O0S6SP8c3LjGu2njcvc33OetYE7Qa2ng6nYmzbylU', 'operator', '2027-01-06 06:03:22.108715+00', NULL),
('maria', '$scrypt$ln=15,r=8,p=3$Mvzv35uIWuuTrIPHnBxxgw$twsVH_G-2J5az7esn3SWQMx3ri1AkwKNItoYWArx1w4', 'customer', '2027-01-06 06:03:23.836513+00', NULL);
ALTER TABLE ingestion.users ENABLE TRIGGER USER;

ALTER TABLE ingestion.waiting_work DISABLE TRIGGER USER;
INSERT INTO ingestion.waiting_work OVERRIDING SYSTEM VALUE VALUES
('queue', 'lane_new-order', '""', '1', '00:00:44', '2027-01-06 06:03:45.533313+00', '2027-01-06 06:03:45.533313+00'),
('queue', 'lane_purchase', '""', '1', '00:00:44', '2027-01-06 06:03:45.533313+00', '2027-01-06 06:03:45.533313+00'),
('kind', 'new-order', '"1799215420.605332"', '0', '00:00:44', '2027-01-06 06:03:45.533313+00', '2027-01-06 06:03:45.533313+00'),
('kind', 'order', '"1799215420.605332"', '0', '00:00:44', '2027-01-06 06:03:45.533313+00', '2027-01-06 06:03:45.533313+00'),
('kind', 'purchase', '"1799215420.605332"', '0', '00:00:44', '2027-01-06 06:03:45.533313+00', '2027-01-06 06:03:45.533313+00'),
('depth', 'new-order', '""', '1', '876000:00:00', '2027-01-06 06:03:45.533313+00', '2027-01-06 06:03:45.533313+00'),
('lane', 'new-order', '[1799215405398,null,null,true]', '0', '00:00:44', '2027-01-06 06:03:45.533313+00', '2027-01-06 06:03:45.533313+00'),
('overdue', 'new-order', '"286b45aa-0725-80ba-ace3-6af12f624f3f 0 0"', '0', '00:00:44', '2027-01-06 06:03:45.533313+00', '2027-01-06 06:03:45.533313+00'),
('lane', 'primary', '[1799215422495,null,null,true]', '0', '00:00:44', '2027-01-06 06:03:45.533313+00', '2027-01-06 06:03:45.533313+00'),
('overdue', 'primary', '"019bc7ef-373f-814f-b101-829abe8ee6ba 0 1"', '0', '00:00:44', '2027-01-06 06:03:45.533313+00', '2027-01-06 06:03:45.533313+00'),
('depth', 'purchase', '""', '1', '876000:00:00', '2027-01-06 06:03:45.533313+00', '2027-01-06 06:03:45.533313+00'),
('lane', 'purchase', '[1799215421966,null,null,true]', '0', '00:00:44', '2027-01-06 06:03:45.533313+00', '2027-01-06 06:03:45.533313+00'),
('overdue', 'purchase', '"ca276a8e-5164-8175-9ea2-ca1517a8291b 0 3"', '0', '00:00:44', '2027-01-06 06:03:35.214473+00', '2027-01-06 06:03:45.533313+00'),
('operation', '5ba134a9-0d21-4188-9e27-fa71c7c2bad8', '"0"', '0', '00:00:44', '2027-01-06 06:03:45.533313+00', '2027-01-06 06:03:45.533313+00');
ALTER TABLE ingestion.waiting_work ENABLE TRIGGER USER;

ALTER TABLE ingestion.sessions DISABLE TRIGGER USER;
INSERT INTO ingestion.sessions OVERRIDING SYSTEM VALUE VALUES
('f790da8f-a0af-4682-91fb-05698a50883a', 'operator', '2027-01-06 06:03:23.06+00', '2027-01-06 06:18:23.06+00', '2027-01-06 18:03:23.06+00', NULL),
('661e7003-5072-40b9-af15-ee67e7a1eb1b', 'maria', '2027-01-06 06:03:23.839+00', '2027-01-06 06:18:23.839+00', '2027-01-06 18:03:23.839+00', NULL);
ALTER TABLE ingestion.sessions ENABLE TRIGGER USER;

SELECT setval('ingestion.audit_id_seq', 8);
SELECT setval('ingestion.migrations_id_seq', 98);
SELECT setval('ingestion.sequences_intact', 1);

ALTER TABLE ingestion.arrivals ENABLE ALWAYS TRIGGER label_changed;
ALTER TABLE ingestion.arrivals ENABLE ALWAYS TRIGGER label_new;
ALTER TABLE ingestion.arrivals ENABLE ALWAYS TRIGGER refuse_older_releases;
ALTER TABLE ingestion.messages ENABLE ALWAYS TRIGGER count_changed;
ALTER TABLE ingestion.messages ENABLE ALWAYS TRIGGER count_new;
ALTER TABLE ingestion.sends ENABLE ALWAYS TRIGGER accept_sent;

CREATE OR REPLACE FUNCTION public.count_orders() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path TO ''
AS $function$
declare
  n integer := case tg_op when 'DELETE' then -1 else 1 end;
begin
  if tg_op = 'UPDATE' then
    insert into public.product_changes (message_id, product, price, orders) select message_id, product, price, -1 from before;
    insert into ingestion.totals_changes (kind, source, state, amount)
    select 'order', system, 'stored', -sum(price) from before group by system;
  end if;
  insert into public.product_changes (message_id, product, price, orders) select message_id, product, price, n from changed;
  insert into ingestion.totals_changes (kind, source, state, amount)
  select 'order', system, 'stored', n * sum(price) from changed group by system;
  if n = -1 then
    -- Its source may publish it again.
    delete from ingestion.messages m using changed c where m.message_id = c.message_id and m.state = 'stored';
  end if;
  return null;
end
$function$;

CREATE OR REPLACE FUNCTION public.note_new_order_update() RETURNS trigger LANGUAGE plpgsql
AS $function$
begin
  new.updated_at := now();
  return new;
end
$function$;

CREATE OR REPLACE FUNCTION public.product_key(product text) RETURNS uuid LANGUAGE sql IMMUTABLE PARALLEL SAFE
RETURN (encode(SUBSTRING(sha256(convert_to(product, 'UTF8'::name)) FROM 1 FOR 16), 'hex'::text))::uuid;

CREATE OR REPLACE FUNCTION public.release_stock(purchase uuid) RETURNS void LANGUAGE plpgsql
AS $function$
begin
  perform from catalogue c join reservations r on r.product = c.id where r.message_id = purchase order by c.id for update of c;
  with given_back as (
    update reservations set released = true where message_id = purchase and not released returning product, quantity
  )
  update catalogue c set stock = c.stock + g.quantity from given_back g where c.id = g.product;
end
$function$;

CREATE OR REPLACE FUNCTION public.reserve_stock(purchase uuid, products integer[], quantities integer[]) RETURNS timestamp with time zone LANGUAGE plpgsql SET search_path TO 'public', 'public', '$user', 'ingestion'
AS $function$
declare
  kept_until timestamptz;
begin
  -- In the same order by everybody, so that nobody waits in a circle.
  perform from catalogue where id = any (products) order by id for update;
  select until into kept_until from reservations where message_id = purchase limit 1;
  if found then
    return kept_until;
  end if;
  if not exists (select from catalogue c join unnest(products, quantities) w (id, quantity) using (id) where c.stock < w.quantity) then
    kept_until := now() + interval '15 minutes';
    update catalogue c set stock = c.stock - w.quantity from unnest(products, quantities) w (id, quantity) where c.id = w.id;
  end if;
  insert into reservations
  select purchase, id, quantity, kept_until, kept_until is null from unnest(products, quantities) w (id, quantity);
  return kept_until;
end
$function$;

CREATE TABLE cancellations (
  message_id uuid NOT NULL,
  CONSTRAINT cancellations_pkey PRIMARY KEY (message_id)
);

CREATE TABLE catalogue (
  id integer NOT NULL, name text NOT NULL, price numeric(12,2) NOT NULL, stock integer NOT NULL,
  CONSTRAINT catalogue_pkey PRIMARY KEY (id),
  CONSTRAINT catalogue_price_check CHECK ((price > (0)::numeric)),
  CONSTRAINT catalogue_stock_check CHECK ((stock >= 0))
);

CREATE TABLE invoices (
  message_id uuid NOT NULL, number bigint NOT NULL GENERATED ALWAYS AS IDENTITY, pdf bytea,
  CONSTRAINT invoices_pkey PRIMARY KEY (message_id),
  CONSTRAINT invoices_number_key UNIQUE (number)
);

CREATE TABLE new_orders (
  message_id uuid NOT NULL, medication_id text NOT NULL, sender_user_id text NOT NULL, status text[] NOT NULL,
  created_at timestamp with time zone NOT NULL DEFAULT now(),
  updated_at timestamp with time zone NOT NULL DEFAULT now(),
  CONSTRAINT new_orders_pkey PRIMARY KEY (message_id)
);
CREATE TRIGGER note_new_order_update BEFORE UPDATE ON public.new_orders FOR EACH ROW EXECUTE FUNCTION note_new_order_update();

CREATE TABLE orders (
  message_id uuid NOT NULL, system text NOT NULL, source_id bigint NOT NULL, product text NOT NULL,
  price numeric(14,2) NOT NULL, security_check boolean NOT NULL, created_at timestamp with time zone NOT NULL,
  CONSTRAINT orders_pkey PRIMARY KEY (message_id),
  CONSTRAINT orders_price_check CHECK ((price > (0)::numeric)),
  CONSTRAINT orders_product_check CHECK ((product <> ''::text)),
  CONSTRAINT orders_system_check CHECK (((length(system) >= 1) AND (length(system) <= 63)))
);
CREATE INDEX orders_by_source_id ON public.orders USING btree (source_id);
CREATE INDEX orders_by_time ON public.orders USING btree (created_at, message_id);
CREATE TRIGGER count_corrected AFTER UPDATE ON public.orders REFERENCING OLD TABLE AS before NEW TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION count_orders();
CREATE TRIGGER count_deleted AFTER DELETE ON public.orders REFERENCING OLD TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION count_orders();
CREATE TRIGGER count_stored AFTER INSERT ON public.orders REFERENCING NEW TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION count_orders();
CREATE TRIGGER no_truncate BEFORE TRUNCATE ON public.orders FOR EACH STATEMENT EXECUTE FUNCTION ingestion.refuse_truncate();

CREATE TABLE product_changes (
  message_id uuid NOT NULL, product text NOT NULL, price numeric NOT NULL, orders integer NOT NULL,
  at timestamp with time zone NOT NULL DEFAULT now()
) WITH (autovacuum_vacuum_scale_factor=0, autovacuum_vacuum_threshold=5000);
ALTER TABLE product_changes REPLICA IDENTITY FULL;

CREATE TABLE product_sales (
  key uuid NOT NULL, orders bigint NOT NULL, revenue numeric NOT NULL, last_price numeric NOT NULL,
  last_stored_at timestamp with time zone NOT NULL, last_orders uuid[] NOT NULL,
  CONSTRAINT product_sales_pkey PRIMARY KEY (key)
) WITH (fillfactor=70);
CREATE INDEX product_sales_by_orders ON public.product_sales USING btree (orders, key);

CREATE TABLE products (
  key uuid NOT NULL, product text NOT NULL,
  CONSTRAINT products_pkey PRIMARY KEY (key)
);
CREATE INDEX products_by_name ON public.products USING btree (lower("left"(product, 256)) text_pattern_ops);
CREATE INDEX products_by_words ON public.products USING gin (array_to_tsvector(ingestion.words_of(product)));

CREATE TABLE purchases (
  message_id uuid NOT NULL, customer text NOT NULL, status text NOT NULL, reason text, total numeric(12,2) NOT NULL,
  payment_id text, invoice bigint, ordered_at timestamp with time zone NOT NULL,
  finished_at timestamp with time zone NOT NULL DEFAULT now(),
  CONSTRAINT purchases_pkey PRIMARY KEY (message_id),
  CONSTRAINT purchases_status_check CHECK ((status = ANY (ARRAY['paid'::text, 'refused'::text, 'out_of_stock'::text, 'declined'::text, 'cancelled'::text, 'expired'::text])))
);

CREATE TABLE reservations (
  message_id uuid NOT NULL, product integer NOT NULL, quantity integer NOT NULL, until timestamp with time zone,
  released boolean NOT NULL,
  CONSTRAINT reservations_pkey PRIMARY KEY (message_id, product),
  CONSTRAINT reservations_product_fkey FOREIGN KEY (product) REFERENCES catalogue(id)
);

ALTER TABLE catalogue DISABLE TRIGGER USER;
INSERT INTO catalogue OVERRIDING SYSTEM VALUE VALUES
('2', 'Café em grãos, 500 g', '39.90', '1000'),
('3', 'Chá preto, 20 saquinhos', '12.50', '1000'),
('4', 'Bule de porcelana', '89.00', '1'),
('1', 'Caneca branca', '9.90', '988');
ALTER TABLE catalogue ENABLE TRIGGER USER;

ALTER TABLE invoices DISABLE TRIGGER USER;
INSERT INTO invoices OVERRIDING SYSTEM VALUE VALUES
('b54517eb-cff9-8aad-822d-9dd68089ed3a', '1', E'\\x255044462d312e330a25ffffffff0a372030206f626a0a3c3c0a2f54797065202f506167650a2f506172656e742031203020520a2f4d65646961426f78205b302030203539352e3238203834312e38395d0a2f436f6e74656e74732035203020520a2f5265736f75726365732036203020520a2f55736572556e697420310a3e3e0a656e646f626a0a362030206f626a0a3c3c0a2f50726f63536574205b2f504446202f54657874202f496d61676542202f496d61676543202f496d616765495d0a2f466f6e74203c3c0a2f46312038203020520a3e3e0a2f436f6c6f725370616365203c3c0a3e3e0a3e3e0a656e646f626a0a352030206f626a0a3c3c0a2f4c656e677468203334390a2f46696c746572202f466c6174654465636f64650a3e3e0a73747265616d0a789cb593316ec3300c45779f8217a8fa49531209041e0ab443b702de8a0e89d36c1972ffa5902327011a0771d04e92299ae4e3279940a02726902907731af6cda1e16be697beda9962a29c10c0d4ef9be7372601f5bbe673058001088016800288f53b01c81de18bfaf7e6b56f3eeec8c39242ceee9ee7f3a585314bedecc13c4dc1984fc10c80035803d800180a48573c56d5b2ad28df152b566f598c866066eeb7ca79840d31a4245782ed2e84913349d16b3cb91296bb549fa1dad647526eaff82ac0b19ea9a3a863afca4b06d8ea3dd64cdb7af76a5f03bce9486dfccb16028b6a1081bbdc005fda45f51c5a354a390776fd1d9107800b48198202b93b764bb8c02dd5acf52037923d3204f395ebb1ed326da475c4796cfd49ee69dca53d6fae5c6ef230bd2d1d79e5d01abbc73fa4558bc15928a9852ce725d27f156b2ed94362cd565ea4907131c6c59bf4f085392c0689ee7e7fdd3f7a7338880a656e6473747265616d0a656e646f626a0a31302030206f626a0a285044464b6974290a656e646f626a0a31312030206f626a0a285044464b6974290a656e646f626a0a31322030206f626a0a28443a32303237303130363036303332365a290a656e646f626a0a31332030206f626a0a284661747572612031290a656e646f626a0a392030206f626a0a3c3c0a2f50726f6475636572203130203020520a2f43726561746f72203131203020520a2f4372656174696f6e44617465203132203020520a2f5469746c65203133203020520a3e3e0a656e646f626a0a31342030206f626a0a3c3c0a2f4c656e67746820333330390a2f46696c746572202f466c6174654465636f64650a3e3e0a73747265616d0a789c85560b701be771dedd7be1411e08e20e07e271781c8013011024717738be1f12f8104552a028da8aa9172d4b916d599655bbb52b47529cc4913baedacca48fc954cd8c26a9a76926e94c1d77a643bb55253b4adbc4ae3b93d6b69ad6763b49633b495bb6761213e81c0036b4eb99023377f871f7efeeffedf7edee83671f3a0e3c4c0041e2e4f1b5bba0f9390500e593278fafb5d65701207deafe635beb170060f1beb587cf3497280140e2e3a71e39d15a9b00bedf3f79df830f37d71d2f03c0ef020200c1f36fbcf38df923be91ff822ee607ced36fd9bf916edc0757266b57ea5e768a791d00dc404d6300cccf6a6f03b0e76a57eabbd8a9869ded9f2c007e136f914107e871fa127d899ea51f311e46670e329f649e62bec3b6b17bd9cfb05f676f713e6e88dbcbddc1fd36f76dee273cf165fe127f89bfc9ff9bb047382e7c4eb826bcd8b09fc593108633207cc81b0b08612801d03aad03033e08430a72300587e1243c0c9f872bf0657806aec1b7e00d781b3651c12476e310cee212de891f070824fd4914744111145bb1751b0dcb28952d339b47a5244b7c1e2d5b930dd9b00c45d252ba500a1a25cbcc5aa65152ecac96922595ecb2518a61aab1324ab6626447d1d452bca0a49cf78286cc2b96a9a5045d930dabf1b2dd34a36f3714743c6a29dd969c675a8a574ca3f18fcd6b29cb1c46fb171efe4f94caff1f83b35dd01a3198c3589286f1837b8c8fdcb4757a4de1355d081aa571d40459d315c30a36e3746cb642b74c85d752ba61992da3655b2f099a59a25fdbfc65725dbf5e7afef9d2f5eba5175ea8c92e96f778796f9b8b631933de26b425058118e239b193e758e7cef3bc8fe538246a73f10cf1e86105f2b01c1152de2d30c409c472ed2cefe5188e615962790f4f1cc3b1ba2449ae365e1445512262598658c6ede628b5dd6957d376bbfbc3b653c8b084c8bb7844e479a6f996e0fc851e962777f3b56cdceb6a73b9da90452286e33c2e0eb1d385ace8e558444ee404a21ee2040c089c28323c7979f4d2fa66854ebdf24ae9d6ad52e3baf97a1b27b8589ee3d0cbf3aa2ab124509b9b388604f2722c432e62093d2e8e25ceeb219458161996eb68e3d8889fe57d486e8e9c80882737c72043e49265c9ebf6f97c5ee458963c5ee27fe1c4f351e682d8b0861ff52cceab2a13e190c7f62e1fc7296de413598673b9c9c3f988e779ce27124a3c0f082b00f832ad83dbd196dcf8fab515fc44edbb18acfd7099d6e77e3c57fba6537bf4fa7bf8357c1f7a600c20308646492559e21d1d68ba26325aaa48963946c6102ae506a1441202a531b2ad223a0b590a4e658fdbe678d2cbf3ae61997347b2a544c2dea1a427576d3122328521bfde9d111f8a16123227c6c4f8704fa4842f2ac1684f393272d6c8ec8c4e8b1159943266b230acf9480dd905ceddeeaafd914f89b62f230a816497d60308defa06ced2695000028665cb86acf9a5a0437045442d95b5fc9a77b17ae952381e4e073b231399d1d2226e1c537e75baf69699f7ba47db3ba696300d0853f50d7c0537200610f04b2a19ce91fc86bf756e6c9cdbff5bee603616c925bb5c558eb7254e591cd931da2de346ed4d7d5897fcaa1ec4c5da17d20bb1bdba19e85b1ac322202c00e01cd6a00300b38e90fd9adf500c075c0507d548bec457077c6cc0ea8ea5f1294f6fba7615374653190f204c03e08b7413da006cc36ffb50b70dbf21274f3de9d9713a7b2bfd44edca1cfecb70ef5ee32b9b8fcd39bd60a0be4132dd840440a615b793af525011b2cd0439a72bdb24ab07cdf1d3fbfaacdb4f0d8ccc47a4be8f7557c7b3e9f19552cf2e25a674e60f3c71f8ce276edfd1eeddada895d3d5d953b3e94e11106eab6f6084d6c107607f106de30f42c17635e0ee18947b86aae7349515c65d1e63940e38dc5a0080e7e846a32740c0f06b8c59364a4159e2b554f670b5ea8f8742a9542814c78d5a1b3da924938aa2aacecefefa06fe35014420b5ed54e526398564eb444c8a170c338b7fa6ae1a83fbcbe1b3f7a42ae5145ffbf3ceec682155f15f1e9e11de1bda118a66a68e8e5c7cdc975b184fee28547abb421d78606ccffc682b57df23802040d26f7e285b2ac97ebcdc33624d894ec2424b03dd63dd32c616f70ee66b5fc18dd144b793f4dacb4eccabf50d78117f0ede063bb79dd4bfedf76a3c1c492422e1f8d61daf45e2f1483891a87db6f5039afaa5bfa4759001d0d6044663744d71e20a2886ed2049f77bb8ec335dd7d29cb838f65a92e27f3bb98cdfbdfb68ed068e1e3959eba6f5da1716ab78d766050856eaefd26d740324e87634ce346114c941550fe45044c1af328e022cb3482b815ea35fde7faeaa67aa17573b8c72d1f36c7b5ced12b8a81ae5a68f0c8682e5555a671844f3d0638b339f3a3eea143b3a47849b2f2122f62ddd3dd07fac6a38a88cd437f06dba0961e801c8b49c3a04b51591111c90834213765e925b3ac4b7a3e5aa51aa0ec58d3bcecdfa070e4e155c1df3f6e17b97774ef5cf88e44f5be9586f2af077c5a5512d317e70e4d8538f2e78263c03fb4e94233da7ee9e99ed53c54e6f7ca43716cc96b7f8f4f7b40e12684e14ffabf16c835441c5329852b959d178270afc36b9ca122bcd1b77ad3d724f26df55fd2b63c4db59cc4e2db6abfd5f359677cc68c5f38f5ffc8ccbfdd2e679abfc9ed8b67a57f774290604ee7a019ea51b2042b8c1fa46de75cb41773bff0f5527a65da22b9aece4b6e960f3df0f1d44acf8d376869ed8124433feef1380cfa957f6961078074bdb012de8244ecbf63f70cfc07239dcbc2efb1266e652e3f2b30b9fcd4cad0d37afd9693381d7f469338e804ed5c7bfa19b90746656917c28db869cb4c638ab9915bda9037c4e1f5fd4fb275ead9d0d8eed9ab4120383d9d970523b6ae777164314b3ee3f736f5f9ef5cec594caf2a1a38773fd937169504d7515c71dfcf3f50dfc6fba095e887c501b7653ca8df0537cfea1338fdcf7d003bf727ad99fb6b3f3333e6da07bcf0c1e7efa993ff9d3a79f79eeab93f72ee47ffd77264e2de62e3b2a1905c07fa275700118015b485a49194fffbc305c7b13afd6fe99e6fadd7391cd2350af37bb1cbd44d9c604cd43c66990a0d737f01102471519b3c8b6b8206cb1806d6a24abdb2a1aa53276a7ad712bbd6f77797724a04c660acdb55c982c0c562321652e9b1fb8a4a614396916667705da777afd6a261c538269bb2731b04309fa2aedc194e3f7407d03ff81d6210360374497cda3358e8266256527012ab3cdf30f5343b9d0f2eeb9df2c4ebe80c7bfa8a576544ad1ece481fe9ed988ac8c0f497a39315d897dafe0998bfd384602468c999ef2fe4155f4ce787d4e2da9bf4b76ab9618fea661cbe9744de4f1fbd5e4e86de6a3e797e5dc786e699ad66b3de30787a367cee29bb58ab5bb47fad80940e804a02e5a07010035bfe6d7ac2475bdbafc2a097476f3329d9d73ea0c0015e80674427cfb2c2128018dd1fd5aabd23467e695ecb1eee2f278f68ea9beafad5dbb73f9e9f668581116a7ee98a36f082ea93867ed3be1cfd4dec2a2af769d1e25a25aad325b9e066060befe7bf80693800c14c102508ae800a5f88b8c65966dcb905574b2a8cb0e90bc206b01b348ba3c868c14542c11ffc35e0947a4a9923a5c8c2eedab1893e19034908b8ff5abb7af54aef8a3d96071f81dbbdbcab7a15fdcdd26218abe54ef4461f6a077f500f9daa63d3e7ab723d337915f3c2e1ec46028ab86bcff290ce2957c39f81a3fe430deac6fe0bf36ea5ede617ca3213b5915f431c66e36b4562f2d9b2df69bd1f252f9c459a7e6750e1dda95734526adeedd0389e53da3fdd33ef2a7eccc68057fd0b76f24f5e9871ff8c30727dd13eed2fcda60a22b62ce0fcecc24c2ed9237bdcb5217002157bf17fe18d620d0aa175bced17264d79fe88aeb52221be84a6b6e9714c987d4422e5dd6bb785d1c5699888372a5be81ff483741030ba61a566c0760e724cdb46ed1b44819075f11b7ea3723a9a48c616b5aacec9ceeca27030e2d7395deb03912eed5a46879b1d4376784714f482f4546cd8e446fbcaba8c9ef04337de19efc782192537d4f8d1fcafa923933a54f14c3a1dc9036787bce972ed85a7ec68845fb26fbd49e8c2aa6f667438544c017ebc14bd17c2ad6ae55ba0dbb339a018439f8227e9d38f00204145b11144117745bbf70fe8271febc71e18279f13c71172e58e72f98172f1a9ffc84a34ea7d65e2580e807278f5661d89aa6f0aabaaf67a86a2867eeeedb15519481c4659f36984b0f7626834ab3d8fac4a976df5f64a7ac445074a6a1fabbf856638a529dbe2037268c5619d403295e901b65c621c342955566726b6b171f1c5855be531a1303e5586549547b69fda7b1c4a38f7dea5248c42b03c6fb5eefd1137aa52feac43d42c3708b5e021620a0e99671abe7978ed0f04519e84750220e56f027a0e33278290253b81f16d00b404998a66118c034dc866db080ef433f69b000afc12aa3c00a5d86154ac20885a11fbde0a610f45312c62809794ac268c3e69741a7241ca0276185f2d049cb8d3df32dfb26bc0e394a42057f0a73781dfa290a0b188291ff01b45e14a10a656e6473747265616d0a656e646f626a0a31352030206f626a0a3c3c0a2f54797065202f466f6e7444657363726970746f720a2f466f6e744e616d65202f425a5a5a5a5a2b505453616e732d526567756c61720a2f466c61677320340a2f466f6e7442426f78205b2d333535202d3234352031303933203939335d0a2f4974616c6963416e676c6520300a2f417363656e7420313031380a2f44657363656e74202d3237360a2f436170486569676874203730300a2f58486569676874203530300a2f5374656d5620300a2f466f6e7446696c6532203134203020520a3e3e0a656e646f626a0a31362030206f626a0a3c3c0a2f54797065202f466f6e740a2f53756274797065202f434944466f6e7454797065320a2f42617365466f6e74202f425a5a5a5a5a2b505453616e732d526567756c61720a2f43494453797374656d496e666f203c3c0a2f5265676973747279202841646f6265290a2f4f72646572696e6720284964656e74697479290a2f537570706c656d656e7420300a3e3e0a2f466f6e7444657363726970746f72203135203020520a2f57205b30205b3735302035313720343936203333392035333920333430203236372035343520353731203239322032363820353038203534372032313920373931203635342035343520353338203236372035333620353435203534352035343520343936203432312035343520363532203535352035393520353435203236372035343520323235203534352035303520343531203534305d5d0a2f434944546f4749444d6170202f4964656e746974790a3e3e0a656e646f626a0a31372030206f626a0a3c3c0a2f4c656e677468203331380a2f46696c746572202f466c6174654465636f64650a3e3e0a73747265616d0a789c5d523d6fc32010ddf91537b64364823fd24a96a5ca593cf4437533551d081c16528d112683ff7d65ce4daa0ef0f4e0bdbbe38eaced8e9db311b2b730a91e2318eb74c079ba048570c6c13ab617a0ad8a1b4bbb1aa56759db1dfb658e3876ce4c50d70c207bc7c1ce312c70f7a4a733deaf67af4163b06e80bb53dba793fee2fd378ee82270d634a0d1b0ac7d96fe458e0859b2ee3a8d2edab8ec4e6d7f537c2c1e4124bea792d4a471f65261906e405673ce79531b634cc3d0e97fd79be96cfeaaa1e65c140d7cde685125a8f6090e05414920c841ca9c24454e0645f04840860a492949a9092866be25225691a432744789f22dd12101123b50be9ca0a444254529c5f54935e772b35349820acc1f12688a596dc58be66bedd96f77d6f6ada3be8e465d424017d37f48e35807611d5ebf8c9ffcea4aeb073375a6e20a656e6473747265616d0a656e646f626a0a382030206f626a0a3c3c0a2f54797065202f466f6e740a2f53756274797065202f54797065300a2f42617365466f6e74202f425a5a5a5a5a2b505453616e732d526567756c61720a2f456e636f64696e67202f4964656e746974792d480a2f44657363656e64616e74466f6e7473205b3136203020525d0a2f546f556e69636f6465203137203020520a3e3e0a656e646f626a0a342030206f626a0a3c3c0a3e3e0a656e646f626a0a332030206f626a0a3c3c0a2f54797065202f436174616c6f670a2f50616765732031203020520a2f4e616d65732032203020520a2f4c616e67202870742d4252290a3e3e0a656e646f626a0a312030206f626a0a3c3c0a2f54797065202f50616765730a2f436f756e7420310a2f4b696473205b37203020525d0a3e3e0a656e646f626a0a322030206f626a0a3c3c0a2f4465737473203c3c0a20202f4e616d6573205b0a5d0a3e3e0a3e3e0a656e646f626a0a787265660a302031380a303030303030303030302036353533352066200a30303030303035343637203030303030206e200a30303030303035353234203030303030206e200a30303030303035333931203030303030206e200a30303030303035333730203030303030206e200a30303030303030323434203030303030206e200a30303030303030313337203030303030206e200a30303030303030303135203030303030206e200a30303030303035323232203030303030206e200a30303030303030373738203030303030206e200a30303030303030363635203030303030206e200a30303030303030363930203030303030206e200a30303030303030373135203030303030206e200a30303030303030373531203030303030206e200a30303030303030383637203030303030206e200a30303030303034323530203030303030206e200a30303030303034343634203030303030206e200a30303030303034383331203030303030206e200a747261696c65720a3c3c0a2f53697a652031380a2f526f6f742033203020520a2f496e666f2039203020520a2f4944205b3c39623235623136366635313733393835663338623163343837386431326137373e203c39623235623136366635313733393835663338623163343837386431326137373e5d0a3e3e0a7374617274787265660a353537310a2525454f460a');
ALTER TABLE invoices ENABLE TRIGGER USER;

ALTER TABLE new_orders DISABLE TRIGGER USER;
INSERT INTO new_orders OVERRIDING SYSTEM VALUE VALUES
('2183fe83-761d-8787-aa29-b95c3022bdda', 'aspirin', 'ward 3', '{PENDING}', '2027-01-06 06:03:25.491516+00', '2027-01-06 06:03:25.491516+00');
ALTER TABLE new_orders ENABLE TRIGGER USER;

ALTER TABLE orders DISABLE TRIGGER USER;
INSERT INTO orders OVERRIDING SYSTEM VALUE VALUES
('019bc894-02bf-8aed-a4f6-2d371a2e1f9c', 'system_2', '4', 'Teapot', '89.00', 'true', '2026-01-16 20:51:41.887123+00'),
('019bc7ef-373f-82f1-9388-49da1ade073e', 'system_1', '1', 'Café em grãos, 500 g', '39.90', 'true', '2026-01-16 17:51:41.887123+00'),
('019bc826-25bf-8332-93e8-82a0f17281f8', 'system_1', '2', '中文 "tea"', '12.50', 'true', '2026-01-16 18:51:41.887123+00'),
('019bc894-02bf-8189-be79-3d577625abba', 'system_1', '4', 'Teapot', '89.00', 'true', '2026-01-16 20:51:41.887123+00'),
('019bc7ef-373f-87f4-a0bb-7a46ce03dd89', 'system_2', '1', 'Café em grãos, 500 g', '39.90', 'true', '2026-01-16 17:51:41.887123+00'),
('019bc826-25bf-8d74-8bbe-fa96252336ff', 'system_2', '2', '中文 "tea"', '12.50', 'true', '2026-01-16 18:51:41.887123+00'),
('019bc85d-143f-8848-8720-5a3526de163b', 'system_2', '3', 'Mug', '9.90', 'true', '2026-01-16 19:51:41.887123+00'),
('019bc85d-143f-8737-a9a5-446011a3e33f', 'system_1', '3', 'Mug', '9.90', 'true', '2026-01-16 19:51:41.887123+00'),
('019bc96f-bcbf-8fe8-9958-0b05ddbed6a0', 'system_1', '8', 'free of charge', '4.50', 'true', '2026-01-17 00:51:41.887123+00');
ALTER TABLE orders ENABLE TRIGGER USER;

ALTER TABLE product_sales DISABLE TRIGGER USER;
INSERT INTO product_sales OVERRIDING SYSTEM VALUE VALUES
('4959d257-c099-a400-6561-8dd2e2dcf686', '2', '178.00', '89.00', '2027-01-06 06:03:24.428118+00', '{019bc894-02bf-8189-be79-3d577625abba,019bc894-02bf-8aed-a4f6-2d371a2e1f9c}'),
('597a4f86-09c8-24c2-be7a-d4c48dd3dfd3', '2', '25.00', '12.50', '2027-01-06 06:03:24.611376+00', '{019bc826-25bf-8d74-8bbe-fa96252336ff,019bc826-25bf-8332-93e8-82a0f17281f8}'),
('a2d3c233-70b7-cd49-b8dd-5fa092845418', '2', '79.80', '39.90', '2027-01-06 06:03:24.611376+00', '{019bc7ef-373f-87f4-a0bb-7a46ce03dd89,019bc7ef-373f-82f1-9388-49da1ade073e}'),
('c173b5b5-4948-0c7b-cabf-f299ba1a3c9c', '2', '19.80', '9.90', '2027-01-06 06:03:24.682641+00', '{019bc85d-143f-8737-a9a5-446011a3e33f,019bc85d-143f-8848-8720-5a3526de163b}'),
('f91e0c5b-9e2b-5ec3-8271-6ed913efeb13', '1', '4.50', '4.50', '2027-01-06 06:03:28.596599+00', '{019bc96f-bcbf-8fe8-9958-0b05ddbed6a0}');
ALTER TABLE product_sales ENABLE TRIGGER USER;

ALTER TABLE products DISABLE TRIGGER USER;
INSERT INTO products OVERRIDING SYSTEM VALUE VALUES
('4959d257-c099-a400-6561-8dd2e2dcf686', 'Teapot'),
('597a4f86-09c8-24c2-be7a-d4c48dd3dfd3', '中文 "tea"'),
('a2d3c233-70b7-cd49-b8dd-5fa092845418', 'Café em grãos, 500 g'),
('c173b5b5-4948-0c7b-cabf-f299ba1a3c9c', 'Mug'),
('f91e0c5b-9e2b-5ec3-8271-6ed913efeb13', 'free of charge');
ALTER TABLE products ENABLE TRIGGER USER;

ALTER TABLE purchases DISABLE TRIGGER USER;
INSERT INTO purchases OVERRIDING SYSTEM VALUE VALUES
('9213e0ac-8e5e-89cf-a0c2-6f7df0a1d9ab', 'Rui', 'refused', 'there is no product 99', '19.80', NULL, NULL, '2027-01-06 06:03:25.168+00', '2027-01-06 06:03:25.549324+00'),
('b54517eb-cff9-8aad-822d-9dd68089ed3a', 'Maria', 'paid', NULL, '19.80', 'pay_1', '1', '2027-01-06 06:03:24.863+00', '2027-01-06 06:03:27.41393+00');
ALTER TABLE purchases ENABLE TRIGGER USER;

ALTER TABLE reservations DISABLE TRIGGER USER;
INSERT INTO reservations OVERRIDING SYSTEM VALUE VALUES
('b54517eb-cff9-8aad-822d-9dd68089ed3a', '1', '2', '2027-01-06 06:18:25.61529+00', 'false'),
('a3812351-9bc8-87d7-abbc-81313f90e096', '1', '2', '2027-01-06 06:18:27.561608+00', 'false'),
('b8648b90-988b-8725-9441-c4ca5b80f8ae', '1', '2', '2027-01-06 06:18:27.611086+00', 'false'),
('ca276a8e-5164-8175-9ea2-ca1517a8291b', '1', '2', '2027-01-06 06:18:30.890972+00', 'false'),
('575f5e28-71d4-8aa4-b544-be68d17945cf', '1', '1', '2027-01-06 06:18:36.495403+00', 'false'),
('67ee29dd-cfb8-805f-a62d-433634a68fa0', '1', '3', '2027-01-06 06:18:41.8272+00', 'false');
ALTER TABLE reservations ENABLE TRIGGER USER;

SELECT setval('public.invoices_number_seq', 1);

SET check_function_bodies = off;

CREATE SCHEMA ingestion;

CREATE SEQUENCE ingestion.send_slots INCREMENT -1 MINVALUE -2147483648 MAXVALUE -1 START -1 CACHE 1 CYCLE;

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
  -- `created` reads `judged` one row at a time. So each verdict sees the rows before it, and locks and inserts share one ascending order.
  -- No other part may read ahead: `summary` depends on `created`, and PostgreSQL runs the two unreferenced inserts last.
  -- A single message pays for the startup of every node and expression here, so rare cases belong in functions.
  with judged as materialized (
    select *, case when not has_keys then 'unused'
                   when kind = '' then ingestion.cancel_at_commit(id)::text
                   else coalesce(nullif(ingestion.state_of_key(id), 'canceled'), ingestion.reuse_at_commit(sorted, moment)) end as verdict
      from (
        select id, call, nth, has_keys, case when at > moment then at else '-infinity' end as at, kind, lane, decode(body, 'base64') as body,
               traceparent, ingestion.storable(title) as title, coalesce(ingestion.storable("group"), '') as group_key, priority, debounce
          from unnest(spots) with ordinality as i (spot, call)
         cross join lateral (select *, ingestion.registered_lane(kind) as lane from ingestion.sends where ctid = i.spot offset 0) c
         cross join lateral rows from (
           json_to_recordset(c.messages::json) as (id uuid, body text, traceparent text, title text, "group" text, at timestamptz, priority integer, debounce json)
         ) with ordinality as j (id, body, traceparent, title, "group", at, priority, debounce, nth)
         order by id, call, nth) sorted
  ), created as (
    insert into ingestion.messages (message_id, kind, source, state, title, lane, group_key, due_at, priority, debounce, first_seen_at, changed_at)
    select id, kind, 'ingestion:send-in', 'waiting', title, coalesce(lane, 'primary'), group_key, greatest(at, moment), priority, debounce, moment, moment
      from judged where verdict = 'unused'
        on conflict (message_id) do nothing returning message_id
  ), summary as materialized (
    select s.* from (select array_agg(message_id) as ids from created) c, lateral (
      select ingestion.sum_up_calls(ids, array_agg(id) filter (where verdict = 'unused'), array_agg(id) filter (where verdict = 'reused'),
                                    count(*) filter (where verdict = 'taken')) as superseded,
             jsonb_object_agg(id, call) filter (where kind = '') as last_cancels, array_agg(lane) filter (where nth = 1) as lanes
        from judged) s
  ), bodies as (
    insert into ingestion.message_bodies (message_id, traceparent, body)
    select id, traceparent, body from judged where verdict = 'unused' and not (select superseded from summary) ? id::text
  ), entries as (
    -- If no consumer has had the kind yet, the entry waits outside all lanes for `claim_sent`.
    insert into ingestion.arrivals (lane, at, message_id, stream, debounce_hash)
    select coalesce(lane, '?' || kind), at, id, ingestion.stream_of(at, group_key, priority, debounce), ingestion.debounce_hash(debounce) from judged
     where (verdict = 'reused' or verdict = 'unused' and not (select superseded from summary) ? id::text)
       and call > coalesce(((select last_cancels from summary) -> id::text)::bigint, 0)
     order by call, nth
  )
  select lanes into known_lanes from summary where superseded is not null;

  delete from ingestion.sends where ctid = any (spots);
  -- Transactions that notify commit one at a time, so only one of several concurrent senders does. Consumers poll again for the others.
  foreach of_lane in array coalesce(known_lanes, '{}') loop
    if pg_try_advisory_xact_lock(hashtextextended('ingestion.sent ' || of_lane, 0)) then ignored := pg_notify('ingestion_sent', of_lane); end if;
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
    -- The caller has made its constraints immediate. Deferring the trigger in every call instead would search the catalog each time.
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
  ignored := ingestion.accept_calls(spots || new.ctid);
  return null;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.advance_debounced(known bigint, most integer) RETURNS bigint LANGUAGE plpgsql SET enable_sort TO 'off'
AS $function$
declare
  newest bigint;
begin
  if not pg_try_advisory_xact_lock(hashtextextended('ingestion.debounced', 0)) then return known; end if;
  newest := (select coalesce(moved_to, n) + 0 from ingestion.debounced where coalesce(moved_to, n) + 0 >= known order by 1 desc limit 1);
  -- A message that waits for hours must not hold the cursor back.
  update ingestion.debounced set moved_to = newest where ctid = any (array(
    select ctid from ingestion.debounced where coalesce(moved_to, n) + 0 between known and newest - 300
     order by coalesce(moved_to, n) + 0 limit most for update skip locked));
  return coalesce((select coalesce(moved_to, n) + 0 from ingestion.debounced where coalesce(moved_to, n) + 0 >= known order by 1 limit 1), known);
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.behind(id uuid, most integer) RETURNS SETOF uuid LANGUAGE sql STABLE
AS $function$
  select e.message_id from ingestion.line h cross join lateral (
    select message_id from ingestion.line
     where lane = h.lane and group_key = h.group_key and lease is null and place > h.place order by place limit most
  ) e where h.message_id = id
$function$;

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
  -- If a `store` canceled a message that its own transaction settles, that transaction would be rolled back and repeated forever.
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
  if not has_table_privilege(coalesce(nullif(current_setting('role'), 'none')::name, session_user), 'ingestion.sends', 'insert') then
    raise insufficient_privilege using message = 'permission denied for table sends';
  end if;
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
         -- A job that has timed out keeps its lease for a while, but a lease allows only one start.
         and (e.job_lease = e.lease and (e.job_cycle, e.job_attempt) < (m.cycle, m.attempt)
              and (m.cycle, m.attempt) = (seen_cycle, seen_attempt)) is not true);
  elsif m.state = 'waiting' then
    -- Outside the scheduler, nothing shows that an attempt has started. But none starts before it is due.
    may_run := m.due_at < clock_timestamp() + interval '5 s' or (m.cycle, m.attempt) is distinct from (seen_cycle, seen_attempt);
  end if;

  if not may_run then
    perform ingestion.mark_canceled(m, actor, 'canceled by ' || actor, cause, coalesce(new_title, m.title), false);
    if m.lane is not null then
      perform ingestion.release_leases(l, clock_timestamp(), null, null, array[id]);
    end if;
  end if;

  result := case when m.state is null then 'unknown' when not may_run or m.reason = 'canceled' then 'canceled' else 'too_late' end;
  update ingestion.commands set outcome = result, frees_key = result = 'canceled'
   where message_id = id and action = 'cancel' and issued = of_issued;
  return result;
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
  loop
    execute statement;
  end loop;
end
$procedure$;

CREATE OR REPLACE FUNCTION ingestion.count_messages() RETURNS trigger LANGUAGE plpgsql
AS $function$
declare
  filtered constant uuid := 'ffffffff-ffff-ffff-ffff-ffffffffffff';
  of_kind text;
  outdated uuid[];
begin
  if tg_op = 'DELETE' then
    if ingestion.has_waits() then
      insert into ingestion.wait_changes (ended) select array_agg(message_id) from old_rows where state <> 'stored' having count(*) > 0;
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
    -- No poll reads the entries that wait for `claim_sent`.
    if not starts_with(of_lane, '?') then perform ingestion.lock_any_lane(of_lane collate "default"); end if;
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

CREATE OR REPLACE FUNCTION ingestion.end_wait(of_wait uuid, is_up boolean, culprit uuid) RETURNS boolean LANGUAGE plpgsql SET plan_cache_mode TO 'force_generic_plan' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET jit TO 'off'
AS $function$
declare
  has_closed boolean;
begin
  perform ingestion.lock_waits();
  with entries as materialized (
    select distinct on (nth) * from ingestion.awaited_states where wait_id = of_wait
     order by nth, has_ended desc, state = 'stored' desc nulls last, choice
  ), closed as (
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
    with active as materialized (
      select j.id, coalesce(j.due_at, j.started_at) as at from ingestion.running r
       cross join lateral (select * from ingestion.jobs where id = r.message_id limit 1) j
       where j.state = 'running' and ($1 is null or j.kind = any ($1))
         and ($3 is null or (select group_key from ingestion.messages where message_id = j.id) = $3)
    )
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

CREATE OR REPLACE FUNCTION ingestion.first_waiting(of_lane text, of_key text, spans int8multirange, most bigint) RETURNS TABLE(spot tid, place bigint, until timestamp with time zone) LANGUAGE sql STABLE
AS $function$
  select e.* from (select unnest(spans)) s (span) cross join lateral (
    select ctid, place, until from ingestion.line
     where lane = of_lane and group_key = of_key and lease is null and place >= lower(span) and place < upper(span) order by place limit most
  ) e limit most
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

CREATE OR REPLACE FUNCTION ingestion.has_waits() RETURNS boolean LANGUAGE plpgsql
AS $function$
begin
  return pg_relation_size('ingestion.waits') > 0
      or not pg_try_advisory_xact_lock_shared(hashtextextended('ingestion.unreported', 0))
      or pg_relation_size('ingestion.waits') > 0;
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

CREATE OR REPLACE FUNCTION ingestion.label_entry() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan TO 'off'
AS $function$
declare
  m record;
begin
  new.xid := pg_current_xact_id();
  if new.stream is null then
    select group_key, priority, debounce into m from ingestion.messages where message_id = new.message_id;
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
  running := (select count(*) from ingestion.leases_of_lane(c.lane, c.leases_from, 'infinity'));
  -- With many groups, one scan of the index is faster, even if it passes finished messages.
  queued := (select count(*) from ingestion.due_entries(c, now())) + case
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

CREATE OR REPLACE FUNCTION ingestion.leases_of_lane(of_lane text, since timestamp with time zone, latest timestamp with time zone) RETURNS TABLE(spot tid, until timestamp with time zone, lapses integer, has_job boolean) LANGUAGE sql STABLE
AS $function$
  select ctid, case when lease is not null then until end, lapses, lease is not distinct from job_lease from ingestion.line
   where lane = of_lane and case when lease is not null then until end between since and latest order by 2
$function$;

CREATE OR REPLACE FUNCTION ingestion.lock_for_store() RETURNS void LANGUAGE plpgsql
AS $function$
begin
  perform from ingestion.messages where message_id = any (
    current_setting('ingestion.settling')::uuid[] || array(select (messages::json -> 0 ->> 'id')::uuid from ingestion.sends where kind = '')
  ) order by message_id for update;
  -- The count was lost when the session was reset after each `store`.
  perform set_config('ingestion.calls', count(*)::text, true) from ingestion.sends;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.lock_waits() RETURNS void LANGUAGE sql
RETURN pg_advisory_xact_lock(hashtextextended('ingestion.waits'::text, (0)::bigint));

CREATE OR REPLACE FUNCTION ingestion.look_again(ids uuid[]) RETURNS void LANGUAGE plpgsql
AS $function$
begin
  insert into ingestion.arrivals (lane, at, message_id)
  select m.lane, case when m.due_at > clock_timestamp() then m.due_at else '-infinity' end, m.message_id
    from unnest(ids) with ordinality as i (id, nth)
   cross join lateral (select * from ingestion.messages where message_id = i.id limit 1) m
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

CREATE OR REPLACE FUNCTION ingestion.new_places(size integer) RETURNS bigint[] LANGUAGE plpgsql SECURITY DEFINER SET search_path TO 'pg_catalog', 'pg_temp'
AS $function$
begin
  return array(select nextval('ingestion.line_place_seq') from generate_series(1, size));
end
$function$;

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
  -- A consumer may have come in the meantime. Release 1.3.0 registers its kinds only in table `lanes`.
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
  perform ingestion.detach_entries(array[id], array[m.lane, '?' || m.kind]);
  insert into ingestion.arrivals (lane, at, message_id, sent_at)
  select new_lane, coalesce(scheduled, '-infinity'), id, sent where new_lane is not null;
  return true;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.report_jobs(lane_name text, ids uuid[], leases bigint[], cycles integer[], attempts integer[], elapsed_ms integer[], fractions real[], steady boolean[]) RETURNS SETOF uuid LANGUAGE plpgsql SET plan_cache_mode TO 'force_generic_plan' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET jit TO 'off'
AS $function$
declare
  l ingestion.lanes := ingestion.lock_lane(lane_name);
  c constant ingestion.cursors := ingestion.cursor_of(lane_name);
  probes record;
begin
  update ingestion.line e
     set job_lease = j.lease, job_cycle = j.cycle, job_attempt = j.attempt, job_progress = j.fraction,
         job_started_at = case when e.job_lease = j.lease then e.job_started_at else now() - j.elapsed * interval '1 ms' end
    from unnest(ids, leases, cycles, attempts, elapsed_ms, fractions) as j (id, lease, cycle, attempt, elapsed, fraction)
   cross join lateral (select ctid as spot from ingestion.line where message_id = j.id limit 1) found_entry
   where e.ctid = spot and e.lease is not distinct from j.lease and e.lane = l.name
     and (e.job_lease, e.job_progress) is distinct from (j.lease, j.fraction);
  -- A probe that keeps running has reached its service, so its group need not stay held for hours.
  select array_agg(j.id) as ids, array_agg(j.lease) as leases, array_agg(e.group_key) as keys into probes
    from unnest(ids, leases, steady) as j (id, lease, is_steady)
   cross join lateral (select * from ingestion.line where message_id = j.id limit 1) e
   cross join lateral ingestion.find_group(c, e.group_key) g
   where j.is_steady and g.probe_lease = j.lease;
  if probes.ids is not null then
    perform ingestion.end_holds(c, probes.ids, probes.leases);
    perform ingestion.refresh_groups(l, clock_timestamp(), probes.keys, null, null);
  end if;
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

CREATE OR REPLACE FUNCTION ingestion.reuse_at_commit(s record, moment timestamp with time zone) RETURNS text LANGUAGE plpgsql
AS $function$
declare
  old_lanes constant text[] := nullif(current_setting('ingestion.old_lanes', true), '')::text[];
begin
  perform set_config('ingestion.old_lanes', array(select distinct unnest(old_lanes || array[lane, '?' || kind]))::text, true)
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
  update ingestion.messages
     set kind = new_kind, lane = new_lane, group_key = new_group, state = 'waiting', due_at = new_due_at,
         -- The attempts of the canceled message keep their positions in the attempt log, and one that still runs cannot be settled.
         cycle = cycle + (attempt > 0 or may_run)::integer, attempt = 0, deaths = 0, revision = revision + 1, first_seen_at = moment, changed_at = moment,
         died_at = null, reason = null, error_kind = null, error_message = null, error_stack = null, cause_key = null,
         failures = null, follows_failure = null, operation = null, owner = null, request_hash = null, reused_as = null,
         title = new_title, priority = new_priority, debounce = new_debounce
   where message_id = id;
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
  -- Children tend to end in order, so this usually stops at its first row.
  perform from ingestion.awaited_states where wait_id = w.id group by nth having not bool_or(has_ended) order by nth desc limit 1;
  if found then
    if may_deadlock then culprit := ingestion.find_deadlock(w); end if;
    if culprit is null then return 'waits'; end if;
  end if;
  perform from ingestion.messages where message_id = of_waiter for update skip locked;
  if not found then return 'locked'; end if;
  if not exists (select from ingestion.open_waits where id = w.id) then return 'none'; end if;
  return case when ingestion.end_wait(w.id, culprit is not null, culprit) then 'woken' else 'waits' end;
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

  for w in
    select waiter, bool_or(is_queued) as is_queued from (values (ended_ids, false), (queued_ids, true)) c (ids, is_queued), lateral (
      select waiter from ingestion.waits where waiter = any (ids)
       union all
      select waiter from ingestion.waits where id = any (array(select wait_id from ingestion.awaited where message_id = any (ids)))
    ) affected group by waiter
  loop
    if ends_at is null then
      -- Any number of messages can wait for one event.
      ends_at := clock_timestamp() + interval '250 ms';
      is_complete := pg_try_advisory_xact_lock(hashtextextended('ingestion.unreported', 0));
    end if;
    verdict := case when clock_timestamp() < ends_at then ingestion.review_waiter(w.waiter, w.is_queued) else 'skipped' end;
    has_more := has_more or verdict = 'skipped';
    if verdict = 'woken' then
      woken := array_append(woken, w.waiter);
    elsif verdict in ('skipped', 'locked') or verdict = 'waits' and not is_complete then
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
  if m.state = 'waiting' and m.debounce is not null then
    -- Its wait may not have begun yet.
    update ingestion.messages set debounce = json_build_object('key', debounce -> 'key', 'wait', 0) where message_id = id;
  end if;
  if m.state = 'waiting' and m.group_key <> '' then
    has_effect := ingestion.wake_group(ingestion.lock_any_lane(m.lane), m.group_key collate "default");
  end if;
  -- A retry outside the scheduler joins it, which turns its ticket into a wake-up. It stays outside if that ticket may be about to start it.
  if m.due_at > clock_timestamp() + (case when m.lane is null then interval '5 s' else '0' end)
     and (m.lane is not null or (m.cycle, m.attempt) = (seen_cycle, seen_attempt)) then
    -- Without the lock, a poll could release the previous attempt with the old time, and ignore the pending entry because of that lease.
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
  end if;

  result := case when m.state is null then 'unknown' when m.state = 'waiting' then 'due' else 'too_late' end;
  update ingestion.commands set outcome = result where message_id = id and action = 'run_now' and issued = of_issued;
  return result;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.runnable_messages(lane_name text) RETURNS integer LANGUAGE plpgsql SET plan_cache_mode TO 'force_generic_plan' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET jit TO 'off'
AS $function$
declare
  c constant ingestion.cursors := ingestion.cursor_of(lane_name);
  l ingestion.lanes;
  expired integer;
begin
  select * into l from ingestion.lanes where name = lane_name;
  if l.paused_at is not null then return 0; end if;
  expired := (select count(*) from ingestion.leases_of_lane(c.lane, c.leases_from, now()));
  return expired + (select count(*) from (
    select from ingestion.due_entries(c, now())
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

CREATE OR REPLACE FUNCTION ingestion.send_in(kind text, messages text, keys integer) RETURNS void LANGUAGE plpgsql
AS $function$
declare
  calls constant text := concat('0', current_setting('ingestion.calls', true))::integer + 1;
  ignored text;
begin
  ignored := set_config('ingestion.calls', 'inserting', true);
  insert into ingestion.sends values (kind, messages, keys > 0);
  -- A rollback to a savepoint restores this count along with the table.
  ignored := set_config('ingestion.calls', calls, true);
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
  saved constant text[] := string_to_array(current_setting('ingestion.wait_cursor', true), ' ');
  expires numeric := extract(epoch from now()) + 300;
  next_xid xid8 := '0';
  open_xids xid8[] := '{}';
  last_xid xid8;
  seen pg_snapshot;
begin
  if saved[1]::numeric > extract(epoch from now()) then
    expires := saved[1];
    next_xid := saved[2];
    open_xids := saved[3];
  end if;
  with changes as (
    delete from ingestion.wait_changes where ctid = any (array(
      select ctid from (
        (select ctid, xid, n from ingestion.wait_changes where xid = any (open_xids) order by xid, n limit quota)
        union all
        (select ctid, xid, n from ingestion.wait_changes where xid >= next_xid order by xid, n limit quota)
      ) c order by xid, n limit quota))
    returning *
  )
  select count(*), array(select unnest(ended) from changes), array(select unnest(queued) from changes), max(xid), pg_current_snapshot()
    into taken, ended_ids, queued_ids, last_xid, seen from changes;

  next_xid := least(pg_snapshot_xmax(seen), case when taken = quota then greatest(next_xid, last_xid) end);
  open_xids := array(
    select xid from (
      select pg_snapshot_xip(seen) union select pg_current_xact_id_if_assigned()
       union select xid from unnest(open_xids) xid where taken = quota and xid >= last_xid
    ) o (xid) where xid < next_xid);
  perform set_config('ingestion.wait_cursor', concat_ws(' ', expires, next_xid, open_xids), false);
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.turn(lane_name text, room integer, lease_time interval, takes_back boolean, counts_lapses_until timestamp with time zone, kept uuid[], kept_leases bigint[], done uuid[], done_leases bigint[], hold_services text[], hold_delays bigint[], returned uuid[], returned_leases bigint[], OUT new_lease bigint, OUT taken uuid[], OUT taken_lapses integer[], OUT taken_again boolean[], OUT renewed uuid[], OUT moment timestamp with time zone, OUT wake_in double precision) RETURNS record LANGUAGE plpgsql SET plan_cache_mode TO 'force_generic_plan' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET jit TO 'off'
AS $function$
declare
  l ingestion.lanes := ingestion.lock_lane(lane_name);
  c ingestion.cursors := ingestion.cursor_of(lane_name);
  saved constant ingestion.cursors := c;
  admitted record;
  slots integer;
  allowed integer;
  wake_at timestamptz;
begin
  moment := clock_timestamp();
  if moment < c.polled_at then
    -- The clock was set back.
    perform ingestion.reset_cursor(lane_name);
    c := ingestion.cursor_of(lane_name);
  elsif moment + lease_time < c.leases_from then
    -- This consumer has shorter leases than the last one. `refresh_groups` counts them from the saved cursor.
    c.leases_from := moment + lease_time;
    c.n := (ingestion.advance_cursor(c, moment, c.leases_from)).n;
  end if;
  if cardinality(kept) > 0 then
    renewed := ingestion.renew_leases(l, moment + lease_time, kept, kept_leases);
  end if;
  renewed := renewed || ingestion.poll_placeholders(
    l, c, moment, moment + lease_time, takes_back, kept, kept_leases, done || returned, done_leases || returned_leases);
  -- Shared limits and messages that are coming back leave the choice to `grant_leases`.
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
    perform ingestion.end_holds(c, done, done_leases);
  end if;
  if cardinality(done) > 0 or admitted.changed is not null then
    perform ingestion.release_leases(l, moment, done, done_leases, admitted.changed);
  end if;
  if cardinality(returned) > 0 then
    perform ingestion.give_back_leases(l, moment, returned, returned_leases);
  end if;
  if takes_back and c.leases_from < moment then
    perform ingestion.take_back_leases(l, c, moment, (moment <= counts_lapses_until) is true);
  end if;

  -- A poll that took more than it has admitted from a backlog would reach lower priorities before the rest of a higher one.
  slots := least(room, ingestion.free_slots(l, c), case when admitted.has_more then 1000 end);
  allowed := least(slots, ingestion.rate_allowance(c.rate_used_until, l.spacing, l.burst, moment)) - coalesce(cardinality(taken), 0);
  if allowed > 0 and ingestion.has_ready_group(c, moment) then
    select taken || ids, taken_lapses || lapse_counts, taken_again || redeliveries into taken, taken_lapses, taken_again
      from ingestion.grant_leases(l, c, moment, allowed, moment + lease_time);
  end if;
  if taken is not null then
    new_lease := ingestion.turn_number();
  end if;
  -- A rate is charged when the lease is granted, so that there is no burst after a pause or a restart.
  if taken is not null and l.spacing is not null then
    c.rate_used_until := greatest(c.rate_used_until, moment) + cardinality(taken) * l.spacing;
  end if;

  if admitted.debounces > 0 then c.debounced_from := ingestion.advance_debounced(c.debounced_from, admitted.debounces); end if;
  if pg_current_xact_id_if_assigned() is not null or c is distinct from saved then
    c := ingestion.advance_cursor(c, moment, moment + lease_time);
  end if;
  wake_at := case when admitted.has_more then moment else ingestion.next_turn_at(l, c, slots > coalesce(cardinality(taken), 0)) end;
  wake_in := extract(epoch from greatest(wake_at, moment) - moment) * 1000;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.turn_number() RETURNS bigint LANGUAGE sql
RETURN (((EXTRACT(epoch FROM statement_timestamp()) * (1000000)::numeric))::bigint % '1000000000000000'::bigint);

CREATE OR REPLACE FUNCTION ingestion.unquoted(value json) RETURNS json LANGUAGE sql IMMUTABLE PARALLEL SAFE
RETURN ((value #>> '{}'::text[]))::json;

CREATE OR REPLACE FUNCTION ingestion.unquoted(value anyelement) RETURNS anyelement LANGUAGE sql IMMUTABLE PARALLEL SAFE
AS $function$select value$function$;

CREATE OR REPLACE FUNCTION ingestion.unquoted(value jsonb) RETURNS jsonb LANGUAGE sql IMMUTABLE PARALLEL SAFE
RETURN ((value #>> '{}'::text[]))::jsonb;

CREATE OR REPLACE FUNCTION ingestion.wake_waiters(ids uuid[]) RETURNS void LANGUAGE plpgsql
AS $function$
declare
  of_lane text;
begin
  -- Without the locks, a poll could release the step's lease with the old time, and ignore the pending entry because of that lease.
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
  error text, reason text,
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

CREATE TABLE ingestion.descriptions (
  id text NOT NULL, source text NOT NULL, table_name text NOT NULL, kind text NOT NULL, description json NOT NULL,
  first_received_at timestamp with time zone NOT NULL DEFAULT clock_timestamp(),
  sent_at timestamp with time zone NOT NULL, applied_to text, found_in text, applied_at timestamp with time zone,
  CONSTRAINT descriptions_pkey PRIMARY KEY (id)
);

CREATE TABLE ingestion.erasures (
  message_id uuid NOT NULL, cycle integer NOT NULL, request bigint NOT NULL, has_died boolean NOT NULL,
  due_at timestamp with time zone NOT NULL DEFAULT now(), is_cleaned boolean NOT NULL DEFAULT false, problem text,
  CONSTRAINT erasures_pkey PRIMARY KEY (message_id, cycle, request)
);
CREATE INDEX erasures_due ON ingestion.erasures USING btree (due_at);

CREATE TABLE ingestion.follow_ups (
  message_id uuid NOT NULL, parent_id uuid NOT NULL, cycle integer NOT NULL, attempt integer NOT NULL,
  call integer NOT NULL, deleted_ancestors uuid[], deleted_groups uuid[], follows_row boolean,
  CONSTRAINT follow_ups_pkey PRIMARY KEY (message_id)
);
CREATE INDEX follow_ups_of_parent ON ingestion.follow_ups USING btree (parent_id, cycle, attempt, call);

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

CREATE TABLE ingestion.kept_data (
  message_id uuid NOT NULL, kind text NOT NULL, stored_at timestamp with time zone NOT NULL DEFAULT now(),
  CONSTRAINT kept_data_pkey PRIMARY KEY (message_id)
);
CREATE INDEX kept_data_by_age ON ingestion.kept_data USING btree (kind, stored_at);

CREATE TABLE ingestion.kinds (
  name text NOT NULL, lane text NOT NULL, ordered boolean NOT NULL, served_at timestamp with time zone,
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

CREATE TABLE ingestion.line (
  message_id uuid NOT NULL, lane text COLLATE "C" NOT NULL, group_key text COLLATE "C" NOT NULL,
  place bigint NOT NULL GENERATED BY DEFAULT AS IDENTITY, lease bigint, until timestamp with time zone,
  redelivered boolean NOT NULL DEFAULT false, lapses integer NOT NULL DEFAULT 0, job_lease bigint, job_cycle integer,
  job_attempt integer, job_started_at timestamp with time zone, job_progress real, detached_at timestamp with time zone,
  CONSTRAINT line_pkey PRIMARY KEY (message_id)
) WITH (autovacuum_vacuum_scale_factor=0, autovacuum_vacuum_threshold=5000, vacuum_index_cleanup=on);
CREATE INDEX line_expiries ON ingestion.line USING btree (lane, ( CASE WHEN (lease IS NOT NULL) THEN until ELSE NULL::timestamp with time zone END)) WHERE ( CASE WHEN (lease IS NOT NULL) THEN until ELSE NULL::timestamp with time zone END IS NOT NULL);
CREATE INDEX line_leases ON ingestion.line USING btree (lane, group_key, until) WHERE (lease IS NOT NULL);
CREATE INDEX line_placeholders ON ingestion.line USING btree (lane, detached_at) WHERE (detached_at IS NOT NULL);
CREATE INDEX line_waiting ON ingestion.line USING btree (lane, group_key, place) WHERE (lease IS NULL);

CREATE TABLE ingestion.losses (
  server text NOT NULL, noticed_at timestamp with time zone NOT NULL DEFAULT now(),
  CONSTRAINT losses_pkey PRIMARY KEY (server),
  CONSTRAINT losses_server_check CHECK ((server = ANY (ARRAY['broker'::text, 'destination'::text])))
);

CREATE TABLE ingestion.message_bodies (
  message_id uuid NOT NULL, traceparent text, body bytea NOT NULL, progress json, is_received boolean,
  kept_cycle integer, kept_until timestamp with time zone, late_attempt_at timestamp with time zone,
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
  erased_cycle integer, priority integer, debounce json,
  CONSTRAINT messages_pkey PRIMARY KEY (message_id),
  CONSTRAINT messages_check CHECK (((due_at IS NOT NULL) = (state = 'waiting'::text))),
  CONSTRAINT messages_check1 CHECK (((died_at IS NOT NULL) = (state = ANY (ARRAY['dead'::text, 'discarded'::text])))),
  CONSTRAINT messages_state_check CHECK ((state = ANY (ARRAY['waiting'::text, 'stored'::text, 'deleted'::text, 'dead'::text, 'discarded'::text]))) NOT VALID
);
CREATE INDEX messages_by_group ON ingestion.messages USING btree (group_key, kind, ingestion.phase_of(state, reason, error_kind, attempt) COLLATE "C", COALESCE(due_at, changed_at)) WHERE (group_key <> ''::text);
CREATE INDEX messages_by_phase ON ingestion.messages USING btree (kind COLLATE "C", ingestion.phase_of(state, reason, error_kind, attempt) COLLATE "C", COALESCE(due_at, changed_at));
CREATE INDEX messages_dead ON ingestion.messages USING btree (died_at, message_id) INCLUDE (state, source, reason, cause_key) WHERE (died_at IS NOT NULL);
CREATE INDEX messages_dead_by_cause ON ingestion.messages USING btree (cause_key, state, died_at, message_id) INCLUDE (source) WHERE (died_at IS NOT NULL);
CREATE INDEX messages_dead_by_kind ON ingestion.messages USING btree (kind, died_at, message_id) INCLUDE (state, source, reason, cause_key) WHERE (died_at IS NOT NULL);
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
  kinds text[] NOT NULL DEFAULT '{}'::text[], again boolean NOT NULL DEFAULT false,
  CONSTRAINT operations_pkey PRIMARY KEY (id),
  CONSTRAINT operations_act_check CHECK ((act = ANY (ARRAY['redrive'::text, 'edit'::text, 'discard'::text, 'restore'::text, 'rebuild'::text]))),
  CONSTRAINT operations_max_dead_share_check CHECK (((max_dead_share >= (0)::double precision) AND (max_dead_share <= (1)::double precision))),
  CONSTRAINT operations_rate_check CHECK ((rate > 0)),
  CONSTRAINT operations_state_check CHECK ((state = ANY (ARRAY['running'::text, 'paused'::text, 'stopped'::text, 'cancelled'::text, 'done'::text])))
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

CREATE TABLE ingestion.process_reports (
  id uuid NOT NULL, process text NOT NULL, reason text, since timestamp with time zone NOT NULL,
  seen_at timestamp with time zone NOT NULL DEFAULT now(),
  CONSTRAINT process_reports_pkey PRIMARY KEY (id)
);

CREATE TABLE ingestion.processes (
  id uuid NOT NULL, process text NOT NULL, has_broker boolean NOT NULL, lanes text[] NOT NULL,
  seen_at timestamp with time zone NOT NULL,
  CONSTRAINT processes_pkey PRIMARY KEY (id)
);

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
  hidden integer NOT NULL DEFAULT 0, stored_at timestamp with time zone NOT NULL DEFAULT now(),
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

CREATE TABLE ingestion.sends (
  kind text NOT NULL, messages text NOT NULL, has_keys boolean NOT NULL
);
ALTER TABLE ingestion.sends SET UNLOGGED;
CREATE CONSTRAINT TRIGGER accept_sent AFTER INSERT ON ingestion.sends DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION ingestion.accept_sent();

CREATE TABLE ingestion.sent_letters (
  message_id uuid NOT NULL, cycle integer NOT NULL, body_hash uuid NOT NULL, id_hash uuid, death_hash uuid NOT NULL,
  route bytea NOT NULL,
  CONSTRAINT sent_letters_pkey PRIMARY KEY (message_id)
);
CREATE INDEX sent_letters_by_id ON ingestion.sent_letters USING btree (id_hash, body_hash) WHERE (id_hash IS NOT NULL);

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

CREATE TABLE ingestion.wait_changes (
  xid xid8 NOT NULL DEFAULT pg_current_xact_id(), n bigint NOT NULL GENERATED ALWAYS AS IDENTITY, ended uuid[],
  queued uuid[],
  CONSTRAINT wait_changes_pkey PRIMARY KEY (xid, n)
) WITH (autovacuum_vacuum_scale_factor=0, autovacuum_vacuum_threshold=1000);

CREATE TABLE ingestion.waiting_work (
  place text NOT NULL, name text NOT NULL, progress text NOT NULL, queued bigint NOT NULL, allowed interval NOT NULL,
  since timestamp with time zone NOT NULL DEFAULT now(), seen_at timestamp with time zone NOT NULL DEFAULT now(),
  CONSTRAINT waiting_work_pkey PRIMARY KEY (place, name)
);

CREATE TABLE ingestion.waits (
  id uuid NOT NULL, waiter uuid NOT NULL, cycle integer NOT NULL, attempt integer NOT NULL, size integer NOT NULL,
  passes_dead boolean NOT NULL, timed_out boolean, deadlocked_by uuid,
  CONSTRAINT waits_pkey PRIMARY KEY (id)
) WITH (autovacuum_vacuum_threshold=0);
CREATE INDEX waits_by_waiter ON ingestion.waits USING btree (waiter);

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
    (((m.state <> 'waiting'::text) AND ((m.state <> 'dead'::text) OR ( SELECT waits.passes_dead
           FROM ingestion.waits
          WHERE (waits.id = a.wait_id)))) IS TRUE) AS has_ended
   FROM (ingestion.awaited a
     LEFT JOIN LATERAL ( SELECT messages.message_id,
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
            WHEN (phase = 'stored'::text) THEN ( SELECT r.result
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
        END AS ended_at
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
  prioritized uuid[];
  debounced uuid[];
  ignored uuid[];
  new_lease bigint;
begin
  c := chosen.c;
  if spots is null then return; end if;
  if chosen.lags_until is not null then
    l.intake_lags_until := chosen.lags_until;
    update ingestion.lanes set intake_lags_until = greatest(intake_lags_until, l.intake_lags_until) where name = l.name;
  end if;
  -- A full join cannot be a nested loop.
  with gone as (delete from ingestion.arrivals where ctid = any (spots) returning ctid as spot, message_id, at)
  select array_agg(message_id order by nth), array_agg(at order by nth) into ids, times
    from gone full join unnest(spots) with ordinality as s (spot, nth) using (spot);
  if c.backlog is not null then c := ingestion.trim_backlog(c, moment); end if;
  -- What an ordered lane leaves over within its quota waits for the intake queue.
  has_more := c.backlog is not null and (not l.ordered or cardinality(spots) >= quota);
  if ids is null then return; end if;

  if cardinality(ids) <= room and c.backlog is null and not ingestion.has_ready_group(c, moment) then
    new_lease := ingestion.turn_number();
  end if;
  places := ingestion.new_places(cardinality(ids));
  with seen as materialized (
    select a.id, a.nth, m.group_key, m.due_at, m.priority, coalesce(e.lane, m.lane) as lane,
           case when coalesce(e.lane, m.lane) <> of_lane then 'elsewhere'
                when e.lease is null and not e.redelivered then 'changed'
                -- A message whose lease is open or has ended without a release is checked when it is released.
                when e.place is not null or m.lane is null or m.state <> 'waiting' then 'ignored'
                -- The message was postponed or replaced after this entry was added.
                when a.at > '-infinity' and (m.due_at > moment or m.revision > 0 and m.due_at > a.at) then 'early'
                when m.debounce is not null then 'debounced'
                else 'new' end as verdict
      from unnest(ids, times) with ordinality as a (id, at, nth)
      left join lateral (select * from ingestion.line where message_id = a.id limit 1) e on true
      left join lateral (select * from ingestion.messages where message_id = a.id limit 1) m on true
  ), passed_on as (
    insert into ingestion.arrivals (lane, at, message_id)
    select lane, case when due_at > moment or verdict = 'early' then due_at else '-infinity' end, id from seen
     where verdict in ('elsewhere', 'early') order by nth
  ), added as (
    insert into ingestion.line (message_id, lane, group_key, place, lease, until)
    select id, of_lane, group_key, ingestion.place_of(l, group_key, priority, places[nth]),
           case when group_key = '' then new_lease end, case when group_key = '' and new_lease is not null then lease_end end
      from seen where verdict = 'new' order by nth
    on conflict do nothing returning message_id, group_key, place, lease
  )
  select * into taken, keys, places, changed, ignored, prioritized, debounced
    from (select array_agg(message_id order by place) filter (where lease is not null),
                 array_agg(group_key) filter (where lease is null), array_agg(place) filter (where lease is null) from added) a,
         (select array_agg(id) filter (where verdict = 'changed'), array_agg(id) filter (where verdict = 'ignored'),
                 array_agg(id) filter (where verdict = 'changed' and priority is not null),
                 array_agg(id order by nth) filter (where verdict = 'debounced') from seen) s;
  perform ingestion.refresh_groups(l, moment, keys, places, null);
  if prioritized is not null then perform ingestion.reposition(l, moment, prioritized); end if;
  if ignored is not null then perform ingestion.free_debounce_keys(l.name, ignored); end if;
  if debounced is not null then perform ingestion.debounce(l, c, moment, debounced, chosen.cut_hash); end if;
  debounces := cardinality(debounced);
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.advance_cursor(c ingestion.cursors, moment timestamp with time zone, lease_end timestamp with time zone) RETURNS ingestion.cursors LANGUAGE plpgsql
AS $function$
begin
  -- Otherwise, the group of a job that runs for hours would hold the cursor back for that long.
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
  -- A start under a lower rate must not delay those under a higher one.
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

CREATE OR REPLACE FUNCTION ingestion.choose_pending(l ingestion.lanes, INOUT c ingestion.cursors, moment timestamp with time zone, quota integer, OUT spots tid[], OUT cut_hash integer, OUT lags_until timestamp with time zone) RETURNS record LANGUAGE plpgsql STABLE
AS $function$
declare
  seen integer;
  has_timed boolean;
  earliest timestamptz;
  -- Looking further ahead would mean scanning the deleted deadlines of waits.
  horizon constant timestamptz := moment + interval '5 min';
begin
  select count(*), array_agg(spot order by at = '-infinity', at, n) filter (where at <= moment),
         bool_or(at > '-infinity' and at <= moment), min(at) filter (where at > moment)
    into seen, spots, has_timed, earliest from (select * from ingestion.unseen_entries(c, moment) limit quota) e;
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

  if seen = quota or c.next_at <= moment then
    c.next_at := coalesce((select at from ingestion.arrivals where lane = c.lane and at > moment and at < horizon order by at limit 1), horizon);
  end if;
  c.next_at := least(c.next_at, earliest);
  -- Otherwise the old values still hold, and an idle poll writes nothing.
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
  replaced uuid[];
  postponed uuid[];
  group_keys text[];
  places bigint[];
begin
  perform pg_advisory_xact_lock_shared(hashtextextended('ingestion.debounced', 0));
  with added as (
    insert into ingestion.debounced (message_id, key, since)
    select i.id, (m.debounce ->> 'key')::uuid, moment from unnest(ids) with ordinality as i (id, nth)
     cross join lateral (select * from ingestion.messages where message_id = i.id limit 1) m where m.debounce is not null
     -- Merges the delayed messages with the others by time, and keeps the order within both.
     order by max(m.due_at) over (partition by m.due_at > m.changed_at order by i.nth), i.nth
        on conflict do nothing returning n
  )
  select min(n) into first_new from added;
  keys := array(select distinct d.key from unnest(ids) as i (id) cross join lateral (select * from ingestion.debounced where message_id = i.id limit 1) d);

  -- A poll never waits for a row. At worst, a message that is locked runs early, or runs before the one that would have replaced it.
  with unstarted as materialized (
    select d.message_id, d.key, d.n, d.n = max(d.n) over of_key as is_last,
           min(d.since) over of_key as since, min(coalesce(e.place, d.place)) over of_key as place
      from unnest(keys) as k (key) cross join lateral ingestion.debounced_of(c, k.key) d
      left join lateral (select * from ingestion.line where message_id = d.message_id limit 1) e on true
     cross join lateral (
       select from ingestion.messages
        where message_id = d.message_id and e.lease is null and e.redelivered is not true
          -- A redriven dead letter has old data, and an operator wants it to run. So it neither replaces nor is replaced.
          and state = 'waiting' and attempt = 0 and operation is null and lane = l.name limit 1 for update skip locked) m
    window of_key as (partition by d.key)
  ), inherited as (
    -- Every row conflicts. Unlike a join, this always finds them by their primary key.
    insert into ingestion.debounced (message_id, key, since, place)
    select message_id, key, since, place from unstarted where is_last and n >= first_new and since < moment
        on conflict (message_id) do update set since = excluded.since, place = excluded.place
  )
  select array_agg(message_id) filter (where not is_last), array_agg(message_id) filter (where is_last and n >= first_new)
    into replaced, postponed from unstarted;

  -- The state `discarded` would put them on the desk, and into the indexes of dead letters.
  update ingestion.messages set state = 'deleted', reason = 'replaced', due_at = null, changed_at = now(), revision = revision + 1
   where message_id = any (replaced);
  delete from ingestion.debounced where message_id = any (replaced);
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
             case when not (l.ordered and group_key <> '') then place end, places[row_number() over (order by n)]))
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

CREATE OR REPLACE FUNCTION ingestion.due_entries(c ingestion.cursors, moment timestamp with time zone) RETURNS TABLE(spot tid, n bigint, message_id uuid) LANGUAGE sql STABLE
AS $function$
  (select ctid, n, message_id from ingestion.arrivals where lane = c.lane and at = '-infinity' and n >= c.first_n order by at, n)
  union all
  (select ctid, n, message_id from ingestion.arrivals where lane = c.lane and (at, n) >= (c.first_at, c.first_timed_n) and at <= moment order by at, n)
  union all
  select spot, n, message_id from ingestion.unseen_entries(c, moment)
   where at <= moment and (at = '-infinity' and n >= c.first_n or (at, n) >= (c.first_at, c.first_timed_n)) is not true
$function$;

CREATE OR REPLACE FUNCTION ingestion.end_holds(c ingestion.cursors, ids uuid[], leases bigint[]) RETURNS void LANGUAGE plpgsql
AS $function$
begin
  update ingestion.groups set held_since = null, held_until = null, held_for = null, probe_lease = null, failed_probes = null
   where ctid = any (array(
     select g.spot from unnest(ids, leases) as d (id, lease)
      cross join lateral (select * from ingestion.line where message_id = d.id limit 1) e
      cross join lateral ingestion.find_group(c, e.group_key) g
      where e.lease = d.lease and e.lane = c.lane and e.lease = g.probe_lease));
end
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
  -- Both limits bound the time of a poll. Beyond them, a stretch covers a whole section, with the finished entries between its streams.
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

CREATE OR REPLACE FUNCTION ingestion.free_slots(l ingestion.lanes, c ingestion.cursors) RETURNS integer LANGUAGE plpgsql STABLE
AS $function$
begin
  if l.paused_at is not null then return 0; end if;
  if l.concurrency is null then return null; end if;
  return l.concurrency - (select count(*) from ingestion.leases_of_lane(c.lane, c.leases_from, 'infinity'));
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.give_back_leases(l ingestion.lanes, moment timestamp with time zone, ids uuid[], leases bigint[]) RETURNS void LANGUAGE plpgsql
AS $function$
declare
  keys text[];
  places bigint[];
begin
  with ended as (
    update ingestion.line set lease = null, until = null, redelivered = true where ctid = any (array(
      select e.ctid from unnest(ids, leases) as k (id, lease)
       cross join lateral (select ctid, * from ingestion.line where message_id = k.id limit 1) e
       where e.lease = k.lease and e.lane = l.name
    )) returning group_key, place
  )
  select array_agg(group_key), array_agg(place) into keys, places from ended;
  perform ingestion.refresh_groups(l, moment, keys, places, null);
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
    -- A group with a single slot, such as a held one, is not ready until its lease ends. Without a rate, that spares it the costly refresh.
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
    select e.group_key as key, array_agg(e.lease) as numbers, max(h.service) as service,
           -- An operator may have made the retry due since its attempt was settled.
           max(case when m.attempt > 0 and m.due_at <= moment then 0 else h.delay end) as delay
      from unnest(ids, leases, services, delays) as h (id, lease, service, delay)
     cross join lateral (select * from ingestion.line where message_id = h.id limit 1) e
      left join lateral (select * from ingestion.messages where message_id = h.id limit 1) m on true
     where e.lease = h.lease and e.lane = c.lane and e.group_key <> '' and (h.service is not null or h.delay is not null)
     group by 1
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

CREATE OR REPLACE FUNCTION ingestion.leases_of_group(c ingestion.cursors, of_key text) RETURNS SETOF ingestion.line LANGUAGE sql STABLE
AS $function$
  select * from ingestion.line where lane = c.lane and group_key = of_key and lease is not null and until >= c.leases_from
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
         attempt = attempt + has_started::integer, deaths = 0, title = new_title,
         due_at = null, died_at = now(), changed_at = now(), revision = revision + 1
   where message_id = m.message_id;
  insert into ingestion.audit (actor, action, detail) values (actor, 'cancel_message', jsonb_build_object('message_id', m.message_id, 'kind', m.kind));
end
$function$;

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
             -- The time of an operator's action is not a send time, so it must not pull timed entries ahead of the intake queue.
             coalesce(nullif(a.at, '-infinity'), a.sent_at, case when m.operation is null and m.attempt = 0 then m.due_at end, a.at) as at
        from (select ctid as spot, * from ingestion.arrivals where ctid = any (timed || immediate)) a
        left join lateral (select * from ingestion.messages where message_id = a.message_id limit 1) m on true
    ), cut as (
      -- Timed entries beyond the quota may belong before the immediate entry `first_waiting`, so it has to wait, along with the rest of its group.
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
  first_at constant timestamptz := least(c.first_at, c.next_at, (
    select min(at) from (select at from ingestion.arrivals where lane collate "POSIX" = c.lane and xid = c.written_by offset 0) own));
begin
  return least(
    -- Overdue entries may be waiting for the intake queue, which must not cause a busy loop.
    greatest(first_at, least(coalesce(l.intake_lags_until, first_at), clock_timestamp() + interval '250 ms')),
    (select greatest(ready_at, c.rate_used_until - (l.burst - 1) * l.spacing) from ingestion.groups
      where lane = c.lane and ready_at between c.ready_from and c.next_at and has_room order by ready_at limit 1));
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

CREATE OR REPLACE FUNCTION ingestion.refresh_groups(l ingestion.lanes, moment timestamp with time zone, keys text[], places bigint[], new_leases integer[]) RETURNS void LANGUAGE plpgsql
AS $function$
declare
  c ingestion.cursors;
begin
  if keys is null then return; end if;
  c := ingestion.cursor_of(l.name);
  -- A clock that was set back must not put a group behind the cursor.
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
           -- Leases are only counted if they make a difference.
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
begin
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
   -- Without a group, the end of a lease changes nothing for the messages that wait.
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

CREATE OR REPLACE FUNCTION ingestion.renew_leases(l ingestion.lanes, new_end timestamp with time zone, ids uuid[], leases bigint[]) RETURNS uuid[] LANGUAGE plpgsql
AS $function$
declare
  renewed uuid[];
begin
  with extended as (
    update ingestion.line set until = new_end where ctid = any (array(
      select e.ctid from unnest(ids, leases) as k (id, lease)
       cross join lateral (select ctid, * from ingestion.line where message_id = k.id limit 1) e
       where e.lease = k.lease and e.lane = l.name
    )) returning message_id
  )
  select array_agg(message_id) into renewed from extended;
  return renewed;
end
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

CREATE OR REPLACE FUNCTION ingestion.take_back_leases(l ingestion.lanes, c ingestion.cursors, moment timestamp with time zone, counts boolean) RETURNS void LANGUAGE plpgsql
AS $function$
declare
  keys text[];
  places bigint[];
begin
  with lapsed as (
    update ingestion.line set lease = null, until = null, redelivered = true, lapses = lapses + counts::integer
     where ctid = any (array(select spot from ingestion.leases_of_lane(c.lane, c.leases_from, moment))) returning group_key, place
  )
  select array_agg(group_key), array_agg(place) into keys, places from lapsed;
  perform ingestion.refresh_groups(l, moment, keys, places, null);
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

CREATE OR REPLACE FUNCTION ingestion.unseen_entries(c ingestion.cursors, moment timestamp with time zone) RETURNS TABLE(spot tid, stream integer, at timestamp with time zone, n bigint, message_id uuid) LANGUAGE sql STABLE
AS $function$
  (select ctid, stream, at, n, message_id from ingestion.arrivals where lane = c.lane and at between c.next_at and moment order by at)
  union all
  select * from (
    -- Restored entries can have IDs from the future.
    select ctid, stream, at, n, message_id from ingestion.arrivals
     where lane collate "POSIX" = c.lane and xid >= c.unseen_from and xid < pg_snapshot_xmax(pg_current_snapshot())
       and xid <> c.written_by and xid is distinct from pg_current_xact_id_if_assigned()
    union all
    select ctid, stream, at, n, message_id from ingestion.arrivals
     where lane collate "POSIX" = c.lane and xid = any (c.unseen || c.written_by || pg_current_xact_id_if_assigned())
    offset 0
  ) committed where at not between c.next_at and moment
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
('1', '0001_endput', '2027-01-02 16:09:37.820597'),
('2', '0002_format', '2027-01-02 16:09:37.820597'),
('3', '0003_repeated_requests', '2027-01-02 16:09:37.820597'),
('4', '0004_schema', '2027-01-02 16:09:37.820597'),
('5', '0005_lanes', '2027-01-02 16:09:37.820597'),
('6', '0006_versions', '2027-01-02 16:09:37.820597'),
('7', '0007_lane_use', '2027-01-02 16:09:37.820597'),
('8', '0008_verifications', '2027-01-02 16:09:37.820597'),
('9', '0009_error_stacks', '2027-01-02 16:09:37.820597'),
('10', '0010_primary_kind', '2027-01-02 16:09:37.820597'),
('11', '0011_received', '2027-01-02 16:09:37.820597'),
('12', '0012_sent_letters', '2027-01-02 16:09:37.820597'),
('13', '0013_rabbitmq_prefix', '2027-01-02 16:09:37.820597'),
('14', '0014_descriptions', '2027-01-02 16:09:37.820597'),
('15', '0016_filtered_rows', '2027-01-02 16:09:37.820597'),
('16', '0017_kept_bodies', '2027-01-02 16:09:37.820597'),
('17', '0018_direct_versions', '2027-01-02 16:09:37.820597'),
('18', '0019_verified_kinds', '2027-01-02 16:09:37.820597'),
('19', '0020_line', '2027-01-02 16:09:37.820597'),
('20', '0021_later', '2027-01-02 16:09:37.820597'),
('21', '0022_follow_ups', '2027-01-02 16:09:37.820597'),
('22', '0023_waiting_messages', '2027-01-02 16:09:37.820597'),
('23', '0025_intake', '2027-01-02 16:09:37.820597'),
('24', '0026_api_tokens', '2027-01-02 16:09:37.820597'),
('25', '0027_by_kind', '2027-01-02 16:09:37.820597'),
('26', '0028_failed_attempts', '2027-01-02 16:09:37.820597'),
('27', '0029_notifications', '2027-01-02 16:09:37.820597'),
('28', '0030_retention', '2027-01-02 16:09:37.820597'),
('29', '0031_erasure', '2027-01-02 16:09:37.820597'),
('30', '0032_sent_bodies', '2027-01-02 16:09:37.820597'),
('31', '0033_retention_horizons', '2027-01-02 16:09:37.820597'),
('32', '0034_erasure_rules', '2027-01-02 16:09:37.820597'),
('33', '0035_claims', '2027-01-02 16:09:37.820597'),
('34', '0036_kinds', '2027-01-02 16:09:37.820597'),
('35', '0037_ignored_types', '2027-01-02 16:09:37.820597'),
('36', '0038_own_sources', '2027-01-02 16:09:37.820597'),
('37', '0039_rebuilt_copies', '2027-01-02 16:09:37.820597'),
('38', '0040_chunks_and_successors', '2027-01-02 16:09:37.820597'),
('39', '0041_scheduler', '2027-01-02 16:09:37.820597'),
('40', '0042_generated_functions', '2027-01-02 16:09:37.820597'),
('41', '0043_generated_functions', '2027-01-02 16:09:37.820597'),
('42', '0044_priority_and_debounce', '2027-01-02 16:09:37.820597'),
('43', '0045_send_in', '2027-01-02 16:09:37.820597'),
('44', '0046_schedules', '2027-01-02 16:09:37.820597'),
('45', '0047_running_jobs', '2027-01-02 16:09:37.820597'),
('46', '0048_generated_functions', '2027-01-02 16:09:37.820597'),
('47', '0049_replica_identity', '2027-01-02 16:09:37.820597'),
('48', '0050_recovery', '2027-01-02 16:09:37.820597'),
('49', '0053_status', '2027-01-02 16:09:37.820597'),
('50', '0054_untrusted', '2027-01-02 16:09:37.820597'),
('51', '0055_waits', '2027-01-02 16:09:37.820597'),
('52', '0056_generated_functions', '2027-01-02 16:09:37.820597'),
('53', '0057_jobs', '2027-01-02 16:09:37.820597'),
('54', '0058_messages_by_phase', '2027-01-02 16:09:39.460868'),
('55', '0059_messages_by_group', '2027-01-02 16:09:39.587903'),
('56', '0060_generated_functions', '2027-01-02 16:09:39.716348'),
('57', '0061_messages_due_outside', '2027-01-02 16:09:39.819212'),
('58', '0062_cursors', '2027-01-02 16:09:39.906305'),
('59', '0063_arrivals_by_xid', '2027-01-02 16:09:39.97763'),
('60', '0064_arrivals_by_stream', '2027-01-02 16:09:40.072517'),
('61', '0065_arrivals_by_debounce', '2027-01-02 16:09:40.153572'),
('62', '0066_line_leases', '2027-01-02 16:09:40.302722'),
('63', '0067_line_expiries', '2027-01-02 16:09:40.406549'),
('64', '0068_line_placeholders', '2027-01-02 16:09:40.514643'),
('65', '0069_groups_by_stamp', '2027-01-02 16:09:40.639862'),
('66', '0070_groups_busy', '2027-01-02 16:09:40.73124'),
('67', '0071_debounced_by_age', '2027-01-02 16:09:40.828178'),
('68', '0072_debounced_keys', '2027-01-02 16:09:40.935556'),
('69', '0073_use_cursors', '2027-01-02 16:09:40.984686'),
('70', '0074_generated_functions', '2027-01-02 16:09:40.984686'),
('71', '0075_streams', '2027-01-02 16:09:40.984686');
ALTER TABLE ingestion.migrations ENABLE TRIGGER USER;

ALTER TABLE ingestion.activity DISABLE TRIGGER USER;
INSERT INTO ingestion.activity OVERRIDING SYSTEM VALUE VALUES
('mail', 'vm:20225:dedea86b-d68e-41ac-b7c8-ea8bcfe17769', '0', '0', '0', '0', NULL, '0', NULL, '2027-01-02 16:09:48.473695+00'),
('jobs.dlq', 'vm:20225:dedea86b-d68e-41ac-b7c8-ea8bcfe17769', '0', '0', '0', '0', NULL, '0', NULL, '2027-01-02 16:09:48.473695+00'),
('index', 'vm:20225:dedea86b-d68e-41ac-b7c8-ea8bcfe17769', '0', '0', '0', '0', NULL, '0', NULL, '2027-01-02 16:09:48.473695+00'),
('report', 'vm:20225:dedea86b-d68e-41ac-b7c8-ea8bcfe17769', '0', '0', '0', '0', NULL, '0', NULL, '2027-01-02 16:09:48.473695+00'),
('digest', 'vm:20225:dedea86b-d68e-41ac-b7c8-ea8bcfe17769', '0.10065359271527702', '1', '0', '0', '2027-01-02 16:10:24.662+00', '0', NULL, '2027-01-02 16:10:33.274152+00'),
('reminder', 'vm:20225:dedea86b-d68e-41ac-b7c8-ea8bcfe17769', '0.10065359271527702', '1', '0', '1', '2027-01-02 16:10:30.196+00', '0', NULL, '2027-01-02 16:10:33.274152+00'),
('people', 'vm:20225:dedea86b-d68e-41ac-b7c8-ea8bcfe17769', '0', '4', '0', '0', '2027-01-02 16:09:57.992+00', '0', NULL, '2027-01-02 16:10:33.274152+00'),
('event', 'vm:20225:dedea86b-d68e-41ac-b7c8-ea8bcfe17769', '0', '5', '1', '1', '2027-01-02 16:10:20.599+00', '0', NULL, '2027-01-02 16:10:33.274152+00'),
('push', 'vm:20225:dedea86b-d68e-41ac-b7c8-ea8bcfe17769', '0', '1', '0', '0', '2027-01-02 16:10:19.013+00', '0', NULL, '2027-01-02 16:10:33.274152+00');
ALTER TABLE ingestion.activity ENABLE TRIGGER USER;

ALTER TABLE ingestion.api_tokens DISABLE TRIGGER USER;
INSERT INTO ingestion.api_tokens OVERRIDING SYSTEM VALUE VALUES
(E'\\x90120f120f4f49b6bbd36003f7f7c73ffdc3c8d6bf5a780a6b81b3806a0b3daa', 'revoked', 'operator', '2027-01-02 16:10:16.551921+00', '2027-01-03 04:10:16.406+00', '2027-01-02 16:10:16.554825+00', NULL),
(E'\\x06678034cff72f7311d656f4914bb1a8223fa34cf5a41b0147cbd2b66fefd789', 'valid', 'operator', '2027-01-02 16:10:16.52233+00', '2027-01-03 04:10:16.406+00', NULL, '2027-01-02 16:10:22.58197+00');
ALTER TABLE ingestion.api_tokens ENABLE TRIGGER USER;

ALTER TABLE ingestion.arrivals DISABLE TRIGGER USER;
INSERT INTO ingestion.arrivals OVERRIDING SYSTEM VALUE VALUES
('primary', '2027-01-03 04:10:17.842+00', '2', 'de701fab-ebb2-8fee-9952-66aba0901bc9', NULL, '874', '98304', NULL),
('primary', '2027-01-03 04:10:17.901+00', '3', '95ca535c-c98f-841d-a1a3-2ced5796bd48', '2027-01-02 16:10:17.901+00', '876', '98304', NULL),
('primary', '2027-01-03 04:10:18.219+00', '4', 'e23a754b-19e0-89a1-b43e-24dc34ab6a46', '2027-01-02 16:10:18.219+00', '878', '98304', NULL),
('primary', '2027-01-03 04:10:20.087+00', '16', '57fd6065-9a43-8ec7-aca5-3b0aa27622ee', NULL, '898', '98304', NULL),
('index', '2027-01-03 04:10:24.633698+00', '26', 'a0cfac83-aa4c-41e5-b8a2-4c6bf4d456ec', NULL, '941', '229376', '1360420733'),
('reminder', '2027-01-03 04:10:26.131+00', '31', '467088ea-0325-84f3-84c8-de63c8405ca2', NULL, '959', '98304', NULL),
('reminder', '2027-01-03 04:10:26.141+00', '32', '95d42654-3211-8aea-814e-360d7afd8d4f', NULL, '961', '98304', NULL),
('?survey', '-infinity', '34', 'cbcf1c42-7865-4db8-a6a3-5875162bc6fe', NULL, '977', '32768', NULL);
ALTER TABLE ingestion.arrivals ENABLE TRIGGER USER;

ALTER TABLE ingestion.audit DISABLE TRIGGER USER;
INSERT INTO ingestion.audit OVERRIDING SYSTEM VALUE VALUES
('1', '2027-01-02 16:10:16.278625+00', '', 'user_added', '{"by": "setting", "name": "operator", "role": "operator"}'),
('2', '2027-01-02 16:10:16.533852+00', 'operator', 'token_created', '{"name": "valid", "role": "operator", "expires_at": "2027-01-03T04:10:16.406Z"}'),
('3', '2027-01-02 16:10:16.552755+00', 'operator', 'token_created', '{"name": "revoked", "role": "operator", "expires_at": "2027-01-03T04:10:16.406Z"}'),
('4', '2027-01-02 16:10:16.556951+00', 'operator', 'token_revoked', '{"name": "revoked"}'),
('5', '2027-01-02 16:10:18.793575+00', 'system:app', 'cancel_message', '{"kind": "mail", "message_id": "e23a754b-19e0-89a1-b43e-24dc34ab6a46"}'),
('6', '2027-01-02 16:10:24.376563+00', 'token:valid', 'run_schedule', '{"kind": "digest", "message_id": "bb2e10c8-1f89-4ce0-9b7d-3d8939c0e40a"}'),
('7', '2027-01-02 16:10:26.939976+00', 'token:valid', 'cancel_message', '{"kind": "reminder", "message_id": "95d42654-3211-8aea-814e-360d7afd8d4f"}');
ALTER TABLE ingestion.audit ENABLE TRIGGER USER;

ALTER TABLE ingestion.commands DISABLE TRIGGER USER;
INSERT INTO ingestion.commands OVERRIDING SYSTEM VALUE VALUES
('e23a754b-19e0-89a1-b43e-24dc34ab6a46', 'cancel', '1798906218384000', 'canceled', 'true');
ALTER TABLE ingestion.commands ENABLE TRIGGER USER;

ALTER TABLE ingestion.created_objects DISABLE TRIGGER USER;
INSERT INTO ingestion.created_objects OVERRIDING SYSTEM VALUE VALUES
('public', 'people', 'true');
ALTER TABLE ingestion.created_objects ENABLE TRIGGER USER;

ALTER TABLE ingestion.cursors DISABLE TRIGGER USER;
INSERT INTO ingestion.cursors OVERRIDING SYSTEM VALUE VALUES
('index', '1', NULL, '948', '2027-01-02 16:10:24.974859+00', '{}', '948', '2027-01-02 16:15:24.633698+00', NULL, NULL, NULL, NULL, '2027-01-02 16:10:29.974859+00', '2027-01-02 16:10:24.974859+00', '2027-01-02 16:10:24.974859+00', '2027-01-02 16:10:24.974859+00', NULL, '2'),
('digest', '2', NULL, '949', '2027-01-02 16:10:25.003958+00', '{}', '936', '2027-01-02 16:14:48.567496+00', NULL, NULL, NULL, NULL, '2027-01-02 16:10:30.003958+00', '2027-01-02 16:10:25.003958+00', '2027-01-02 16:10:25.003958+00', '2027-01-02 16:10:25.003958+00', NULL, '0'),
('reminder', '5', NULL, '996', '2027-01-02 16:10:32.405385+00', '{973}', '976', '2027-01-02 16:15:26.143102+00', NULL, NULL, NULL, NULL, '2027-01-02 16:10:37.405385+00', '2027-01-02 16:10:32.405385+00', '2027-01-02 16:10:32.405385+00', '2027-01-02 16:10:32.405385+00', NULL, '0'),
('report', '5', NULL, '999', '2027-01-02 16:10:33.225844+00', '{}', '957', '2027-01-02 16:15:24.82301+00', NULL, NULL, NULL, NULL, '2027-01-02 16:10:38.225844+00', '2027-01-02 16:10:33.225844+00', '2027-01-02 16:10:26.100437+00', '2027-01-02 16:10:33.225844+00', NULL, '0'),
('event', '25', NULL, '1000', '2027-01-02 16:10:33.227271+00', '{}', '905', '2027-01-02 16:14:57.500487+00', NULL, NULL, NULL, NULL, '2027-01-02 16:10:38.227271+00', '2027-01-02 16:10:33.227271+00', '2027-01-02 16:10:33.227271+00', '2027-01-02 16:10:33.227271+00', '2027-01-02 16:10:20.797362+00', '0');
ALTER TABLE ingestion.cursors ENABLE TRIGGER USER;

ALTER TABLE ingestion.debounced DISABLE TRIGGER USER;
INSERT INTO ingestion.debounced OVERRIDING SYSTEM VALUE VALUES
('a0cfac83-aa4c-41e5-b8a2-4c6bf4d456ec', '7f6a1710-a55a-8de4-8711-427dc3f331da', '2', '2027-01-02 16:10:24.633698+00', NULL, NULL);
ALTER TABLE ingestion.debounced ENABLE TRIGGER USER;

ALTER TABLE ingestion.descriptions DISABLE TRIGGER USER;
INSERT INTO ingestion.descriptions OVERRIDING SYSTEM VALUE VALUES
('fa85ac2a5c63a0ab', 'crm', 'public.people', 'people', '{"columns":[{"name":"id","type":{"is":"base","schema":"pg_catalog","name":"int4","modifiers":[]}},{"name":"name","type":{"is":"base","schema":"pg_catalog","name":"text","modifiers":[]}},{"name":"credit","type":{"is":"base","schema":"pg_catalog","name":"numeric","modifiers":["14","2"]}}],"key":["id"],"keyId":"16394.1"}', '2027-01-02 16:09:57.196864+00', '2027-01-02 16:09:57.084+00', 'public.people', NULL, NULL);
ALTER TABLE ingestion.descriptions ENABLE TRIGGER USER;

ALTER TABLE ingestion.follow_ups DISABLE TRIGGER USER;
INSERT INTO ingestion.follow_ups OVERRIDING SYSTEM VALUE VALUES
('57fd6065-9a43-8ec7-aca5-3b0aa27622ee', '3c5bab9d-3eb6-8b6d-be6a-960ab01bf54b', '0', '1', '0', NULL, NULL, NULL);
ALTER TABLE ingestion.follow_ups ENABLE TRIGGER USER;

ALTER TABLE ingestion.groups DISABLE TRIGGER USER;
INSERT INTO ingestion.groups OVERRIDING SYSTEM VALUE VALUES
('event', 'blocked', '7', 'infinity', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{[7,281474976710656)}', 'infinity'),
('event', 'retrying', '11', '2027-01-03 04:10:20.608231+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{[11,281474976710656)}', '2027-01-03 04:10:20.608231+00'),
('report', '', '-844424930131944', '2027-01-02 16:10:26.100437+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{[-844424930131944,-562949953421312),[-562949953421287,-281474976710656),[-281474976710633,0)}', '2027-01-02 16:10:26.100437+00'),
('event', 'held', '15', '2027-01-02 16:10:38.556583+00', NULL, '2027-01-02 16:10:20.797362+00', '2027-01-02 16:10:38.556583+00', 'the ledger', NULL, '3', NULL, '{[15,281474976710656)}', '2027-01-02 16:10:38.556583+00'),
('event', 'ana', '3', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{[3,281474976710656)}', '2027-01-02 16:10:33.227271+00');
ALTER TABLE ingestion.groups ENABLE TRIGGER USER;

ALTER TABLE ingestion.history DISABLE TRIGGER USER;
INSERT INTO ingestion.history OVERRIDING SYSTEM VALUE VALUES
('people', '1', '2027-01-02 16:10:00+00', '4', '0', '0', '{526,1536}', '{2152}'),
('people', '60', '2027-01-02 16:00:00+00', '4', '0', '0', '{526,1536}', '{2152}'),
('event', '1', '2027-01-02 16:10:00+00', '5', '2', '1', '{531,547,554,530,561,539,565}', '{616,1124,622,625,614,621}'),
('event', '60', '2027-01-02 16:00:00+00', '5', '2', '1', '{531,547,554,530,561,539,565}', '{616,1124,622,625,614,621}'),
('push', '1', '2027-01-02 16:10:00+00', '1', '0', '0', '{554}', '{626}'),
('push', '60', '2027-01-02 16:00:00+00', '1', '0', '0', '{554}', '{626}'),
('digest', '1', '2027-01-02 16:10:00+00', '1', '0', '0', '{526}', '{631}'),
('digest', '60', '2027-01-02 16:00:00+00', '1', '0', '0', '{526}', '{631}'),
('reminder', '1', '2027-01-02 16:10:00+00', '1', '1', '1', '{523,526}', '{613,622}'),
('reminder', '60', '2027-01-02 16:00:00+00', '1', '1', '1', '{523,526}', '{613,622}');
ALTER TABLE ingestion.history ENABLE TRIGGER USER;

ALTER TABLE ingestion.kinds DISABLE TRIGGER USER;
INSERT INTO ingestion.kinds OVERRIDING SYSTEM VALUE VALUES
('digest', 'digest', 'false', '2027-01-02 16:10:29.874902+00'),
('event', 'event', 'true', '2027-01-02 16:10:29.874902+00'),
('index', 'index', 'true', '2027-01-02 16:10:29.874902+00'),
('jobs.dlq', 'jobs.dlq', 'false', '2027-01-02 16:10:29.874902+00'),
('mail', 'primary', 'false', '2027-01-02 16:10:29.874902+00'),
('people', 'copies', 'false', '2027-01-02 16:10:29.874902+00'),
('push', 'push', 'false', '2027-01-02 16:10:29.874902+00'),
('reminder', 'reminder', 'false', '2027-01-02 16:10:29.874902+00'),
('report', 'report', 'false', '2027-01-02 16:10:29.874902+00');
ALTER TABLE ingestion.kinds ENABLE TRIGGER USER;

ALTER TABLE ingestion.lanes DISABLE TRIGGER USER;
INSERT INTO ingestion.lanes OVERRIDING SYSTEM VALUE VALUES
('digest', NULL, NULL, '{digest}', NULL, '0', '{}', NULL, 'false', 'true', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'false', NULL, NULL),
('jobs.dlq', NULL, NULL, '{jobs.dlq}', NULL, '0', '{}', NULL, 'false', 'true', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'false', NULL, NULL),
('push', NULL, NULL, '{push}', NULL, '0', '{}', NULL, 'false', 'true', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'false', NULL, NULL),
('reminder', NULL, NULL, '{reminder}', NULL, '0', '{}', NULL, 'false', 'true', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'false', NULL, NULL),
('index', NULL, NULL, '{index}', NULL, '0', '{}', NULL, 'false', 'true', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'true', NULL, NULL),
('primary', NULL, NULL, '{mail}', NULL, '0', '{}', 'mail', 'false', 'true', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'true', NULL, NULL),
('event', NULL, NULL, '{event}', NULL, '0', '{}', NULL, 'true', 'true', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:10:32.372563+00', '2027-01-02 16:10:32.372563+00', 'true', '2027-01-02 16:09:59.440297+00', '2027-01-02 16:08:47.337+00'),
('report', NULL, NULL, '{report}', NULL, '0', '{}', NULL, 'false', 'true', '1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:10:32.372563+00', 'false', NULL, NULL),
('copies', NULL, NULL, '{people}', NULL, '1', '{d1a3fdca-0af3-4b32-8a79-c21104e6c3fe}', NULL, 'false', 'true', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'false', NULL, NULL);
ALTER TABLE ingestion.lanes ENABLE TRIGGER USER;

ALTER TABLE ingestion.line DISABLE TRIGGER USER;
INSERT INTO ingestion.line OVERRIDING SYSTEM VALUE VALUES
('c717484d-0cd1-8175-bb9b-54ddfec0ef12', 'event', 'ana', '4', NULL, NULL, 'false', '0', NULL, NULL, NULL, NULL, NULL, NULL),
('41e93631-4196-8e5f-b96d-61fc9cfb5ea2', 'event', 'ana', '5', NULL, NULL, 'false', '0', NULL, NULL, NULL, NULL, NULL, NULL),
('7ef34e20-c409-824b-9083-9ee78561bc53', 'event', 'blocked', '8', NULL, NULL, 'false', '0', NULL, NULL, NULL, NULL, NULL, NULL),
('f081981f-3e9d-8a7e-a954-d58644a91358', 'event', 'blocked', '9', NULL, NULL, 'false', '0', NULL, NULL, NULL, NULL, NULL, NULL),
('ecc370af-439d-8d2a-9b04-61b0f4793d9e', 'event', 'retrying', '12', NULL, NULL, 'false', '0', NULL, NULL, NULL, NULL, NULL, NULL),
('4fa21c61-d5aa-8268-84a3-1f52468fcf8c', 'event', 'retrying', '13', NULL, NULL, 'false', '0', NULL, NULL, NULL, NULL, NULL, NULL),
('2584c5d6-99a7-8cfb-8680-ac1e50608b7c', 'event', 'held', '16', NULL, NULL, 'false', '0', NULL, NULL, NULL, NULL, NULL, NULL),
('96740d50-e7cb-8fb9-8b77-f80eef99e6af', 'event', 'held', '17', NULL, NULL, 'false', '0', NULL, NULL, NULL, NULL, NULL, NULL),
('2eaae64c-f92e-848d-8c3b-ceab10cddb28', 'event', 'blocked', '7', NULL, 'infinity', 'false', '0', NULL, NULL, NULL, NULL, NULL, NULL),
('29cb5390-6309-8280-b368-7e6498a5a673', 'event', 'retrying', '11', NULL, '2027-01-03 04:10:20.608231+00', 'false', '0', NULL, NULL, NULL, NULL, NULL, NULL),
('7c316246-b490-4f13-8fd6-025218c0a3f1', 'report', '', '-281474976710633', NULL, NULL, 'false', '0', NULL, NULL, NULL, NULL, NULL, NULL),
('f0da365b-4663-4ff6-aa6f-d1a051371d54', 'report', '', '-844424930131944', NULL, NULL, 'false', '0', NULL, NULL, NULL, NULL, NULL, NULL),
('21a6357f-96c7-49e1-92a2-c1fc3e3c4022', 'report', '', '-562949953421287', NULL, NULL, 'false', '0', NULL, NULL, NULL, NULL, NULL, NULL),
('c01d4ee5-f58b-85a1-8389-92f6bd9f722c', 'event', 'held', '15', NULL, '2027-01-02 16:10:20.15139+00', 'false', '0', NULL, NULL, NULL, NULL, NULL, NULL),
('1466add9-b458-482c-9411-35a4c7f1f0bc', 'report', '', '-2533274790395882', '798906224822815', '2027-01-02 16:10:38.225844+00', 'false', '0', '798906224822815', '0', '0', '2027-01-02 16:10:24.893099+00', NULL, NULL),
('2222dd1a-c438-82e6-916c-e006ef6f4c0d', 'event', 'ana', '3', '798906220327263', '2027-01-02 16:10:38.227271+00', 'false', '0', NULL, NULL, NULL, NULL, NULL, NULL);
ALTER TABLE ingestion.line ENABLE TRIGGER USER;

ALTER TABLE ingestion.message_bodies DISABLE TRIGGER USER;
INSERT INTO ingestion.message_bodies OVERRIDING SYSTEM VALUE VALUES
('58735d1d-9023-8261-9aa2-d164e98d3af0', NULL, E'\\x7b226d6573736167655f6964223a2235383733356431642d393032332d383236312d396161322d643136346539386433616630222c226f726967696e223a7b2273797374656d223a2271756575653a6a6f62732e646c71227d2c227265636569766564223a7b227175657565223a226a6f62732e646c71222c2265786368616e6765223a22222c22726f7574696e674b6579223a226a6f62732e646c71222c2268656164657273223a7b2274656e616e74223a2261636d65222c22782d6465617468223a5b7b22636f756e74223a312c22726561736f6e223a2272656a6563746564222c227175657565223a226a6f6273222c2274696d65223a22323032372d30312d30325431363a30383a34372e3030305a222c2265786368616e6765223a22222c22726f7574696e672d6b657973223a5b226a6f6273225d7d5d2c22782d66697273742d64656174682d65786368616e6765223a22222c22782d66697273742d64656174682d7175657565223a226a6f6273222c22782d66697273742d64656174682d726561736f6e223a2272656a6563746564227d2c2270726f70657274696573223a7b226d6573736167654964223a226a6f622031227d2c226465617468223a7b227175657565223a226a6f6273222c226261736973223a226e616d6564222c22726f7574696e674b6579223a226a6f6273222c226363223a5b5d2c22686173686573223a7b22626f6479223a2234376666613365612d343561372d383062382d613431632d326330383235646633323363222c226964223a2235626132336338372d356638632d386436622d613935652d366139393465646266386438222c226465617468223a2235643839316463362d303139322d343365622d333038372d376436356231393035626131227d7d2c2272617750726f70657274696573223a22494941414141446d426e526c626d467564464d414141414559574e745a5164344c57526c5958526f5151414141473547414141416151566a6233567564477741414141414141414141515a795a57467a623235544141414143484a6c616d566a6447566b425846315a58566c557741414141527162324a7a42485270625756554141414141477335495138495a58686a614746755a3256544141414141417879623356306157356e4c57746c65584e424141414143564d4141414145616d396963785a344c575a70636e4e304c57526c5958526f4c57563459326868626d646c55774141414141546543316d61584a7a6443316b5a57463061433178645756315a564d4141414145616d3969637852344c575a70636e4e304c57526c5958526f4c584a6c59584e76626c4d4141414149636d56715a574e305a575146616d39694944453d222c226279746573223a2241503842227d7d', NULL, 'true', NULL, NULL, NULL),
('9a2534bd-d066-4d07-a36e-7dc4f8e6c872', '00-9a2534bdd0664d07a36e7dc4f8e6c872-a36e7dc4f8e6c872-01', E'\\x7b226d6573736167655f6964223a2239613235333462642d643036362d346430372d613336652d376463346638653663383732222c226f726967696e223a7b2273797374656d223a2263726d227d2c2264617461223a7b226163636f756e74223a20226f7574626f78222c20226e223a20317d7d', NULL, NULL, NULL, NULL, NULL),
('87735373-5427-8748-8c21-e890e2f7ec03', NULL, E'\\x7b226d6573736167655f6964223a2238373733353337332d353432372d383734382d386332312d653839306532663765633033222c226f726967696e223a7b2273797374656d223a22776562686f6f6b3a70757368227d2c2264617461223a7b22726566223a226d61696e227d2c227265636569766564223a7b2274797065223a2270757368222c2268656164657273223a7b22686f7374223a223132372e302e302e313a3337313935222c22636f6e6e656374696f6e223a226b6565702d616c697665222c22636f6e74656e742d74797065223a226170706c69636174696f6e2f6a736f6e222c22782d6769746875622d6576656e74223a2270757368222c22782d6769746875622d64656c6976657279223a226d61696e222c22616363657074223a222a2f2a222c226163636570742d6c616e6775616765223a222a222c227365632d66657463682d6d6f6465223a22636f7273222c22757365722d6167656e74223a226e6f6465222c226163636570742d656e636f64696e67223a22677a69702c206465666c617465222c22636f6e74656e742d6c656e677468223a223134227d7d7d', NULL, 'true', NULL, NULL, NULL),
('de701fab-ebb2-8fee-9952-66aba0901bc9', NULL, E'\\x7b226d6573736167655f6964223a2264653730316661622d656262322d386665652d393935322d363661626130393031626339222c226f726967696e223a7b2273797374656d223a2273746f726566726f6e74227d2c2264617461223a7b227375626a656374223a2262792048545450227d7d', NULL, 'false', NULL, NULL, NULL),
('95ca535c-c98f-841d-a1a3-2ced5796bd48', NULL, E'\\x7b226d6573736167655f6964223a2239356361353335632d633938662d383431642d613161332d326365643537393662643438222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b227375626a656374223a226279207075626c6973686572227d2c2273656e645f6174223a22323032372d30312d30335430343a31303a31372e3930315a227d', NULL, NULL, NULL, NULL, NULL),
('e23a754b-19e0-89a1-b43e-24dc34ab6a46', NULL, E'\\x7b226d6573736167655f6964223a2265323361373534622d313965302d383961312d623433652d323464633334616236613436222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b227375626a656374223a2263616e63656c6564227d2c2273656e645f6174223a22323032372d30312d30335430343a31303a31382e3231395a227d', NULL, NULL, NULL, NULL, NULL),
('3c5bab9d-3eb6-8b6d-be6a-960ab01bf54b', NULL, E'\\x7b226d6573736167655f6964223a2233633562616239642d336562362d386236642d626536612d393630616230316266353462222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b226163636f756e74223a22616e61222c226e223a317d7d', NULL, NULL, NULL, NULL, NULL),
('2222dd1a-c438-82e6-916c-e006ef6f4c0d', NULL, E'\\x7b226d6573736167655f6964223a2232323232646431612d633433382d383265362d393136632d653030366566366634633064222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b226163636f756e74223a22616e61222c226e223a327d7d', NULL, NULL, NULL, NULL, NULL),
('c717484d-0cd1-8175-bb9b-54ddfec0ef12', NULL, E'\\x7b226d6573736167655f6964223a2263373137343834642d306364312d383137352d626239622d353464646665633065663132222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b226163636f756e74223a22616e61222c226e223a337d7d', NULL, NULL, NULL, NULL, NULL),
('41e93631-4196-8e5f-b96d-61fc9cfb5ea2', NULL, E'\\x7b226d6573736167655f6964223a2234316539333633312d343139362d386535662d623936642d363166633963666235656132222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b226163636f756e74223a22616e61222c226e223a347d7d', NULL, NULL, NULL, NULL, NULL),
('5ccec26d-c173-8092-ada7-0e2103b35af0', NULL, E'\\x7b226d6573736167655f6964223a2235636365633236642d633137332d383039322d616461372d306532313033623335616630222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b226163636f756e74223a22626c6f636b6564222c226e223a317d7d', NULL, NULL, NULL, NULL, NULL),
('2eaae64c-f92e-848d-8c3b-ceab10cddb28', NULL, E'\\x7b226d6573736167655f6964223a2232656161653634632d663932652d383438642d386333622d636561623130636464623238222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b226163636f756e74223a22626c6f636b6564222c226e223a327d7d', NULL, NULL, NULL, NULL, NULL),
('7ef34e20-c409-824b-9083-9ee78561bc53', NULL, E'\\x7b226d6573736167655f6964223a2237656633346532302d633430392d383234622d393038332d396565373835363162633533222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b226163636f756e74223a22626c6f636b6564222c226e223a337d7d', NULL, NULL, NULL, NULL, NULL),
('f081981f-3e9d-8a7e-a954-d58644a91358', NULL, E'\\x7b226d6573736167655f6964223a2266303831393831662d336539642d386137652d613935342d643538363434613931333538222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b226163636f756e74223a22626c6f636b6564222c226e223a347d7d', NULL, NULL, NULL, NULL, NULL),
('c38010de-330f-8bf0-89ec-3ffd62b16e81', NULL, E'\\x7b226d6573736167655f6964223a2263333830313064652d333330662d386266302d383965632d336666643632623136653831222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b226163636f756e74223a227265747279696e67222c226e223a317d7d', NULL, NULL, NULL, NULL, NULL),
('29cb5390-6309-8280-b368-7e6498a5a673', NULL, E'\\x7b226d6573736167655f6964223a2232396362353339302d363330392d383238302d623336382d376536343938613561363733222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b226163636f756e74223a227265747279696e67222c226e223a327d7d', NULL, NULL, NULL, NULL, NULL),
('ecc370af-439d-8d2a-9b04-61b0f4793d9e', NULL, E'\\x7b226d6573736167655f6964223a2265636333373061662d343339642d386432612d396230342d363162306634373933643965222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b226163636f756e74223a227265747279696e67222c226e223a337d7d', NULL, NULL, NULL, NULL, NULL),
('57fd6065-9a43-8ec7-aca5-3b0aa27622ee', '00-3c5bab9d3eb68b6dbe6a960ab01bf54b-be6a960ab01bf54b-01', E'\\x7b226d6573736167655f6964223a2235376664363036352d396134332d386563372d616361352d336230616132373632326565222c226f726967696e223a7b2273797374656d223a22666f6c6c6f772d7570227d2c2264617461223a7b227375626a656374223a22636865636b2d696e227d7d', NULL, NULL, NULL, NULL, NULL),
('4fa21c61-d5aa-8268-84a3-1f52468fcf8c', NULL, E'\\x7b226d6573736167655f6964223a2234666132316336312d643561612d383236382d383461332d316635323436386663663863222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b226163636f756e74223a227265747279696e67222c226e223a347d7d', NULL, NULL, NULL, NULL, NULL),
('ee3dc91c-a03d-8aa8-a6fa-ff8116b1de9c', NULL, E'\\x7b226d6573736167655f6964223a2265653364633931632d613033642d386161382d613666612d666638313136623164653963222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b226163636f756e74223a2268656c64222c226e223a317d7d', NULL, NULL, NULL, NULL, NULL),
('c01d4ee5-f58b-85a1-8389-92f6bd9f722c', NULL, E'\\x7b226d6573736167655f6964223a2263303164346565352d663538622d383561312d383338392d393266366264396637323263222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b226163636f756e74223a2268656c64222c226e223a327d7d', NULL, NULL, NULL, NULL, NULL),
('2584c5d6-99a7-8cfb-8680-ac1e50608b7c', NULL, E'\\x7b226d6573736167655f6964223a2232353834633564362d393961372d386366622d383638302d616331653530363038623763222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b226163636f756e74223a2268656c64222c226e223a337d7d', NULL, NULL, NULL, NULL, NULL),
('96740d50-e7cb-8fb9-8b77-f80eef99e6af', NULL, E'\\x7b226d6573736167655f6964223a2239363734306435302d653763622d386662392d386237372d663830656566393965366166222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b226163636f756e74223a2268656c64222c226e223a347d7d', NULL, NULL, NULL, NULL, NULL),
('bb2e10c8-1f89-4ce0-9b7d-3d8939c0e40a', NULL, E'\\x7b226d6573736167655f6964223a2262623265313063382d316638392d346365302d396237642d336438393339633065343061222c226f726967696e223a7b2273797374656d223a22696e67657374696f6e3a7363686564756c65227d2c2264617461223a7b226e223a317d2c227363686564756c65645f6174223a22323032372d30312d30325431363a31303a32322e3739395a227d', NULL, NULL, NULL, NULL, NULL),
('a0cfac83-aa4c-41e5-b8a2-4c6bf4d456ec', NULL, E'\\x7b226d6573736167655f6964223a2261306366616338332d616134632d343165352d623861322d346336626634643435366563222c226f726967696e223a7b2273797374656d223a22696e67657374696f6e3a73656e642d696e227d2c2264617461223a7b226e223a327d7d', NULL, NULL, NULL, NULL, NULL),
('f89236ff-18fe-4e29-b835-acfcfd3487f8', NULL, E'\\x7b226d6573736167655f6964223a2266383932333666662d313866652d346532392d623833352d616366636664333438376638222c226f726967696e223a7b2273797374656d223a22696e67657374696f6e3a73656e642d696e227d2c2264617461223a7b226e223a317d7d', NULL, NULL, NULL, NULL, NULL),
('1466add9-b458-482c-9411-35a4c7f1f0bc', NULL, E'\\x7b226d6573736167655f6964223a2231343636616464392d623435382d343832632d393431312d333561346337663166306263222c226f726967696e223a7b2273797374656d223a22696e67657374696f6e3a73656e642d696e227d2c2264617461223a7b226e223a397d7d', NULL, NULL, NULL, NULL, NULL),
('21a6357f-96c7-49e1-92a2-c1fc3e3c4022', NULL, E'\\x7b226d6573736167655f6964223a2232316136333537662d393663372d343965312d393261322d633166633365336334303232222c226f726967696e223a7b2273797374656d223a22696e67657374696f6e3a73656e642d696e227d2c2264617461223a7b226e223a327d7d', NULL, NULL, NULL, NULL, NULL),
('7c316246-b490-4f13-8fd6-025218c0a3f1', NULL, E'\\x7b226d6573736167655f6964223a2237633331363234362d623439302d346631332d386664362d303235323138633061336631222c226f726967696e223a7b2273797374656d223a22696e67657374696f6e3a73656e642d696e227d2c2264617461223a7b226e223a317d7d', NULL, NULL, NULL, NULL, NULL),
('f0da365b-4663-4ff6-aa6f-d1a051371d54', NULL, E'\\x7b226d6573736167655f6964223a2266306461333635622d343636332d346666362d616136662d643161303531333731643534222c226f726967696e223a7b2273797374656d223a22696e67657374696f6e3a73656e642d696e227d2c2264617461223a7b226e223a337d7d', NULL, NULL, NULL, NULL, NULL),
('dedc8571-8ee1-8494-99f3-3cb47e310ce0', NULL, E'\\x7b226d6573736167655f6964223a2264656463383537312d386565312d383439342d393966332d336362343765333130636530222c226f726967696e223a7b2273797374656d223a22696e67657374696f6e3a73656e642d696e227d2c2264617461223a7b226e223a317d7d', NULL, NULL, NULL, NULL, NULL),
('467088ea-0325-84f3-84c8-de63c8405ca2', NULL, E'\\x7b226d6573736167655f6964223a2234363730383865612d303332352d383466332d383463382d646536336338343035636132222c226f726967696e223a7b2273797374656d223a22696e67657374696f6e3a73656e642d696e227d2c2264617461223a7b226e223a327d7d', NULL, NULL, NULL, NULL, NULL),
('95d42654-3211-8aea-814e-360d7afd8d4f', NULL, E'\\x7b226d6573736167655f6964223a2239356434323635342d333231312d386165612d383134652d333630643761666438643466222c226f726967696e223a7b2273797374656d223a22696e67657374696f6e3a73656e642d696e227d2c2264617461223a7b226e223a337d7d', NULL, NULL, NULL, NULL, NULL),
('f45d75b1-9e62-4efe-b49a-30e489b7de87', NULL, E'\\x7b226d6573736167655f6964223a2266343564373562312d396536322d346566652d623439612d333065343839623764653837222c226f726967696e223a7b2273797374656d223a22696e67657374696f6e3a73656e642d696e227d2c2264617461223a7b226e223a347d7d', NULL, NULL, NULL, NULL, NULL),
('cbcf1c42-7865-4db8-a6a3-5875162bc6fe', NULL, E'\\x7b226d6573736167655f6964223a2263626366316334322d373836352d346462382d613661332d353837353136326263366665222c226f726967696e223a7b2273797374656d223a22696e67657374696f6e3a73656e642d696e227d2c2264617461223a7b226e223a317d7d', NULL, NULL, NULL, NULL, NULL);
ALTER TABLE ingestion.message_bodies ENABLE TRIGGER USER;

ALTER TABLE ingestion.messages DISABLE TRIGGER USER;
INSERT INTO ingestion.messages OVERRIDING SYSTEM VALUE VALUES
('58735d1d-9023-8261-9aa2-d164e98d3af0', 'jobs.dlq', 'queue:jobs.dlq', 'dead', '0', '0', '0', '0', NULL, '2027-01-02 16:09:50.114262+00', 'attempts_exhausted', 'transient', 'a consumer of queue jobs rejected it', 'd495f6eb-5766-26b8-db1e-a9bbd77c2b97', 'jobs job 1', NULL, NULL, NULL, '2027-01-02 16:09:50.114262+00', '2027-01-02 16:09:50.114262+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('9a2534bd-d066-4d07-a36e-7dc4f8e6c872', 'event', 'crm', 'stored', '0', '1', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:09:57.372346+00', '2027-01-02 16:09:57.903048+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'outbox', NULL, NULL, NULL, NULL),
('00000000-0001-88e2-845b-c7e557a728eb', 'people', 'crm', 'stored', '0', '1', '0', '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:09:58.011944+00', '2027-01-02 16:09:58.011944+00', NULL, '1798906197460032', '1e419418-eb6f-4072-161a-426fa633f1c7', '{"id":"1"}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('00000000-0002-8a06-8e52-7b8ad5bf37d9', 'people', 'crm', 'stored', '0', '1', '0', '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:09:58.011944+00', '2027-01-02 16:09:58.011944+00', NULL, '1798906197460032', 'd0c5b2e8-7f8c-4d5e-f775-557c4332e224', '{"id":"2"}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('00000000-0003-86d1-b231-ba02440b3512', 'people', 'crm', 'stored', '0', '1', '0', '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:09:58.011944+00', '2027-01-02 16:09:58.011944+00', NULL, '1798906197460032', 'eb8ca2f6-15dc-7568-96ea-2283f88d9b64', '{"id":"3"}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('00000000-0004-8c2b-9d57-82242b66a7d2', 'people', 'crm', 'stored', '0', '1', '0', '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:09:58.011944+00', '2027-01-02 16:09:58.011944+00', NULL, '1798906197460032', 'a74b5cdd-2aeb-1d0f-122e-bef0ca9c58de', '{"id":"4"}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('de701fab-ebb2-8fee-9952-66aba0901bc9', 'mail', 'storefront', 'waiting', '0', '0', '0', '0', '2027-01-03 04:10:17.842+00', NULL, NULL, NULL, NULL, NULL, 'mail', NULL, NULL, 'ac256ec5-466a-5e55-5712-a6d652556f7c', '2027-01-02 16:10:17.867914+00', '2027-01-02 16:10:17.867914+00', NULL, NULL, NULL, NULL, NULL, NULL, 'primary', '', NULL, NULL, NULL, NULL),
('95ca535c-c98f-841d-a1a3-2ced5796bd48', 'mail', 'app', 'waiting', '0', '0', '0', '0', '2027-01-03 04:10:17.901+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:10:18.302652+00', '2027-01-02 16:10:18.302652+00', NULL, NULL, NULL, NULL, NULL, NULL, 'primary', '', NULL, NULL, NULL, NULL),
('e23a754b-19e0-89a1-b43e-24dc34ab6a46', 'mail', 'app', 'discarded', '0', '0', '1', '0', NULL, '2027-01-02 16:10:18.759838+00', 'canceled', 'canceled', 'canceled by system:app', 'fa55ceff-47b8-5372-4d43-083c64eb2d5a', 'mail', NULL, NULL, NULL, '2027-01-02 16:10:18.621306+00', '2027-01-02 16:10:18.759838+00', NULL, NULL, NULL, NULL, NULL, NULL, 'primary', '', NULL, NULL, NULL, NULL),
('2222dd1a-c438-82e6-916c-e006ef6f4c0d', 'event', 'app', 'waiting', '0', '0', '0', '0', '2027-01-02 16:10:19.170778+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:10:19.170778+00', '2027-01-02 16:10:19.170778+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'ana', NULL, NULL, NULL, NULL),
('41e93631-4196-8e5f-b96d-61fc9cfb5ea2', 'event', 'app', 'waiting', '0', '0', '0', '0', '2027-01-02 16:10:19.278149+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:10:19.278149+00', '2027-01-02 16:10:19.278149+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'ana', NULL, NULL, NULL, NULL),
('c717484d-0cd1-8175-bb9b-54ddfec0ef12', 'event', 'app', 'waiting', '0', '0', '0', '0', '2027-01-02 16:10:19.278149+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:10:19.278149+00', '2027-01-02 16:10:19.278149+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'ana', NULL, NULL, NULL, NULL),
('87735373-5427-8748-8c21-e890e2f7ec03', 'push', 'webhook:push', 'stored', '0', '1', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:10:17.738858+00', '2027-01-02 16:10:19.282895+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('7ef34e20-c409-824b-9083-9ee78561bc53', 'event', 'app', 'waiting', '0', '0', '0', '0', '2027-01-02 16:10:19.499685+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:10:19.499685+00', '2027-01-02 16:10:19.499685+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'blocked', NULL, NULL, NULL, NULL),
('f081981f-3e9d-8a7e-a954-d58644a91358', 'event', 'app', 'waiting', '0', '0', '0', '0', '2027-01-02 16:10:19.690243+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:10:19.690243+00', '2027-01-02 16:10:19.690243+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'blocked', NULL, NULL, NULL, NULL),
('ecc370af-439d-8d2a-9b04-61b0f4793d9e', 'event', 'app', 'waiting', '0', '0', '0', '0', '2027-01-02 16:10:19.99398+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:10:19.99398+00', '2027-01-02 16:10:19.99398+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'retrying', NULL, NULL, NULL, NULL),
('3c5bab9d-3eb6-8b6d-be6a-960ab01bf54b', 'event', 'app', 'stored', '0', '1', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:10:19.053639+00', '2027-01-02 16:10:20.053873+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'ana', NULL, NULL, NULL, NULL),
('57fd6065-9a43-8ec7-aca5-3b0aa27622ee', 'mail', 'follow-up', 'waiting', '0', '0', '0', '0', '2027-01-03 04:10:20.087+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:10:20.053873+00', '2027-01-02 16:10:20.053873+00', NULL, NULL, NULL, NULL, NULL, NULL, 'primary', '', NULL, NULL, NULL, NULL),
('4fa21c61-d5aa-8268-84a3-1f52468fcf8c', 'event', 'app', 'waiting', '0', '0', '0', '0', '2027-01-02 16:10:20.15139+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:10:20.15139+00', '2027-01-02 16:10:20.15139+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'retrying', NULL, NULL, NULL, NULL),
('c01d4ee5-f58b-85a1-8389-92f6bd9f722c', 'event', 'app', 'waiting', '0', '0', '0', '0', '2027-01-02 16:10:20.15139+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:10:20.15139+00', '2027-01-02 16:10:20.15139+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'held', NULL, NULL, NULL, NULL),
('2584c5d6-99a7-8cfb-8680-ac1e50608b7c', 'event', 'app', 'waiting', '0', '0', '0', '0', '2027-01-02 16:10:20.207932+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:10:20.207932+00', '2027-01-02 16:10:20.207932+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'held', NULL, NULL, NULL, NULL),
('96740d50-e7cb-8fb9-8b77-f80eef99e6af', 'event', 'app', 'waiting', '0', '0', '0', '0', '2027-01-02 16:10:20.207932+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:10:20.207932+00', '2027-01-02 16:10:20.207932+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'held', NULL, NULL, NULL, NULL),
('5ccec26d-c173-8092-ada7-0e2103b35af0', 'event', 'app', 'stored', '0', '1', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:10:19.499685+00', '2027-01-02 16:10:20.21769+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'blocked', NULL, NULL, NULL, NULL),
('c38010de-330f-8bf0-89ec-3ffd62b16e81', 'event', 'app', 'stored', '0', '1', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:10:19.690243+00', '2027-01-02 16:10:20.21769+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'retrying', NULL, NULL, NULL, NULL),
('ee3dc91c-a03d-8aa8-a6fa-ff8116b1de9c', 'event', 'app', 'stored', '0', '1', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:10:20.15139+00', '2027-01-02 16:10:20.573289+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'held', NULL, NULL, NULL, NULL),
('29cb5390-6309-8280-b368-7e6498a5a673', 'event', 'app', 'waiting', '0', '1', '1', '0', '2027-01-03 04:10:20.608231+00', NULL, NULL, 'transient', 'the handler asked for another attempt after 12h', NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:10:19.690243+00', '2027-01-02 16:10:20.640231+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'retrying', '
[0,1,1798906220599,43200000,4.236,"host:20225","transient","the handler asked for another attempt after 12h",null,{}]', NULL, NULL, NULL),
('2eaae64c-f92e-848d-8c3b-ceab10cddb28', 'event', 'app', 'dead', '0', '1', '1', '0', NULL, '2027-01-02 16:10:20.640231+00', 'invalid_message', 'invalid_message', 'the account is locked', '305045f1-dd7a-2c54-f3f5-4fc0962d9364', 'event', NULL, NULL, NULL, '2027-01-02 16:10:19.499685+00', '2027-01-02 16:10:20.640231+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'blocked', '
[0,1,1798906220599,null,6.288,"host:20225","invalid_message","the account is locked",null,{}]', NULL, NULL, NULL),
('1466add9-b458-482c-9411-35a4c7f1f0bc', 'report', 'ingestion:send-in', 'waiting', '0', '0', '0', '0', '2027-01-02 16:10:24.624878+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:10:24.624878+00', '2027-01-02 16:10:24.624878+00', NULL, NULL, NULL, NULL, NULL, NULL, 'report', '', NULL, NULL, '9', NULL),
('f89236ff-18fe-4e29-b835-acfcfd3487f8', 'index', 'ingestion:send-in', 'deleted', '0', '0', '1', '0', NULL, NULL, 'replaced', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:10:24.456453+00', '2027-01-02 16:10:24.603294+00', NULL, NULL, NULL, NULL, NULL, NULL, 'index', '', NULL, NULL, NULL, '{"key":"7f6a1710-a55a-8de4-8711-427dc3f331da","wait":43200000}'),
('a0cfac83-aa4c-41e5-b8a2-4c6bf4d456ec', 'index', 'ingestion:send-in', 'waiting', '0', '0', '0', '0', '2027-01-03 04:10:24.633698+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:10:24.456453+00', '2027-01-02 16:10:24.456453+00', NULL, NULL, NULL, NULL, NULL, NULL, 'index', '', NULL, NULL, NULL, '{"key":"7f6a1710-a55a-8de4-8711-427dc3f331da","wait":43200000}'),
('bb2e10c8-1f89-4ce0-9b7d-3d8939c0e40a', 'digest', 'ingestion:schedule', 'stored', '0', '1', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:10:22.764158+00', '2027-01-02 16:10:24.717607+00', NULL, NULL, NULL, NULL, NULL, NULL, 'digest', '(schedule) digest', NULL, NULL, NULL, NULL),
('21a6357f-96c7-49e1-92a2-c1fc3e3c4022', 'report', 'ingestion:send-in', 'waiting', '0', '0', '0', '0', '2027-01-02 16:10:26.096194+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:10:26.096194+00', '2027-01-02 16:10:26.096194+00', NULL, NULL, NULL, NULL, NULL, NULL, 'report', '', NULL, NULL, '2', NULL),
('7c316246-b490-4f13-8fd6-025218c0a3f1', 'report', 'ingestion:send-in', 'waiting', '0', '0', '0', '0', '2027-01-02 16:10:26.096194+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:10:26.096194+00', '2027-01-02 16:10:26.096194+00', NULL, NULL, NULL, NULL, NULL, NULL, 'report', '', NULL, NULL, '1', NULL),
('f0da365b-4663-4ff6-aa6f-d1a051371d54', 'report', 'ingestion:send-in', 'waiting', '0', '0', '0', '0', '2027-01-02 16:10:26.096194+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:10:26.096194+00', '2027-01-02 16:10:26.096194+00', NULL, NULL, NULL, NULL, NULL, NULL, 'report', '', NULL, NULL, '3', NULL),
('467088ea-0325-84f3-84c8-de63c8405ca2', 'reminder', 'ingestion:send-in', 'waiting', '0', '0', '0', '0', '2027-01-03 04:10:26.131+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:10:26.132502+00', '2027-01-02 16:10:26.132502+00', NULL, NULL, NULL, NULL, NULL, NULL, 'reminder', '', NULL, NULL, NULL, NULL),
('95d42654-3211-8aea-814e-360d7afd8d4f', 'reminder', 'ingestion:send-in', 'discarded', '0', '0', '1', '0', NULL, '2027-01-02 16:10:26.591841+00', 'canceled', 'canceled', 'canceled by token:valid', 'fa55ceff-47b8-5372-4d43-083c64eb2d5a', 'reminder', NULL, NULL, NULL, '2027-01-02 16:10:26.170458+00', '2027-01-02 16:10:26.591841+00', NULL, NULL, NULL, NULL, NULL, NULL, 'reminder', '', NULL, NULL, NULL, NULL),
('dedc8571-8ee1-8494-99f3-3cb47e310ce0', 'reminder', 'ingestion:send-in', 'stored', '0', '1', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:10:26.113422+00', '2027-01-02 16:10:26.594819+00', NULL, NULL, NULL, NULL, NULL, NULL, 'reminder', '', NULL, NULL, NULL, NULL),
('cbcf1c42-7865-4db8-a6a3-5875162bc6fe', 'survey', 'ingestion:send-in', 'waiting', '0', '0', '0', '0', '2027-01-02 16:10:29.093958+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-02 16:10:29.093958+00', '2027-01-02 16:10:29.093958+00', NULL, NULL, NULL, NULL, NULL, NULL, 'primary', '', NULL, NULL, NULL, NULL),
('f45d75b1-9e62-4efe-b49a-30e489b7de87', 'reminder', 'ingestion:send-in', 'dead', '0', '1', '1', '0', NULL, '2027-01-02 16:10:30.242345+00', 'invalid_message', 'invalid_message', 'the address is unknown', 'fbd781c0-72e3-c58b-1685-de96ac01d83b', 'reminder', NULL, NULL, NULL, '2027-01-02 16:10:29.054506+00', '2027-01-02 16:10:30.242345+00', NULL, NULL, NULL, NULL, NULL, NULL, 'reminder', '', '
[0,1,1798906230196,null,0.203,"host:20225","invalid_message","the address is unknown",null,{}]', NULL, NULL, NULL);
ALTER TABLE ingestion.messages ENABLE TRIGGER USER;

ALTER TABLE ingestion.pairing DISABLE TRIGGER USER;
INSERT INTO ingestion.pairing OVERRIDING SYSTEM VALUE VALUES
('true', '0429ec54-41c2-875b-a4ec-2f1e317beb67', '', '7726242383882099441 16385', '7726242383882099441 16385 1798905999.935222', '{127.0.0.1:28192/test_eac1321e422946f6916baa9c0a9495f1}', '803');
ALTER TABLE ingestion.pairing ENABLE TRIGGER USER;

ALTER TABLE ingestion.processes DISABLE TRIGGER USER;
INSERT INTO ingestion.processes OVERRIDING SYSTEM VALUE VALUES
('e0288b5a-5323-4e3d-b83a-a55c00a700ba', 'consumer on vm:20225', 'true', '{primary,event,push,jobs.dlq,digest,index,report,reminder,copies}', '2027-01-02 16:10:34.264366+00');
ALTER TABLE ingestion.processes ENABLE TRIGGER USER;

ALTER TABLE ingestion.rabbitmq_prefix DISABLE TRIGGER USER;
INSERT INTO ingestion.rabbitmq_prefix OVERRIDING SYSTEM VALUE VALUES
('true', '');
ALTER TABLE ingestion.rabbitmq_prefix ENABLE TRIGGER USER;

ALTER TABLE ingestion.received_totals DISABLE TRIGGER USER;
INSERT INTO ingestion.received_totals OVERRIDING SYSTEM VALUE VALUES
('queue:jobs.dlq', '8', '1', '0', '0', NULL),
('webhook:push', '8', '1', '0', '0', NULL),
('follow-up', '8', '1', '0', '0', NULL),
('ingestion:schedule', '8', '1', '0', '0', NULL),
('ingestion:send-in', '8', '11', '0', '0', NULL);
ALTER TABLE ingestion.received_totals ENABLE TRIGGER USER;

ALTER TABLE ingestion.running DISABLE TRIGGER USER;
INSERT INTO ingestion.running OVERRIDING SYSTEM VALUE VALUES
('1466add9-b458-482c-9411-35a4c7f1f0bc', 'd14a4c3f-1646-4aa8-b3aa-830f0fdde899', 'report', 'ingestion:send-in', NULL, '0', '0', '2027-01-02 16:10:25.198892+00', '2027-01-02 16:10:43.059892+00'),
('2222dd1a-c438-82e6-916c-e006ef6f4c0d', 'd14a4c3f-1646-4aa8-b3aa-830f0fdde899', 'event', 'app', NULL, '0', '0', '2027-01-02 16:10:21.061892+00', '2027-01-02 16:10:43.059892+00');
ALTER TABLE ingestion.running ENABLE TRIGGER USER;

ALTER TABLE ingestion.schedules DISABLE TRIGGER USER;
INSERT INTO ingestion.schedules OVERRIDING SYSTEM VALUE VALUES
('2613ba75-91fc-4c08-ad7a-3ea7acd081ac', '{digest}', '0 0 29 2 *', 'UTC', '2027-01-02 16:09:41.547+00', '2027-01-02 16:10:29.874902+00', '2396-02-29 00:00:00+00', '2027-01-02 16:10:22.799+00', 'bb2e10c8-1f89-4ce0-9b7d-3d8939c0e40a');
ALTER TABLE ingestion.schedules ENABLE TRIGGER USER;

ALTER TABLE ingestion.spot_checks DISABLE TRIGGER USER;
INSERT INTO ingestion.spot_checks OVERRIDING SYSTEM VALUE VALUES
('crm', '7726242383882099441 16384 00000001, 7726242383882099441 16385 00000001', '0', NULL);
ALTER TABLE ingestion.spot_checks ENABLE TRIGGER USER;

ALTER TABLE ingestion.store_format DISABLE TRIGGER USER;
INSERT INTO ingestion.store_format OVERRIDING SYSTEM VALUE VALUES
('true', '7', '5', '1.5.0');
ALTER TABLE ingestion.store_format ENABLE TRIGGER USER;

ALTER TABLE ingestion.totals DISABLE TRIGGER USER;
INSERT INTO ingestion.totals OVERRIDING SYSTEM VALUE VALUES
('jobs.dlq', 'queue:jobs.dlq', 'dead', NULL, 'attempts_exhausted', 'd495f6eb-5766-26b8-db1e-a9bbd77c2b97', NULL, '1', '0'),
('event', 'crm', 'stored', '1', NULL, NULL, NULL, '1', '0'),
('people', 'crm', 'stored', '1', NULL, NULL, NULL, '4', '0'),
('mail', 'storefront', 'waiting', NULL, 'scheduled', NULL, NULL, '1', '0'),
('mail', 'app', 'waiting', NULL, 'scheduled', NULL, NULL, '1', '0'),
('mail', 'app', 'discarded', NULL, 'canceled', 'fa55ceff-47b8-5372-4d43-083c64eb2d5a', NULL, '1', '0'),
('push', 'webhook:push', 'stored', '1', NULL, NULL, NULL, '1', '0'),
('mail', 'follow-up', 'waiting', NULL, 'scheduled', NULL, NULL, '1', '0'),
('event', 'app', 'stored', '1', NULL, NULL, NULL, '4', '0'),
('event', 'app', 'waiting', NULL, NULL, NULL, NULL, '11', '0'),
('event', 'app', 'dead', NULL, 'invalid_message', '305045f1-dd7a-2c54-f3f5-4fc0962d9364', NULL, '1', '0'),
('reminder', 'ingestion:send-in', 'stored', '1', NULL, NULL, NULL, '1', '0'),
('index', 'ingestion:send-in', 'waiting', NULL, 'scheduled', NULL, NULL, '1', '0'),
('reminder', 'ingestion:send-in', 'waiting', NULL, 'scheduled', NULL, NULL, '1', '0'),
('report', 'ingestion:send-in', 'waiting', NULL, NULL, NULL, NULL, '4', '0'),
('digest', 'ingestion:schedule', 'stored', '1', NULL, NULL, NULL, '1', '0'),
('reminder', 'ingestion:send-in', 'discarded', NULL, 'canceled', 'fa55ceff-47b8-5372-4d43-083c64eb2d5a', NULL, '1', '0'),
('index', 'ingestion:send-in', 'deleted', NULL, 'replaced', NULL, NULL, '1', '0'),
('reminder', 'ingestion:send-in', 'dead', NULL, 'invalid_message', 'fbd781c0-72e3-c58b-1685-de96ac01d83b', NULL, '1', '0'),
('survey', 'ingestion:send-in', 'waiting', NULL, NULL, NULL, NULL, '1', '0');
ALTER TABLE ingestion.totals ENABLE TRIGGER USER;

ALTER TABLE ingestion.users DISABLE TRIGGER USER;
INSERT INTO ingestion.users OVERRIDING SYSTEM VALUE VALUES
('operator', '$scrypt$ln=15,r=8,p=3$ZDPQOAik-0C0MSDJWvnfXA$tx0a2xg1T0ihvPzvcdhttH4CiuMxjSRScA3_JQtP7hw', 'operator', '2027-01-02 16:10:16.27504+00', NULL);
ALTER TABLE ingestion.users ENABLE TRIGGER USER;

ALTER TABLE ingestion.waiting_work DISABLE TRIGGER USER;
INSERT INTO ingestion.waiting_work OVERRIDING SYSTEM VALUE VALUES
('kind', 'event', '"1798906208.649117"', '0', '00:00:44', '2027-01-02 16:10:25.436116+00', '2027-01-02 16:10:25.436116+00'),
('kind', 'index', '"1798906208.649117"', '0', '00:00:44', '2027-01-02 16:10:25.436116+00', '2027-01-02 16:10:25.436116+00'),
('kind', 'mail', '"1798906208.649117"', '0', '00:00:44', '2027-01-02 16:10:18.50579+00', '2027-01-02 16:10:25.436116+00'),
('kind', 'report', '"1798906208.649117"', '0', '00:00:44', '2027-01-02 16:10:25.436116+00', '2027-01-02 16:10:25.436116+00'),
('intake', 'intake_primary', '[0,3,3]', '0', '00:00:44', '2027-01-02 16:10:25.436116+00', '2027-01-02 16:10:25.436116+00');
ALTER TABLE ingestion.waiting_work ENABLE TRIGGER USER;

SELECT setval('ingestion.arrivals_n_seq', 34);
SELECT setval('ingestion.audit_id_seq', 7);
SELECT setval('ingestion.debounced_n_seq', 2);
SELECT setval('ingestion.line_place_seq', 27);
SELECT setval('ingestion.migrations_id_seq', 71);
SELECT setval('ingestion.send_slots', -8);

ALTER TABLE sends ENABLE ALWAYS TRIGGER accept_sent;

CREATE SCHEMA ingestion_log;

CREATE TABLE ingestion_log.attempts (
  message_id uuid NOT NULL, cycle integer NOT NULL, attempt integer NOT NULL,
  processed_at timestamp with time zone NOT NULL, document json NOT NULL,
  CONSTRAINT attempts_pkey PRIMARY KEY (message_id, cycle, attempt)
) WITH (autovacuum_vacuum_scale_factor=0.05);
CREATE INDEX attempts_processed_at ON ingestion_log.attempts USING brin (processed_at) WITH (autosummarize='on');

CREATE TABLE ingestion_log.store_format (
  single boolean NOT NULL DEFAULT true, format integer NOT NULL, opens_from integer NOT NULL, release text NOT NULL,
  CONSTRAINT store_format_pkey PRIMARY KEY (single),
  CONSTRAINT store_format_single_check CHECK (single)
);

CREATE TABLE ingestion_log.migrations (id serial PRIMARY KEY, name varchar(255) NOT NULL, run_on timestamp NOT NULL);

ALTER TABLE ingestion_log.migrations DISABLE TRIGGER USER;
INSERT INTO ingestion_log.migrations OVERRIDING SYSTEM VALUE VALUES
('1', '0001_attempts', '2027-01-02 16:09:37.366253'),
('2', '0002_format', '2027-01-02 16:09:37.366253');
ALTER TABLE ingestion_log.migrations ENABLE TRIGGER USER;

ALTER TABLE ingestion_log.attempts DISABLE TRIGGER USER;
INSERT INTO ingestion_log.attempts OVERRIDING SYSTEM VALUE VALUES
('9a2534bd-d066-4d07-a36e-7dc4f8e6c872', '0', '1', '2027-01-02 16:09:57.737+00', '{"message_id":"9a2534bd-d066-4d07-a36e-7dc4f8e6c872","kind":"event","cycle":0,"processing":{"processing_attempts":1,"processing_info":"SUCCESS at the 1 attempt."},"processed_at":"2027-01-02T16:09:57.737Z","outcome":"succeeded","consumer":"host:20225","origin":{"system":"crm"},"duration_ms":1.297,"title":"event"}'),
('00000000-0001-88e2-845b-c7e557a728eb', '0', '1', '2027-01-02 16:09:57.992+00', '{"message_id":"00000000-0001-88e2-845b-c7e557a728eb","kind":"people","cycle":0,"processing":{"processing_attempts":1,"processing_info":"SUCCESS at the 1 attempt."},"processed_at":"2027-01-02T16:09:57.992Z","outcome":"succeeded","consumer":"host:20225","origin":{"system":"crm","table":"public.people","description":"fa85ac2a5c63a0ab"},"version":1798906197460032,"duration_ms":0.208,"title":"people 1"}'),
('00000000-0002-8a06-8e52-7b8ad5bf37d9', '0', '1', '2027-01-02 16:09:57.992+00', '{"message_id":"00000000-0002-8a06-8e52-7b8ad5bf37d9","kind":"people","cycle":0,"processing":{"processing_attempts":1,"processing_info":"SUCCESS at the 1 attempt."},"processed_at":"2027-01-02T16:09:57.992Z","outcome":"succeeded","consumer":"host:20225","origin":{"system":"crm","table":"public.people","description":"fa85ac2a5c63a0ab"},"version":1798906197460032,"duration_ms":0.023,"title":"people 2"}'),
('00000000-0003-86d1-b231-ba02440b3512', '0', '1', '2027-01-02 16:09:57.992+00', '{"message_id":"00000000-0003-86d1-b231-ba02440b3512","kind":"people","cycle":0,"processing":{"processing_attempts":1,"processing_info":"SUCCESS at the 1 attempt."},"processed_at":"2027-01-02T16:09:57.992Z","outcome":"succeeded","consumer":"host:20225","origin":{"system":"crm","table":"public.people","description":"fa85ac2a5c63a0ab"},"version":1798906197460032,"duration_ms":0.016,"title":"people 3"}'),
('00000000-0004-8c2b-9d57-82242b66a7d2', '0', '1', '2027-01-02 16:09:57.992+00', '{"message_id":"00000000-0004-8c2b-9d57-82242b66a7d2","kind":"people","cycle":0,"processing":{"processing_attempts":1,"processing_info":"SUCCESS at the 1 attempt."},"processed_at":"2027-01-02T16:09:57.992Z","outcome":"succeeded","consumer":"host:20225","origin":{"system":"crm","table":"public.people","description":"fa85ac2a5c63a0ab"},"version":1798906197460032,"duration_ms":0.014,"title":"people 4"}'),
('87735373-5427-8748-8c21-e890e2f7ec03', '0', '1', '2027-01-02 16:10:19.013+00', '{"message_id":"87735373-5427-8748-8c21-e890e2f7ec03","kind":"push","cycle":0,"processing":{"processing_attempts":1,"processing_info":"SUCCESS at the 1 attempt."},"processed_at":"2027-01-02T16:10:19.013Z","outcome":"succeeded","consumer":"host:20225","origin":{"system":"webhook:push"},"duration_ms":2.43,"title":"push push"}'),
('3c5bab9d-3eb6-8b6d-be6a-960ab01bf54b', '0', '1', '2027-01-02 16:10:19.916+00', '{"message_id":"3c5bab9d-3eb6-8b6d-be6a-960ab01bf54b","kind":"event","cycle":0,"processing":{"processing_attempts":1,"processing_info":"SUCCESS at the 1 attempt."},"processed_at":"2027-01-02T16:10:19.916Z","outcome":"succeeded","consumer":"host:20225","origin":{"system":"app"},"duration_ms":0.313,"title":"event"}'),
('5ccec26d-c173-8092-ada7-0e2103b35af0', '0', '1', '2027-01-02 16:10:20.026+00', '{"message_id":"5ccec26d-c173-8092-ada7-0e2103b35af0","kind":"event","cycle":0,"processing":{"processing_attempts":1,"processing_info":"SUCCESS at the 1 attempt."},"processed_at":"2027-01-02T16:10:20.026Z","outcome":"succeeded","consumer":"host:20225","origin":{"system":"app"},"duration_ms":0.29,"title":"event"}'),
('c38010de-330f-8bf0-89ec-3ffd62b16e81', '0', '1', '2027-01-02 16:10:20.121+00', '{"message_id":"c38010de-330f-8bf0-89ec-3ffd62b16e81","kind":"event","cycle":0,"processing":{"processing_attempts":1,"processing_info":"SUCCESS at the 1 attempt."},"processed_at":"2027-01-02T16:10:20.121Z","outcome":"succeeded","consumer":"host:20225","origin":{"system":"app"},"duration_ms":0.626,"title":"event"}'),
('ee3dc91c-a03d-8aa8-a6fa-ff8116b1de9c', '0', '1', '2027-01-02 16:10:20.532+00', '{"message_id":"ee3dc91c-a03d-8aa8-a6fa-ff8116b1de9c","kind":"event","cycle":0,"processing":{"processing_attempts":1,"processing_info":"SUCCESS at the 1 attempt."},"processed_at":"2027-01-02T16:10:20.532Z","outcome":"succeeded","consumer":"host:20225","origin":{"system":"app"},"duration_ms":2.348,"title":"event"}'),
('29cb5390-6309-8280-b368-7e6498a5a673', '0', '1', '2027-01-02 16:10:20.599+00', '{"message_id":"29cb5390-6309-8280-b368-7e6498a5a673","kind":"event","cycle":0,"processing":{"processing_attempts":1,"processing_info":"It was not successful at the 1 attempt."},"processed_at":"2027-01-02T16:10:20.599Z","outcome":"retrying","consumer":"host:20225","origin":{"system":"app"},"error":{"kind":"transient","message":"the handler asked for another attempt after 12h"},"next_attempt_at":"2027-01-03T04:10:20.599Z","duration_ms":4.236,"title":"event"}'),
('2eaae64c-f92e-848d-8c3b-ceab10cddb28', '0', '1', '2027-01-02 16:10:20.599+00', '{"message_id":"2eaae64c-f92e-848d-8c3b-ceab10cddb28","kind":"event","cycle":0,"processing":{"processing_attempts":1,"processing_info":"FAIL to process message - sent to DLQ. Attempt: 1/5"},"processed_at":"2027-01-02T16:10:20.599Z","outcome":"dead","consumer":"host:20225","origin":{"system":"app"},"error":{"kind":"invalid_message","message":"the account is locked"},"duration_ms":6.288,"title":"event"}'),
('bb2e10c8-1f89-4ce0-9b7d-3d8939c0e40a', '0', '1', '2027-01-02 16:10:24.662+00', '{"message_id":"bb2e10c8-1f89-4ce0-9b7d-3d8939c0e40a","kind":"digest","cycle":0,"processing":{"processing_attempts":1,"processing_info":"SUCCESS at the 1 attempt."},"processed_at":"2027-01-02T16:10:24.662Z","outcome":"succeeded","consumer":"host:20225","origin":{"system":"ingestion:schedule"},"duration_ms":0.217,"title":"digest"}'),
('dedc8571-8ee1-8494-99f3-3cb47e310ce0', '0', '1', '2027-01-02 16:10:26.551+00', '{"message_id":"dedc8571-8ee1-8494-99f3-3cb47e310ce0","kind":"reminder","cycle":0,"processing":{"processing_attempts":1,"processing_info":"SUCCESS at the 1 attempt."},"processed_at":"2027-01-02T16:10:26.551Z","outcome":"succeeded","consumer":"host:20225","origin":{"system":"ingestion:send-in"},"duration_ms":0.163,"title":"reminder"}'),
('f45d75b1-9e62-4efe-b49a-30e489b7de87', '0', '1', '2027-01-02 16:10:30.196+00', '{"message_id":"f45d75b1-9e62-4efe-b49a-30e489b7de87","kind":"reminder","cycle":0,"processing":{"processing_attempts":1,"processing_info":"FAIL to process message - sent to DLQ. Attempt: 1/5"},"processed_at":"2027-01-02T16:10:30.196Z","outcome":"dead","consumer":"host:20225","origin":{"system":"ingestion:send-in"},"error":{"kind":"invalid_message","message":"the address is unknown"},"duration_ms":0.203,"title":"reminder"}');
ALTER TABLE ingestion_log.attempts ENABLE TRIGGER USER;

ALTER TABLE ingestion_log.store_format DISABLE TRIGGER USER;
INSERT INTO ingestion_log.store_format OVERRIDING SYSTEM VALUE VALUES
('true', '2', '1', '1.0.0');
ALTER TABLE ingestion_log.store_format ENABLE TRIGGER USER;

SELECT setval('ingestion_log.migrations_id_seq', 2);

CREATE TABLE effects (
  id integer NOT NULL GENERATED ALWAYS AS IDENTITY, name text NOT NULL
);

CREATE TABLE people (
  id integer NOT NULL, name text, credit numeric(14,2),
  CONSTRAINT people_pkey PRIMARY KEY (id)
);

ALTER TABLE effects DISABLE TRIGGER USER;
INSERT INTO effects OVERRIDING SYSTEM VALUE VALUES
('1', 'outbox 1'),
('2', 'push main'),
('3', 'ana 1'),
('4', 'blocked 1'),
('5', 'retrying 1'),
('6', 'held 1'),
('7', 'digest 1'),
('8', 'reminder 1'),
('9', 'failed reminder 4');
ALTER TABLE effects ENABLE TRIGGER USER;

ALTER TABLE people DISABLE TRIGGER USER;
INSERT INTO people OVERRIDING SYSTEM VALUE VALUES
('1', 'Person 1', '10.00'),
('2', 'Person 2', '20.00'),
('3', 'Person 3', '30.00'),
('4', 'Person 4', '40.00');
ALTER TABLE people ENABLE TRIGGER USER;

SELECT setval('public.effects_id_seq', 9);

SET check_function_bodies = off;

CREATE SCHEMA ingestion;

CREATE SEQUENCE ingestion.send_slots INCREMENT -1 MINVALUE -2147483648 MAXVALUE -1 START -1 CACHE 1 CYCLE;

CREATE OR REPLACE FUNCTION ingestion.abort_job(id uuid, actor text, error_text text, cause uuid) RETURNS boolean LANGUAGE plpgsql
AS $function$
begin
  with aborted as (
    update ingestion.messages m
       set state = 'discarded', reason = 'canceled', error_kind = 'canceled', error_message = error_text, cause_key = cause, deaths = 0,
           attempt = attempt + 1, error_stack = null, title = coalesce(title, kind),
           due_at = null, died_at = now(), changed_at = now(), revision = revision + 1
     where message_id = id and state = 'waiting' and version is null
       and (cycle, attempt) = (select job_cycle, job_attempt from ingestion.line where message_id = id)
    returning kind
  )
  insert into ingestion.audit (actor, action, detail)
  select actor, 'cancel_message', jsonb_build_object('message_id', id, 'kind', kind) from aborted;
  return found;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.accept_sent() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path TO 'pg_catalog', 'pg_temp' SET plan_cache_mode TO 'force_generic_plan' SET enable_seqscan TO 'off' SET jit TO 'off'
AS $function$
declare
  moment constant timestamptz := clock_timestamp();
  known_lane text := (select lane from ingestion.kinds where name = new.kind);
  s record;
  verdict text;
  created integer := 0;
  repeated integer := 0;
begin
  if known_lane is null then
    -- Release 1.3.0 registers its kinds only here.
    known_lane := (select min(name) from ingestion.lanes where new.kind = any (kinds));
  end if;
  if new.has_keys and current_setting('ingestion.keys') <> '1' then
    -- Two commits that take the same keys in a different order would deadlock.
    perform pg_advisory_xact_lock(hashtextextended('ingestion.keys', 0));
  end if;

  for s in
    select id, decode(body, 'base64') as body, traceparent, ingestion.storable(title) as title, coalesce(known_lane, 'primary') as lane,
           coalesce(ingestion.storable("group"), '') as group_key, greatest(at, moment) as due_at, priority, debounce
      from json_to_recordset(new.messages::json)
        as (id uuid, body text, traceparent text, title text, "group" text, at timestamptz, priority integer, debounce json)
  loop
    verdict := case when new.has_keys then ingestion.state_of_key(s.id) else 'unused' end;
    if verdict = 'unused' then
      insert into ingestion.messages (message_id, kind, source, state, title, lane, group_key, due_at, priority, debounce, first_seen_at, changed_at)
      values (s.id, new.kind, 'ingestion:send-in', 'waiting', s.title, s.lane, s.group_key, s.due_at, s.priority, s.debounce, moment, moment)
      on conflict (message_id) do nothing;
      if not found then verdict := 'taken'; end if;
    end if;
    if verdict = 'taken' then
      repeated := repeated + 1;
      continue;
    elsif verdict = 'unused' then
      insert into ingestion.message_bodies (message_id, traceparent, body) values (s.id, s.traceparent, s.body);
      created := created + 1;
    else
      -- A commit is never redelivered, so every cancel frees the key, whoever issued it and whatever their clock said.
      insert into ingestion.commands values (s.id, 'cancel', 0, 'canceled', true) on conflict on constraint commands_pkey do update set frees_key = true;
      perform ingestion.replace_canceled(s.id, 1e17::bigint, new.kind, s.body, s.traceparent, null, null, null, s.title);
      update ingestion.messages
         set lane = s.lane, group_key = s.group_key, due_at = s.due_at, priority = s.priority, debounce = s.debounce,
             first_seen_at = moment, changed_at = moment
       where message_id = s.id;
    end if;
    -- If no consumer has had the kind yet, the entry waits outside all lanes for `claim_sent`.
    insert into ingestion.arrivals (lane, at, message_id)
    values (coalesce(known_lane, '?' || new.kind), case when s.due_at > moment then s.due_at else '-infinity' end, s.id);
  end loop;

  insert into ingestion.received_totals values ('ingestion:send-in', nextval('ingestion.send_slots'), created, repeated, 0);
  delete from ingestion.sends where ctid = new.ctid;
  -- Transactions that notify commit one at a time, so only one of several concurrent senders does. Consumers poll again for the others.
  if pg_try_advisory_xact_lock(hashtextextended('ingestion.sent ' || known_lane, 0)) then
    perform pg_notify('ingestion_sent', known_lane);
  end if;
  return null;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.behind(id uuid, most integer) RETURNS SETOF uuid LANGUAGE sql STABLE
AS $function$
  select e.message_id from ingestion.line h cross join lateral (
    select message_id from ingestion.line
     where lane = h.lane and group_key = h.group_key and lease is null and place > h.place order by place limit most
  ) e where h.message_id = id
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
    may_run := exists (select from ingestion.line e where e.message_id = id and (e.lease is not null or e.redelivered or e.lane <> l.name));
  elsif m.state = 'waiting' then
    -- Outside the scheduler, nothing shows that an attempt has started. But none starts before it is due.
    may_run := m.due_at < clock_timestamp() + interval '5 s' or (m.cycle, m.attempt) is distinct from (seen_cycle, seen_attempt);
  end if;

  if not may_run then
    update ingestion.messages
       set state = 'discarded', reason = 'canceled', error_kind = 'canceled', error_message = 'canceled by ' || actor, cause_key = cause,
           error_stack = null, title = coalesce(new_title, title), due_at = null, died_at = now(), changed_at = now(), revision = revision + 1
     where message_id = id;
    if m.lane is not null then
      perform ingestion.release_leases(l, clock_timestamp(), null, null, array[id]);
    end if;
    insert into ingestion.audit (actor, action, detail) values (actor, 'cancel_message', jsonb_build_object('message_id', id, 'kind', m.kind));
  end if;

  result := case when m.state is null then 'unknown' when not may_run or m.reason = 'canceled' then 'canceled' else 'too_late' end;
  update ingestion.commands set outcome = result, frees_key = result = 'canceled'
   where message_id = id and action = 'cancel' and issued = of_issued;
  return result;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.claim_sent(of_kind text, new_lane text) RETURNS void LANGUAGE plpgsql
AS $function$
declare
  parked constant text collate "C" := '?' || of_kind;
begin
  if not exists (select from ingestion.arrivals where lane = parked) then return; end if;
  with moved as (update ingestion.arrivals set lane = new_lane where lane = parked returning message_id)
  update ingestion.messages set lane = new_lane where message_id = any (array(table moved)) and state = 'waiting';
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
begin
  if tg_op = 'INSERT' then
    insert into ingestion.totals_changes
    select kind, source, state, case when state = 'stored' then attempt end,
           case when state = 'deleted' and content = filtered then 'filtered'
                when ingestion.is_deferred(lane, version, attempt, due_at, changed_at) then 'scheduled' else reason end,
           cause_key, operation, count(*)
      from new_rows group by 1, 2, 3, 4, 5, 6, 7;
  elsif tg_op = 'DELETE' then
    insert into ingestion.totals_changes
    select kind, source, state, case when state = 'stored' then attempt end,
           case when state = 'deleted' and content = filtered then 'filtered'
                when ingestion.is_deferred(lane, version, attempt, due_at, changed_at) then 'scheduled' else reason end,
           cause_key, operation, -count(*)
      from old_rows group by 1, 2, 3, 4, 5, 6, 7;
    -- Its source may publish it again, with another body.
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
  return null;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.free_debounce_keys(ids uuid[]) RETURNS void LANGUAGE plpgsql
AS $function$
declare
  keys uuid[];
begin
  perform from ingestion.debounced where message_id = any (ids) limit 1;
  if not found then return; end if;
  with freed as (
    delete from ingestion.debounced d where message_id = any (ids)
       and (select state = 'waiting' and lane is not null from ingestion.messages where message_id = d.message_id) is not true
       and (select lease from ingestion.line where message_id = d.message_id) is null
    returning key
  )
  select array_agg(key) into keys from freed;
  insert into ingestion.arrivals (lane, at, message_id)
  select m.lane, m.due_at, m.message_id from unnest(keys) as k (key)
   cross join lateral (select * from ingestion.debounced where key = k.key order by n limit 1) d
   cross join lateral (select * from ingestion.messages where message_id = d.message_id limit 1) m
   where m.state = 'waiting' and m.lane is not null;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.is_deferred(lane text, version bigint, attempt integer, due_at timestamp with time zone, changed_at timestamp with time zone) RETURNS boolean LANGUAGE sql IMMUTABLE PARALLEL SAFE
RETURN ((lane IS NOT NULL) AND (version IS NULL) AND (attempt = 0) AND (due_at > changed_at));

CREATE OR REPLACE FUNCTION ingestion.is_schedule(key text) RETURNS boolean LANGUAGE sql IMMUTABLE
RETURN starts_with(key, '(schedule) '::text);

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

CREATE OR REPLACE FUNCTION ingestion.note_command(id uuid, of_action text, of_issued bigint) RETURNS text LANGUAGE plpgsql
AS $function$
begin
  if of_issued is null then return null; end if;
  insert into ingestion.commands (message_id, action, issued) values (id, of_action, of_issued) on conflict do nothing;
  if found then return null; end if;
  return (select outcome from ingestion.commands where message_id = id and action = of_action and issued = of_issued);
end
$function$;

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

CREATE OR REPLACE FUNCTION ingestion.regroup(lane_names text[]) RETURNS void LANGUAGE plpgsql SET plan_cache_mode TO 'force_generic_plan' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET jit TO 'off'
AS $function$
declare
  locked constant ingestion.lanes[] := array(select ingestion.lock_lane(name) from (select unnest(lane_names) order by 1) sorted (name));
  moment constant timestamptz := clock_timestamp();
  l ingestion.lanes;
  touched record;
begin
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
  update ingestion.commands set frees_key = false where message_id = id and frees_key;
  if m.lane is not null then
    -- If the canceled message has not been admitted yet, its pending entry would admit the new one before its time.
    perform ingestion.lock_any_lane(m.lane);
    delete from ingestion.arrivals where lane = m.lane collate "C" and at = '-infinity' and message_id = id;
  end if;
  update ingestion.messages
     set kind = new_kind, lane = new_lane, group_key = new_group, state = 'waiting', due_at = coalesce(scheduled, now()),
         -- The attempts of the canceled message keep their positions in the attempt log.
         cycle = cycle + (attempt > 0)::integer, attempt = 0, deaths = 0, revision = revision + 1, first_seen_at = now(), changed_at = now(),
         died_at = null, reason = null, error_kind = null, error_message = null, error_stack = null, cause_key = null,
         failures = null, follows_failure = null, operation = null, title = new_title, priority = new_priority, debounce = new_debounce
   where message_id = id;
  insert into ingestion.message_bodies (message_id, traceparent, body) values (id, new_traceparent, new_body)
  on conflict (message_id) do update set traceparent = excluded.traceparent, body = excluded.body, progress = null;
  insert into ingestion.arrivals (lane, at, message_id, sent_at)
  select new_lane, coalesce(scheduled, '-infinity'), id, sent where new_lane is not null;
  return true;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.report_jobs(lane_name text, ids uuid[], leases bigint[], cycles integer[], attempts integer[], elapsed_ms integer[], fractions real[], steady boolean[]) RETURNS SETOF uuid LANGUAGE plpgsql SET plan_cache_mode TO 'force_generic_plan' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET jit TO 'off'
AS $function$
declare
  l ingestion.lanes := ingestion.lock_lane(lane_name);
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
  select array_agg(j.id) as ids, array_agg(j.lease) as leases, array_agg(g.key) as keys into probes
    from unnest(ids, leases, steady) as j (id, lease, is_steady)
   cross join lateral (select * from ingestion.line where message_id = j.id limit 1) e
   cross join lateral (select * from ingestion.groups where lane = e.lane and key = e.group_key limit 1) g
   where j.is_steady and g.probe_lease = j.lease;
  if probes.ids is not null then
    perform ingestion.end_holds(l, probes.ids, probes.leases);
    perform ingestion.refresh_groups(l, clock_timestamp(), probes.keys, null, null);
  end if;
  return query select j.id from unnest(ids, cycles) as j (id, cycle)
   cross join lateral (select * from ingestion.messages where message_id = j.id limit 1) m
   where m.state = 'discarded' or m.version is null and m.cycle <> j.cycle;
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
  of_lane text collate "C" := lane_name;
  l ingestion.lanes;
  expired integer;
begin
  select * into l from ingestion.lanes where name = lane_name;
  if l.paused_at is not null then return 0; end if;
  expired := (select count(*) from ingestion.line where lane = of_lane and lease is not null and until < now());
  return expired + (select count(*) from (
    select from ingestion.arrivals where lane = of_lane and at <= now()
    union all
    select from ingestion.groups g cross join lateral (
      select from ingestion.line where lane = of_lane and group_key = g.key and lease is null and place >= g.head order by place
       limit greatest(0, least(
         100000,
         ingestion.group_width(l, g.key, g.held_since is not null)
           - (select count(*) from ingestion.line where lane = of_lane and group_key = g.key and lease is not null),
         case when g.key <> '' then ingestion.spare_starts(g.rate_used_until, l.group_spacing) end))
    ) e where g.lane = of_lane and g.ready_at <= now()
    limit greatest(0, least(100000, ingestion.free_slots(l), ingestion.spare_starts(l.rate_used_until, l.spacing)))
  ) runnable);
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.send_in(kind text, messages text, keys integer) RETURNS void LANGUAGE plpgsql
AS $function$
begin
  set constraints ingestion.accept_sent deferred;
  insert into ingestion.sends values (kind, messages, keys > 0);
  if keys > 0 then
    perform set_config('ingestion.keys', (concat('0', current_setting('ingestion.keys', true))::integer + keys)::text, true);
  end if;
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
  return quoted::json #>> '{}';
exception when untranslatable_character or feature_not_supported then
  return regexp_replace(substr(quoted, 2, length(quoted) - 2), E'\\\\([\\\\"])', E'\\1', 'g');
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.turn(lane_name text, room integer, lease_time interval, takes_back boolean, counts_lapses_until timestamp with time zone, kept uuid[], kept_leases bigint[], done uuid[], done_leases bigint[], hold_services text[], hold_delays bigint[], returned uuid[], returned_leases bigint[], OUT new_lease bigint, OUT taken uuid[], OUT taken_lapses integer[], OUT taken_again boolean[], OUT renewed uuid[], OUT moment timestamp with time zone, OUT wake_in double precision) RETURNS record LANGUAGE plpgsql SET plan_cache_mode TO 'force_generic_plan' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET jit TO 'off'
AS $function$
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
$function$;

CREATE OR REPLACE FUNCTION ingestion.turn_number() RETURNS bigint LANGUAGE sql
RETURN (((EXTRACT(epoch FROM statement_timestamp()) * (1000000)::numeric))::bigint % '1000000000000000'::bigint);

CREATE OR REPLACE FUNCTION ingestion.unquoted(value json) RETURNS json LANGUAGE sql IMMUTABLE PARALLEL SAFE
RETURN ((value #>> '{}'::text[]))::json;

CREATE OR REPLACE FUNCTION ingestion.unquoted(value anyelement) RETURNS anyelement LANGUAGE sql IMMUTABLE PARALLEL SAFE
AS $function$select value$function$;

CREATE OR REPLACE FUNCTION ingestion.unquoted(value jsonb) RETURNS jsonb LANGUAGE sql IMMUTABLE PARALLEL SAFE
RETURN ((value #>> '{}'::text[]))::jsonb;

CREATE OR REPLACE FUNCTION ingestion.words_of(title text) RETURNS text[] LANGUAGE sql IMMUTABLE PARALLEL SAFE
RETURN array_remove(regexp_split_to_array(lower("left"(title, 256)), '[^[:alnum:]]+'::text), ''::text);

CREATE OR REPLACE FUNCTION ingestion.words_query(words text) RETURNS tsquery LANGUAGE sql IMMUTABLE PARALLEL SAFE
RETURN ((SELECT string_agg((quote_literal(word.word) || ':*'::text), ' & '::text) AS string_agg FROM unnest(ingestion.words_of(words_query.words)) word(word)))::tsquery;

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
  CONSTRAINT arrivals_pkey PRIMARY KEY (lane, at, n)
) WITH (autovacuum_vacuum_scale_factor=0, autovacuum_vacuum_threshold=5000, vacuum_index_cleanup=on);
CREATE TRIGGER refuse_older_releases AFTER INSERT ON ingestion.arrivals REFERENCING NEW TABLE AS new_rows FOR EACH STATEMENT EXECUTE FUNCTION ingestion.refuse_older_releases();

CREATE TABLE ingestion.audit (
  id bigint NOT NULL GENERATED ALWAYS AS IDENTITY, at timestamp with time zone NOT NULL DEFAULT clock_timestamp(),
  actor text NOT NULL, action text NOT NULL, detail jsonb NOT NULL DEFAULT '{}'::jsonb,
  CONSTRAINT audit_pkey PRIMARY KEY (id)
);
CREATE INDEX audit_refusals ON ingestion.audit USING btree (at) WHERE (action = ANY (ARRAY['refused'::text, 'login_refused'::text]));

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

CREATE TABLE ingestion.debounced (
  message_id uuid NOT NULL, key uuid NOT NULL, n bigint NOT NULL GENERATED ALWAYS AS IDENTITY,
  since timestamp with time zone NOT NULL, place bigint,
  CONSTRAINT debounced_pkey PRIMARY KEY (message_id)
) WITH (autovacuum_vacuum_scale_factor=0, autovacuum_vacuum_threshold=5000, vacuum_index_cleanup=on);
CREATE INDEX debounced_by_key ON ingestion.debounced USING btree (key, n);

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

CREATE TABLE ingestion.groups (
  lane text COLLATE "C" NOT NULL, key text COLLATE "C" NOT NULL, head bigint, ready_at timestamp with time zone,
  rate_used_until timestamp with time zone, held_since timestamp with time zone, held_until timestamp with time zone,
  held_for text, held_in_turn bigint, failed_probes integer, probe_lease bigint,
  CONSTRAINT groups_pkey PRIMARY KEY (lane, key)
) WITH (autovacuum_vacuum_scale_factor=0, autovacuum_vacuum_threshold=5000, vacuum_index_cleanup=on);
CREATE INDEX groups_held ON ingestion.groups USING btree (lane, held_since) WHERE (held_since IS NOT NULL);
CREATE INDEX groups_ready ON ingestion.groups USING btree (lane, ready_at) WHERE (ready_at IS NOT NULL);

CREATE TABLE ingestion.heartbeats (
  source text NOT NULL, at timestamp with time zone NOT NULL,
  CONSTRAINT heartbeats_pkey PRIMARY KEY (source)
);

CREATE TABLE ingestion.horizons (
  lane text NOT NULL, source text NOT NULL, rounds timestamp with time zone[] NOT NULL,
  CONSTRAINT horizons_pkey PRIMARY KEY (lane, source)
);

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
  job_attempt integer, job_started_at timestamp with time zone, job_progress real,
  CONSTRAINT line_pkey PRIMARY KEY (message_id)
) WITH (autovacuum_vacuum_scale_factor=0, autovacuum_vacuum_threshold=5000, vacuum_index_cleanup=on);
CREATE INDEX line_leased ON ingestion.line USING btree (lane, group_key) WHERE (lease IS NOT NULL);
CREATE INDEX line_waiting ON ingestion.line USING btree (lane, group_key, place) WHERE (lease IS NULL);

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
CREATE INDEX messages_dead ON ingestion.messages USING btree (died_at, message_id) INCLUDE (state, source, reason, cause_key) WHERE (died_at IS NOT NULL);
CREATE INDEX messages_dead_by_cause ON ingestion.messages USING btree (cause_key, state, died_at, message_id) INCLUDE (source) WHERE (died_at IS NOT NULL);
CREATE INDEX messages_dead_by_kind ON ingestion.messages USING btree (kind, died_at, message_id) INCLUDE (state, source, reason, cause_key) WHERE (died_at IS NOT NULL);
CREATE INDEX messages_dead_by_word ON ingestion.messages USING gin (array_to_tsvector(ingestion.words_of(title))) WHERE (died_at IS NOT NULL);
CREATE INDEX messages_dead_in_group ON ingestion.messages USING btree (lane, died_at, message_id) WHERE ((state = 'dead'::text) AND (group_key <> ''::text));
CREATE INDEX messages_dead_rows ON ingestion.messages USING btree (source) WHERE ((died_at IS NOT NULL) AND (row_key IS NOT NULL));
CREATE INDEX messages_deferred ON ingestion.messages USING btree (kind, due_at, message_id) INCLUDE (source) WHERE ingestion.is_deferred(lane, version, attempt, due_at, changed_at);
CREATE INDEX messages_due ON ingestion.messages USING btree (due_at) WHERE (due_at IS NOT NULL);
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

CREATE TABLE ingestion.queue_readers (
  source text NOT NULL, reader uuid NOT NULL, until timestamp with time zone NOT NULL,
  CONSTRAINT queue_readers_pkey PRIMARY KEY (source)
);

CREATE TABLE ingestion.rabbitmq_prefix (
  only_row boolean NOT NULL DEFAULT true, prefix text NOT NULL,
  CONSTRAINT rabbitmq_prefix_pkey PRIMARY KEY (only_row),
  CONSTRAINT rabbitmq_prefix_only_row_check CHECK (only_row)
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

CREATE TABLE ingestion.retention (
  rules uuid NOT NULL, part text NOT NULL, page bigint NOT NULL, due_at timestamp with time zone NOT NULL,
  ended_at timestamp with time zone,
  CONSTRAINT retention_pkey PRIMARY KEY (rules)
);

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

CREATE TABLE ingestion.totals_changes (
  kind text NOT NULL, source text NOT NULL, state text NOT NULL, attempt integer, reason text, cause_key uuid,
  operation uuid, messages bigint NOT NULL DEFAULT 0, amount numeric NOT NULL DEFAULT 0
) WITH (autovacuum_vacuum_scale_factor=0, autovacuum_vacuum_threshold=5000);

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

CREATE OR REPLACE FUNCTION ingestion.admit_arrivals(l ingestion.lanes, moment timestamp with time zone, OUT changed uuid[], OUT has_more boolean, OUT is_undecided boolean) RETURNS record LANGUAGE plpgsql
AS $function$
declare
  -- Timed and immediate entries each have this quota, so that a flood of one sort does not crowd out the other.
  quota constant integer := 2000;
  spots tid[];
  of_lane text collate "C" := l.name;
  ids uuid[];
  times timestamptz[];
  keys text[];
  places bigint[];
  prioritized uuid[];
  debounced uuid[];
  ignored uuid[];
begin
  spots := array(select ctid from ingestion.arrivals where lane = of_lane and at > '-infinity' and at <= moment order by at, n limit quota);
  if l.ordered and cardinality(spots) > 0 then
    spots := ingestion.merge_pending(l, moment, quota);
  else
    spots := spots || array(select ctid from ingestion.arrivals where lane = of_lane and at = '-infinity' order by at, n limit quota);
  end if;
  select array_agg(a.message_id order by s.nth), array_agg(a.at order by s.nth) into ids, times
    from unnest(spots) with ordinality as s (spot, nth) cross join lateral (select * from ingestion.arrivals where ctid = s.spot limit 1) a;
  delete from ingestion.arrivals where ctid = any (spots);
  has_more := cardinality(spots) >= quota;
  if ids is null then return; end if;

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
    insert into ingestion.line (message_id, lane, group_key)
    select id, of_lane, group_key from seen where verdict = 'new' order by nth
    on conflict do nothing returning group_key, place
  )
  select * into keys, places, changed, ignored, prioritized, debounced
    from (select array_agg(group_key), array_agg(place) from added) a,
         (select array_agg(id) filter (where verdict = 'changed'), array_agg(id) filter (where verdict = 'ignored'),
                 array_agg(id) filter (where verdict in ('new', 'changed') and priority is not null),
                 array_agg(id order by nth) filter (where verdict = 'debounced') from seen) s;
  perform ingestion.refresh_groups(l, moment, keys, places, null);
  if prioritized is not null then perform ingestion.reposition(l, moment, prioritized); end if;
  if ignored is not null then perform ingestion.free_debounce_keys(ignored); end if;
  if debounced is not null then perform ingestion.debounce(l, moment, debounced); end if;
  is_undecided := has_more and coalesce(prioritized, debounced) is not null;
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
         group_burst = wanted.group_burst, limits_confirmed_at = moment,
         -- A start under a lower rate must not delay those under a higher one.
         rate_used_until = case when rate_used_until > moment
                                then least(rate_used_until, moment + coalesce(wanted.burst * wanted.spacing, '0')) end
   where name = l.name;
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

CREATE OR REPLACE FUNCTION ingestion.debounce(l ingestion.lanes, moment timestamp with time zone, ids uuid[]) RETURNS void LANGUAGE plpgsql
AS $function$
declare
  of_lane text collate "C" := l.name;
  first_new bigint;
  keys uuid[];
  replaced uuid[];
  postponed uuid[];
  admitted uuid[];
begin
  with added as (
    insert into ingestion.debounced (message_id, key, since)
    select i.id, (m.debounce ->> 'key')::uuid, moment from unnest(ids) with ordinality as i (id, nth)
     cross join lateral (select * from ingestion.messages where message_id = i.id limit 1) m where m.debounce is not null
     -- Merges the delayed messages with the others by time, and keeps the order within both.
     order by max(m.due_at) over (partition by m.due_at > m.changed_at order by i.nth), i.nth
        on conflict do nothing returning n
  )
  select min(n) into first_new from added;
  keys := array(select distinct key from ingestion.debounced where message_id = any (ids));

  -- A poll never waits for a row. At worst, a message that is locked runs early, or runs before the one that would have replaced it.
  with unstarted as materialized (
    select d.message_id, d.key, d.n, d.n = max(d.n) over of_key as is_last,
           min(d.since) over of_key as since, min(coalesce(e.place, d.place)) over of_key as place
      from ingestion.debounced d
      left join lateral (select * from ingestion.line where message_id = d.message_id limit 1) e on true
     cross join lateral (
       select from ingestion.messages
        where message_id = d.message_id and e.lease is null and e.redelivered is not true
          -- A redriven dead letter has old data, and an operator wants it to run. So it neither replaces nor is replaced.
          and state = 'waiting' and attempt = 0 and operation is null and lane = l.name limit 1 for update skip locked) m
     where d.key = any (keys) window of_key as (partition by d.key)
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

  with firsts as materialized (
    select m.message_id, m.lane, m.group_key, m.due_at, d.n, m.due_at <= moment and m.lane = l.name as is_ready
      from unnest(keys) as k (key)
     cross join lateral (select * from ingestion.debounced where key = k.key order by n limit 1) d
     cross join lateral (select * from ingestion.messages where message_id = d.message_id limit 1) m
      left join lateral (select * from ingestion.line where message_id = d.message_id limit 1) e on true
     where m.state = 'waiting' and m.lane is not null and e.place is null
  ), timed as (
    insert into ingestion.arrivals (lane, at, message_id) select lane, due_at, message_id from firsts where not is_ready order by n
  ), added as (
    insert into ingestion.line (message_id, lane, group_key)
    select message_id, of_lane, group_key from firsts where is_ready order by n returning message_id
  )
  select array_agg(message_id) into admitted from added;
  perform ingestion.reposition(l, moment, admitted);
  if replaced is not null then
    perform ingestion.release_leases(l, moment, null, null, replaced);
  end if;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.end_holds(l ingestion.lanes, ids uuid[], leases bigint[]) RETURNS void LANGUAGE plpgsql
AS $function$
declare
  of_lane text collate "C" := l.name;
begin
  perform from ingestion.groups where lane = of_lane and held_since is not null order by held_since limit 1;
  if not found then return; end if;
  update ingestion.groups set held_since = null, held_until = null, held_for = null, probe_lease = null, failed_probes = null
   where ctid = any (array(
     select g.ctid from unnest(ids, leases) as d (id, lease)
      cross join lateral (select * from ingestion.line where message_id = d.id limit 1) e
      cross join lateral (select ctid, * from ingestion.groups where lane = of_lane and key = e.group_key limit 1) g
      where e.lease = d.lease and e.lane = of_lane and e.lease = g.probe_lease));
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.expect_intake_lag(l ingestion.lanes, moment timestamp with time zone) RETURNS timestamp with time zone LANGUAGE plpgsql
AS $function$
declare
  of_lane text collate "C" := l.name;
  oldest constant timestamptz := (select at from ingestion.arrivals where lane = of_lane and at > '-infinity' order by at limit 1);
begin
  if oldest between coalesce(l.intake_lags_until, '-infinity') and moment - interval '3 s' then
    l.intake_lags_until := moment + interval '5 s';
    update ingestion.lanes set intake_lags_until = greatest(intake_lags_until, l.intake_lags_until) where name = l.name;
  end if;
  return l.intake_lags_until;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.free_slots(l ingestion.lanes) RETURNS integer LANGUAGE plpgsql
AS $function$
declare
  of_lane text collate "C" := l.name;
begin
  if l.paused_at is not null then return 0; end if;
  if l.concurrency is null then return null; end if;
  return l.concurrency - (select count(*) from ingestion.line where lane = of_lane and lease is not null);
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

CREATE OR REPLACE FUNCTION ingestion.grant_leases(l ingestion.lanes, moment timestamp with time zone, most integer, lease_end timestamp with time zone, OUT ids uuid[], OUT lapse_counts integer[], OUT redeliveries boolean[]) RETURNS record LANGUAGE plpgsql
AS $function$
declare
  of_lane text collate "C" := l.name;
  keys text[];
  starts integer[];
begin
  with picked as materialized (
    select ctid as group_spot, *, ingestion.group_width(l, key, held_since is not null) as width
      from ingestion.groups where lane = of_lane and ready_at <= moment order by ready_at limit most
  ), chosen as materialized (
    select e.spot, p.group_spot, p.width = 1 as fills_group from picked p cross join lateral (
      select ctid as spot, row_number() over (order by place) as nth from ingestion.line
       where lane = of_lane and group_key = p.key and lease is null and place >= p.head order by place
       -- A group gets no more than its share, its free slots and its rate allow.
       limit greatest(0, least(
         (select ceil(most::float8 / count(*))::integer from picked),
         p.width - (select count(*) from ingestion.line
                     where lane = of_lane and group_key = p.key and lease is not null and p.width is not null),
         case when p.key <> '' then ingestion.rate_allowance(p.rate_used_until, l.group_spacing, l.group_burst, moment) end))
    ) e order by e.nth, p.ready_at limit most
  ), leased as (
    update ingestion.line set lease = (select ingestion.turn_number()), until = lease_end
     where ctid = any (array(select spot from chosen)) returning *
  ), filled as (
    -- A group with a single slot, such as a held one, is not ready until its lease ends. Without a rate, that spares it the costly refresh.
    update ingestion.groups set ready_at = null, probe_lease = case when held_since is not null then (select ingestion.turn_number()) end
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

CREATE OR REPLACE FUNCTION ingestion.hold_groups(l ingestion.lanes, moment timestamp with time zone, ids uuid[], leases bigint[], services text[], delays bigint[]) RETURNS void LANGUAGE plpgsql
AS $function$
declare
  of_lane text collate "C" := l.name;
begin
  with asked as (
    select e.group_key as key, array_agg(e.lease) as numbers, max(h.service) as service,
           -- An operator may have made the retry due since its attempt was settled.
           max(case when m.attempt > 0 and m.due_at <= moment then 0 else h.delay end) as delay
      from unnest(ids, leases, services, delays) as h (id, lease, service, delay)
     cross join lateral (select * from ingestion.line where message_id = h.id limit 1) e
      left join lateral (select * from ingestion.messages where message_id = h.id limit 1) m on true
     where e.lease = h.lease and e.lane = of_lane and e.group_key <> '' and (h.service is not null or h.delay is not null)
     group by 1
  ), known as (
    select a.*, g.held_since, g.held_until, g.held_for, g.failed_probes,
           g.held_since is not null and (g.probe_lease = any (a.numbers)) is not true as was_running
      from asked a left join lateral (select * from ingestion.groups where lane = of_lane and key = a.key limit 1) g on true
  ), counted as (
    select *, case when was_running then failed_probes else coalesce(failed_probes + 1, 0) end as failures from known
  )
  insert into ingestion.groups (lane, key, held_since, held_until, held_for, failed_probes)
  select of_lane, key, coalesce(held_since, moment),
         greatest(held_until, moment + delay * interval '1 ms',
                  -- As in a lane that is held, the intervals between probes double from 1 s to 30 s.
                  case when service is not null and not was_running
                       then moment + least(2 ^ least(failures, 5), 30) * interval '1 s' end),
         case when was_running then coalesce(service, held_for) else service end, failures
    from counted
  on conflict (lane, key) do update
     set held_since = excluded.held_since, held_until = excluded.held_until, held_for = excluded.held_for,
         probe_lease = null, failed_probes = excluded.failed_probes;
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

CREATE OR REPLACE FUNCTION ingestion.merge_pending(l ingestion.lanes, moment timestamp with time zone, quota integer) RETURNS tid[] LANGUAGE plpgsql
AS $function$
declare
  of_lane text collate "C" := l.name;
  accepted_until constant timestamptz := case when l.intake_lags_until > moment then l.intake_reached else moment end;
begin
  return array(
    with entries as materialized (
      select a.spot, a.n, a.at > '-infinity' as is_timed, m.group_key,
             -- The time of an operator's action is not a send time, so it must not pull timed entries ahead of the intake queue.
             coalesce(nullif(a.at, '-infinity'), a.sent_at, case when m.operation is null and m.attempt = 0 then m.due_at end, a.at) as at
        from ((select ctid as spot, * from ingestion.arrivals where lane = of_lane and at > '-infinity' and at <= moment order by at, n limit quota)
              union all
              (select ctid, * from ingestion.arrivals where lane = of_lane and at = '-infinity' order by at, n limit quota)) a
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

CREATE OR REPLACE FUNCTION ingestion.next_turn_at(l ingestion.lanes, has_room boolean) RETURNS timestamp with time zone LANGUAGE plpgsql
AS $function$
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
$function$;

CREATE OR REPLACE FUNCTION ingestion.refresh_groups(l ingestion.lanes, moment timestamp with time zone, keys text[], places bigint[], new_leases integer[]) RETURNS void LANGUAGE plpgsql
AS $function$
declare
  of_lane text collate "C" := l.name;
begin
  if keys is null then return; end if;
  with touched as (
    select key collate "C", min(place) as place, coalesce(sum(n), 0) as starts
      from unnest(keys, places, new_leases) as u (key, place, n) group by 1
  ), facts as materialized (
    select t.key, t.starts, first.place as head, first.until as earliest_start, w.width,
           g.spot, g.head as old_head, g.ready_at as old_ready_at, g.rate_used_until as old_used_until, g.held_until,
           case when t.starts > 0 and t.key <> '' then greatest(g.rate_used_until, moment) + t.starts * l.group_spacing
                when g.rate_used_until > moment then g.rate_used_until end as used_until,
           -- Leases are only counted if they make a difference.
           case when w.width is not null and (first.place is not null or g.held_since is not null) then
             (select count(*) from ingestion.line e where e.lane = of_lane and e.group_key = t.key and e.lease is not null)
           end as leases
      from touched t
      left join lateral (select ctid as spot, * from ingestion.groups where lane = of_lane and key = t.key limit 1) g on true
      left join lateral (select place, until from ingestion.line
                          where lane = of_lane and group_key = t.key and lease is null and place >= least(g.head, t.place)
                          order by place limit 1) first on true
     cross join lateral (select ingestion.group_width(l, t.key, g.held_since is not null) as width) w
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
  insert into ingestion.groups (lane, key, head, ready_at, rate_used_until)
  select of_lane, key, head, ready_at, used_until from derived
   where not is_over and (head, ready_at, used_until) is distinct from (old_head, old_ready_at, old_used_until)
  on conflict (lane, key) do update set head = excluded.head, ready_at = excluded.ready_at, rate_used_until = excluded.rate_used_until;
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
    select e.ctid as spot, e.message_id, e.group_key, e.place, m.lane, m.state, m.reason, m.due_at, m.group_key as new_key,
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
    insert into ingestion.arrivals (lane, at, message_id)
    select lane, due_at, message_id from looked where state = 'waiting' and not (stays or is_ready)
  )
  select array_agg(group_key) || array_agg(new_key) filter (where is_ready),
         array_agg(case when stays then place end) || array_agg(place) filter (where is_ready),
         array_agg(message_id) filter (where state = 'deleted' and reason is null and new_key <> '')
    into keys, places, deletions from looked;
  perform ingestion.refresh_groups(l, moment, keys, places, null);
  perform ingestion.free_debounce_keys(ids || changed);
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
  update ingestion.line e set place = coalesce((
      select (coalesce((select place from ingestion.debounced where message_id = e.message_id), e.place) & ((1::bigint << 48) - 1))
             - (coalesce(priority, 0)::bigint << 48)
        from ingestion.messages where message_id = e.message_id), place)
   -- A lane stays ordered for a while after its config has changed.
   where message_id = any (ids) and not (l.ordered and group_key <> '');
  select array_agg(group_key), array_agg(place) into keys, places from ingestion.line where message_id = any (ids);
  perform ingestion.refresh_groups(l, moment, keys, places, null);
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.take_back_leases(l ingestion.lanes, moment timestamp with time zone, counts boolean) RETURNS void LANGUAGE plpgsql
AS $function$
declare
  of_lane text collate "C" := l.name;
  keys text[];
  places bigint[];
begin
  with lapsed as (
    update ingestion.line set lease = null, until = null, redelivered = true, lapses = lapses + counts::integer
     where lane = of_lane and lease is not null and until < moment returning group_key, place
  )
  select array_agg(group_key), array_agg(place) into keys, places from lapsed;
  perform ingestion.refresh_groups(l, moment, keys, places, null);
end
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

CREATE TABLE ingestion.migrations (id serial PRIMARY KEY, name varchar(255) NOT NULL, run_on timestamp NOT NULL);

ALTER TABLE ingestion.migrations DISABLE TRIGGER USER;
INSERT INTO ingestion.migrations OVERRIDING SYSTEM VALUE VALUES
('1', '0001_endput', '2027-01-01 08:59:28.458614'),
('2', '0002_format', '2027-01-01 08:59:28.458614'),
('3', '0003_repeated_requests', '2027-01-01 08:59:28.458614'),
('4', '0004_schema', '2027-01-01 08:59:28.458614'),
('5', '0005_lanes', '2027-01-01 08:59:28.458614'),
('6', '0006_versions', '2027-01-01 08:59:28.458614'),
('7', '0007_lane_use', '2027-01-01 08:59:28.458614'),
('8', '0008_verifications', '2027-01-01 08:59:28.458614'),
('9', '0009_error_stacks', '2027-01-01 08:59:28.458614'),
('10', '0010_primary_kind', '2027-01-01 08:59:28.458614'),
('11', '0011_received', '2027-01-01 08:59:28.458614'),
('12', '0012_sent_letters', '2027-01-01 08:59:28.458614'),
('13', '0013_rabbitmq_prefix', '2027-01-01 08:59:28.458614'),
('14', '0014_descriptions', '2027-01-01 08:59:28.458614'),
('15', '0016_filtered_rows', '2027-01-01 08:59:28.458614'),
('16', '0017_kept_bodies', '2027-01-01 08:59:28.458614'),
('17', '0018_direct_versions', '2027-01-01 08:59:28.458614'),
('18', '0019_verified_kinds', '2027-01-01 08:59:28.458614'),
('19', '0020_line', '2027-01-01 08:59:28.458614'),
('20', '0021_later', '2027-01-01 08:59:28.458614'),
('21', '0022_follow_ups', '2027-01-01 08:59:28.458614'),
('22', '0023_waiting_messages', '2027-01-01 08:59:28.458614'),
('23', '0025_intake', '2027-01-01 08:59:28.458614'),
('24', '0026_api_tokens', '2027-01-01 08:59:28.458614'),
('25', '0027_by_kind', '2027-01-01 08:59:28.458614'),
('26', '0028_failed_attempts', '2027-01-01 08:59:28.458614'),
('27', '0029_notifications', '2027-01-01 08:59:28.458614'),
('28', '0030_retention', '2027-01-01 08:59:28.458614'),
('29', '0031_erasure', '2027-01-01 08:59:28.458614'),
('30', '0032_sent_bodies', '2027-01-01 08:59:28.458614'),
('31', '0033_retention_horizons', '2027-01-01 08:59:28.458614'),
('32', '0034_erasure_rules', '2027-01-01 08:59:28.458614'),
('33', '0035_claims', '2027-01-01 08:59:28.458614'),
('34', '0036_kinds', '2027-01-01 08:59:28.458614'),
('35', '0037_ignored_types', '2027-01-01 08:59:28.458614'),
('36', '0038_own_sources', '2027-01-01 08:59:28.458614'),
('37', '0039_rebuilt_copies', '2027-01-01 08:59:28.458614'),
('38', '0040_chunks_and_successors', '2027-01-01 08:59:28.458614'),
('39', '0041_scheduler', '2027-01-01 08:59:28.458614'),
('40', '0042_generated_functions', '2027-01-01 08:59:28.458614'),
('41', '0043_generated_functions', '2027-01-01 08:59:28.458614'),
('42', '0044_priority_and_debounce', '2027-01-01 08:59:28.458614'),
('43', '0045_send_in', '2027-01-01 08:59:28.458614'),
('44', '0046_schedules', '2027-01-01 08:59:28.458614'),
('45', '0047_running_jobs', '2027-01-01 08:59:28.458614'),
('46', '0048_generated_functions', '2027-01-01 08:59:28.458614');
ALTER TABLE ingestion.migrations ENABLE TRIGGER USER;

ALTER TABLE ingestion.activity DISABLE TRIGGER USER;
INSERT INTO ingestion.activity OVERRIDING SYSTEM VALUE VALUES
('mail', 'vm:7967:b4c5998b-d681-4986-9c28-ab0f102eece3', '0', '0', '0', '0', NULL, '0', NULL, '2027-01-01 08:59:29.77432+00'),
('jobs.dlq', 'vm:7967:b4c5998b-d681-4986-9c28-ab0f102eece3', '0', '0', '0', '0', NULL, '0', NULL, '2027-01-01 08:59:29.77432+00'),
('digest', 'vm:7967:b4c5998b-d681-4986-9c28-ab0f102eece3', '0', '0', '0', '0', NULL, '0', NULL, '2027-01-01 08:59:29.77432+00'),
('index', 'vm:7967:b4c5998b-d681-4986-9c28-ab0f102eece3', '0', '0', '0', '0', NULL, '0', NULL, '2027-01-01 08:59:29.77432+00'),
('report', 'vm:7967:b4c5998b-d681-4986-9c28-ab0f102eece3', '0', '0', '0', '0', NULL, '0', NULL, '2027-01-01 08:59:29.77432+00'),
('reminder', 'vm:7967:b4c5998b-d681-4986-9c28-ab0f102eece3', '0', '0', '0', '0', NULL, '0', NULL, '2027-01-01 08:59:29.77432+00'),
('event', 'vm:7967:b4c5998b-d681-4986-9c28-ab0f102eece3', '0.5227193129452791', '5', '1', '1', '2027-01-01 08:59:37.529+00', '0', NULL, '2027-01-01 08:59:37.797377+00'),
('push', 'vm:7967:b4c5998b-d681-4986-9c28-ab0f102eece3', '0.1045438625890558', '1', '0', '0', '2027-01-01 08:59:37.472+00', '0', NULL, '2027-01-01 08:59:37.797377+00'),
('people', 'vm:7967:b4c5998b-d681-4986-9c28-ab0f102eece3', '0.4181754503562232', '4', '0', '0', '2027-01-01 08:59:32.246+00', '0', NULL, '2027-01-01 08:59:37.797377+00');
ALTER TABLE ingestion.activity ENABLE TRIGGER USER;

ALTER TABLE ingestion.api_tokens DISABLE TRIGGER USER;
INSERT INTO ingestion.api_tokens OVERRIDING SYSTEM VALUE VALUES
(E'\\x90120f120f4f49b6bbd36003f7f7c73ffdc3c8d6bf5a780a6b81b3806a0b3daa', 'revoked', 'operator', '2027-01-01 08:59:35.851037+00', '2027-01-01 20:59:35.826+00', '2027-01-01 08:59:35.852565+00', NULL),
(E'\\x06678034cff72f7311d656f4914bb1a8223fa34cf5a41b0147cbd2b66fefd789', 'valid', 'operator', '2027-01-01 08:59:35.847152+00', '2027-01-01 20:59:35.826+00', NULL, '2027-01-01 08:59:37.644118+00');
ALTER TABLE ingestion.api_tokens ENABLE TRIGGER USER;

ALTER TABLE ingestion.arrivals DISABLE TRIGGER USER;
INSERT INTO ingestion.arrivals OVERRIDING SYSTEM VALUE VALUES
('primary', '2027-01-01 20:59:37.002+00', '2', 'de701fab-ebb2-8fee-9952-66aba0901bc9', NULL),
('primary', '2027-01-01 20:59:37.035+00', '3', '95ca535c-c98f-841d-a1a3-2ced5796bd48', '2027-01-01 08:59:37.035+00'),
('primary', '2027-01-01 20:59:37.104+00', '4', 'e23a754b-19e0-89a1-b43e-24dc34ab6a46', '2027-01-01 08:59:37.104+00'),
('primary', '2027-01-01 20:59:37.259+00', '11', '57fd6065-9a43-8ec7-aca5-3b0aa27622ee', NULL),
('index', '2027-01-01 20:59:37.684828+00', '26', '9360b989-de0c-462b-aebf-ca99e277232e', NULL),
('reminder', '2027-01-01 20:59:38.847+00', '31', '467088ea-0325-84f3-84c8-de63c8405ca2', NULL),
('reminder', '2027-01-01 20:59:38.851+00', '32', '95d42654-3211-8aea-814e-360d7afd8d4f', NULL),
('?survey', '-infinity', '34', '1399c703-9076-4855-9ef3-ce4b076e063c', NULL);
ALTER TABLE ingestion.arrivals ENABLE TRIGGER USER;

ALTER TABLE ingestion.audit DISABLE TRIGGER USER;
INSERT INTO ingestion.audit OVERRIDING SYSTEM VALUE VALUES
('1', '2027-01-01 08:59:35.782788+00', '', 'user_added', '{"by": "setting", "name": "operator", "role": "operator"}'),
('2', '2027-01-01 08:59:35.84888+00', 'operator', 'token_created', '{"name": "valid", "role": "operator", "expires_at": "2027-01-01T20:59:35.826Z"}'),
('3', '2027-01-01 08:59:35.851662+00', 'operator', 'token_created', '{"name": "revoked", "role": "operator", "expires_at": "2027-01-01T20:59:35.826Z"}'),
('4', '2027-01-01 08:59:35.854007+00', 'operator', 'token_revoked', '{"name": "revoked"}'),
('5', '2027-01-01 08:59:37.179578+00', 'system:app', 'cancel_message', '{"kind": "mail", "message_id": "e23a754b-19e0-89a1-b43e-24dc34ab6a46"}'),
('6', '2027-01-01 08:59:37.658848+00', 'token:valid', 'run_schedule', '{"kind": "digest", "message_id": "95ee947a-648f-41c6-b5b4-32f01d1b52cf"}'),
('7', '2027-01-01 08:59:38.889889+00', 'token:valid', 'cancel_message', '{"kind": "reminder", "message_id": "95d42654-3211-8aea-814e-360d7afd8d4f"}');
ALTER TABLE ingestion.audit ENABLE TRIGGER USER;

ALTER TABLE ingestion.commands DISABLE TRIGGER USER;
INSERT INTO ingestion.commands OVERRIDING SYSTEM VALUE VALUES
('e23a754b-19e0-89a1-b43e-24dc34ab6a46', 'cancel', '1798793977111000', 'canceled', 'true');
ALTER TABLE ingestion.commands ENABLE TRIGGER USER;

ALTER TABLE ingestion.created_objects DISABLE TRIGGER USER;
INSERT INTO ingestion.created_objects OVERRIDING SYSTEM VALUE VALUES
('public', 'people', 'true');
ALTER TABLE ingestion.created_objects ENABLE TRIGGER USER;

ALTER TABLE ingestion.debounced DISABLE TRIGGER USER;
INSERT INTO ingestion.debounced OVERRIDING SYSTEM VALUE VALUES
('9360b989-de0c-462b-aebf-ca99e277232e', '7f6a1710-a55a-8de4-8711-427dc3f331da', '2', '2027-01-01 08:59:37.684828+00', NULL);
ALTER TABLE ingestion.debounced ENABLE TRIGGER USER;

ALTER TABLE ingestion.descriptions DISABLE TRIGGER USER;
INSERT INTO ingestion.descriptions OVERRIDING SYSTEM VALUE VALUES
('fa85ac2a5c63a0ab', 'crm', 'public.people', 'people', '{"columns":[{"name":"id","type":{"is":"base","schema":"pg_catalog","name":"int4","modifiers":[]}},{"name":"name","type":{"is":"base","schema":"pg_catalog","name":"text","modifiers":[]}},{"name":"credit","type":{"is":"base","schema":"pg_catalog","name":"numeric","modifiers":["14","2"]}}],"key":["id"],"keyId":"16394.1"}', '2027-01-01 08:59:32.01449+00', '2027-01-01 08:59:32.008+00', 'public.people', NULL, NULL);
ALTER TABLE ingestion.descriptions ENABLE TRIGGER USER;

ALTER TABLE ingestion.follow_ups DISABLE TRIGGER USER;
INSERT INTO ingestion.follow_ups OVERRIDING SYSTEM VALUE VALUES
('57fd6065-9a43-8ec7-aca5-3b0aa27622ee', '3c5bab9d-3eb6-8b6d-be6a-960ab01bf54b', '0', '1', '0', NULL, NULL, NULL);
ALTER TABLE ingestion.follow_ups ENABLE TRIGGER USER;

ALTER TABLE ingestion.groups DISABLE TRIGGER USER;
INSERT INTO ingestion.groups OVERRIDING SYSTEM VALUE VALUES
('event', 'ana', '3', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('event', 'blocked', '7', 'infinity', NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('event', 'retrying', '11', '2027-01-01 20:59:37.530177+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('event', 'held', '15', '2027-01-01 08:59:40.586367+00', NULL, '2027-01-01 08:59:37.565602+00', '2027-01-01 08:59:40.586367+00', 'the ledger', NULL, '1', NULL),
('report', '', '-844424930131947', '2027-01-01 08:59:38.843385+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
ALTER TABLE ingestion.groups ENABLE TRIGGER USER;

ALTER TABLE ingestion.kinds DISABLE TRIGGER USER;
INSERT INTO ingestion.kinds OVERRIDING SYSTEM VALUE VALUES
('digest', 'digest', 'false', '2027-01-01 08:59:28.99689+00'),
('event', 'event', 'true', '2027-01-01 08:59:28.99689+00'),
('index', 'index', 'true', '2027-01-01 08:59:28.99689+00'),
('jobs.dlq', 'jobs.dlq', 'false', '2027-01-01 08:59:28.99689+00'),
('mail', 'primary', 'false', '2027-01-01 08:59:28.99689+00'),
('people', 'copies', 'false', '2027-01-01 08:59:28.99689+00'),
('push', 'push', 'false', '2027-01-01 08:59:28.99689+00'),
('reminder', 'reminder', 'false', '2027-01-01 08:59:28.99689+00'),
('report', 'report', 'false', '2027-01-01 08:59:28.99689+00');
ALTER TABLE ingestion.kinds ENABLE TRIGGER USER;

ALTER TABLE ingestion.lanes DISABLE TRIGGER USER;
INSERT INTO ingestion.lanes OVERRIDING SYSTEM VALUE VALUES
('digest', NULL, NULL, '{digest}', NULL, '0', '{}', NULL, 'false', 'true', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'false', NULL, NULL),
('jobs.dlq', NULL, NULL, '{jobs.dlq}', NULL, '0', '{}', NULL, 'false', 'true', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'false', NULL, NULL),
('push', NULL, NULL, '{push}', NULL, '0', '{}', NULL, 'false', 'true', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'false', NULL, NULL),
('reminder', NULL, NULL, '{reminder}', NULL, '0', '{}', NULL, 'false', 'true', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'false', NULL, NULL),
('index', NULL, NULL, '{index}', NULL, '0', '{}', NULL, 'false', 'true', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'true', NULL, NULL),
('primary', NULL, NULL, '{mail}', NULL, '0', '{}', 'mail', 'false', 'true', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'true', NULL, NULL),
('copies', NULL, NULL, '{people}', NULL, '2', '{6c123cd1-cb63-4bdf-a866-77a0831e0321}', NULL, 'false', 'true', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'false', NULL, NULL),
('event', NULL, NULL, '{event}', NULL, '0', '{}', NULL, 'true', 'true', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:37.752571+00', '2027-01-01 08:59:37.752571+00', 'true', '2027-01-01 08:59:34.085578+00', '2027-01-01 08:59:25.343+00'),
('report', NULL, NULL, '{report}', NULL, '0', '{}', NULL, 'false', 'true', '1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:37.752571+00', 'false', NULL, NULL);
ALTER TABLE ingestion.lanes ENABLE TRIGGER USER;

ALTER TABLE ingestion.line DISABLE TRIGGER USER;
INSERT INTO ingestion.line OVERRIDING SYSTEM VALUE VALUES
('c717484d-0cd1-8175-bb9b-54ddfec0ef12', 'event', 'ana', '4', NULL, NULL, 'false', '0', NULL, NULL, NULL, NULL, NULL),
('41e93631-4196-8e5f-b96d-61fc9cfb5ea2', 'event', 'ana', '5', NULL, NULL, 'false', '0', NULL, NULL, NULL, NULL, NULL),
('7ef34e20-c409-824b-9083-9ee78561bc53', 'event', 'blocked', '8', NULL, NULL, 'false', '0', NULL, NULL, NULL, NULL, NULL),
('f081981f-3e9d-8a7e-a954-d58644a91358', 'event', 'blocked', '9', NULL, NULL, 'false', '0', NULL, NULL, NULL, NULL, NULL),
('ecc370af-439d-8d2a-9b04-61b0f4793d9e', 'event', 'retrying', '12', NULL, NULL, 'false', '0', NULL, NULL, NULL, NULL, NULL),
('4fa21c61-d5aa-8268-84a3-1f52468fcf8c', 'event', 'retrying', '13', NULL, NULL, 'false', '0', NULL, NULL, NULL, NULL, NULL),
('2584c5d6-99a7-8cfb-8680-ac1e50608b7c', 'event', 'held', '16', NULL, NULL, 'false', '0', NULL, NULL, NULL, NULL, NULL),
('96740d50-e7cb-8fb9-8b77-f80eef99e6af', 'event', 'held', '17', NULL, NULL, 'false', '0', NULL, NULL, NULL, NULL, NULL),
('2eaae64c-f92e-848d-8c3b-ceab10cddb28', 'event', 'blocked', '7', NULL, 'infinity', 'false', '0', NULL, NULL, NULL, NULL, NULL),
('29cb5390-6309-8280-b368-7e6498a5a673', 'event', 'retrying', '11', NULL, '2027-01-01 20:59:37.530177+00', 'false', '0', NULL, NULL, NULL, NULL, NULL),
('c01d4ee5-f58b-85a1-8389-92f6bd9f722c', 'event', 'held', '15', NULL, '2027-01-01 08:59:37.384122+00', 'false', '0', NULL, NULL, NULL, NULL, NULL),
('2d7ffb39-e1e9-4d23-9647-dd9a650b6654', 'report', '', '-2533274790395886', '798793977697613', '2027-01-01 08:59:42.697742+00', 'false', '0', '798793977697613', '0', '0', '2027-01-01 08:59:37.714428+00', NULL),
('2272f6a2-118b-4f45-bd70-4c7d7a4149d4', 'report', '', '-562949953421290', NULL, NULL, 'false', '0', NULL, NULL, NULL, NULL, NULL),
('38ada437-126a-423f-80f5-c6a5e0df1d99', 'report', '', '-281474976710636', NULL, NULL, 'false', '0', NULL, NULL, NULL, NULL, NULL),
('61b7478f-66ee-465b-8481-5d9ec0516722', 'report', '', '-844424930131947', NULL, NULL, 'false', '0', NULL, NULL, NULL, NULL, NULL),
('2222dd1a-c438-82e6-916c-e006ef6f4c0d', 'event', 'ana', '3', '798793977334088', '2027-01-01 08:59:43.914106+00', 'false', '0', NULL, NULL, NULL, NULL, NULL);
ALTER TABLE ingestion.line ENABLE TRIGGER USER;

ALTER TABLE ingestion.message_bodies DISABLE TRIGGER USER;
INSERT INTO ingestion.message_bodies OVERRIDING SYSTEM VALUE VALUES
('72355799-acda-8077-8d68-102d66df63e8', NULL, E'\\x7b226d6573736167655f6964223a2237323335353739392d616364612d383037372d386436382d313032643636646636336538222c226f726967696e223a7b2273797374656d223a2271756575653a6a6f62732e646c71227d2c227265636569766564223a7b227175657565223a226a6f62732e646c71222c2265786368616e6765223a22222c22726f7574696e674b6579223a226a6f62732e646c71222c2268656164657273223a7b2274656e616e74223a2261636d65222c22782d6465617468223a5b7b22636f756e74223a312c22726561736f6e223a2272656a6563746564222c227175657565223a226a6f6273222c2274696d65223a22323032372d30312d30315430383a35393a32352e3030305a222c2265786368616e6765223a22222c22726f7574696e672d6b657973223a5b226a6f6273225d7d5d2c22782d66697273742d64656174682d65786368616e6765223a22222c22782d66697273742d64656174682d7175657565223a226a6f6273222c22782d66697273742d64656174682d726561736f6e223a2272656a6563746564227d2c2270726f70657274696573223a7b226d6573736167654964223a226a6f622031227d2c226465617468223a7b227175657565223a226a6f6273222c226261736973223a226e616d6564222c22726f7574696e674b6579223a226a6f6273222c226363223a5b5d2c22686173686573223a7b22626f6479223a2234376666613365612d343561372d383062382d613431632d326330383235646633323363222c226964223a2235626132336338372d356638632d386436622d613935652d366139393465646266386438222c226465617468223a2264363136363363622d633932392d646465662d383439302d333361663730333266336661227d7d2c2272617750726f70657274696573223a22494941414141446d426e526c626d467564464d414141414559574e745a5164344c57526c5958526f5151414141473547414141416151566a6233567564477741414141414141414141515a795a57467a623235544141414143484a6c616d566a6447566b425846315a58566c557741414141527162324a7a42485270625756554141414141477333617530495a58686a614746755a3256544141414141417879623356306157356e4c57746c65584e424141414143564d4141414145616d396963785a344c575a70636e4e304c57526c5958526f4c57563459326868626d646c55774141414141546543316d61584a7a6443316b5a57463061433178645756315a564d4141414145616d3969637852344c575a70636e4e304c57526c5958526f4c584a6c59584e76626c4d4141414149636d56715a574e305a575146616d39694944453d222c226279746573223a2241503842227d7d', NULL, 'true', NULL, NULL, NULL),
('626db3bc-1bf9-4566-9bf2-20aead7af125', '00-626db3bc1bf945669bf220aead7af125-9bf220aead7af125-01', E'\\x7b226d6573736167655f6964223a2236323664623362632d316266392d343536362d396266322d323061656164376166313235222c226f726967696e223a7b2273797374656d223a2263726d227d2c2264617461223a7b226163636f756e74223a20226f7574626f78222c20226e223a20317d7d', NULL, NULL, NULL, NULL, NULL),
('87735373-5427-8748-8c21-e890e2f7ec03', NULL, E'\\x7b226d6573736167655f6964223a2238373733353337332d353432372d383734382d386332312d653839306532663765633033222c226f726967696e223a7b2273797374656d223a22776562686f6f6b3a70757368227d2c2264617461223a7b22726566223a226d61696e227d2c227265636569766564223a7b2274797065223a2270757368222c2268656164657273223a7b22686f7374223a223132372e302e302e313a3432353433222c22636f6e6e656374696f6e223a226b6565702d616c697665222c22636f6e74656e742d74797065223a226170706c69636174696f6e2f6a736f6e222c22782d6769746875622d6576656e74223a2270757368222c22782d6769746875622d64656c6976657279223a226d61696e222c22616363657074223a222a2f2a222c226163636570742d6c616e6775616765223a222a222c227365632d66657463682d6d6f6465223a22636f7273222c22757365722d6167656e74223a226e6f6465222c226163636570742d656e636f64696e67223a22677a69702c206465666c617465222c22636f6e74656e742d6c656e677468223a223134227d7d7d', NULL, 'true', NULL, NULL, NULL),
('de701fab-ebb2-8fee-9952-66aba0901bc9', NULL, E'\\x7b226d6573736167655f6964223a2264653730316661622d656262322d386665652d393935322d363661626130393031626339222c226f726967696e223a7b2273797374656d223a2273746f726566726f6e74227d2c2264617461223a7b227375626a656374223a2262792048545450227d7d', NULL, 'false', NULL, NULL, NULL),
('95ca535c-c98f-841d-a1a3-2ced5796bd48', NULL, E'\\x7b226d6573736167655f6964223a2239356361353335632d633938662d383431642d613161332d326365643537393662643438222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b227375626a656374223a226279207075626c6973686572227d2c2273656e645f6174223a22323032372d30312d30315432303a35393a33372e3033355a227d', NULL, NULL, NULL, NULL, NULL),
('e23a754b-19e0-89a1-b43e-24dc34ab6a46', NULL, E'\\x7b226d6573736167655f6964223a2265323361373534622d313965302d383961312d623433652d323464633334616236613436222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b227375626a656374223a2263616e63656c6564227d2c2273656e645f6174223a22323032372d30312d30315432303a35393a33372e3130345a227d', NULL, NULL, NULL, NULL, NULL),
('3c5bab9d-3eb6-8b6d-be6a-960ab01bf54b', NULL, E'\\x7b226d6573736167655f6964223a2233633562616239642d336562362d386236642d626536612d393630616230316266353462222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b226163636f756e74223a22616e61222c226e223a317d7d', NULL, NULL, NULL, NULL, NULL),
('2222dd1a-c438-82e6-916c-e006ef6f4c0d', NULL, E'\\x7b226d6573736167655f6964223a2232323232646431612d633433382d383265362d393136632d653030366566366634633064222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b226163636f756e74223a22616e61222c226e223a327d7d', NULL, NULL, NULL, NULL, NULL),
('c717484d-0cd1-8175-bb9b-54ddfec0ef12', NULL, E'\\x7b226d6573736167655f6964223a2263373137343834642d306364312d383137352d626239622d353464646665633065663132222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b226163636f756e74223a22616e61222c226e223a337d7d', NULL, NULL, NULL, NULL, NULL),
('41e93631-4196-8e5f-b96d-61fc9cfb5ea2', NULL, E'\\x7b226d6573736167655f6964223a2234316539333633312d343139362d386535662d623936642d363166633963666235656132222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b226163636f756e74223a22616e61222c226e223a347d7d', NULL, NULL, NULL, NULL, NULL),
('5ccec26d-c173-8092-ada7-0e2103b35af0', NULL, E'\\x7b226d6573736167655f6964223a2235636365633236642d633137332d383039322d616461372d306532313033623335616630222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b226163636f756e74223a22626c6f636b6564222c226e223a317d7d', NULL, NULL, NULL, NULL, NULL),
('2eaae64c-f92e-848d-8c3b-ceab10cddb28', NULL, E'\\x7b226d6573736167655f6964223a2232656161653634632d663932652d383438642d386333622d636561623130636464623238222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b226163636f756e74223a22626c6f636b6564222c226e223a327d7d', NULL, NULL, NULL, NULL, NULL),
('57fd6065-9a43-8ec7-aca5-3b0aa27622ee', '00-3c5bab9d3eb68b6dbe6a960ab01bf54b-be6a960ab01bf54b-01', E'\\x7b226d6573736167655f6964223a2235376664363036352d396134332d386563372d616361352d336230616132373632326565222c226f726967696e223a7b2273797374656d223a22666f6c6c6f772d7570227d2c2264617461223a7b227375626a656374223a22636865636b2d696e227d7d', NULL, NULL, NULL, NULL, NULL),
('7ef34e20-c409-824b-9083-9ee78561bc53', NULL, E'\\x7b226d6573736167655f6964223a2237656633346532302d633430392d383234622d393038332d396565373835363162633533222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b226163636f756e74223a22626c6f636b6564222c226e223a337d7d', NULL, NULL, NULL, NULL, NULL),
('f081981f-3e9d-8a7e-a954-d58644a91358', NULL, E'\\x7b226d6573736167655f6964223a2266303831393831662d336539642d386137652d613935342d643538363434613931333538222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b226163636f756e74223a22626c6f636b6564222c226e223a347d7d', NULL, NULL, NULL, NULL, NULL),
('c38010de-330f-8bf0-89ec-3ffd62b16e81', NULL, E'\\x7b226d6573736167655f6964223a2263333830313064652d333330662d386266302d383965632d336666643632623136653831222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b226163636f756e74223a227265747279696e67222c226e223a317d7d', NULL, NULL, NULL, NULL, NULL),
('29cb5390-6309-8280-b368-7e6498a5a673', NULL, E'\\x7b226d6573736167655f6964223a2232396362353339302d363330392d383238302d623336382d376536343938613561363733222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b226163636f756e74223a227265747279696e67222c226e223a327d7d', NULL, NULL, NULL, NULL, NULL),
('ecc370af-439d-8d2a-9b04-61b0f4793d9e', NULL, E'\\x7b226d6573736167655f6964223a2265636333373061662d343339642d386432612d396230342d363162306634373933643965222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b226163636f756e74223a227265747279696e67222c226e223a337d7d', NULL, NULL, NULL, NULL, NULL),
('4fa21c61-d5aa-8268-84a3-1f52468fcf8c', NULL, E'\\x7b226d6573736167655f6964223a2234666132316336312d643561612d383236382d383461332d316635323436386663663863222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b226163636f756e74223a227265747279696e67222c226e223a347d7d', NULL, NULL, NULL, NULL, NULL),
('ee3dc91c-a03d-8aa8-a6fa-ff8116b1de9c', NULL, E'\\x7b226d6573736167655f6964223a2265653364633931632d613033642d386161382d613666612d666638313136623164653963222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b226163636f756e74223a2268656c64222c226e223a317d7d', NULL, NULL, NULL, NULL, NULL),
('c01d4ee5-f58b-85a1-8389-92f6bd9f722c', NULL, E'\\x7b226d6573736167655f6964223a2263303164346565352d663538622d383561312d383338392d393266366264396637323263222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b226163636f756e74223a2268656c64222c226e223a327d7d', NULL, NULL, NULL, NULL, NULL),
('2584c5d6-99a7-8cfb-8680-ac1e50608b7c', NULL, E'\\x7b226d6573736167655f6964223a2232353834633564362d393961372d386366622d383638302d616331653530363038623763222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b226163636f756e74223a2268656c64222c226e223a337d7d', NULL, NULL, NULL, NULL, NULL),
('96740d50-e7cb-8fb9-8b77-f80eef99e6af', NULL, E'\\x7b226d6573736167655f6964223a2239363734306435302d653763622d386662392d386237372d663830656566393965366166222c226f726967696e223a7b2273797374656d223a22617070227d2c2264617461223a7b226163636f756e74223a2268656c64222c226e223a347d7d', NULL, NULL, NULL, NULL, NULL),
('95ee947a-648f-41c6-b5b4-32f01d1b52cf', NULL, E'\\x7b226d6573736167655f6964223a2239356565393437612d363438662d343163362d623562342d333266303164316235326366222c226f726967696e223a7b2273797374656d223a22696e67657374696f6e3a7363686564756c65227d2c2264617461223a7b226e223a317d2c227363686564756c65645f6174223a22323032372d30312d30315430383a35393a33372e3634395a227d', NULL, NULL, NULL, NULL, NULL),
('b9690864-e0d5-4538-97c8-46a347e2c52e', NULL, E'\\x7b226d6573736167655f6964223a2262393639303836342d653064352d343533382d393763382d343661333437653263353265222c226f726967696e223a7b2273797374656d223a22696e67657374696f6e3a73656e642d696e227d2c2264617461223a7b226e223a317d7d', NULL, NULL, NULL, NULL, NULL),
('9360b989-de0c-462b-aebf-ca99e277232e', NULL, E'\\x7b226d6573736167655f6964223a2239333630623938392d646530632d343632622d616562662d636139396532373732333265222c226f726967696e223a7b2273797374656d223a22696e67657374696f6e3a73656e642d696e227d2c2264617461223a7b226e223a327d7d', NULL, NULL, NULL, NULL, NULL),
('2d7ffb39-e1e9-4d23-9647-dd9a650b6654', NULL, E'\\x7b226d6573736167655f6964223a2232643766666233392d653165392d346432332d393634372d646439613635306236363534222c226f726967696e223a7b2273797374656d223a22696e67657374696f6e3a73656e642d696e227d2c2264617461223a7b226e223a397d7d', NULL, NULL, NULL, NULL, NULL),
('38ada437-126a-423f-80f5-c6a5e0df1d99', NULL, E'\\x7b226d6573736167655f6964223a2233386164613433372d313236612d343233662d383066352d633661356530646631643939222c226f726967696e223a7b2273797374656d223a22696e67657374696f6e3a73656e642d696e227d2c2264617461223a7b226e223a317d7d', NULL, NULL, NULL, NULL, NULL),
('61b7478f-66ee-465b-8481-5d9ec0516722', NULL, E'\\x7b226d6573736167655f6964223a2236316237343738662d363665652d343635622d383438312d356439656330353136373232222c226f726967696e223a7b2273797374656d223a22696e67657374696f6e3a73656e642d696e227d2c2264617461223a7b226e223a337d7d', NULL, NULL, NULL, NULL, NULL),
('2272f6a2-118b-4f45-bd70-4c7d7a4149d4', NULL, E'\\x7b226d6573736167655f6964223a2232323732663661322d313138622d346634352d626437302d346337643761343134396434222c226f726967696e223a7b2273797374656d223a22696e67657374696f6e3a73656e642d696e227d2c2264617461223a7b226e223a327d7d', NULL, NULL, NULL, NULL, NULL),
('dedc8571-8ee1-8494-99f3-3cb47e310ce0', NULL, E'\\x7b226d6573736167655f6964223a2264656463383537312d386565312d383439342d393966332d336362343765333130636530222c226f726967696e223a7b2273797374656d223a22696e67657374696f6e3a73656e642d696e227d2c2264617461223a7b226e223a317d7d', NULL, NULL, NULL, NULL, NULL),
('467088ea-0325-84f3-84c8-de63c8405ca2', NULL, E'\\x7b226d6573736167655f6964223a2234363730383865612d303332352d383466332d383463382d646536336338343035636132222c226f726967696e223a7b2273797374656d223a22696e67657374696f6e3a73656e642d696e227d2c2264617461223a7b226e223a327d7d', NULL, NULL, NULL, NULL, NULL),
('95d42654-3211-8aea-814e-360d7afd8d4f', NULL, E'\\x7b226d6573736167655f6964223a2239356434323635342d333231312d386165612d383134652d333630643761666438643466222c226f726967696e223a7b2273797374656d223a22696e67657374696f6e3a73656e642d696e227d2c2264617461223a7b226e223a337d7d', NULL, NULL, NULL, NULL, NULL),
('ca787165-bc3a-4925-8241-1ad2495599b7', NULL, E'\\x7b226d6573736167655f6964223a2263613738373136352d626333612d343932352d383234312d316164323439353539396237222c226f726967696e223a7b2273797374656d223a22696e67657374696f6e3a73656e642d696e227d2c2264617461223a7b226e223a347d7d', NULL, NULL, NULL, NULL, NULL),
('1399c703-9076-4855-9ef3-ce4b076e063c', NULL, E'\\x7b226d6573736167655f6964223a2231333939633730332d393037362d343835352d396566332d636534623037366530363363222c226f726967696e223a7b2273797374656d223a22696e67657374696f6e3a73656e642d696e227d2c2264617461223a7b226e223a317d7d', NULL, NULL, NULL, NULL, NULL);
ALTER TABLE ingestion.message_bodies ENABLE TRIGGER USER;

ALTER TABLE ingestion.messages DISABLE TRIGGER USER;
INSERT INTO ingestion.messages OVERRIDING SYSTEM VALUE VALUES
('72355799-acda-8077-8d68-102d66df63e8', 'jobs.dlq', 'queue:jobs.dlq', 'dead', '0', '0', '0', '0', NULL, '2027-01-01 08:59:30.071982+00', 'attempts_exhausted', 'transient', 'a consumer of queue jobs rejected it', 'd495f6eb-5766-26b8-db1e-a9bbd77c2b97', 'jobs job 1', NULL, NULL, NULL, '2027-01-01 08:59:30.071982+00', '2027-01-01 08:59:30.071982+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('626db3bc-1bf9-4566-9bf2-20aead7af125', 'event', 'crm', 'stored', '0', '1', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:32.055658+00', '2027-01-01 08:59:32.201175+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'outbox', NULL, NULL, NULL, NULL),
('00000000-0001-882f-94ca-246dc31799d1', 'people', 'crm', 'stored', '0', '1', '0', '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:32.252085+00', '2027-01-01 08:59:32.252085+00', NULL, '1798793972067365', '1e419418-eb6f-4072-161a-426fa633f1c7', '{"id":"1"}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('00000000-0002-86be-9e23-79a9c941ad39', 'people', 'crm', 'stored', '0', '1', '0', '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:32.252085+00', '2027-01-01 08:59:32.252085+00', NULL, '1798793972067365', 'd0c5b2e8-7f8c-4d5e-f775-557c4332e224', '{"id":"2"}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('00000000-0003-80f0-90bc-eb67eeabf77f', 'people', 'crm', 'stored', '0', '1', '0', '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:32.252085+00', '2027-01-01 08:59:32.252085+00', NULL, '1798793972067365', 'eb8ca2f6-15dc-7568-96ea-2283f88d9b64', '{"id":"3"}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('00000000-0004-8cfa-a4b9-d5d47762edc8', 'people', 'crm', 'stored', '0', '1', '0', '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:32.252085+00', '2027-01-01 08:59:32.252085+00', NULL, '1798793972067365', 'a74b5cdd-2aeb-1d0f-122e-bef0ca9c58de', '{"id":"4"}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('de701fab-ebb2-8fee-9952-66aba0901bc9', 'mail', 'storefront', 'waiting', '0', '0', '0', '0', '2027-01-01 20:59:37.002+00', NULL, NULL, NULL, NULL, NULL, 'mail', NULL, NULL, 'ac256ec5-466a-5e55-5712-a6d652556f7c', '2027-01-01 08:59:37.009728+00', '2027-01-01 08:59:37.009728+00', NULL, NULL, NULL, NULL, NULL, NULL, 'primary', '', NULL, NULL, NULL, NULL),
('95ca535c-c98f-841d-a1a3-2ced5796bd48', 'mail', 'app', 'waiting', '0', '0', '0', '0', '2027-01-01 20:59:37.035+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:37.10876+00', '2027-01-01 08:59:37.10876+00', NULL, NULL, NULL, NULL, NULL, NULL, 'primary', '', NULL, NULL, NULL, NULL),
('e23a754b-19e0-89a1-b43e-24dc34ab6a46', 'mail', 'app', 'discarded', '0', '0', '1', '0', NULL, '2027-01-01 08:59:37.156996+00', 'canceled', 'canceled', 'canceled by system:app', 'fa55ceff-47b8-5372-4d43-083c64eb2d5a', 'mail', NULL, NULL, NULL, '2027-01-01 08:59:37.129257+00', '2027-01-01 08:59:37.156996+00', NULL, NULL, NULL, NULL, NULL, NULL, 'primary', '', NULL, NULL, NULL, NULL),
('2222dd1a-c438-82e6-916c-e006ef6f4c0d', 'event', 'app', 'waiting', '0', '0', '0', '0', '2027-01-01 08:59:37.222759+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:37.222759+00', '2027-01-01 08:59:37.222759+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'ana', NULL, NULL, NULL, NULL),
('c717484d-0cd1-8175-bb9b-54ddfec0ef12', 'event', 'app', 'waiting', '0', '0', '0', '0', '2027-01-01 08:59:37.239174+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:37.239174+00', '2027-01-01 08:59:37.239174+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'ana', NULL, NULL, NULL, NULL),
('3c5bab9d-3eb6-8b6d-be6a-960ab01bf54b', 'event', 'app', 'stored', '0', '1', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:37.208793+00', '2027-01-01 08:59:37.243242+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'ana', NULL, NULL, NULL, NULL),
('41e93631-4196-8e5f-b96d-61fc9cfb5ea2', 'event', 'app', 'waiting', '0', '0', '0', '0', '2027-01-01 08:59:37.279608+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:37.279608+00', '2027-01-01 08:59:37.279608+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'ana', NULL, NULL, NULL, NULL),
('57fd6065-9a43-8ec7-aca5-3b0aa27622ee', 'mail', 'follow-up', 'waiting', '0', '0', '0', '0', '2027-01-01 20:59:37.259+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:37.243242+00', '2027-01-01 08:59:37.243242+00', NULL, NULL, NULL, NULL, NULL, NULL, 'primary', '', NULL, NULL, NULL, NULL),
('7ef34e20-c409-824b-9083-9ee78561bc53', 'event', 'app', 'waiting', '0', '0', '0', '0', '2027-01-01 08:59:37.306506+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:37.306506+00', '2027-01-01 08:59:37.306506+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'blocked', NULL, NULL, NULL, NULL),
('f081981f-3e9d-8a7e-a954-d58644a91358', 'event', 'app', 'waiting', '0', '0', '0', '0', '2027-01-01 08:59:37.306506+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:37.306506+00', '2027-01-01 08:59:37.306506+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'blocked', NULL, NULL, NULL, NULL),
('ecc370af-439d-8d2a-9b04-61b0f4793d9e', 'event', 'app', 'waiting', '0', '0', '0', '0', '2027-01-01 08:59:37.337167+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:37.337167+00', '2027-01-01 08:59:37.337167+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'retrying', NULL, NULL, NULL, NULL),
('5ccec26d-c173-8092-ada7-0e2103b35af0', 'event', 'app', 'stored', '0', '1', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:37.279608+00', '2027-01-01 08:59:37.325447+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'blocked', NULL, NULL, NULL, NULL),
('4fa21c61-d5aa-8268-84a3-1f52468fcf8c', 'event', 'app', 'waiting', '0', '0', '0', '0', '2027-01-01 08:59:37.356424+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:37.356424+00', '2027-01-01 08:59:37.356424+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'retrying', NULL, NULL, NULL, NULL),
('c38010de-330f-8bf0-89ec-3ffd62b16e81', 'event', 'app', 'stored', '0', '1', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:37.306506+00', '2027-01-01 08:59:37.366291+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'retrying', NULL, NULL, NULL, NULL),
('c01d4ee5-f58b-85a1-8389-92f6bd9f722c', 'event', 'app', 'waiting', '0', '0', '0', '0', '2027-01-01 08:59:37.384122+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:37.384122+00', '2027-01-01 08:59:37.384122+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'held', NULL, NULL, NULL, NULL),
('2584c5d6-99a7-8cfb-8680-ac1e50608b7c', 'event', 'app', 'waiting', '0', '0', '0', '0', '2027-01-01 08:59:37.402573+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:37.402573+00', '2027-01-01 08:59:37.402573+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'held', NULL, NULL, NULL, NULL),
('2eaae64c-f92e-848d-8c3b-ceab10cddb28', 'event', 'app', 'dead', '0', '1', '1', '0', NULL, '2027-01-01 08:59:37.406523+00', 'invalid_message', 'invalid_message', 'the account is locked', '305045f1-dd7a-2c54-f3f5-4fc0962d9364', 'event', NULL, NULL, NULL, '2027-01-01 08:59:37.279608+00', '2027-01-01 08:59:37.406523+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'blocked', '
[0,1,1798793977398,null,1.387,"host:7967","invalid_message","the account is locked",null,{}]', NULL, NULL, NULL),
('96740d50-e7cb-8fb9-8b77-f80eef99e6af', 'event', 'app', 'waiting', '0', '0', '0', '0', '2027-01-01 08:59:37.426361+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:37.426361+00', '2027-01-01 08:59:37.426361+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'held', NULL, NULL, NULL, NULL),
('ee3dc91c-a03d-8aa8-a6fa-ff8116b1de9c', 'event', 'app', 'stored', '0', '1', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:37.384122+00', '2027-01-01 08:59:37.434857+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'held', NULL, NULL, NULL, NULL),
('87735373-5427-8748-8c21-e890e2f7ec03', 'push', 'webhook:push', 'stored', '0', '1', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:36.96808+00', '2027-01-01 08:59:37.510454+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('29cb5390-6309-8280-b368-7e6498a5a673', 'event', 'app', 'waiting', '0', '1', '1', '0', '2027-01-01 20:59:37.530177+00', NULL, NULL, 'transient', 'the handler asked for another attempt after 12h', NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:37.337167+00', '2027-01-01 08:59:37.530177+00', NULL, NULL, NULL, NULL, NULL, NULL, 'event', 'retrying', '
[0,1,1798793977529,43200000,0.665,"host:7967","transient","the handler asked for another attempt after 12h",null,{}]', NULL, NULL, NULL),
('2d7ffb39-e1e9-4d23-9647-dd9a650b6654', 'report', 'ingestion:send-in', 'waiting', '0', '0', '0', '0', '2027-01-01 08:59:37.683271+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:37.683271+00', '2027-01-01 08:59:37.683271+00', NULL, NULL, NULL, NULL, NULL, NULL, 'report', '', NULL, NULL, '9', NULL),
('b9690864-e0d5-4538-97c8-46a347e2c52e', 'index', 'ingestion:send-in', 'deleted', '0', '0', '1', '0', NULL, NULL, 'replaced', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:37.672894+00', '2027-01-01 08:59:37.684519+00', NULL, NULL, NULL, NULL, NULL, NULL, 'index', '', NULL, NULL, NULL, '{"key":"7f6a1710-a55a-8de4-8711-427dc3f331da","wait":43200000}'),
('9360b989-de0c-462b-aebf-ca99e277232e', 'index', 'ingestion:send-in', 'waiting', '0', '0', '0', '0', '2027-01-01 20:59:37.684828+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:37.672894+00', '2027-01-01 08:59:37.672894+00', NULL, NULL, NULL, NULL, NULL, NULL, 'index', '', NULL, NULL, NULL, '{"key":"7f6a1710-a55a-8de4-8711-427dc3f331da","wait":43200000}'),
('95ee947a-648f-41c6-b5b4-32f01d1b52cf', 'digest', 'ingestion:schedule', 'stored', '0', '1', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:37.647199+00', '2027-01-01 08:59:37.829214+00', NULL, NULL, NULL, NULL, NULL, NULL, 'digest', '(schedule) digest', NULL, NULL, NULL, NULL),
('38ada437-126a-423f-80f5-c6a5e0df1d99', 'report', 'ingestion:send-in', 'waiting', '0', '0', '0', '0', '2027-01-01 08:59:38.840278+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:38.840278+00', '2027-01-01 08:59:38.840278+00', NULL, NULL, NULL, NULL, NULL, NULL, 'report', '', NULL, NULL, '1', NULL),
('61b7478f-66ee-465b-8481-5d9ec0516722', 'report', 'ingestion:send-in', 'waiting', '0', '0', '0', '0', '2027-01-01 08:59:38.840278+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:38.840278+00', '2027-01-01 08:59:38.840278+00', NULL, NULL, NULL, NULL, NULL, NULL, 'report', '', NULL, NULL, '3', NULL),
('2272f6a2-118b-4f45-bd70-4c7d7a4149d4', 'report', 'ingestion:send-in', 'waiting', '0', '0', '0', '0', '2027-01-01 08:59:38.840278+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:38.840278+00', '2027-01-01 08:59:38.840278+00', NULL, NULL, NULL, NULL, NULL, NULL, 'report', '', NULL, NULL, '2', NULL),
('467088ea-0325-84f3-84c8-de63c8405ca2', 'reminder', 'ingestion:send-in', 'waiting', '0', '0', '0', '0', '2027-01-01 20:59:38.847+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:38.848495+00', '2027-01-01 08:59:38.848495+00', NULL, NULL, NULL, NULL, NULL, NULL, 'reminder', '', NULL, NULL, NULL, NULL),
('95d42654-3211-8aea-814e-360d7afd8d4f', 'reminder', 'ingestion:send-in', 'discarded', '0', '0', '1', '0', NULL, '2027-01-01 08:59:38.873217+00', 'canceled', 'canceled', 'canceled by token:valid', 'fa55ceff-47b8-5372-4d43-083c64eb2d5a', 'reminder', NULL, NULL, NULL, '2027-01-01 08:59:38.853165+00', '2027-01-01 08:59:38.873217+00', NULL, NULL, NULL, NULL, NULL, NULL, 'reminder', '', NULL, NULL, NULL, NULL),
('dedc8571-8ee1-8494-99f3-3cb47e310ce0', 'reminder', 'ingestion:send-in', 'stored', '0', '1', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:38.844863+00', '2027-01-01 08:59:38.876898+00', NULL, NULL, NULL, NULL, NULL, NULL, 'reminder', '', NULL, NULL, NULL, NULL),
('1399c703-9076-4855-9ef3-ce4b076e063c', 'survey', 'ingestion:send-in', 'waiting', '0', '0', '0', '0', '2027-01-01 08:59:38.903174+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 08:59:38.903174+00', '2027-01-01 08:59:38.903174+00', NULL, NULL, NULL, NULL, NULL, NULL, 'primary', '', NULL, NULL, NULL, NULL),
('ca787165-bc3a-4925-8241-1ad2495599b7', 'reminder', 'ingestion:send-in', 'dead', '0', '1', '1', '0', NULL, '2027-01-01 08:59:38.912396+00', 'invalid_message', 'invalid_message', 'the address is unknown', 'fbd781c0-72e3-c58b-1685-de96ac01d83b', 'reminder', NULL, NULL, NULL, '2027-01-01 08:59:38.898982+00', '2027-01-01 08:59:38.912396+00', NULL, NULL, NULL, NULL, NULL, NULL, 'reminder', '', '
[0,1,1798793978911,null,0.233,"host:7967","invalid_message","the address is unknown",null,{}]', NULL, NULL, NULL);
ALTER TABLE ingestion.messages ENABLE TRIGGER USER;

ALTER TABLE ingestion.rabbitmq_prefix DISABLE TRIGGER USER;
INSERT INTO ingestion.rabbitmq_prefix OVERRIDING SYSTEM VALUE VALUES
('true', '');
ALTER TABLE ingestion.rabbitmq_prefix ENABLE TRIGGER USER;

ALTER TABLE ingestion.received_totals DISABLE TRIGGER USER;
INSERT INTO ingestion.received_totals OVERRIDING SYSTEM VALUE VALUES
('queue:jobs.dlq', '1', '1', '0', '0', NULL),
('webhook:push', '3', '1', '0', '0', NULL),
('follow-up', '7', '1', '0', '0', NULL),
('ingestion:schedule', '3', '1', '0', '0', NULL),
('ingestion:send-in', '0', '11', '0', '0', NULL);
ALTER TABLE ingestion.received_totals ENABLE TRIGGER USER;

ALTER TABLE ingestion.schedules DISABLE TRIGGER USER;
INSERT INTO ingestion.schedules OVERRIDING SYSTEM VALUE VALUES
('1dec0084-cf07-408d-93a0-b446f26aa758', '{digest}', '0 0 29 2 *', 'UTC', '2027-01-01 08:59:28.99+00', '2027-01-01 08:59:29.747+00', '2396-02-29 00:00:00+00', '2027-01-01 08:59:37.649+00', '95ee947a-648f-41c6-b5b4-32f01d1b52cf');
ALTER TABLE ingestion.schedules ENABLE TRIGGER USER;

ALTER TABLE ingestion.store_format DISABLE TRIGGER USER;
INSERT INTO ingestion.store_format OVERRIDING SYSTEM VALUE VALUES
('true', '5', '5', '1.3.0');
ALTER TABLE ingestion.store_format ENABLE TRIGGER USER;

ALTER TABLE ingestion.totals DISABLE TRIGGER USER;
INSERT INTO ingestion.totals OVERRIDING SYSTEM VALUE VALUES
('event', 'crm', 'stored', '1', NULL, NULL, NULL, '1', '0'),
('people', 'crm', 'stored', '1', NULL, NULL, NULL, '4', '0'),
('jobs.dlq', 'queue:jobs.dlq', 'dead', NULL, 'attempts_exhausted', 'd495f6eb-5766-26b8-db1e-a9bbd77c2b97', NULL, '1', '0'),
('mail', 'storefront', 'waiting', NULL, 'scheduled', NULL, NULL, '1', '0'),
('mail', 'app', 'waiting', NULL, 'scheduled', NULL, NULL, '1', '0'),
('mail', 'follow-up', 'waiting', NULL, 'scheduled', NULL, NULL, '1', '0'),
('mail', 'app', 'discarded', NULL, 'canceled', 'fa55ceff-47b8-5372-4d43-083c64eb2d5a', NULL, '1', '0'),
('event', 'app', 'stored', '1', NULL, NULL, NULL, '4', '0'),
('event', 'app', 'waiting', NULL, NULL, NULL, NULL, '11', '0'),
('push', 'webhook:push', 'stored', '1', NULL, NULL, NULL, '1', '0'),
('event', 'app', 'dead', NULL, 'invalid_message', '305045f1-dd7a-2c54-f3f5-4fc0962d9364', NULL, '1', '0'),
('index', 'ingestion:send-in', 'waiting', NULL, 'scheduled', NULL, NULL, '1', '0'),
('digest', 'ingestion:schedule', 'stored', '1', NULL, NULL, NULL, '1', '0'),
('index', 'ingestion:send-in', 'deleted', NULL, 'replaced', NULL, NULL, '1', '0'),
('reminder', 'ingestion:send-in', 'dead', NULL, 'invalid_message', 'fbd781c0-72e3-c58b-1685-de96ac01d83b', NULL, '1', '0'),
('survey', 'ingestion:send-in', 'waiting', NULL, NULL, NULL, NULL, '1', '0'),
('reminder', 'ingestion:send-in', 'waiting', NULL, 'scheduled', NULL, NULL, '1', '0'),
('report', 'ingestion:send-in', 'waiting', NULL, NULL, NULL, NULL, '4', '0'),
('reminder', 'ingestion:send-in', 'discarded', NULL, 'canceled', 'fa55ceff-47b8-5372-4d43-083c64eb2d5a', NULL, '1', '0'),
('reminder', 'ingestion:send-in', 'stored', '1', NULL, NULL, NULL, '1', '0');
ALTER TABLE ingestion.totals ENABLE TRIGGER USER;

ALTER TABLE ingestion.users DISABLE TRIGGER USER;
INSERT INTO ingestion.users OVERRIDING SYSTEM VALUE VALUES
('operator', '$scrypt$ln=15,r=8,p=3$OLy5XUewJ-iE0kUpstSosw$f9roRidJvQNi1bQYpoRRfa95SMoP_RPM3WQDHGdele0', 'operator', '2027-01-01 08:59:35.781078+00', NULL);
ALTER TABLE ingestion.users ENABLE TRIGGER USER;

SELECT setval('ingestion.arrivals_n_seq', 34);
SELECT setval('ingestion.audit_id_seq', 7);
SELECT setval('ingestion.debounced_n_seq', 2);
SELECT setval('ingestion.line_place_seq', 24);
SELECT setval('ingestion.migrations_id_seq', 46);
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
('1', '0001_attempts', '2027-01-01 08:59:28.315326'),
('2', '0002_format', '2027-01-01 08:59:28.315326');
ALTER TABLE ingestion_log.migrations ENABLE TRIGGER USER;

ALTER TABLE ingestion_log.attempts DISABLE TRIGGER USER;
INSERT INTO ingestion_log.attempts OVERRIDING SYSTEM VALUE VALUES
('626db3bc-1bf9-4566-9bf2-20aead7af125', '0', '1', '2027-01-01 08:59:32.151+00', '{"message_id":"626db3bc-1bf9-4566-9bf2-20aead7af125","kind":"event","cycle":0,"processing":{"processing_attempts":1,"processing_info":"SUCCESS at the 1 attempt."},"processed_at":"2027-01-01T08:59:32.151Z","outcome":"succeeded","consumer":"host:7967","origin":{"system":"crm"},"duration_ms":0.547,"title":"event"}'),
('00000000-0001-882f-94ca-246dc31799d1', '0', '1', '2027-01-01 08:59:32.245+00', '{"message_id":"00000000-0001-882f-94ca-246dc31799d1","kind":"people","cycle":0,"processing":{"processing_attempts":1,"processing_info":"SUCCESS at the 1 attempt."},"processed_at":"2027-01-01T08:59:32.245Z","outcome":"succeeded","consumer":"host:7967","origin":{"system":"crm","table":"public.people","description":"fa85ac2a5c63a0ab"},"version":1798793972067365,"duration_ms":0.229,"title":"people 1"}'),
('00000000-0002-86be-9e23-79a9c941ad39', '0', '1', '2027-01-01 08:59:32.245+00', '{"message_id":"00000000-0002-86be-9e23-79a9c941ad39","kind":"people","cycle":0,"processing":{"processing_attempts":1,"processing_info":"SUCCESS at the 1 attempt."},"processed_at":"2027-01-01T08:59:32.245Z","outcome":"succeeded","consumer":"host:7967","origin":{"system":"crm","table":"public.people","description":"fa85ac2a5c63a0ab"},"version":1798793972067365,"duration_ms":0.042,"title":"people 2"}'),
('00000000-0003-80f0-90bc-eb67eeabf77f', '0', '1', '2027-01-01 08:59:32.245+00', '{"message_id":"00000000-0003-80f0-90bc-eb67eeabf77f","kind":"people","cycle":0,"processing":{"processing_attempts":1,"processing_info":"SUCCESS at the 1 attempt."},"processed_at":"2027-01-01T08:59:32.245Z","outcome":"succeeded","consumer":"host:7967","origin":{"system":"crm","table":"public.people","description":"fa85ac2a5c63a0ab"},"version":1798793972067365,"duration_ms":0.025,"title":"people 3"}'),
('00000000-0004-8cfa-a4b9-d5d47762edc8', '0', '1', '2027-01-01 08:59:32.246+00', '{"message_id":"00000000-0004-8cfa-a4b9-d5d47762edc8","kind":"people","cycle":0,"processing":{"processing_attempts":1,"processing_info":"SUCCESS at the 1 attempt."},"processed_at":"2027-01-01T08:59:32.246Z","outcome":"succeeded","consumer":"host:7967","origin":{"system":"crm","table":"public.people","description":"fa85ac2a5c63a0ab"},"version":1798793972067365,"duration_ms":0.019,"title":"people 4"}'),
('3c5bab9d-3eb6-8b6d-be6a-960ab01bf54b', '0', '1', '2027-01-01 08:59:37.241+00', '{"message_id":"3c5bab9d-3eb6-8b6d-be6a-960ab01bf54b","kind":"event","cycle":0,"processing":{"processing_attempts":1,"processing_info":"SUCCESS at the 1 attempt."},"processed_at":"2027-01-01T08:59:37.241Z","outcome":"succeeded","consumer":"host:7967","origin":{"system":"app"},"duration_ms":0.14,"title":"event"}'),
('5ccec26d-c173-8092-ada7-0e2103b35af0', '0', '1', '2027-01-01 08:59:37.322+00', '{"message_id":"5ccec26d-c173-8092-ada7-0e2103b35af0","kind":"event","cycle":0,"processing":{"processing_attempts":1,"processing_info":"SUCCESS at the 1 attempt."},"processed_at":"2027-01-01T08:59:37.322Z","outcome":"succeeded","consumer":"host:7967","origin":{"system":"app"},"duration_ms":0.098,"title":"event"}'),
('c38010de-330f-8bf0-89ec-3ffd62b16e81', '0', '1', '2027-01-01 08:59:37.358+00', '{"message_id":"c38010de-330f-8bf0-89ec-3ffd62b16e81","kind":"event","cycle":0,"processing":{"processing_attempts":1,"processing_info":"SUCCESS at the 1 attempt."},"processed_at":"2027-01-01T08:59:37.358Z","outcome":"succeeded","consumer":"host:7967","origin":{"system":"app"},"duration_ms":0.061,"title":"event"}'),
('2eaae64c-f92e-848d-8c3b-ceab10cddb28', '0', '1', '2027-01-01 08:59:37.398+00', '{"message_id":"2eaae64c-f92e-848d-8c3b-ceab10cddb28","kind":"event","cycle":0,"processing":{"processing_attempts":1,"processing_info":"FAIL to process message - sent to DLQ. Attempt: 1/5"},"processed_at":"2027-01-01T08:59:37.398Z","outcome":"dead","consumer":"host:7967","origin":{"system":"app"},"error":{"kind":"invalid_message","message":"the account is locked"},"duration_ms":1.387,"title":"event"}'),
('ee3dc91c-a03d-8aa8-a6fa-ff8116b1de9c', '0', '1', '2027-01-01 08:59:37.42+00', '{"message_id":"ee3dc91c-a03d-8aa8-a6fa-ff8116b1de9c","kind":"event","cycle":0,"processing":{"processing_attempts":1,"processing_info":"SUCCESS at the 1 attempt."},"processed_at":"2027-01-01T08:59:37.420Z","outcome":"succeeded","consumer":"host:7967","origin":{"system":"app"},"duration_ms":0.086,"title":"event"}'),
('87735373-5427-8748-8c21-e890e2f7ec03', '0', '1', '2027-01-01 08:59:37.472+00', '{"message_id":"87735373-5427-8748-8c21-e890e2f7ec03","kind":"push","cycle":0,"processing":{"processing_attempts":1,"processing_info":"SUCCESS at the 1 attempt."},"processed_at":"2027-01-01T08:59:37.472Z","outcome":"succeeded","consumer":"host:7967","origin":{"system":"webhook:push"},"duration_ms":0.119,"title":"push push"}'),
('29cb5390-6309-8280-b368-7e6498a5a673', '0', '1', '2027-01-01 08:59:37.529+00', '{"message_id":"29cb5390-6309-8280-b368-7e6498a5a673","kind":"event","cycle":0,"processing":{"processing_attempts":1,"processing_info":"It was not successful at the 1 attempt."},"processed_at":"2027-01-01T08:59:37.529Z","outcome":"retrying","consumer":"host:7967","origin":{"system":"app"},"error":{"kind":"transient","message":"the handler asked for another attempt after 12h"},"next_attempt_at":"2027-01-01T20:59:37.529Z","duration_ms":0.665,"title":"event"}'),
('95ee947a-648f-41c6-b5b4-32f01d1b52cf', '0', '1', '2027-01-01 08:59:37.811+00', '{"message_id":"95ee947a-648f-41c6-b5b4-32f01d1b52cf","kind":"digest","cycle":0,"processing":{"processing_attempts":1,"processing_info":"SUCCESS at the 1 attempt."},"processed_at":"2027-01-01T08:59:37.811Z","outcome":"succeeded","consumer":"host:7967","origin":{"system":"ingestion:schedule"},"duration_ms":0.119,"title":"digest"}'),
('dedc8571-8ee1-8494-99f3-3cb47e310ce0', '0', '1', '2027-01-01 08:59:38.856+00', '{"message_id":"dedc8571-8ee1-8494-99f3-3cb47e310ce0","kind":"reminder","cycle":0,"processing":{"processing_attempts":1,"processing_info":"SUCCESS at the 1 attempt."},"processed_at":"2027-01-01T08:59:38.856Z","outcome":"succeeded","consumer":"host:7967","origin":{"system":"ingestion:send-in"},"duration_ms":0.077,"title":"reminder"}'),
('ca787165-bc3a-4925-8241-1ad2495599b7', '0', '1', '2027-01-01 08:59:38.911+00', '{"message_id":"ca787165-bc3a-4925-8241-1ad2495599b7","kind":"reminder","cycle":0,"processing":{"processing_attempts":1,"processing_info":"FAIL to process message - sent to DLQ. Attempt: 1/5"},"processed_at":"2027-01-01T08:59:38.911Z","outcome":"dead","consumer":"host:7967","origin":{"system":"ingestion:send-in"},"error":{"kind":"invalid_message","message":"the address is unknown"},"duration_ms":0.233,"title":"reminder"}');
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
('2', 'ana 1'),
('3', 'blocked 1'),
('4', 'retrying 1'),
('5', 'held 1'),
('6', 'push main'),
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

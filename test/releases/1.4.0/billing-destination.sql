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
('1', '0001_endput', '2027-01-01 09:00:08.384649'),
('2', '0002_format', '2027-01-01 09:00:08.384649'),
('3', '0003_repeated_requests', '2027-01-01 09:00:08.384649'),
('4', '0004_schema', '2027-01-01 09:00:08.384649'),
('5', '0005_lanes', '2027-01-01 09:00:08.384649'),
('6', '0006_versions', '2027-01-01 09:00:08.384649'),
('7', '0007_lane_use', '2027-01-01 09:00:08.384649'),
('8', '0008_verifications', '2027-01-01 09:00:08.384649'),
('9', '0009_error_stacks', '2027-01-01 09:00:08.384649'),
('10', '0010_primary_kind', '2027-01-01 09:00:08.384649'),
('11', '0011_received', '2027-01-01 09:00:08.384649'),
('12', '0012_sent_letters', '2027-01-01 09:00:08.384649'),
('13', '0013_rabbitmq_prefix', '2027-01-01 09:00:08.384649'),
('14', '0014_descriptions', '2027-01-01 09:00:08.384649'),
('15', '0016_filtered_rows', '2027-01-01 09:00:08.384649'),
('16', '0017_kept_bodies', '2027-01-01 09:00:08.384649'),
('17', '0018_direct_versions', '2027-01-01 09:00:08.384649'),
('18', '0019_verified_kinds', '2027-01-01 09:00:08.384649'),
('19', '0020_line', '2027-01-01 09:00:08.384649'),
('20', '0021_later', '2027-01-01 09:00:08.384649'),
('21', '0022_follow_ups', '2027-01-01 09:00:08.384649'),
('22', '0023_waiting_messages', '2027-01-01 09:00:08.384649'),
('23', '0025_intake', '2027-01-01 09:00:08.384649'),
('24', '0026_api_tokens', '2027-01-01 09:00:08.384649'),
('25', '0027_by_kind', '2027-01-01 09:00:08.384649'),
('26', '0028_failed_attempts', '2027-01-01 09:00:08.384649'),
('27', '0029_notifications', '2027-01-01 09:00:08.384649'),
('28', '0030_retention', '2027-01-01 09:00:08.384649'),
('29', '0031_erasure', '2027-01-01 09:00:08.384649'),
('30', '0032_sent_bodies', '2027-01-01 09:00:08.384649'),
('31', '0033_retention_horizons', '2027-01-01 09:00:08.384649'),
('32', '0034_erasure_rules', '2027-01-01 09:00:08.384649'),
('33', '0035_claims', '2027-01-01 09:00:08.384649'),
('34', '0036_kinds', '2027-01-01 09:00:08.384649'),
('35', '0037_ignored_types', '2027-01-01 09:00:08.384649'),
('36', '0038_own_sources', '2027-01-01 09:00:08.384649'),
('37', '0039_rebuilt_copies', '2027-01-01 09:00:08.384649'),
('38', '0040_chunks_and_successors', '2027-01-01 09:00:08.384649'),
('39', '0041_scheduler', '2027-01-01 09:00:08.384649'),
('40', '0042_generated_functions', '2027-01-01 09:00:08.384649'),
('41', '0043_generated_functions', '2027-01-01 09:00:08.384649'),
('42', '0044_priority_and_debounce', '2027-01-01 09:00:08.384649'),
('43', '0045_send_in', '2027-01-01 09:00:08.384649'),
('44', '0046_schedules', '2027-01-01 09:00:08.384649'),
('45', '0047_running_jobs', '2027-01-01 09:00:08.384649'),
('46', '0048_generated_functions', '2027-01-01 09:00:08.384649');
ALTER TABLE ingestion.migrations ENABLE TRIGGER USER;

ALTER TABLE ingestion.activity DISABLE TRIGGER USER;
INSERT INTO ingestion.activity OVERRIDING SYSTEM VALUE VALUES
('invoices', 'vm:8454', '2', '4', '0', '0', '2027-01-01 09:00:09.887+00', '0', NULL, '2027-01-01 09:00:10.030722+00'),
('reminder', 'vm:8454', '1', '2', '0', '0', '2027-01-01 09:00:09.87+00', '0', NULL, '2027-01-01 09:00:10.030722+00');
ALTER TABLE ingestion.activity ENABLE TRIGGER USER;

ALTER TABLE ingestion.descriptions DISABLE TRIGGER USER;
INSERT INTO ingestion.descriptions OVERRIDING SYSTEM VALUE VALUES
('ba66f3b4a65361ce', 'billing', 'public.invoices', 'invoices', '{"columns":[{"name":"id","type":{"is":"base","schema":"pg_catalog","name":"int4","modifiers":[]}},{"name":"customer","type":{"is":"base","schema":"pg_catalog","name":"text","modifiers":[]}},{"name":"total","type":{"is":"base","schema":"pg_catalog","name":"numeric","modifiers":["14","2"]}},{"name":"paid","type":{"is":"base","schema":"pg_catalog","name":"bool","modifiers":[]}}],"key":["id"],"keyId":"18538.1"}', '2027-01-01 09:00:09.857538+00', '2027-01-01 09:00:09.534+00', NULL, NULL, NULL);
ALTER TABLE ingestion.descriptions ENABLE TRIGGER USER;

ALTER TABLE ingestion.kinds DISABLE TRIGGER USER;
INSERT INTO ingestion.kinds OVERRIDING SYSTEM VALUE VALUES
('invoices', 'copies', 'false', '2027-01-01 09:00:08.97689+00'),
('reminder', 'reminder', 'false', '2027-01-01 09:00:08.97689+00');
ALTER TABLE ingestion.kinds ENABLE TRIGGER USER;

ALTER TABLE ingestion.lanes DISABLE TRIGGER USER;
INSERT INTO ingestion.lanes OVERRIDING SYSTEM VALUE VALUES
('copies', NULL, NULL, '{invoices}', NULL, '0', '{}', NULL, 'false', 'true', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'false', NULL, NULL),
('reminder', NULL, NULL, '{reminder}', NULL, '0', '{}', NULL, 'false', 'true', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'false', NULL, NULL),
('primary', NULL, NULL, '{}', NULL, '0', '{}', 'invoices', 'false', 'true', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'true', NULL, NULL);
ALTER TABLE ingestion.lanes ENABLE TRIGGER USER;

ALTER TABLE ingestion.messages DISABLE TRIGGER USER;
INSERT INTO ingestion.messages OVERRIDING SYSTEM VALUE VALUES
('00000000-0001-8eff-9ee3-1f84f0b7dd1c', 'reminder', 'billing', 'stored', '0', '1', '0', '0', NULL, NULL, NULL, NULL, NULL, NULL, 'invoice 1', NULL, NULL, NULL, '2027-01-01 09:00:09.879338+00', '2027-01-01 09:00:09.879338+00', NULL, '1798794009652819', '60375d58-7c71-eef2-0f7f-dbd63239ef1a', '{"invoice":"1"}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('ef21aed4-ec8b-406e-a443-417121e1b600', 'reminder', 'billing', 'stored', '0', '1', '0', '0', NULL, NULL, NULL, NULL, NULL, NULL, 'invoice 100', NULL, NULL, NULL, '2027-01-01 09:00:09.879338+00', '2027-01-01 09:00:09.879338+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('00000000-0001-874c-afd5-dac96ad23df3', 'invoices', 'billing', 'stored', '0', '1', '0', '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 09:00:09.891665+00', '2027-01-01 09:00:09.891665+00', NULL, '1798794009577545', 'd71992d4-9339-4da2-d25f-7cbe710028bf', '{"id":"1"}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('00000000-0002-8db4-9411-8aca97d370e0', 'invoices', 'billing', 'stored', '0', '1', '0', '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 09:00:09.891665+00', '2027-01-01 09:00:09.891665+00', NULL, '1798794009577545', '5f1b1677-e63f-70f6-da78-241bb4ac720a', '{"id":"2"}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('00000000-0003-8bc7-94b5-fc8aac4e92db', 'invoices', 'billing', 'stored', '0', '1', '0', '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 09:00:09.891665+00', '2027-01-01 09:00:09.891665+00', NULL, '1798794009577545', '1459cee1-a61f-41f1-2e27-39866ef5fff9', '{"id":"3"}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('00000000-0004-8a42-bf0e-0d8746142f86', 'invoices', 'billing', 'stored', '0', '1', '0', '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '2027-01-01 09:00:09.891665+00', '2027-01-01 09:00:09.891665+00', NULL, '1798794009577545', 'f48ef668-b895-f13a-2a0c-a5b5885c9b2a', '{"id":"4"}', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
ALTER TABLE ingestion.messages ENABLE TRIGGER USER;

ALTER TABLE ingestion.rabbitmq_prefix DISABLE TRIGGER USER;
INSERT INTO ingestion.rabbitmq_prefix OVERRIDING SYSTEM VALUE VALUES
('true', '');
ALTER TABLE ingestion.rabbitmq_prefix ENABLE TRIGGER USER;

ALTER TABLE ingestion.store_format DISABLE TRIGGER USER;
INSERT INTO ingestion.store_format OVERRIDING SYSTEM VALUE VALUES
('true', '5', '3', '1.3.0');
ALTER TABLE ingestion.store_format ENABLE TRIGGER USER;

ALTER TABLE ingestion.totals_changes DISABLE TRIGGER USER;
INSERT INTO ingestion.totals_changes OVERRIDING SYSTEM VALUE VALUES
('reminder', 'billing', 'stored', '1', NULL, NULL, NULL, '2', '0'),
('invoices', 'billing', 'stored', '1', NULL, NULL, NULL, '4', '0');
ALTER TABLE ingestion.totals_changes ENABLE TRIGGER USER;

SELECT setval('ingestion.migrations_id_seq', 46);

ALTER TABLE sends ENABLE ALWAYS TRIGGER accept_sent;

CREATE TABLE invoices (
  id integer NOT NULL, customer text NOT NULL, total numeric(14,2), paid boolean,
  CONSTRAINT invoices_pkey PRIMARY KEY (id)
);

CREATE TABLE reminders (
  message_id uuid NOT NULL, invoice integer NOT NULL, email text NOT NULL, amount numeric(14,2) NOT NULL,
  CONSTRAINT reminders_pkey PRIMARY KEY (message_id)
);

ALTER TABLE invoices DISABLE TRIGGER USER;
INSERT INTO invoices OVERRIDING SYSTEM VALUE VALUES
('1', 'Customer 1', '10.00', 'false'),
('2', 'Customer 2', '20.00', 'false'),
('3', 'Customer 3', '30.00', 'false'),
('4', 'Customer 4', '40.00', 'false');
ALTER TABLE invoices ENABLE TRIGGER USER;

ALTER TABLE reminders DISABLE TRIGGER USER;
INSERT INTO reminders OVERRIDING SYSTEM VALUE VALUES
('00000000-0001-8eff-9ee3-1f84f0b7dd1c', '1', 'ana@example.com', '10.00'),
('ef21aed4-ec8b-406e-a443-417121e1b600', '100', 'bo@example.com', '1.50');
ALTER TABLE reminders ENABLE TRIGGER USER;

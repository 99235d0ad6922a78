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
('1', '0001_endput', '2027-01-01 08:59:40.611057'),
('2', '0002_format', '2027-01-01 08:59:40.611057'),
('3', '0003_repeated_requests', '2027-01-01 08:59:40.611057'),
('4', '0004_schema', '2027-01-01 08:59:40.611057'),
('5', '0005_lanes', '2027-01-01 08:59:40.611057'),
('6', '0006_versions', '2027-01-01 08:59:40.611057'),
('7', '0007_lane_use', '2027-01-01 08:59:40.611057'),
('8', '0008_verifications', '2027-01-01 08:59:40.611057'),
('9', '0009_error_stacks', '2027-01-01 08:59:40.611057'),
('10', '0010_primary_kind', '2027-01-01 08:59:40.611057'),
('11', '0011_received', '2027-01-01 08:59:40.611057'),
('12', '0012_sent_letters', '2027-01-01 08:59:40.611057'),
('13', '0013_rabbitmq_prefix', '2027-01-01 08:59:40.611057'),
('14', '0014_descriptions', '2027-01-01 08:59:40.611057'),
('15', '0016_filtered_rows', '2027-01-01 08:59:40.611057'),
('16', '0017_kept_bodies', '2027-01-01 08:59:40.611057'),
('17', '0018_direct_versions', '2027-01-01 08:59:40.611057'),
('18', '0019_verified_kinds', '2027-01-01 08:59:40.611057'),
('19', '0020_line', '2027-01-01 08:59:40.611057'),
('20', '0021_later', '2027-01-01 08:59:40.611057'),
('21', '0022_follow_ups', '2027-01-01 08:59:40.611057'),
('22', '0023_waiting_messages', '2027-01-01 08:59:40.611057'),
('23', '0025_intake', '2027-01-01 08:59:40.611057'),
('24', '0026_api_tokens', '2027-01-01 08:59:40.611057'),
('25', '0027_by_kind', '2027-01-01 08:59:40.611057'),
('26', '0028_failed_attempts', '2027-01-01 08:59:40.611057'),
('27', '0029_notifications', '2027-01-01 08:59:40.611057'),
('28', '0030_retention', '2027-01-01 08:59:40.611057'),
('29', '0031_erasure', '2027-01-01 08:59:40.611057'),
('30', '0032_sent_bodies', '2027-01-01 08:59:40.611057'),
('31', '0033_retention_horizons', '2027-01-01 08:59:40.611057'),
('32', '0034_erasure_rules', '2027-01-01 08:59:40.611057'),
('33', '0035_claims', '2027-01-01 08:59:40.611057'),
('34', '0036_kinds', '2027-01-01 08:59:40.611057'),
('35', '0037_ignored_types', '2027-01-01 08:59:40.611057'),
('36', '0038_own_sources', '2027-01-01 08:59:40.611057'),
('37', '0039_rebuilt_copies', '2027-01-01 08:59:40.611057'),
('38', '0040_chunks_and_successors', '2027-01-01 08:59:40.611057'),
('39', '0041_scheduler', '2027-01-01 08:59:40.611057'),
('40', '0042_generated_functions', '2027-01-01 08:59:40.611057'),
('41', '0043_generated_functions', '2027-01-01 08:59:40.611057'),
('42', '0044_priority_and_debounce', '2027-01-01 08:59:40.611057'),
('43', '0045_send_in', '2027-01-01 08:59:40.611057'),
('44', '0046_schedules', '2027-01-01 08:59:40.611057'),
('45', '0047_running_jobs', '2027-01-01 08:59:40.611057'),
('46', '0048_generated_functions', '2027-01-01 08:59:40.611057'),
('47', '0002_count_orders', '2027-01-01 08:59:41.050188');
ALTER TABLE ingestion.migrations ENABLE TRIGGER USER;

ALTER TABLE ingestion.activity DISABLE TRIGGER USER;
INSERT INTO ingestion.activity OVERRIDING SYSTEM VALUE VALUES
('order', 'vm:8205', '1.0227790997336537', '9', '11', '10', '2027-01-01 08:59:55.107+00', '0', NULL, '2027-01-01 08:59:55.272088+00'),
('new-order', 'vm:8205', '0.11364212219262818', '1', '0', '2', '2027-01-01 08:59:53.739+00', '0', NULL, '2027-01-01 08:59:55.272088+00'),
('purchase', 'vm:8205', '0.22728424438525635', '2', '2', '2', '2027-01-01 08:59:54.771+00', '0', NULL, '2027-01-01 08:59:55.272088+00'),
('order', 'vm:8368', '0', '0', '0', '0', NULL, '0', NULL, '2027-01-01 08:59:59.139037+00'),
('new-order', 'vm:8368', '0', '0', '0', '0', NULL, '0', NULL, '2027-01-01 08:59:59.139037+00'),
('purchase', 'vm:8368', '0', '0', '0', '0', NULL, '0', NULL, '2027-01-01 08:59:59.139037+00'),
('order', 'vm:8388', '0', '0', '0', '0', NULL, '0', NULL, '2027-01-01 09:00:01.611993+00'),
('new-order', 'vm:8388', '0', '0', '0', '0', NULL, '0', NULL, '2027-01-01 09:00:01.611993+00'),
('purchase', 'vm:8388', '0', '0', '0', '0', NULL, '0', NULL, '2027-01-01 09:00:01.611993+00');
ALTER TABLE ingestion.activity ENABLE TRIGGER USER;

ALTER TABLE ingestion.acts DISABLE TRIGGER USER;
INSERT INTO ingestion.acts OVERRIDING SYSTEM VALUE VALUES
('bebb91f8-15ec-4f32-9494-c498349721a5', '019bc96f-bcbf-8d97-a535-1cca1ae58dd8', '2027-01-01 08:59:55.081987+00', '0', '1', 'invalid_message', 'invalid_message', 'invalid order: price "0" is not a positive number with at most 2 decimals', '2027-01-01 08:59:53.147+00', E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633936662d626362662d386439372d613533352d316363613161653538646438222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a317d2c226f726967696e223a7b2273797374656d223a2273797374656d5f31222c2264617461626173655f7265736f75726365223a22746573745f3033613463366362363063353465363338353632656234336266663938323762222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a382c2270726f64756374223a2266726565206f6620636861726765222c227072696365223a2230222c22637265617465645f6174223a22323032362d30312d31375430303a35313a34312e3838373132335a222c2273656375726974795f636865636b223a747275657d7d'),
('97cf56fd-3e9c-4aa7-86e0-6f272dfef8cc', '019bc8ca-f13f-8043-b197-bc500518cb3d', '2027-01-01 08:59:55.308125+00', '0', '2', 'attempts_exhausted', 'transient', 'simulated failure: succeeds at attempt 3', '2027-01-01 08:59:53.319873+00', NULL),
('c14fa1dc-1b78-49b1-818e-57d28d2a1060', '00000000-0000-4000-8000-000000000001', '2027-01-01 08:59:55.509756+00', '0', '1', 'refused_by_endput', 'refused_by_endput', 'the destination database rejected the row: unsupported Unicode escape sequence', '2027-01-01 08:59:53.676488+00', NULL),
('c14fa1dc-1b78-49b1-818e-57d28d2a1060', '019bc901-dfbf-8d8b-be45-7954ba3cafd4', '2027-01-01 08:59:55.509756+00', '0', '2', 'attempts_exhausted', 'transient', 'simulated failure: succeeds at attempt 3', '2027-01-01 08:59:53.319873+00', NULL),
('c14fa1dc-1b78-49b1-818e-57d28d2a1060', 'a3812351-9bc8-87d7-abbc-81313f90e096', '2027-01-01 08:59:55.509756+00', '0', '4', 'attempts_exhausted', 'transient', 'the payment provider answered with status 500', '2027-01-01 08:59:54.751428+00', NULL),
('448bba0e-8ea9-460b-9410-4b6827390b50', '019bc901-dfbf-85f9-86ab-adae3e3719ed', '2027-01-01 08:59:55.704742+00', '0', '2', 'attempts_exhausted', 'transient', 'simulated failure: succeeds at attempt 3', '2027-01-01 08:59:53.331371+00', NULL),
('cb54c604-e221-43e2-8170-14676a0c2639', '019bc901-dfbf-85f9-86ab-adae3e3719ed', '2027-01-01 08:59:55.913429+00', '0', '2', 'attempts_exhausted', 'transient', 'simulated failure: succeeds at attempt 3', '2027-01-01 08:59:53.331371+00', NULL),
('15a69e69-a3b1-4783-b274-a1e6fc41e889', '019bc96f-bcbf-8b61-8693-5f3cf11a6682', '2027-01-01 09:00:02.792637+00', '0', '1', 'invalid_message', 'invalid_message', 'invalid order: price "0" is not a positive number with at most 2 decimals', '2027-01-01 08:59:53.164+00', NULL);
ALTER TABLE ingestion.acts ENABLE TRIGGER USER;

ALTER TABLE ingestion.audit DISABLE TRIGGER USER;
INSERT INTO ingestion.audit OVERRIDING SYSTEM VALUE VALUES
('1', '2027-01-01 08:59:51.38385+00', '', 'user_added', '{"by": "setting", "name": "operator", "role": "operator"}'),
('2', '2027-01-01 08:59:52.213098+00', 'operator', 'login', '{"role": "operator", "address": "127.0.0.1"}'),
('3', '2027-01-01 08:59:54.910466+00', 'operator', 'edit', '{"total": 1, "operation": "bebb91f8-15ec-4f32-9494-c498349721a5"}'),
('4', '2027-01-01 08:59:55.15224+00', 'operator', 'redrive', '{"total": 1, "comment": "the shop is open again", "operation": "97cf56fd-3e9c-4aa7-86e0-6f272dfef8cc"}'),
('5', '2027-01-01 08:59:55.387981+00', 'operator', 'discard', '{"total": 3, "comment": "a test order", "operation": "c14fa1dc-1b78-49b1-818e-57d28d2a1060"}'),
('6', '2027-01-01 08:59:55.584721+00', 'operator', 'discard', '{"total": 1, "comment": "by mistake", "operation": "448bba0e-8ea9-460b-9410-4b6827390b50"}'),
('7', '2027-01-01 08:59:55.781287+00', 'operator', 'restore', '{"total": 1, "comment": "it was a mistake", "operation": "cb54c604-e221-43e2-8170-14676a0c2639"}'),
('8', '2027-01-01 09:00:02.595438+00', 'operator', 'redrive', '{"rate": 1, "total": 4, "operation": "15a69e69-a3b1-4783-b274-a1e6fc41e889"}');
ALTER TABLE ingestion.audit ENABLE TRIGGER USER;

ALTER TABLE ingestion.kinds DISABLE TRIGGER USER;
INSERT INTO ingestion.kinds OVERRIDING SYSTEM VALUE VALUES
('new-order', 'new-order', 'false', '2027-01-01 09:00:01.238874+00'),
('order', 'primary', 'false', '2027-01-01 09:00:01.238874+00'),
('purchase', 'purchase', 'false', '2027-01-01 09:00:01.238874+00');
ALTER TABLE ingestion.kinds ENABLE TRIGGER USER;

ALTER TABLE ingestion.lanes DISABLE TRIGGER USER;
INSERT INTO ingestion.lanes OVERRIDING SYSTEM VALUE VALUES
('new-order', NULL, NULL, '{new-order}', NULL, '0', '{}', NULL, 'false', 'true', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'false', NULL, NULL),
('primary', NULL, NULL, '{order}', NULL, '0', '{}', 'order', 'false', 'true', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'true', NULL, NULL),
('purchase', NULL, NULL, '{purchase}', NULL, '0', '{}', NULL, 'false', 'true', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'false', NULL, NULL);
ALTER TABLE ingestion.lanes ENABLE TRIGGER USER;

ALTER TABLE ingestion.message_bodies DISABLE TRIGGER USER;
INSERT INTO ingestion.message_bodies OVERRIDING SYSTEM VALUE VALUES
('019bc85d-143f-818a-bdb4-d75e1992d4e7', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633835642d313433662d383138612d626462342d643735653139393264346537222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a327d2c226f726967696e223a7b2273797374656d223a2273797374656d5f31222c2264617461626173655f7265736f75726365223a22746573745f3033613463366362363063353465363338353632656234336266663938323762222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a332c2270726f64756374223a224d7567222c227072696365223a22392e39222c22637265617465645f6174223a22323032362d30312d31365431393a35313a34312e3838373132335a222c2273656375726974795f636865636b223a747275657d7d', NULL, NULL, NULL, NULL, NULL),
('019bc7ef-373f-87d3-8457-b84b95a4fd63', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633765662d333733662d383764332d383435372d623834623935613466643633222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a327d2c226f726967696e223a7b2273797374656d223a2273797374656d5f32222c2264617461626173655f7265736f75726365223a22746573745f6664386535656233366435623435393262663031363866323838373562383632222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a312c2270726f64756374223a22436166c3a920656d206772c3a36f732c203530302067222c227072696365223a2233392e3930222c22637265617465645f6174223a22323032362d30312d31365431373a35313a34312e3838373132335a222c2273656375726974795f636865636b223a747275657d7d', NULL, NULL, NULL, NULL, NULL),
('019bc826-25bf-83c8-b22e-ba379cdec4d9', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633832362d323562662d383363382d623232652d626133373963646563346439222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a327d2c226f726967696e223a7b2273797374656d223a2273797374656d5f32222c2264617461626173655f7265736f75726365223a22746573745f6664386535656233366435623435393262663031363866323838373562383632222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a322c2270726f64756374223a22e4b8ade69687205c227465615c22222c227072696365223a2231322e3530222c22637265617465645f6174223a22323032362d30312d31365431383a35313a34312e3838373132335a222c2273656375726974795f636865636b223a747275657d7d', NULL, NULL, NULL, NULL, NULL),
('019bc85d-143f-8fdc-8aea-3a3041b3ad15', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633835642d313433662d386664632d386165612d336133303431623361643135222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a327d2c226f726967696e223a7b2273797374656d223a2273797374656d5f32222c2264617461626173655f7265736f75726365223a22746573745f6664386535656233366435623435393262663031363866323838373562383632222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a332c2270726f64756374223a224d7567222c227072696365223a22392e39222c22637265617465645f6174223a22323032362d30312d31365431393a35313a34312e3838373132335a222c2273656375726974795f636865636b223a747275657d7d', NULL, NULL, NULL, NULL, NULL),
('019bc8ca-f13f-8043-b197-bc500518cb3d', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633863612d663133662d383034332d623139372d626335303035313863623364222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a337d2c226f726967696e223a7b2273797374656d223a2273797374656d5f31222c2264617461626173655f7265736f75726365223a22746573745f3033613463366362363063353465363338353632656234336266663938323762222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a352c2270726f64756374223a226e65766572207061737365732069747320736563757269747920636865636b222c227072696365223a22352e3030222c22637265617465645f6174223a22323032362d30312d31365432313a35313a34312e3838373132335a222c2273656375726974795f636865636b223a66616c73657d7d', NULL, NULL, NULL, NULL, NULL),
('019bc901-dfbf-8d8b-be45-7954ba3cafd4', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633930312d646662662d386438622d626534352d373935346261336361666434222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a337d2c226f726967696e223a7b2273797374656d223a2273797374656d5f31222c2264617461626173655f7265736f75726365223a22746573745f3033613463366362363063353465363338353632656234336266663938323762222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a362c2270726f64756374223a226e6f7220646f65732074686973222c227072696365223a22362e3030222c22637265617465645f6174223a22323032362d30312d31365432323a35313a34312e3838373132335a222c2273656375726974795f636865636b223a66616c73657d7d', NULL, NULL, NULL, NULL, NULL),
('2183fe83-761d-8787-aa29-b95c3022bdda', NULL, E'\\x7b226d6573736167655f6964223a2232313833666538332d373631642d383738372d616132392d623935633330323262646461222c226f726967696e223a7b2273797374656d223a2273746f726566726f6e74227d2c2264617461223a7b226d656469636174696f6e4964223a226173706972696e222c2273656e6465725f757365724964223a22776172642033227d7d', NULL, 'false', NULL, NULL, NULL),
('00000000-0000-4000-8000-000000000001', NULL, E'\\x7b226d6573736167655f6964223a2230303030303030302d303030302d343030302d383030302d303030303030303030303031222c226f726967696e223a7b2273797374656d223a2277617264227d2c2264617461223a7b226d656469636174696f6e4964223a2270696c6c73205c7530303030222c2273656e6465725f757365724964223a2278227d7d', NULL, NULL, NULL, NULL, NULL),
('019bc938-ce3f-8185-b685-67818ecd855d', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633933382d636533662d383138352d623638352d363738313865636438353564222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a337d2c226f726967696e223a7b2273797374656d223a2273797374656d5f31222c2264617461626173655f7265736f75726365223a22746573745f3033613463366362363063353465363338353632656234336266663938323762222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a372c2270726f64756374223a226e6f722074686973222c227072696365223a22372e3030222c22637265617465645f6174223a22323032362d30312d31365432333a35313a34312e3838373132335a222c2273656375726974795f636865636b223a66616c73657d7d', NULL, NULL, NULL, NULL, NULL),
('019bc8ca-f13f-800b-bd0e-8cedb5eb2027', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633863612d663133662d383030622d626430652d386365646235656232303237222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a337d2c226f726967696e223a7b2273797374656d223a2273797374656d5f32222c2264617461626173655f7265736f75726365223a22746573745f6664386535656233366435623435393262663031363866323838373562383632222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a352c2270726f64756374223a226e65766572207061737365732069747320736563757269747920636865636b222c227072696365223a22352e3030222c22637265617465645f6174223a22323032362d30312d31365432313a35313a34312e3838373132335a222c2273656375726974795f636865636b223a66616c73657d7d', NULL, NULL, NULL, NULL, NULL),
('019bc901-dfbf-85f9-86ab-adae3e3719ed', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633930312d646662662d383566392d383661622d616461653365333731396564222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a337d2c226f726967696e223a7b2273797374656d223a2273797374656d5f32222c2264617461626173655f7265736f75726365223a22746573745f6664386535656233366435623435393262663031363866323838373562383632222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a362c2270726f64756374223a226e6f7220646f65732074686973222c227072696365223a22362e3030222c22637265617465645f6174223a22323032362d30312d31365432323a35313a34312e3838373132335a222c2273656375726974795f636865636b223a66616c73657d7d', NULL, NULL, NULL, NULL, NULL),
('019bc938-ce3f-8371-9a27-e288c480b21d', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633933382d636533662d383337312d396132372d653238386334383062323164222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a337d2c226f726967696e223a7b2273797374656d223a2273797374656d5f32222c2264617461626173655f7265736f75726365223a22746573745f6664386535656233366435623435393262663031363866323838373562383632222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a372c2270726f64756374223a226e6f722074686973222c227072696365223a22372e3030222c22637265617465645f6174223a22323032362d30312d31365432333a35313a34312e3838373132335a222c2273656375726974795f636865636b223a66616c73657d7d', NULL, NULL, NULL, NULL, NULL),
('019bc96f-bcbf-8b61-8693-5f3cf11a6682', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633936662d626362662d386236312d383639332d356633636631316136363832222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a317d2c226f726967696e223a7b2273797374656d223a2273797374656d5f32222c2264617461626173655f7265736f75726365223a22746573745f6664386535656233366435623435393262663031363866323838373562383632222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a382c2270726f64756374223a2266726565206f6620636861726765222c227072696365223a2230222c22637265617465645f6174223a22323032362d30312d31375430303a35313a34312e3838373132335a222c2273656375726974795f636865636b223a747275657d7d', NULL, NULL, NULL, NULL, NULL),
('019bc9a6-ab3f-8a93-8cee-c5b1883d0dcf', '00-019bc9a6ab3f8a938ceec5b1883d0dcf-8ceec5b1883d0dcf-01', E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633961362d616233662d386139332d386365652d633562313838336430646366222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a327d2c226f726967696e223a7b2273797374656d223a2273797374656d5f32222c2264617461626173655f7265736f75726365223a22746573745f6664386535656233366435623435393262663031363866323838373562383632222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a392c2270726f64756374223a2270726963656c657373222c227072696365223a2231303030303030303030303030222c22637265617465645f6174223a22323032362d30312d31375430313a35313a34312e3838373132335a222c2273656375726974795f636865636b223a747275657d7d', NULL, NULL, NULL, NULL, NULL),
('019bc9a6-ab3f-8f30-9607-97f78a32e0aa', '00-019bc9a6ab3f8f30960797f78a32e0aa-960797f78a32e0aa-01', E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633961362d616233662d386633302d393630372d393766373861333265306161222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a317d2c226f726967696e223a7b2273797374656d223a2273797374656d5f31222c2264617461626173655f7265736f75726365223a22746573745f3033613463366362363063353465363338353632656234336266663938323762222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a392c2270726f64756374223a2270726963656c657373222c227072696365223a2231303030303030303030303030222c22637265617465645f6174223a22323032362d30312d31375430313a35313a34312e3838373132335a222c2273656375726974795f636865636b223a747275657d7d', NULL, NULL, NULL, NULL, NULL),
('9213e0ac-8e5e-89cf-a0c2-6f7df0a1d9ab', NULL, E'\\x7b226d6573736167655f6964223a2239323133653061632d386535652d383963662d613063322d366637646630613164396162222c226f726967696e223a7b2273797374656d223a2273746f726566726f6e74227d2c2264617461223a7b226964696f6d61223a2270742d4252222c22636c69656e7465223a22527569222c226974656e73223a5b7b226964223a39392c226e6f6d65223a22233939222c22707265636f223a392e392c227175616e746964616465223a327d5d2c2276616c6f72546f74616c223a2231392e3830222c2264617461223a22323032372d30312d30315430383a35393a35332e3531335a227d7d', NULL, 'false', NULL, NULL, NULL),
('019bc96f-bcbf-8d97-a535-1cca1ae58dd8', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633936662d626362662d386439372d613533352d316363613161653538646438222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a317d2c226f726967696e223a7b2273797374656d223a2273797374656d5f31222c2264617461626173655f7265736f75726365223a22746573745f3033613463366362363063353465363338353632656234336266663938323762222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a382c2270726f64756374223a2266726565206f6620636861726765222c227072696365223a22342e3530222c22637265617465645f6174223a22323032362d30312d31375430303a35313a34312e3838373132335a222c2273656375726974795f636865636b223a747275657d7d', NULL, NULL, NULL, NULL, NULL),
('00000000-0000-4000-8000-000000000002', NULL, E'\\x7b226d6573736167655f6964223a2230303030303030302d303030302d343030302d383030302d303030303030303030303032222c226f726967696e223a7b2273797374656d223a2277617264227d2c2264617461223a7b226d656469636174696f6e4964223a2264726f7073205c7530303030222c2273656e6465725f757365724964223a2278227d7d', NULL, NULL, NULL, NULL, NULL),
('b54517eb-cff9-8aad-822d-9dd68089ed3a', NULL, E'\\x7b226d6573736167655f6964223a2262353435313765622d636666392d386161642d383232642d396464363830383965643361222c226f726967696e223a7b2273797374656d223a2273746f726566726f6e74227d2c2264617461223a7b226964696f6d61223a2270742d4252222c22636c69656e7465223a224d61726961222c226974656e73223a5b7b226964223a312c226e6f6d65223a2243616e656361206272616e6361222c22707265636f223a392e392c227175616e746964616465223a327d5d2c2276616c6f72546f74616c223a2231392e3830222c2264617461223a22323032372d30312d30315430383a35393a35332e3437355a227d7d', '{"results":{"validate":{"1":"Caneca branca"},"reserveStock":"2027-01-01T09:14:53.815Z","takePayment":{"key":"b54517eb-cff9-8aad-822d-9dd68089ed3a:takePayment","id":"pay_1","state":"taken"},"printInvoice":1},"step":"printInvoice","cycle":0,"attempt":4}', 'false', NULL, NULL, NULL),
('a3812351-9bc8-87d7-abbc-81313f90e096', NULL, E'\\x7b226d6573736167655f6964223a2261333831323335312d396263382d383764372d616262632d383133313366393065303936222c226f726967696e223a7b2273797374656d223a2273746f726566726f6e74227d2c2264617461223a7b226964696f6d61223a2270742d4252222c22636c69656e7465223a22416e61222c226974656e73223a5b7b226964223a312c226e6f6d65223a2243616e656361206272616e6361222c22707265636f223a392e392c227175616e746964616465223a327d5d2c2276616c6f72546f74616c223a2231392e3830222c2264617461223a22323032372d30312d30315430383a35393a35342e3535335a227d7d', '{"results":{"validate":{"1":"Caneca branca"},"reserveStock":"2027-01-01T09:14:54.587Z"},"step":"reserveStock","cycle":0,"attempt":2}', 'false', NULL, NULL, NULL),
('b8648b90-988b-8725-9441-c4ca5b80f8ae', NULL, E'\\x7b226d6573736167655f6964223a2262383634386239302d393838622d383732352d393434312d633463613562383066386165222c226f726967696e223a7b2273797374656d223a2273746f726566726f6e74227d2c2264617461223a7b226964696f6d61223a2270742d4252222c22636c69656e7465223a22457661222c226974656e73223a5b7b226964223a312c226e6f6d65223a2243616e656361206272616e6361222c22707265636f223a392e392c227175616e746964616465223a327d5d2c2276616c6f72546f74616c223a2231392e3830222c2264617461223a22323032372d30312d30315430383a35393a35342e3536385a227d7d', '{"results":{"validate":{"1":"Caneca branca"},"reserveStock":"2027-01-01T09:14:54.627Z"},"step":"reserveStock","cycle":0,"attempt":2}', 'false', NULL, NULL, NULL),
('ca276a8e-5164-8175-9ea2-ca1517a8291b', NULL, E'\\x7b226d6573736167655f6964223a2263613237366138652d353136342d383137352d396561322d636131353137613832393162222c226f726967696e223a7b2273797374656d223a2273746f726566726f6e74227d2c2264617461223a7b226964696f6d61223a2270742d4252222c22636c69656e7465223a224d61726961222c226974656e73223a5b7b226964223a312c226e6f6d65223a2243616e656361206272616e6361222c22707265636f223a392e392c227175616e746964616465223a327d5d2c2276616c6f72546f74616c223a2231392e3830222c2264617461223a22323032372d30312d30315430383a35393a35362e3236335a227d7d', '{"results":{"validate":{"1":"Caneca branca"},"reserveStock":"2027-01-01T09:14:56.307Z","takePayment":{"key":"ca276a8e-5164-8175-9ea2-ca1517a8291b:takePayment","id":"pay_2","state":"taken"}},"step":"takePayment","cycle":0,"attempt":3}', 'false', NULL, NULL, NULL),
('575f5e28-71d4-8aa4-b544-be68d17945cf', NULL, E'\\x7b226d6573736167655f6964223a2235373566356532382d373164342d386161342d623534342d626536386431373934356366222c226f726967696e223a7b2273797374656d223a2273746f726566726f6e74227d2c2264617461223a7b226964696f6d61223a2270742d4252222c22636c69656e7465223a224d61726961222c226974656e73223a5b7b226964223a312c226e6f6d65223a2243616e656361206272616e6361222c22707265636f223a392e392c227175616e746964616465223a317d5d2c2276616c6f72546f74616c223a22392e3930222c2264617461223a22323032372d30312d30315430383a35393a35392e3134395a227d7d', '{"results":{"validate":{"1":"Caneca branca"},"reserveStock":"2027-01-01T09:14:59.258Z"},"step":"reserveStock","cycle":0,"attempt":2}', 'false', NULL, NULL, NULL),
('67ee29dd-cfb8-805f-a62d-433634a68fa0', NULL, E'\\x7b226d6573736167655f6964223a2236376565323964642d636662382d383035662d613632642d343333363334613638666130222c226f726967696e223a7b2273797374656d223a2273746f726566726f6e74227d2c2264617461223a7b226964696f6d61223a2270742d4252222c22636c69656e7465223a224d61726961222c226974656e73223a5b7b226964223a312c226e6f6d65223a2243616e656361206272616e6361222c22707265636f223a392e392c227175616e746964616465223a337d5d2c2276616c6f72546f74616c223a2232392e3730222c2264617461223a22323032372d30312d30315430393a30303a30312e3636335a227d7d', '{"results":{"validate":{"1":"Caneca branca"},"reserveStock":"2027-01-01T09:15:01.800Z"},"step":"takePayment","cycle":0,"attempt":3}', 'false', NULL, NULL, NULL),
('019bc7ef-373f-8bd3-b310-b1af7ef8ae0d', '00-019bc7ef373f8bd3b310b1af7ef8ae0d-b310b1af7ef8ae0d-01', E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633765662d333733662d386264332d623331302d623161663765663861653064222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a337d2c226f726967696e223a7b2273797374656d223a2273797374656d5f31222c2264617461626173655f7265736f75726365223a22746573745f3033613463366362363063353465363338353632656234336266663938323762222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a31302c2270726f64756374223a22776169747320666f722061207265747279222c227072696365223a22312e3130222c22637265617465645f6174223a22323032362d30312d31365431373a35313a34312e3838373132335a222c2273656375726974795f636865636b223a66616c73657d7d', NULL, NULL, NULL, NULL, NULL),
('019bc826-25bf-8163-a7ae-980458abdb2d', '00-019bc82625bf8163a7ae980458abdb2d-a7ae980458abdb2d-01', E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633832362d323562662d383136332d613761652d393830343538616264623264222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a337d2c226f726967696e223a7b2273797374656d223a2273797374656d5f31222c2264617461626173655f7265736f75726365223a22746573745f3033613463366362363063353465363338353632656234336266663938323762222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a31312c2270726f64756374223a22616e6420736f20646f65732074686973222c227072696365223a22312e3230222c22637265617465645f6174223a22323032362d30312d31365431383a35313a34312e3838373132335a222c2273656375726974795f636865636b223a66616c73657d7d', NULL, NULL, NULL, NULL, NULL),
('3cfb9060-7977-8986-8605-e1a759cef6e7', NULL, E'\\x7b226d6573736167655f6964223a2233636662393036302d373937372d383938362d383630352d653161373539636566366537222c226f726967696e223a7b2273797374656d223a2273746f726566726f6e74227d2c2264617461223a7b226964696f6d61223a2270742d4252222c22636c69656e7465223a22527569222c226974656e73223a5b7b226964223a312c226e6f6d65223a2243616e656361206272616e6361222c22707265636f223a392e392c227175616e746964616465223a347d5d2c2276616c6f72546f74616c223a2233392e3630222c2264617461223a22323032372d30312d30315430393a30303a30322e3537335a227d7d', NULL, 'false', NULL, NULL, NULL),
('019bc7ef-373f-8f13-876d-740d1d37409d', '00-019bc7ef373f8f13876d740d1d37409d-876d740d1d37409d-01', E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633765662d333733662d386631332d383736642d373430643164333734303964222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a337d2c226f726967696e223a7b2273797374656d223a2273797374656d5f32222c2264617461626173655f7265736f75726365223a22746573745f6664386535656233366435623435393262663031363866323838373562383632222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a31302c2270726f64756374223a22776169747320666f722061207265747279222c227072696365223a22312e3130222c22637265617465645f6174223a22323032362d30312d31365431373a35313a34312e3838373132335a222c2273656375726974795f636865636b223a66616c73657d7d', NULL, NULL, NULL, NULL, NULL),
('019bc826-25bf-85e8-9ac5-32c4da0392c5', '00-019bc82625bf85e89ac532c4da0392c5-9ac532c4da0392c5-01', E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633832362d323562662d383565382d396163352d333263346461303339326335222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a337d2c226f726967696e223a7b2273797374656d223a2273797374656d5f32222c2264617461626173655f7265736f75726365223a22746573745f6664386535656233366435623435393262663031363866323838373562383632222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a31312c2270726f64756374223a22616e6420736f20646f65732074686973222c227072696365223a22312e3230222c22637265617465645f6174223a22323032362d30312d31365431383a35313a34312e3838373132335a222c2273656375726974795f636865636b223a66616c73657d7d', NULL, NULL, NULL, NULL, NULL),
('286b45aa-0725-80ba-ace3-6af12f624f3f', NULL, E'\\x7b226d6573736167655f6964223a2232383662343561612d303732352d383062612d616365332d366166313266363234663366222c226f726967696e223a7b2273797374656d223a2273746f726566726f6e74227d2c2264617461223a7b226d656469636174696f6e4964223a2269627570726f66656e222c2273656e6465725f757365724964223a22776172642033227d7d', NULL, 'false', NULL, NULL, NULL);
ALTER TABLE ingestion.message_bodies ENABLE TRIGGER USER;

ALTER TABLE ingestion.messages DISABLE TRIGGER USER;
INSERT INTO ingestion.messages OVERRIDING SYSTEM VALUE VALUES
('019bc7ef-373f-8c29-ba63-a56521ff1734', 'order', 'system_1', 'stored', '0', '1', '0', '0', NULL, NULL, NULL, NULL, NULL, NULL, 'Café em grãos, 500 g', NULL, NULL, NULL, '2027-01-01 08:59:53.060078+00', '2027-01-01 08:59:53.060078+00', NULL, '1798793992993493', '62ee2e10-b257-c873-0340-a35f5a2fdc4d', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc826-25bf-8788-b678-71e16b650456', 'order', 'system_1', 'stored', '0', '1', '0', '0', NULL, NULL, NULL, NULL, NULL, NULL, '中文 "tea"', NULL, NULL, NULL, '2027-01-01 08:59:53.060078+00', '2027-01-01 08:59:53.060078+00', NULL, '1798793992993493', '5136690e-bd44-84b2-f2bb-5c31699533e6', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc894-02bf-8455-8eaa-6873e73b9e6c', 'order', 'system_1', 'stored', '0', '1', '0', '0', NULL, NULL, NULL, NULL, NULL, NULL, 'Teapot', NULL, NULL, NULL, '2027-01-01 08:59:53.060078+00', '2027-01-01 08:59:53.060078+00', NULL, '1798793992993493', '1abc9934-631c-c34b-01c0-4a01b72b6c4a', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc894-02bf-8b1b-88e4-1e67d74cd49c', 'order', 'system_2', 'stored', '0', '1', '0', '0', NULL, NULL, NULL, NULL, NULL, NULL, 'Teapot', NULL, NULL, NULL, '2027-01-01 08:59:53.13744+00', '2027-01-01 08:59:53.13744+00', NULL, '1798793993006783', '1abc9934-631c-c34b-01c0-4a01b72b6c4a', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc7ef-373f-87d3-8457-b84b95a4fd63', 'order', 'system_2', 'stored', '0', '2', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, 'Café em grãos, 500 g', NULL, NULL, NULL, '2027-01-01 08:59:53.13744+00', '2027-01-01 08:59:53.319873+00', NULL, '1798793993006783', '62ee2e10-b257-c873-0340-a35f5a2fdc4d', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc826-25bf-83c8-b22e-ba379cdec4d9', 'order', 'system_2', 'stored', '0', '2', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, '中文 "tea"', NULL, NULL, NULL, '2027-01-01 08:59:53.13744+00', '2027-01-01 08:59:53.319873+00', NULL, '1798793993006783', '5136690e-bd44-84b2-f2bb-5c31699533e6', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc85d-143f-8fdc-8aea-3a3041b3ad15', 'order', 'system_2', 'stored', '0', '2', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, 'Mug', NULL, NULL, NULL, '2027-01-01 08:59:53.13744+00', '2027-01-01 08:59:53.319873+00', NULL, '1798793993006783', '98f828d2-d1ff-983c-89e4-14e06c2b9795', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc938-ce3f-8185-b685-67818ecd855d', 'order', 'system_1', 'dead', '0', '2', '1', '0', NULL, '2027-01-01 08:59:53.331371+00', 'attempts_exhausted', 'transient', 'simulated failure: succeeds at attempt 3', '21419047-4739-d456-1b53-88e5b8dacb87', 'nor this', NULL, NULL, NULL, '2027-01-01 08:59:53.13744+00', '2027-01-01 08:59:53.331371+00', NULL, '1798793993013220', 'dcd0c53d-4cf8-6c5a-0d7e-718c8783beb9', NULL, NULL, NULL, NULL, NULL, '
[0,1,1798793993101,100,0.071,"host:8205","transient","simulated failure: succeeds at attempt 3",1798793993013220,{}]
[0,2,1798793993310,null,0.077,"host:8205","transient","simulated failure: succeeds at attempt 3",1798793993013220,{}]', NULL, NULL, NULL),
('019bc8ca-f13f-8043-b197-bc500518cb3d', 'order', 'system_1', 'dead', '1', '2', '4', '0', NULL, '2027-01-01 08:59:55.467983+00', 'attempts_exhausted', 'transient', 'simulated failure: succeeds at attempt 3', '21419047-4739-d456-1b53-88e5b8dacb87', 'never passes its security check', '97cf56fd-3e9c-4aa7-86e0-6f272dfef8cc', NULL, NULL, '2027-01-01 08:59:53.13744+00', '2027-01-01 08:59:55.467983+00', NULL, '1798793993013220', '72c58df6-2217-2a98-3f62-62ef0fb10d3a', NULL, NULL, 'true', NULL, NULL, '
[0,1,1798793993101,100,0.327,"host:8205","transient","simulated failure: succeeds at attempt 3",1798793993013220,{}]
[0,2,1798793993308,null,0.264,"host:8205","transient","simulated failure: succeeds at attempt 3",1798793993013220,{}]
[1,1,1798793995343,100,0.118,"host:8205","transient","simulated failure: succeeds at attempt 3",1798793993013220,{}]
[1,2,1798793995463,null,0.186,"host:8205","transient","simulated failure: succeeds at attempt 3",1798793993013220,{}]', NULL, NULL, NULL),
('019bc901-dfbf-8d8b-be45-7954ba3cafd4', 'order', 'system_1', 'discarded', '0', '2', '2', '0', NULL, '2027-01-01 08:59:53.319873+00', 'attempts_exhausted', 'transient', 'simulated failure: succeeds at attempt 3', '21419047-4739-d456-1b53-88e5b8dacb87', 'nor does this', 'c14fa1dc-1b78-49b1-818e-57d28d2a1060', NULL, NULL, '2027-01-01 08:59:53.13744+00', '2027-01-01 08:59:55.509756+00', NULL, '1798793993013220', 'ec8d7a8a-aa79-8e46-4633-b9ed7ba25fc0', NULL, NULL, NULL, NULL, NULL, '
[0,1,1798793993101,100,0.112,"host:8205","transient","simulated failure: succeeds at attempt 3",1798793993013220,{}]
[0,2,1798793993310,null,0.212,"host:8205","transient","simulated failure: succeeds at attempt 3",1798793993013220,{}]', NULL, NULL, NULL),
('019bc9a6-ab3f-8f30-9607-97f78a32e0aa', 'order', 'system_1', 'dead', '0', '1', '0', '0', NULL, '2027-01-01 08:59:53.171+00', 'refused_by_endput', 'refused_by_endput', 'the destination database rejected the row: numeric field overflow', '854b72a6-a6eb-7727-7a59-d14446c93bdc', 'priceless', NULL, NULL, NULL, '2027-01-01 08:59:53.171865+00', '2027-01-01 08:59:53.171865+00', NULL, '1798793993031232', '424344b5-8e62-46b7-37fc-c71cf68294b5', NULL, NULL, NULL, NULL, NULL, '
[0,1,1798793993104,null,0.052,"host:8205","refused_by_endput","the destination database rejected the row: numeric field overflow",1798793993031232,{}]', NULL, NULL, NULL),
('019bc85d-143f-818a-bdb4-d75e1992d4e7', 'order', 'system_1', 'stored', '0', '2', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, 'Mug', NULL, NULL, NULL, '2027-01-01 08:59:53.060078+00', '2027-01-01 08:59:53.201992+00', NULL, '1798793992993493', '98f828d2-d1ff-983c-89e4-14e06c2b9795', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc8ca-f13f-800b-bd0e-8cedb5eb2027', 'order', 'system_2', 'dead', '0', '2', '1', '0', NULL, '2027-01-01 08:59:53.331371+00', 'attempts_exhausted', 'transient', 'simulated failure: succeeds at attempt 3', '21419047-4739-d456-1b53-88e5b8dacb87', 'never passes its security check', NULL, NULL, NULL, '2027-01-01 08:59:53.147912+00', '2027-01-01 08:59:53.331371+00', NULL, '1798793993026739', '72c58df6-2217-2a98-3f62-62ef0fb10d3a', NULL, NULL, NULL, NULL, NULL, '
[0,1,1798793993103,100,0.105,"host:8205","transient","simulated failure: succeeds at attempt 3",1798793993026739,{}]
[0,2,1798793993311,null,0.066,"host:8205","transient","simulated failure: succeeds at attempt 3",1798793993026739,{}]', NULL, NULL, NULL),
('019bc938-ce3f-8371-9a27-e288c480b21d', 'order', 'system_2', 'dead', '0', '2', '1', '0', NULL, '2027-01-01 08:59:53.340964+00', 'attempts_exhausted', 'transient', 'simulated failure: succeeds at attempt 3', '21419047-4739-d456-1b53-88e5b8dacb87', 'nor this', NULL, NULL, NULL, '2027-01-01 08:59:53.147912+00', '2027-01-01 08:59:53.340964+00', NULL, '1798793993026739', 'dcd0c53d-4cf8-6c5a-0d7e-718c8783beb9', NULL, NULL, NULL, NULL, NULL, '
[0,1,1798793993103,100,0.14,"host:8205","transient","simulated failure: succeeds at attempt 3",1798793993026739,{}]
[0,2,1798793993311,null,0.048,"host:8205","transient","simulated failure: succeeds at attempt 3",1798793993026739,{}]', NULL, NULL, NULL),
('019bc9a6-ab3f-8a93-8cee-c5b1883d0dcf', 'order', 'system_2', 'dead', '0', '2', '1', '0', NULL, '2027-01-01 08:59:53.349647+00', 'refused_by_endput', 'refused_by_endput', 'the destination database rejected the row: numeric field overflow', '854b72a6-a6eb-7727-7a59-d14446c93bdc', 'priceless', NULL, NULL, NULL, '2027-01-01 08:59:53.169707+00', '2027-01-01 08:59:53.349647+00', NULL, '1798793993043873', '424344b5-8e62-46b7-37fc-c71cf68294b5', NULL, NULL, NULL, NULL, NULL, '
[0,1,1798793993104,100,0.234,"host:8205","transient","simulated failure: succeeds at attempt 2",1798793993043873,{}]
[0,2,1798793993311,null,0.042,"host:8205","refused_by_endput","the destination database rejected the row: numeric field overflow",1798793993043873,{}]', NULL, NULL, NULL),
('00000000-0000-4000-8000-000000000002', 'new-order', 'ward', 'dead', '0', '1', '1', '0', NULL, '2027-01-01 08:59:53.745259+00', 'refused_by_endput', 'refused_by_endput', 'the destination database rejected the row: unsupported Unicode escape sequence', '72d07423-8727-a616-f660-972aaafd8fdb', 'drops ', NULL, NULL, NULL, '2027-01-01 08:59:53.600861+00', '2027-01-01 08:59:53.745259+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '
[0,1,1798793993621,null,0.083,"host:8205","refused_by_endput","the destination database rejected the row: unsupported Unicode escape sequence",null,{}]', NULL, NULL, NULL),
('2183fe83-761d-8787-aa29-b95c3022bdda', 'new-order', 'storefront', 'stored', '0', '1', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, 'aspirin', NULL, NULL, '7062328c-1a3f-2191-f462-bc59bc69a400', '2027-01-01 08:59:53.536766+00', '2027-01-01 08:59:53.754852+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('9213e0ac-8e5e-89cf-a0c2-6f7df0a1d9ab', 'purchase', 'storefront', 'stored', '0', '1', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, '#99', NULL, NULL, '66e58ade-24e8-819b-8b01-f58652754900', '2027-01-01 08:59:53.517588+00', '2027-01-01 08:59:53.793249+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('b54517eb-cff9-8aad-822d-9dd68089ed3a', 'purchase', 'storefront', 'stored', '0', '5', '5', '0', NULL, NULL, NULL, NULL, NULL, NULL, 'Caneca branca', NULL, 'maria', '53a91989-d6fd-31d5-e2a9-7b41de8d44bf', '2027-01-01 08:59:53.487736+00', '2027-01-01 08:59:54.528876+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('b8648b90-988b-8725-9441-c4ca5b80f8ae', 'purchase', 'storefront', 'dead', '0', '4', '4', '0', NULL, '2027-01-01 08:59:54.772158+00', 'attempts_exhausted', 'transient', 'the payment provider answered with status 500', '1a776d18-9d3c-dbca-cc6e-f18e93dc9867', 'Caneca branca', NULL, NULL, '30471b4d-05ce-c763-3db7-5c494a1ce705', '2027-01-01 08:59:54.571981+00', '2027-01-01 08:59:54.772158+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '
[0,3,1798793994654,100,7.098,"host:8205","transient","the payment provider answered with status 500",null,{"step":"takePayment","step_number":3,"steps":5,"step_attempt":1}]
[0,4,1798793994771,null,4.678,"host:8205","transient","the payment provider answered with status 500",null,{"step":"takePayment","step_number":3,"steps":5,"step_attempt":2}]', NULL, NULL, NULL),
('019bc96f-bcbf-8d97-a535-1cca1ae58dd8', 'order', 'system_1', 'stored', '1', '1', '2', '0', NULL, NULL, NULL, NULL, NULL, NULL, 'free of charge', 'bebb91f8-15ec-4f32-9494-c498349721a5', NULL, NULL, '2027-01-01 08:59:53.147912+00', '2027-01-01 08:59:55.108679+00', NULL, '1798793993013220', '1e545b01-90a1-2850-24b2-50b84a20b9d6', NULL, NULL, 'true', NULL, NULL, NULL, NULL, NULL, NULL),
('00000000-0000-4000-8000-000000000001', 'new-order', 'ward', 'discarded', '0', '1', '2', '0', NULL, '2027-01-01 08:59:53.676488+00', 'refused_by_endput', 'refused_by_endput', 'the destination database rejected the row: unsupported Unicode escape sequence', '72d07423-8727-a616-f660-972aaafd8fdb', 'pills ', 'c14fa1dc-1b78-49b1-818e-57d28d2a1060', NULL, NULL, '2027-01-01 08:59:53.572502+00', '2027-01-01 08:59:55.509756+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '
[0,1,1798793993607,null,1.995,"host:8205","refused_by_endput","the destination database rejected the row: unsupported Unicode escape sequence",null,{}]', NULL, NULL, NULL),
('a3812351-9bc8-87d7-abbc-81313f90e096', 'purchase', 'storefront', 'discarded', '0', '4', '5', '0', NULL, '2027-01-01 08:59:54.751428+00', 'attempts_exhausted', 'transient', 'the payment provider answered with status 500', '1a776d18-9d3c-dbca-cc6e-f18e93dc9867', 'Caneca branca', 'c14fa1dc-1b78-49b1-818e-57d28d2a1060', NULL, '01a71d3c-dac6-5e3e-8c7c-84f321607df2', '2027-01-01 08:59:54.555452+00', '2027-01-01 08:59:55.509756+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '
[0,3,1798793994624,100,13.491,"host:8205","transient","the payment provider answered with status 500",null,{"step":"takePayment","step_number":3,"steps":5,"step_attempt":1}]
[0,4,1798793994749,null,5.628,"host:8205","transient","the payment provider answered with status 500",null,{"step":"takePayment","step_number":3,"steps":5,"step_attempt":2}]', NULL, NULL, NULL),
('019bc901-dfbf-85f9-86ab-adae3e3719ed', 'order', 'system_2', 'dead', '0', '2', '3', '0', NULL, '2027-01-01 08:59:53.331371+00', 'attempts_exhausted', 'transient', 'simulated failure: succeeds at attempt 3', '21419047-4739-d456-1b53-88e5b8dacb87', 'nor does this', 'cb54c604-e221-43e2-8170-14676a0c2639', NULL, NULL, '2027-01-01 08:59:53.147912+00', '2027-01-01 08:59:55.913429+00', NULL, '1798793993026739', 'ec8d7a8a-aa79-8e46-4633-b9ed7ba25fc0', NULL, NULL, NULL, NULL, NULL, '
[0,1,1798793993103,100,0.1,"host:8205","transient","simulated failure: succeeds at attempt 3",1798793993026739,{}]
[0,2,1798793993311,null,0.06,"host:8205","transient","simulated failure: succeeds at attempt 3",1798793993026739,{}]', NULL, NULL, NULL),
('ca276a8e-5164-8175-9ea2-ca1517a8291b', 'purchase', 'storefront', 'waiting', '0', '3', '3', '0', '2027-01-01 08:59:56.354981+00', NULL, NULL, NULL, NULL, NULL, 'Caneca branca', NULL, 'maria', 'f8909d71-8b0d-975f-99fe-a24eb4dbceb4', '2027-01-01 08:59:56.266663+00', '2027-01-01 08:59:56.354981+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('575f5e28-71d4-8aa4-b544-be68d17945cf', 'purchase', 'storefront', 'waiting', '0', '2', '2', '0', '2027-01-01 08:59:59.268085+00', NULL, NULL, NULL, NULL, NULL, 'Caneca branca', NULL, 'maria', '6fa50555-96c5-87d9-ff0b-b054e4975fc0', '2027-01-01 08:59:59.151877+00', '2027-01-01 08:59:59.268085+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('67ee29dd-cfb8-805f-a62d-433634a68fa0', 'purchase', 'storefront', 'waiting', '0', '3', '3', '0', '2027-01-01 09:00:03.878186+00', NULL, NULL, NULL, NULL, NULL, 'Caneca branca', NULL, 'maria', '6fc4d0d1-acfd-8b6e-0a85-df2db3a3b546', '2027-01-01 09:00:01.66622+00', '2027-01-01 09:00:01.881186+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc7ef-373f-8bd3-b310-b1af7ef8ae0d', 'order', 'system_1', 'waiting', '0', '1', '0', '0', '2027-01-01 09:00:05.101+00', NULL, NULL, 'transient', 'simulated failure: succeeds at attempt 3', NULL, 'waits for a retry', NULL, NULL, NULL, '2027-01-01 09:00:02.10163+00', '2027-01-01 09:00:02.10163+00', NULL, '1798794002078107', '18298ae8-3c17-bde2-4994-cccd7d55f4b0', NULL, NULL, NULL, NULL, NULL, '
[0,1,1798794002100,3000,5.006,"host:8388","transient","simulated failure: succeeds at attempt 3",1798794002078107,{}]', NULL, NULL, NULL),
('019bc826-25bf-8163-a7ae-980458abdb2d', 'order', 'system_1', 'waiting', '0', '1', '0', '0', '2027-01-01 09:00:05.101+00', NULL, NULL, 'transient', 'simulated failure: succeeds at attempt 3', NULL, 'and so does this', NULL, NULL, NULL, '2027-01-01 09:00:02.10163+00', '2027-01-01 09:00:02.10163+00', NULL, '1798794002078107', '07782a72-902b-68de-02a3-21b90086c9fb', NULL, NULL, NULL, NULL, NULL, '
[0,1,1798794002100,3000,0.314,"host:8388","transient","simulated failure: succeeds at attempt 3",1798794002078107,{}]', NULL, NULL, NULL),
('019bc7ef-373f-8f13-876d-740d1d37409d', 'order', 'system_2', 'waiting', '0', '1', '0', '0', '2027-01-01 09:00:05.132+00', NULL, NULL, 'transient', 'simulated failure: succeeds at attempt 3', NULL, 'waits for a retry', NULL, NULL, NULL, '2027-01-01 09:00:02.137211+00', '2027-01-01 09:00:02.137211+00', NULL, '1798794002108178', '18298ae8-3c17-bde2-4994-cccd7d55f4b0', NULL, NULL, NULL, NULL, NULL, '
[0,1,1798794002130,3000,0.15,"host:8388","transient","simulated failure: succeeds at attempt 3",1798794002108178,{}]', NULL, NULL, NULL),
('019bc826-25bf-85e8-9ac5-32c4da0392c5', 'order', 'system_2', 'waiting', '0', '1', '0', '0', '2027-01-01 09:00:05.132+00', NULL, NULL, 'transient', 'simulated failure: succeeds at attempt 3', NULL, 'and so does this', NULL, NULL, NULL, '2027-01-01 09:00:02.137211+00', '2027-01-01 09:00:02.137211+00', NULL, '1798794002108178', '07782a72-902b-68de-02a3-21b90086c9fb', NULL, NULL, NULL, NULL, NULL, '
[0,1,1798794002130,3000,0.069,"host:8388","transient","simulated failure: succeeds at attempt 3",1798794002108178,{}]', NULL, NULL, NULL),
('3cfb9060-7977-8986-8605-e1a759cef6e7', 'purchase', 'storefront', 'waiting', '0', '0', '0', '0', '2027-01-01 09:00:02.575974+00', NULL, NULL, NULL, NULL, NULL, 'Caneca branca', NULL, NULL, '69b55b50-dd63-16a6-e437-0f7a80512285', '2027-01-01 09:00:02.575974+00', '2027-01-01 09:00:02.575974+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('286b45aa-0725-80ba-ace3-6af12f624f3f', 'new-order', 'storefront', 'waiting', '0', '0', '0', '0', '2027-01-01 09:00:02.584711+00', NULL, NULL, NULL, NULL, NULL, 'ibuprofen', NULL, NULL, '90030bbb-c8b2-ac1d-f659-635fbd0c6123', '2027-01-01 09:00:02.584711+00', '2027-01-01 09:00:02.584711+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc96f-bcbf-8b61-8693-5f3cf11a6682', 'order', 'system_2', 'waiting', '1', '0', '1', '0', '2027-01-01 09:00:02.792637+00', NULL, NULL, NULL, NULL, NULL, 'free of charge', '15a69e69-a3b1-4783-b274-a1e6fc41e889', NULL, NULL, '2027-01-01 08:59:53.164691+00', '2027-01-01 09:00:02.792637+00', NULL, '1798793993026739', '1e545b01-90a1-2850-24b2-50b84a20b9d6', NULL, NULL, 'true', NULL, NULL, E'
[0,1,1798793993104,null,0.209,"host:8205","invalid_message","invalid order: price \\"0\\" is not a positive number with at most 2 decimals",1798793993026739,{}]', NULL, NULL, NULL);
ALTER TABLE ingestion.messages ENABLE TRIGGER USER;

ALTER TABLE ingestion.operations DISABLE TRIGGER USER;
INSERT INTO ingestion.operations OVERRIDING SYSTEM VALUE VALUES
('bebb91f8-15ec-4f32-9494-c498349721a5', 'edit', 'done', NULL, 'operator', NULL, NULL, '{019bc96f-bcbf-8d97-a535-1cca1ae58dd8}', E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633936662d626362662d386439372d613533352d316363613161653538646438222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a317d2c226f726967696e223a7b2273797374656d223a2273797374656d5f31222c2264617461626173655f7265736f75726365223a22746573745f3033613463366362363063353465363338353632656234336266663938323762222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a382c2270726f64756374223a2266726565206f6620636861726765222c227072696365223a22342e3530222c22637265617465645f6174223a22323032362d30312d31375430303a35313a34312e3838373132335a222c2273656375726974795f636865636b223a747275657d7d', NULL, NULL, NULL, '0', '0', '2027-01-01 08:59:54.908419+00', '2027-01-01 08:59:55.108872+00', '2027-01-01 08:59:54.908419+00', '1', '1', '2027-01-01 08:59:53.147+00', '019bc96f-bcbf-8d97-a535-1cca1ae58dd8', '{order}', 'false'),
('97cf56fd-3e9c-4aa7-86e0-6f272dfef8cc', 'redrive', 'done', NULL, 'operator', 'the shop is open again', NULL, '{019bc8ca-f13f-8043-b197-bc500518cb3d}', NULL, NULL, NULL, NULL, '0', '0', '2027-01-01 08:59:55.150932+00', '2027-01-01 08:59:55.368649+00', '2027-01-01 08:59:55.150932+00', '1', '1', '2027-01-01 08:59:53.319873+00', '019bc8ca-f13f-8043-b197-bc500518cb3d', '{order}', 'false'),
('c14fa1dc-1b78-49b1-818e-57d28d2a1060', 'discard', 'done', NULL, 'operator', 'a test order', NULL, '{019bc901-dfbf-8d8b-be45-7954ba3cafd4,00000000-0000-4000-8000-000000000001,a3812351-9bc8-87d7-abbc-81313f90e096}', NULL, NULL, NULL, NULL, '0', '0', '2027-01-01 08:59:55.387184+00', '2027-01-01 08:59:55.529082+00', '2027-01-01 08:59:55.387184+00', '3', '3', '2027-01-01 08:59:54.751428+00', 'a3812351-9bc8-87d7-abbc-81313f90e096', '{new-order,order,purchase}', 'false'),
('448bba0e-8ea9-460b-9410-4b6827390b50', 'discard', 'done', NULL, 'operator', 'by mistake', NULL, '{019bc901-dfbf-85f9-86ab-adae3e3719ed}', NULL, NULL, NULL, NULL, '0', '0', '2027-01-01 08:59:55.583851+00', '2027-01-01 08:59:55.718273+00', '2027-01-01 08:59:55.583851+00', '1', '1', '2027-01-01 08:59:53.331371+00', '019bc901-dfbf-85f9-86ab-adae3e3719ed', '{order}', 'false'),
('cb54c604-e221-43e2-8170-14676a0c2639', 'restore', 'done', NULL, 'operator', 'it was a mistake', NULL, '{019bc901-dfbf-85f9-86ab-adae3e3719ed}', NULL, NULL, NULL, NULL, '0', '0', '2027-01-01 08:59:55.780248+00', '2027-01-01 08:59:55.935256+00', '2027-01-01 08:59:55.780248+00', '1', '1', '2027-01-01 08:59:53.331371+00', '019bc901-dfbf-85f9-86ab-adae3e3719ed', '{order}', 'false'),
('15a69e69-a3b1-4783-b274-a1e6fc41e889', 'redrive', 'running', NULL, 'operator', NULL, NULL, '{019bc938-ce3f-8185-b685-67818ecd855d,019bc8ca-f13f-800b-bd0e-8cedb5eb2027,019bc938-ce3f-8371-9a27-e288c480b21d,019bc96f-bcbf-8b61-8693-5f3cf11a6682}', NULL, '1', NULL, NULL, '0', '0', '2027-01-01 09:00:02.594701+00', NULL, '2027-01-01 09:00:02.594701+00', '4', '1', '2027-01-01 08:59:53.164+00', '019bc96f-bcbf-8b61-8693-5f3cf11a6682', '{order}', 'false');
ALTER TABLE ingestion.operations ENABLE TRIGGER USER;

ALTER TABLE ingestion.rabbitmq_prefix DISABLE TRIGGER USER;
INSERT INTO ingestion.rabbitmq_prefix OVERRIDING SYSTEM VALUE VALUES
('true', '');
ALTER TABLE ingestion.rabbitmq_prefix ENABLE TRIGGER USER;

ALTER TABLE ingestion.store_format DISABLE TRIGGER USER;
INSERT INTO ingestion.store_format OVERRIDING SYSTEM VALUE VALUES
('true', '5', '3', '1.3.0');
ALTER TABLE ingestion.store_format ENABLE TRIGGER USER;

ALTER TABLE ingestion.totals DISABLE TRIGGER USER;
INSERT INTO ingestion.totals OVERRIDING SYSTEM VALUE VALUES
('order', 'system_2', 'stored', '1', NULL, NULL, NULL, '1', '0'),
('order', 'system_1', 'dead', NULL, 'refused_by_endput', '854b72a6-a6eb-7727-7a59-d14446c93bdc', NULL, '1', '0'),
('order', 'system_1', 'stored', '2', NULL, NULL, NULL, '1', '0'),
('order', 'system_1', 'stored', '1', NULL, NULL, NULL, '3', '0'),
('order', 'system_2', 'stored', NULL, NULL, NULL, NULL, '0', '151.30'),
('order', 'system_2', 'dead', NULL, 'refused_by_endput', '854b72a6-a6eb-7727-7a59-d14446c93bdc', NULL, '1', '0'),
('order', 'system_2', 'stored', '2', NULL, NULL, NULL, '3', '0'),
('new-order', 'storefront', 'stored', '1', NULL, NULL, NULL, '1', '0'),
('purchase', 'storefront', 'stored', '1', NULL, NULL, NULL, '1', '0'),
('purchase', 'storefront', 'stored', '5', NULL, NULL, NULL, '1', '0'),
('order', 'system_1', 'stored', NULL, NULL, NULL, NULL, '0', '155.80'),
('order', 'system_1', 'stored', '1', NULL, NULL, 'bebb91f8-15ec-4f32-9494-c498349721a5', '1', '0'),
('purchase', 'storefront', 'discarded', NULL, 'attempts_exhausted', '1a776d18-9d3c-dbca-cc6e-f18e93dc9867', 'c14fa1dc-1b78-49b1-818e-57d28d2a1060', '1', '0'),
('order', 'system_1', 'dead', NULL, 'attempts_exhausted', '21419047-4739-d456-1b53-88e5b8dacb87', NULL, '1', '0'),
('order', 'system_2', 'dead', NULL, 'attempts_exhausted', '21419047-4739-d456-1b53-88e5b8dacb87', NULL, '2', '0'),
('new-order', 'ward', 'discarded', NULL, 'refused_by_endput', '72d07423-8727-a616-f660-972aaafd8fdb', 'c14fa1dc-1b78-49b1-818e-57d28d2a1060', '1', '0'),
('order', 'system_1', 'discarded', NULL, 'attempts_exhausted', '21419047-4739-d456-1b53-88e5b8dacb87', 'c14fa1dc-1b78-49b1-818e-57d28d2a1060', '1', '0'),
('purchase', 'storefront', 'dead', NULL, 'attempts_exhausted', '1a776d18-9d3c-dbca-cc6e-f18e93dc9867', NULL, '1', '0'),
('order', 'system_1', 'dead', NULL, 'attempts_exhausted', '21419047-4739-d456-1b53-88e5b8dacb87', '97cf56fd-3e9c-4aa7-86e0-6f272dfef8cc', '1', '0'),
('new-order', 'ward', 'dead', NULL, 'refused_by_endput', '72d07423-8727-a616-f660-972aaafd8fdb', NULL, '1', '0'),
('order', 'system_2', 'dead', NULL, 'attempts_exhausted', '21419047-4739-d456-1b53-88e5b8dacb87', 'cb54c604-e221-43e2-8170-14676a0c2639', '1', '0'),
('order', 'system_1', 'waiting', NULL, NULL, NULL, NULL, '2', '0'),
('order', 'system_2', 'waiting', NULL, NULL, NULL, NULL, '2', '0'),
('new-order', 'storefront', 'waiting', NULL, NULL, NULL, NULL, '1', '0'),
('purchase', 'storefront', 'waiting', NULL, NULL, NULL, NULL, '4', '0'),
('order', 'system_2', 'waiting', NULL, NULL, NULL, '15a69e69-a3b1-4783-b274-a1e6fc41e889', '1', '0');
ALTER TABLE ingestion.totals ENABLE TRIGGER USER;

ALTER TABLE ingestion.users DISABLE TRIGGER USER;
INSERT INTO ingestion.users OVERRIDING SYSTEM VALUE VALUES
('operator', '$scrypt$ln=15,r=8,p=3$HrCADwEgNHIMaS37rYo5-g$g_jfcM4Ao95IzwKSDEdps0YKTTCOS9qr0XVNl6GyyZU', 'operator', '2027-01-01 08:59:51.381647+00', NULL),
('maria', '$scrypt$ln=15,r=8,p=3$Xfon4g3qUQ-CS1EfyUZGmw$D4_odGYlWml76Gq_3POE2FngZpmiUvvZfP2bmj07cu4', 'customer', '2027-01-01 08:59:52.839525+00', NULL);
ALTER TABLE ingestion.users ENABLE TRIGGER USER;

ALTER TABLE ingestion.sessions DISABLE TRIGGER USER;
INSERT INTO ingestion.sessions OVERRIDING SYSTEM VALUE VALUES
('53b2c125-483c-482f-9f1a-0e9f8b984012', 'operator', '2027-01-01 08:59:52.207+00', '2027-01-01 09:14:52.207+00', '2027-01-01 20:59:52.207+00', NULL),
('40897075-e652-4320-bf49-b57314bb8de3', 'maria', '2027-01-01 08:59:52.841+00', '2027-01-01 09:14:52.841+00', '2027-01-01 20:59:52.841+00', NULL);
ALTER TABLE ingestion.sessions ENABLE TRIGGER USER;

SELECT setval('ingestion.audit_id_seq', 8);
SELECT setval('ingestion.migrations_id_seq', 47);

ALTER TABLE sends ENABLE ALWAYS TRIGGER accept_sent;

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

CREATE OR REPLACE FUNCTION public.reserve_stock(purchase uuid, products integer[], quantities integer[]) RETURNS timestamp with time zone LANGUAGE plpgsql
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
('b54517eb-cff9-8aad-822d-9dd68089ed3a', '1', E'\\x255044462d312e330a25ffffffff0a372030206f626a0a3c3c0a2f54797065202f506167650a2f506172656e742031203020520a2f4d65646961426f78205b302030203539352e3238203834312e38395d0a2f436f6e74656e74732035203020520a2f5265736f75726365732036203020520a2f55736572556e697420310a3e3e0a656e646f626a0a362030206f626a0a3c3c0a2f50726f63536574205b2f504446202f54657874202f496d61676542202f496d61676543202f496d616765495d0a2f466f6e74203c3c0a2f46312038203020520a3e3e0a2f436f6c6f725370616365203c3c0a3e3e0a3e3e0a656e646f626a0a352030206f626a0a3c3c0a2f4c656e677468203335320a2f46696c746572202f466c6174654465636f64650a3e3e0a73747265616d0a789cb593b14ec3400c86f73c855f80e3b7e3bbb3a52a03120c6c48d910431be8d681f75fd02597b6124dd554304497f81cdb9f7f9b09047a6002997230a7e1d07c377cc9fcd4573b534c94130298fa43f3f8c224a07edfbc6f00300001d0025000b17e2700b9237c50ffda3cf7cddb0d795852c8d9ddf372beb43266a99d3d98a73918f331980170005b003b004301e98ac7a65a3e2bca57c58ad55b56a3219899fbb572ee61430c29c98560fb3361e48c244f67d16d242cefb38843b56d2752960bbe2dc05acfd851d4b157e5a63c73f4e26153567680b7d5be0378e8486dfccb56028b6a1081bb5c015fdb45f51c5a354a390776fd1d910bc417c0fba97d05a674a600b2aed5acf5205792dd3304cb95b753db85abf8d611e7b1f547b9e77117396daeb4679b3ccc776b475e39b4c6eef10f69d56270164a6a21cb6989f45fc55a4a7697588b950f1db18c8bc1e78beb2b73580c12ddfdf6ba7f002e2638ba0a656e6473747265616d0a656e646f626a0a31302030206f626a0a285044464b6974290a656e646f626a0a31312030206f626a0a285044464b6974290a656e646f626a0a31322030206f626a0a28443a32303237303130313038353935345a290a656e646f626a0a31332030206f626a0a284661747572612031290a656e646f626a0a392030206f626a0a3c3c0a2f50726f6475636572203130203020520a2f43726561746f72203131203020520a2f4372656174696f6e44617465203132203020520a2f5469746c65203133203020520a3e3e0a656e646f626a0a31342030206f626a0a3c3c0a2f4c656e67746820333138300a2f46696c746572202f466c6174654465636f64650a3e3e0a73747265616d0a789c85577b6c5be7753fe7dc175fba34c57b792992ba7c5c92d722255aba0f5ebd65d9d4c38aa4d096153b965f8a63d74914c7d1922d5952db4dbbd41e32ef9f16c58a19038c76c1baa21bb0240306259b672771b7aec90aac43626f6b920d2d96a67b6973da46e470490a51b200bb04be7bbf7bbfef7ce7f13bbf73f8d8eae32781879d40903a7d72f97e685e2b00503e7dfae4726b7e1500b22b8f9cd89cbf0600b30f2f3f71b639c57600487d6ee5c953adb9011084d30f3ff64473becd0080af000200c1abef7ef0e2ecb1e0f07f4307f313f7eb779ddfce36ee038be3b52b753f3bc1bc03005ea0a63000e617b59f02b04fd5aed477b3130d395baf1c00be8eb7c9a483f42c7d83be412fd3cf181fa33387992f30cf33df6703ec2e7685fd1df67bec1d2ec029dc02f722f7233ec5efe617f94bfc2dfe16ff9110117609abc28586f41c9e86189c05e15367b18010030380d6680d1808420c32508009380aa7e109f80a5c816fc24b700dbe0befc24f6103154c63170ee234eec5fbf07300e174288d822e2882e2288eeea0699b46d9b6f245540c59e28b683b9a6ccaa66d2a9296d10523621ab695b72dd3509cbc969125959cb2697462a631330d4731f3236869195e5032eeba8829f38a6d691941d764d36e2c769a62f4ad8222ee895a467724f79b96e115cb6cbc71782d635b43e87c7cc2ffd152f9ff7570b70b5a43076b080d69083fb9c7fccc4d9bd66b0aafe942c434c65013644d574c3bd2d4d395d952ddb6145ecbe8a66db584961ddd1034cba0dfdcf855f25cbf6ebcfaaa71fdbaf1da6b35d9c3f23e3fef0f783896b19201219016046288e7c4769e63dd3bcff34196e39028e0e119e2d1c70ae4633922a4a25760881388e5da58decf311cc3b2c4f23e9e3886637549923c015e1445512262598658c6ebe528b3f5d08ea6ec36efa7656790610991f7f088c8f34c7395e0be421fcb93b7b92c9ff47b021e4f0059246238cee7e110db3dc88a7e8e45e4444e20ea214ec0b0c08922c3939f473fad6d5468e5adb78cdbb78dc6b8f14e80133c2ccf71e8e7795595581228e0258e2181fc1ccb908758429f876389f3fb0825964586e5b60538361e62f9209297235721e2c9cb31c810796459f27b83c1a01f3996259f9ff88f0ff17d96b80836a4e1677d4bf2aacac439e4b1ad23c8714a808222cb701e2ff9b820f13ccf05454289e7016111007f406be075734b6efc42da227ebef6438cd4fe7581d666fe6da6f6bacb3c7afd43fc0e7e043d300a101e45d350499678370f345d13192d5322db1a2573109572035022096163941cbb84ee44962213f9938e3596f6f3bc6748e6bcf1bc914a39db95ecf89223c645a67b30a477e5c4c713dd2999133bc5e4504fdcc0379448a2a71c1f5e3573bb1293625c16a59c95ee1ed282a4469d6ecedbe6a9fd615049b42d200ae17487d60308fefa3a4ed3195000c2a6edc8a6ac85a4880b7045442d93b7439a7fbe7af1622c19cb46dae33b7323c63cae9f507e7db2f6be55f47b47dab64decc52c204cd4d7f12d5c874e80704852c9744d0a99a196ddd8b03bf4556f24df192fa43b3c558e77244e991fde3ed225e37aed3d7d489742aa1ec1f9dad7b3739d77eb56b877ef289600610e0067b006db0030ef2672480b998ae93a57c101355e34f86a7f900ddb5d9d597cdeb7235bbb8aeb23999c0f102601f00dba090100c70c3941d41d3364cae995e77cdbcfe46f672fd5aecce03f0fedb8dbfcd6c633336e25e8afaf934c372105906be9edc6cb882842be1920d7bab243b27ad81a3bb3afd73eb0d23f3c1b977aefedaa8ee5b3638b46cf6ea553692f1ebc74f4be4b07b6b7f9f7286ae54c757a653adb2e02c23df5758cd31a04019c4f7adbfcfd68a44d0d7bb70dc83d83d5a7349515c63c3e73840ebad89a038057e846a32640d80c698c55368d882cf15a267fb45a0d25a3d14c261a4de27a2d40cf29e9b4a2a8aabbb3afbe8e7f4d0071c86cb1aadc04a7906e59c46478c1b4f2f867ea9239b0bf1c5b7d30532967f8da9fb7e747ba3395d0e5a129e1c3c1edd1446ee2f8f085678385b9b1f4f6eeca8e8ee8363c387ad7ec482b56ff4800118074c8fa54b454924378b967d89e10dd8045f7f6778d76c9d8397ff740b1f62d5c1f4975b941affdc0d579a9be0e6fe02fc1df40e7164b435b9e9792b1782a158f2537ef782d9e4cc663a954edcbad0768e62ffd25ad810c808e26301aa36b8aab5758311dd793f4888fcbbfd4712dcb89f3a3b7d294fcdbf105fce103c76b3770e4d8e95a17add5be3e5fc5fb372a40b058bf43f7d00d90a0cbcd71a6e946915cafeae1028a288454c6cd00db2ad1627887d927ef7faaaae7aa1796b699e592efe5b6a4da21700935c14d1e1b8846ca4bb4c63088d69167e6a7be7872c4253b7a8a0837de4444ecddfb407fdf89aab919c9bfa735904003c87d9c5df94638238a6d3246b9c925bc8b54fc1bf29425569a35ef5f7ef2c15cb1a3fa57e6b0bfbd949f986f53fbbe6d2e6c9fd24ae79ebdf01b1eef9b1be7ecf2876260e9feae49a31308bcf56e78996e8008b106de1a1ed76dd7aeadc83b52dd39e9113d89743bb705811bff71e43062259475727469138a4dfd7f4c6eebd609e06c4290775de7b8308cb82ed3f27d8f3ed8bf508e35c78560caca5d6c0cbf38ffe5dcc4f25073cc4f5a29bca64f5a490474f916bf4737210d80924841941d534edba39cdd84a1de4420bea28fcdeb7d3bdfaead4646778fdba9fe81fc742cad1d778abb4a51eab41f39fb506f91f5cf742a958523c78f16fac693d2809ae9288db9fe2fd6d7f17fe826f821fe49543acd246aa89fe18b8f9f7df2e1c71ffdb5330ba1ac939f9d0a6afd5d774de1d1175efa933f7de1a557be3dfed05cf1b7beb67365be70d9c5e70800fe13ad8107c00c3b42da4ecb78e697dd43b5f7f06aed4734d3e79d896f1c837abd595fe84dca373a571eb26e6902bdbe8e4f12b878cc5925b685056113056c139d79dd51d134cad895b5c7ececbe3de53df1b0329eeb6ecee5eef1ee816a3caacce48bfd17d58c22a7adeee9dde1b65dfe909a8b752a91acd393eadfae448295b6480680814a7d1dff816e8206364c34e2e99498265d36c22aa8cc6662e4ac12e922caaddac0482a29a3d8aa80955d931dc574386e4ef5142a3b62d6706c872625caf346ef8c19c3bba2ba111fb1b6a576243b4a9afc4124d71beb298e75c70b6af0f9b123f960ba6065f49da558b430a80d1c2804b3dd8e569c323b13bde3bd6a4f4e1533fbf3d1ee5438d8d9831713c54c679b56e9329df644ce65acfa3adea035379e4ea3fdd484505ad66447c52d6efbbb8943f7ceefc7fe0f8a2756f3e3078d9ed1b8acd883d5d93dd31c1e9a799d70e564ff8141d5e7ab78dd7f15567d1dff856e420c8a2e4e1a05c41527e8a38cd324e016f797ad1666ac44796ff9d4aa79e8a9e9f6c123bb0b9ef8b8ddb5a73fb570d748df64904219273752c19ff4ee1bce7ce98947ffe0b171ef4eaf31bb3c90ea885bb3035353a9589be4cfeeb6d53997f1ea77c869319e196ada61bbf5b88952fc71353d728ff5f4b905b93056d83b496bb59eb1c34389b3abf85ead62efe991ee3d0508ed00d4416b2000a016d2429a9da68eb717de268156372ed3ea8ccb8600d44d37a01d925b3b1e41096b8c1ed25a7cd8ecec17f327ba4a0b63f94313bddf59be76dfc20b6d899822cc4f1c9aa117058f549ab1f79d0ae56aef632958bb4e4f1351ad56992e4fba589badff2ebecba4200725b0019412ba7151422ee0ca8e6dca2aba88d7651773bc206b611771f228325244b145fc4f67311697260c75a894d8bbaf628ec7a2527f2139daa71e58ac5c0925f291d2d0074e975d0c6048dc139010c56066c7ceeee9c3fea583140c4cfa8274675bae776771fea4781823d1bc1af5ff973080578ae5c82d7ed0cdc342fd21f8635886708bdb36438eb64b117da98ea42ea5f2e18eace6f548f16254ed2e64cb7a07af8b432a137725ccc0efe11f11077e80b0e2288222e882eee8e7cf9d37cf9d33cf9fb72e9c23eefc79fbdc79ebc205f30b9f77f7b89c7a9500129faced2d02d8ec57f0aabaaf67b06a2a671fe8dd1d5794fed4e5a03650c80eb4a7234a935483e2445bf02ff213762a22bafd46fd0ebedfe8535497ffe5460d6fd19d1ecef082dca01317be735556992a2c2f5f78ac7f49f9be312a86cb9d95bda2ba83d67ede997afa992f5e8c8a78a5dffcc8ef3f7e4aaff4265cbd8769086ed39bc0028435dd366ff7fcca311aba2003fd0c0ce26011ff1d745c003fc56102f7c31cfa01280d933404fd98857b300073f811f4910673700b96180516e9322c520cfad00f5e8a421fa56194d250a4348c34e47d13744a4385d2304769b0e83958a422b4d3022c521a66dd33e01d28e0cf6106af431f25600ea330fcbf69fcf37e0a656e6473747265616d0a656e646f626a0a31352030206f626a0a3c3c0a2f54797065202f466f6e7444657363726970746f720a2f466f6e744e616d65202f425a5a5a5a5a2b505453616e732d526567756c61720a2f466c61677320340a2f466f6e7442426f78205b2d333535202d3234352031303933203939335d0a2f4974616c6963416e676c6520300a2f417363656e7420313031380a2f44657363656e74202d3237360a2f436170486569676874203730300a2f58486569676874203530300a2f5374656d5620300a2f466f6e7446696c6532203134203020520a3e3e0a656e646f626a0a31362030206f626a0a3c3c0a2f54797065202f466f6e740a2f53756274797065202f434944466f6e7454797065320a2f42617365466f6e74202f425a5a5a5a5a2b505453616e732d526567756c61720a2f43494453797374656d496e666f203c3c0a2f5265676973747279202841646f6265290a2f4f72646572696e6720284964656e74697479290a2f537570706c656d656e7420300a3e3e0a2f466f6e7444657363726970746f72203135203020520a2f57205b30205b37353020353137203439362033333920353339203334302032363720353435203537312032393220323638203530382035343720323139203739312036353420353338203236372035333620353435203534352035343520343936203432312035343520353435203534352036353220353535203539352035343520323637203232352035303520343531203534305d5d0a2f434944546f4749444d6170202f4964656e746974790a3e3e0a656e646f626a0a31372030206f626a0a3c3c0a2f4c656e677468203331330a2f46696c746572202f466c6174654465636f64650a3e3e0a73747265616d0a789c5d523d6fc32010ddf91537a6436462c74e2b59962a67f1d00fd5cd5465207058483546980cfef795399a541de0e9c17b77c71d59db1d3b6b0264ef7e923d06d0c62a8ff374f512e18283b16c97833232241677390ac7b2b63bf6cb1c70ecac9ea0ae1940f6818399835f60f3aca60b3eac676f5ea1377680cda9ede3497f75ee1b47b401386b1a50a859d6be08f72a46842c5ab79d421b4c58b6a7b6bf2b3e17879047bea392e4a4707642a21776405673ce79536bad75c3d0aa7fd7c974d17fd550739e170d7cdde9be8a50ed221cf60425414e0e521624d9176490044f0464a8909482948a80625609e8aed2a4a40c45ca708880c40e94a87824a00c05e52b899514b34c751213e99d54a0a29855aa3a6fce6bb37edbb2f66d9df16d26f2ea3dda103f429cc33a0163f1f657dce456575c3ffec7a5800a656e6473747265616d0a656e646f626a0a382030206f626a0a3c3c0a2f54797065202f466f6e740a2f53756274797065202f54797065300a2f42617365466f6e74202f425a5a5a5a5a2b505453616e732d526567756c61720a2f456e636f64696e67202f4964656e746974792d480a2f44657363656e64616e74466f6e7473205b3136203020525d0a2f546f556e69636f6465203137203020520a3e3e0a656e646f626a0a342030206f626a0a3c3c0a3e3e0a656e646f626a0a332030206f626a0a3c3c0a2f54797065202f436174616c6f670a2f50616765732031203020520a2f4e616d65732032203020520a2f4c616e67202870742d4252290a3e3e0a656e646f626a0a312030206f626a0a3c3c0a2f54797065202f50616765730a2f436f756e7420310a2f4b696473205b37203020525d0a3e3e0a656e646f626a0a322030206f626a0a3c3c0a2f4465737473203c3c0a20202f4e616d6573205b0a5d0a3e3e0a3e3e0a656e646f626a0a787265660a302031380a303030303030303030302036353533352066200a30303030303035333332203030303030206e200a30303030303035333839203030303030206e200a30303030303035323536203030303030206e200a30303030303035323335203030303030206e200a30303030303030323434203030303030206e200a30303030303030313337203030303030206e200a30303030303030303135203030303030206e200a30303030303035303837203030303030206e200a30303030303030373831203030303030206e200a30303030303030363638203030303030206e200a30303030303030363933203030303030206e200a30303030303030373138203030303030206e200a30303030303030373534203030303030206e200a30303030303030383730203030303030206e200a30303030303034313234203030303030206e200a30303030303034333338203030303030206e200a30303030303034373031203030303030206e200a747261696c65720a3c3c0a2f53697a652031380a2f526f6f742033203020520a2f496e666f2039203020520a2f4944205b3c61666165353836303136356265316638663262346634663938653139313033393e203c61666165353836303136356265316638663262346634663938653139313033393e5d0a3e3e0a7374617274787265660a353433360a2525454f460a');
ALTER TABLE invoices ENABLE TRIGGER USER;

ALTER TABLE new_orders DISABLE TRIGGER USER;
INSERT INTO new_orders OVERRIDING SYSTEM VALUE VALUES
('2183fe83-761d-8787-aa29-b95c3022bdda', 'aspirin', 'ward 3', '{PENDING}', '2027-01-01 08:59:53.754852+00', '2027-01-01 08:59:53.754852+00');
ALTER TABLE new_orders ENABLE TRIGGER USER;

ALTER TABLE orders DISABLE TRIGGER USER;
INSERT INTO orders OVERRIDING SYSTEM VALUE VALUES
('019bc7ef-373f-8c29-ba63-a56521ff1734', 'system_1', '1', 'Café em grãos, 500 g', '39.90', 'true', '2026-01-16 17:51:41.887123+00'),
('019bc826-25bf-8788-b678-71e16b650456', 'system_1', '2', '中文 "tea"', '12.50', 'true', '2026-01-16 18:51:41.887123+00'),
('019bc894-02bf-8455-8eaa-6873e73b9e6c', 'system_1', '4', 'Teapot', '89.00', 'true', '2026-01-16 20:51:41.887123+00'),
('019bc894-02bf-8b1b-88e4-1e67d74cd49c', 'system_2', '4', 'Teapot', '89.00', 'true', '2026-01-16 20:51:41.887123+00'),
('019bc85d-143f-818a-bdb4-d75e1992d4e7', 'system_1', '3', 'Mug', '9.90', 'true', '2026-01-16 19:51:41.887123+00'),
('019bc7ef-373f-87d3-8457-b84b95a4fd63', 'system_2', '1', 'Café em grãos, 500 g', '39.90', 'true', '2026-01-16 17:51:41.887123+00'),
('019bc826-25bf-83c8-b22e-ba379cdec4d9', 'system_2', '2', '中文 "tea"', '12.50', 'true', '2026-01-16 18:51:41.887123+00'),
('019bc85d-143f-8fdc-8aea-3a3041b3ad15', 'system_2', '3', 'Mug', '9.90', 'true', '2026-01-16 19:51:41.887123+00'),
('019bc96f-bcbf-8d97-a535-1cca1ae58dd8', 'system_1', '8', 'free of charge', '4.50', 'true', '2026-01-17 00:51:41.887123+00');
ALTER TABLE orders ENABLE TRIGGER USER;

ALTER TABLE product_sales DISABLE TRIGGER USER;
INSERT INTO product_sales OVERRIDING SYSTEM VALUE VALUES
('4959d257-c099-a400-6561-8dd2e2dcf686', '2', '178.00', '89.00', '2027-01-01 08:59:53.13744+00', '{019bc894-02bf-8b1b-88e4-1e67d74cd49c,019bc894-02bf-8455-8eaa-6873e73b9e6c}'),
('597a4f86-09c8-24c2-be7a-d4c48dd3dfd3', '2', '25.00', '12.50', '2027-01-01 08:59:53.319873+00', '{019bc826-25bf-83c8-b22e-ba379cdec4d9,019bc826-25bf-8788-b678-71e16b650456}'),
('a2d3c233-70b7-cd49-b8dd-5fa092845418', '2', '79.80', '39.90', '2027-01-01 08:59:53.319873+00', '{019bc7ef-373f-87d3-8457-b84b95a4fd63,019bc7ef-373f-8c29-ba63-a56521ff1734}'),
('c173b5b5-4948-0c7b-cabf-f299ba1a3c9c', '2', '19.80', '9.90', '2027-01-01 08:59:53.319873+00', '{019bc85d-143f-8fdc-8aea-3a3041b3ad15,019bc85d-143f-818a-bdb4-d75e1992d4e7}'),
('f91e0c5b-9e2b-5ec3-8271-6ed913efeb13', '1', '4.50', '4.50', '2027-01-01 08:59:55.108679+00', '{019bc96f-bcbf-8d97-a535-1cca1ae58dd8}');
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
('9213e0ac-8e5e-89cf-a0c2-6f7df0a1d9ab', 'Rui', 'refused', 'there is no product 99', '19.80', NULL, NULL, '2027-01-01 08:59:53.517+00', '2027-01-01 08:59:53.793249+00'),
('b54517eb-cff9-8aad-822d-9dd68089ed3a', 'Maria', 'paid', NULL, '19.80', 'pay_1', '1', '2027-01-01 08:59:53.487+00', '2027-01-01 08:59:54.528876+00');
ALTER TABLE purchases ENABLE TRIGGER USER;

ALTER TABLE reservations DISABLE TRIGGER USER;
INSERT INTO reservations OVERRIDING SYSTEM VALUE VALUES
('b54517eb-cff9-8aad-822d-9dd68089ed3a', '1', '2', '2027-01-01 09:14:53.815639+00', 'false'),
('a3812351-9bc8-87d7-abbc-81313f90e096', '1', '2', '2027-01-01 09:14:54.587422+00', 'false'),
('b8648b90-988b-8725-9441-c4ca5b80f8ae', '1', '2', '2027-01-01 09:14:54.62772+00', 'false'),
('ca276a8e-5164-8175-9ea2-ca1517a8291b', '1', '2', '2027-01-01 09:14:56.307976+00', 'false'),
('575f5e28-71d4-8aa4-b544-be68d17945cf', '1', '1', '2027-01-01 09:14:59.258482+00', 'false'),
('67ee29dd-cfb8-805f-a62d-433634a68fa0', '1', '3', '2027-01-01 09:15:01.800877+00', 'false');
ALTER TABLE reservations ENABLE TRIGGER USER;

SELECT setval('public.invoices_number_seq', 1);

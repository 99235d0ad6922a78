SET check_function_bodies = off;

CREATE SCHEMA ingestion;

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
    -- lapsed, its handler may still be running.
    l := ingestion.lock_any_lane(m.lane);
    may_run := exists (select from ingestion.line e where e.message_id = id and (e.lease is not null or e.redelivered or e.lane <> l.name));
  elsif m.state = 'waiting' then
    -- Outside the line, nothing shows that an attempt has started. But none starts before it is due.
    may_run := m.due_at < clock_timestamp() + interval '5 s' or (m.cycle, m.attempt) is distinct from (seen_cycle, seen_attempt);
  end if;

  if not may_run then
    update ingestion.messages
       set state = 'discarded', reason = 'canceled', error_kind = 'canceled', error_message = 'canceled by ' || actor, cause_key = cause,
           title = coalesce(new_title, title), due_at = null, died_at = now(), changed_at = now(), revision = revision + 1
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

CREATE OR REPLACE FUNCTION ingestion.is_deferred(lane text, version bigint, attempt integer, due_at timestamp with time zone, changed_at timestamp with time zone) RETURNS boolean LANGUAGE sql IMMUTABLE PARALLEL SAFE
RETURN ((lane IS NOT NULL) AND (version IS NULL) AND (attempt = 0) AND (due_at > changed_at));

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
    -- Senders do not wait for each other. If the one that has the lock rolls back, the next arrival makes the change.
    update ingestion.store_format set opens_from = 5
     where single in (select single from ingestion.store_format for update skip locked);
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

CREATE OR REPLACE FUNCTION ingestion.replace_canceled(id uuid, of_issued bigint, new_kind text, new_body bytea, new_traceparent text, new_lane text, new_group text, send_at timestamp with time zone) RETURNS boolean LANGUAGE plpgsql
AS $function$
declare
  m ingestion.messages;
begin
  select * into m from ingestion.messages where message_id = id for update;
  if (m.reason = 'canceled' and of_issued > (select max(issued) from ingestion.commands where message_id = id and frees_key)) is not true then
    return false;
  end if;
  update ingestion.commands set frees_key = false where message_id = id and frees_key;
  if m.lane is not null then
    -- If the canceled message has not been admitted yet, its arrival would admit the new one before its time.
    perform ingestion.lock_any_lane(m.lane);
    delete from ingestion.arrivals where lane = m.lane collate "C" and at = '-infinity' and message_id = id;
  end if;
  update ingestion.messages
     set kind = new_kind, lane = new_lane, group_key = new_group, state = 'waiting', due_at = greatest(send_at, now()),
         -- The attempts of the canceled message keep their positions in the attempt log.
         cycle = cycle + (attempt > 0)::integer, attempt = 0, deaths = 0, revision = revision + 1, first_seen_at = now(), changed_at = now(),
         died_at = null, reason = null, error_kind = null, error_message = null, cause_key = null, title = null, operation = null
   where message_id = id;
  insert into ingestion.message_bodies (message_id, traceparent, body) values (id, new_traceparent, new_body)
  on conflict (message_id) do update set traceparent = excluded.traceparent, body = excluded.body, progress = null;
  perform ingestion.look_again(array[id]);
  return true;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.run_message_now(id uuid, seen_cycle integer, seen_attempt integer, actor text, of_issued bigint, own_lane text) RETURNS text LANGUAGE plpgsql
AS $function$
declare
  result text := ingestion.note_command(id, 'run_now', of_issued);
  m ingestion.messages;
begin
  if result is not null then return result; end if;
  select * into m from ingestion.messages where message_id = id for update;
  -- A retry outside the line joins it, which turns its ticket into a bell. It stays outside if that ticket may be about to start it.
  if m.due_at > clock_timestamp() + (case when m.lane is null then interval '5 s' else '0' end)
     and (m.lane is not null or (m.cycle, m.attempt) = (seen_cycle, seen_attempt)) then
    -- Without the lock, a turn could release the previous attempt with the old time, and ignore the arrival because of that lease.
    perform ingestion.lock_any_lane(coalesce(m.lane, own_lane));
    update ingestion.messages
       set due_at = now(), lane = coalesce(lane, own_lane), group_key = coalesce(group_key, ''),
           -- After an attempt, this is when it ended.
           changed_at = case when attempt = 0 then now() else changed_at end
     where message_id = id;
    perform ingestion.look_again(array[id]);
    insert into ingestion.audit (actor, action, detail) values (actor, 'run_now', jsonb_build_object('message_id', id, 'kind', m.kind));
  end if;

  result := case when m.state is null then 'unknown' when m.state = 'waiting' then 'due' else 'too_late' end;
  update ingestion.commands set outcome = result where message_id = id and action = 'run_now' and issued = of_issued;
  return result;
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
  if allowed > 0 then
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
RETURN ((pg_current_xact_id())::text)::bigint;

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
  n bigint NOT NULL GENERATED ALWAYS AS IDENTITY, message_id uuid NOT NULL,
  CONSTRAINT arrivals_pkey PRIMARY KEY (lane, at, n)
) WITH (autovacuum_vacuum_scale_factor=0, autovacuum_vacuum_threshold=5000, vacuum_index_cleanup=on);
CREATE TRIGGER refuse_older_releases AFTER INSERT ON ingestion.arrivals REFERENCING NEW TABLE AS new_rows FOR EACH STATEMENT EXECUTE FUNCTION ingestion.refuse_older_releases();

CREATE TABLE ingestion.audit (
  id bigint NOT NULL GENERATED ALWAYS AS IDENTITY, at timestamp with time zone NOT NULL DEFAULT clock_timestamp(),
  actor text NOT NULL, action text NOT NULL, detail jsonb NOT NULL DEFAULT '{}'::jsonb,
  CONSTRAINT audit_pkey PRIMARY KEY (id)
);
CREATE INDEX audit_refusals ON ingestion.audit USING btree (at) WHERE (action = ANY (ARRAY['refused'::text, 'login_refused'::text]));

CREATE TABLE ingestion.commands (
  message_id uuid NOT NULL, action text NOT NULL, issued bigint NOT NULL, outcome text,
  frees_key boolean NOT NULL DEFAULT false,
  CONSTRAINT commands_pkey PRIMARY KEY (message_id, action, issued)
);

CREATE TABLE ingestion.descriptions (
  id text NOT NULL, source text NOT NULL, table_name text NOT NULL, kind text NOT NULL, description json NOT NULL,
  first_received_at timestamp with time zone NOT NULL DEFAULT clock_timestamp(),
  sent_at timestamp with time zone NOT NULL, applied_to text,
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
  call integer NOT NULL,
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
  held_for text, held_in_turn bigint, failed_probes integer,
  CONSTRAINT groups_pkey PRIMARY KEY (lane, key)
) WITH (autovacuum_vacuum_scale_factor=0, autovacuum_vacuum_threshold=5000, vacuum_index_cleanup=on);
CREATE INDEX groups_held ON ingestion.groups USING btree (lane, held_since) WHERE (held_since IS NOT NULL);
CREATE INDEX groups_ready ON ingestion.groups USING btree (lane, ready_at) WHERE (ready_at IS NOT NULL);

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
  has_intake boolean NOT NULL DEFAULT false,
  CONSTRAINT lanes_pkey PRIMARY KEY (name)
);

CREATE TABLE ingestion.line (
  message_id uuid NOT NULL, lane text COLLATE "C" NOT NULL, group_key text COLLATE "C" NOT NULL,
  place bigint NOT NULL GENERATED ALWAYS AS IDENTITY, lease bigint, until timestamp with time zone,
  redelivered boolean NOT NULL DEFAULT false, lapses integer NOT NULL DEFAULT 0,
  CONSTRAINT line_pkey PRIMARY KEY (message_id)
) WITH (autovacuum_vacuum_scale_factor=0, autovacuum_vacuum_threshold=5000, vacuum_index_cleanup=on);
CREATE INDEX line_leased ON ingestion.line USING btree (lane, group_key) WHERE (lease IS NOT NULL);
CREATE INDEX line_waiting ON ingestion.line USING btree (lane, group_key, place) WHERE (lease IS NULL);

CREATE TABLE ingestion.message_bodies (
  message_id uuid NOT NULL, traceparent text, body bytea NOT NULL, progress json, is_received boolean,
  kept_cycle integer,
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
  erased_cycle integer,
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
  kinds text[] NOT NULL DEFAULT '{}'::text[],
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
  ignored bigint NOT NULL,
  CONSTRAINT received_totals_pkey PRIMARY KEY (source, slot)
);

CREATE TABLE ingestion.retention (
  rules uuid NOT NULL, part text NOT NULL, page bigint NOT NULL, due_at timestamp with time zone NOT NULL,
  ended_at timestamp with time zone,
  CONSTRAINT retention_pkey PRIMARY KEY (rules)
);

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

CREATE OR REPLACE FUNCTION ingestion.admit_arrivals(l ingestion.lanes, moment timestamp with time zone, OUT changed uuid[], OUT has_more boolean) RETURNS record LANGUAGE plpgsql
AS $function$
declare
  -- Messages that have become due and those that have just arrived each have this quota, so that neither delays the other.
  quota constant integer := 2000;
  of_lane text collate "C" := l.name;
  ids uuid[];
  times timestamptz[];
  keys text[];
  places bigint[];
begin
  with due as (
    (select ctid from ingestion.arrivals where lane = of_lane and at > '-infinity' and at <= moment order by at, n limit quota)
    union all
    (select ctid from ingestion.arrivals where lane = of_lane and at = '-infinity' order by at, n limit quota)
  ), gone as (
    delete from ingestion.arrivals where ctid = any (array(select ctid from due)) returning *
  )
  select array_agg(message_id), array_agg(at) into ids, times from (select * from gone order by at = '-infinity', at, n) sorted;
  has_more := coalesce(cardinality(ids), 0) >= quota;
  if ids is null then return; end if;

  with seen as materialized (
    select a.id, a.nth, m.group_key, m.due_at, coalesce(e.lane, m.lane) as lane,
           case when coalesce(e.lane, m.lane) <> of_lane then 'elsewhere'
                when e.lease is null and not e.redelivered then 'changed'
                -- A message whose lease is open or has ended without a release is looked at when it is released.
                when e.place is not null or m.lane is null or m.state <> 'waiting' then 'ignored'
                -- The message has been given another time since this arrival was scheduled.
                when a.at > '-infinity' and m.due_at > moment then 'early'
                else 'new' end as verdict
      from unnest(ids, times) with ordinality as a (id, at, nth)
      left join lateral (select * from ingestion.line where message_id = a.id limit 1) e on true
      left join lateral (select * from ingestion.messages where message_id = a.id limit 1) m on true
  ), passed_on as (
    insert into ingestion.arrivals (lane, at, message_id)
    select lane, case when due_at > moment then due_at else '-infinity' end, id from seen
     where verdict in ('elsewhere', 'early') order by nth
  ), added as (
    insert into ingestion.line (message_id, lane, group_key)
    select id, of_lane, group_key from seen where verdict = 'new' order by nth
    on conflict do nothing returning group_key, place
  )
  select array_agg(group_key), array_agg(place), (select array_agg(id) from seen where verdict = 'changed')
    into keys, places, changed from added;
  perform ingestion.refresh_groups(l, moment, keys, places, null);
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

CREATE OR REPLACE FUNCTION ingestion.end_holds(l ingestion.lanes, ids uuid[], leases bigint[]) RETURNS void LANGUAGE plpgsql
AS $function$
declare
  of_lane text collate "C" := l.name;
begin
  perform from ingestion.groups where lane = of_lane and held_since is not null order by held_since limit 1;
  if not found then return; end if;
  update ingestion.groups set held_since = null, held_until = null, held_for = null, held_in_turn = null, failed_probes = null
   where ctid = any (array(
     select g.ctid from unnest(ids, leases) as d (id, lease)
      cross join lateral (select * from ingestion.line where message_id = d.id limit 1) e
      cross join lateral (select ctid, * from ingestion.groups where lane = of_lane and key = e.group_key limit 1) g
      where e.lease = d.lease and e.lane = of_lane and e.lease >= g.held_in_turn));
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
    select e.spot, p.group_spot, p.width = 1 and l.group_spacing is null as fills_group from picked p cross join lateral (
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
    -- A group with a single slot and no rate has nothing to do until its lease ends. This costs much less than deriving its row.
    update ingestion.groups set ready_at = null where ctid = any (array(select group_spot from chosen where fills_group)) returning key
  ), others as (
    -- Groups that were picked and got nothing are refreshed too, which deletes those that are empty.
    select * from (select group_key as key, 1 as n from leased union all select key, 0 from picked) t where key not in (table filled)
  )
  select * into ids, lapse_counts, redeliveries, keys, starts
    from (select array_agg(message_id), array_agg(lapses), array_agg(redelivered) from (select * from leased order by place) e) granted,
         (select array_agg(key), array_agg(n) from others) refreshed;
  perform ingestion.refresh_groups(l, moment, keys, null, starts);
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.group_width(l ingestion.lanes, key text, is_held boolean) RETURNS integer LANGUAGE sql IMMUTABLE
RETURN CASE WHEN (key = ''::text) THEN NULL::integer WHEN ((l).ordered OR is_held) THEN 1 ELSE (l).group_concurrency END;

CREATE OR REPLACE FUNCTION ingestion.hold_groups(l ingestion.lanes, moment timestamp with time zone, ids uuid[], leases bigint[], services text[], delays bigint[]) RETURNS void LANGUAGE plpgsql
AS $function$
declare
  of_lane text collate "C" := l.name;
begin
  with asked as (
    select e.group_key as key, max(e.lease) as lease, max(h.service) as service, max(h.delay) as delay
      from unnest(ids, leases, services, delays) as h (id, lease, service, delay)
     cross join lateral (select * from ingestion.line where message_id = h.id limit 1) e
     where e.lease = h.lease and e.lane = of_lane and e.group_key <> '' and (h.service is not null or h.delay is not null)
     group by 1
  ), known as (
    select a.*, g.held_since, g.held_until, g.held_for, g.held_in_turn, g.failed_probes, a.lease < g.held_in_turn as was_running
      from asked a left join lateral (select * from ingestion.groups where lane = of_lane and key = a.key limit 1) g on true
  ), counted as (
    select *, case when was_running then failed_probes else coalesce(failed_probes + 1, 0) end as failures from known
  )
  insert into ingestion.groups (lane, key, held_since, held_until, held_for, held_in_turn, failed_probes)
  select of_lane, key, coalesce(held_since, moment),
         greatest(held_until, moment + delay * interval '1 ms',
                  -- As in a lane that is held, the intervals between probes double from 1 s to 30 s.
                  case when service is not null and was_running is not true
                       then moment + least(2 ^ least(failures, 5), 30) * interval '1 s' end),
         case when was_running then coalesce(service, held_for) else service end,
         case when was_running then held_in_turn else ingestion.turn_number() end, failures
    from counted
  on conflict (lane, key) do update
     set held_since = excluded.held_since, held_until = excluded.held_until, held_for = excluded.held_for,
         held_in_turn = excluded.held_in_turn, failed_probes = excluded.failed_probes;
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

CREATE OR REPLACE FUNCTION ingestion.next_turn_at(l ingestion.lanes, has_room boolean) RETURNS timestamp with time zone LANGUAGE plpgsql
AS $function$
declare
  of_lane text collate "C" := l.name;
begin
  return least(
    (select at from ingestion.arrivals where lane = of_lane and at > '-infinity' order by at limit 1),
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
begin
  with looked as materialized (
    select e.ctid as spot, e.message_id, e.group_key, e.place, m.lane, m.state, m.due_at,
           (l.ordered and e.group_key <> '' and (m.state = 'waiting' or m.state = 'dead' and l.dead_blocks)) is true as stays
      from (select * from unnest(ids, leases) union select unnest(changed), null) as d (id, lease)
     cross join lateral (select ctid, * from ingestion.line where message_id = d.id limit 1) e
      -- A message that was deleted and sent again may no longer use the line.
      left join lateral (select * from ingestion.messages where message_id = d.id limit 1) m on m.lane is not null
     -- A consumer that is late must not release the lease of its successor.
     where e.lease is not distinct from d.lease and e.lane = l.name
  ), stayed as (
    update ingestion.line e
       set lease = null, redelivered = false, lapses = 0,
           until = coalesce((select due_at from ingestion.messages where message_id = e.message_id), 'infinity')
     where ctid = any (array(select spot from looked where stays))
  ), gone as (
    delete from ingestion.line where ctid = any (array(select spot from looked where not stays))
  ), retried as (
    insert into ingestion.arrivals (lane, at, message_id)
    select lane, due_at, message_id from looked where state = 'waiting' and not stays
  )
  select array_agg(group_key), array_agg(case when stays then place end) into keys, places from looked;
  perform ingestion.refresh_groups(l, moment, keys, places, null);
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

CREATE TABLE ingestion.migrations (id serial PRIMARY KEY, name varchar(255) NOT NULL, run_on timestamp NOT NULL);

ALTER TABLE ingestion.migrations DISABLE TRIGGER USER;
INSERT INTO ingestion.migrations OVERRIDING SYSTEM VALUE VALUES
('1', '0001_endput', '2026-12-31 01:27:08.868428'),
('2', '0002_format', '2026-12-31 01:27:08.868428'),
('3', '0003_repeated_requests', '2026-12-31 01:27:08.868428'),
('4', '0004_schema', '2026-12-31 01:27:08.868428'),
('5', '0005_lanes', '2026-12-31 01:27:08.868428'),
('6', '0006_versions', '2026-12-31 01:27:08.868428'),
('7', '0007_lane_use', '2026-12-31 01:27:08.868428'),
('8', '0008_verifications', '2026-12-31 01:27:08.868428'),
('9', '0009_error_stacks', '2026-12-31 01:27:08.868428'),
('10', '0010_primary_kind', '2026-12-31 01:27:08.868428'),
('11', '0011_received', '2026-12-31 01:27:08.868428'),
('12', '0012_sent_letters', '2026-12-31 01:27:08.868428'),
('13', '0013_rabbitmq_prefix', '2026-12-31 01:27:08.868428'),
('14', '0014_descriptions', '2026-12-31 01:27:08.868428'),
('15', '0016_filtered_rows', '2026-12-31 01:27:08.868428'),
('16', '0017_kept_bodies', '2026-12-31 01:27:08.868428'),
('17', '0018_direct_versions', '2026-12-31 01:27:08.868428'),
('18', '0019_verified_kinds', '2026-12-31 01:27:08.868428'),
('19', '0020_line', '2026-12-31 01:27:08.868428'),
('20', '0021_later', '2026-12-31 01:27:08.868428'),
('21', '0022_follow_ups', '2026-12-31 01:27:08.868428'),
('22', '0023_waiting_messages', '2026-12-31 01:27:08.868428'),
('23', '0025_intake', '2026-12-31 01:27:08.868428'),
('24', '0026_api_tokens', '2026-12-31 01:27:08.868428'),
('25', '0027_by_kind', '2026-12-31 01:27:08.868428'),
('26', '0028_failed_attempts', '2026-12-31 01:27:08.868428'),
('27', '0029_notifications', '2026-12-31 01:27:08.868428'),
('28', '0030_retention', '2026-12-31 01:27:08.868428'),
('29', '0031_erasure', '2026-12-31 01:27:08.868428'),
('30', '0002_count_orders', '2026-12-31 01:27:09.153508');
ALTER TABLE ingestion.migrations ENABLE TRIGGER USER;

ALTER TABLE ingestion.activity DISABLE TRIGGER USER;
INSERT INTO ingestion.activity OVERRIDING SYSTEM VALUE VALUES
('order', 'vm:21249', '1.123740814283968', '9', '13', '11', '2026-12-31 01:27:23.551+00', '0', NULL, '2026-12-31 01:27:24.897955+00'),
('new-order', 'vm:21249', '0.12486009047599643', '1', '0', '2', '2026-12-31 01:27:21.257+00', '0', NULL, '2026-12-31 01:27:24.897955+00'),
('purchase', 'vm:21249', '0.24972018095199286', '2', '2', '2', '2026-12-31 01:27:24.588+00', '0', NULL, '2026-12-31 01:27:24.897955+00'),
('order', 'vm:21595', '0', '0', '0', '0', NULL, '0', NULL, '2026-12-31 01:27:26.652432+00'),
('new-order', 'vm:21595', '0', '0', '0', '0', NULL, '0', NULL, '2026-12-31 01:27:26.652432+00'),
('purchase', 'vm:21595', '0', '0', '0', '0', NULL, '0', NULL, '2026-12-31 01:27:26.652432+00'),
('order', 'vm:21642', '0', '0', '0', '0', NULL, '0', NULL, '2026-12-31 01:27:29.525218+00'),
('new-order', 'vm:21642', '0', '0', '0', '0', NULL, '0', NULL, '2026-12-31 01:27:29.525218+00'),
('purchase', 'vm:21642', '0', '0', '0', '0', NULL, '0', NULL, '2026-12-31 01:27:29.525218+00');
ALTER TABLE ingestion.activity ENABLE TRIGGER USER;

ALTER TABLE ingestion.acts DISABLE TRIGGER USER;
INSERT INTO ingestion.acts OVERRIDING SYSTEM VALUE VALUES
('b4e899f9-e69d-4ab8-9f53-0a275bb2283a', '019bc96f-bcbf-8d32-b04d-4b002dd915fe', '2026-12-31 01:27:23.193765+00', '0', '1', 'invalid_message', 'invalid_message', 'invalid order: price "0" is not a positive number with at most 2 decimals', '2026-12-31 01:27:20.626+00', E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633936662d626362662d386433322d623034642d346230303264643931356665222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a317d2c226f726967696e223a7b2273797374656d223a2273797374656d5f31222c2264617461626173655f7265736f75726365223a22746573745f3236643437626538393534393438626562626132376432346239323734303435222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a382c2270726f64756374223a2266726565206f6620636861726765222c227072696365223a2230222c22637265617465645f6174223a22323032362d30312d31375430303a35313a34312e3838373132335a222c2273656375726974795f636865636b223a747275657d7d'),
('e59a2a74-99d4-4647-8f11-e9a58b591b48', '019bc8ca-f13f-8a31-acbc-c0c084c13935', '2026-12-31 01:27:23.414062+00', '0', '2', 'attempts_exhausted', 'transient', 'simulated failure: succeeds at attempt 3', '2026-12-31 01:27:20.80357+00', NULL),
('1dea4679-e399-4113-9f48-f39aa673d1ab', '00000000-0000-4000-8000-000000000001', '2026-12-31 01:27:23.640192+00', '0', '1', 'refused_by_endput', 'refused_by_endput', 'the destination database rejected the row: unsupported Unicode escape sequence', '2026-12-31 01:27:21.17544+00', NULL),
('1dea4679-e399-4113-9f48-f39aa673d1ab', '019bc901-dfbf-8c83-9d1c-9bca74d091e9', '2026-12-31 01:27:23.640192+00', '0', '2', 'attempts_exhausted', 'transient', 'simulated failure: succeeds at attempt 3', '2026-12-31 01:27:20.80357+00', NULL),
('1dea4679-e399-4113-9f48-f39aa673d1ab', 'a3812351-9bc8-87d7-abbc-81313f90e096', '2026-12-31 01:27:23.640192+00', '0', '4', 'attempts_exhausted', 'transient', 'the payment provider answered with status 500', '2026-12-31 01:27:22.789924+00', NULL),
('c79da271-c16f-42cc-adfe-ce3df8ca4149', '019bc901-dfbf-8e35-8181-349f57c3ef84', '2026-12-31 01:27:23.869765+00', '0', '2', 'attempts_exhausted', 'transient', 'simulated failure: succeeds at attempt 3', '2026-12-31 01:27:20.820591+00', NULL),
('12d72e8b-65e1-4eb7-8dfc-2990be2be012', '019bc901-dfbf-8e35-8181-349f57c3ef84', '2026-12-31 01:27:24.08303+00', '0', '2', 'attempts_exhausted', 'transient', 'simulated failure: succeeds at attempt 3', '2026-12-31 01:27:20.820591+00', NULL),
('a1535040-8451-446b-a70d-9bb60b068f75', '019bc96f-bcbf-8ddb-8fae-f95e3eb8ac00', '2026-12-31 01:27:31.946584+00', '0', '1', 'invalid_message', 'invalid_message', 'invalid order: price "0" is not a positive number with at most 2 decimals', '2026-12-31 01:27:20.653+00', NULL);
ALTER TABLE ingestion.acts ENABLE TRIGGER USER;

ALTER TABLE ingestion.audit DISABLE TRIGGER USER;
INSERT INTO ingestion.audit OVERRIDING SYSTEM VALUE VALUES
('1', '2026-12-31 01:27:19.359896+00', '', 'user_added', '{"by": "setting", "name": "operator", "role": "operator"}'),
('2', '2026-12-31 01:27:20.007501+00', 'operator', 'login', '{"role": "operator", "address": "127.0.0.1"}'),
('3', '2026-12-31 01:27:22.954843+00', 'operator', 'edit', '{"total": 1, "operation": "b4e899f9-e69d-4ab8-9f53-0a275bb2283a"}'),
('4', '2026-12-31 01:27:23.277604+00', 'operator', 'redrive', '{"total": 1, "comment": "the shop is open again", "operation": "e59a2a74-99d4-4647-8f11-e9a58b591b48"}'),
('5', '2026-12-31 01:27:23.476913+00', 'operator', 'discard', '{"total": 3, "comment": "a test order", "operation": "1dea4679-e399-4113-9f48-f39aa673d1ab"}'),
('6', '2026-12-31 01:27:23.707407+00', 'operator', 'discard', '{"total": 1, "comment": "by mistake", "operation": "c79da271-c16f-42cc-adfe-ce3df8ca4149"}'),
('7', '2026-12-31 01:27:23.945517+00', 'operator', 'restore', '{"total": 1, "comment": "it was a mistake", "operation": "12d72e8b-65e1-4eb7-8dfc-2990be2be012"}'),
('8', '2026-12-31 01:27:31.858344+00', 'operator', 'redrive', '{"rate": 1, "total": 4, "operation": "a1535040-8451-446b-a70d-9bb60b068f75"}');
ALTER TABLE ingestion.audit ENABLE TRIGGER USER;

ALTER TABLE ingestion.lanes DISABLE TRIGGER USER;
INSERT INTO ingestion.lanes OVERRIDING SYSTEM VALUE VALUES
('new-order', NULL, NULL, '{new-order}', NULL, '0', '{}', NULL, 'false', 'true', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'false'),
('primary', NULL, NULL, '{order}', NULL, '0', '{}', 'order', 'false', 'true', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'true'),
('purchase', NULL, NULL, '{purchase}', NULL, '0', '{}', NULL, 'false', 'true', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'false');
ALTER TABLE ingestion.lanes ENABLE TRIGGER USER;

ALTER TABLE ingestion.message_bodies DISABLE TRIGGER USER;
INSERT INTO ingestion.message_bodies OVERRIDING SYSTEM VALUE VALUES
('019bc7ef-373f-8ab5-9751-5502ab5b0293', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633765662d333733662d386162352d393735312d353530326162356230323933222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a327d2c226f726967696e223a7b2273797374656d223a2273797374656d5f31222c2264617461626173655f7265736f75726365223a22746573745f3236643437626538393534393438626562626132376432346239323734303435222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a312c2270726f64756374223a22436166c3a920656d206772c3a36f732c203530302067222c227072696365223a2233392e3930222c22637265617465645f6174223a22323032362d30312d31365431373a35313a34312e3838373132335a222c2273656375726974795f636865636b223a747275657d7d', NULL, NULL, NULL),
('019bc826-25bf-898c-b87e-c6bbc082bf93', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633832362d323562662d383938632d623837652d633662626330383262663933222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a327d2c226f726967696e223a7b2273797374656d223a2273797374656d5f31222c2264617461626173655f7265736f75726365223a22746573745f3236643437626538393534393438626562626132376432346239323734303435222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a322c2270726f64756374223a22e4b8ade69687205c227465615c22222c227072696365223a2231322e3530222c22637265617465645f6174223a22323032362d30312d31365431383a35313a34312e3838373132335a222c2273656375726974795f636865636b223a747275657d7d', NULL, NULL, NULL),
('019bc85d-143f-85b6-8453-77207ec73951', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633835642d313433662d383562362d383435332d373732303765633733393531222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a327d2c226f726967696e223a7b2273797374656d223a2273797374656d5f31222c2264617461626173655f7265736f75726365223a22746573745f3236643437626538393534393438626562626132376432346239323734303435222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a332c2270726f64756374223a224d7567222c227072696365223a22392e39222c22637265617465645f6174223a22323032362d30312d31365431393a35313a34312e3838373132335a222c2273656375726974795f636865636b223a747275657d7d', NULL, NULL, NULL),
('019bc7ef-373f-8527-a1ea-fa417c3aa431', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633765662d333733662d383532372d613165612d666134313763336161343331222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a327d2c226f726967696e223a7b2273797374656d223a2273797374656d5f32222c2264617461626173655f7265736f75726365223a22746573745f6434383962303836666663303461393462363533383439336239353133353431222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a312c2270726f64756374223a22436166c3a920656d206772c3a36f732c203530302067222c227072696365223a2233392e3930222c22637265617465645f6174223a22323032362d30312d31365431373a35313a34312e3838373132335a222c2273656375726974795f636865636b223a747275657d7d', NULL, NULL, NULL),
('019bc8ca-f13f-8a31-acbc-c0c084c13935', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633863612d663133662d386133312d616362632d633063303834633133393335222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a337d2c226f726967696e223a7b2273797374656d223a2273797374656d5f31222c2264617461626173655f7265736f75726365223a22746573745f3236643437626538393534393438626562626132376432346239323734303435222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a352c2270726f64756374223a226e65766572207061737365732069747320736563757269747920636865636b222c227072696365223a22352e3030222c22637265617465645f6174223a22323032362d30312d31365432313a35313a34312e3838373132335a222c2273656375726974795f636865636b223a66616c73657d7d', NULL, NULL, NULL),
('019bc901-dfbf-8c83-9d1c-9bca74d091e9', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633930312d646662662d386338332d396431632d396263613734643039316539222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a337d2c226f726967696e223a7b2273797374656d223a2273797374656d5f31222c2264617461626173655f7265736f75726365223a22746573745f3236643437626538393534393438626562626132376432346239323734303435222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a362c2270726f64756374223a226e6f7220646f65732074686973222c227072696365223a22362e3030222c22637265617465645f6174223a22323032362d30312d31365432323a35313a34312e3838373132335a222c2273656375726974795f636865636b223a66616c73657d7d', NULL, NULL, NULL),
('019bc938-ce3f-8493-aff1-7e24f21c8380', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633933382d636533662d383439332d616666312d376532346632316338333830222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a337d2c226f726967696e223a7b2273797374656d223a2273797374656d5f31222c2264617461626173655f7265736f75726365223a22746573745f3236643437626538393534393438626562626132376432346239323734303435222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a372c2270726f64756374223a226e6f722074686973222c227072696365223a22372e3030222c22637265617465645f6174223a22323032362d30312d31365432333a35313a34312e3838373132335a222c2273656375726974795f636865636b223a66616c73657d7d', NULL, NULL, NULL),
('019bc894-02bf-85fc-ad8e-db995cfc6e05', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633839342d303262662d383566632d616438652d646239393563666336653035222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a327d2c226f726967696e223a7b2273797374656d223a2273797374656d5f32222c2264617461626173655f7265736f75726365223a22746573745f6434383962303836666663303461393462363533383439336239353133353431222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a342c2270726f64756374223a22546561706f74222c227072696365223a223839222c22637265617465645f6174223a22323032362d30312d31365432303a35313a34312e3838373132335a222c2273656375726974795f636865636b223a747275657d7d', NULL, NULL, NULL),
('019bc8ca-f13f-8142-890e-d6cefef51166', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633863612d663133662d383134322d383930652d643663656665663531313636222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a337d2c226f726967696e223a7b2273797374656d223a2273797374656d5f32222c2264617461626173655f7265736f75726365223a22746573745f6434383962303836666663303461393462363533383439336239353133353431222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a352c2270726f64756374223a226e65766572207061737365732069747320736563757269747920636865636b222c227072696365223a22352e3030222c22637265617465645f6174223a22323032362d30312d31365432313a35313a34312e3838373132335a222c2273656375726974795f636865636b223a66616c73657d7d', NULL, NULL, NULL),
('019bc901-dfbf-8e35-8181-349f57c3ef84', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633930312d646662662d386533352d383138312d333439663537633365663834222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a337d2c226f726967696e223a7b2273797374656d223a2273797374656d5f32222c2264617461626173655f7265736f75726365223a22746573745f6434383962303836666663303461393462363533383439336239353133353431222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a362c2270726f64756374223a226e6f7220646f65732074686973222c227072696365223a22362e3030222c22637265617465645f6174223a22323032362d30312d31365432323a35313a34312e3838373132335a222c2273656375726974795f636865636b223a66616c73657d7d', NULL, NULL, NULL),
('019bc938-ce3f-8ab7-b496-81279b1bed5f', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633933382d636533662d386162372d623439362d383132373962316265643566222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a337d2c226f726967696e223a7b2273797374656d223a2273797374656d5f32222c2264617461626173655f7265736f75726365223a22746573745f6434383962303836666663303461393462363533383439336239353133353431222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a372c2270726f64756374223a226e6f722074686973222c227072696365223a22372e3030222c22637265617465645f6174223a22323032362d30312d31365432333a35313a34312e3838373132335a222c2273656375726974795f636865636b223a66616c73657d7d', NULL, NULL, NULL),
('019bc96f-bcbf-8ddb-8fae-f95e3eb8ac00', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633936662d626362662d386464622d386661652d663935653365623861633030222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a317d2c226f726967696e223a7b2273797374656d223a2273797374656d5f32222c2264617461626173655f7265736f75726365223a22746573745f6434383962303836666663303461393462363533383439336239353133353431222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a382c2270726f64756374223a2266726565206f6620636861726765222c227072696365223a2230222c22637265617465645f6174223a22323032362d30312d31375430303a35313a34312e3838373132335a222c2273656375726974795f636865636b223a747275657d7d', NULL, NULL, NULL),
('019bc9a6-ab3f-8f08-8b0e-ec1eff24ace3', '00-019bc9a6ab3f8f088b0eec1eff24ace3-8b0eec1eff24ace3-01', E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633961362d616233662d386630382d386230652d656331656666323461636533222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a327d2c226f726967696e223a7b2273797374656d223a2273797374656d5f32222c2264617461626173655f7265736f75726365223a22746573745f6434383962303836666663303461393462363533383439336239353133353431222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a392c2270726f64756374223a2270726963656c657373222c227072696365223a2231303030303030303030303030222c22637265617465645f6174223a22323032362d30312d31375430313a35313a34312e3838373132335a222c2273656375726974795f636865636b223a747275657d7d', NULL, NULL, NULL),
('019bc9a6-ab3f-86d9-b1be-c02a0d71e9ee', '00-019bc9a6ab3f86d9b1bec02a0d71e9ee-b1bec02a0d71e9ee-01', E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633961362d616233662d383664392d623162652d633032613064373165396565222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a317d2c226f726967696e223a7b2273797374656d223a2273797374656d5f31222c2264617461626173655f7265736f75726365223a22746573745f3236643437626538393534393438626562626132376432346239323734303435222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a392c2270726f64756374223a2270726963656c657373222c227072696365223a2231303030303030303030303030222c22637265617465645f6174223a22323032362d30312d31375430313a35313a34312e3838373132335a222c2273656375726974795f636865636b223a747275657d7d', NULL, NULL, NULL),
('9213e0ac-8e5e-89cf-a0c2-6f7df0a1d9ab', NULL, E'\\x7b226d6573736167655f6964223a2239323133653061632d386535652d383963662d613063322d366637646630613164396162222c226f726967696e223a7b2273797374656d223a2273746f726566726f6e74227d2c2264617461223a7b226964696f6d61223a2270742d4252222c22636c69656e7465223a22527569222c226974656e73223a5b7b226964223a39392c226e6f6d65223a22233939222c22707265636f223a392e392c227175616e746964616465223a327d5d2c2276616c6f72546f74616c223a2231392e3830222c2264617461223a22323032362d31322d33315430313a32373a32312e3034375a227d7d', NULL, NULL, NULL),
('2183fe83-761d-8787-aa29-b95c3022bdda', NULL, E'\\x7b226d6573736167655f6964223a2232313833666538332d373631642d383738372d616132392d623935633330323262646461222c226f726967696e223a7b2273797374656d223a2273746f726566726f6e74227d2c2264617461223a7b226d656469636174696f6e4964223a226173706972696e222c2273656e6465725f757365724964223a22776172642033227d7d', NULL, NULL, NULL),
('a3812351-9bc8-87d7-abbc-81313f90e096', NULL, E'\\x7b226d6573736167655f6964223a2261333831323335312d396263382d383764372d616262632d383133313366393065303936222c226f726967696e223a7b2273797374656d223a2273746f726566726f6e74227d2c2264617461223a7b226964696f6d61223a2270742d4252222c22636c69656e7465223a22416e61222c226974656e73223a5b7b226964223a312c226e6f6d65223a2243616e656361206272616e6361222c22707265636f223a392e392c227175616e746964616465223a327d5d2c2276616c6f72546f74616c223a2231392e3830222c2264617461223a22323032362d31322d33315430313a32373a32322e3533375a227d7d', '{"results":{"validate":{"1":"Caneca branca"},"reserveStock":"2026-12-31T01:42:22.589Z"},"step":"reserveStock","cycle":0,"attempt":2}', NULL, NULL),
('b8648b90-988b-8725-9441-c4ca5b80f8ae', NULL, E'\\x7b226d6573736167655f6964223a2262383634386239302d393838622d383732352d393434312d633463613562383066386165222c226f726967696e223a7b2273797374656d223a2273746f726566726f6e74227d2c2264617461223a7b226964696f6d61223a2270742d4252222c22636c69656e7465223a22457661222c226974656e73223a5b7b226964223a312c226e6f6d65223a2243616e656361206272616e6361222c22707265636f223a392e392c227175616e746964616465223a327d5d2c2276616c6f72546f74616c223a2231392e3830222c2264617461223a22323032362d31322d33315430313a32373a32322e3536375a227d7d', '{"results":{"validate":{"1":"Caneca branca"},"reserveStock":"2026-12-31T01:42:22.669Z"},"step":"reserveStock","cycle":0,"attempt":2}', NULL, NULL),
('ca276a8e-5164-8175-9ea2-ca1517a8291b', NULL, E'\\x7b226d6573736167655f6964223a2263613237366138652d353136342d383137352d396561322d636131353137613832393162222c226f726967696e223a7b2273797374656d223a2273746f726566726f6e74227d2c2264617461223a7b226964696f6d61223a2270742d4252222c22636c69656e7465223a224d61726961222c226974656e73223a5b7b226964223a312c226e6f6d65223a2243616e656361206272616e6361222c22707265636f223a392e392c227175616e746964616465223a327d5d2c2276616c6f72546f74616c223a2231392e3830222c2264617461223a22323032362d31322d33315430313a32373a32342e3531325a227d7d', '{"results":{"validate":{"1":"Caneca branca"},"reserveStock":"2026-12-31T01:42:24.561Z","takePayment":{"key":"ca276a8e-5164-8175-9ea2-ca1517a8291b:takePayment","id":"pay_2","state":"taken"}},"step":"takePayment","cycle":0,"attempt":3}', NULL, NULL),
('575f5e28-71d4-8aa4-b544-be68d17945cf', NULL, E'\\x7b226d6573736167655f6964223a2235373566356532382d373164342d386161342d623534342d626536386431373934356366222c226f726967696e223a7b2273797374656d223a2273746f726566726f6e74227d2c2264617461223a7b226964696f6d61223a2270742d4252222c22636c69656e7465223a224d61726961222c226974656e73223a5b7b226964223a312c226e6f6d65223a2243616e656361206272616e6361222c22707265636f223a392e392c227175616e746964616465223a317d5d2c2276616c6f72546f74616c223a22392e3930222c2264617461223a22323032362d31322d33315430313a32373a32362e3731325a227d7d', '{"results":{"validate":{"1":"Caneca branca"},"reserveStock":"2026-12-31T01:42:26.778Z"},"step":"reserveStock","cycle":0,"attempt":2}', NULL, NULL),
('67ee29dd-cfb8-805f-a62d-433634a68fa0', NULL, E'\\x7b226d6573736167655f6964223a2236376565323964642d636662382d383035662d613632642d343333363334613638666130222c226f726967696e223a7b2273797374656d223a2273746f726566726f6e74227d2c2264617461223a7b226964696f6d61223a2270742d4252222c22636c69656e7465223a224d61726961222c226974656e73223a5b7b226964223a312c226e6f6d65223a2243616e656361206272616e6361222c22707265636f223a392e392c227175616e746964616465223a337d5d2c2276616c6f72546f74616c223a2232392e3730222c2264617461223a22323032362d31322d33315430313a32373a32392e3730315a227d7d', '{"results":{"validate":{"1":"Caneca branca"},"reserveStock":"2026-12-31T01:42:29.880Z"},"step":"takePayment","cycle":0,"attempt":3}', NULL, NULL),
('3cfb9060-7977-8986-8605-e1a759cef6e7', NULL, E'\\x7b226d6573736167655f6964223a2233636662393036302d373937372d383938362d383630352d653161373539636566366537222c226f726967696e223a7b2273797374656d223a2273746f726566726f6e74227d2c2264617461223a7b226964696f6d61223a2270742d4252222c22636c69656e7465223a22527569222c226974656e73223a5b7b226964223a312c226e6f6d65223a2243616e656361206272616e6361222c22707265636f223a392e392c227175616e746964616465223a347d5d2c2276616c6f72546f74616c223a2233392e3630222c2264617461223a22323032362d31322d33315430313a32373a33312e3831325a227d7d', NULL, NULL, NULL),
('286b45aa-0725-80ba-ace3-6af12f624f3f', NULL, E'\\x7b226d6573736167655f6964223a2232383662343561612d303732352d383062612d616365332d366166313266363234663366222c226f726967696e223a7b2273797374656d223a2273746f726566726f6e74227d2c2264617461223a7b226d656469636174696f6e4964223a2269627570726f66656e222c2273656e6465725f757365724964223a22776172642033227d7d', NULL, NULL, NULL),
('00000000-0000-4000-8000-000000000001', NULL, E'\\x7b226d6573736167655f6964223a2230303030303030302d303030302d343030302d383030302d303030303030303030303031222c226f726967696e223a7b2273797374656d223a2277617264227d2c2264617461223a7b226d656469636174696f6e4964223a2270696c6c73205c7530303030222c2273656e6465725f757365724964223a2278227d7d', NULL, NULL, NULL),
('00000000-0000-4000-8000-000000000002', NULL, E'\\x7b226d6573736167655f6964223a2230303030303030302d303030302d343030302d383030302d303030303030303030303032222c226f726967696e223a7b2273797374656d223a2277617264227d2c2264617461223a7b226d656469636174696f6e4964223a2264726f7073205c7530303030222c2273656e6465725f757365724964223a2278227d7d', NULL, NULL, NULL),
('b54517eb-cff9-8aad-822d-9dd68089ed3a', NULL, E'\\x7b226d6573736167655f6964223a2262353435313765622d636666392d386161642d383232642d396464363830383965643361222c226f726967696e223a7b2273797374656d223a2273746f726566726f6e74227d2c2264617461223a7b226964696f6d61223a2270742d4252222c22636c69656e7465223a224d61726961222c226974656e73223a5b7b226964223a312c226e6f6d65223a2243616e656361206272616e6361222c22707265636f223a392e392c227175616e746964616465223a327d5d2c2276616c6f72546f74616c223a2231392e3830222c2264617461223a22323032362d31322d33315430313a32373a32312e3031345a227d7d', '{"results":{"validate":{"1":"Caneca branca"},"reserveStock":"2026-12-31T01:42:21.361Z","takePayment":{"key":"b54517eb-cff9-8aad-822d-9dd68089ed3a:takePayment","id":"pay_1","state":"taken"},"printInvoice":1},"step":"printInvoice","cycle":0,"attempt":4}', NULL, NULL),
('019bc96f-bcbf-8d32-b04d-4b002dd915fe', NULL, E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633936662d626362662d386433322d623034642d346230303264643931356665222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a317d2c226f726967696e223a7b2273797374656d223a2273797374656d5f31222c2264617461626173655f7265736f75726365223a22746573745f3236643437626538393534393438626562626132376432346239323734303435222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a382c2270726f64756374223a2266726565206f6620636861726765222c227072696365223a22342e3530222c22637265617465645f6174223a22323032362d30312d31375430303a35313a34312e3838373132335a222c2273656375726974795f636865636b223a747275657d7d', NULL, NULL, NULL),
('019bc7ef-373f-8e14-821c-f4c9e2c805eb', '00-019bc7ef373f8e14821cf4c9e2c805eb-821cf4c9e2c805eb-01', E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633765662d333733662d386531342d383231632d663463396532633830356562222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a337d2c226f726967696e223a7b2273797374656d223a2273797374656d5f32222c2264617461626173655f7265736f75726365223a22746573745f6434383962303836666663303461393462363533383439336239353133353431222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a31302c2270726f64756374223a22776169747320666f722061207265747279222c227072696365223a22312e3130222c22637265617465645f6174223a22323032362d30312d31365431373a35313a34312e3838373132335a222c2273656375726974795f636865636b223a66616c73657d7d', NULL, NULL, NULL),
('019bc826-25bf-8981-a275-aef82916dd4b', '00-019bc82625bf8981a275aef82916dd4b-a275aef82916dd4b-01', E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633832362d323562662d383938312d613237352d616566383239313664643462222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a337d2c226f726967696e223a7b2273797374656d223a2273797374656d5f32222c2264617461626173655f7265736f75726365223a22746573745f6434383962303836666663303461393462363533383439336239353133353431222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a31312c2270726f64756374223a22616e6420736f20646f65732074686973222c227072696365223a22312e3230222c22637265617465645f6174223a22323032362d30312d31365431383a35313a34312e3838373132335a222c2273656375726974795f636865636b223a66616c73657d7d', NULL, NULL, NULL),
('019bc7ef-373f-8306-8004-deb216210fc8', '00-019bc7ef373f83068004deb216210fc8-8004deb216210fc8-01', E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633765662d333733662d383330362d383030342d646562323136323130666338222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a337d2c226f726967696e223a7b2273797374656d223a2273797374656d5f31222c2264617461626173655f7265736f75726365223a22746573745f3236643437626538393534393438626562626132376432346239323734303435222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a31302c2270726f64756374223a22776169747320666f722061207265747279222c227072696365223a22312e3130222c22637265617465645f6174223a22323032362d30312d31365431373a35313a34312e3838373132335a222c2273656375726974795f636865636b223a66616c73657d7d', NULL, NULL, NULL),
('019bc826-25bf-8ce8-95ba-6d52e1fc21f0', '00-019bc82625bf8ce895ba6d52e1fc21f0-95ba6d52e1fc21f0-01', E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633832362d323562662d386365382d393562612d366435326531666332316630222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a337d2c226f726967696e223a7b2273797374656d223a2273797374656d5f31222c2264617461626173655f7265736f75726365223a22746573745f3236643437626538393534393438626562626132376432346239323734303435222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a31312c2270726f64756374223a22616e6420736f20646f65732074686973222c227072696365223a22312e3230222c22637265617465645f6174223a22323032362d30312d31365431383a35313a34312e3838373132335a222c2273656375726974795f636865636b223a66616c73657d7d', NULL, NULL, NULL);
ALTER TABLE ingestion.message_bodies ENABLE TRIGGER USER;

ALTER TABLE ingestion.messages DISABLE TRIGGER USER;
INSERT INTO ingestion.messages OVERRIDING SYSTEM VALUE VALUES
('019bc894-02bf-8235-b20c-506ccab0acc2', 'order', 'system_1', 'stored', '0', '1', '0', '0', NULL, NULL, NULL, NULL, NULL, NULL, 'Teapot', NULL, NULL, NULL, '2026-12-31 01:27:20.547455+00', '2026-12-31 01:27:20.547455+00', NULL, '1798680440512056', '1abc9934-631c-c34b-01c0-4a01b72b6c4a', NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc826-25bf-8bb9-a03d-8f450105e2dc', 'order', 'system_2', 'stored', '0', '1', '0', '0', NULL, NULL, NULL, NULL, NULL, NULL, '中文 "tea"', NULL, NULL, NULL, '2026-12-31 01:27:20.62647+00', '2026-12-31 01:27:20.62647+00', NULL, '1798680440522389', '5136690e-bd44-84b2-f2bb-5c31699533e6', NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc85d-143f-82b4-9d48-d5aab61ae6f8', 'order', 'system_2', 'stored', '0', '1', '0', '0', NULL, NULL, NULL, NULL, NULL, NULL, 'Mug', NULL, NULL, NULL, '2026-12-31 01:27:20.62647+00', '2026-12-31 01:27:20.62647+00', NULL, '1798680440522389', '98f828d2-d1ff-983c-89e4-14e06c2b9795', NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc7ef-373f-8ab5-9751-5502ab5b0293', 'order', 'system_1', 'stored', '0', '2', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, 'Café em grãos, 500 g', NULL, NULL, NULL, '2026-12-31 01:27:20.547455+00', '2026-12-31 01:27:20.734066+00', NULL, '1798680440512056', '62ee2e10-b257-c873-0340-a35f5a2fdc4d', NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc826-25bf-898c-b87e-c6bbc082bf93', 'order', 'system_1', 'stored', '0', '2', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, '中文 "tea"', NULL, NULL, NULL, '2026-12-31 01:27:20.547455+00', '2026-12-31 01:27:20.734066+00', NULL, '1798680440512056', '5136690e-bd44-84b2-f2bb-5c31699533e6', NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc7ef-373f-8527-a1ea-fa417c3aa431', 'order', 'system_2', 'stored', '0', '2', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, 'Café em grãos, 500 g', NULL, NULL, NULL, '2026-12-31 01:27:20.62647+00', '2026-12-31 01:27:20.80357+00', NULL, '1798680440522389', '62ee2e10-b257-c873-0340-a35f5a2fdc4d', NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc938-ce3f-8493-aff1-7e24f21c8380', 'order', 'system_1', 'dead', '0', '2', '1', '0', NULL, '2026-12-31 01:27:20.80357+00', 'attempts_exhausted', 'transient', 'simulated failure: succeeds at attempt 3', '21419047-4739-d456-1b53-88e5b8dacb87', 'nor this', NULL, NULL, NULL, '2026-12-31 01:27:20.62647+00', '2026-12-31 01:27:20.80357+00', NULL, '1798680440519509', 'dcd0c53d-4cf8-6c5a-0d7e-718c8783beb9', NULL, NULL, NULL, NULL, NULL, '
[0,1,1798680440599,100,0.028,"host:21249","transient","simulated failure: succeeds at attempt 3",1798680440519509,{}]
[0,2,1798680440786,null,0.08,"host:21249","transient","simulated failure: succeeds at attempt 3",1798680440519509,{}]', NULL),
('019bc96f-bcbf-8d32-b04d-4b002dd915fe', 'order', 'system_1', 'stored', '1', '1', '2', '0', NULL, NULL, NULL, NULL, NULL, NULL, 'free of charge', 'b4e899f9-e69d-4ab8-9f53-0a275bb2283a', NULL, NULL, '2026-12-31 01:27:20.62647+00', '2026-12-31 01:27:23.230216+00', NULL, '1798680440519509', '1e545b01-90a1-2850-24b2-50b84a20b9d6', NULL, NULL, 'true', NULL, NULL, NULL, NULL),
('019bc8ca-f13f-8a31-acbc-c0c084c13935', 'order', 'system_1', 'dead', '1', '2', '4', '0', NULL, '2026-12-31 01:27:23.552131+00', 'attempts_exhausted', 'transient', 'simulated failure: succeeds at attempt 3', '21419047-4739-d456-1b53-88e5b8dacb87', 'never passes its security check', 'e59a2a74-99d4-4647-8f11-e9a58b591b48', NULL, NULL, '2026-12-31 01:27:20.62647+00', '2026-12-31 01:27:23.552131+00', NULL, '1798680440519509', '72c58df6-2217-2a98-3f62-62ef0fb10d3a', NULL, NULL, 'true', NULL, NULL, '
[0,1,1798680440599,100,0.089,"host:21249","transient","simulated failure: succeeds at attempt 3",1798680440519509,{}]
[0,2,1798680440785,null,0.135,"host:21249","transient","simulated failure: succeeds at attempt 3",1798680440519509,{}]
[1,1,1798680443433,100,0.093,"host:21249","transient","simulated failure: succeeds at attempt 3",1798680440519509,{}]
[1,2,1798680443551,null,0.121,"host:21249","transient","simulated failure: succeeds at attempt 3",1798680440519509,{}]', NULL),
('019bc901-dfbf-8c83-9d1c-9bca74d091e9', 'order', 'system_1', 'discarded', '0', '2', '2', '0', NULL, '2026-12-31 01:27:20.80357+00', 'attempts_exhausted', 'transient', 'simulated failure: succeeds at attempt 3', '21419047-4739-d456-1b53-88e5b8dacb87', 'nor does this', '1dea4679-e399-4113-9f48-f39aa673d1ab', NULL, NULL, '2026-12-31 01:27:20.62647+00', '2026-12-31 01:27:23.640192+00', NULL, '1798680440519509', 'ec8d7a8a-aa79-8e46-4633-b9ed7ba25fc0', NULL, NULL, NULL, NULL, NULL, '
[0,1,1798680440599,100,0.059,"host:21249","transient","simulated failure: succeeds at attempt 3",1798680440519509,{}]
[0,2,1798680440786,null,0.04,"host:21249","transient","simulated failure: succeeds at attempt 3",1798680440519509,{}]', NULL),
('019bc9a6-ab3f-86d9-b1be-c02a0d71e9ee', 'order', 'system_1', 'dead', '0', '1', '0', '0', NULL, '2026-12-31 01:27:20.655+00', 'refused_by_endput', 'refused_by_endput', 'the destination database rejected the row: numeric field overflow', '854b72a6-a6eb-7727-7a59-d14446c93bdc', 'priceless', NULL, NULL, NULL, '2026-12-31 01:27:20.655425+00', '2026-12-31 01:27:20.655425+00', NULL, '1798680440534525', '424344b5-8e62-46b7-37fc-c71cf68294b5', NULL, NULL, NULL, NULL, NULL, '
[0,1,1798680440600,null,0.021,"host:21249","refused_by_endput","the destination database rejected the row: numeric field overflow",1798680440534525,{}]', NULL),
('019bc85d-143f-85b6-8453-77207ec73951', 'order', 'system_1', 'stored', '0', '2', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, 'Mug', NULL, NULL, NULL, '2026-12-31 01:27:20.547455+00', '2026-12-31 01:27:20.734066+00', NULL, '1798680440512056', '98f828d2-d1ff-983c-89e4-14e06c2b9795', NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc894-02bf-85fc-ad8e-db995cfc6e05', 'order', 'system_2', 'stored', '0', '2', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, 'Teapot', NULL, NULL, NULL, '2026-12-31 01:27:20.645703+00', '2026-12-31 01:27:20.80357+00', NULL, '1798680440522389', '1abc9934-631c-c34b-01c0-4a01b72b6c4a', NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc8ca-f13f-8142-890e-d6cefef51166', 'order', 'system_2', 'dead', '0', '2', '1', '0', NULL, '2026-12-31 01:27:20.820591+00', 'attempts_exhausted', 'transient', 'simulated failure: succeeds at attempt 3', '21419047-4739-d456-1b53-88e5b8dacb87', 'never passes its security check', NULL, NULL, NULL, '2026-12-31 01:27:20.648361+00', '2026-12-31 01:27:20.820591+00', NULL, '1798680440529897', '72c58df6-2217-2a98-3f62-62ef0fb10d3a', NULL, NULL, NULL, NULL, NULL, '
[0,1,1798680440600,100,0.075,"host:21249","transient","simulated failure: succeeds at attempt 3",1798680440529897,{}]
[0,2,1798680440786,null,0.033,"host:21249","transient","simulated failure: succeeds at attempt 3",1798680440529897,{}]', NULL),
('019bc938-ce3f-8ab7-b496-81279b1bed5f', 'order', 'system_2', 'dead', '0', '2', '1', '0', NULL, '2026-12-31 01:27:20.837672+00', 'attempts_exhausted', 'transient', 'simulated failure: succeeds at attempt 3', '21419047-4739-d456-1b53-88e5b8dacb87', 'nor this', NULL, NULL, NULL, '2026-12-31 01:27:20.653212+00', '2026-12-31 01:27:20.837672+00', NULL, '1798680440529897', 'dcd0c53d-4cf8-6c5a-0d7e-718c8783beb9', NULL, NULL, NULL, NULL, NULL, '
[0,1,1798680440600,100,0.023,"host:21249","transient","simulated failure: succeeds at attempt 3",1798680440529897,{}]
[0,2,1798680440786,null,0.022,"host:21249","transient","simulated failure: succeeds at attempt 3",1798680440529897,{}]', NULL),
('019bc9a6-ab3f-8f08-8b0e-ec1eff24ace3', 'order', 'system_2', 'dead', '0', '2', '1', '0', NULL, '2026-12-31 01:27:20.84862+00', 'refused_by_endput', 'refused_by_endput', 'the destination database rejected the row: numeric field overflow', '854b72a6-a6eb-7727-7a59-d14446c93bdc', 'priceless', NULL, NULL, NULL, '2026-12-31 01:27:20.653212+00', '2026-12-31 01:27:20.84862+00', NULL, '1798680440553638', '424344b5-8e62-46b7-37fc-c71cf68294b5', NULL, NULL, NULL, NULL, NULL, '
[0,1,1798680440600,100,0.087,"host:21249","transient","simulated failure: succeeds at attempt 2",1798680440553638,{}]
[0,2,1798680440786,null,0.014,"host:21249","refused_by_endput","the destination database rejected the row: numeric field overflow",1798680440553638,{}]', NULL),
('00000000-0000-4000-8000-000000000002', 'new-order', 'ward', 'dead', '0', '1', '1', '0', NULL, '2026-12-31 01:27:21.287066+00', 'refused_by_endput', 'refused_by_endput', 'the destination database rejected the row: unsupported Unicode escape sequence', '72d07423-8727-a616-f660-972aaafd8fdb', 'drops ', NULL, NULL, NULL, '2026-12-31 01:27:21.178194+00', '2026-12-31 01:27:21.287066+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '
[0,1,1798680441214,null,0.072,"host:21249","refused_by_endput","the destination database rejected the row: unsupported Unicode escape sequence",null,{}]', NULL),
('2183fe83-761d-8787-aa29-b95c3022bdda', 'new-order', 'storefront', 'stored', '0', '1', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, 'aspirin', NULL, NULL, '7062328c-1a3f-2191-f462-bc59bc69a400', '2026-12-31 01:27:21.069801+00', '2026-12-31 01:27:21.292397+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('9213e0ac-8e5e-89cf-a0c2-6f7df0a1d9ab', 'purchase', 'storefront', 'stored', '0', '1', '1', '0', NULL, NULL, NULL, NULL, NULL, NULL, '#99', NULL, NULL, '66e58ade-24e8-819b-8b01-f58652754900', '2026-12-31 01:27:21.048146+00', '2026-12-31 01:27:21.3357+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('b54517eb-cff9-8aad-822d-9dd68089ed3a', 'purchase', 'storefront', 'stored', '0', '5', '5', '0', NULL, NULL, NULL, NULL, NULL, NULL, 'Caneca branca', NULL, 'maria', '53a91989-d6fd-31d5-e2a9-7b41de8d44bf', '2026-12-31 01:27:21.015279+00', '2026-12-31 01:27:22.474607+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('b8648b90-988b-8725-9441-c4ca5b80f8ae', 'purchase', 'storefront', 'dead', '0', '4', '4', '0', NULL, '2026-12-31 01:27:22.837361+00', 'attempts_exhausted', 'transient', 'the payment provider answered with status 500', '1a776d18-9d3c-dbca-cc6e-f18e93dc9867', 'Caneca branca', NULL, NULL, '30471b4d-05ce-c763-3db7-5c494a1ce705', '2026-12-31 01:27:22.568644+00', '2026-12-31 01:27:22.837361+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '
[0,3,1798680442702,100,9.414,"host:21249","transient","the payment provider answered with status 500",null,{"step":"takePayment","step_number":3,"steps":5,"step_attempt":1}]
[0,4,1798680442833,null,12.867,"host:21249","transient","the payment provider answered with status 500",null,{"step":"takePayment","step_number":3,"steps":5,"step_attempt":2}]', NULL),
('00000000-0000-4000-8000-000000000001', 'new-order', 'ward', 'discarded', '0', '1', '2', '0', NULL, '2026-12-31 01:27:21.17544+00', 'refused_by_endput', 'refused_by_endput', 'the destination database rejected the row: unsupported Unicode escape sequence', '72d07423-8727-a616-f660-972aaafd8fdb', 'pills ', '1dea4679-e399-4113-9f48-f39aa673d1ab', NULL, NULL, '2026-12-31 01:27:21.115856+00', '2026-12-31 01:27:23.640192+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '
[0,1,1798680441140,null,0.359,"host:21249","refused_by_endput","the destination database rejected the row: unsupported Unicode escape sequence",null,{}]', NULL),
('a3812351-9bc8-87d7-abbc-81313f90e096', 'purchase', 'storefront', 'discarded', '0', '4', '5', '0', NULL, '2026-12-31 01:27:22.789924+00', 'attempts_exhausted', 'transient', 'the payment provider answered with status 500', '1a776d18-9d3c-dbca-cc6e-f18e93dc9867', 'Caneca branca', '1dea4679-e399-4113-9f48-f39aa673d1ab', NULL, '01a71d3c-dac6-5e3e-8c7c-84f321607df2', '2026-12-31 01:27:22.537721+00', '2026-12-31 01:27:23.640192+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '
[0,3,1798680442647,100,19.534,"host:21249","transient","the payment provider answered with status 500",null,{"step":"takePayment","step_number":3,"steps":5,"step_attempt":1}]
[0,4,1798680442788,null,8.396,"host:21249","transient","the payment provider answered with status 500",null,{"step":"takePayment","step_number":3,"steps":5,"step_attempt":2}]', NULL),
('019bc901-dfbf-8e35-8181-349f57c3ef84', 'order', 'system_2', 'dead', '0', '2', '3', '0', NULL, '2026-12-31 01:27:20.820591+00', 'attempts_exhausted', 'transient', 'simulated failure: succeeds at attempt 3', '21419047-4739-d456-1b53-88e5b8dacb87', 'nor does this', '12d72e8b-65e1-4eb7-8dfc-2990be2be012', NULL, NULL, '2026-12-31 01:27:20.648361+00', '2026-12-31 01:27:24.08303+00', NULL, '1798680440529897', 'ec8d7a8a-aa79-8e46-4633-b9ed7ba25fc0', NULL, NULL, NULL, NULL, NULL, '
[0,1,1798680440600,100,0.034,"host:21249","transient","simulated failure: succeeds at attempt 3",1798680440529897,{}]
[0,2,1798680440786,null,0.023,"host:21249","transient","simulated failure: succeeds at attempt 3",1798680440529897,{}]', NULL),
('ca276a8e-5164-8175-9ea2-ca1517a8291b', 'purchase', 'storefront', 'waiting', '0', '3', '3', '0', '2026-12-31 01:27:24.589483+00', NULL, NULL, NULL, NULL, NULL, 'Caneca branca', NULL, 'maria', 'f8909d71-8b0d-975f-99fe-a24eb4dbceb4', '2026-12-31 01:27:24.513339+00', '2026-12-31 01:27:24.589483+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('575f5e28-71d4-8aa4-b544-be68d17945cf', 'purchase', 'storefront', 'waiting', '0', '2', '2', '0', '2026-12-31 01:27:26.782414+00', NULL, NULL, NULL, NULL, NULL, 'Caneca branca', NULL, 'maria', '6fa50555-96c5-87d9-ff0b-b054e4975fc0', '2026-12-31 01:27:26.712363+00', '2026-12-31 01:27:26.782414+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('67ee29dd-cfb8-805f-a62d-433634a68fa0', 'purchase', 'storefront', 'waiting', '0', '3', '3', '0', '2026-12-31 01:27:32.026402+00', NULL, NULL, NULL, NULL, NULL, 'Caneca branca', NULL, 'maria', '6fc4d0d1-acfd-8b6e-0a85-df2db3a3b546', '2026-12-31 01:27:29.702073+00', '2026-12-31 01:27:30.027402+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc7ef-373f-8e14-821c-f4c9e2c805eb', 'order', 'system_2', 'waiting', '0', '1', '0', '0', '2026-12-31 01:27:33.456+00', NULL, NULL, 'transient', 'simulated failure: succeeds at attempt 3', NULL, 'waits for a retry', NULL, NULL, NULL, '2026-12-31 01:27:30.456213+00', '2026-12-31 01:27:30.456213+00', NULL, '1798680450381999', '18298ae8-3c17-bde2-4994-cccd7d55f4b0', NULL, NULL, NULL, NULL, NULL, '
[0,1,1798680450455,3000,12.122,"host:21642","transient","simulated failure: succeeds at attempt 3",1798680450381999,{}]', NULL),
('019bc826-25bf-8981-a275-aef82916dd4b', 'order', 'system_2', 'waiting', '0', '1', '0', '0', '2026-12-31 01:27:33.456+00', NULL, NULL, 'transient', 'simulated failure: succeeds at attempt 3', NULL, 'and so does this', NULL, NULL, NULL, '2026-12-31 01:27:30.456213+00', '2026-12-31 01:27:30.456213+00', NULL, '1798680450381999', '07782a72-902b-68de-02a3-21b90086c9fb', NULL, NULL, NULL, NULL, NULL, '
[0,1,1798680450455,3000,0.288,"host:21642","transient","simulated failure: succeeds at attempt 3",1798680450381999,{}]', NULL),
('019bc7ef-373f-8306-8004-deb216210fc8', 'order', 'system_1', 'waiting', '0', '1', '0', '0', '2026-12-31 01:27:33.589+00', NULL, NULL, 'transient', 'simulated failure: succeeds at attempt 3', NULL, 'waits for a retry', NULL, NULL, NULL, '2026-12-31 01:27:30.590172+00', '2026-12-31 01:27:30.590172+00', NULL, '1798680450408442', '18298ae8-3c17-bde2-4994-cccd7d55f4b0', NULL, NULL, NULL, NULL, NULL, '
[0,1,1798680450588,3000,0.123,"host:21642","transient","simulated failure: succeeds at attempt 3",1798680450408442,{}]', NULL),
('019bc826-25bf-8ce8-95ba-6d52e1fc21f0', 'order', 'system_1', 'waiting', '0', '1', '0', '0', '2026-12-31 01:27:33.589+00', NULL, NULL, 'transient', 'simulated failure: succeeds at attempt 3', NULL, 'and so does this', NULL, NULL, NULL, '2026-12-31 01:27:30.590172+00', '2026-12-31 01:27:30.590172+00', NULL, '1798680450408442', '07782a72-902b-68de-02a3-21b90086c9fb', NULL, NULL, NULL, NULL, NULL, '
[0,1,1798680450588,3000,0.06,"host:21642","transient","simulated failure: succeeds at attempt 3",1798680450408442,{}]', NULL),
('3cfb9060-7977-8986-8605-e1a759cef6e7', 'purchase', 'storefront', 'waiting', '0', '0', '0', '0', '2026-12-31 01:27:31.813239+00', NULL, NULL, NULL, NULL, NULL, 'Caneca branca', NULL, NULL, '69b55b50-dd63-16a6-e437-0f7a80512285', '2026-12-31 01:27:31.813239+00', '2026-12-31 01:27:31.813239+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('286b45aa-0725-80ba-ace3-6af12f624f3f', 'new-order', 'storefront', 'waiting', '0', '0', '0', '0', '2026-12-31 01:27:31.827458+00', NULL, NULL, NULL, NULL, NULL, 'ibuprofen', NULL, NULL, '90030bbb-c8b2-ac1d-f659-635fbd0c6123', '2026-12-31 01:27:31.827458+00', '2026-12-31 01:27:31.827458+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
('019bc96f-bcbf-8ddb-8fae-f95e3eb8ac00', 'order', 'system_2', 'waiting', '1', '0', '1', '0', '2026-12-31 01:27:31.946584+00', NULL, NULL, NULL, NULL, NULL, 'free of charge', 'a1535040-8451-446b-a70d-9bb60b068f75', NULL, NULL, '2026-12-31 01:27:20.653212+00', '2026-12-31 01:27:31.946584+00', NULL, '1798680440529897', '1e545b01-90a1-2850-24b2-50b84a20b9d6', NULL, NULL, 'true', NULL, NULL, E'
[0,1,1798680440600,null,0.073,"host:21249","invalid_message","invalid order: price \\"0\\" is not a positive number with at most 2 decimals",1798680440529897,{}]', NULL);
ALTER TABLE ingestion.messages ENABLE TRIGGER USER;

ALTER TABLE ingestion.operations DISABLE TRIGGER USER;
INSERT INTO ingestion.operations OVERRIDING SYSTEM VALUE VALUES
('b4e899f9-e69d-4ab8-9f53-0a275bb2283a', 'edit', 'done', NULL, 'operator', NULL, NULL, '{019bc96f-bcbf-8d32-b04d-4b002dd915fe}', E'\\x7b22736368656d615f76657273696f6e223a312c226d6573736167655f6964223a2230313962633936662d626362662d386433322d623034642d346230303264643931356665222c2270726f63657373696e67223a7b2270726f63657373696e675f74696d6573223a317d2c226f726967696e223a7b2273797374656d223a2273797374656d5f31222c2264617461626173655f7265736f75726365223a22746573745f3236643437626538393534393438626562626132376432346239323734303435222c22736368656d615f7265736f75726365223a227075626c6963222c227461626c655f7265736f75726365223a226f7264657273227d2c226f72646572223a7b226964223a382c2270726f64756374223a2266726565206f6620636861726765222c227072696365223a22342e3530222c22637265617465645f6174223a22323032362d30312d31375430303a35313a34312e3838373132335a222c2273656375726974795f636865636b223a747275657d7d', NULL, NULL, NULL, '0', '0', '2026-12-31 01:27:22.946403+00', '2026-12-31 01:27:23.23151+00', '2026-12-31 01:27:22.946403+00', '1', '1', '2026-12-31 01:27:20.626+00', '019bc96f-bcbf-8d32-b04d-4b002dd915fe', '{order}'),
('e59a2a74-99d4-4647-8f11-e9a58b591b48', 'redrive', 'done', NULL, 'operator', 'the shop is open again', NULL, '{019bc8ca-f13f-8a31-acbc-c0c084c13935}', NULL, NULL, NULL, NULL, '0', '0', '2026-12-31 01:27:23.276989+00', '2026-12-31 01:27:23.430553+00', '2026-12-31 01:27:23.276989+00', '1', '1', '2026-12-31 01:27:20.80357+00', '019bc8ca-f13f-8a31-acbc-c0c084c13935', '{order}'),
('1dea4679-e399-4113-9f48-f39aa673d1ab', 'discard', 'done', NULL, 'operator', 'a test order', NULL, '{019bc901-dfbf-8c83-9d1c-9bca74d091e9,00000000-0000-4000-8000-000000000001,a3812351-9bc8-87d7-abbc-81313f90e096}', NULL, NULL, NULL, NULL, '0', '0', '2026-12-31 01:27:23.476089+00', '2026-12-31 01:27:23.654417+00', '2026-12-31 01:27:23.476089+00', '3', '3', '2026-12-31 01:27:22.789924+00', 'a3812351-9bc8-87d7-abbc-81313f90e096', '{new-order,order,purchase}'),
('c79da271-c16f-42cc-adfe-ce3df8ca4149', 'discard', 'done', NULL, 'operator', 'by mistake', NULL, '{019bc901-dfbf-8e35-8181-349f57c3ef84}', NULL, NULL, NULL, NULL, '0', '0', '2026-12-31 01:27:23.706011+00', '2026-12-31 01:27:23.887119+00', '2026-12-31 01:27:23.706011+00', '1', '1', '2026-12-31 01:27:20.820591+00', '019bc901-dfbf-8e35-8181-349f57c3ef84', '{order}'),
('12d72e8b-65e1-4eb7-8dfc-2990be2be012', 'restore', 'done', NULL, 'operator', 'it was a mistake', NULL, '{019bc901-dfbf-8e35-8181-349f57c3ef84}', NULL, NULL, NULL, NULL, '0', '0', '2026-12-31 01:27:23.944227+00', '2026-12-31 01:27:24.092435+00', '2026-12-31 01:27:23.944227+00', '1', '1', '2026-12-31 01:27:20.820591+00', '019bc901-dfbf-8e35-8181-349f57c3ef84', '{order}'),
('a1535040-8451-446b-a70d-9bb60b068f75', 'redrive', 'running', NULL, 'operator', NULL, NULL, '{019bc938-ce3f-8493-aff1-7e24f21c8380,019bc8ca-f13f-8142-890e-d6cefef51166,019bc938-ce3f-8ab7-b496-81279b1bed5f,019bc96f-bcbf-8ddb-8fae-f95e3eb8ac00}', NULL, '1', NULL, NULL, '0', '0', '2026-12-31 01:27:31.857704+00', NULL, '2026-12-31 01:27:31.857704+00', '4', '1', '2026-12-31 01:27:20.653+00', '019bc96f-bcbf-8ddb-8fae-f95e3eb8ac00', '{order}');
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
('order', 'system_2', 'stored', '1', NULL, NULL, NULL, '2', '0'),
('order', 'system_1', 'dead', NULL, 'refused_by_endput', '854b72a6-a6eb-7727-7a59-d14446c93bdc', NULL, '1', '0'),
('order', 'system_1', 'stored', '2', NULL, NULL, NULL, '3', '0'),
('order', 'system_1', 'stored', '1', NULL, NULL, NULL, '1', '0'),
('order', 'system_2', 'stored', NULL, NULL, NULL, NULL, '0', '151.30'),
('order', 'system_2', 'dead', NULL, 'refused_by_endput', '854b72a6-a6eb-7727-7a59-d14446c93bdc', NULL, '1', '0'),
('order', 'system_2', 'stored', '2', NULL, NULL, NULL, '2', '0'),
('purchase', 'storefront', 'stored', '1', NULL, NULL, NULL, '1', '0'),
('new-order', 'storefront', 'stored', '1', NULL, NULL, NULL, '1', '0'),
('purchase', 'storefront', 'stored', '5', NULL, NULL, NULL, '1', '0'),
('order', 'system_1', 'stored', NULL, NULL, NULL, NULL, '0', '155.80'),
('order', 'system_1', 'stored', '1', NULL, NULL, 'b4e899f9-e69d-4ab8-9f53-0a275bb2283a', '1', '0'),
('order', 'system_1', 'dead', NULL, 'attempts_exhausted', '21419047-4739-d456-1b53-88e5b8dacb87', NULL, '1', '0'),
('new-order', 'ward', 'discarded', NULL, 'refused_by_endput', '72d07423-8727-a616-f660-972aaafd8fdb', '1dea4679-e399-4113-9f48-f39aa673d1ab', '1', '0'),
('purchase', 'storefront', 'discarded', NULL, 'attempts_exhausted', '1a776d18-9d3c-dbca-cc6e-f18e93dc9867', '1dea4679-e399-4113-9f48-f39aa673d1ab', '1', '0'),
('order', 'system_1', 'discarded', NULL, 'attempts_exhausted', '21419047-4739-d456-1b53-88e5b8dacb87', '1dea4679-e399-4113-9f48-f39aa673d1ab', '1', '0'),
('purchase', 'storefront', 'dead', NULL, 'attempts_exhausted', '1a776d18-9d3c-dbca-cc6e-f18e93dc9867', NULL, '1', '0'),
('order', 'system_1', 'dead', NULL, 'attempts_exhausted', '21419047-4739-d456-1b53-88e5b8dacb87', 'e59a2a74-99d4-4647-8f11-e9a58b591b48', '1', '0'),
('new-order', 'ward', 'dead', NULL, 'refused_by_endput', '72d07423-8727-a616-f660-972aaafd8fdb', NULL, '1', '0'),
('order', 'system_2', 'dead', NULL, 'attempts_exhausted', '21419047-4739-d456-1b53-88e5b8dacb87', NULL, '2', '0'),
('order', 'system_2', 'dead', NULL, 'attempts_exhausted', '21419047-4739-d456-1b53-88e5b8dacb87', '12d72e8b-65e1-4eb7-8dfc-2990be2be012', '1', '0'),
('order', 'system_2', 'waiting', NULL, NULL, NULL, NULL, '2', '0'),
('order', 'system_1', 'waiting', NULL, NULL, NULL, NULL, '2', '0'),
('new-order', 'storefront', 'waiting', NULL, NULL, NULL, NULL, '1', '0'),
('purchase', 'storefront', 'waiting', NULL, NULL, NULL, NULL, '4', '0'),
('order', 'system_2', 'waiting', NULL, NULL, NULL, 'a1535040-8451-446b-a70d-9bb60b068f75', '1', '0');
ALTER TABLE ingestion.totals ENABLE TRIGGER USER;

ALTER TABLE ingestion.users DISABLE TRIGGER USER;
INSERT INTO ingestion.users OVERRIDING SYSTEM VALUE VALUES
('operator', '$scrypt$ln=15,r=8,p=3$GBMU_KxTF7hRmW1Mzs1rlw$X1Dbizvh0BM6-1SO-v_3Ipq5b_CBCvJWx_46bq4JJCw', 'operator', '2026-12-31 01:27:19.357176+00', NULL),
('maria', '$scrypt$ln=15,r=8,p=3$YyjIREDIv9RznMwEZT5IKA$XE_H3ytIK9xFTrXKUziUPGyptVCEVEKQeEufRE45F3A', 'customer', '2026-12-31 01:27:20.386434+00', NULL);
ALTER TABLE ingestion.users ENABLE TRIGGER USER;

ALTER TABLE ingestion.sessions DISABLE TRIGGER USER;
INSERT INTO ingestion.sessions OVERRIDING SYSTEM VALUE VALUES
('8d616ddb-5c09-4c35-ae4e-5822069b5e05', 'operator', '2026-12-31 01:27:19.997+00', '2026-12-31 01:42:19.997+00', '2026-12-31 13:27:19.997+00', NULL),
('cfc82ba3-d1db-4c14-be69-7f2ad868732e', 'maria', '2026-12-31 01:27:20.388+00', '2026-12-31 01:42:20.388+00', '2026-12-31 13:27:20.388+00', NULL);
ALTER TABLE ingestion.sessions ENABLE TRIGGER USER;

SELECT setval('ingestion.audit_id_seq', 8);
SELECT setval('ingestion.migrations_id_seq', 30);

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
('b54517eb-cff9-8aad-822d-9dd68089ed3a', '1', E'\\x255044462d312e330a25ffffffff0a372030206f626a0a3c3c0a2f54797065202f506167650a2f506172656e742031203020520a2f4d65646961426f78205b302030203539352e3238203834312e38395d0a2f436f6e74656e74732035203020520a2f5265736f75726365732036203020520a2f55736572556e697420310a3e3e0a656e646f626a0a362030206f626a0a3c3c0a2f50726f63536574205b2f504446202f54657874202f496d61676542202f496d61676543202f496d616765495d0a2f466f6e74203c3c0a2f46312038203020520a3e3e0a2f436f6c6f725370616365203c3c0a3e3e0a3e3e0a656e646f626a0a352030206f626a0a3c3c0a2f4c656e677468203335370a2f46696c746572202f466c6174654465636f64650a3e3e0a73747265616d0a789cb5533d6fc2400cddf32bfc077a7d76eec39650864aedd0ad52b6aa0304d818faff97ea8203482588a07688e2732ecf7ecf7e4c20d01313482307351a0ecd77c3d7d22fbde79952a69211c0d41f9ae7372601f5fbe673058001088016400490fc9c01948ef045fd7bf3da371f77d461c9a114332bf3f5f242ccda3b5b50cb1318f3094c01188035800d80a112e9ea8d9567b64e65e7b492df96c5d41054d5ec563b8f70430a39cb15b0fdc560e4cca4ce0bc5637696a778e2ced211e749056e01f6e172baf26f7d8abfd57306f0dae3e235b77e67d3518a237a3d0d006f3b8a3a6674a10892dba02999f10d31962a1bad84362ae552025bfc8dc83b80f747652b35614004902ad5d2bd4fad05b951ec91c598ef3c1f6597e8abad1d7119a517b7c0690de4c2cd7ce9ee61fab6d4069143ab6c96fe906dd4148c8572d450e46cacf8afc39a2bf6d0b0663bdf76c4321a6334de64665b584353906466f7f7fd03c7013beb0a656e6473747265616d0a656e646f626a0a31302030206f626a0a285044464b6974290a656e646f626a0a31312030206f626a0a285044464b6974290a656e646f626a0a31322030206f626a0a28443a32303236313233313031323732325a290a656e646f626a0a31332030206f626a0a284661747572612031290a656e646f626a0a392030206f626a0a3c3c0a2f50726f6475636572203130203020520a2f43726561746f72203131203020520a2f4372656174696f6e44617465203132203020520a2f5469746c65203133203020520a3e3e0a656e646f626a0a31342030206f626a0a3c3c0a2f4c656e67746820333337390a2f46696c746572202f466c6174654465636f64650a3e3e0a73747265616d0a789c85570b8c1cf579ffbe6f5efbba59efedcccede3e661fb3bb73b7afbbdb99d9d97bfbecbd878fbb63cfe703071b3f30760c18635c68714d6c87b4c444d48da2549522ac485652b76994562da1527581ba06e2b44da069950670d3f2a8480384aabd0612f06e35bb77c5a6489d9566e63f33ffeff9fb7ddfb70f1c7ff020f0b0190892870feebf133ac71100a81e3e7c70fffafa0200648edc776063fd3c0034eeddffd0b1ce12430090fcf4911387d6d75500ff2f0edffbc0439d75a008004f000200c173afbdf3edf9bdfed1ff861ee6a7cedbefd9bf9b695f8756269be75b5e768a791500dc401d6100ccaf9a6f03b0279be75b5bd9a9b69ceb0f1d00bf8b57c9a09df4287d8dbe46dfa19f331e466776339f652e323f607dec56f604fb25f605b6c515b9bddc17b8ef733fe625be8f9fe7f7f05fe2dfe0df1032c2947051b824bc237cd0d6a0e36188c031103ea68f058408540068955681013f44200d7998823d70181e822fc379f83a3c0597e07bf01abc0dd750c114f6e130cee212de819f0608a6022914744111145bb1751b0dcba8542d335740a5224b7c012d5b930dd9b00c45d2d2ba50091915cbcc59a65151ec9c96962595ecaa518963babd322ab662e4c6d0d4d2bca0a49def4286cc2b96a9a5055d930dabfdb1dd11a35f2f28e468d4d2ba2d39efb434af9846fb89cd6b69cb1c41fb230dffc74ae5ffb7c1d92e686d1bcc11ac482378e31ee313376d78af29bca60b21a332819a206bba6258a18e9d8ecc75d32d53e1b5b46e58e6bad0aaad5704cdacd017aefd3ab92e5fae3cf75ce5f2e5caf3cf376517cb7bbcbcd7e7e258c64cf8045f4a1088219e13bb798e75ae3ccffb598e43229f8b6788470f2b9087e588900a6e81214e2096eb62792fc7700ccb12cb7b78e2188ed5254972f978511445898865196219b79ba3f4f54a7b3ab2bbdc1f979d46862544dec52322cf339daf04e7117a589edc9dcf7209afcbe772f990452286e33c2e0eb1db85ace8e558444ee404a212710206054e14199ebc3c7a69f55a9d8ebcf452e5ead54afb7ced551f27b8589ee3d0cbf3aa2ab12490cf4d1c43027939962117b1841e17c712e7f5104a2c8b0ccb6df2716c34c0f27e2437478e41c4939b63902172c9b2e475fbfd7e2f722c4b1e2ff11f29f17c92b810b6a5e127bd4bf0aaca4439e4b1abc7cf718a8ffc22cb702e3779383ff13ccff9454289e7016105007f48abe076b825b77f016d053fd3fc11869a3f5ba6d5b977e79adf75aa8fde7a1fbf851f4209c60182e36854549225dee181a66b22a3a5cb6499e3640ca3526d034a2421581927db2aa3b390a5d054eea06d4ea4bc3cef1a91397734574926ed5e2533b9cb16a322531c0ee87d59f1c158312973625c4c8c94a2157c4109c54ad5e8e87123bb25362d466551ca9aa9e288e627356c17397797abf9c77e25d6b58c2804533d5a0910bcad359ca5a3a000040dcb960d590b482107e08a885a3a670534ef62e3ecd94822920975473767c72a8bb87640f9cde9e65b66c1eb1eebda34b5841940986aade14bb8067180604052c9705c0a188175bfb1ed77e0f7dca15c3c9a4ff5b81a1c6f4b9cb238da3bd627e35af3757d449702aa1ec2c5e657320bf19b753338b0348e65405800c0396cc22600cc39440e680143319ce02a38a4460b15be51f3b341ab2f9ec18b9efe4cf302ae8da5b31e409806c017e80af8006c2360fb51b78d8021a78e3ceee93d9abb9a79ac797e0edf18e9bfd9f8c6b547e69c6e506bad914c572009905db7dbc95725a408b94e821cefaa36c9ea6e73e2e8f601ebd623b5d1f9a834f0a9bec6442e33b152296d55e24a7761e7637bee78ecd6de2eef3645ad1f6dcc1e99cd748b80704b6b0da3b40a7e00fbc6681b7f100e75a941f7a621b934dc38a9a9ac30e1f21863b4d3c1d602003c4dcfb67b02048d80c69855a31292255e4be7f6341a8144389c4e87c3095c6bfae871259552145575760eb6d6f06f09200ae9ebbcaa76c029a4d63d62d2bc609839fc4b759731b4a31a397e77ba5e4df3cd67ba7363c5743d706e6446787fb8371ccb4eed1b3df3a83fbf3091ea2dd6fb7bc29b70e7f84df363ebb9fa090184005201f363d952490ee0b9d2a835253a090b2fd5fac6fb648c2fde3c54687e03d7c6927d4ed29b3f746cded55a8317f003f0b6d1799da781ebee772522d164321a496c5cf1523491884692c9e6e7d76fa0c35ffa6b5a0519006d4d603446d714c7aea062d84e24e93e0f977baae752861317c75f4951e2ef2797f14777ed6b3e8b637b0f37fb68b5f995c506de79ad0e042badf7e8167a1624e87338ce74c2289213553d9847118580ca380cb0cc32ad04fb8d4179c7c9869e6d9cd9b5c9a8963ddfe94aa83d02175363dcf4dea170a8ba8b561906d1bcfd91c599cf1d1c738a1d9d24c26b2f22220e2cdd551b3cd0301c4f76b6d6f0c7b40a5900bbad2057406b0205cd4ac97e946d95e95892d36d157f961ece8797b7cd7db13cf93c1efcaa96eead5762b9c99d83a5d9a8ac4c0c4b7a35395d8fffa4e8998bbf1b2701a3c64ca9ba634815bd335eff3a6efe895641020d20fb1197736df08414cb602ad54ee5e21d5ee0f7c955955869deb873ff89bbb3859ec6df18a3deee726e6ab14b1dfca6b1dc3ba3954f3d7ae6b75dee17af9db2aaef8bbe5d77f64d57e2809007c073b8065e003b68a7ac94cc082939957f33df7c17effcf73eec6e3e318de3f9e9e9e633ba436b076bf42681938554c02cd38d600b291b90d3fef7251e17a4ac5a1ef339f08bce0c0d8c059425233f9c0b340439ab566a3e8cf68ef44ab57cf30fdb70cc96f5627060fb44f31fb194b1b440cd6cfe99c3c4d67bf8569bc1aac344b9a3b003493d98e60559c5f62c53a68506abcce4f7ef3ff3406d97f283cab818acc6eb4ba2da4fabbf8c271f7ee47367c3229eaf191f7abdfb0ee9f581d8065f1dcffc4e3db53788ca3b00b31db2861cc95a6ef0febb6bcbd548e7bcec4f9ad9b3edd3af4e7f3e3bb57fa473ce4d9b49bca44f9b090474ba12fe1d5d8114004a22399031e49435ce591db2ea9da0e1d3fac4a23eb8f9e5e6f1d0f8d6492b591bcacd4652da3ebbb0a51ca6b875dfb17b060aac772eaed4976fdfb7273f38999086d4744f79c2b1bfd05ac35fd015f042f446eeda9d526375125278f0d8897b1fbcff378e2e0732766e7ec6afd5fa6e9ac13d4f3ef5e77ff1e4534f7f73f29e85c2effcfee6238bf9738ed4d1d61abe4d57200225078d1dc239c5d956444668a740e878c14bf27a0fc2b763d58651690c278cdb4ece066abba78aae4df3f69e7b96b74c0dce8814c85899787f3af80fe5a5312d39b17bf4c0c587173c9b3db5ed87aad1d291bb66660754b1db9b18ed8f87725568b53a1d9e5ea45cfbff030f39673800bdb586273a58cc9a65769d1fc20633d8eb586954aad897b126acccf66dd56dd1a032992d76d67271b238d4888695b95ca176564d2b72ca2cce6e0d766df106d46c24ae8432762959eb5542fe7a5728ede81d03c07fa155700118415b706883473f288e345fc70bcd7fa5b941f75cf4dade760d6cbd47f67a0d34021d732ca7437732826f365263b7980f9f5a96f313f9a5695a6d9626768fc48e1dc7d79b756b5b49fad42140e806a01e5a050100b58016d0ac14f5bcbcfc320974fcda393a3ee7d447002ad2b3d00d89eb672041096a8c1ed0d62b6467d65fc91de82b2f4fe46e9b1af8d6fe4b772c3fd9158b28c2e2d46d73f46dc12595e7aced8702d9e65b58f6372fd3c344d46cd667abd3000cccb79ec0d7982464a10c1680524627bc4aa0cc5866d5b60c59452703baec14455e90b5a059265d1e47460a299688ff69af44a2d254451d29c796b6d78dc94858aae513e383eaad2bf5f381582e541e79c7eeb30a3e0c88db7c12a2e84ff76f2eceeef6eeda497edfb4c74fef6dca0e6c2e2c1e147763289c53c3deff1286f07ca11a7a851f76306bb6d6f0dfda982d384c680f120e16047d9cb13b8d787d06a89aebac3063d5a5eaa1e30e5ebb876fdf9a774527adbe6db5e4f24d6383d37e0aa4edec581d7f3ab07d34fd5b0fddff470f4cba37bb2bf3fb87923d51737e68662619e992bc99ad96bae054d5d63df0a7b01f82eb756443395a0e1d07933d095d4ae6823d19cded92a285b05acc67aa7a0faf8b232a1375a25c6fade13fd315d0c082a9b614db09b0e34927ad1b2da74c5927be226e708f915452c6717dcaad6f99ee29a4824e8bc9d7fb23e668a45f9362d5c5cac09c11c19bc27a253a666e4af6277aca9afc4e283b102915268ad1bceabf38717bce9fca9b697d733912ce0f6b43b7e6fd99a2ad15668c786c6072402d655531bd23172e2683fe7809cfc60ae9789756ef33ecee581610e6e0abf827c439bd25a8d88aa008baa0dbfae953a78d53a78cd3a7cd33a7883b7dda3a75da3c73c6f8ec671cbe3835f80201c46e9c98d649bd3105e205757b69b86128c7ee1ad81a55945af29c5f1bca6786ba5321a55384fde25497ffaf72535632e44c7fa3340257e9456001829a6e19574bbfb69746cec8403f870a71b082ff013a2e8397a230853b6001bd009482691a811a66e016f4c1027e0883a4c102bc02bb180556e81cac500a76520406f119c8334558a0182c5018062905e3948202a560b42dfbeba0530ac6e87158a10274d3727beffcba1e135e853ca5a08ebf8439bc0c831886d1ff017efc2ad30a656e6473747265616d0a656e646f626a0a31352030206f626a0a3c3c0a2f54797065202f466f6e7444657363726970746f720a2f466f6e744e616d65202f425a5a5a5a5a2b505453616e732d526567756c61720a2f466c61677320340a2f466f6e7442426f78205b2d333535202d3234352031303933203939335d0a2f4974616c6963416e676c6520300a2f417363656e7420313031380a2f44657363656e74202d3237360a2f436170486569676874203730300a2f58486569676874203530300a2f5374656d5620300a2f466f6e7446696c6532203134203020520a3e3e0a656e646f626a0a31362030206f626a0a3c3c0a2f54797065202f466f6e740a2f53756274797065202f434944466f6e7454797065320a2f42617365466f6e74202f425a5a5a5a5a2b505453616e732d526567756c61720a2f43494453797374656d496e666f203c3c0a2f5265676973747279202841646f6265290a2f4f72646572696e6720284964656e74697479290a2f537570706c656d656e7420300a3e3e0a2f466f6e7444657363726970746f72203135203020520a2f57205b30205b373530203531372034393620333339203533392033343020323637203534352035373120323932203236382035303820353437203231392037393120363534203534352035333820343437203831322035343020353336203534352035343520353435203439362034323120353435203635322035353520353935203534352032363720353435203232352035343520353035203435315d5d0a2f434944546f4749444d6170202f4964656e746974790a3e3e0a656e646f626a0a31372030206f626a0a3c3c0a2f4c656e677468203331380a2f46696c746572202f466c6174654465636f64650a3e3e0a73747265616d0a789c5d523d6f833010ddfd2b6e4c87088283d34a08a9220b433f549aa9cae0d86764a918cb3803ffbec24793aa037e7ae6bdbba73b674d7b6c9d8d90bd87517518c158a7034ee33528840bf6d6b15d01daaab8b274aa417a9635edb19ba78843ebcc0855c500b20feced14c30c9b673d5ef061b97b0b1a83753d6c4e4d976ebaabf7df38a08b90b3ba068d8665cd8bf4af7240c89275db6a74d1c6797b6ababbe273f60845e23b8aa4468d93970a83743db22acff3bcae8c31a666e8f4bfdfabe962feaaa1caf3a2ace1eb4ef72281d82538ec094a82821ca4e424d9733228822702320824a524a526a09a7cf5ad1d48224822a89130a424c6d7b61410891da80a3f2428a96d4935cb352e31b9da29604171f963024d76c1ebf332badf212d535c367edb90ba86802ea66791b6b2ecc33abcbd1c3ffac595be1f9234a8780a656e6473747265616d0a656e646f626a0a382030206f626a0a3c3c0a2f54797065202f466f6e740a2f53756274797065202f54797065300a2f42617365466f6e74202f425a5a5a5a5a2b505453616e732d526567756c61720a2f456e636f64696e67202f4964656e746974792d480a2f44657363656e64616e74466f6e7473205b3136203020525d0a2f546f556e69636f6465203137203020520a3e3e0a656e646f626a0a342030206f626a0a3c3c0a3e3e0a656e646f626a0a332030206f626a0a3c3c0a2f54797065202f436174616c6f670a2f50616765732031203020520a2f4e616d65732032203020520a2f4c616e67202870742d4252290a3e3e0a656e646f626a0a312030206f626a0a3c3c0a2f54797065202f50616765730a2f436f756e7420310a2f4b696473205b37203020525d0a3e3e0a656e646f626a0a322030206f626a0a3c3c0a2f4465737473203c3c0a20202f4e616d6573205b0a5d0a3e3e0a3e3e0a656e646f626a0a787265660a302031380a303030303030303030302036353533352066200a30303030303035353439203030303030206e200a30303030303035363036203030303030206e200a30303030303035343733203030303030206e200a30303030303035343532203030303030206e200a30303030303030323434203030303030206e200a30303030303030313337203030303030206e200a30303030303030303135203030303030206e200a30303030303035333034203030303030206e200a30303030303030373836203030303030206e200a30303030303030363733203030303030206e200a30303030303030363938203030303030206e200a30303030303030373233203030303030206e200a30303030303030373539203030303030206e200a30303030303030383735203030303030206e200a30303030303034333238203030303030206e200a30303030303034353432203030303030206e200a30303030303034393133203030303030206e200a747261696c65720a3c3c0a2f53697a652031380a2f526f6f742033203020520a2f496e666f2039203020520a2f4944205b3c61666263613738613130616463663934393630643666666266633232653432313e203c61666263613738613130616463663934393630643666666266633232653432313e5d0a3e3e0a7374617274787265660a353635330a2525454f460a');
ALTER TABLE invoices ENABLE TRIGGER USER;

ALTER TABLE new_orders DISABLE TRIGGER USER;
INSERT INTO new_orders OVERRIDING SYSTEM VALUE VALUES
('2183fe83-761d-8787-aa29-b95c3022bdda', 'aspirin', 'ward 3', '{PENDING}', '2026-12-31 01:27:21.292397+00', '2026-12-31 01:27:21.292397+00');
ALTER TABLE new_orders ENABLE TRIGGER USER;

ALTER TABLE orders DISABLE TRIGGER USER;
INSERT INTO orders OVERRIDING SYSTEM VALUE VALUES
('019bc894-02bf-8235-b20c-506ccab0acc2', 'system_1', '4', 'Teapot', '89.00', 'true', '2026-01-16 20:51:41.887123+00'),
('019bc826-25bf-8bb9-a03d-8f450105e2dc', 'system_2', '2', '中文 "tea"', '12.50', 'true', '2026-01-16 18:51:41.887123+00'),
('019bc85d-143f-82b4-9d48-d5aab61ae6f8', 'system_2', '3', 'Mug', '9.90', 'true', '2026-01-16 19:51:41.887123+00'),
('019bc7ef-373f-8ab5-9751-5502ab5b0293', 'system_1', '1', 'Café em grãos, 500 g', '39.90', 'true', '2026-01-16 17:51:41.887123+00'),
('019bc826-25bf-898c-b87e-c6bbc082bf93', 'system_1', '2', '中文 "tea"', '12.50', 'true', '2026-01-16 18:51:41.887123+00'),
('019bc85d-143f-85b6-8453-77207ec73951', 'system_1', '3', 'Mug', '9.90', 'true', '2026-01-16 19:51:41.887123+00'),
('019bc7ef-373f-8527-a1ea-fa417c3aa431', 'system_2', '1', 'Café em grãos, 500 g', '39.90', 'true', '2026-01-16 17:51:41.887123+00'),
('019bc894-02bf-85fc-ad8e-db995cfc6e05', 'system_2', '4', 'Teapot', '89.00', 'true', '2026-01-16 20:51:41.887123+00'),
('019bc96f-bcbf-8d32-b04d-4b002dd915fe', 'system_1', '8', 'free of charge', '4.50', 'true', '2026-01-17 00:51:41.887123+00');
ALTER TABLE orders ENABLE TRIGGER USER;

ALTER TABLE product_sales DISABLE TRIGGER USER;
INSERT INTO product_sales OVERRIDING SYSTEM VALUE VALUES
('4959d257-c099-a400-6561-8dd2e2dcf686', '2', '178.00', '89.00', '2026-12-31 01:27:20.80357+00', '{019bc894-02bf-85fc-ad8e-db995cfc6e05,019bc894-02bf-8235-b20c-506ccab0acc2}'),
('597a4f86-09c8-24c2-be7a-d4c48dd3dfd3', '2', '25.00', '12.50', '2026-12-31 01:27:20.734066+00', '{019bc826-25bf-898c-b87e-c6bbc082bf93,019bc826-25bf-8bb9-a03d-8f450105e2dc}'),
('a2d3c233-70b7-cd49-b8dd-5fa092845418', '2', '79.80', '39.90', '2026-12-31 01:27:20.80357+00', '{019bc7ef-373f-8527-a1ea-fa417c3aa431,019bc7ef-373f-8ab5-9751-5502ab5b0293}'),
('c173b5b5-4948-0c7b-cabf-f299ba1a3c9c', '2', '19.80', '9.90', '2026-12-31 01:27:20.734066+00', '{019bc85d-143f-85b6-8453-77207ec73951,019bc85d-143f-82b4-9d48-d5aab61ae6f8}'),
('f91e0c5b-9e2b-5ec3-8271-6ed913efeb13', '1', '4.50', '4.50', '2026-12-31 01:27:23.230216+00', '{019bc96f-bcbf-8d32-b04d-4b002dd915fe}');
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
('9213e0ac-8e5e-89cf-a0c2-6f7df0a1d9ab', 'Rui', 'refused', 'there is no product 99', '19.80', NULL, NULL, '2026-12-31 01:27:21.048+00', '2026-12-31 01:27:21.3357+00'),
('b54517eb-cff9-8aad-822d-9dd68089ed3a', 'Maria', 'paid', NULL, '19.80', 'pay_1', '1', '2026-12-31 01:27:21.015+00', '2026-12-31 01:27:22.474607+00');
ALTER TABLE purchases ENABLE TRIGGER USER;

ALTER TABLE reservations DISABLE TRIGGER USER;
INSERT INTO reservations OVERRIDING SYSTEM VALUE VALUES
('b54517eb-cff9-8aad-822d-9dd68089ed3a', '1', '2', '2026-12-31 01:42:21.361031+00', 'false'),
('a3812351-9bc8-87d7-abbc-81313f90e096', '1', '2', '2026-12-31 01:42:22.589994+00', 'false'),
('b8648b90-988b-8725-9441-c4ca5b80f8ae', '1', '2', '2026-12-31 01:42:22.669723+00', 'false'),
('ca276a8e-5164-8175-9ea2-ca1517a8291b', '1', '2', '2026-12-31 01:42:24.561179+00', 'false'),
('575f5e28-71d4-8aa4-b544-be68d17945cf', '1', '1', '2026-12-31 01:42:26.778268+00', 'false'),
('67ee29dd-cfb8-805f-a62d-433634a68fa0', '1', '3', '2026-12-31 01:42:29.880211+00', 'false');
ALTER TABLE reservations ENABLE TRIGGER USER;

SELECT setval('public.invoices_number_seq', 1);

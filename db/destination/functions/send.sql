-- How `sendIn` creates messages. The work happens during the commit, so an open transaction locks no key, message or lane.
-- Results are assigned to `ignored` because `perform` would start a query, which costs more than these calls do.

-- `messages` is a JSON array, see db/destination/send-in.ts. `keys` is positive if they have keys.
create or replace function ingestion.send_in(kind text, messages text, keys integer) returns void language plpgsql as $$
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
$$;

-- Fires once for each call. The last firing accepts all calls together. Earlier ones note their rows in settings, because a scan of the table
-- would make serializable senders conflict. Runs as the owner, so that a sender needs no permission on any other table.
create or replace function ingestion.accept_sent() returns trigger language plpgsql security definer
  set search_path = pg_catalog, pg_temp set plan_cache_mode = force_generic_plan set enable_seqscan = off set enable_memoize = off set jit = off
as $$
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
$$;
revoke execute on function ingestion.accept_sent from public;

-- Turns rows of table `sends` into messages, in ascending order of their IDs. The pending entries keep the order of the calls.
create or replace function ingestion.accept_calls(spots tid[]) returns void language plpgsql as $$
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
$$;

-- Returns the lane of a kind, or null if it is not registered. The commit then holds a lock, so the kind's first consumer waits for it.
create or replace function ingestion.registered_lane(kind text) returns text language plpgsql as $$
declare
  result text;
begin
  select lane into result from ingestion.kinds where name = kind;
  if found or kind = '' then return result; end if;
  perform pg_advisory_xact_lock_shared(hashtextextended('ingestion.unregistered ' || kind, 0));
  -- A consumer may have registered it in the meantime.
  return (select lane from ingestion.kinds where name = kind);
end
$$;

-- Overwrites a canceled message with a row of `accept_calls`, and returns 'reused'. Unlike `replace_canceled`, it compares no times, because
-- a commit is never redelivered. It notes the old message's lanes in a setting, for `sum_up_calls`.
create or replace function ingestion.reuse_at_commit(s record, moment timestamptz) returns text language plpgsql as $$
declare
  old_lanes constant text[] := nullif(current_setting('ingestion.old_lanes', true), '')::text[];
begin
  perform set_config('ingestion.old_lanes', array(select distinct unnest(old_lanes || array[lane, '?' || kind, '!' || kind]))::text, true)
     from ingestion.messages where message_id = s.id;
  perform ingestion.reuse_id(
    s.id, moment, s.kind, s.body, s.traceparent, coalesce(s.lane, 'primary'), s.group_key, greatest(s.at, moment), s.title, s.priority, s.debounce);
  return 'reused';
end
$$;

-- Adds a commit's messages to the totals, and detaches the reused IDs. Returns null if there is no new message. Otherwise, the result's keys
-- are the IDs that lost their verdict 'unused', because a concurrent commit inserted them first or a later call reused them.
create or replace function ingestion.sum_up_calls(created uuid[], unused uuid[], reused uuid[], taken bigint) returns jsonb language plpgsql as $$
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
$$;

-- Returns 'unused', 'taken' or 'canceled', and locks a canceled message. It does not wait for a message that is being settled, whose
-- `store` may be waiting for the sender.
create or replace function ingestion.state_of_key(id uuid) returns text language plpgsql as $$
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
$$;

-- Parses a JSON string. If the encoding of the database lacks one of its characters, the Unicode escapes stay.
create or replace function ingestion.storable(quoted text) returns text language plpgsql stable strict as $$
begin
  -- Most strings have no escapes, and need no subtransaction.
  if strpos(quoted, E'\\') = 0 then return btrim(quoted, '"'); end if;
  begin
    return quoted::json #>> '{}';
  exception when untranslatable_character or feature_not_supported then
    return regexp_replace(substr(quoted, 2, length(quoted) - 2), E'\\\\([\\\\"])', E'\\1', 'g');
  end;
end
$$;

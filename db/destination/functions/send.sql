-- How `sendIn` creates messages. A call only leaves a row in table `sends`, and a deferred trigger does the rest during the commit. An open
-- transaction therefore locks no key, message or lane, and its messages get the time and the order of its commit.

-- `messages` is a JSON array, see db/destination/send-in.ts. `keys` is the number of those that have a key.
create or replace function ingestion.send_in(kind text, messages text, keys integer) returns void language plpgsql as $$
begin
  set constraints ingestion.accept_sent deferred;
  insert into ingestion.sends values (kind, messages, keys > 0);
  if keys > 0 then
    perform set_config('ingestion.keys', (concat('0', current_setting('ingestion.keys', true))::integer + keys)::text, true);
  end if;
end
$$;

-- Runs as the owner, so that a sender needs no permission on any other table.
create or replace function ingestion.accept_sent() returns trigger language plpgsql security definer
  set search_path = pg_catalog, pg_temp set plan_cache_mode = force_generic_plan set enable_seqscan = off set jit = off
as $$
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
$$;

-- Returns 'unused', 'taken' or 'canceled', and locks a canceled message. It does not wait for a message that is being settled, whose
-- `store` may be waiting for the sender.
create or replace function ingestion.state_of_key(id uuid) returns text language plpgsql as $$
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
$$;

-- Moves the messages that were sent before a kind was registered to its lane. Their pending entries keep their order.
create or replace function ingestion.claim_sent(of_kind text, new_lane text) returns void language plpgsql as $$
declare
  parked constant text collate "C" := '?' || of_kind;
begin
  if not exists (select from ingestion.arrivals where lane = parked) then return; end if;
  with moved as (update ingestion.arrivals set lane = new_lane where lane = parked returning message_id)
  update ingestion.messages set lane = new_lane where message_id = any (array(table moved)) and state = 'waiting';
end
$$;

-- Parses a JSON string. If the encoding of the database lacks one of its characters, the Unicode escapes stay.
create or replace function ingestion.storable(quoted text) returns text language plpgsql stable strict as $$
begin
  return quoted::json #>> '{}';
exception when untranslatable_character or feature_not_supported then
  return regexp_replace(substr(quoted, 2, length(quoted) - 2), E'\\\\([\\\\"])', E'\\1', 'g');
end
$$;

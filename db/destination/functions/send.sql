-- How `sendIn` creates messages. A call only leaves a row in table `sends`, and a deferred trigger does the rest during the commit. An open
-- transaction therefore locks no key, message or lane, and its messages get the time and the order of its commit.

-- `messages` is a JSON array, see db/destination/send-in.ts. `keys` is the number of those that have a key.
create or replace function ingestion.send_in(kind text, messages text, keys integer) returns void language plpgsql as $$
begin
  set constraints ingestion.accept_sent deferred;
  insert into ingestion.sends values (kind, messages, keys > 0);
  -- A rollback to a savepoint restores this count along with the table.
  perform set_config('ingestion.calls', (concat('0', current_setting('ingestion.calls', true))::integer + 1)::text, true);
end
$$;

-- Fires once for each call, and accepts all calls together at the last one. It collects their rows in settings, because a scan of the table
-- would make serializable senders conflict. Runs as the owner, so that a sender needs no permission on any other table.
create or replace function ingestion.accept_sent() returns trigger language plpgsql security definer
  set search_path = pg_catalog, pg_temp set plan_cache_mode = force_generic_plan set enable_seqscan = off set jit = off
as $$
declare
  -- Appending copies a setting, so each one holds only this many rows.
  page_size constant integer := 1000;
  earlier constant integer := concat('0', current_setting('ingestion.collected', true))::integer;
  page constant text := 'ingestion.collected_' || earlier / page_size;
  spots tid[];
begin
  if new.kind = '' and earlier = 0 and current_setting('ingestion.settling', true) <> '' then perform ingestion.lock_for_store(); end if;
  perform set_config(page, concat_ws(' ', case when earlier % page_size > 0 then current_setting(page) end, new.ctid), true),
          set_config('ingestion.collected', (earlier + 1)::text, true);
  if earlier + 1 < concat('0', current_setting('ingestion.calls', true))::integer then return null; end if;
  for n in 0 .. earlier / page_size loop
    spots := spots || string_to_array(current_setting('ingestion.collected_' || n), ' ')::tid[];
  end loop;
  perform set_config('ingestion.calls', '', true), set_config('ingestion.collected', '', true), ingestion.accept_calls(spots);
  return null;
end
$$;

-- Turns rows of table `sends` into messages. It takes their IDs in ascending order, as all writers do. So a commit waits only for those
-- that have one of its keys, and they cannot deadlock. The pending entries keep the order of the calls.
create or replace function ingestion.accept_calls(spots tid[]) returns void language plpgsql as $$
declare
  moment constant timestamptz := clock_timestamp();
  s record;
  verdict text;
  entry ingestion.arrivals;
  entries ingestion.arrivals[];
  reused uuid[];
  old_lanes text[];
  known_lanes text[] := '{}';
  created integer := 0;
  repeated integer := 0;
begin
  for s in
    select c.kind, c.has_keys, c.known_lane, coalesce(c.known_lane, 'primary') as lane, (i.call << 32) + j.nth as n,
           id, decode(body, 'base64') as body, traceparent, ingestion.storable(title) as title,
           coalesce(ingestion.storable("group"), '') as group_key, greatest(at, moment) as due_at, priority, debounce
      from unnest(spots) with ordinality as i (spot, call)
     cross join lateral (
       -- Release 1.3.0 registers its kinds only in table `lanes`.
       select *, coalesce((select lane from ingestion.kinds where name = kind), (select min(name) from ingestion.lanes where kind = any (kinds))) as known_lane
         from ingestion.sends where ctid = i.spot limit 1) c
     cross join lateral rows from (
       json_to_recordset(c.messages::json) as (id uuid, body text, traceparent text, title text, "group" text, at timestamptz, priority integer, debounce json)
     ) with ordinality as j (id, body, traceparent, title, "group", at, priority, debounce, nth)
     order by id, n
  loop
    if s.kind = '' then
      perform ingestion.cancel_at_commit(s.id);
      if entry.message_id = s.id then entries[cardinality(entries)] := null; end if;
      continue;
    end if;
    verdict := case when s.has_keys then ingestion.state_of_key(s.id) else 'unused' end;
    if verdict = 'unused' then
      insert into ingestion.messages (message_id, kind, source, state, title, lane, group_key, due_at, priority, debounce, first_seen_at, changed_at)
      values (s.id, s.kind, 'ingestion:send-in', 'waiting', s.title, s.lane, s.group_key, s.due_at, s.priority, s.debounce, moment, moment)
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
      reused := reused || s.id;
      old_lanes := array(select distinct unnest(old_lanes || array[lane, '?' || kind]) from ingestion.messages where message_id = s.id);
      perform ingestion.reuse_id(s.id, moment, s.kind, s.body, s.traceparent, s.lane, s.group_key, s.due_at, s.title, s.priority, s.debounce);
    end if;
    -- If no consumer has had the kind yet, the entry waits outside all lanes for `claim_sent`.
    entry.lane := coalesce(s.known_lane, '?' || s.kind);
    entry.at := case when s.due_at > moment then s.due_at else '-infinity' end;
    entry.n := s.n;
    entry.message_id := s.id;
    entries := entries || entry;
    if s.known_lane is not null and s.known_lane <> all (known_lanes) then known_lanes := known_lanes || s.known_lane; end if;
  end loop;

  insert into ingestion.received_totals select 'ingestion:send-in', nextval('ingestion.send_slots'), created, repeated, 0 where verdict is not null;
  delete from ingestion.sends where ctid = any (spots);
  if reused is not null then perform ingestion.detach_entries(reused, old_lanes); end if;
  insert into ingestion.arrivals (lane, at, message_id) select lane, at, message_id from unnest(entries) where lane is not null order by n;
  -- Transactions that notify commit one at a time, so only one of several concurrent senders does. Consumers poll again for the others.
  perform pg_notify('ingestion_sent', lane) from unnest(known_lanes) lane
    where pg_try_advisory_xact_lock(hashtextextended('ingestion.sent ' || lane, 0));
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

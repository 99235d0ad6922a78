-- How `cancelIn` cancels messages. A call is a row of table `sends` with an empty kind, so the commit handles sends and cancels in the order
-- of their calls. See send.sql.

-- Returns what a commit would do now: 'accepted', 'too_late' or 'unknown'. The other answers are refusals. `kinds` may be null.
create or replace function ingestion.cancel_in(id uuid, kinds text[]) returns text language plpgsql security definer
  set search_path = pg_catalog, pg_temp
as $$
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
  result := case when ingestion.is_sent_letter(m) then 'too_late'
                 when m.state = 'waiting' or m.reason = 'canceled' then 'accepted'
                 when m.state is not null then 'too_late'
                 when ingestion.is_uncommitted(id) then 'accepted'
                 -- A first attempt from the broker has no row that could be discarded.
                 when exists (select from ingestion.running where message_id = id and until > clock_timestamp()) then 'too_late'
                 else 'unknown' end;
  perform ingestion.send_in('', json_build_array(json_build_object('id', id))::text, 1);
  return result;
end
$$;

-- Whether the caller's open transaction has sent this message.
create or replace function ingestion.is_uncommitted(id uuid) returns boolean language plpgsql stable security definer
  set search_path = pg_catalog, pg_temp
as $$
begin
  -- A standby cannot read the table.
  if concat(current_setting('ingestion.calls', true)) = '' then return false; end if;
  return exists (select from ingestion.sends where kind <> '' and strpos(messages, '"id":"' || id) > 0);
end
$$;

-- Discards a message during the commit, even if an attempt is running. It locks no lane.
create or replace function ingestion.cancel_at_commit(id uuid) returns void language plpgsql as $$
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
  if m.died_in is not null and not ingestion.cancel_send(m) then return; end if;
  select * into e from ingestion.line where message_id = id;
  may_run := m.died_in is null and m.due_at < clock_timestamp() + interval '5 s';
  has_started := ((e.job_cycle, e.job_attempt) = (m.cycle, m.attempt)) is true or exists (
    select from ingestion.running where message_id = id and (cycle, attempt) = (m.cycle, m.attempt) and until > clock_timestamp());
  -- Only the release of a lease proves that the last attempt is in the attempt log.
  if m.attempt > 0 and m.died_in is null and not has_started and (m.lane is null or e.lease is not null or e.redelivered) then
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
$$;

-- A `store` that cancels messages settles its own afterward. Locking both sets now, in ascending order, prevents a deadlock.
create or replace function ingestion.lock_for_store() returns void language plpgsql as $$
begin
  perform from ingestion.messages where message_id = any (
    current_setting('ingestion.settling')::uuid[] || array(select (messages::json -> 0 ->> 'id')::uuid from ingestion.sends where kind = '')
  ) order by message_id for update;
  -- Restore the count of calls, which the reset of the session after each `store` has cleared.
  perform set_config('ingestion.calls', count(*)::text, true) from ingestion.sends;
end
$$;

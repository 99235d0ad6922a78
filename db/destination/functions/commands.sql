-- Cancels, replaces and expedites waiting messages. Call these functions outside a transaction, so that a stalled client cannot keep the
-- lock of a lane. `of_issued` is when a publisher was called, in microseconds since 1970 by its own clock. It is null for operators.

-- Returns 'canceled', 'too_late' or 'unknown'. The caller has recorded the attempt at `seen_cycle` and `seen_attempt`.
create or replace function ingestion.cancel_message(
  id uuid, seen_cycle integer, seen_attempt integer, actor text, of_issued bigint, new_title text, cause uuid
) returns text language plpgsql
  set plan_cache_mode = force_generic_plan set enable_seqscan = off set enable_bitmapscan = off set jit = off
as $$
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
$$;

-- Returns 'due', 'too_late' or 'unknown'. `own_lane` is the lane of the message's kind. A held group is probed at once.
create or replace function ingestion.run_message_now(id uuid, seen_cycle integer, seen_attempt integer, actor text, of_issued bigint, own_lane text)
returns text language plpgsql as $$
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
$$;

-- Reuses the row of a canceled message for a new one with the same key. Returns false unless the new one was issued after the cancel.
create or replace function ingestion.replace_canceled(
  id uuid, of_issued bigint, new_kind text, new_body bytea, new_traceparent text, new_lane text, new_group text, send_at timestamptz,
  new_title text default null, new_priority integer default null, new_debounce json default null
) returns boolean language plpgsql as $$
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
$$;

-- Records a command and returns null. For a redelivered command, returns its first outcome instead.
create or replace function ingestion.note_command(id uuid, of_action text, of_issued bigint) returns text language plpgsql as $$
begin
  if of_issued is null then return null; end if;
  insert into ingestion.commands (message_id, action, issued) values (id, of_action, of_issued) on conflict do nothing;
  if found then return null; end if;
  return (select outcome from ingestion.commands where message_id = id and action = of_action and issued = of_issued);
end
$$;

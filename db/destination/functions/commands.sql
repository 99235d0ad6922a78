-- Cancels and expedites waiting messages. Call these functions outside a transaction, so that a stalled client cannot keep the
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
  if m.state = 'waiting' and m.died_in is not null then
    may_run := not ingestion.cancel_send(m);
  elsif m.state = 'waiting' and m.lane is not null then
    -- A consumer reads a message only after it has the lease, and none is granted until this transaction has ended. After a lease has
    -- expired, its handler may still be running.
    l := ingestion.lock_any_lane(m.lane);
    may_run := exists (
      select from ingestion.line e where e.message_id = id and (e.lease is not null or e.redelivered or e.lane <> l.name)
         and (e.unused_lease = e.lease) is not true
         -- A job that has timed out still has its lease, but cannot start again under it.
         and (e.job_lease = e.lease and (e.job_cycle, e.job_attempt) < (m.cycle, m.attempt)
              and (m.cycle, m.attempt) = (seen_cycle, seen_attempt)) is not true);
  elsif m.state = 'waiting' then
    -- Outside the scheduler, nothing shows that an attempt has started. But none starts before it is due.
    may_run := m.due_at < clock_timestamp() + interval '5 s' or (m.cycle, m.attempt) is distinct from (seen_cycle, seen_attempt);
  end if;

  if not may_run then
    perform ingestion.mark_canceled(m, actor, 'canceled by ' || actor, cause, coalesce(new_title, m.title), false);
    if m.lane is not null then
      update ingestion.line set lease = null, until = null where message_id = id and unused_lease = lease;
      perform ingestion.release_leases(l, clock_timestamp(), null, null, array[id]);
    end if;
  end if;

  result := case when m.state is null then 'unknown' when not may_run or m.reason = 'canceled' then 'canceled' else 'too_late' end;
  update ingestion.commands set outcome = result, frees_key = result = 'canceled'
   where message_id = id and action = 'cancel' and issued = of_issued;
  return result;
end
$$;

-- Cancels a message whose next attempt is known to have started, and counts that attempt. The handler's outcome can then no longer be
-- settled. The lease stays with the consumer, which learns of the cancel from its next report.
create or replace function ingestion.abort_job(id uuid, actor text, error_text text, cause uuid) returns boolean language plpgsql as $$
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
$$;

-- Discards a waiting message, which the caller has locked, and writes the audit entry.
create or replace function ingestion.mark_canceled(m ingestion.messages, actor text, error_text text, cause uuid, new_title text, has_started boolean)
returns void language plpgsql as $$
begin
  update ingestion.messages
     set state = 'discarded', reason = 'canceled', error_kind = 'canceled', error_message = error_text, cause_key = cause, error_stack = null,
         attempt = attempt + has_started::integer, deaths = 0, title = new_title, canceled_by = actor, was_aborted = has_started,
         due_at = null, died_at = now(), changed_at = now(), revision = revision + 1
   where message_id = m.message_id;
  insert into ingestion.audit (actor, action, detail, queues)
  values (actor, 'cancel_message', jsonb_build_object('message_id', m.message_id, 'kind', m.kind), nullif(array[m.died_in], '{null}'));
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
  if ingestion.phase_of(m.state, m.reason, m.error_kind, m.attempt) = 'begun' then
    if (m.cycle, m.attempt) is distinct from (seen_cycle, seen_attempt) then
      -- The message has just run, and may have begun a wait that the caller has not seen.
      update ingestion.commands set outcome = 'due' where message_id = id and action = 'run_now' and issued = of_issued;
      return 'due';
    end if;
    perform ingestion.end_wait(w.id, true, null) from ingestion.open_waits w where w.waiter = m.message_id;
  end if;
  if m.state = 'waiting' and m.debounce is not null then
    -- Its wait may not have begun yet.
    update ingestion.messages set debounce = debounce::jsonb - 'maxWait' || '{"wait": 0}' where message_id = id;
  end if;
  if m.state = 'waiting' and m.group_key <> '' then
    has_effect := ingestion.wake_group(ingestion.lock_any_lane(m.lane), m.group_key collate "default");
  end if;
  if m.died_in is not null then
    has_effect := ingestion.hasten_sends(array[id], array[now()]);
  -- A retry outside the scheduler joins it, which turns its ticket into a wake-up. It stays outside if that ticket may be about to start it.
  elsif m.due_at > clock_timestamp() + (case when m.lane is null then interval '5 s' else '0' end)
     and (m.lane is not null or (m.cycle, m.attempt) = (seen_cycle, seen_attempt)) then
    -- Without the lock, a poll could ignore the new entry because the message is leased, and release that lease with the old due time.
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
    insert into ingestion.audit (actor, action, detail, queues)
    values (actor, 'run_now', jsonb_build_object('message_id', id, 'kind', m.kind), nullif(array[m.died_in], '{null}'));
    -- This lets `runMessageNow` recognize a repeated click.
    perform ingestion.note_command(id, 'made_due', (extract(epoch from now()) * 1000000)::bigint);
  end if;

  result := case when m.state is null then 'unknown' when m.state = 'waiting' and not ingestion.is_sent_letter(m) then 'due' else 'too_late' end;
  update ingestion.commands set outcome = result where message_id = id and action = 'run_now' and issued = of_issued;
  return result;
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

-- Brings retries forward, so that the first is due at `first_at`, and the others follow at intervals of `spacing`. None is postponed. The caller
-- has recorded the attempts at the given positions. The rules for tickets, locks and held groups are those of `run_message_now`.
create or replace function ingestion.hasten_retries(ids uuid[], cycles integer[], attempts integer[], own_lane text, first_at timestamptz, spacing interval)
returns void language plpgsql set enable_seqscan = off set jit = off as $$
declare
  moved uuid[];
begin
  perform from ingestion.messages where message_id = any (ids) order by message_id for update;
  perform ingestion.hasten_sends(ids, array(select first_at + (nth - 1) * spacing from generate_series(1, cardinality(ids)) nth));
  perform ingestion.lock_any_lane(name) from (
    select distinct coalesce(lane, own_lane) as name from ingestion.messages where message_id = any (ids) and died_in is null order by 1) l;
  with changed as (
    update ingestion.messages m set due_at = i.at, lane = coalesce(lane, own_lane), group_key = coalesce(group_key, '')
      from (select *, first_at + (nth - 1) * spacing as at from unnest(ids, cycles, attempts) with ordinality as u (id, cycle, attempt, nth)) i
     where m.message_id = i.id and (m.cycle, m.attempt) = (i.cycle, i.attempt) and m.error_kind is not null and m.died_in is null
       and coalesce(m.due_at, '-infinity') > greatest(i.at, clock_timestamp() + case when m.lane is null then interval '5 s' else '0' end)
    returning i.id, i.nth
  )
  select array_agg(id order by nth) into moved from changed;
  perform ingestion.look_again(moved);
  perform ingestion.wake_group(ingestion.lock_any_lane(lane collate "default"), key collate "default") from (
    select distinct g.lane, g.key from ingestion.messages m join ingestion.groups g on g.lane = m.lane and g.key = m.group_key
     where m.message_id = any (moved) and g.held_since is not null) held;
end
$$;

-- Keeps the totals of table `messages` exact at every commit.

-- Whether a message was accepted for a later time and still waits for its first attempt. Rows of attached tables, which have a version, are
-- never scheduled, although a consumer may postpone them. Changing this function requires rebuilding index `messages_deferred`.
create or replace function ingestion.is_deferred(lane text, version bigint, attempt integer, due_at timestamptz, changed_at timestamptz)
  returns boolean language sql immutable parallel safe
  return lane is not null and version is null and attempt = 0 and due_at > changed_at;

-- Appends the effect of a statement to `totals_changes`. Deferred messages get the reason `scheduled`, so they can be counted without a
-- scan. It also does two things that no writer may forget. It reports the changes that can end a wait (see waits.sql), and deletes what
-- was kept of a stored message that is deleted, erased or changed.
create or replace function ingestion.count_messages() returns trigger language plpgsql as $$
declare
  filtered constant uuid := 'ffffffff-ffff-ffff-ffff-ffffffffffff';
  of_kind text;
  outdated uuid[];
begin
  -- Logical replication and restores bring the totals along with the messages. The commit of a sender writes from within a trigger.
  if current_setting('session_replication_role') = 'replica' and pg_trigger_depth() = 1 then return null; end if;
  if tg_op = 'DELETE' then
    if ingestion.has_waits() then
      -- Retention spares awaited messages, so these were deleted by hand. Without the mark, they would look as if they had not arrived.
      outdated := array(select message_id from ingestion.awaited where message_id = any (array(select message_id from old_rows)));
      if cardinality(outdated) > 0 then
        perform ingestion.lock_waits();
        update ingestion.awaited set is_deleted = true where message_id = any (outdated);
      end if;
      insert into ingestion.wait_changes (ended)
      select array_agg(message_id) from old_rows where state <> 'stored' or cardinality(outdated) > 0 having count(*) > 0;
    end if;
  elsif exists (select from new_rows where state <> 'waiting' or attempt = 0 and (group_key <> '' or debounce is not null)) then
    if ingestion.has_waits() then
      insert into ingestion.wait_changes (ended, queued)
      select array_agg(message_id) filter (where state <> 'waiting'), array_agg(message_id) filter (where state = 'waiting' and attempt = 0)
        from new_rows;
    end if;
  end if;

  if tg_op = 'INSERT' then
    insert into ingestion.totals_changes
    select kind, source, state, case when state = 'stored' then attempt end,
           case when state = 'deleted' and content = filtered then 'filtered'
                when ingestion.is_deferred(lane, version, attempt, due_at, changed_at) then 'scheduled' else reason end,
           cause_key, operation, count(*)
      from new_rows group by 1, 2, 3, 4, 5, 6, 7;
    return null;
  elsif tg_op = 'DELETE' then
    insert into ingestion.totals_changes
    select kind, source, state, case when state = 'stored' then attempt end,
           case when state = 'deleted' and content = filtered then 'filtered'
                when ingestion.is_deferred(lane, version, attempt, due_at, changed_at) then 'scheduled' else reason end,
           cause_key, operation, -count(*)
      from old_rows group by 1, 2, 3, 4, 5, 6, 7;
    -- A source may publish a deleted message again, with another body.
    delete from ingestion.message_bodies b using old_rows o where b.message_id = o.message_id;
    outdated := array(select message_id from old_rows where died_in is not null);
    if cardinality(outdated) > 0 then perform ingestion.delete_letters(outdated); end if;
  else
    insert into ingestion.totals_changes
    select kind, source, state, case when state = 'stored' then attempt end,
           case when state = 'deleted' and content = filtered then 'filtered'
                when ingestion.is_deferred(lane, version, attempt, due_at, changed_at) then 'scheduled' else reason end,
           cause_key, operation, sum(n)
      from (select *, 1 as n from new_rows union all select *, -1 from old_rows) changes
     group by 1, 2, 3, 4, 5, 6, 7 having sum(n) <> 0;
  end if;

  for of_kind in select distinct kind from old_rows where state = 'stored' loop
    continue when (select max(hidden) from ingestion.results where kind = of_kind) is null
              and (select max(stored_at) from ingestion.kept_data where kind = of_kind) is null;
    if tg_op = 'DELETE' then
      outdated := array(select message_id from old_rows);
    else
      outdated := array(select message_id from (
        select message_id, cycle from old_rows where state = 'stored'
        except select message_id, cycle from new_rows where state = 'stored' and erased_cycle is distinct from cycle) o);
      -- An unchanged source row takes the new name of its kind.
      with renamed as (select message_id, kind from new_rows except select message_id, kind from old_rows),
           results as (update ingestion.results r set kind = n.kind from renamed n where r.message_id = n.message_id)
      update ingestion.kept_data d set kind = n.kind from renamed n where d.message_id = n.message_id;
    end if;
    delete from ingestion.results where message_id = any (outdated);
    delete from ingestion.kept_data where message_id = any (outdated);
    exit;
  end loop;
  return null;
end
$$;

-- Corrects the totals after writes that `count_messages` has missed. It reads every message, from one snapshot, so processes can keep running.
create or replace function ingestion.recount_messages() returns void language sql as $$
  insert into ingestion.totals_changes
  -- Table `forgotten` counts the finished messages that retention has deleted, but not by operation.
  select kind, source, state, attempt, reason, cause_key, case when state in ('waiting', 'dead') then operation end, sum(n) from (
    select kind, source, state, case when state = 'stored' then attempt end as attempt,
           case when state = 'deleted' and content = 'ffffffff-ffff-ffff-ffff-ffffffffffff' then 'filtered'
                when ingestion.is_deferred(lane, version, attempt, due_at, changed_at) then 'scheduled' else reason end as reason,
           cause_key, operation, 1 as n from ingestion.messages
     union all select kind, source, state, attempt, reason, null, null, messages from ingestion.forgotten
     union all select kind, source, state, attempt, reason, cause_key, operation, -messages
                 from (table ingestion.totals union all table ingestion.totals_changes) t
  ) counts group by 1, 2, 3, 4, 5, 6, 7 having sum(n) <> 0
$$;

create or replace function ingestion.refuse_truncate() returns trigger language plpgsql as $$
begin
  raise exception 'table % cannot be truncated, since other tables count its rows: delete them instead', tg_table_name;
end
$$;

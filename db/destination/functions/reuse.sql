-- A cancel frees a key, so a new message can have the ID of a canceled one. It takes over the row, which the balance has already counted
-- under its source, and continues the history of attempts. It inherits nothing else.

-- Reuses an ID for a publisher. Returns false unless the new message was issued after the cancel. See commands.sql for `of_issued`.
create or replace function ingestion.replace_canceled(
  id uuid, of_issued bigint, new_kind text, new_body bytea, new_traceparent text, new_lane text, new_group text, send_at timestamptz,
  new_title text default null, new_priority integer default null, new_debounce json default null
) returns boolean language plpgsql as $$
declare
  sent constant timestamptz := least(to_timestamp(of_issued / 1e6), now());
  scheduled constant timestamptz := case when send_at > sent then send_at end;
  m ingestion.messages;
begin
  select * into m from ingestion.messages where message_id = id for update;
  if (m.reason = 'canceled' and of_issued > (select max(issued) from ingestion.commands where message_id = id and frees_key)) is not true then
    return false;
  end if;
  perform ingestion.reuse_id(
    id, now(), new_kind, new_body, new_traceparent, new_lane, new_group, coalesce(scheduled, now()), new_title, new_priority, new_debounce);
  perform ingestion.detach_entries(array[id], array[m.lane, '?' || m.kind, '!' || m.kind]);
  insert into ingestion.arrivals (lane, at, message_id, sent_at)
  select new_lane, coalesce(scheduled, '-infinity'), id, sent where new_lane is not null;
  return true;
end
$$;

-- Overwrites a canceled message, which the caller has locked. The caller then runs `detach_entries`, and adds a pending entry.
create or replace function ingestion.reuse_id(
  id uuid, moment timestamptz, new_kind text, new_body bytea, new_traceparent text, new_lane text, new_group text, new_due_at timestamptz,
  new_title text, new_priority integer, new_debounce json
) returns void language plpgsql as $$
declare
  may_run constant boolean := exists (select from ingestion.commands where message_id = id and frees_key and action = 'abort');
begin
  update ingestion.commands set frees_key = false where message_id = id and frees_key;
  perform ingestion.leave_family(id);
  update ingestion.messages
     set kind = new_kind, lane = new_lane, group_key = new_group, state = 'waiting', due_at = new_due_at,
         -- The attempts of the canceled message keep their positions in the attempt log, and one that still runs cannot be settled.
         cycle = cycle + (attempt > 0 or may_run)::integer, attempt = 0, deaths = 0, revision = revision + 1, first_seen_at = moment, changed_at = moment,
         died_at = null, reason = null, error_kind = null, error_message = null, error_stack = null, cause_key = null,
         failures = null, follows_failure = null, operation = null, owner = null, request_hash = null, reused_as = null,
         title = new_title, priority = new_priority, debounce = new_debounce, freed_at = null
   where message_id = id;
  -- The body may name the message by its alias. See keys.sql.
  if substring(new_body for 15) = '{"message_id":"' then new_body := overlay(new_body placing id::text::bytea from 16); end if;
  delete from ingestion.message_bodies where message_id = id;
  insert into ingestion.message_bodies (message_id, traceparent, body) values (id, new_traceparent, new_body);
end
$$;

-- Separates an ID from the parent and the follow-ups of its canceled message, so that erasing them spares the new one. The follow-ups
-- move to that parent, as if retention had deleted the message. See db/destination/erasure/lineage.ts.
create or replace function ingestion.leave_family(id uuid) returns void language plpgsql as $$
begin
  update ingestion.follow_ups f
     set parent_id = coalesce(own.parent_id, id), deleted_ancestors = own.deleted_ancestors || id || f.deleted_ancestors,
         deleted_groups = own.deleted_groups || md5(json_build_array(m.kind, m.group_key)::text)::uuid || f.deleted_groups,
         follows_row = own.follows_row or f.follows_row
    from ingestion.messages m left join ingestion.follow_ups own using (message_id)
   where m.message_id = id and f.parent_id = id and f.deleted_ancestors[1] is distinct from id;
  -- Keep the row, because it may hold an alias.
  update ingestion.follow_ups set parent_id = null, deleted_ancestors = null, deleted_groups = null, follows_row = null where message_id = id;
end
$$;

-- Removes reused IDs from the scheduler. A canceled job may still be running, so its rows move to a placeholder, which keeps its slot,
-- its group and its debounce key until its lease ends. This may lock lanes, so the caller must not wait for a message afterward.
create or replace function ingestion.detach_entries(ids uuid[], old_lanes text[]) returns void language plpgsql as $$
declare
  of_lane text collate "C";
  unqueued uuid[];
begin
  for of_lane in
    select lane from ingestion.line where message_id = any (ids)
     union select lane from unnest(old_lanes) lane where ingestion.immediate_entries(lane, ids) <> '{}'
     order by 1
  loop
    -- Parked entries need no lock, because no poll reads them.
    if of_lane !~ '^[?!]' then perform ingestion.lock_any_lane(of_lane collate "default"); end if;
    -- The pending entry of a canceled message would admit the new one before its time.
    delete from ingestion.arrivals where ctid = any (array(select unnest(ingestion.immediate_entries(of_lane collate "default", ids))));
    update ingestion.debounced d set message_id = ingestion.placeholder_id(e.message_id, coalesce(e.lease, e.place))
      from ingestion.line e where e.message_id = any (ids) and e.lane = of_lane and d.message_id = e.message_id;
    with moved as (
      update ingestion.line set message_id = ingestion.placeholder_id(message_id, coalesce(lease, place)), detached_at = clock_timestamp()
       where message_id = any (ids) and lane = of_lane returning message_id
    )
    insert into ingestion.arrivals (lane, message_id) select of_lane, message_id from moved;
  end loop;
  -- No poll has seen the cancel of these messages, so they still have their debounce keys.
  with moved as (update ingestion.debounced set message_id = ingestion.placeholder_id(message_id, n) where message_id = any (ids) returning message_id)
  select array_agg(message_id) into unqueued from moved;
  -- The cursor of any lane will do.
  perform ingestion.free_debounce_keys(old_lanes[1], unqueued);
end
$$;

-- Finds the immediate pending entries of some messages. Trick: hashed list.
create or replace function ingestion.immediate_entries(of_lane text, ids uuid[]) returns tid[] language plpgsql stable strict
  set plan_cache_mode = force_generic_plan set enable_seqscan = off set enable_bitmapscan = off set jit = off
as $$
declare
  c constant ingestion.cursors := ingestion.cursor_of(of_lane);
begin
  return array(select spot from ingestion.due_entries(c, '-infinity') where (message_id in (select unnest(ids))) is true);
end
$$;

-- Placeholders have a prefix that no valid UUID has.
create or replace function ingestion.placeholder_id(id uuid, lease bigint) returns uuid language sql immutable
  return ('ffffffffffff0' || left(encode(sha256(uuid_send(id) || int8send(lease)), 'hex'), 19))::uuid;

-- The step of a poll that renews and ends the leases of placeholders. Consumers know them by the original IDs. Returns the renewed IDs.
create or replace function ingestion.poll_placeholders(
  l ingestion.lanes, c ingestion.cursors, moment timestamptz, new_end timestamptz, takes_back boolean,
  kept uuid[], kept_leases bigint[], ended uuid[], ended_leases bigint[]
) returns uuid[] language plpgsql as $$
declare
  e ingestion.line;
  original uuid;
  renewed uuid[];
begin
  for e in select * from ingestion.line where lane = c.lane and detached_at >= c.placeholders_from loop
    select id into original from unnest(kept, kept_leases) as k (id, lease) where ingestion.placeholder_id(id, lease) = e.message_id;
    if found then
      perform ingestion.renew_leases(l, new_end, array[e.message_id], array[e.lease]);
      renewed := renewed || original;
    elsif e.lease is null or takes_back and e.until < moment
       or e.message_id in (select ingestion.placeholder_id(id, lease) from unnest(ended, ended_leases) as k (id, lease)) then
      perform ingestion.release_leases(l, moment, array[e.message_id], array[e.lease], null);
    end if;
  end loop;
  return renewed;
end
$$;

-- Debounce keys and unique keys. A unique key is taken at the commit, so its first pending entry is immediate even if the message is scheduled.

create or replace function ingestion.is_unique(debounce json) returns boolean language sql immutable
  return debounce -> 'unique' is not null;

-- Admits messages that have such keys, in order. A new debounced message replaces those of its key that have not started, and begins its wait.
-- Each key's first message then enters the queue if it is due, unless the key has `cut_hash`, which means that more entries are pending.
create or replace function ingestion.debounce(l ingestion.lanes, c ingestion.cursors, moment timestamptz, ids uuid[], cut_hash integer)
returns void language plpgsql as $$
declare
  of_lane text collate "C" := l.name;
  first_new bigint;
  keys uuid[];
  replacements jsonb;
  replaced uuid[];
  postponed uuid[];
  group_keys text[];
  places bigint[];
begin
  perform pg_advisory_xact_lock_shared(hashtextextended('ingestion.debounced', 0));
  with given as (
    select i.id, i.nth, m.due_at, m.changed_at, (m.debounce ->> 'key')::uuid as key, ingestion.is_unique(m.debounce) as is_unique
      from unnest(ids) with ordinality as i (id, nth) cross join lateral (select * from ingestion.messages where message_id = i.id limit 1) m
  ), added as (
    insert into ingestion.debounced (message_id, key, since)
    select id, key, moment from given where key is not null
     -- Orders delayed messages among the others by due time. The running maximum keeps the order of admission within each of the two sets.
     order by case when not is_unique then max(due_at) over (partition by due_at > changed_at order by nth) end, nth
        on conflict do nothing returning n
  )
  select (select min(n) from added), array_agg(distinct key) filter (where is_unique) into first_new, keys from given;
  if first_new is not null and keys is not null then perform ingestion.drop_repeats(c, moment, keys, first_new); end if;
  keys := array(select distinct d.key from unnest(ids) as i (id) cross join lateral (select * from ingestion.debounced where message_id = i.id limit 1) d);

  -- Locked messages are skipped. At worst, one runs early, or runs before the one that would have replaced it.
  with unstarted as materialized (
    select d.message_id, d.key, d.n, d.n = max(d.n) over of_key as is_last,
           first_value(d.message_id) over (of_key order by d.n desc) as last_id,
           min(d.since) over of_key as since, min(coalesce(e.place, d.place)) over of_key as place
      from unnest(keys) as k (key) cross join lateral ingestion.debounced_of(c, k.key) d
      left join lateral (select * from ingestion.line where message_id = d.message_id limit 1) e on true
     cross join lateral (
       select from ingestion.messages
        where message_id = d.message_id and e.lease is null and e.redelivered is not true and not ingestion.is_unique(debounce)
          and ingestion.schedule_of(group_key, debounce) is null
          -- A redriven dead letter has old data, and an operator wants it to run. So it neither replaces nor is replaced.
          and state = 'waiting' and attempt = 0 and operation is null and lane = l.name limit 1 for update skip locked) m
    window of_key as (partition by d.key)
  ), inherited as (
    -- The last message inherits the earliest `since` and place of its key. Trick: update by conflict.
    insert into ingestion.debounced (message_id, key, since, place)
    select message_id, key, since, place from unstarted where is_last and n >= first_new and since < moment
        on conflict (message_id) do update set since = excluded.since, place = excluded.place
  )
  select jsonb_object_agg(message_id, last_id) filter (where not is_last), array_agg(message_id) filter (where is_last and n >= first_new)
    into replacements, postponed from unstarted;

  if replacements is not null then replaced := ingestion.mark_replaced(replacements); end if;
  update ingestion.messages m
     set due_at = least(moment + (debounce ->> 'wait')::float8 * interval '1 ms',
                        (select since from ingestion.debounced where message_id = m.message_id) + (debounce ->> 'maxWait')::float8 * interval '1 ms')
   where message_id = any (postponed) and debounce ->> 'wait' <> '0';

  places := ingestion.new_places(cardinality(keys));
  with firsts as materialized (
    select m.message_id, m.lane, m.group_key, m.due_at, m.priority, m.debounce, d.n, d.place,
           m.due_at <= moment and m.lane = l.name and (ingestion.debounce_hash(m.debounce) = cut_hash) is not true as is_ready
      from unnest(keys) as k (key)
     cross join lateral (select * from ingestion.debounced_of(c, k.key) limit 1) d
     cross join lateral (select * from ingestion.messages where message_id = d.message_id limit 1) m
      left join lateral (select * from ingestion.line where message_id = d.message_id limit 1) e on true
     where m.state = 'waiting' and m.lane is not null and e.place is null
  ), timed as (
    insert into ingestion.arrivals (lane, at, message_id, stream, debounce_hash)
    select lane, due_at, message_id, ingestion.stream_of(due_at, group_key, priority, debounce), ingestion.debounce_hash(debounce)
      from firsts where not is_ready order by n
  ), added as (
    -- A message takes the place of the one that it has replaced. Otherwise, a key that keeps changing would never get through a backlog.
    insert into ingestion.line (message_id, lane, group_key, place)
    select message_id, of_lane, group_key, ingestion.place_of(l, group_key, priority, coalesce(
             case when not (l.ordered and group_key <> '') or ingestion.schedule_of(group_key, debounce) is not null then place end,
             places[row_number() over (order by n)]))
      from firsts where is_ready order by n returning group_key, place
  )
  select array_agg(group_key), array_agg(place) into group_keys, places from added;
  perform ingestion.refresh_groups(l, moment, group_keys, places, null);
  if replaced is not null then
    perform ingestion.release_leases(l, moment, null, null, replaced);
  end if;
end
$$;

-- Drops each new message of these unique keys if another one was unfinished at its commit, even if that one has ended since. A canceled
-- message does not count as the other one, and a redriven dead letter is never dropped.
create or replace function ingestion.drop_repeats(c ingestion.cursors, moment timestamptz, keys uuid[], first_new bigint)
returns void language plpgsql as $$
declare
  replacements jsonb;
  locked uuid[];
begin
  with members as materialized (
    select d.message_id, d.key, d.n, m.is_new,
           (select message_id from ingestion.messages
             where m.is_new and (debounce ->> 'key')::uuid = d.key and freed_at > m.first_seen_at order by freed_at limit 1) as ended_id
      from unnest(keys) as k (key) cross join lateral ingestion.debounced_of(c, k.key) d
     cross join lateral (
       select first_seen_at, d.n >= first_new and attempt = 0 and operation is null and ingestion.is_unique(debounce) as is_new
         from ingestion.messages where message_id = d.message_id and state = 'waiting' limit 1) m
  ), repeats as materialized (
    select message_id, other,
           exists (select from ingestion.messages where message_id = j.message_id and state = 'waiting' for update skip locked) as is_ours
      from (select *, coalesce(ended_id, first_value(message_id) over (partition by key order by ended_id is not null, is_new, n)) as other
              from members) j
     where is_new and other <> message_id
  )
  select jsonb_object_agg(message_id, other) filter (where is_ours), array_agg(message_id) filter (where not is_ours)
    into replacements, locked from repeats;
  if replacements is not null then perform ingestion.mark_replaced(replacements); end if;
  if locked is null then return; end if;
  -- These rows are locked, so a later poll has to decide.
  delete from ingestion.debounced where message_id = any (locked);
  insert into ingestion.arrivals (lane, at, message_id, stream)
  select c.lane, moment + interval '250 ms', id, ingestion.stream_of(moment, '', null, '{}') from unnest(locked) id;
end
$$;

-- Ends the messages whose IDs are the keys of `replacements`, and returns these IDs. The caller has locked them.
create or replace function ingestion.mark_replaced(replacements jsonb) returns uuid[] language plpgsql as $$
declare
  ids constant uuid[] := array(select jsonb_object_keys(replacements)::uuid);
begin
  -- The state `discarded` would put them on the desk, and into the indexes of dead letters.
  update ingestion.messages
     set state = 'deleted', reason = 'replaced', replaced_by = (replacements ->> message_id::text)::uuid,
         due_at = null, changed_at = now(), revision = revision + 1
   where message_id = any (ids);
  delete from ingestion.debounced where message_id = any (ids);
  return ids;
end
$$;

-- Removes the messages that have ended and hold no lease from `debounced`, and adds a pending entry for the next message of each key.
create or replace function ingestion.free_debounce_keys(of_lane text, ids uuid[]) returns void language plpgsql as $$
declare
  c ingestion.cursors;
  keys uuid[];
begin
  perform from ingestion.debounced where message_id = any (ids) limit 1;
  if not found then return; end if;
  c := ingestion.cursor_of(of_lane);
  with freed as (
    delete from ingestion.debounced d where message_id = any (ids)
       and (select state = 'waiting' and lane is not null from ingestion.messages where message_id = d.message_id) is not true
       and (select lease from ingestion.line where message_id = d.message_id) is null
    returning key
  )
  select array_agg(key) into keys from freed;
  insert into ingestion.arrivals (lane, at, message_id)
  select m.lane, m.due_at, m.message_id from unnest(keys) as k (key)
   cross join lateral (select * from ingestion.debounced_of(c, k.key) limit 1) d
   cross join lateral (select * from ingestion.messages where message_id = d.message_id limit 1) m
   where m.state = 'waiting' and m.lane is not null;
end
$$;

-- Returns the messages of a key, in order.
create or replace function ingestion.debounced_of(c ingestion.cursors, of_key uuid) returns setof ingestion.debounced language sql stable as $$
  select * from ingestion.debounced where key = of_key and coalesce(moved_to, n) >= c.debounced_from order by n
$$;

-- Returns a new `debounced_from`, or `known` while another lane has uncommitted rows. The value covers all lanes, because a kind can change
-- its lane. Call it at the end of a poll, because other lanes then wait for the commit. Trick: index by expression.
create or replace function ingestion.advance_debounced(known bigint, most integer) returns bigint language plpgsql set enable_sort = off as $$
declare
  newest bigint;
begin
  if not pg_try_advisory_xact_lock(hashtextextended('ingestion.debounced', 0)) then return known; end if;
  newest := (select coalesce(moved_to, n) + 0 from ingestion.debounced where coalesce(moved_to, n) + 0 >= known order by 1 desc limit 1);
  -- Move old rows up in the index, so that a message that waits for hours does not hold the cursor back.
  update ingestion.debounced set moved_to = newest where ctid = any (array(
    select ctid from ingestion.debounced where coalesce(moved_to, n) + 0 between known and newest - 300
     order by coalesce(moved_to, n) + 0 limit most for update skip locked));
  return coalesce((select coalesce(moved_to, n) + 0 from ingestion.debounced where coalesce(moved_to, n) + 0 >= known order by 1 limit 1), known);
end
$$;

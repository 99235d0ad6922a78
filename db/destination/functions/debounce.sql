-- The messages of a debounce key wait in table `debounced`, and enter the queue one at a time. See poll.sql for the lock and the planner
-- settings that the steps of a poll rely on.

-- Takes messages that are due, in order. A new one replaces those of its key that have not started, and begins its wait. The key with
-- `cut_hash` has more pending entries, so its message does not enter the queue yet.
create or replace function ingestion.debounce(l ingestion.lanes, c ingestion.cursors, moment timestamptz, ids uuid[], cut_hash integer)
returns void language plpgsql as $$
declare
  of_lane text collate "C" := l.name;
  first_new bigint;
  keys uuid[];
  replaced uuid[];
  postponed uuid[];
  group_keys text[];
  places bigint[];
begin
  perform pg_advisory_xact_lock_shared(hashtextextended('ingestion.debounced', 0));
  with added as (
    insert into ingestion.debounced (message_id, key, since)
    select i.id, (m.debounce ->> 'key')::uuid, moment from unnest(ids) with ordinality as i (id, nth)
     cross join lateral (select * from ingestion.messages where message_id = i.id limit 1) m where m.debounce is not null
     -- Merges the delayed messages with the others by time, and keeps the order within both.
     order by max(m.due_at) over (partition by m.due_at > m.changed_at order by i.nth), i.nth
        on conflict do nothing returning n
  )
  select min(n) into first_new from added;
  keys := array(select distinct d.key from unnest(ids) as i (id) cross join lateral (select * from ingestion.debounced where message_id = i.id limit 1) d);

  -- A poll never waits for a row. At worst, a message that is locked runs early, or runs before the one that would have replaced it.
  with unstarted as materialized (
    select d.message_id, d.key, d.n, d.n = max(d.n) over of_key as is_last,
           min(d.since) over of_key as since, min(coalesce(e.place, d.place)) over of_key as place
      from unnest(keys) as k (key) cross join lateral ingestion.debounced_of(c, k.key) d
      left join lateral (select * from ingestion.line where message_id = d.message_id limit 1) e on true
     cross join lateral (
       select from ingestion.messages
        where message_id = d.message_id and e.lease is null and e.redelivered is not true
          -- A redriven dead letter has old data, and an operator wants it to run. So it neither replaces nor is replaced.
          and state = 'waiting' and attempt = 0 and operation is null and lane = l.name limit 1 for update skip locked) m
    window of_key as (partition by d.key)
  ), inherited as (
    -- Every row conflicts. Unlike a join, this always finds them by their primary key.
    insert into ingestion.debounced (message_id, key, since, place)
    select message_id, key, since, place from unstarted where is_last and n >= first_new and since < moment
        on conflict (message_id) do update set since = excluded.since, place = excluded.place
  )
  select array_agg(message_id) filter (where not is_last), array_agg(message_id) filter (where is_last and n >= first_new)
    into replaced, postponed from unstarted;

  -- The state `discarded` would put them on the desk, and into the indexes of dead letters.
  update ingestion.messages set state = 'deleted', reason = 'replaced', due_at = null, changed_at = now(), revision = revision + 1
   where message_id = any (replaced);
  delete from ingestion.debounced where message_id = any (replaced);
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
             case when not (l.ordered and group_key <> '') then place end, places[row_number() over (order by n)]))
      from firsts where is_ready order by n returning group_key, place
  )
  select array_agg(group_key), array_agg(place) into group_keys, places from added;
  perform ingestion.refresh_groups(l, moment, group_keys, places, null);
  if replaced is not null then
    perform ingestion.release_leases(l, moment, null, null, replaced);
  end if;
end
$$;

-- Forgets those of the messages that have ended and hold no lease, and has the next message of each key checked.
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

-- Returns a new `debounced_from` for a cursor. It holds for all lanes, because a key moves with its kind. So it stays the same while another
-- lane has uncommitted rows. Call it at the end of a poll, because other lanes have to wait for the commit.
create or replace function ingestion.advance_debounced(known bigint, most integer) returns bigint language plpgsql set enable_sort = off as $$
declare
  newest bigint;
begin
  if not pg_try_advisory_xact_lock(hashtextextended('ingestion.debounced', 0)) then return known; end if;
  newest := (select coalesce(moved_to, n) + 0 from ingestion.debounced where coalesce(moved_to, n) + 0 >= known order by 1 desc limit 1);
  -- A message that waits for hours must not hold the cursor back.
  update ingestion.debounced set moved_to = newest where ctid = any (array(
    select ctid from ingestion.debounced where coalesce(moved_to, n) + 0 between known and newest - 300
     order by coalesce(moved_to, n) + 0 limit most for update skip locked));
  return coalesce((select coalesce(moved_to, n) + 0 from ingestion.debounced where coalesce(moved_to, n) + 0 >= known order by 1 limit 1), known);
end
$$;

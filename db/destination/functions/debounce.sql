-- The messages of a debounce key wait in table `debounced`, and enter the queue one at a time. See poll.sql for the lock and the planner
-- settings that the steps of a poll rely on.

-- Takes messages that are due, in order. A new one replaces those of its key that have not started, and begins its wait.
create or replace function ingestion.debounce(l ingestion.lanes, moment timestamptz, ids uuid[]) returns void language plpgsql as $$
declare
  of_lane text collate "C" := l.name;
  first_new bigint;
  keys uuid[];
  replaced uuid[];
  postponed uuid[];
  admitted uuid[];
begin
  with added as (
    insert into ingestion.debounced (message_id, key, since)
    select i.id, (m.debounce ->> 'key')::uuid, moment from unnest(ids) with ordinality as i (id, nth)
     cross join lateral (select * from ingestion.messages where message_id = i.id limit 1) m where m.debounce is not null
     -- Merges the delayed messages with the others by time, and keeps the order within both.
     order by max(m.due_at) over (partition by m.due_at > m.changed_at order by i.nth), i.nth
        on conflict do nothing returning n
  )
  select min(n) into first_new from added;
  keys := array(select distinct key from ingestion.debounced where message_id = any (ids));

  -- A poll never waits for a row. At worst, a message that is locked runs early, or runs before the one that would have replaced it.
  with unstarted as materialized (
    select d.message_id, d.key, d.n, d.n = max(d.n) over of_key as is_last,
           min(d.since) over of_key as since, min(coalesce(e.place, d.place)) over of_key as place
      from ingestion.debounced d
      left join lateral (select * from ingestion.line where message_id = d.message_id limit 1) e on true
     cross join lateral (
       select from ingestion.messages
        where message_id = d.message_id and e.lease is null and e.redelivered is not true
          -- A redriven dead letter has old data, and an operator wants it to run. So it neither replaces nor is replaced.
          and state = 'waiting' and attempt = 0 and operation is null and lane = l.name limit 1 for update skip locked) m
     where d.key = any (keys) window of_key as (partition by d.key)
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

  with firsts as materialized (
    select m.message_id, m.lane, m.group_key, m.due_at, d.n, m.due_at <= moment and m.lane = l.name as is_ready
      from unnest(keys) as k (key)
     cross join lateral (select * from ingestion.debounced where key = k.key order by n limit 1) d
     cross join lateral (select * from ingestion.messages where message_id = d.message_id limit 1) m
      left join lateral (select * from ingestion.line where message_id = d.message_id limit 1) e on true
     where m.state = 'waiting' and m.lane is not null and e.place is null
  ), timed as (
    insert into ingestion.arrivals (lane, at, message_id) select lane, due_at, message_id from firsts where not is_ready order by n
  ), added as (
    insert into ingestion.line (message_id, lane, group_key)
    select message_id, of_lane, group_key from firsts where is_ready order by n returning message_id
  )
  select array_agg(message_id) into admitted from added;
  perform ingestion.reposition(l, moment, admitted);
  if replaced is not null then
    perform ingestion.release_leases(l, moment, null, null, replaced);
  end if;
end
$$;

-- Forgets those of the messages that have ended and hold no lease, and has the next message of each key checked.
create or replace function ingestion.free_debounce_keys(ids uuid[]) returns void language plpgsql as $$
declare
  keys uuid[];
begin
  perform from ingestion.debounced where message_id = any (ids) limit 1;
  if not found then return; end if;
  with freed as (
    delete from ingestion.debounced d where message_id = any (ids)
       and (select state = 'waiting' and lane is not null from ingestion.messages where message_id = d.message_id) is not true
       and (select lease from ingestion.line where message_id = d.message_id) is null
    returning key
  )
  select array_agg(key) into keys from freed;
  insert into ingestion.arrivals (lane, at, message_id)
  select m.lane, m.due_at, m.message_id from unnest(keys) as k (key)
   cross join lateral (select * from ingestion.debounced where key = k.key order by n limit 1) d
   cross join lateral (select * from ingestion.messages where message_id = d.message_id limit 1) m
   where m.state = 'waiting' and m.lane is not null;
end
$$;

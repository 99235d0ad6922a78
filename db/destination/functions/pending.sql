-- How messages enter the queue. A pending entry (table `arrivals`) asks a poll to check a message. A timed entry is due `at` a given time,
-- and an immediate one has the time '-infinity'. See poll.sql for the lock and the planner settings that the steps of a poll rely on.

-- Notifies the scheduler of changed messages. Call it in every transaction that changes messages without holding their leases.
create or replace function ingestion.look_again(ids uuid[]) returns void language plpgsql as $$
begin
  insert into ingestion.arrivals (lane, at, message_id)
  select m.lane, case when m.due_at > clock_timestamp() then m.due_at else '-infinity' end, m.message_id
    from unnest(ids) with ordinality as i (id, nth)
   cross join lateral (select * from ingestion.messages where message_id = i.id limit 1) m
   where m.lane is not null order by i.nth;
end
$$;

-- Gives pending messages their places in the queue. Places are assigned only now, so that a transaction that commits late cannot get ahead
-- of a running message. `changed` returns the messages that already had a place, which the caller passes to `release_leases`.
create or replace function ingestion.admit_arrivals(l ingestion.lanes, moment timestamptz, out changed uuid[], out has_more boolean)
language plpgsql as $$
declare
  -- Messages that have become due and those that have just arrived each have this quota, so that neither delays the other.
  quota constant integer := 2000;
  of_lane text collate "C" := l.name;
  ids uuid[];
  times timestamptz[];
  keys text[];
  places bigint[];
begin
  with due as (
    (select ctid from ingestion.arrivals where lane = of_lane and at > '-infinity' and at <= moment order by at, n limit quota)
    union all
    (select ctid from ingestion.arrivals where lane = of_lane and at = '-infinity' order by at, n limit quota)
  ), gone as (
    delete from ingestion.arrivals where ctid = any (array(select ctid from due)) returning *
  )
  select array_agg(message_id), array_agg(at) into ids, times from (select * from gone order by at = '-infinity', at, n) sorted;
  has_more := coalesce(cardinality(ids), 0) >= quota;
  if ids is null then return; end if;

  with seen as materialized (
    select a.id, a.nth, m.group_key, m.due_at, coalesce(e.lane, m.lane) as lane,
           case when coalesce(e.lane, m.lane) <> of_lane then 'elsewhere'
                when e.lease is null and not e.redelivered then 'changed'
                -- A message whose lease is open or has ended without a release is checked when it is released.
                when e.place is not null or m.lane is null or m.state <> 'waiting' then 'ignored'
                -- The message has been given another time since this arrival was scheduled.
                when a.at > '-infinity' and m.due_at > moment then 'early'
                else 'new' end as verdict
      from unnest(ids, times) with ordinality as a (id, at, nth)
      left join lateral (select * from ingestion.line where message_id = a.id limit 1) e on true
      left join lateral (select * from ingestion.messages where message_id = a.id limit 1) m on true
  ), passed_on as (
    insert into ingestion.arrivals (lane, at, message_id)
    select lane, case when due_at > moment then due_at else '-infinity' end, id from seen
     where verdict in ('elsewhere', 'early') order by nth
  ), added as (
    insert into ingestion.line (message_id, lane, group_key)
    select id, of_lane, group_key from seen where verdict = 'new' order by nth
    on conflict do nothing returning group_key, place
  )
  select array_agg(group_key), array_agg(place), (select array_agg(id) from seen where verdict = 'changed')
    into keys, places, changed from added;
  perform ingestion.refresh_groups(l, moment, keys, places, null);
end
$$;

-- Unblocks the group of a message that an operator deletes by hand.
create or replace function ingestion.look_at_deleted() returns trigger language plpgsql as $$
begin
  insert into ingestion.arrivals (lane, message_id) values (old.lane, old.message_id);
  return null;
end
$$;

-- Locks out release 1.2.0 once a message uses the scheduler, because that release would ignore the order.
create or replace function ingestion.refuse_older_releases() returns trigger language plpgsql as $$
begin
  if exists (select from ingestion.store_format where opens_from < 5) and exists (select from new_rows) then
    -- Senders do not wait for each other. If the one that has the lock rolls back, the next sender makes the change.
    update ingestion.store_format set opens_from = 5
     where single in (select single from ingestion.store_format for update skip locked);
  end if;
  return null;
end
$$;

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
-- `is_undecided` says that entries beyond the quota may still overtake or replace these messages, so none should start yet.
create or replace function ingestion.admit_arrivals(
  l ingestion.lanes, moment timestamptz, out changed uuid[], out has_more boolean, out is_undecided boolean
) language plpgsql as $$
declare
  -- Timed and immediate entries each have this quota, so that a flood of one sort does not crowd out the other.
  quota constant integer := 2000;
  spots tid[];
  of_lane text collate "C" := l.name;
  ids uuid[];
  times timestamptz[];
  keys text[];
  places bigint[];
  prioritized uuid[];
  debounced uuid[];
  ignored uuid[];
begin
  spots := array(select ctid from ingestion.arrivals where lane = of_lane and at > '-infinity' and at <= moment order by at, n limit quota);
  if l.ordered and cardinality(spots) > 0 then
    spots := ingestion.merge_pending(l, moment, quota);
  else
    spots := spots || array(select ctid from ingestion.arrivals where lane = of_lane and at = '-infinity' order by at, n limit quota);
  end if;
  select array_agg(a.message_id order by s.nth), array_agg(a.at order by s.nth) into ids, times
    from unnest(spots) with ordinality as s (spot, nth) cross join lateral (select * from ingestion.arrivals where ctid = s.spot limit 1) a;
  delete from ingestion.arrivals where ctid = any (spots);
  has_more := cardinality(spots) >= quota;
  if ids is null then return; end if;

  with seen as materialized (
    select a.id, a.nth, m.group_key, m.due_at, m.priority, coalesce(e.lane, m.lane) as lane,
           case when coalesce(e.lane, m.lane) <> of_lane then 'elsewhere'
                when e.lease is null and not e.redelivered then 'changed'
                -- A message whose lease is open or has ended without a release is checked when it is released.
                when e.place is not null or m.lane is null or m.state <> 'waiting' then 'ignored'
                -- The message was postponed or replaced after this entry was added.
                when a.at > '-infinity' and (m.due_at > moment or m.revision > 0 and m.due_at > a.at) then 'early'
                when m.debounce is not null then 'debounced'
                else 'new' end as verdict
      from unnest(ids, times) with ordinality as a (id, at, nth)
      left join lateral (select * from ingestion.line where message_id = a.id limit 1) e on true
      left join lateral (select * from ingestion.messages where message_id = a.id limit 1) m on true
  ), passed_on as (
    insert into ingestion.arrivals (lane, at, message_id)
    select lane, case when due_at > moment or verdict = 'early' then due_at else '-infinity' end, id from seen
     where verdict in ('elsewhere', 'early') order by nth
  ), added as (
    insert into ingestion.line (message_id, lane, group_key)
    select id, of_lane, group_key from seen where verdict = 'new' order by nth
    on conflict do nothing returning group_key, place
  )
  select * into keys, places, changed, ignored, prioritized, debounced
    from (select array_agg(group_key), array_agg(place) from added) a,
         (select array_agg(id) filter (where verdict = 'changed'), array_agg(id) filter (where verdict = 'ignored'),
                 array_agg(id) filter (where verdict in ('new', 'changed') and priority is not null),
                 array_agg(id order by nth) filter (where verdict = 'debounced') from seen) s;
  perform ingestion.refresh_groups(l, moment, keys, places, null);
  if prioritized is not null then perform ingestion.reposition(l, moment, prioritized); end if;
  if ignored is not null then perform ingestion.free_debounce_keys(ignored); end if;
  if debounced is not null then perform ingestion.debounce(l, moment, debounced); end if;
  is_undecided := has_more and coalesce(prioritized, debounced) is not null;
end
$$;

-- Puts the negated priority of queued messages into the upper 16 bits of their places, so that the order of places covers it. A debounced
-- message takes the place of the one that it has replaced. Otherwise, a key that keeps changing would never get through a backlog.
create or replace function ingestion.reposition(l ingestion.lanes, moment timestamptz, ids uuid[]) returns void language plpgsql as $$
declare
  keys text[];
  places bigint[];
begin
  update ingestion.line e set place = coalesce((
      select (coalesce((select place from ingestion.debounced where message_id = e.message_id), e.place) & ((1::bigint << 48) - 1))
             - (coalesce(priority, 0)::bigint << 48)
        from ingestion.messages where message_id = e.message_id), place)
   -- A lane stays ordered for a while after its config has changed.
   where message_id = any (ids) and not (l.ordered and group_key <> '');
  select array_agg(group_key), array_agg(place) into keys, places from ingestion.line where message_id = any (ids);
  perform ingestion.refresh_groups(l, moment, keys, places, null);
end
$$;

-- Returns the pending entries that an ordered lane may admit, in order. Immediate entries keep the order of their numbers, whatever the clocks
-- say. A timed entry goes right before the first message of its group that was sent after it became due. If there is none, it goes last, but
-- only once no earlier message can be waiting beyond the quota or in the intake queue.
create or replace function ingestion.merge_pending(l ingestion.lanes, moment timestamptz, quota integer) returns tid[] language plpgsql as $$
declare
  of_lane text collate "C" := l.name;
  accepted_until constant timestamptz := case when l.intake_lags_until > moment then l.intake_reached else moment end;
begin
  return array(
    with entries as materialized (
      select a.spot, a.n, a.at > '-infinity' as is_timed, m.group_key,
             -- The time of an operator's action is not a send time, so it must not pull timed entries ahead of the intake queue.
             coalesce(nullif(a.at, '-infinity'), a.sent_at, case when m.operation is null and m.attempt = 0 then m.due_at end, a.at) as at
        from ((select ctid as spot, * from ingestion.arrivals where lane = of_lane and at > '-infinity' and at <= moment order by at, n limit quota)
              union all
              (select ctid, * from ingestion.arrivals where lane = of_lane and at = '-infinity' order by at, n limit quota)) a
        left join lateral (select * from ingestion.messages where message_id = a.message_id limit 1) m on true
    ), cut as (
      -- Timed entries beyond the quota may belong before the immediate entry `first_waiting`, so it has to wait, along with the rest of its group.
      select *, min(n) filter (where not is_timed and at >= (select max(at) from entries where is_timed having count(*) = quota))
                  over (partition by group_key) as first_waiting
        from entries
    ), merged as (
      select *, min(n) filter (where not is_timed) over (partition by group_key order by at desc) as next_in_group,
             count(*) filter (where not is_timed) over () = quota as has_more_immediate
        from cut where is_timed or (n >= first_waiting) is not true
    )
    select spot from merged
     where not is_timed or group_key = '' or next_in_group is not null or at <= accepted_until and not has_more_immediate
     -- A timed entry never passes an immediate one that was added before it.
     order by case when not is_timed or next_in_group < n then n else next_in_group end nulls last, is_timed desc, at, n);
end
$$;

-- A timed entry that is several seconds overdue shows that no consumer could work, so the intake queue may have filled up. This gives its
-- consumer a few seconds to report that. Returns the new value of `intake_lags_until`.
create or replace function ingestion.expect_intake_lag(l ingestion.lanes, moment timestamptz) returns timestamptz language plpgsql as $$
declare
  of_lane text collate "C" := l.name;
  oldest constant timestamptz := (select at from ingestion.arrivals where lane = of_lane and at > '-infinity' order by at limit 1);
begin
  if oldest between coalesce(l.intake_lags_until, '-infinity') and moment - interval '3 s' then
    l.intake_lags_until := moment + interval '5 s';
    update ingestion.lanes set intake_lags_until = greatest(intake_lags_until, l.intake_lags_until) where name = l.name;
  end if;
  return l.intake_lags_until;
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
    begin
      update ingestion.store_format set opens_from = 5
       where single in (select single from ingestion.store_format for update skip locked);
    exception when serialization_failure then
      -- Another sender has made the change since the snapshot of this one.
      null;
    end;
  end if;
  return null;
end
$$;

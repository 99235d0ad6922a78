-- How pending entries are added and admitted.

-- Adds pending entries for changed messages. Call it in every transaction that changes messages without holding their leases.
create or replace function ingestion.look_again(ids uuid[]) returns void language plpgsql as $$
begin
  insert into ingestion.arrivals (lane, at, message_id)
  select case when is_unplaced then '!' || m.kind else m.lane end,
         case when m.due_at > clock_timestamp() and not is_unplaced then m.due_at else '-infinity' end, m.message_id
    from unnest(ids) with ordinality as i (id, nth)
   cross join lateral (select *, ingestion.is_unplaced(debounce) from ingestion.messages where message_id = i.id limit 1) m
   where m.lane is not null order by i.nth;
end
$$;

-- Admits the due entries. `changed` returns the messages that were already queued, which the caller passes to `release_leases`.
-- If all entries fit into `room` and no group is ready, the messages without a group are leased at once, and returned in `taken`.
create or replace function ingestion.admit_arrivals(
  inout l ingestion.lanes, inout c ingestion.cursors, moment timestamptz, room integer, lease_end timestamptz,
  out taken uuid[], out changed uuid[], out has_more boolean, out debounces integer
) language plpgsql as $$
declare
  quota constant integer := 2000;
  chosen constant record := ingestion.choose_pending(l, c, moment, quota);
  spots constant tid[] := chosen.spots;
  of_lane text collate "C" := l.name;
  ids uuid[];
  times timestamptz[];
  keys text[];
  places bigint[];
  others json;
  prioritized uuid[];
  debounced uuid[];
  ignored uuid[];
  runs uuid[];
  run_places bigint[];
  new_lease bigint;
begin
  c := chosen.c;
  if spots is null then return; end if;
  if chosen.lags_until is not null then
    l.intake_lags_until := chosen.lags_until;
    update ingestion.lanes set intake_lags_until = greatest(intake_lags_until, l.intake_lags_until) where name = l.name;
  end if;
  -- Trick: full join.
  with gone as (delete from ingestion.arrivals where ctid = any (spots) returning ctid as spot, message_id, at)
  select array_agg(message_id order by nth), array_agg(at order by nth) into ids, times
    from gone full join unnest(spots) with ordinality as s (spot, nth) using (spot);
  if c.backlog is not null then c := ingestion.trim_backlog(c, moment); end if;
  -- Otherwise, the backlog is waiting for the intake queue or for jobs from SQL, and another poll would not help.
  has_more := c.backlog is not null and cardinality(spots) >= case when l.ordered then quota else 1 end;
  if ids is null then return; end if;

  if cardinality(ids) <= room and c.backlog is null and not ingestion.has_ready_group(c, moment) then
    new_lease := ingestion.turn_number();
  end if;
  places := ingestion.new_places(cardinality(ids));
  with seen as materialized (
    select a.id, a.nth, places[a.nth] as new_place, m.group_key, m.due_at, m.priority, coalesce(e.lane, m.lane) as lane,
           case when coalesce(e.lane, m.lane) <> of_lane then 'elsewhere'
                when e.lease is null and not e.redelivered then 'changed'
                -- If the message is leased or awaits a redelivery, its release will check it.
                when e.place is not null or m.lane is null or m.state <> 'waiting' then 'ignored'
                -- The message was postponed or replaced after this entry was added.
                when a.at > '-infinity' and (m.due_at > moment or m.revision > 0 and m.due_at > a.at) then 'early'
                when m.debounce -> 'ownGroup' is not null
                  or ingestion.is_schedule(m.group_key) and ingestion.has_run_elsewhere(c, m.group_key) then 'run'
                when m.debounce is not null then 'debounced'
                else 'new' end as verdict
      from unnest(ids, times) with ordinality as a (id, at, nth)
      left join lateral (select lane, place, lease, redelivered from ingestion.line where message_id = a.id limit 1) e on true
      left join lateral (
        select lane, state, group_key, due_at, priority, revision, debounce from ingestion.messages where message_id = a.id limit 1) m on true
  ), added as (
    insert into ingestion.line (message_id, lane, group_key, place, lease, until)
    select id, of_lane, group_key, ingestion.place_of(l, group_key, priority, new_place),
           case when group_key = '' then new_lease end, case when group_key = '' and new_lease is not null then lease_end end
      from seen where verdict = 'new' order by nth
    on conflict do nothing returning message_id, group_key, place, lease
  )
  select array_agg(message_id order by place) filter (where lease is not null),
         array_agg(group_key) filter (where lease is null), array_agg(place) filter (where lease is null),
         (select json_agg(seen) from seen where verdict <> 'new') into taken, keys, places, others from added;
  if keys is not null then perform ingestion.refresh_groups(l, moment, keys, places, null); end if;
  -- Starting a statement costs more than running it for one message, so the rare verdicts have their own.
  if others is null then return; end if;

  with seen as (
    select * from json_to_recordset(others) as s (id uuid, nth bigint, new_place bigint, due_at timestamptz, priority integer, lane text, verdict text)
  ), passed_on as (
    insert into ingestion.arrivals (lane, at, message_id)
    select lane, case when due_at > moment or verdict = 'early' then due_at else '-infinity' end, id from seen
     where verdict in ('elsewhere', 'early') order by nth
  )
  select array_agg(id) filter (where verdict = 'changed'), array_agg(id) filter (where verdict = 'ignored'),
         array_agg(id) filter (where verdict = 'changed' and priority is not null),
         array_agg(id order by nth) filter (where verdict in ('debounced', 'run')),
         array_agg(id order by nth) filter (where verdict = 'run'), array_agg(new_place order by nth) filter (where verdict = 'run')
    into changed, ignored, prioritized, debounced, runs, run_places from seen;
  if prioritized is not null then perform ingestion.reposition(l, moment, prioritized); end if;
  if ignored is not null then perform ingestion.free_debounce_keys(l.name, ignored); end if;
  if runs is not null then perform ingestion.line_up_runs(c, moment, runs, run_places); end if;
  if debounced is not null then perform ingestion.debounce(l, c, moment, debounced, chosen.cut_hash); end if;
  debounces := cardinality(debounced);
end
$$;

-- Returns unused places in ascending order. Runs as the owner, because the sequence would need a permission of its own.
create or replace function ingestion.new_places(size integer) returns bigint[] language plpgsql security definer set search_path = pg_catalog, pg_temp
as $$
begin
  if pg_sequence_last_value('ingestion.sequences_intact') is null then perform ingestion.advance_sequences(); end if;
  return array(select nextval('ingestion.line_place_seq') from generate_series(1, size));
end
$$;

-- Puts the negated priority into the upper 16 bits of a place. Ordered groups ignore priorities, which they can have after a change of config.
create or replace function ingestion.place_of(l ingestion.lanes, group_key text, priority integer, place bigint) returns bigint
  language sql immutable
  return (place & ((1::bigint << 48) - 1)) - case when l.ordered and group_key <> '' then 0 else coalesce(priority, 0)::bigint << 48 end;

-- Applies the current priorities of queued messages.
create or replace function ingestion.reposition(l ingestion.lanes, moment timestamptz, ids uuid[]) returns void language plpgsql as $$
declare
  keys text[];
  places bigint[];
begin
  update ingestion.line e set place = ingestion.place_of(l, group_key, (select priority from ingestion.messages where message_id = e.message_id), place)
   where message_id = any (ids) and not (l.ordered and group_key <> '');
  select array_agg(group_key), array_agg(place) into keys, places from ingestion.line where message_id = any (ids);
  perform ingestion.refresh_groups(l, moment, keys, places, null);
end
$$;

-- Moves the parked entries of a new kind to its lane, in order. With `most`, it moves only that many, highest priority first, so newer
-- messages may pass the rest. Debounced entries all move at once, because one that came late would replace a newer message.
-- Tricks: index by expression, index by predicate.
create or replace function ingestion.claim_sent(of_kind text, new_lane text, most integer default null) returns void language plpgsql
  set plan_cache_mode = force_generic_plan set enable_seqscan = off set enable_bitmapscan = off set jit = off
as $$
declare
  parked constant text collate "C" := '?' || of_kind;
begin
  if not exists (select from ingestion.arrivals where lane = parked) then return; end if;
  if exists (select from ingestion.arrivals where debounce_hash is not null and lane || '' = parked) then most := null; end if;
  with moved as (
    update ingestion.arrivals set lane = new_lane where ctid = any (array(
      select ctid from ingestion.arrivals where lane collate "POSIX" = parked and stream >= 0 order by stream, at, n limit most
    )) returning message_id
  )
  update ingestion.messages set lane = new_lane where message_id = any (array(table moved)) and state = 'waiting' and lane <> new_lane;
end
$$;

-- Unblocks the group of a message that an operator deletes by hand.
create or replace function ingestion.look_at_deleted() returns trigger language plpgsql as $$
begin
  insert into ingestion.arrivals (lane, message_id) values (old.lane, old.message_id);
  return null;
end
$$;

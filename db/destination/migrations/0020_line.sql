-- The line is a second queue for each lane, in this database. It provides order, fairness, shared limits and scheduled messages.
-- Senders only append to table `arrivals`. Function `turn` does all the scheduling, under one lock for each lane. A lease on a message
-- is a delivery: releasing it is the acknowledgment, and a lease that lapses is a redelivery. See docs/architecture.md.

-- Both columns are null for messages that do not use the line. The key '' means that a message has no group.
-- Index messages_due stays as it is, because rebuilding it would lock the table while all rows are read.
alter table ingestion.messages add column lane text, add column group_key text collate "C";

-- Consumers register these rules. Null means no limit. A rate allows `burst` starts at once, and one more after each `spacing`.
alter table ingestion.lanes
  add column ordered             boolean not null default false,
  add column dead_blocks         boolean not null default true,
  add column concurrency         integer,
  add column spacing             interval,
  add column burst               integer,
  add column group_concurrency   integer,
  add column group_spacing       interval,
  add column group_burst         integer,
  add column rate_used_until     timestamptz,
  -- When a consumer last confirmed that its config has this order, or these limits.
  add column order_confirmed_at  timestamptz,
  add column limits_confirmed_at timestamptz;

-- An arrival asks `turn` to look at a message at a certain time. Inserting one takes no lock.
create table ingestion.arrivals (
  lane       text collate "C" not null,
  -- The default means "at once". It is not now(), because a clock that is set back would change the order.
  at         timestamptz not null default '-infinity',
  -- The sequence must keep a cache of 1, so that its numbers increase across sessions.
  n          bigint generated always as identity,
  message_id uuid not null,
  primary key (lane, at, n)
) with (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000, vacuum_index_cleanup = on);

-- Messages that wait for their turn or have it. Writers must hold the lock of the lane.
create table ingestion.line (
  message_id  uuid primary key,
  lane        text collate "C" not null,
  group_key   text collate "C" not null,
  place       bigint generated always as identity,
  -- The number of the turn that granted the lease.
  lease       bigint,
  -- The end of the lease. Without a lease, it is the earliest start, which is 'infinity' for a dead letter that blocks its group.
  until       timestamptz,
  -- Whether a lease has ended without a release, so that the last attempt may lack a record.
  redelivered boolean not null default false,
  -- How many leases have lapsed since the last release, apart from those that an outage explains.
  lapses      integer not null default 0
) with (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000, vacuum_index_cleanup = on);
create index line_waiting on ingestion.line (lane, group_key, place) where lease is null;
create index line_leased on ingestion.line (lane, group_key) where lease is not null;

-- Groups that have a message without a lease, or a rate or a hold to remember. Writers must hold the lock of the lane.
create table ingestion.groups (
  lane            text collate "C" not null,
  key             text collate "C" not null,
  -- The first place without a lease, or an earlier one while the group has no free slot. Searches begin here, so that they skip the
  -- index entries of deleted rows.
  head            bigint,
  -- Groups are served in this order. It is null while the group has no free slot, and 'infinity' while a dead letter blocks it.
  ready_at        timestamptz,
  rate_used_until timestamptz,
  -- The other columns are null unless a handler has held the group. It starts nothing before `held_until`, and then one probe.
  held_since      timestamptz,
  held_until      timestamptz,
  -- The service that is unavailable, or null if the handler has thrown RetryLater.
  held_for        text,
  -- Leases from this turn on are probes. Earlier ones were already running, so their results say nothing new.
  held_in_turn    bigint,
  failed_probes   integer,
  primary key (lane, key)
) with (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000, vacuum_index_cleanup = on);
create index groups_ready on ingestion.groups (lane, ready_at) where ready_at is not null;
create index groups_held on ingestion.groups (lane, held_since) where held_since is not null;

call ingestion.copy_grants('ingestion.arrivals');
call ingestion.copy_grants('ingestion.line');
call ingestion.copy_grants('ingestion.groups');

-- Release 1.2.0 would run the messages of the line without regard to their order. It can open the database until the first one arrives.
create function ingestion.refuse_older_releases() returns trigger language plpgsql as $$
begin
  if exists (select from ingestion.store_format where opens_from < 5) and exists (select from new_rows) then
    -- Senders do not wait for each other. If the one that has the lock rolls back, the next arrival makes the change.
    update ingestion.store_format set opens_from = 5
     where single in (select single from ingestion.store_format for update skip locked);
  end if;
  return null;
end
$$;
create trigger refuse_older_releases after insert on ingestion.arrivals
  referencing new table as new_rows for each statement execute function ingestion.refuse_older_releases();

-- Operators may delete messages by hand, which has to release their groups.
create function ingestion.look_at_deleted() returns trigger language plpgsql as $$
begin
  insert into ingestion.arrivals (lane, message_id) values (old.lane, old.message_id);
  return null;
end
$$;
create trigger look_at_deleted after delete on ingestion.messages
  for each row when (old.lane is not null and old.state in ('waiting', 'dead')) execute function ingestion.look_at_deleted();

-- Every transaction that changes messages without holding their lease calls this, for example to redrive, edit or discard them.
create function ingestion.look_again(ids uuid[]) returns void language plpgsql as $$
begin
  insert into ingestion.arrivals (lane, at, message_id)
  select m.lane, case when m.due_at > clock_timestamp() then m.due_at else '-infinity' end, m.message_id
    from unnest(ids) with ordinality as i (id, nth)
   cross join lateral (select * from ingestion.messages where message_id = i.id limit 1) m
   where m.lane is not null order by i.nth;
end
$$;

-- Returns how many starts a rate allows at this moment, or null if there is no rate.
create function ingestion.rate_allowance(used_until timestamptz, spacing interval, burst integer, moment timestamptz) returns integer
  language sql immutable
  return burst - ceil(date_part('epoch', greatest(used_until, moment) - moment) / date_part('epoch', spacing))::integer;

-- Returns how many leases a group may have, or null if there is no limit.
create function ingestion.group_width(l ingestion.lanes, key text, is_held boolean) returns integer language sql immutable
  return case when key = '' then null when l.ordered or is_held then 1 else l.group_concurrency end;

-- Waits for the lock of a lane, and returns its row. The lock lasts until the end of the transaction.
create function ingestion.lock_lane(lane_name text) returns ingestion.lanes language plpgsql as $$
declare
  l ingestion.lanes;
begin
  perform pg_advisory_xact_lock(hashtextextended('ingestion.turn ' || lane_name, 0));
  select * into strict l from ingestion.lanes where name = lane_name;
  return l;
end
$$;

-- Returns a number that increases with each turn of a lane. A sequence would need a permission of its own.
create function ingestion.turn_number() returns bigint language sql return pg_current_xact_id()::text::bigint;

-- The functions from here to `turn` are its steps, and rely on its lock and its planner settings. Their tables go from empty to millions
-- of rows and back faster than the statistics do. So rows are found with "lateral ... limit 1" and changed by ctid: with plain joins or
-- MERGE, the planner has read all groups of the lane for each group. For the same reason, the name of the lane is copied to a variable
-- that has the collation of the indexes.

-- Derives the rows of some groups from the line. The arrays run in parallel, and may name a group several times. `places` are new or
-- have just lost their lease, and `new_leases` counts the leases that have just been granted.
create function ingestion.refresh_groups(l ingestion.lanes, moment timestamptz, keys text[], places bigint[], new_leases integer[])
returns void language plpgsql as $$
declare
  of_lane text collate "C" := l.name;
begin
  if keys is null then return; end if;
  with touched as (
    select key collate "C", min(place) as place, coalesce(sum(n), 0) as starts
      from unnest(keys, places, new_leases) as u (key, place, n) group by 1
  ), facts as materialized (
    select t.key, t.starts, first.place as head, first.until as earliest_start, w.width,
           g.spot, g.head as old_head, g.ready_at as old_ready_at, g.rate_used_until as old_used_until, g.held_until,
           case when t.starts > 0 and t.key <> '' then greatest(g.rate_used_until, moment) + t.starts * l.group_spacing
                when g.rate_used_until > moment then g.rate_used_until end as used_until,
           -- Leases are only counted if they make a difference.
           case when w.width is not null and (first.place is not null or g.held_since is not null) then
             (select count(*) from ingestion.line e where e.lane = of_lane and e.group_key = t.key and e.lease is not null)
           end as leases
      from touched t
      left join lateral (select ctid as spot, * from ingestion.groups where lane = of_lane and key = t.key limit 1) g on true
      left join lateral (select place, until from ingestion.line
                          where lane = of_lane and group_key = t.key and lease is null and place >= least(g.head, t.place)
                          order by place limit 1) first on true
     cross join lateral (select ingestion.group_width(l, t.key, g.held_since is not null) as width) w
  ), derived as (
    select *,
           -- An empty group keeps its row while its rate, its hold or its probe lasts.
           head is null and used_until is null and (held_until > moment or leases > 0) is not true as is_over,
           case when head is null then greatest(used_until, case when held_until > moment then held_until end)
                when leases >= width then null
                else greatest(
                  -- A group that was just served goes to the back. The others keep their position.
                  case when starts > 0 then moment + interval '1 us' else least(old_ready_at, moment) end,
                  earliest_start, held_until, used_until - (l.group_burst - 1) * l.group_spacing)
           end as ready_at
      from facts
  ), gone as (
    delete from ingestion.groups where ctid = any (array(select spot from derived where is_over))
  )
  insert into ingestion.groups (lane, key, head, ready_at, rate_used_until)
  select of_lane, key, head, ready_at, used_until from derived
   where not is_over and (head, ready_at, used_until) is distinct from (old_head, old_ready_at, old_used_until)
  on conflict (lane, key) do update set head = excluded.head, ready_at = excluded.ready_at, rate_used_until = excluded.rate_used_until;
end
$$;

-- Extends leases, and returns the IDs of their messages. A lease that has been taken back stays lost.
create function ingestion.renew_leases(l ingestion.lanes, new_end timestamptz, ids uuid[], leases bigint[])
returns uuid[] language plpgsql as $$
declare
  renewed uuid[];
begin
  with extended as (
    update ingestion.line set until = new_end where ctid = any (array(
      select e.ctid from unnest(ids, leases) as k (id, lease)
       cross join lateral (select ctid, * from ingestion.line where message_id = k.id limit 1) e
       where e.lease = k.lease and e.lane = l.name
    )) returning message_id
  )
  select array_agg(message_id) into renewed from extended;
  return renewed;
end
$$;

-- Gives the messages that have arrived their places in the line. A message gets its place only now, so that a transaction that commits
-- late cannot push in ahead of a message that has begun. `changed` are messages that already had a place, and have to be looked at again.
create function ingestion.admit_arrivals(l ingestion.lanes, moment timestamptz, out changed uuid[], out has_more boolean)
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
                -- A message whose lease is open or has ended without a release is looked at when it is released.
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

-- Begins or prolongs the holds of groups whose handlers have asked for one. A hold names a service that is unavailable, or a delay in
-- milliseconds. The leases have to be released afterwards, which refreshes their groups.
create function ingestion.hold_groups(
  l ingestion.lanes, moment timestamptz, ids uuid[], leases bigint[], services text[], delays bigint[]
) returns void language plpgsql as $$
declare
  of_lane text collate "C" := l.name;
begin
  with asked as (
    select e.group_key as key, max(e.lease) as lease, max(h.service) as service, max(h.delay) as delay
      from unnest(ids, leases, services, delays) as h (id, lease, service, delay)
     cross join lateral (select * from ingestion.line where message_id = h.id limit 1) e
     where e.lease = h.lease and e.lane = of_lane and e.group_key <> '' and (h.service is not null or h.delay is not null)
     group by 1
  ), known as (
    select a.*, g.held_since, g.held_until, g.held_for, g.held_in_turn, g.failed_probes, a.lease < g.held_in_turn as was_running
      from asked a left join lateral (select * from ingestion.groups where lane = of_lane and key = a.key limit 1) g on true
  ), counted as (
    select *, case when was_running then failed_probes else coalesce(failed_probes + 1, 0) end as failures from known
  )
  insert into ingestion.groups (lane, key, held_since, held_until, held_for, held_in_turn, failed_probes)
  select of_lane, key, coalesce(held_since, moment),
         greatest(held_until, moment + delay * interval '1 ms',
                  -- As in a lane that is held, the intervals between probes double from 1 s to 30 s.
                  case when service is not null and was_running is not true
                       then moment + least(2 ^ least(failures, 5), 30) * interval '1 s' end),
         case when was_running then coalesce(service, held_for) else service end,
         case when was_running then held_in_turn else ingestion.turn_number() end, failures
    from counted
  on conflict (lane, key) do update
     set held_since = excluded.held_since, held_until = excluded.held_until, held_for = excluded.held_for,
         held_in_turn = excluded.held_in_turn, failed_probes = excluded.failed_probes;
end
$$;

-- Ends the holds of groups whose probes got through. It runs after `hold_groups`, which has turned failed probes into earlier leases.
create function ingestion.end_holds(l ingestion.lanes, ids uuid[], leases bigint[]) returns void language plpgsql as $$
declare
  of_lane text collate "C" := l.name;
begin
  perform from ingestion.groups where lane = of_lane and held_since is not null order by held_since limit 1;
  if not found then return; end if;
  update ingestion.groups set held_since = null, held_until = null, held_for = null, held_in_turn = null, failed_probes = null
   where ctid = any (array(
     select g.ctid from unnest(ids, leases) as d (id, lease)
      cross join lateral (select * from ingestion.line where message_id = d.id limit 1) e
      cross join lateral (select ctid, * from ingestion.groups where lane = of_lane and key = e.group_key limit 1) g
      where e.lease = d.lease and e.lane = of_lane and e.lease >= g.held_in_turn));
end
$$;

-- Releases leases, and looks at the messages `changed`, which have none. The row of a message decides what happens, not the consumer.
-- In an ordered group, a message stays first while it waits for a retry, or is a dead letter that blocks. All others leave the line, and
-- those that wait arrive again when they are due.
create function ingestion.release_leases(l ingestion.lanes, moment timestamptz, ids uuid[], leases bigint[], changed uuid[])
returns void language plpgsql as $$
declare
  keys text[];
  places bigint[];
begin
  with looked as materialized (
    select e.ctid as spot, e.message_id, e.group_key, e.place, m.lane, m.state, m.due_at,
           (l.ordered and e.group_key <> '' and (m.state = 'waiting' or m.state = 'dead' and l.dead_blocks)) is true as stays
      from (select * from unnest(ids, leases) union select unnest(changed), null) as d (id, lease)
     cross join lateral (select ctid, * from ingestion.line where message_id = d.id limit 1) e
      -- A message that was deleted and sent again may no longer use the line.
      left join lateral (select * from ingestion.messages where message_id = d.id limit 1) m on m.lane is not null
     -- A consumer that is late must not release the lease of its successor.
     where e.lease is not distinct from d.lease and e.lane = l.name
  ), stayed as (
    update ingestion.line e
       set lease = null, redelivered = false, lapses = 0,
           until = coalesce((select due_at from ingestion.messages where message_id = e.message_id), 'infinity')
     where ctid = any (array(select spot from looked where stays))
  ), gone as (
    delete from ingestion.line where ctid = any (array(select spot from looked where not stays))
  ), retried as (
    insert into ingestion.arrivals (lane, at, message_id)
    select lane, due_at, message_id from looked where state = 'waiting' and not stays
  )
  select array_agg(group_key), array_agg(case when stays then place end) into keys, places from looked;
  perform ingestion.refresh_groups(l, moment, keys, places, null);
end
$$;

-- Ends leases that the consumer cannot finish, for example at a shutdown. Their messages keep their places, and no lapse is counted.
create function ingestion.give_back_leases(l ingestion.lanes, moment timestamptz, ids uuid[], leases bigint[])
returns void language plpgsql as $$
declare
  keys text[];
  places bigint[];
begin
  with ended as (
    update ingestion.line set lease = null, until = null, redelivered = true where ctid = any (array(
      select e.ctid from unnest(ids, leases) as k (id, lease)
       cross join lateral (select ctid, * from ingestion.line where message_id = k.id limit 1) e
       where e.lease = k.lease and e.lane = l.name
    )) returning group_key, place
  )
  select array_agg(group_key), array_agg(place) into keys, places from ended;
  perform ingestion.refresh_groups(l, moment, keys, places, null);
end
$$;

-- Takes back the leases that have lapsed. A message keeps its place even if it is finished, because its attempt may lack a record.
create function ingestion.take_back_leases(l ingestion.lanes, moment timestamptz, counts boolean) returns void language plpgsql as $$
declare
  of_lane text collate "C" := l.name;
  keys text[];
  places bigint[];
begin
  with lapsed as (
    update ingestion.line set lease = null, until = null, redelivered = true, lapses = lapses + counts::integer
     where lane = of_lane and lease is not null and until < moment returning group_key, place
  )
  select array_agg(group_key), array_agg(place) into keys, places from lapsed;
  perform ingestion.refresh_groups(l, moment, keys, places, null);
end
$$;

-- Returns how many more leases the lane may have, or null if there is no limit. It counts the leases, because a counter could drift.
create function ingestion.free_slots(l ingestion.lanes) returns integer language plpgsql as $$
declare
  of_lane text collate "C" := l.name;
begin
  if l.paused_at is not null then return 0; end if;
  if l.concurrency is null then return null; end if;
  return l.concurrency - (select count(*) from ingestion.line where lane = of_lane and lease is not null);
end
$$;

-- Leases up to `most` messages. The groups that have been ready longest get one message each before any gets a second.
create function ingestion.grant_leases(
  l ingestion.lanes, moment timestamptz, most integer, lease_end timestamptz,
  out ids uuid[], out lapse_counts integer[], out redeliveries boolean[]
) language plpgsql as $$
declare
  of_lane text collate "C" := l.name;
  keys text[];
  starts integer[];
begin
  with picked as materialized (
    select ctid as group_spot, *, ingestion.group_width(l, key, held_since is not null) as width
      from ingestion.groups where lane = of_lane and ready_at <= moment order by ready_at limit most
  ), chosen as materialized (
    select e.spot, p.group_spot, p.width = 1 and l.group_spacing is null as fills_group from picked p cross join lateral (
      select ctid as spot, row_number() over (order by place) as nth from ingestion.line
       where lane = of_lane and group_key = p.key and lease is null and place >= p.head order by place
       -- A group gets no more than its share, its free slots and its rate allow.
       limit greatest(0, least(
         (select ceil(most::float8 / count(*))::integer from picked),
         p.width - (select count(*) from ingestion.line
                     where lane = of_lane and group_key = p.key and lease is not null and p.width is not null),
         case when p.key <> '' then ingestion.rate_allowance(p.rate_used_until, l.group_spacing, l.group_burst, moment) end))
    ) e order by e.nth, p.ready_at limit most
  ), leased as (
    update ingestion.line set lease = (select ingestion.turn_number()), until = lease_end
     where ctid = any (array(select spot from chosen)) returning *
  ), filled as (
    -- A group with a single slot and no rate has nothing to do until its lease ends. This costs much less than deriving its row.
    update ingestion.groups set ready_at = null where ctid = any (array(select group_spot from chosen where fills_group)) returning key
  ), others as (
    -- Groups that were picked and got nothing are refreshed too, which deletes those that are empty.
    select * from (select group_key as key, 1 as n from leased union all select key, 0 from picked) t where key not in (table filled)
  )
  select * into ids, lapse_counts, redeliveries, keys, starts
    from (select array_agg(message_id), array_agg(lapses), array_agg(redelivered) from (select * from leased order by place) e) granted,
         (select array_agg(key), array_agg(n) from others) refreshed;
  perform ingestion.refresh_groups(l, moment, keys, null, starts);
end
$$;

-- Returns the time at which another turn will find work, or null if that is unknown. Without `has_room`, the groups do not count, because
-- the next release brings a turn anyway.
create function ingestion.next_turn_at(l ingestion.lanes, has_room boolean) returns timestamptz language plpgsql as $$
declare
  of_lane text collate "C" := l.name;
begin
  return least(
    (select at from ingestion.arrivals where lane = of_lane and at > '-infinity' order by at limit 1),
    (select greatest(ready_at, l.rate_used_until - (l.burst - 1) * l.spacing) from ingestion.groups
      where lane = of_lane and ready_at < 'infinity' and has_room order by ready_at limit 1));
end
$$;

-- Takes one turn of a lane. It renews the leases `kept`, releases those that are `done`, ends those that are `returned`, and leases up to
-- `room` messages. `wake_in` is the number of milliseconds after which another turn will find work, or null if that is unknown.
-- Call it as a statement of its own at isolation level read committed, so that no client can keep the lock.
create function ingestion.turn(
  lane_name text, room integer, lease_time interval, takes_back boolean, counts_lapses_until timestamptz,
  kept uuid[], kept_leases bigint[],
  done uuid[], done_leases bigint[], hold_services text[], hold_delays bigint[],
  returned uuid[], returned_leases bigint[],
  out new_lease bigint, out taken uuid[], out taken_lapses integer[], out taken_again boolean[],
  out renewed uuid[], out moment timestamptz, out wake_in float8
) language plpgsql
  set plan_cache_mode = force_generic_plan set enable_seqscan = off set enable_bitmapscan = off set jit = off
as $$
declare
  l ingestion.lanes := ingestion.lock_lane(lane_name);
  admitted record;
  slots integer;
  allowed integer;
  wake_at timestamptz;
begin
  moment := clock_timestamp();
  if cardinality(kept) > 0 then
    renewed := ingestion.renew_leases(l, moment + lease_time, kept, kept_leases);
  end if;
  admitted := ingestion.admit_arrivals(l, moment);
  if cardinality(hold_services) > 0 then
    perform ingestion.hold_groups(l, moment, done, done_leases, hold_services, hold_delays);
  end if;
  if cardinality(done) > 0 then
    perform ingestion.end_holds(l, done, done_leases);
  end if;
  if cardinality(done) > 0 or admitted.changed is not null then
    perform ingestion.release_leases(l, moment, done, done_leases, admitted.changed);
  end if;
  if cardinality(returned) > 0 then
    perform ingestion.give_back_leases(l, moment, returned, returned_leases);
  end if;
  if takes_back then
    perform ingestion.take_back_leases(l, moment, (moment <= counts_lapses_until) is true);
  end if;

  slots := least(room, ingestion.free_slots(l));
  allowed := least(slots, ingestion.rate_allowance(l.rate_used_until, l.spacing, l.burst, moment));
  if allowed > 0 then
    select * into taken, taken_lapses, taken_again from ingestion.grant_leases(l, moment, allowed, moment + lease_time);
  end if;
  if taken is not null then
    new_lease := ingestion.turn_number();
  end if;
  -- A rate is charged when the lease is granted, so that there is no burst after a pause or a restart.
  if taken is not null and l.spacing is not null then
    l.rate_used_until := greatest(l.rate_used_until, moment) + cardinality(taken) * l.spacing;
    update ingestion.lanes set rate_used_until = l.rate_used_until where name = lane_name;
  end if;

  wake_at := case when admitted.has_more then moment else ingestion.next_turn_at(l, slots > coalesce(cardinality(taken), 0)) end;
  if wake_at is not null then
    wake_in := extract(epoch from greatest(wake_at, moment) - moment) * 1000;
  end if;
end
$$;

-- Gives a lane new rules, and derives its groups again if they differ from the old ones. `wanted` has the columns of table `lanes`.
-- Without `may_loosen`, the lane keeps its order and its blocking dead letters, even if `wanted` has none.
create function ingestion.apply_rules(wanted ingestion.lanes, may_loosen boolean) returns void language plpgsql
  set plan_cache_mode = force_generic_plan set enable_seqscan = off set enable_bitmapscan = off set jit = off
as $$
declare
  l ingestion.lanes := ingestion.lock_lane(wanted.name);
  moment constant timestamptz := clock_timestamp();
  of_lane text collate "C" := l.name;
begin
  if l.ordered and not may_loosen then
    wanted.dead_blocks := l.dead_blocks or wanted.ordered and wanted.dead_blocks;
    wanted.ordered := true;
  end if;
  update ingestion.lanes
     set ordered = wanted.ordered, dead_blocks = wanted.dead_blocks, concurrency = wanted.concurrency, spacing = wanted.spacing,
         burst = wanted.burst, group_concurrency = wanted.group_concurrency, group_spacing = wanted.group_spacing,
         group_burst = wanted.group_burst, limits_confirmed_at = moment,
         -- A start under a lower rate must not delay those under a higher one.
         rate_used_until = case when rate_used_until > moment
                                then least(rate_used_until, moment + coalesce(wanted.burst * wanted.spacing, '0')) end
   where name = l.name;
  if (l.ordered, l.dead_blocks, l.group_concurrency, l.group_spacing, l.group_burst) is not distinct from
     (wanted.ordered, wanted.dead_blocks, wanted.group_concurrency, wanted.group_spacing, wanted.group_burst) then
    return;
  end if;
  update ingestion.groups set rate_used_until = moment + wanted.group_burst * wanted.group_spacing
   where lane = of_lane and rate_used_until > moment + coalesce(wanted.group_burst * wanted.group_spacing, '0');
  -- Retries and dead letters that have kept their places may have to leave.
  perform ingestion.release_leases(wanted, moment, null, null, array(
    select message_id from ingestion.line where lane = of_lane and lease is null and until is not null));
  perform ingestion.refresh_groups(wanted, moment, array(select key from ingestion.groups where lane = of_lane), null, null);
end
$$;

-- Makes the line follow messages whose lane or group this transaction has changed. `lane_names` has their old and new lanes. The messages
-- keep their places, which are numbered across lanes, so those that now share a group are in the order of their admission.
create function ingestion.regroup(lane_names text[]) returns void language plpgsql
  set plan_cache_mode = force_generic_plan set enable_seqscan = off set enable_bitmapscan = off set jit = off
as $$
declare
  locked constant ingestion.lanes[] := array(select ingestion.lock_lane(name) from (select unnest(lane_names) order by 1) sorted (name));
  moment constant timestamptz := clock_timestamp();
  l ingestion.lanes;
  touched record;
begin
  update ingestion.arrivals a set lane = (select lane from ingestion.messages where message_id = a.message_id)
   where a.lane = any (lane_names)
     and (select lane <> a.lane and lane = any (lane_names) from ingestion.messages where message_id = a.message_id);
  for touched in
    with misplaced as materialized (
      select e.message_id, e.lane as old_lane, e.group_key as old_key, m.lane, m.group_key, e.place,
             e.lease is null and e.until is not null as stays
        from ingestion.line e cross join lateral (select * from ingestion.messages where message_id = e.message_id limit 1) m
       where e.lane = any (lane_names) and m.lane = any (lane_names) and (m.lane, m.group_key) <> (e.lane, e.group_key)
    ), moved as (
      update ingestion.line e set (lane, group_key) = (select lane, group_key from ingestion.messages where message_id = e.message_id)
       where message_id = any (array(select message_id from misplaced))
    )
    select lane, array_agg(key) as keys, array_agg(place) as places, array_agg(message_id) filter (where stays) as staying
      from (select lane, group_key as key, place, message_id, stays from misplaced
            union all select old_lane, old_key, null, null, false from misplaced) t group by lane
  loop
    select * into strict l from unnest(locked) where name = touched.lane collate "default";
    perform ingestion.refresh_groups(l, moment, touched.keys, touched.places, null);
    -- The new lane may not let retries and dead letters keep their places.
    perform ingestion.release_leases(l, moment, null, null, touched.staying);
  end loop;
end
$$;

-- Returns the messages that wait behind a message, in their order.
create function ingestion.behind(id uuid, most integer) returns setof uuid language sql stable as $$
  select e.message_id from ingestion.line h cross join lateral (
    select message_id from ingestion.line
     where lane = h.lane and group_key = h.group_key and lease is null and place > h.place order by place limit most
  ) e where h.message_id = id
$$;

-- Grants, renews and ends leases. The arrays `ids` and `leases` run in parallel. Tricks: lateral lookup, ctid array.

-- Returns the number of the leases that this poll grants. It only has to differ from earlier leases on the same message, even those
-- of another server, so never compare two numbers by size. It has at most 15 digits, because clients read it as a float.
create or replace function ingestion.turn_number() returns bigint language sql
  return (extract(epoch from statement_timestamp()) * 1000000)::bigint % 1000000000000000;

-- Leases up to `most` messages. The groups that have been ready longest get one message each before any gets a second.
create or replace function ingestion.grant_leases(
  l ingestion.lanes, c ingestion.cursors, moment timestamptz, most integer, lease_end timestamptz,
  out ids uuid[], out lapse_counts integer[], out redeliveries boolean[]
) language plpgsql as $$
declare
  keys text[];
  starts integer[];
begin
  with picked as materialized (
    select ctid as group_spot, *, ingestion.group_width(l, key, held_since is not null) as width
      from ingestion.groups where lane = c.lane and ready_at between c.ready_from and moment order by ready_at limit most
  ), shares as materialized (
    -- A group gets no more than its share, its free slots and its rate allow.
    select *, greatest(0, least(
             (select ceil(most::float8 / count(*))::integer from picked),
             p.width - (select count(*) from ingestion.leases_of_group(c, p.key) where p.width is not null),
             case when p.key <> '' then ingestion.rate_allowance(p.rate_used_until, l.group_spacing, l.group_burst, moment) end)) as share
      from picked p
  ), chosen as materialized (
    select e.spot, p.group_spot, p.width = 1 as fills_group from shares p
     cross join lateral (select spot, row_number() over () as nth from ingestion.first_waiting(c.lane, p.key, p.spans, p.share)) e
     order by e.nth, p.ready_at limit most
  ), leased as (
    update ingestion.line set lease = (select ingestion.turn_number()), until = lease_end
     where ctid = any (array(select spot from chosen)) returning *
  ), filled as (
    -- A group with a single slot is now busy. Unless it has a rate, setting that here saves the cost of a refresh.
    update ingestion.groups set ready_at = null, stamp = moment, probe_lease = case when held_since is not null then (select ingestion.turn_number()) end
     where ctid = any (array(select group_spot from chosen where fills_group)) returning key
  ), others as (
    -- Groups that were picked and got nothing are refreshed too, which deletes those that are empty.
    select * from (select group_key as key, 1 as n from leased union all select key, 0 from picked) t
     where l.group_spacing is not null or key not in (table filled)
  )
  select * into ids, lapse_counts, redeliveries, keys, starts
    from (select array_agg(message_id), array_agg(lapses), array_agg(redelivered) from (select * from leased order by place) e) granted,
         (select array_agg(key), array_agg(n) from others) refreshed;
  perform ingestion.refresh_groups(l, moment, keys, null, starts);
end
$$;

-- Finds the leases that a consumer still holds.
create or replace function ingestion.find_leases(of_lane text, ids uuid[], leases bigint[])
returns table (spot tid, id uuid, lease bigint, group_key text, nth bigint) language sql stable as $$
  select e.ctid, k.id, k.lease, e.group_key, k.nth from unnest(ids, leases) with ordinality as k (id, lease, nth)
   cross join lateral (select ctid, lane, lease, group_key from ingestion.line where message_id = k.id limit 1) e where e.lease = k.lease and e.lane = of_lane
$$;

-- Extends leases, and returns the IDs of their messages. A lease that has been taken back stays lost.
create or replace function ingestion.renew_leases(l ingestion.lanes, new_end timestamptz, ids uuid[], leases bigint[])
returns uuid[] language sql as $$
  with extended as (
    update ingestion.line set until = new_end where ctid = any (array(select spot from ingestion.find_leases(l.name, ids, leases))) returning message_id
  ) select array_agg(message_id) from extended
$$;

-- Releases these leases. Also rechecks the messages in `changed`, which are not leased. A message keeps its place if it `stays` (a retry or
-- blocking dead letter of an ordered group) or `is_ready` (changed and due). The others leave the queue, with a pending entry if they still wait.
create or replace function ingestion.release_leases(l ingestion.lanes, moment timestamptz, ids uuid[], leases bigint[], changed uuid[])
returns void language plpgsql as $$
declare
  keys text[];
  places bigint[];
  deletions uuid[];
  finished integer;
begin
  -- The success of an ordinary job only removes it from the queue. This spares most polls the large statement below.
  delete from ingestion.line where ctid = any (array(
    select spot from ingestion.find_leases(l.name, ids, leases) e
     where group_key = '' and (select state from ingestion.messages where message_id = e.id) = 'stored'
       and (select n from ingestion.debounced where message_id = e.id) is null));
  get diagnostics finished = row_count;
  if finished = cardinality(ids) and changed is null then return; end if;
  with looked as materialized (
    select e.ctid as spot, e.message_id, e.group_key, e.place, e.lease, m.lane, m.state, m.reason, m.due_at, m.group_key as new_key, m.priority, m.debounce,
           case when ingestion.is_schedule(e.group_key) then m.state = 'waiting'
                else l.ordered and e.group_key <> '' and (m.state = 'waiting' or m.state = 'dead' and l.dead_blocks) end is true as stays,
           -- A new version of a row keeps the place of the previous one. Otherwise, a row that keeps changing would never run.
           (d.lease is null and m.due_at <= clock_timestamp() and m.lane = l.name
              and (m.group_key = e.group_key or not l.ordered)) is true as is_ready
      from (select * from unnest(ids, leases) union select unnest(changed), null) as d (id, lease)
     cross join lateral (select ctid, * from ingestion.line where message_id = d.id limit 1) e
      -- A message that was deleted and sent again may no longer use the scheduler.
      left join lateral (select * from ingestion.messages where message_id = d.id limit 1) m on m.lane is not null
     -- A consumer that is late must not release the lease of its successor.
     where e.lease is not distinct from d.lease and e.lane = l.name
  ), stayed as (
    update ingestion.line e
       set lease = null, redelivered = false, lapses = 0,
           until = coalesce((select due_at from ingestion.messages where message_id = e.message_id), 'infinity')
     where ctid = any (array(select spot from looked where stays and not is_ready))
  ), readied as (
    update ingestion.line e set until = null, group_key = (select group_key from ingestion.messages where message_id = e.message_id)
     where ctid = any (array(select spot from looked where is_ready))
  ), gone as (
    delete from ingestion.line where ctid = any (array(select spot from looked where not (stays or is_ready)))
  ), retried as (
    insert into ingestion.arrivals (lane, at, message_id, stream, debounce_hash)
    select lane, due_at, message_id, ingestion.stream_of(due_at, new_key, priority, debounce), ingestion.debounce_hash(debounce)
      from looked where state = 'waiting' and not (stays or is_ready)
  )
  select array_agg(group_key) || array_agg(new_key) filter (where is_ready),
         array_agg(case when stays then place end) || array_agg(place) filter (where is_ready),
         array_agg(message_id) filter (where state = 'deleted' and reason is null and new_key <> '')
    into keys, places, deletions from looked
   -- Releasing a message without a group frees no group's slot, so it needs no refresh.
   where group_key <> '' or new_key <> '' or lease is null;
  perform ingestion.refresh_groups(l, moment, keys, places, null);
  perform ingestion.free_debounce_keys(l.name, ids || changed);
  if deletions is not null then
    -- A group key comes from the data of a row, so it must not outlive the deletion. See DELETED_ROWS in messages/placement.ts.
    update ingestion.messages set group_key = '(deleted rows)' where message_id = any (array(
      select message_id from ingestion.messages where message_id = any (deletions) and state = 'deleted' for update skip locked));
  end if;
end
$$;

-- Ends leases that have expired, or that a consumer gives back, for example at shutdown. `counts` adds an expiry to each, unless it was
-- leased ahead or abandoned. Even a finished message keeps its place, because its attempt may not have been recorded.
create or replace function ingestion.requeue_leases(l ingestion.lanes, moment timestamptz, spots tid[], counts boolean)
returns void language plpgsql as $$
declare
  keys text[];
  places bigint[];
begin
  with ended as (
    update ingestion.line e set lease = null, until = null, redelivered = true,
           lapses = lapses + (counts and not ingestion.is_ahead(e) and (lease = abandoned_lease) is not true)::integer
     where ctid = any (spots) returning group_key, place
  )
  select array_agg(group_key), array_agg(place) into keys, places from ended;
  perform ingestion.refresh_groups(l, moment, keys, places, null);
end
$$;

-- Reads and saves the cursor, and has the scans that start at it. Tricks: inlined scan, kept order.

-- Returns the cursor of a lane. After a reset or a restore, it starts at the beginning. Tricks: newest first, own xmin.
create or replace function ingestion.cursor_of(of_lane text) returns ingestion.cursors language plpgsql stable
  set plan_cache_mode = force_generic_plan set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  last record;
  c ingestion.cursors;
begin
  select s as saved, s.xmin = s.written_by::xid as is_valid into last from ingestion.cursors s where lane = of_lane collate "C" order by n desc limit 1;
  if last.is_valid then return last.saved; end if;
  c.lane := of_lane;
  c.n := (last.saved).n;
  c.rate_used_until := (last.saved).rate_used_until;
  select start, start, start, start, start, start, 0 from (values (timestamptz '-infinity')) v (start)
    into c.next_at, c.leases_from, c.placeholders_from, c.ready_from, c.busy_from, c.held_from, c.debounced_from;
  return c;
end
$$;

-- Makes the next poll of a lane read its indexes from the beginning.
create or replace function ingestion.reset_cursor(of_lane text) returns void language plpgsql as $$
begin
  perform ingestion.lock_lane(of_lane);
  update ingestion.cursors set written_by = null where lane = of_lane collate "C";
end
$$;

-- Lowers the cursor for a lease that was shortened outside a poll. The caller has locked the lane.
create or replace function ingestion.expect_lease_end(of_lane text, lease_end timestamptz) returns void language plpgsql as $$
declare
  c constant ingestion.cursors := ingestion.cursor_of(of_lane);
begin
  if c.leases_from <= lease_end then return; end if;
  update ingestion.cursors set leases_from = lease_end, written_by = pg_current_xact_id() where lane = of_lane collate "C" and n = c.n;
end
$$;

-- The last step of a poll. Moves the cursor up to the first live rows, and saves it. No later lease may end before `lease_end`.
create or replace function ingestion.advance_cursor(c ingestion.cursors, moment timestamptz, lease_end timestamptz)
returns ingestion.cursors language plpgsql as $$
begin
  -- Renew the old stamps of busy groups. Otherwise, a job that runs for hours would hold `busy_from` back for that long.
  if c.busy_from < moment - interval '5 s' then
    update ingestion.groups set stamp = moment where ctid = any (array(
      select ctid from ingestion.groups
       where lane = c.lane and ready_at is null and stamp between c.busy_from and moment - interval '4 s' order by stamp));
  end if;
  select least(lease_end, (select until from ingestion.leases_of_lane(c.lane, c.leases_from, lease_end) limit 1)),
         least(moment, (select detached_at from ingestion.line where lane = c.lane and detached_at >= c.placeholders_from order by 1 limit 1)),
         least(moment, (select ready_at from ingestion.groups where lane = c.lane and ready_at between c.ready_from and moment order by 1 limit 1)),
         least(moment, (select stamp from ingestion.groups where lane = c.lane and ready_at is null and stamp >= c.busy_from order by 1 limit 1)),
         (select held_since from ingestion.groups where lane = c.lane and held_since >= c.held_from order by 1 limit 1)
    into c.leases_from, c.placeholders_from, c.ready_from, c.busy_from, c.held_from;
  c.n := coalesce(c.n + 1, 0);
  c.polled_at := moment;
  c.written_by := pg_current_xact_id();
  with old as (delete from ingestion.cursors where lane = c.lane and n = c.n - 1)
  insert into ingestion.cursors select (c).*;
  return c;
end
$$;

-- Returns the ranges of transaction IDs that a saved snapshot has not seen: one for each transaction that was open, and one from its
-- `next_xid` to `last_xid`. The ranges include their ends, and don't overlap. Polls and reviews of waits scan an index once for each.
create or replace function ingestion.unseen_xids(open_xids xid8[], next_xid xid8, last_xid xid8) returns table (low xid8, high xid8)
  language sql immutable as 'select xid, xid from unnest(open_xids) xid where xid < next_xid union all select next_xid, last_xid';

-- Returns the unseen entries, including those that the last poll or this one has added. Tricks: index by collation, fence.
create or replace function ingestion.unseen_entries(c ingestion.cursors, moment timestamptz)
returns table (spot tid, stream integer, at timestamptz, n bigint, message_id uuid) language sql stable as $$
  (select ctid, stream, at, n, message_id from ingestion.arrivals where lane = c.lane and at between c.next_at and moment order by at)
  union all
  -- The last range has an end, because restored entries can have IDs from the future.
  select e.* from ingestion.unseen_xids(array_remove(c.unseen, c.written_by) || c.written_by, c.unseen_from,
                                        greatest(pg_snapshot_xmax(pg_current_snapshot()), pg_current_xact_id_if_assigned())) cross join lateral (
    select ctid, stream, at, n, message_id from ingestion.arrivals where lane collate "POSIX" = c.lane and xid between low and high offset 0
  ) e where at not between c.next_at and moment
$$;

-- Returns all pending entries that are due: first the backlog, and then the unseen ones.
create or replace function ingestion.due_entries(c ingestion.cursors, moment timestamptz)
returns table (spot tid, n bigint, message_id uuid) language sql stable as $$
  (select ctid, n, message_id from ingestion.arrivals where lane = c.lane and at = '-infinity' and n >= c.first_n order by at, n)
  union all
  (select ctid, n, message_id from ingestion.arrivals where lane = c.lane and (at, n) >= (c.first_at, c.first_timed_n) and at <= moment order by at, n)
  union all
  select spot, n, message_id from ingestion.unseen_entries(c, moment)
   where at <= moment and (at = '-infinity' and n >= c.first_n or (at, n) >= (c.first_at, c.first_timed_n)) is not true
$$;

-- Returns the leases of a lane that end between two times, earliest first. Trick: index by expression.
create or replace function ingestion.leases_of_lane(of_lane text, since timestamptz, latest timestamptz)
returns table (spot tid, until timestamptz, lapses integer, has_job boolean) language sql stable as $$
  select ctid, case when lease is not null then until end, lapses, lease is not distinct from job_lease from ingestion.line
   where lane = of_lane and case when lease is not null then until end between since and latest order by 2
$$;

create or replace function ingestion.leases_of_group(c ingestion.cursors, of_key text) returns setof ingestion.line language sql stable as $$
  select * from ingestion.line where lane = c.lane and group_key = of_key and lease is not null and until >= c.leases_from
$$;

create or replace function ingestion.has_ready_group(c ingestion.cursors, moment timestamptz) returns boolean language plpgsql stable as $$
begin
  perform from ingestion.groups where lane = c.lane and ready_at between c.ready_from and moment order by ready_at limit 1;
  return found;
end
$$;

-- Returns the row of a group, if it has one. Trick: newest first.
create or replace function ingestion.find_group(c ingestion.cursors, of_key text) returns table (
  spot tid, stamp timestamptz, spans int8multirange, ready_at timestamptz, rate_used_until timestamptz,
  held_since timestamptz, held_until timestamptz, held_for text, failed_probes integer, probe_lease bigint
) language sql stable as $$
  select ctid, stamp, spans, ready_at, rate_used_until, held_since, held_until, held_for, failed_probes, probe_lease from ingestion.groups
   where lane = c.lane and key = of_key and stamp >= least(c.ready_from, c.busy_from) order by stamp desc limit 1
$$;

-- Returns the first waiting messages of a group, in order. It scans each span separately, to skip the finished messages between them.
create or replace function ingestion.first_waiting(of_lane text, of_key text, spans int8multirange, most bigint)
returns table (spot tid, place bigint, until timestamptz) language sql stable as $$
  select e.* from (select unnest(spans)) s (span) cross join lateral (
    select ctid, place, until from ingestion.line
     where lane = of_lane and group_key = of_key and lease is null and place >= lower(span) and place < upper(span) order by place limit most
  ) e limit most
$$;

-- Tracks the attempts that run under a lease. Call this function outside a transaction.

-- Stores the progress of running attempts. Returns the messages that were canceled or erased, even if their key has been used again.
create or replace function ingestion.report_jobs(
  lane_name text, ids uuid[], leases bigint[], cycles integer[], attempts integer[], elapsed_ms integer[], fractions real[], steady boolean[]
) returns setof uuid language plpgsql
  set plan_cache_mode = force_generic_plan set enable_seqscan = off set enable_bitmapscan = off set jit = off
as $$
declare
  l constant ingestion.lanes := ingestion.lock_lane(lane_name);
  c constant ingestion.cursors := ingestion.cursor_of(lane_name);
begin
  update ingestion.line e
     set job_lease = j.lease, job_cycle = j.cycle, job_attempt = j.attempt, job_progress = j.fraction,
         job_started_at = case when e.job_lease = j.lease then e.job_started_at else now() - j.elapsed * interval '1 ms' end
    from unnest(ids, leases, cycles, attempts, elapsed_ms, fractions) as j (id, lease, cycle, attempt, elapsed, fraction)
   cross join lateral (select ctid as spot from ingestion.line where message_id = j.id limit 1) found_entry
   where e.ctid = spot and e.lease is not distinct from j.lease and e.lane = l.name
     and (e.job_lease, e.job_progress) is distinct from (j.lease, j.fraction);
  -- A probe that has run for a while has evidently reached its service. End the hold now, because the job may take hours.
  perform ingestion.refresh_groups(l, clock_timestamp(), array_agg(key), null, null)
     from ingestion.pass_probes(c, ids, array(select case when is_steady then lease end from unnest(leases, steady) as j (lease, is_steady))) key;
  return query select j.id from unnest(ids, cycles) as j (id, cycle)
   cross join lateral (select * from ingestion.messages where message_id = j.id limit 1) m
   where m.state = 'discarded' or m.version is null and m.cycle <> j.cycle;
end
$$;

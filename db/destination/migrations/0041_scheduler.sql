-- Waits for running polls, and keeps new ones out until the next migration has replaced their functions in the same transaction.
select pg_advisory_xact_lock(hashtextextended('ingestion.turn ' || name, 0)) from (select name from ingestion.lanes order by name) l;

-- When the message was sent, if it came through an intake queue. Otherwise, the time of its acceptance counts.
alter table ingestion.arrivals add sent_at timestamptz;

-- Until `intake_lags_until`, the intake queue of the lane may still hold messages that were sent after `intake_reached`.
alter table ingestion.lanes add intake_lags_until timestamptz, add intake_reached timestamptz;

-- The lease of the message that is probing a held group. It replaces the transaction ID in `held_in_turn`, which means
-- nothing on another server. That column stays, unused, because release 1.3.0 refuses to start without it.
alter table ingestion.groups add probe_lease bigint;
update ingestion.groups g
   set held_in_turn = null,
       probe_lease = (select max(lease) from ingestion.line where lane = g.lane and group_key = g.key and lease >= g.held_in_turn)
 where held_since is not null;

-- The next migration adds an optional parameter.
drop function ingestion.replace_canceled;

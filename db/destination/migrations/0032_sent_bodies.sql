-- The upgrade from 1.3.0 is one transaction, which takes all its locks here. A running process only checks for a deadlock once, after waiting
-- for a second. So if we asked for one of its tables later, we would lose that deadlock on every try.
select pg_advisory_xact_lock(hashtextextended('ingestion.turn ' || name, 0)) from (select name from ingestion.lanes order by name) l;
lock table ingestion.operations, ingestion.descriptions, ingestion.messages, ingestion.message_bodies, ingestion.follow_ups,
           ingestion.received_totals, ingestion.lanes, ingestion.arrivals, ingestion.groups, ingestion.line;

-- We cannot see whether another program has processed a dead letter that we sent back. Its body stays until this time, so that an operator can
-- send it again.
alter table ingestion.message_bodies add column kept_until timestamptz;

-- The operation takes such letters instead of dead ones.
alter table ingestion.operations add column again boolean not null default false;

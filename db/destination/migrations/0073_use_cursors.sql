-- Switches the scheduler to cursors, in one transaction with the next two migrations.
-- Senders queue up behind a waiting lock. So give way to a backup, and before a deadlock can abort their commits. The migration is retried.
set local lock_timeout = '500ms';
select pg_advisory_xact_lock(hashtextextended('ingestion.turn ' || name, 0)) from (select name from ingestion.lanes order by name) l;
lock table ingestion.arrivals, ingestion.groups, ingestion.line, ingestion.debounced;
set local lock_timeout = '30s';

-- A group still has one row, because its writers hold the lock of the lane.
alter table ingestion.groups drop constraint groups_pkey, add constraint groups_pkey primary key using index groups_by_stamp;
drop index ingestion.line_leased, ingestion.debounced_by_key;

-- The old column stays, because earlier releases check that it exists.
insert into ingestion.cursors (lane, n, rate_used_until) select name, 0, rate_used_until from ingestion.lanes where rate_used_until is not null;

update ingestion.line e set detached_at = now()
 where message_id between 'ffffffff-ffff-0000-0000-000000000000' and 'ffffffff-ffff-0fff-ffff-ffffffffffff'
   and not exists (select from ingestion.messages where message_id = e.message_id);

drop function ingestion.admit_arrivals, ingestion.merge_pending, ingestion.expect_intake_lag, ingestion.next_turn_at, ingestion.grant_leases,
  ingestion.take_back_leases, ingestion.free_slots, ingestion.hold_groups, ingestion.end_holds, ingestion.debounce, ingestion.free_debounce_keys,
  ingestion.poll_placeholders, ingestion.claim_sent;

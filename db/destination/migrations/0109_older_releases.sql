-- Drops what only served, or locked out, the processes of older releases. `store_format` now refuses all of them.

-- Senders queue up behind a waiting lock. So give way to a backup, and before a deadlock can abort their commits. The migration is retried.
set local lock_timeout = '400ms';
lock table ingestion.processes, ingestion.arrivals, ingestion.follow_ups;

drop trigger if exists admit_older_consumer on ingestion.processes;
drop trigger if exists refuse_older_releases on ingestion.arrivals;
drop trigger if exists drop_repeated on ingestion.follow_ups;
alter table ingestion.processes drop backend, drop backend_start;

-- Which of these exist depends on the release that has installed the functions.
drop function if exists
  ingestion.admit_older_consumer, ingestion.exclude_older_consumers, ingestion.refuse_older_releases, ingestion.drop_repeated_follow_up,
  ingestion.next_send_slot, ingestion.lease_ahead, ingestion.behind, ingestion.give_back_leases, ingestion.take_back_leases, ingestion.end_holds;

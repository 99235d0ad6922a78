-- Consumers queue up behind a waiting lock, so give way early. The migration is retried.
set local lock_timeout = '500ms';
lock table ingestion.operations;

-- `to_queue` is the queue that an operator has chosen for all letters of a redrive, and `redirected` counts those that were given it.
-- Releases up to 1.7.0 would redrive the letters without it. They only raise `taken`, so the constraint rolls their transaction back.
alter table ingestion.operations add to_queue text, add redirected integer not null default 0,
  add constraint redrive_to_needs_a_release_after_1_7_0 check (to_queue is null or redirected = taken);

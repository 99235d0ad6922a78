-- Consumers queue up behind a waiting lock, so give way early. The migration is retried.
set local lock_timeout = '500ms';
lock table ingestion.messages, ingestion.operations;

-- These two only count while the reason is `canceled`. Releases up to 1.6.0 have them only in `error_message`.
alter table ingestion.messages add canceled_by text, add was_aborted boolean;
-- Set if `waits_for` is about this queue of another program.
alter table ingestion.operations add waits_for_queue text;

-- Consumers queue up behind a waiting lock, so give way early. The migration is retried.
set local lock_timeout = '500ms';
lock table ingestion.line;

-- Each column describes the current lease while it equals `lease`. `ahead_lease` was granted before its consumer had a free slot.
-- `abandoned_lease` is one that a stopping consumer lets expire, because its handler may still be running.
-- A cancel waits for `recalled_lease`, and `unused_lease` is the consumer's answer that it will not start that job.
alter table ingestion.line add ahead_lease bigint, add abandoned_lease bigint, add recalled_lease bigint, add unused_lease bigint;

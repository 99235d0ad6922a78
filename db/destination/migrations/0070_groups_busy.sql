-- For `advance_cursor`.
create index concurrently if not exists groups_busy
  on ingestion.groups (lane, stamp) where ready_at is null;

-- For `poll_placeholders`.
create index concurrently if not exists line_placeholders
  on ingestion.line (lane, detached_at) where detached_at is not null;

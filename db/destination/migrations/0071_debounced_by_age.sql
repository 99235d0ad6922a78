-- For `advance_debounced`. The addition keeps lookups by key from using this index.
create index concurrently if not exists debounced_by_age
  on ingestion.debounced ((coalesce(moved_to, n) + 0));

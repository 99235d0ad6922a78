-- For `oldest_debounced`. The expression keeps lookups by key from using this index.
create index concurrently if not exists debounced_by_age
  on ingestion.debounced ((n + 0));

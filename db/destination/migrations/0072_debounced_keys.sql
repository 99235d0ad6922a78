-- For `debounced_of`. It replaces debounced_by_key.
create index concurrently if not exists debounced_keys on ingestion.debounced (key, coalesce(moved_to, n));

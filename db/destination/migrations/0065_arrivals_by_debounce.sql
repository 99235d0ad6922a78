-- For `with_whole_keys`.
create index concurrently if not exists arrivals_by_debounce
  on ingestion.arrivals (debounce_hash, at, n) where debounce_hash is not null;

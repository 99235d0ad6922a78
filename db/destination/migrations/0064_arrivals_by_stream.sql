-- For `entries_in`. The collation and the condition keep the planner from confusing this index with the others.
create index concurrently if not exists arrivals_by_stream
  on ingestion.arrivals (lane collate "POSIX", stream, at, n) where stream >= 0;

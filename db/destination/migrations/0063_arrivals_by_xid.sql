-- For `unseen_entries`. The collation keeps the planner from taking the primary key instead.
create index concurrently if not exists arrivals_by_xid
  on ingestion.arrivals (lane collate "POSIX", xid) where xid is not null;

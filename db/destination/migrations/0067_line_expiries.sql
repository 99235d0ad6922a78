-- For `leases_of_lane`. The expression keeps the planner from confusing this index with line_leases.
create index concurrently if not exists line_expiries
  on ingestion.line (lane, (case when lease is not null then until end)) where (case when lease is not null then until end) is not null;

-- For `leases_of_group`. It replaces line_leased.
create index concurrently if not exists line_leases
  on ingestion.line (lane, group_key, until) where lease is not null;

-- The latest report on an attempt of a kind with `timeout`: its lease, the position at which it began, its start and its progress.
alter table ingestion.line
  add column job_lease bigint, add column job_cycle integer, add column job_attempt integer,
  add column job_started_at timestamptz, add column job_progress real;

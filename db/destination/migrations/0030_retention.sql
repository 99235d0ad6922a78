-- How many rows retention has deleted from table `messages`. The totals still include them, but without their cause.
create table ingestion.forgotten (
  kind     text not null,
  source   text not null,
  state    text not null,
  attempt  integer,
  reason   text,
  messages bigint not null,
  unique nulls not distinct (kind, source, state, attempt, reason)
);

-- The position of the current pass of retention. Consumers with different configs may share a database, so each set of rules has a row.
create table ingestion.retention (
  rules    uuid primary key,
  part     text not null,
  page     bigint not null,
  due_at   timestamptz not null,
  -- When the latest pass was completed.
  ended_at timestamptz
);

call ingestion.copy_grants('ingestion.forgotten');
call ingestion.copy_grants('ingestion.retention');

-- A process that is not ready says why, and renews its row until it is ready again.
create table ingestion.process_reports (
  id uuid primary key,
  process text not null,
  reason text,
  since timestamptz not null,
  seen_at timestamptz not null default now()
);
call ingestion.copy_grants('ingestion.process_reports');

-- The places in which web processes have seen work waiting. It has not moved since `since`.
create table ingestion.waiting_work (
  place text not null,
  name text not null,
  progress text not null,
  queued bigint not null,
  allowed interval not null,
  since timestamptz not null default now(),
  seen_at timestamptz not null default now(),
  primary key (place, name)
);
call ingestion.copy_grants('ingestion.waiting_work');

-- The running consumers and web processes. See status/presence.ts.
create table ingestion.processes (
  id uuid primary key,
  process text not null,
  has_broker boolean not null,
  lanes text[] not null,
  seen_at timestamptz not null
);
call ingestion.copy_grants('ingestion.processes');

-- Has a row once a process has run with `broker: false`. See db/attempt-log/choose.ts.
create table ingestion.ran_alone (single boolean primary key check (single));
call ingestion.copy_grants('ingestion.ran_alone');

-- One row for each kind that has had a schedule. It outlives the runs, so that neither retention nor erasure can repeat one.
create table ingestion.schedules (
  id           uuid primary key default gen_random_uuid(),
  -- The kind's name and aliases.
  names        text[] not null,
  cron         text not null,
  time_zone    text not null,
  -- The expression only applies to later times.
  since        timestamptz not null,
  -- When a consumer last confirmed that its config has this expression.
  confirmed_at timestamptz not null,
  -- The earliest time that has no run yet.
  next_at      timestamptz not null,
  last_at      timestamptz,
  last_id      uuid
);
call ingestion.copy_grants('ingestion.schedules');

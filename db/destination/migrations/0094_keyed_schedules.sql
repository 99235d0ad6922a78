-- The schedules of `scheduleIn`. Earlier releases do not know this table, so they leave them alone.
create table ingestion.keyed_schedules (
  -- Derived from the kind's first name and the key.
  id        uuid primary key,
  kind      text not null,
  key       text collate "C" not null,
  cron      text not null,
  time_zone text not null,
  -- The body of a run, with `id` as its message ID.
  body      bytea not null,
  -- What the kind's `group` returned for the data. Only erasure uses it.
  group_key text,
  -- The expression only applies to later times.
  since     timestamptz not null,
  -- The earliest time that has no run yet.
  next_at   timestamptz not null,
  -- When a consumer has to look at it. This is `next_at`, unless that time waits for the previous run.
  check_at  timestamptz not null,
  last_at   timestamptz,
  last_id   uuid
);
create index keyed_schedules_by_key on ingestion.keyed_schedules (kind, key);
create index keyed_schedules_due on ingestion.keyed_schedules (kind, check_at);
call ingestion.copy_grants('ingestion.keyed_schedules');

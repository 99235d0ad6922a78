-- The descriptions that sources have sent for their copied tables. Older ones stay, because rows may still wait for them.
create table ingestion.descriptions (
  id text primary key,
  source text not null,
  table_name text not null,
  kind text not null,
  description json not null,
  -- If two tables want the same kind, the one that came first keeps it.
  first_received_at timestamptz not null default clock_timestamp(),
  -- When its source sent it last. A migration that is undone makes an older description the newest one again.
  sent_at timestamptz not null,
  -- The table of this database that was made to fit it.
  applied_to text
);
call ingestion.copy_grants('ingestion.descriptions');

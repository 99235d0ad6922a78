-- Ties this database to its broker. A dump copies the row, but its new database does not match it. See recovery/pairing.ts.
create table ingestion.pairing (
  single boolean primary key default true check (single),
  -- Null if the consumer was not allowed to leave a marker in the broker.
  marker uuid,
  prefix text not null,
  database_id text not null,
  running_id text not null,
  addresses text[] not null,
  written_by xid8 not null
);
call ingestion.copy_grants('ingestion.pairing');

-- A server that has lost data is reported until an operator has dealt with it.
create table ingestion.losses (
  server text primary key check (server in ('broker', 'destination')),
  noticed_at timestamptz not null default now()
);
call ingestion.copy_grants('ingestion.losses');

-- Comparisons of a source's tables are outdated if they began before `doubted_at`. See apis/verify/spot-check.ts.
create table ingestion.spot_checks (
  source text primary key,
  history text not null,
  missing_version bigint not null,
  doubted_at timestamptz
);
call ingestion.copy_grants('ingestion.spot_checks');

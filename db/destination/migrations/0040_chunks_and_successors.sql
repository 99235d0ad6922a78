-- The chunks of large rows, which may reach different consumers. They are deleted once their message has this version or a newer one.
create table ingestion.chunks (
  message_id uuid not null,
  version    bigint not null,
  -- The offset in the body of the message.
  start      integer not null,
  bytes      bytea not null,
  primary key (message_id, version, start)
);
alter table ingestion.chunks alter bytes set storage external;
call ingestion.copy_grants('ingestion.chunks');

-- The messages of rows whose keys have changed their spelling. A late attempt for the previous spelling may have overwritten such a row, so
-- a web process has its source publish it once more.
create table ingestion.successors (
  message_id uuid primary key,
  noted_at   timestamptz not null default clock_timestamp()
);
call ingestion.copy_grants('ingestion.successors');

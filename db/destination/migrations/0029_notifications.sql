-- The state of notifications. These tables contain names, counts and cause keys, but no URL and no content of a message.
create table ingestion.notification_channels (
  name         text primary key,
  -- When a web process last compared the troubles with those in notified_troubles.
  looked_at    timestamptz not null default now(),
  -- The time of the latest death that it saw.
  deaths_until timestamptz,
  -- No process posts before this time. It is the end of a lease, of a backoff or of a Retry-After.
  not_before   timestamptz not null default now(),
  lease        uuid,
  -- The number of consecutive posts that failed, and why the last one did.
  failures     integer not null default 0,
  problem      text
);

-- The troubles that a channel has been notified of, or is about to be.
create table ingestion.notified_troubles (
  channel text not null references ingestion.notification_channels on delete cascade,
  key     text not null,
  state   jsonb not null,
  primary key (channel, key)
);

-- The outbox. A notification is deleted once it has been delivered.
create table ingestion.notifications (
  channel    text not null references ingestion.notification_channels on delete cascade,
  place      bigint generated always as identity,
  id         uuid not null default gen_random_uuid(),
  created_at timestamptz not null default now(),
  content    jsonb not null,
  -- How often the receiver has rejected this content.
  rejections integer not null default 0,
  primary key (channel, place)
);

call ingestion.copy_grants('ingestion.notification_channels');
call ingestion.copy_grants('ingestion.notified_troubles');
call ingestion.copy_grants('ingestion.notifications');

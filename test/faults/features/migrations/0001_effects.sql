-- These tables have no unique keys, so that a second effect would show.
create table effects (
  n          bigint generated always as identity,
  at         timestamptz not null default clock_timestamp(),
  message_id uuid,
  name       text not null,
  attempt    integer not null,
  content    text not null,
  run        text not null,
  sent_by    text
);

create table row_writes (
  n        bigint generated always as identity,
  name     text not null,
  revision integer
);

create table cleanups (message_id uuid not null);
create index on cleanups (message_id);

create table ticks (name text not null, takes integer not null);
create table beats (name text not null);
create table schedule_changes (key text not null, version integer not null, at timestamptz not null);

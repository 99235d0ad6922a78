-- Adds the columns that releases 1.3.0 and 1.4.0 introduced. schema.sql describes them, and creates the missing tables afterward.
-- A database that was detached has only `attached_tables`, and perhaps `outbox_sent`.
alter table ingestion.attached_tables
  add column if not exists stem text,
  add column if not exists key text[],
  add column if not exists key_numbers smallint[],
  add column if not exists key_shape jsonb,
  add column if not exists key_since bigint,
  add column if not exists former_namespaces uuid[],
  add column if not exists source text,
  add column if not exists targets jsonb,
  add column if not exists reruns jsonb,
  add column if not exists definition jsonb;

alter table if exists ingestion.outbox
  add column if not exists send_at timestamptz check (send_at between 'epoch' and '9999-01-01'),
  add column if not exists cancels boolean not null default false;

alter table if exists ingestion.outbox_sent
  add column if not exists source text,
  add column if not exists others jsonb not null default '{}';

-- A sequence would change the result of the application's `lastval()`.
alter table if exists ingestion.unlisted_changes
  alter n drop identity if exists, drop constraint if exists unlisted_changes_pkey, replica identity full;
alter table if exists ingestion.unlisted_changes alter n set default date_part('epoch', clock_timestamp()) * 1000000;

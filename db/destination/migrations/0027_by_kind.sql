-- Finds the dead letters of a rare kind. Building it reads the table once, and blocks writes meanwhile. To avoid that, create it beforehand
-- with `concurrently`.
create index if not exists messages_dead_by_kind on ingestion.messages (kind, died_at, message_id) include (state, source, reason, cause_key)
  where died_at is not null;

-- The kinds of the dead letters that an operation selected at its start.
alter table ingestion.operations add column kinds text[] not null default '{}';

-- What each consumer has recently done with each kind, and what it has received from the broker and not finished. Such messages have no row yet.
create table ingestion.activity (
  kind      text not null,
  consumer  text not null,
  -- Successes per second.
  rate      double precision not null,
  -- Attempts in the last minute.
  succeeded integer not null,
  retrying  integer not null,
  dead      integer not null,
  active_at timestamptz,
  in_flight integer not null,
  -- When the oldest message in flight was published.
  oldest_at timestamptz,
  seen_at   timestamptz not null default now(),
  primary key (kind, consumer)
) with (fillfactor = 50);
call ingestion.copy_grants('ingestion.activity');

set local lock_timeout = '500ms';
lock table ingestion.operations;

-- Set once we have checked which causes a redrive has fixed.
alter table ingestion.operations add column is_reviewed boolean not null default false;

-- Has a row if a redrive has left a queue without dead letters of a cause. A later letter with that cause is a regression.
create table ingestion.fixed_causes (
  cause_key   uuid not null,
  -- Like `messages.died_in`.
  queue       text not null,
  operation   uuid not null,
  redriven_at timestamptz not null,
  -- When the watch of the last letter ended.
  fixed_at    timestamptz not null,
  primary key (cause_key, queue)
);
call ingestion.copy_grants('ingestion.fixed_causes');

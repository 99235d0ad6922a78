-- Has a row for each reader of dead-letter queues. The reader copies `at` into a mark in the broker, so a later mark shows that this database
-- has gone back in time. Times are in epoch milliseconds, which the marks can repeat exactly.
create table ingestion.letter_progress (
  reader   uuid primary key,
  -- When it last stored or sent letters. Null if all its checkpoints are lost.
  at       bigint,
  -- We have reported the loss of its checkpoints up to this time.
  reported bigint
) with (fillfactor = 50);
call ingestion.copy_grants('ingestion.letter_progress');

-- Describes what the marks in the broker show and this database lacks, until an operator runs `recovery done`.
create table ingestion.lost_letters (
  single boolean primary key default true check (single),
  -- The last checkpoint that has survived, if any, and the last one that is lost.
  since  timestamptz,
  until  timestamptz not null,
  -- The names are URL-encoded. An empty one stands for the queues that did not fit into a mark.
  queues text[] not null
);
call ingestion.copy_grants('ingestion.lost_letters');

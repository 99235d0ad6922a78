-- True once the lane has an intake queue. It stays true, because the queue may have messages after the lane has stopped being ordered.
alter table ingestion.lanes add column has_intake boolean not null default false;

-- The one consumer that may read the queue of another program for an ordered kind.
create table ingestion.queue_readers (
  source text primary key,
  reader uuid not null,
  until  timestamptz not null
);
call ingestion.copy_grants('ingestion.queue_readers');

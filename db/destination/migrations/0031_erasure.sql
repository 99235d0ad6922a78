-- The cycle in which the content of a message was erased. A newer version of a source row begins another cycle, which is not erased.
alter table ingestion.messages add column erased_cycle integer;

-- Messages whose content still has to be removed from the attempt log and the queues, up to and including `cycle`. Web processes do that
-- twice, because a consumer may still be publishing the first time, and then delete the row.
create table ingestion.erasures (
  message_id uuid not null,
  cycle      integer not null,
  -- The ID of the request's entry in the audit log, or 0 if a source row was deleted.
  request    bigint not null,
  -- False if dlq_queue cannot have a copy of it.
  has_died   boolean not null,
  due_at     timestamptz not null default now(),
  is_cleaned boolean not null default false,
  -- Why the last try has failed.
  problem    text,
  primary key (message_id, cycle, request)
);
create index erasures_due on ingestion.erasures (due_at);
call ingestion.copy_grants('ingestion.erasures');

create index operations_with_body on ingestion.operations using gin (message_ids) where body is not null;

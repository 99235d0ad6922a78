-- For the sweeper. In `messages_due`, it would pass the scheduler's whole backlog, and under an old snapshot every finished job, too.
create index concurrently if not exists messages_due_outside on ingestion.messages (due_at) where due_at is not null and lane is null;

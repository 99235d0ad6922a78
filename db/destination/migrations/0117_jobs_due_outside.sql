-- For the sweeper. A waiting letter has no lane either, but it needs no ticket.
create index concurrently if not exists jobs_due_outside on ingestion.messages (due_at) where due_at is not null and lane is null and died_in is null;

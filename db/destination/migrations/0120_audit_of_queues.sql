-- For the members of teams, who only read the entries about queues.
create index concurrently if not exists audit_of_queues on ingestion.audit (id) where queues is not null;

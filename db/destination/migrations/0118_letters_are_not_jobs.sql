-- Drops what only the letters of other programs needed while they were stored as jobs. `jobs_due_outside` replaces the index.
set local lock_timeout = '500ms';
lock table ingestion.messages, ingestion.message_bodies;

drop index ingestion.messages_due_outside;
alter table ingestion.message_bodies drop kept_until;

set local lock_timeout = '500ms';
lock table ingestion.letter_sends;

-- Marks a retry that was not sent because an operation is about to take its letter.
alter table ingestion.letter_sends add column ended_by_operation boolean not null default false;

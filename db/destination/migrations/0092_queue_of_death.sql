-- Consumers queue up behind a waiting lock, so give way early. The migration is retried.
set local lock_timeout = '500ms';
lock table ingestion.messages;

-- Only another program's dead letter has these: the queue in which it last died, and how. Consumers fill them in for older letters.
alter table ingestion.messages add died_in text, add died_of text;

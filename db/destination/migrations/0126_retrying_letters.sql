-- Selections find the letters whose automatic retries have not ended.
create index concurrently if not exists letters_retrying on ingestion.messages (first_seen_at, message_id)
  where died_in is not null and state = 'waiting' and operation is null;

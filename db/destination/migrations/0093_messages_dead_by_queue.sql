create index concurrently if not exists messages_dead_by_queue on ingestion.messages (died_in, died_at, message_id)
  include (state, source, cause_key, died_of) where died_at is not null and died_in is not null;

-- Operations take the letters of other programs in the order in which they first died.
create index concurrently if not exists messages_dead_in_turn on ingestion.messages
  ((case when died_in is null then died_at else first_seen_at end), message_id) where died_at is not null;

-- The dead letters of other programs that were sent back, so that they are recognized if they die again. It has hashes of their bodies,
-- because a body is deleted soon after its message is stored.
create table ingestion.sent_letters (
  message_id uuid primary key,
  -- The cycle in which it was last sent.
  cycle integer not null,
  body_hash uuid not null,
  -- A hash of the AMQP property message_id. Null if it has none.
  id_hash uuid,
  -- A hash of the delivery that reported its last death.
  death_hash uuid not null,
  -- The queue and routing key with which it was sent, or has died since. It is JSON in UTF-8, whatever the encoding of the database.
  route bytea not null
);
call ingestion.copy_grants('ingestion.sent_letters');
create index sent_letters_by_id on ingestion.sent_letters (id_hash, body_hash) where id_hash is not null;

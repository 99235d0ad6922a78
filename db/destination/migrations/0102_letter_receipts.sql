-- Has a row for each batch from a dead-letter queue that RabbitMQ may deliver again, because our acknowledgment may not have reached it.
create table ingestion.letter_receipts (
  id          uuid primary key,
  source      text not null,
  received_at timestamptz not null default now(),
  -- Maps the ID that we have given each delivery to the hash of that delivery.
  letters     jsonb not null
) with (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000);
call ingestion.copy_grants('ingestion.letter_receipts');

-- Has a row for each letter of a framework that rejects every failed attempt, so that we can pair it with the next attempt.
create table ingestion.letter_attempts (
  message_id   uuid primary key,
  -- All attempts of a message have the same hash. So do those of an identical message.
  message_hash uuid not null,
  -- How many attempts came before this one.
  retries      integer not null,
  has_previous boolean not null default false,
  has_next     boolean not null default false
);
call ingestion.copy_grants('ingestion.letter_attempts');
create index letter_attempts_by_hash on ingestion.letter_attempts (message_hash);

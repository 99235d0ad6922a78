-- What consumers have seen of other programs' queues. A missing row or time proves nothing.
create table ingestion.seen_queues (
  -- Derived from the queue's name, and from the `url` of its kind.
  id             uuid primary key,
  -- When another program last had a consumer on the queue, or polled it.
  reader_seen_at timestamptz,
  -- When RabbitMQ's statistics showed that the queue had been read, before we took it.
  use_seen_at    timestamptz,
  -- Until then, a consumer or a poll that RabbitMQ counts without a name may be ours.
  ours_until     timestamptz,
  -- When the queue was last known to exist.
  listed_at      timestamptz not null default now()
);
call ingestion.copy_grants('ingestion.seen_queues');

-- The virtual hosts from which we have taken dead letters. Each letter names one of them in its body.
create table ingestion.virtual_hosts (
  id        uuid primary key,
  -- URL-encoded.
  name      text not null,
  -- The exchange that marks the virtual host. Null if our RabbitMQ user may not declare it.
  marker    text,
  -- The host and port at which we last saw it, and the name of its cluster. They identify it if there is no marker.
  address   text not null,
  cluster   text not null
);
call ingestion.copy_grants('ingestion.virtual_hosts');

-- The virtual host to which each kind from `deadLettersOf` belongs.
create table ingestion.letter_origins (
  kind         text primary key,
  virtual_host uuid not null references ingestion.virtual_hosts,
  -- The letters of these virtual hosts may go there, too. The nil UUID stands for letters from releases up to 1.7.0, which name none.
  replaces     uuid[] not null,
  -- When a consumer last confirmed this. Null after a consumer has stopped.
  used_at      timestamptz
);
call ingestion.copy_grants('ingestion.letter_origins');

update ingestion.store_format set format = 10, release = '1.8.0';

-- What a consumer tells the others while it has slow attempts or has recently lost the broker. It renews its row twice a second, so the
-- table need not survive a crash of the server.
create unlogged table ingestion.claims (
  consumer     uuid primary key,
  -- The attempts that are running. Each text begins with the ID of the message.
  attempts     text[] not null,
  -- The lanes whose deliveries have returned to the broker although this consumer has not crashed.
  disconnected text[] not null,
  -- The server process of the connection that wrote the row. It ends when the consumer dies.
  backend      integer not null,
  seen_at      timestamptz not null,
  until        timestamptz not null
);
call ingestion.copy_grants('ingestion.claims');

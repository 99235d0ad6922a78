-- Dead letters that only lack a trusted RabbitMQ user. Their bodies cannot prove the user, because anyone can publish any body.
create table ingestion.untrusted (
  message_id uuid primary key,
  -- In UTF-8, which the encoding of the database may lack.
  publisher bytea not null,
  body_hash bytea not null,
  noted_at timestamptz not null default now()
);
create index untrusted_by_publisher on ingestion.untrusted (publisher, noted_at);
call ingestion.copy_grants('ingestion.untrusted');

-- The tokens of programs. Only the SHA-256 hash of a token is stored.
create table ingestion.api_tokens (
  hash         bytea primary key,
  name         text not null check (name ~ '^[A-Za-z0-9][A-Za-z0-9._@-]{0,62}$'),
  role         text not null check (role in ('sender', 'viewer', 'operator')),
  created_at   timestamptz not null default clock_timestamp(),
  expires_at   timestamptz not null,
  revoked_at   timestamptz,
  -- Written at most once a minute.
  last_used_at timestamptz
);

-- A name stands for one token at a time, so that the audit log is unambiguous.
create unique index api_tokens_by_name on ingestion.api_tokens (lower(name)) where revoked_at is null;

call ingestion.copy_grants('ingestion.api_tokens');

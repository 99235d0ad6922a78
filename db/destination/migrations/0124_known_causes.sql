-- Has a row for each known cause: a saved selection whose letters neither notify nor count as a problem.
create table ingestion.known_causes (
  id           uuid primary key,
  -- A hash of the next five columns. Adding the same selection again renews its row.
  identity     uuid not null unique,
  -- A letter must have died in one of `queues`, or in a queue that matches one of `patterns`.
  queues       text[] not null,
  patterns     text[] not null,
  -- Set if a member's pattern reaches beyond their teams. A queue must then also match one of these patterns.
  within       text[],
  -- The conditions of `--where`, as they were written. Their values may name a person.
  conditions   text[] not null,
  cause_key    uuid,
  note         text not null,
  actor        text not null,
  -- `keep`, `no_retry` or `discard`.
  effect       text not null,
  -- The row of `operations` that records its discards. The first discard adds that row.
  operation    uuid not null,
  added_at     timestamptz not null,
  ends_at      timestamptz not null,
  -- How many letters it had in an hour, on average, before it was added.
  usual_rate   double precision not null,
  -- A list of `{ letters, seconds }`. The cause escalates if it gets more new letters than one of these allows.
  limits       jsonb not null,
  escalated_at timestamptz,
  -- The limit that it has exceeded.
  exceeded     jsonb
);
call ingestion.copy_grants('ingestion.known_causes');

-- Says which letters each known cause has selected. A row has no effect once its cause has ended or escalated.
create table ingestion.known_letters (
  message_id uuid not null,
  cause      uuid not null references ingestion.known_causes on delete cascade,
  -- When we read the letter. Null if we already had it when its cause was added.
  read_at    timestamptz,
  primary key (message_id, cause)
);
call ingestion.copy_grants('ingestion.known_letters');
create index known_letters_by_cause on ingestion.known_letters (cause, read_at);

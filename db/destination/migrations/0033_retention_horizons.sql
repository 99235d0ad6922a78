-- Sources and queues of other programs can repeat messages. Each one will not repeat what it had delivered before `at`.
create table ingestion.heartbeats (
  source text primary key,
  at     timestamptz not null
);

-- When the latest rounds of a lane began, newest first. Retention keeps the messages that have finished since the fifth one.
create table ingestion.horizons (
  lane   text not null,
  -- Empty for the rounds that apply to all sources.
  source text not null,
  rounds timestamptz[] not null,
  primary key (lane, source)
);

call ingestion.copy_grants('ingestion.heartbeats');
call ingestion.copy_grants('ingestion.horizons');

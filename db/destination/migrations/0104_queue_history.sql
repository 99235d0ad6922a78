-- Release 1.8.0 took a desk's own hanging connection for another program, and never read that queue again. This can only have happened
-- to a queue that we had read ourselves, and only for as long as the connection hung. A real reader is seen again with the next survey.
update ingestion.seen_queues set reader_seen_at = null where reader_seen_at < ours_until + interval '1 day';

-- The queues that an operator has given back by name. Taking a queue again deletes its row.
create table ingestion.given_back_queues (
  -- The source under which a pattern stores the queue's letters.
  source     text primary key,
  -- Whether any of the returned messages had no record of a death.
  never_died boolean not null
);
call ingestion.copy_grants('ingestion.given_back_queues');

-- The queues whose service last consumed over AMQP 1.0 or MQTT. The IDs are those of `seen_queues`.
create table ingestion.other_protocol_queues (
  id uuid primary key
);
call ingestion.copy_grants('ingestion.other_protocol_queues');

-- The patterns in the flags of `desk` that have matched a queue. If one matches nothing later, it is not a typo.
create table ingestion.matched_patterns (
  flag    text not null,
  pattern text not null,
  primary key (flag, pattern)
);
call ingestion.copy_grants('ingestion.matched_patterns');

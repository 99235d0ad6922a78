-- Consumers queue up behind a waiting lock, so give way early. The migration is retried.
set local lock_timeout = '500ms';
lock table ingestion.messages, ingestion.operations;

-- Why the last death of another program's letter has led to no automatic retry. `messages/letter-facts.ts` lists the codes.
alter table ingestion.messages add not_retried text;

-- Has a row for each time that we publish another program's letter, or refuse to. Names of queues are URL-encoded.
create table ingestion.letter_sends (
  message_id        uuid not null,
  operation         uuid,
  -- The hash by which we recognize a letter that we have given back, if we read it again.
  delivery_hash     uuid,
  started_at        timestamptz not null default now(),
  -- When RabbitMQ confirmed the letter, and when we saw that its queue had delivered it.
  sent_at           timestamptz,
  delivered_at      timestamptz,
  -- When its queue drops the letter without a trace, unless it has delivered it.
  expires_at        timestamptz,
  -- The send ends once the watermark of its dead-letter queue has passed this time.
  watch_until       timestamptz,
  ended_at          timestamptz,
  -- Set if the letter was waiting for an automatic retry when we gave it back.
  retry_due_at      timestamptz,
  -- The letter's position when the send started.
  cycle             integer not null,
  attempt           integer not null,
  -- Only a canary has this: how many milliseconds its failure may spend in the delay queues of its service.
  canary_detour     integer,
  -- Set if a new letter resembles this one, so that its service has probably published it again after a failure.
  seems_republished boolean,
  -- `retry`, `redrive` or `return`. `messages/letter-facts.ts` describes these, and the states.
  origin            text not null,
  state             text collate "C" not null,
  kind              text collate "C" not null,
  -- The queue to which it goes, and the one in which we would see it die again. Empty if there is none.
  queue             text collate "C" not null,
  dead_letter_queue text collate "C" not null,
  -- Why it was not sent, why its fate is unknown, or why we have not waited for its delivery.
  why               text,
  primary key (message_id, cycle, origin)
);
call ingestion.copy_grants('ingestion.letter_sends');
create index letter_sends_open on ingestion.letter_sends (kind, dead_letter_queue, queue, state, coalesce(watch_until, delivered_at, sent_at))
  where state in ('queued', 'delivered', 'watching');
create index letter_sends_of_retries on ingestion.letter_sends (kind, queue, coalesce(delivered_at, started_at)) where origin = 'retry';
create index letter_sends_failed on ingestion.letter_sends (operation) where state in ('not_sent', 'unknown');
create index letter_sends_given_back on ingestion.letter_sends (delivery_hash) where state = 'given_back';

-- Has a row for each dead-letter queue. Consumers only update it while they watch a send.
create table ingestion.watermarks (
  kind       text not null,
  queue      text not null,
  -- When it was last seen to be up.
  up_at      timestamptz not null,
  -- We have stored every letter that had reached it by this time.
  read_until timestamptz not null,
  -- RabbitMQ's running totals of its deliveries to consumers and to pollers, as we last saw them. They start again if the queue is replaced.
  delivered  bigint,
  fetched    bigint,
  primary key (kind, queue)
);
call ingestion.copy_grants('ingestion.watermarks');

-- The consumers that read the dead-letter queues of a kind. Each may hold deliveries that a count of the queue does not show.
create table ingestion.letter_readers (
  kind         text not null,
  reader       uuid not null,
  -- It has stored every delivery that it received before this time.
  stored_until timestamptz not null,
  seen_at      timestamptz not null default now(),
  primary key (kind, reader)
);
call ingestion.copy_grants('ingestion.letter_readers');

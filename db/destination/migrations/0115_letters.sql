-- Gives the letters of other programs their own tables. A letter keeps its row in `messages`. Migration 0116 fills these tables.
set local lock_timeout = '500ms';
lock table ingestion.operations;

alter table ingestion.letter_sends rename to former_letter_sends;
alter index ingestion.letter_sends_pkey rename to former_letter_sends_pkey;
drop index ingestion.letter_sends_open, ingestion.letter_sends_of_retries, ingestion.letter_sends_failed, ingestion.letter_sends_given_back;

-- The earliest time at which the sender may claim more letters of an operation that has a rate.
alter table ingestion.operations add next_send_at timestamptz;
-- Since when its letters have had to wait for a queue. It only counts while `waits_for` is set.
alter table ingestion.operations add waits_since timestamptz;

-- Has a row for each queue that a letter has come from or goes to. Rows are never deleted, so processes can cache the IDs.
create table ingestion.queues (
  id                 integer generated always as identity primary key,
  -- The kind of the letters, which decides the broker and the virtual host.
  kind               text collate "C" not null,
  -- The broker's name for the queue, URL-encoded. It is empty for the letters whose queue we cannot tell.
  name               text collate "C" not null,
  -- The watermark of a dead-letter queue: when it was last seen to be up, and the time up to which we have stored all its letters.
  up_at              timestamptz,
  read_until         timestamptz,
  -- RabbitMQ's running totals of its deliveries to consumers and to pollers, as we last saw them. They start again if the queue is replaced.
  delivered          bigint,
  fetched            bigint,
  -- A consumer has seen the broker of this dead-letter queue shut down in an orderly way, and could not reach it until this time.
  stopped_until      timestamptz,
  -- The service of this queue has finished with the letters that we had sent by this time, and we have stored those that it has rejected.
  finished_until     timestamptz,
  -- Set while a hazard or an outage keeps the sender from retrying the letters of this queue.
  retries_wait_for   text,
  retries_wait_since timestamptz,
  unique (kind, name)
) with (fillfactor = 50);
call ingestion.copy_grants('ingestion.queues');

-- Has a row for each letter, with the message as we last read it, or as an operator has edited it.
create table ingestion.letters (
  message_id   uuid primary key,
  -- The row of `virtual_hosts` from which we took it. It is the nil UUID if that is not recorded.
  virtual_host uuid not null,
  -- These hashes identify the message and its last death. They outlive the content, so that we still recognize the letter.
  body_hash    uuid not null,
  id_hash      uuid,
  death_hash   uuid not null,
  -- Rows of `queues`: its dead-letter queue, the queue to which it would probably return, and the one that an operator has chosen.
  read_from    integer not null,
  returns_to   integer not null,
  chosen_queue integer,
  -- The content, which erasure and retention set to null together. `route` is JSON in UTF-8, and the others are the bytes of AMQP.
  route        bytea,
  properties   bytea,
  body         bytea
);
call ingestion.copy_grants('ingestion.letters');
create index letters_by_id on ingestion.letters (id_hash) where id_hash is not null;
create index letters_by_body on ingestion.letters (body_hash);

-- Has a row for each edit, with the content that the letter had before and after it. The next death replaces the content in `letters`.
create table ingestion.letter_edits (
  message_id        uuid not null,
  operation         uuid not null,
  chosen_queue      integer,
  properties        bytea not null,
  body              bytea not null,
  edited_queue      integer,
  edited_properties bytea not null,
  edited_body       bytea not null,
  primary key (message_id, operation)
);
call ingestion.copy_grants('ingestion.letter_edits');

-- Has the fields of each letter that has its content, for filters and searches. The rows are derived, and we rebuild those that are missing.
create table ingestion.letter_fields (
  message_id    uuid primary key,
  -- When the process that wrote the row was started. A process leaves the rows of younger ones alone, because they have the newer config.
  configured_at timestamptz not null,
  -- A hash of our format, and of the kind's `hide` and `decode`. A row with another version is never used.
  version       integer not null,
  -- Whether `lines` has the paths of the body, and whether it has all values that a reader can see.
  has_paths     boolean not null,
  is_complete   boolean not null,
  -- The `path=value` lines in ASCII, without hidden values. `desk/fields/lines.ts` describes them. Null if even the headers are too large.
  lines         text collate "C"
);
call ingestion.copy_grants('ingestion.letter_fields');

-- Has a row for each death of a letter. `cycle` is that of the send which has led to it, or 0 for the first death.
create table ingestion.letter_deaths (
  message_id uuid not null,
  -- `died_at` is the time that the broker or the framework has recorded, or else the time at which we read the letter.
  died_at    timestamptz not null,
  read_at    timestamptz not null default now(),
  cycle      integer not null,
  -- Like `messages.died_of`.
  died_of    text not null,
  -- The service's error, masked. Erasure deletes the row.
  error      text not null,
  stack      text,
  primary key (message_id, cycle)
);
call ingestion.copy_grants('ingestion.letter_deaths');

-- Has a row for each send of a letter, from the moment that it is requested. The rows that are `due` or `sending` are the sender's work.
create table ingestion.letter_sends (
  message_id        uuid not null,
  -- Set for a redrive.
  operation         uuid,
  -- Set for a return: the hash by which we recognize the letter if we read it again.
  delivery_hash     uuid,
  -- When the send may start. A return only has this if the letter was waiting for a retry, and it is then the time of that retry.
  due_at            timestamptz,
  -- When the sender claimed it, when RabbitMQ confirmed it, and when we saw that its queue had delivered it.
  started_at        timestamptz,
  sent_at           timestamptz,
  delivered_at      timestamptz,
  -- When its queue drops the letter without a trace, unless it has delivered it.
  expires_at        timestamptz,
  -- The send ends once the watermark of its dead-letter queue has passed this time.
  watch_until       timestamptz,
  ended_at          timestamptz,
  -- The letter's cycle. Each retry and each redrive begins one.
  cycle             integer not null,
  -- Rows of `queues`: the queue to which it goes, and the one in which we would see it die again. The sender may correct the first.
  queue             integer not null,
  dead_letter_queue integer,
  -- Only a canary has this: how many milliseconds its failure may spend in the delay queues of its service.
  canary_detour     integer,
  -- How often we have published it again, because a crash or a lost connection had hidden the broker's answer.
  repeats           smallint not null default 0,
  -- How often the sender has corrected its queue.
  moves             smallint not null default 0,
  -- Set if a new letter resembles this one, so that its service has probably published it again after a failure.
  seems_republished boolean,
  -- `retry`, `redrive` or `return`. `messages/letter-facts.ts` describes these, and the states.
  origin            text collate "C" not null,
  state             text collate "C" not null,
  -- The exchange and the routing keys with which it was sent, as JSON in UTF-8. Erasure clears it.
  route             bytea,
  -- Why it was not sent, or why its fate is unknown.
  why               text,
  primary key (message_id, cycle, origin)
);
call ingestion.copy_grants('ingestion.letter_sends');
-- Retries have the nil UUID as their operation, and the letters with the fewest deaths come first.
create index letter_sends_due on ingestion.letter_sends (
  coalesce(operation, '00000000-0000-0000-0000-000000000000'), queue, (case when operation is null then cycle else 0 end), due_at)
  where state in ('due', 'sending') and origin <> 'return';
create index letter_sends_open on ingestion.letter_sends (queue, coalesce(dead_letter_queue, 0), state, coalesce(watch_until, delivered_at, sent_at))
  where state in ('queued', 'delivered', 'watching');
create index letter_sends_of_retries on ingestion.letter_sends (queue, coalesce(delivered_at, started_at))
  where origin = 'retry' and started_at is not null;
create index letter_sends_failed on ingestion.letter_sends (operation) where state in ('not_sent', 'unknown');
-- The live feed reads the sends that have just ended with an outcome.
create index letter_sends_ended on ingestion.letter_sends (ended_at) where state in ('not_seen_again', 'died_again');
create index letter_sends_given_back on ingestion.letter_sends (delivery_hash) where state = 'given_back';
create index letter_sends_repeated on ingestion.letter_sends (message_id) where repeats > 0;

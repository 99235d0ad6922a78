set local lock_timeout = '500ms';
lock table ingestion.operations, ingestion.letters;

-- An edit of many letters has `rules` for all of them, or an `upload` with rules for each. Both may name a person, so they are deleted when
-- it ends. `changes` describes the rules without their values, and stays. `refused` counts the letters to which they did not apply.
alter table ingestion.operations
  add column rules bytea,
  add column upload uuid,
  add column changes text[],
  add column refused integer not null default 0;

-- An operation now takes letters in the order of their first death. It starts over, and skips those that it has changed.
update ingestion.operations set after_died_at = null, after_message_id = null
 where finished_at is null and cardinality(queues) > 0 and act <> 'rebuild';

-- Has what the lines of a changed export would do to their letters: their rules, or why they cannot be applied, as JSON.
create table ingestion.uploaded_edits (
  upload uuid not null,
  message_id uuid not null references ingestion.letters on delete cascade,
  uploaded_at timestamptz not null default now(),
  content bytea not null,
  primary key (upload, message_id)
);
create index uploaded_edits_by_message on ingestion.uploaded_edits (message_id);

-- Says why an edit of many letters has left one of them unchanged.
create table ingestion.refused_edits (
  operation uuid not null references ingestion.operations on delete cascade,
  message_id uuid not null references ingestion.letters on delete cascade,
  at timestamptz not null default now(),
  why bytea not null,
  primary key (operation, message_id)
);
create index refused_edits_by_message on ingestion.refused_edits (message_id);

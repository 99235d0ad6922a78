-- When retention deletes the parent of a follow-up, `parent_id` becomes its nearest remaining ancestor, or else its first one. These columns
-- describe the deleted ancestors, so that an erasure can still find it.
alter table ingestion.follow_ups
  add column deleted_ancestors uuid[],
  -- Hashes of their kinds and groups.
  add column deleted_groups uuid[],
  -- One of them was a source row.
  add column follows_row boolean;

-- When a consumer last reported a long attempt, after which this body may have to run again.
alter table ingestion.message_bodies add column late_attempt_at timestamptz;

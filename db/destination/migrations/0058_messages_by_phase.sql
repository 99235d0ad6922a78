-- For `find_jobs`. The messages of a commit share one entry, because the index omits their IDs. Its collation keeps other statements from
-- preferring it to the primary key.
create index concurrently if not exists messages_by_phase
  on ingestion.messages (kind collate "C", ingestion.phase_of(state, reason, error_kind, attempt) collate "C", coalesce(due_at, changed_at));

-- For `find_jobs` with a group.
create index concurrently if not exists messages_by_group
  on ingestion.messages (group_key, kind, ingestion.phase_of(state, reason, error_kind, attempt) collate "C", coalesce(due_at, changed_at))
  where group_key <> '';

-- An older process checks the format before it lists itself, and may have done so just before this migration. The constraint refuses it
-- at the second step. The rows that are left belong to processes that were killed.
delete from ingestion.processes;
alter table ingestion.processes add constraint needs_release_2_or_later check (format is not null and format >= 11);

-- Set if the described table has turned out to be the destination table itself. It names the database, so it does not apply to a clone.
alter table ingestion.descriptions add column found_in text;

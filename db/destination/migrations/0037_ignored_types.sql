-- The most frequent types among the ignored events, with their counts.
alter table ingestion.received_totals add column ignored_types jsonb;

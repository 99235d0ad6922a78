-- The latest failed attempts of a message that has not succeeded since, one JSON line each. Retries may be hours apart, and the attempt
-- log forgets them within minutes.
alter table ingestion.messages add column failures text;

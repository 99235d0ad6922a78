-- Waits for running polls, and keeps new ones out until a later migration has replaced their functions in the same transaction.
select pg_advisory_xact_lock(hashtextextended('ingestion.turn ' || name, 0)) from (select name from ingestion.lanes order by name) l;

-- Both are null unless the kind has the option. `debounce` has a hash of the `key`, and `wait` and `maxWait` in milliseconds.
alter table ingestion.messages add priority integer, add debounce json;

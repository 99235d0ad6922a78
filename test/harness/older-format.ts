/** Makes a destination look as if the previous release had migrated it. The processes that are running then count as older ones. */
export const PRETEND_OLDER_FORMAT = `
  alter table ingestion.processes drop constraint needs_release_2_or_later;
  delete from ingestion.migrations where name in ('0106_format', '0107_one_version');
  update ingestion.store_format set format = 10, opens_from = 10, release = '1.8.0'`;

/** Returns SQL that lists a process for the rest of the test, as if it renewed its row. */
export const listOlderProcess = (name: string, format = 10) => `
  insert into ingestion.processes (id, process, has_broker, lanes, seen_at, format)
  values (gen_random_uuid(), '${name}', false, '{}', now() + interval '1 hour', ${format})`;

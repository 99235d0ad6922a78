-- What the last installation of our functions has left in the catalog. See db/functions.ts.
create table ingestion.installed_functions (
  signature text primary key,
  -- A hash of the definition, as this major version of PostgreSQL prints it.
  definition bytea not null,
  postgres integer not null,
  -- The version and the hash of all sources, which are the same in every row.
  version integer not null,
  sources text not null
);
call ingestion.copy_grants('ingestion.installed_functions');

update ingestion.store_format set format = 8, release = '1.6.0';

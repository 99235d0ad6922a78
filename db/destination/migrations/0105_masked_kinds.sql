-- The titles and errors that a kind has stored before `masked_at` have no values of these hidden fields, which are a JSON array.
create table ingestion.masked_kinds (
  kind text not null,
  fields text not null,
  masked_at timestamptz not null,
  primary key (kind, fields)
);
call ingestion.copy_grants('ingestion.masked_kinds');

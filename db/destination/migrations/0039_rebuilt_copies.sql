-- When a table was last made to fit the description. The rows that it had refused until then get another attempt.
alter table ingestion.descriptions add applied_at timestamptz;

-- The copies whose key was replaced. Their messages with lower versions belong to an earlier key, and are never written.
create table ingestion.replaced_keys (
  source text not null,
  kind text not null,
  table_name text not null,
  version bigint not null,
  primary key (source, kind)
);
call ingestion.copy_grants('ingestion.replaced_keys');

-- The tables and types that were created for copies. Such a type, or an index of such a table, is renamed if a later table needs its name.
create table ingestion.created_objects (
  schema name not null,
  name name not null,
  -- Tables from before this migration keep their permissions.
  follows_row_security boolean not null default true,
  primary key (schema, name)
);
call ingestion.copy_grants('ingestion.created_objects');

insert into ingestion.created_objects
select (parse_ident(applied_to))[1], (parse_ident(applied_to))[2], false from ingestion.descriptions where applied_to is not null
 union
select type ->> 'schema', type ->> 'name', false
  from ingestion.descriptions, jsonb_path_query(description::jsonb, 'strict $.** ? (@."is" != "base" && @."is" != "array")') type
 where applied_to is not null
on conflict do nothing;

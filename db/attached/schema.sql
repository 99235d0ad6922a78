-- Objects that all attached tables share. Every statement can be repeated.
create sequence if not exists ingestion.versions;

create table if not exists ingestion.attached_tables (
  name          text primary key,
  -- Part of every message ID, so that a restored database and a table that is attached again keep their messages.
  namespace     uuid not null default gen_random_uuid(),
  -- How many rows the destination knows, or null until all of them have been published once.
  published     bigint,
  -- A walk publishes every row, in the order of the primary key. It begins when one has been requested.
  walk_requested boolean not null default true,
  -- The version at which it began, the key of the last row that was published, and the number of rows so far.
  walk          bigint,
  walked        text[],
  walked_rows   bigint not null default 0,
  walk_began_at timestamptz,
  -- The version at which the last complete walk began.
  last_walk     bigint,
  -- The cluster in which the last walk began. In another one, the database was restored, and all rows are published again.
  system_identifier bigint
);

-- Returns a higher number at each call. Call it first in a transaction that then reads rows: the lock ensures that a higher version never
-- contains an older row. Because of the clock, versions continue to rise after a backup is restored.
create or replace function ingestion.next_version() returns bigint language plpgsql as $$
begin
  perform pg_advisory_xact_lock(hashtextextended('ingestion.next_version', 0));
  return setval('ingestion.versions', greatest(
    nextval('ingestion.versions'), (extract(epoch from clock_timestamp()) * 1000000)::bigint));
end
$$;

-- Returns the current columns of a primary key as SQL, such as "t.year, t.id". Returns null unless it has `size` columns.
create or replace function ingestion.key_columns(of_table oid, alias text, size int) returns text language plpgsql stable
  set search_path = pg_catalog, pg_temp as $$
begin
  return (select string_agg(format('%s.%I', alias, attname), ', ' order by place)
            from pg_index, unnest(indkey::int2[]) with ordinality as k (attnum, place) join pg_attribute using (attnum)
           where indrelid = of_table and attrelid = of_table and indisprimary and indnkeyatts = size and place <= size);
end
$$;

-- Messages that applications send in their own transactions.
create table if not exists ingestion.outbox (
  n          bigint generated always as identity primary key,
  message_id uuid not null default gen_random_uuid(),
  kind       text not null,
  data       json not null
);
create table if not exists ingestion.outbox_sent (
  single boolean primary key default true check (single),
  messages bigint not null default 0
);
insert into ingestion.outbox_sent default values on conflict do nothing;

-- Sends a message once the transaction commits, and returns its ID. Anyone who may use the schema can call it.
create or replace function ingestion.send(kind text, data json) returns uuid language plpgsql security definer
  set search_path = pg_catalog, pg_temp as $$
declare
  id uuid;
begin
  if octet_length(send.data::text) > 250000 then
    raise exception 'a message may have at most 250000 bytes, and this one has %', octet_length(send.data::text);
  end if;
  insert into ingestion.outbox (kind, data) values (send.kind, send.data) returning message_id into id;
  return id;
end
$$;

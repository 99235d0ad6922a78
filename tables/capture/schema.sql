-- Objects that all attached tables share. Every statement can be repeated.
--
-- Two rules keep them out of the application's way. Nothing that runs in its sessions calls `nextval`, which would change the result of
-- `lastval()`. And nothing depends on its types, which it could then no longer drop.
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
  system_identifier bigint,
  -- The end of the names of the table's list and functions. Null once the table is detached.
  stem text,
  -- The names of the columns whose values the list contains.
  key text[],
  -- Their numbers in the catalog, which identify them after a rename.
  key_numbers smallint[],
  -- The columns of the key with their types, as a source last saw them. A source compares them to notice that the key was replaced.
  key_shape jsonb,
  -- The version at which that last happened. Each key has a namespace of its own.
  key_since bigint,
  former_namespaces uuid[],
  -- The only source that may publish the table.
  source text,
  -- The kinds of its messages, each with the part that it adds to their IDs, and a hash of its columns, filter and mask.
  targets jsonb,
  -- The versions at which reruns were requested, each with its kind and its range of keys.
  reruns jsonb,
  -- What the catalog said about the table when a source last looked. A source compares it to notice that values were rewritten.
  definition jsonb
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

-- Changes whose keys do not fit into their list, because the application has changed the type of the key. `adapt_list` moves them there.
create table if not exists ingestion.unlisted_changes (
  stem text not null,
  n    bigint not null default date_part('epoch', clock_timestamp()) * 1000000,
  -- Null if the changed rows are not known, so that all rows have to be published again.
  key  text[],
  rows smallint not null
);
alter table ingestion.unlisted_changes replica identity full;
create index if not exists unlisted_changes_stem on ingestion.unlisted_changes (stem);

-- Keys that a destination still has, but the types of their table reject or spell differently. The source publishes their deletion.
create table if not exists ingestion.former_keys (
  stem text not null,
  id   uuid not null default gen_random_uuid(),
  key  json not null,
  primary key (stem, id)
);

-- The tables and columns that each source has seen, and where their data may come from. With it, what a config hides stays hidden under other names.
create table if not exists ingestion.inventories (
  source    text primary key,
  inventory jsonb not null
);

-- Adds the tables that `attach` sees for the first time to the inventory without a source, with which each source begins.
create or replace function ingestion.note_tables() returns void language sql set search_path = pg_catalog, pg_temp as $$
  insert into ingestion.inventories as i
  select '', jsonb_build_object(
           'epoch', (select system_identifier || ' ' || 'ingestion.attached_tables'::regclass::oid from pg_control_system()),
           'tables', jsonb_agg(jsonb_build_object('id', c.oid::int8, 'name', format('%I.%I', nspname, relname),
             'ancestors', array(with recursive up (id) as (select c.oid union select inhparent from up join pg_inherits on inhrelid = id)
                                select id::int8 from up where id <> c.oid),
             'columns', array(select jsonb_build_object('number', attnum, 'name', attname,
                                       'category', (select typcategory from pg_type where oid = atttypid),
                                       'isKey', exists (select from pg_constraint where conrelid = c.oid and contype = 'p' and attnum = any (conkey)))
                                from pg_attribute where not relispartition and attrelid = c.oid and attnum > 0 and not attisdropped order by attnum))))
    from pg_class c join pg_namespace n on n.oid = relnamespace
   where relkind in ('r', 'p', 'f') and nspname !~ '^(pg_|information_schema$|ingestion$)'
     and c.oid::int8 not in (select jsonb_path_query(inventory, '$.tables[*].id')::int8 from ingestion.inventories where source = '')
  having count(*) > 0
      on conflict (source) do update set inventory = jsonb_set(i.inventory, '{tables}', (i.inventory -> 'tables') || (excluded.inventory -> 'tables'))
   where i.inventory -> 'epoch' = excluded.inventory -> 'epoch'
$$;

do $$
begin
  -- The triggers and the source write to them as this owner, even if an administrator has added the tables.
  execute (select format('alter table ingestion.unlisted_changes owner to %s; alter table ingestion.inventories owner to %1$s;
                          alter table ingestion.former_keys owner to %1$s', relowner::regrole)
             from pg_class where oid = 'ingestion.attached_tables'::regclass);
  -- The user of a source may have got its permissions before these tables existed.
  execute (select coalesce(string_agg(format('grant %s on ingestion.inventories, ingestion.former_keys to %s', privilege_type, grantee::regrole), ';'), '')
             from pg_class, aclexplode(relacl) where oid = 'ingestion.attached_tables'::regclass and grantee not in (0, relowner));
end
$$;

-- Finds the columns of a key by their names, and one that has been renamed by its number. `types` are those that its list needs: the
-- base type for a domain, and text for a type that is not built in. Both results are null if a column is missing.
create or replace function ingestion.find_key(of_table oid, names text[], numbers smallint[] default null, out columns text[], out types oid[])
  language plpgsql stable set search_path = pg_catalog, pg_temp as $$
declare
  base oid;
begin
  select array_agg(attname::text order by place), array_agg(atttypid order by place) into columns, types
    from unnest(names, numbers) with ordinality as k (name, number, place), lateral (
           select attname, atttypid from pg_attribute where attrelid = of_table and attname = k.name::name
            union all select attname, atttypid from pg_attribute where attrelid = of_table and attnum = k.number and not attisdropped
            limit 1) a
  having count(*) = cardinality(names);
  for i in 1..coalesce(cardinality(types), 0) loop
    loop
      select typbasetype into base from pg_type where oid = types[i] and typtype = 'd';
      exit when not found;
      types[i] := base;
    end loop;
    if types[i] >= 16384 then types[i] := 'text'::regtype; end if;
  end loop;
end
$$;

-- The text of a value, whatever the settings of the writer are.
create or replace function ingestion.key_text(value anyelement) returns text language sql stable
  set search_path = pg_catalog, pg_temp set datestyle = 'ISO' set intervalstyle = 'postgres' set timezone = 'UTC'
  set extra_float_digits = 1 set lc_monetary = 'C' set bytea_output = 'hex' set quote_all_identifiers = off
  as $$ select format('%s', value) $$;

-- Whether a type accepts a text. A key can wait in a list while its enum loses the label.
create or replace function ingestion.is_valid(value text, type regtype) returns boolean language plpgsql stable as $$
begin
  execute pg_catalog.format('select $1::%s', type) using value;
  return true;
exception when data_exception or integrity_constraint_violation or syntax_error or name_too_long or program_limit_exceeded then
  return false;
end
$$;

-- The types of the columns of a list.
create or replace function ingestion.list_types(list regclass, names text[]) returns oid[] language sql stable
  set search_path = pg_catalog, pg_temp as $$
  select array_agg(atttypid order by array_position(names, attname::text)) from pg_attribute
   where attrelid = list and attname = any (names::name[]) and atttypmod = -1
$$;

-- Notes the key of row `given` as the key is defined now. With `rows_from`, it notes the rows `t` of that FROM clause, whose $1 is `given`.
-- A key with a null is skipped: the table is stopped as long as it allows nulls, and by then the row has another key or is gone.
-- A policy that would hide rows has to cause an error.
create or replace function ingestion.note_slowly(of_stem text, of_table oid, names text[], given anyelement, change int, rows_from text default null)
  returns void language plpgsql set search_path = pg_catalog, pg_temp set row_security = off as $$
declare
  list regclass := format('ingestion.%I', 'changes_' || of_stem);
  list_names text[] := array(select 'k' || generate_series(1, cardinality(names)));
  list_key text := array_to_string(list_names, ', ');
  found_key record := ingestion.find_key(of_table, names);
  keys text;
  noting text;
begin
  if found_key.columns is null then
    -- The numbers are those of the attached table. Its partitions may have others.
    found_key := ingestion.find_key(
      (select tgrelid from pg_trigger where tgfoid = to_regproc(format('ingestion.%I', 'note_new_' || of_stem)) and tgparentid = 0
          and tgrelid = any (of_table || array(select relid::oid from pg_partition_ancestors(of_table))) limit 1),
      names, (select key_numbers from ingestion.attached_tables where stem = of_stem));
  end if;
  keys := format('(select %s from %s) k (%s) where num_nulls(%3$s) = 0',
                 (select string_agg(format('t.%I', name), ', ') from unnest(found_key.columns) name),
                 coalesce(rows_from, '(select ($1).*) t'), list_key);
  if found_key.types = ingestion.list_types(list, list_names) then
    noting := format('insert into %s (%s, rows) select %s, $2 from %s', list, list_key,
                     (select string_agg(case type when 'text'::regtype then format('ingestion.key_text(%s)', name) else name end, ', ')
                        from unnest(list_names, found_key.types) k (name, type)), keys);
  elsif found_key.columns is not null then
    noting := format('insert into ingestion.unlisted_changes (stem, key, rows) select %L, array[%s], $2 from %s', of_stem,
                     (select string_agg(format('ingestion.key_text(%s)', name), ', ') from unnest(list_names) name), keys);
  end if;
  -- A block that catches errors uses up a transaction ID, so it is only entered if the statement can fail: a key may be too long for the
  -- index of the list, and an old snapshot may show outdated columns.
  if noting is not null and rows_from is null and pg_column_size(given) < 2000 and octet_length(format('%s', given)) < 2000
     and current_setting('transaction_isolation') = 'read committed' then
    execute noting using given, change;
    return;
  elsif noting is not null then
    begin
      execute noting using given, change;
      -- TRUNCATE also removes the rows that an old snapshot does not show.
      if rows_from is null or current_setting('transaction_isolation') = 'read committed' then return; end if;
    exception when program_limit_exceeded or syntax_error_or_access_rule_violation then null;
    end;
  end if;
  insert into ingestion.unlisted_changes (stem, rows) values (of_stem, change);
end
$$;

-- Gives a list the types that the key of its table needs now, and moves unlisted changes into it. It gives up on a lock long before
-- PostgreSQL would abort a writer because of a deadlock.
create or replace function ingestion.adapt_list(of_stem text) returns void language plpgsql
  set search_path = pg_catalog, pg_temp set datestyle = 'ISO' set intervalstyle = 'postgres' set timezone = 'UTC'
  set lc_monetary = 'C' set lock_timeout = '200ms' set row_security = on as $$
declare
  list regclass := format('ingestion.%I', 'changes_' || of_stem);
  attached record;
  types oid[];
  names text[];
  is_incomplete boolean := exists (select from ingestion.unlisted_changes where stem = of_stem);
  moving text;
  place tid;
begin
  select to_regclass(name) as id, key, key_numbers into attached from ingestion.attached_tables where stem = of_stem;
  types := (ingestion.find_key(attached.id, attached.key, attached.key_numbers)).types;
  names := array(select 'k' || generate_series(1, cardinality(types)));
  if types is null or (types = ingestion.list_types(list, names) and not is_incomplete) then return; end if;
  perform from ingestion.attached_tables where stem = of_stem for update;
  if types is distinct from ingestion.list_types(list, names) then
    -- The first lock keeps the key from getting its previous type back, with which a writer would not expect the list to change.
    execute format('select from only %s limit 0', attached.id);
    if types is distinct from (ingestion.find_key(attached.id, attached.key, attached.key_numbers)).types then return; end if;
    execute format('lock table %s', list);
    is_incomplete := exists (select from ingestion.unlisted_changes where stem = of_stem);
    execute format('with gone as (delete from %s returning *)
                    insert into ingestion.unlisted_changes (stem, n, key, rows) select $1, n, array[%s], rows from gone',
                   list, (select string_agg(format('ingestion.key_text(%s)', name), ', ') from unnest(names) name)) using of_stem;
    execute format('alter table %s %s', list, (
      select string_agg(format('alter %s type %s using null', name, format_type(type, -1)), ', ') from unnest(names, types) k (name, type)));
    -- Makes sessions compile the functions again, with the new types.
    execute format('alter function ingestion.%I() volatile; alter function ingestion.%I() volatile',
                   'note_new_' || of_stem, 'note_gone_' || of_stem);
  end if;
  moving := format('with gone as (delete from ingestion.unlisted_changes where stem = $1 and ($2 is null or ctid = $2) returning *)
                    insert into %s (%s, n, rows) select %s, n, rows from gone where key is not null', list, array_to_string(names, ', '),
                   (select string_agg(format('key[%s]::%s', n, format_type(type, -1)), ', ') from unnest(types) with ordinality k (type, n)));
  begin
    execute moving using of_stem, null::tid;
  exception when data_exception or program_limit_exceeded then
    -- No row can have a key that the new type rejects. The snapshot and the balance show what the destination still has.
    is_incomplete := true;
    for place in select ctid from ingestion.unlisted_changes where stem = of_stem loop
      begin
        execute moving using of_stem, place;
      exception when data_exception or program_limit_exceeded then
        delete from ingestion.unlisted_changes where ctid = place;
      end;
    end loop;
  end;
  -- A snapshot that ended in the meantime has miscounted the unlisted rows.
  update ingestion.attached_tables set walk_requested = true where stem = of_stem and is_incomplete;
end
$$;

-- Messages that applications send in their own transactions.
create table if not exists ingestion.outbox (
  n          bigint generated always as identity primary key,
  message_id uuid not null default gen_random_uuid(),
  kind       text not null,
  data       json not null,
  -- When the message is due. Null means at once.
  send_at    timestamptz check (send_at between 'epoch' and '9999-01-01'),
  -- The entry is not a message, but cancels the earlier one with its ID.
  cancels    boolean not null default false
);
create table if not exists ingestion.outbox_sent (
  single boolean primary key default true check (single),
  messages bigint not null default 0,
  -- The only source that may publish the outbox. `messages` counts what it has sent, and `others` what its predecessors have, by name.
  source text,
  others jsonb not null default '{}'
);
insert into ingestion.outbox_sent default values on conflict do nothing;

-- Sends a message once the transaction commits, and returns its ID. A caller needs `execute` on this function.
create or replace function ingestion.send(kind text, data json) returns uuid language plpgsql security definer
  set search_path = pg_catalog, pg_temp set lock_timeout = 0 set exit_on_error = off as $$
declare
  id uuid;
  entry bigint;
begin
  -- The kind travels in an AMQP property, which is limited to 255 bytes.
  if coalesce(octet_length(convert_to(send.kind, 'UTF8')), 0) not between 1 and 255 then
    raise exception 'the first argument must be the name of a kind of message, with 1 to 255 bytes, but it is %',
      quote_nullable(left(send.kind, 40)) using errcode = 'invalid_parameter_value';
  end if;
  if octet_length(send.data::text) > 250000 then
    raise exception 'a message may have at most 250000 bytes, and this one has %', octet_length(send.data::text);
  end if;
  -- `alter table` locks the table and then its sequence. The opposite order would deadlock with it.
  lock table ingestion.outbox in row exclusive mode;
  -- Takes the next number without `nextval`. Rolling the block back releases the lock at once, and the sequence keeps its value. The clock
  -- tells the source when the message was sent.
  begin
    perform pg_advisory_xact_lock(hashtextextended('ingestion.send', 0));
    entry := setval('ingestion.outbox_n_seq', greatest(
      pg_sequence_last_value('ingestion.outbox_n_seq') + 1, (date_part('epoch', clock_timestamp()) * 1000000)::bigint));
    raise raise_exception;
  exception when raise_exception then null;
  end;
  insert into ingestion.outbox (n, kind, data) overriding system value values (entry, send.kind, send.data) returning message_id into id;
  return id;
end
$$;

-- The other functions run as their caller and begin with the one above, so whoever may not call that cannot use them either. This one
-- then completes the entry that the session has just added: it gives it a time, or turns it into the cancel of another message.
create or replace function ingestion.complete_entry(id uuid, at timestamptz, canceled uuid) returns void language plpgsql security definer
  set search_path = pg_catalog, pg_temp as $$
declare
  entry bigint := currval(pg_get_serial_sequence('ingestion.outbox', 'n'));
begin
  update ingestion.outbox set send_at = complete_entry.at, cancels = canceled is not null, message_id = coalesce(canceled, id)
   where n = entry and message_id = id;
end
$$;

-- Sends a message that is due later. These are overloads, so that grants and objects that depend on the first form stay valid.
create or replace function ingestion.send(kind text, data json, at timestamptz) returns uuid language plpgsql
  set search_path = pg_catalog, pg_temp as $$
declare
  id uuid;
begin
  if send.at > clock_timestamp() + interval '366 days 12 hours' then
    raise exception 'a message can be sent at most a year ahead, but this one would be due at %', send.at
      using errcode = 'invalid_parameter_value';
  end if;
  id := ingestion.send(send.kind, send.data);
  if send.at is not null then perform ingestion.complete_entry(id, greatest(send.at, 'epoch'), null); end if;
  return id;
end
$$;

create or replace function ingestion.send(kind text, data json, delay interval) returns uuid language sql
  set search_path = pg_catalog, pg_temp as $$ select ingestion.send(kind, data, at => clock_timestamp() + delay) $$;

-- Cancels a waiting message once the transaction commits. `id` is what `send` has returned. The kind decides which queue the command takes.
create or replace function ingestion.cancel(kind text, id uuid) returns void language plpgsql
  set search_path = pg_catalog, pg_temp as $$
begin
  if cancel.id is null then
    raise exception 'the second argument must be the ID that ingestion.send has returned, but it is null'
      using errcode = 'invalid_parameter_value';
  end if;
  perform ingestion.complete_entry(ingestion.send(cancel.kind, 'null'), null, cancel.id);
end
$$;

SET check_function_bodies = off;

CREATE SCHEMA ingestion;

CREATE SEQUENCE ingestion.versions;

CREATE OR REPLACE FUNCTION ingestion.adapt_list(of_stem text) RETURNS void LANGUAGE plpgsql SET search_path TO 'pg_catalog', 'pg_temp' SET "DateStyle" TO 'ISO' SET "IntervalStyle" TO 'postgres' SET "TimeZone" TO 'UTC' SET extra_float_digits TO '1' SET lc_monetary TO 'C'
AS $function$
declare
  list regclass := format('ingestion.%I', 'changes_' || of_stem);
  types oid[] := (select (ingestion.find_key(to_regclass(name), key, key_numbers)).types from ingestion.attached_tables where stem = of_stem);
  names text[] := array(select 'k' || generate_series(1, cardinality(types)));
  is_adapted boolean := types = array(
    select atttypid from pg_attribute where attrelid = list and attname = any (names::name[]) and atttypmod = -1 order by attnum);
  has_same_bases boolean;
  is_incomplete boolean;
  moving text;
  entry bigint;
begin
  if types is null or (is_adapted and not exists (select from ingestion.unlisted_changes where stem = of_stem)) then return; end if;
  perform from ingestion.attached_tables where stem = of_stem for update;
  -- A walk that ended in the meantime has miscounted these rows.
  is_incomplete := exists (select from ingestion.unlisted_changes where stem = of_stem);
  if not is_adapted then
    execute format('lock table %s', list);
    has_same_bases := types = (ingestion.find_key(list, names)).types;
    if not has_same_bases then
      execute format('with gone as (delete from %s returning *)
                      insert into ingestion.unlisted_changes (stem, key, rows) select $1, array[%s], rows from gone order by n',
                     list, (select string_agg(format('format(''%%s'', %s)', name), ', ') from unnest(names) name)) using of_stem;
    end if;
    execute format('alter table %s %s', list, (
      select string_agg(format('alter %s type %s using %s', name, format_type(type, -1),
                               case when has_same_bases then name else 'null' end), ', ') from unnest(names, types) k (name, type)));
    -- Makes sessions compile the functions again, with the new types.
    execute format('alter function ingestion.%I() volatile; alter function ingestion.%I() volatile',
                   'note_new_' || of_stem, 'note_gone_' || of_stem);
  end if;
  moving := format('with gone as (delete from ingestion.unlisted_changes where stem = $1 and n between $2 and $3 returning *)
                    insert into %s (%s, rows) select %s, rows from gone where key is not null order by n', list, array_to_string(names, ', '),
                 (select string_agg(format('key[%s]::%s', place, format_type(type, -1)), ', ') from unnest(types) with ordinality k (type, place)));
  begin
    execute moving using of_stem, 0, 9223372036854775807;
  exception when data_exception or program_limit_exceeded then
    -- No row can have a key that the new type rejects. The walk and the books show what the destination still has.
    is_incomplete := true;
    for entry in select n from ingestion.unlisted_changes where stem = of_stem order by n loop
      begin
        execute moving using of_stem, entry, entry;
      exception when data_exception or program_limit_exceeded then
        delete from ingestion.unlisted_changes where stem = of_stem and n = entry;
      end;
    end loop;
  end;
  update ingestion.attached_tables set walk_requested = true where stem = of_stem and is_incomplete;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.adapt_list_public_invoices() RETURNS void LANGUAGE sql SECURITY DEFINER SET search_path TO 'pg_catalog', 'pg_temp' SET lock_timeout TO '2s'
AS $function$ select ingestion.adapt_list('public_invoices') $function$;

CREATE OR REPLACE FUNCTION ingestion.adapt_list_public_overdue() RETURNS void LANGUAGE sql SECURITY DEFINER SET search_path TO 'pg_catalog', 'pg_temp' SET lock_timeout TO '2s'
AS $function$ select ingestion.adapt_list('public_overdue') $function$;

CREATE OR REPLACE FUNCTION ingestion.cancel(kind text, id uuid) RETURNS void LANGUAGE plpgsql SET search_path TO 'pg_catalog', 'pg_temp'
AS $function$
begin
  if cancel.id is null then
    raise exception 'the second argument must be the ID that ingestion.send has returned, but it is null'
      using errcode = 'invalid_parameter_value';
  end if;
  perform ingestion.complete_entry(ingestion.send(cancel.kind, 'null'), null, cancel.id);
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.complete_entry(id uuid, at timestamp with time zone, canceled uuid) RETURNS void LANGUAGE plpgsql SECURITY DEFINER SET search_path TO 'pg_catalog', 'pg_temp'
AS $function$
declare
  entry bigint := currval(pg_get_serial_sequence('ingestion.outbox', 'n'));
begin
  update ingestion.outbox set send_at = complete_entry.at, cancels = canceled is not null, message_id = coalesce(canceled, id)
   where n = entry and message_id = id;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.find_key(of_table oid, names text[], numbers smallint[] DEFAULT NULL::smallint[], OUT columns text[], OUT types oid[]) RETURNS record LANGUAGE plpgsql STABLE SET search_path TO 'pg_catalog', 'pg_temp'
AS $function$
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
  end loop;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.key_text(value anyelement) RETURNS text LANGUAGE sql STABLE SET search_path TO 'pg_catalog', 'pg_temp' SET "DateStyle" TO 'ISO' SET "IntervalStyle" TO 'postgres' SET "TimeZone" TO 'UTC' SET extra_float_digits TO '1' SET lc_monetary TO 'C'
AS $function$ select format('%s', value) $function$;

CREATE OR REPLACE FUNCTION ingestion.merge_entries(list regclass, place tid) RETURNS void LANGUAGE plpgsql SET search_path TO 'pg_catalog', 'pg_temp' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET jit TO 'off'
AS $function$
declare
  names text;
  is_same text;
  places tid[];
begin
  -- The type of a key may belong to an extension, whose operators are not on the search path.
  select string_agg('k' || n, ', '), string_agg(format('c.k%s operator(%s.=) own.k%1$s', n, opcnamespace::regnamespace), ' and ')
    into names, is_same
    from pg_index, unnest(indclass::oid[]) with ordinality k (class, n) join pg_opclass o on o.oid = class
   where indrelid = list and indisprimary and n < indnkeyatts;
  execute format('select array(select c.ctid from %s c where %s order by c.n offset 1 limit 10000) from %1$s own where ctid = $1', list, is_same)
     into places using place;
  if cardinality(places) >= 16 then
    execute format('with gone as (
                      delete from %s where ctid = any (array(select ctid from %1$s where ctid = any ($1) for update skip locked)) returning *)
                    insert into %1$s (%2$s, rows) select %2$s, sum(rows) from gone group by %2$s', list, names) using places;
  end if;
exception when others then
  -- At repeatable read, another transaction may have removed an entry since the snapshot. The write must not fail because of that.
  null;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.next_version() RETURNS bigint LANGUAGE plpgsql
AS $function$
begin
  perform pg_advisory_xact_lock(hashtextextended('ingestion.next_version', 0));
  return setval('ingestion.versions', greatest(
    nextval('ingestion.versions'), (extract(epoch from clock_timestamp()) * 1000000)::bigint));
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.note_gone_public_invoices() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER
AS $function$
declare
  old_k1 ingestion.changes_public_invoices.k1%type;
  fits boolean;
  place pg_catalog.tid;
begin
  -- Writes must not fail if a column of the key has been renamed, has another type than the list, or has lost its constraints.
  begin
    fits := pg_catalog.oideq(pg_catalog.pg_typeof(coalesce(old.id, null)), pg_catalog.pg_typeof(old_k1))
      and old.id is not null;
    if fits then old_k1 := old.id; end if;
  exception when others then
    fits := false;
  end;
  if fits then
    if pg_catalog.int4eq(pg_catalog.int4and(pg_catalog.hashfloat8(pg_catalog.date_part('epoch', pg_catalog.clock_timestamp())), 63), 0) then
      insert into ingestion.changes_public_invoices (k1, rows) values (old_k1, -1) returning ctid into place;
      perform ingestion.shorten_list_public_invoices(place);
    else
      insert into ingestion.changes_public_invoices (k1, rows) values (old_k1, -1);
    end if;
  else
    perform ingestion.note_slowly('public_invoices', tg_relid, array['id'], old, -1, null);
  end if;
  return null;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.note_gone_public_overdue() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER
AS $function$
declare
  old_k1 ingestion.changes_public_overdue.k1%type;
  fits boolean;
  place pg_catalog.tid;
begin
  -- Writes must not fail if a column of the key has been renamed, has another type than the list, or has lost its constraints.
  begin
    fits := pg_catalog.oideq(pg_catalog.pg_typeof(coalesce(old.invoice, null)), pg_catalog.pg_typeof(old_k1))
      and old.invoice is not null;
    if fits then old_k1 := old.invoice; end if;
  exception when others then
    fits := false;
  end;
  if fits then
    if pg_catalog.int4eq(pg_catalog.int4and(pg_catalog.hashfloat8(pg_catalog.date_part('epoch', pg_catalog.clock_timestamp())), 63), 0) then
      insert into ingestion.changes_public_overdue (k1, rows) values (old_k1, -1) returning ctid into place;
      perform ingestion.shorten_list_public_overdue(place);
    else
      insert into ingestion.changes_public_overdue (k1, rows) values (old_k1, -1);
    end if;
  else
    perform ingestion.note_slowly('public_overdue', tg_relid, array['invoice'], old, -1, null);
  end if;
  return null;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.note_new_public_invoices() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER
AS $function$
declare
  new_k1 ingestion.changes_public_invoices.k1%type;
  old_k1 ingestion.changes_public_invoices.k1%type;
  is_update boolean := pg_catalog.texteq(tg_op, 'UPDATE');
  fits boolean;
  place pg_catalog.tid;
begin
  -- Writes must not fail if a column of the key has been renamed, has another type than the list, or has lost its constraints.
  begin
    fits := pg_catalog.oideq(pg_catalog.pg_typeof(coalesce(new.id, null)), pg_catalog.pg_typeof(new_k1))
      and new.id is not null and (not is_update or old.id is not null);
    if fits then new_k1 := new.id; if is_update then old_k1 := old.id; end if; end if;
  exception when others then
    fits := false;
  end;
  if fits is not true then
    if is_update then perform ingestion.note_slowly('public_invoices', tg_relid, array['id'], old, -1, null); end if;
    perform ingestion.note_slowly('public_invoices', tg_relid, array['id'], new, 1, null);
  elsif not is_update then
    insert into ingestion.changes_public_invoices (k1, rows) values (new_k1, 1);
  elsif pg_catalog.record_image_eq(row(new_k1), row(old_k1)) then
    if pg_catalog.int4eq(pg_catalog.int4and(pg_catalog.hashfloat8(pg_catalog.date_part('epoch', pg_catalog.clock_timestamp())), 63), 0) then
      insert into ingestion.changes_public_invoices (k1, rows) values (old_k1, 0) returning ctid into place;
      perform ingestion.shorten_list_public_invoices(place);
    else
      insert into ingestion.changes_public_invoices (k1, rows) values (old_k1, 0);
    end if;
  else
    insert into ingestion.changes_public_invoices (k1, rows) values (new_k1, 1);
    if pg_catalog.int4eq(pg_catalog.int4and(pg_catalog.hashfloat8(pg_catalog.date_part('epoch', pg_catalog.clock_timestamp())), 63), 0) then
      insert into ingestion.changes_public_invoices (k1, rows) values (old_k1, -1) returning ctid into place;
      perform ingestion.shorten_list_public_invoices(place);
    else
      insert into ingestion.changes_public_invoices (k1, rows) values (old_k1, -1);
    end if;
  end if;
  return null;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.note_new_public_overdue() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER
AS $function$
declare
  new_k1 ingestion.changes_public_overdue.k1%type;
  old_k1 ingestion.changes_public_overdue.k1%type;
  is_update boolean := pg_catalog.texteq(tg_op, 'UPDATE');
  fits boolean;
  place pg_catalog.tid;
begin
  -- Writes must not fail if a column of the key has been renamed, has another type than the list, or has lost its constraints.
  begin
    fits := pg_catalog.oideq(pg_catalog.pg_typeof(coalesce(new.invoice, null)), pg_catalog.pg_typeof(new_k1))
      and new.invoice is not null and (not is_update or old.invoice is not null);
    if fits then new_k1 := new.invoice; if is_update then old_k1 := old.invoice; end if; end if;
  exception when others then
    fits := false;
  end;
  if fits is not true then
    if is_update then perform ingestion.note_slowly('public_overdue', tg_relid, array['invoice'], old, -1, null); end if;
    perform ingestion.note_slowly('public_overdue', tg_relid, array['invoice'], new, 1, null);
  elsif not is_update then
    insert into ingestion.changes_public_overdue (k1, rows) values (new_k1, 1);
  elsif pg_catalog.record_image_eq(row(new_k1), row(old_k1)) then
    if pg_catalog.int4eq(pg_catalog.int4and(pg_catalog.hashfloat8(pg_catalog.date_part('epoch', pg_catalog.clock_timestamp())), 63), 0) then
      insert into ingestion.changes_public_overdue (k1, rows) values (old_k1, 0) returning ctid into place;
      perform ingestion.shorten_list_public_overdue(place);
    else
      insert into ingestion.changes_public_overdue (k1, rows) values (old_k1, 0);
    end if;
  else
    insert into ingestion.changes_public_overdue (k1, rows) values (new_k1, 1);
    if pg_catalog.int4eq(pg_catalog.int4and(pg_catalog.hashfloat8(pg_catalog.date_part('epoch', pg_catalog.clock_timestamp())), 63), 0) then
      insert into ingestion.changes_public_overdue (k1, rows) values (old_k1, -1) returning ctid into place;
      perform ingestion.shorten_list_public_overdue(place);
    else
      insert into ingestion.changes_public_overdue (k1, rows) values (old_k1, -1);
    end if;
  end if;
  return null;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.note_slowly(of_stem text, of_table oid, names text[], given anyelement, change integer, rows_from text DEFAULT NULL::text) RETURNS void LANGUAGE plpgsql SET search_path TO 'pg_catalog', 'pg_temp'
AS $function$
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
      (select tgrelid from pg_trigger where tgname = 'ingestion_insert' and tgparentid = 0
          and tgrelid = any (of_table || array(select relid::oid from pg_partition_ancestors(of_table))) limit 1),
      names, (select key_numbers from ingestion.attached_tables where stem = of_stem));
  end if;
  keys := format('(select %s from %s) k (%s) where num_nulls(%3$s) = 0',
                 (select string_agg(format('t.%I', name), ', ') from unnest(found_key.columns) name),
                 coalesce(rows_from, '(select ($1).*) t'), list_key);
  if found_key.types = (ingestion.find_key(list, list_names)).types then
    noting := format('insert into %s (%s, rows) select %2$s, $2 from %s', list, list_key, keys);
  elsif found_key.columns is not null then
    noting := format('insert into ingestion.unlisted_changes (stem, key, rows) select %L, array[%s], $2 from %s', of_stem,
                     (select string_agg(format('ingestion.key_text(%s)', name), ', ') from unnest(list_names) name), keys);
  end if;
  -- A block that catches errors uses up a transaction ID, so it is only entered if the statement can fail: a key may be too long for the
  -- index of the list, and an old snapshot may show outdated columns.
  if noting is not null and rows_from is null and pg_column_size(given) < 2000
     and current_setting('transaction_isolation') = 'read committed' then
    execute noting using given, change;
    return;
  elsif noting is not null then
    begin
      execute noting using given, change;
      return;
    exception when program_limit_exceeded or syntax_error_or_access_rule_violation then null;
    end;
  end if;
  insert into ingestion.unlisted_changes (stem, rows) values (of_stem, change);
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.note_truncated_public_invoices() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path TO 'pg_catalog', 'pg_temp'
AS $function$
begin
  -- A partition that was detached keeps this trigger, but loses the others.
  if exists (select from pg_trigger where tgrelid = tg_relid and tgfoid = 'ingestion.note_new_public_invoices()'::regprocedure) then
    -- Skips partitions that have this trigger themselves.
    perform ingestion.note_slowly('public_invoices', tg_relid, array['id'], array(select tgrelid from pg_trigger where tgfoid = 'ingestion.note_truncated_public_invoices()'::regprocedure and tgrelid <> tg_relid), -1, format('%s t where t.tableoid <> all ($1)', tg_relid::regclass));
  end if;
  return null;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.note_truncated_public_overdue() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path TO 'pg_catalog', 'pg_temp'
AS $function$
begin
  -- A partition that was detached keeps this trigger, but loses the others.
  if exists (select from pg_trigger where tgrelid = tg_relid and tgfoid = 'ingestion.note_new_public_overdue()'::regprocedure) then
    -- Skips partitions that have this trigger themselves.
    perform ingestion.note_slowly('public_overdue', tg_relid, array['invoice'], array(select tgrelid from pg_trigger where tgfoid = 'ingestion.note_truncated_public_overdue()'::regprocedure and tgrelid <> tg_relid), -1, format('%s t where t.tableoid <> all ($1)', tg_relid::regclass));
  end if;
  return null;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.send(kind text, data json) RETURNS uuid LANGUAGE plpgsql SECURITY DEFINER SET search_path TO 'pg_catalog', 'pg_temp'
AS $function$
declare
  id uuid;
begin
  -- The kind travels in an AMQP property, which is limited to 255 bytes.
  if coalesce(octet_length(convert_to(send.kind, 'UTF8')), 0) not between 1 and 255 then
    raise exception 'the first argument must be the name of a kind of message, with 1 to 255 bytes, but it is %',
      quote_nullable(left(send.kind, 40)) using errcode = 'invalid_parameter_value';
  end if;
  if octet_length(send.data::text) > 250000 then
    raise exception 'a message may have at most 250000 bytes, and this one has %', octet_length(send.data::text);
  end if;
  insert into ingestion.outbox (kind, data) values (send.kind, send.data) returning message_id into id;
  return id;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.send(kind text, data json, at timestamp with time zone) RETURNS uuid LANGUAGE plpgsql SET search_path TO 'pg_catalog', 'pg_temp'
AS $function$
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
$function$;

CREATE OR REPLACE FUNCTION ingestion.send(kind text, data json, delay interval) RETURNS uuid LANGUAGE sql SET search_path TO 'pg_catalog', 'pg_temp'
AS $function$ select ingestion.send(kind, data, at => clock_timestamp() + delay) $function$;

CREATE OR REPLACE FUNCTION ingestion.shorten_list_public_invoices(place tid) RETURNS void LANGUAGE plpgsql SET search_path TO 'pg_catalog', 'pg_temp' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET jit TO 'off'
AS $function$
begin
  -- Reading the list would make serializable transactions conflict with each other.
  if current_setting('transaction_isolation') = 'serializable' then return; end if;
  if not exists (select from pg_type where typtype <> 'e' and typnamespace <> 'pg_catalog'::regnamespace and oid = any (
                   (select array[pg_typeof(k1)::oid] from ingestion.changes_public_invoices where ctid = place)::oid[])) then
    if not exists (select from ingestion.changes_public_invoices c where c.k1 = (select k1 from ingestion.changes_public_invoices where ctid = place)
                   offset 16) then return; end if;
  end if;
  perform ingestion.merge_entries('ingestion.changes_public_invoices', place);
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.shorten_list_public_overdue(place tid) RETURNS void LANGUAGE plpgsql SET search_path TO 'pg_catalog', 'pg_temp' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET jit TO 'off'
AS $function$
begin
  -- Reading the list would make serializable transactions conflict with each other.
  if current_setting('transaction_isolation') = 'serializable' then return; end if;
  if not exists (select from pg_type where typtype <> 'e' and typnamespace <> 'pg_catalog'::regnamespace and oid = any (
                   (select array[pg_typeof(k1)::oid] from ingestion.changes_public_overdue where ctid = place)::oid[])) then
    if not exists (select from ingestion.changes_public_overdue c where c.k1 = (select k1 from ingestion.changes_public_overdue where ctid = place)
                   offset 16) then return; end if;
  end if;
  perform ingestion.merge_entries('ingestion.changes_public_overdue', place);
end
$function$;

CREATE TABLE ingestion.attached_tables (
  name text NOT NULL, namespace uuid NOT NULL DEFAULT gen_random_uuid(), published bigint,
  walk_requested boolean NOT NULL DEFAULT true, walk bigint, walked text[], walked_rows bigint NOT NULL DEFAULT 0,
  walk_began_at timestamp with time zone, last_walk bigint, system_identifier bigint, stem text, key text[],
  key_numbers smallint[], source text, targets jsonb, reruns jsonb, definition jsonb,
  CONSTRAINT attached_tables_pkey PRIMARY KEY (name)
);

CREATE TABLE ingestion.changes_public_invoices (
  k1 integer NOT NULL, n bigint NOT NULL GENERATED ALWAYS AS IDENTITY, rows smallint NOT NULL,
  CONSTRAINT changes_public_invoices_pkey PRIMARY KEY (k1, n)
) WITH (autovacuum_vacuum_scale_factor=0, autovacuum_vacuum_threshold=5000);

CREATE TABLE ingestion.changes_public_overdue (
  k1 integer NOT NULL, n bigint NOT NULL GENERATED ALWAYS AS IDENTITY, rows smallint NOT NULL,
  CONSTRAINT changes_public_overdue_pkey PRIMARY KEY (k1, n)
) WITH (autovacuum_vacuum_scale_factor=0, autovacuum_vacuum_threshold=5000);

CREATE TABLE ingestion.hidden_tables (
  source text NOT NULL, id oid NOT NULL, name text NOT NULL, pattern text, columns text[] NOT NULL,
  CONSTRAINT hidden_tables_pkey PRIMARY KEY (source, id)
);

CREATE TABLE ingestion.outbox (
  n bigint NOT NULL GENERATED ALWAYS AS IDENTITY, message_id uuid NOT NULL DEFAULT gen_random_uuid(),
  kind text NOT NULL, data json NOT NULL, send_at timestamp with time zone, cancels boolean NOT NULL DEFAULT false,
  CONSTRAINT outbox_pkey PRIMARY KEY (n),
  CONSTRAINT outbox_send_at_check CHECK (((send_at >= '1970-01-01 00:00:00+00'::timestamp with time zone) AND (send_at <= '9999-01-01 00:00:00+00'::timestamp with time zone)))
);

CREATE TABLE ingestion.outbox_sent (
  single boolean NOT NULL DEFAULT true, messages bigint NOT NULL DEFAULT 0, source text,
  others jsonb NOT NULL DEFAULT '{}'::jsonb,
  CONSTRAINT outbox_sent_pkey PRIMARY KEY (single),
  CONSTRAINT outbox_sent_single_check CHECK (single)
);

CREATE TABLE ingestion.unlisted_changes (
  stem text NOT NULL, n bigint NOT NULL GENERATED ALWAYS AS IDENTITY, key text[], rows smallint NOT NULL,
  CONSTRAINT unlisted_changes_pkey PRIMARY KEY (stem, n)
);

ALTER TABLE ingestion.attached_tables DISABLE TRIGGER USER;
INSERT INTO ingestion.attached_tables OVERRIDING SYSTEM VALUE VALUES
('public.overdue', 'ac51237d-94e7-4da3-89ce-4cac0e0fa978', '1', 'false', NULL, NULL, '1', '2026-12-31 01:27:38.284701+00', '1798680458285172', '7725272955299825584', 'public_overdue', '{invoice}', '{1}', 'billing', '[{"kind": "reminder", "slot": "", "digest": "27091054-8b14-a921-7350-5d9877229351"}]', NULL, '{"files": {"18236": 18236}, "filled": [], "columns": {"email": {"labels": {}, "altered": "1078", "identity": "2 25"}, "amount": {"labels": {}, "altered": "1078", "identity": "3 1700"}, "invoice": {"labels": {}, "altered": "1078", "identity": "1 23"}}, "triggers": {"18236 ingestion_delete": {"name": "ingestion_delete", "table": "overdue", "altered": "1083", "isOnRoot": true, "isEnabled": true}, "18236 ingestion_insert": {"name": "ingestion_insert", "table": "overdue", "altered": "1083", "isOnRoot": true, "isEnabled": true}, "18236 ingestion_update": {"name": "ingestion_update", "table": "overdue", "altered": "1083", "isOnRoot": true, "isEnabled": true}, "18236 ingestion_truncate": {"name": "ingestion_truncate", "table": "overdue", "altered": "1083", "isOnRoot": true, "isEnabled": true}}, "outdatedAt": null}'),
('public.invoices', 'fefd9864-e5ca-4c1f-8ef9-344d5712b18c', '4', 'false', NULL, NULL, '4', '2026-12-31 01:27:38.251113+00', '1798680458254768', '7725272955299825584', 'public_invoices', '{id}', '{1}', 'billing', '[{"kind": "invoices", "slot": "", "digest": "a9366591-f1b7-2828-5084-1c0b8a2c77bb"}]', NULL, '{"files": {"18227": 18227}, "filled": [], "columns": {"id": {"labels": {}, "altered": "1078", "identity": "1 23"}, "paid": {"labels": {}, "altered": "1078", "identity": "4 16"}, "total": {"labels": {}, "altered": "1078", "identity": "3 1700"}, "customer": {"labels": {}, "altered": "1078", "identity": "2 25"}}, "triggers": {"18227 ingestion_delete": {"name": "ingestion_delete", "table": "invoices", "altered": "1081", "isOnRoot": true, "isEnabled": true}, "18227 ingestion_insert": {"name": "ingestion_insert", "table": "invoices", "altered": "1081", "isOnRoot": true, "isEnabled": true}, "18227 ingestion_update": {"name": "ingestion_update", "table": "invoices", "altered": "1081", "isOnRoot": true, "isEnabled": true}, "18227 ingestion_truncate": {"name": "ingestion_truncate", "table": "invoices", "altered": "1081", "isOnRoot": true, "isEnabled": true}}, "outdatedAt": null}');
ALTER TABLE ingestion.attached_tables ENABLE TRIGGER USER;

ALTER TABLE ingestion.changes_public_invoices DISABLE TRIGGER USER;
INSERT INTO ingestion.changes_public_invoices OVERRIDING SYSTEM VALUE VALUES
('2', '1', '0'),
('3', '2', '-1'),
('5', '3', '1');
ALTER TABLE ingestion.changes_public_invoices ENABLE TRIGGER USER;

ALTER TABLE ingestion.outbox DISABLE TRIGGER USER;
INSERT INTO ingestion.outbox OVERRIDING SYSTEM VALUE VALUES
('2', 'e1a0bb54-90f9-42d8-925b-ea27f7c99e8c', 'reminder', '{"invoice": 101, "email": "bo@example.com", "amount": "1.50"}', NULL, 'false');
ALTER TABLE ingestion.outbox ENABLE TRIGGER USER;

ALTER TABLE ingestion.outbox_sent DISABLE TRIGGER USER;
INSERT INTO ingestion.outbox_sent OVERRIDING SYSTEM VALUE VALUES
('true', '1', 'billing', '{}');
ALTER TABLE ingestion.outbox_sent ENABLE TRIGGER USER;

SELECT setval('ingestion.changes_public_invoices_n_seq', 3);
SELECT setval('ingestion.outbox_n_seq', 2);
SELECT setval('ingestion.versions', 1798680458286221);

CREATE TABLE invoices (
  id integer NOT NULL, customer text NOT NULL, total numeric(14,2), paid boolean,
  CONSTRAINT invoices_pkey PRIMARY KEY (id)
);
CREATE TRIGGER ingestion_delete AFTER DELETE ON public.invoices FOR EACH ROW EXECUTE FUNCTION ingestion.note_gone_public_invoices();
CREATE TRIGGER ingestion_insert AFTER INSERT ON public.invoices FOR EACH ROW EXECUTE FUNCTION ingestion.note_new_public_invoices();
CREATE TRIGGER ingestion_truncate BEFORE TRUNCATE ON public.invoices FOR EACH STATEMENT EXECUTE FUNCTION ingestion.note_truncated_public_invoices();
CREATE TRIGGER ingestion_update AFTER UPDATE ON public.invoices FOR EACH ROW EXECUTE FUNCTION ingestion.note_new_public_invoices();

CREATE TABLE overdue (
  invoice integer NOT NULL, email text NOT NULL, amount numeric(14,2) NOT NULL,
  CONSTRAINT overdue_pkey PRIMARY KEY (invoice)
);
CREATE TRIGGER ingestion_delete AFTER DELETE ON public.overdue FOR EACH ROW EXECUTE FUNCTION ingestion.note_gone_public_overdue();
CREATE TRIGGER ingestion_insert AFTER INSERT ON public.overdue FOR EACH ROW EXECUTE FUNCTION ingestion.note_new_public_overdue();
CREATE TRIGGER ingestion_truncate BEFORE TRUNCATE ON public.overdue FOR EACH STATEMENT EXECUTE FUNCTION ingestion.note_truncated_public_overdue();
CREATE TRIGGER ingestion_update AFTER UPDATE ON public.overdue FOR EACH ROW EXECUTE FUNCTION ingestion.note_new_public_overdue();

ALTER TABLE invoices DISABLE TRIGGER USER;
INSERT INTO invoices OVERRIDING SYSTEM VALUE VALUES
('1', 'Customer 1', '10.00', 'false'),
('4', 'Customer 4', '40.00', 'false'),
('2', 'Customer 2', '20.00', 'true'),
('5', 'Customer 5', '50.00', 'false');
ALTER TABLE invoices ENABLE TRIGGER USER;

ALTER TABLE overdue DISABLE TRIGGER USER;
INSERT INTO overdue OVERRIDING SYSTEM VALUE VALUES
('1', 'ana@example.com', '10.00');
ALTER TABLE overdue ENABLE TRIGGER USER;

ALTER TABLE invoices ENABLE ALWAYS TRIGGER ingestion_delete;
ALTER TABLE invoices ENABLE ALWAYS TRIGGER ingestion_insert;
ALTER TABLE invoices ENABLE ALWAYS TRIGGER ingestion_truncate;
ALTER TABLE invoices ENABLE ALWAYS TRIGGER ingestion_update;
ALTER TABLE overdue ENABLE ALWAYS TRIGGER ingestion_delete;
ALTER TABLE overdue ENABLE ALWAYS TRIGGER ingestion_insert;
ALTER TABLE overdue ENABLE ALWAYS TRIGGER ingestion_truncate;
ALTER TABLE overdue ENABLE ALWAYS TRIGGER ingestion_update;

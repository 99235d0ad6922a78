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

CREATE OR REPLACE FUNCTION ingestion.adapt_list_public_orders() RETURNS void LANGUAGE sql SECURITY DEFINER SET search_path TO 'pg_catalog', 'pg_temp' SET lock_timeout TO '2s'
AS $function$ select ingestion.adapt_list('public_orders') $function$;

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

CREATE OR REPLACE FUNCTION ingestion.note_gone_public_orders() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER
AS $function$
declare
  old_k1 ingestion.changes_public_orders.k1%type;
  old_k2 ingestion.changes_public_orders.k2%type;
  fits boolean;
  place pg_catalog.tid;
begin
  -- Writes must not fail if a column of the key has been renamed, has another type than the list, or has lost its constraints.
  begin
    fits := pg_catalog.oideq(pg_catalog.pg_typeof(coalesce(old.id, null)), pg_catalog.pg_typeof(old_k1))
      and pg_catalog.oideq(pg_catalog.pg_typeof(coalesce(old.created_at, null)), pg_catalog.pg_typeof(old_k2))
      and old.id is not null and old.created_at is not null;
    if fits then old_k1 := old.id; old_k2 := old.created_at; end if;
  exception when others then
    fits := false;
  end;
  if fits then
    if pg_catalog.int4eq(pg_catalog.int4and(pg_catalog.hashfloat8(pg_catalog.date_part('epoch', pg_catalog.clock_timestamp())), 63), 0) then
      insert into ingestion.changes_public_orders (k1, k2, rows) values (old_k1, old_k2, -1) returning ctid into place;
      perform ingestion.shorten_list_public_orders(place);
    else
      insert into ingestion.changes_public_orders (k1, k2, rows) values (old_k1, old_k2, -1);
    end if;
  else
    perform ingestion.note_slowly('public_orders', tg_relid, array['id', 'created_at'], old, -1, null);
  end if;
  return null;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.note_new_public_orders() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER
AS $function$
declare
  new_k1 ingestion.changes_public_orders.k1%type;
  new_k2 ingestion.changes_public_orders.k2%type;
  old_k1 ingestion.changes_public_orders.k1%type;
  old_k2 ingestion.changes_public_orders.k2%type;
  is_update boolean := pg_catalog.texteq(tg_op, 'UPDATE');
  fits boolean;
  place pg_catalog.tid;
begin
  -- Writes must not fail if a column of the key has been renamed, has another type than the list, or has lost its constraints.
  begin
    fits := pg_catalog.oideq(pg_catalog.pg_typeof(coalesce(new.id, null)), pg_catalog.pg_typeof(new_k1))
      and pg_catalog.oideq(pg_catalog.pg_typeof(coalesce(new.created_at, null)), pg_catalog.pg_typeof(new_k2))
      and new.id is not null and new.created_at is not null and (not is_update or old.id is not null and old.created_at is not null);
    if fits then new_k1 := new.id; new_k2 := new.created_at; if is_update then old_k1 := old.id; old_k2 := old.created_at; end if; end if;
  exception when others then
    fits := false;
  end;
  if fits is not true then
    if is_update then perform ingestion.note_slowly('public_orders', tg_relid, array['id', 'created_at'], old, -1, null); end if;
    perform ingestion.note_slowly('public_orders', tg_relid, array['id', 'created_at'], new, 1, null);
  elsif not is_update then
    insert into ingestion.changes_public_orders (k1, k2, rows) values (new_k1, new_k2, 1);
  elsif pg_catalog.record_image_eq(row(new_k1, new_k2), row(old_k1, old_k2)) then
    if pg_catalog.int4eq(pg_catalog.int4and(pg_catalog.hashfloat8(pg_catalog.date_part('epoch', pg_catalog.clock_timestamp())), 63), 0) then
      insert into ingestion.changes_public_orders (k1, k2, rows) values (old_k1, old_k2, 0) returning ctid into place;
      perform ingestion.shorten_list_public_orders(place);
    else
      insert into ingestion.changes_public_orders (k1, k2, rows) values (old_k1, old_k2, 0);
    end if;
  else
    insert into ingestion.changes_public_orders (k1, k2, rows) values (new_k1, new_k2, 1);
    if pg_catalog.int4eq(pg_catalog.int4and(pg_catalog.hashfloat8(pg_catalog.date_part('epoch', pg_catalog.clock_timestamp())), 63), 0) then
      insert into ingestion.changes_public_orders (k1, k2, rows) values (old_k1, old_k2, -1) returning ctid into place;
      perform ingestion.shorten_list_public_orders(place);
    else
      insert into ingestion.changes_public_orders (k1, k2, rows) values (old_k1, old_k2, -1);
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

CREATE OR REPLACE FUNCTION ingestion.note_truncated_public_orders() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path TO 'pg_catalog', 'pg_temp'
AS $function$
begin
  -- A partition that was detached keeps this trigger, but loses the others.
  if exists (select from pg_trigger where tgrelid = tg_relid and tgfoid = 'ingestion.note_new_public_orders()'::regprocedure) then
    -- Skips partitions that have this trigger themselves.
    perform ingestion.note_slowly('public_orders', tg_relid, array['id', 'created_at'], array(select tgrelid from pg_trigger where tgfoid = 'ingestion.note_truncated_public_orders()'::regprocedure and tgrelid <> tg_relid), -1, format('%s t where t.tableoid <> all ($1)', tg_relid::regclass));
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

CREATE OR REPLACE FUNCTION ingestion.shorten_list_public_orders(place tid) RETURNS void LANGUAGE plpgsql SET search_path TO 'pg_catalog', 'pg_temp' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET jit TO 'off'
AS $function$
begin
  -- Reading the list would make serializable transactions conflict with each other.
  if current_setting('transaction_isolation') = 'serializable' then return; end if;
  if not exists (select from pg_type where typtype <> 'e' and typnamespace <> 'pg_catalog'::regnamespace and oid = any (
                   (select array[pg_typeof(k1)::oid, pg_typeof(k2)::oid] from ingestion.changes_public_orders where ctid = place)::oid[])) then
    if not exists (select from ingestion.changes_public_orders c where c.k1 = (select k1 from ingestion.changes_public_orders where ctid = place) and c.k2 = (select k2 from ingestion.changes_public_orders where ctid = place)
                   offset 16) then return; end if;
  end if;
  perform ingestion.merge_entries('ingestion.changes_public_orders', place);
end
$function$;

CREATE TABLE ingestion.attached_tables (
  name text NOT NULL, namespace uuid NOT NULL DEFAULT gen_random_uuid(), published bigint,
  walk_requested boolean NOT NULL DEFAULT true, walk bigint, walked text[], walked_rows bigint NOT NULL DEFAULT 0,
  walk_began_at timestamp with time zone, last_walk bigint, system_identifier bigint, stem text, key text[],
  key_numbers smallint[], source text, targets jsonb, reruns jsonb, definition jsonb,
  CONSTRAINT attached_tables_pkey PRIMARY KEY (name)
);

CREATE TABLE ingestion.changes_public_orders (
  k1 bigint NOT NULL, k2 timestamp with time zone NOT NULL, n bigint NOT NULL GENERATED ALWAYS AS IDENTITY,
  rows smallint NOT NULL,
  CONSTRAINT changes_public_orders_pkey PRIMARY KEY (k1, k2, n)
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
('public.orders', 'bf408dd0-e960-48a0-bee2-c03dec072d7c', '16', 'false', NULL, NULL, '0', NULL, NULL, '7725272955299825584', 'public_orders', '{id,created_at}', '{1,5}', NULL, NULL, NULL, '{"files": {"17752": 17752}, "filled": [], "columns": {"id": {"labels": {}, "altered": "866", "identity": "1 20"}, "price": {"labels": {}, "altered": "866", "identity": "3 1700"}, "product": {"labels": {}, "altered": "866", "identity": "2 25"}, "created_at": {"labels": {}, "altered": "866", "identity": "5 1184"}, "security_check": {"labels": {}, "altered": "866", "identity": "4 16"}}, "triggers": {"17752 ingestion_delete": {"name": "ingestion_delete", "table": "orders", "altered": "870", "isOnRoot": true, "isEnabled": true}, "17752 ingestion_insert": {"name": "ingestion_insert", "table": "orders", "altered": "870", "isOnRoot": true, "isEnabled": true}, "17752 ingestion_update": {"name": "ingestion_update", "table": "orders", "altered": "870", "isOnRoot": true, "isEnabled": true}, "17752 ingestion_truncate": {"name": "ingestion_truncate", "table": "orders", "altered": "870", "isOnRoot": true, "isEnabled": true}}, "outdatedAt": null}');
ALTER TABLE ingestion.attached_tables ENABLE TRIGGER USER;

ALTER TABLE ingestion.changes_public_orders DISABLE TRIGGER USER;
INSERT INTO ingestion.changes_public_orders OVERRIDING SYSTEM VALUE VALUES
('17', '2026-01-16 17:51:41.887123+00', '17', '1'),
('18', '2026-01-16 18:51:41.887123+00', '18', '1');
ALTER TABLE ingestion.changes_public_orders ENABLE TRIGGER USER;

ALTER TABLE ingestion.outbox_sent DISABLE TRIGGER USER;
INSERT INTO ingestion.outbox_sent OVERRIDING SYSTEM VALUE VALUES
('true', '0', NULL, '{}');
ALTER TABLE ingestion.outbox_sent ENABLE TRIGGER USER;

SELECT setval('ingestion.changes_public_orders_n_seq', 18);
SELECT setval('ingestion.versions', 1798680452795811);

CREATE TABLE imported_rows (
  row_key uuid NOT NULL, content uuid NOT NULL, order_id bigint NOT NULL,
  CONSTRAINT imported_rows_pkey PRIMARY KEY (row_key)
);

CREATE TABLE imports (
  import_id uuid NOT NULL, idempotency_key text, request text NOT NULL, format text NOT NULL, bytes bigint NOT NULL,
  file_rows bigint NOT NULL, done_rows bigint NOT NULL DEFAULT 0, last_line bigint NOT NULL DEFAULT 0,
  rows bigint NOT NULL DEFAULT 0, already_imported bigint NOT NULL DEFAULT 0, rejected_count bigint NOT NULL DEFAULT 0,
  rejected jsonb NOT NULL DEFAULT '[]'::jsonb, result jsonb, started_at timestamp with time zone NOT NULL DEFAULT now(),
  changed_at timestamp with time zone NOT NULL DEFAULT now(),
  CONSTRAINT imports_pkey PRIMARY KEY (import_id),
  CONSTRAINT imports_idempotency_key_key UNIQUE (idempotency_key)
);
CREATE INDEX imports_by_age ON public.imports USING btree (changed_at);

CREATE TABLE orders (
  id bigint NOT NULL GENERATED BY DEFAULT AS IDENTITY, product text NOT NULL, price numeric NOT NULL,
  security_check boolean NOT NULL DEFAULT true, created_at timestamp with time zone NOT NULL DEFAULT now(),
  CONSTRAINT orders_pkey PRIMARY KEY (id),
  CONSTRAINT orders_created_at_check CHECK (((created_at >= '0001-01-01 00:00:00+00'::timestamp with time zone) AND (created_at < '10000-01-01 00:00:00+00'::timestamp with time zone))),
  CONSTRAINT orders_id_check CHECK (((id >= '-9007199254740991'::bigint) AND (id <= '9007199254740991'::bigint))),
  CONSTRAINT orders_product_check CHECK ((length(product) <= 10000))
);
CREATE TRIGGER ingestion_delete AFTER DELETE ON public.orders FOR EACH ROW EXECUTE FUNCTION ingestion.note_gone_public_orders();
CREATE TRIGGER ingestion_insert AFTER INSERT ON public.orders FOR EACH ROW EXECUTE FUNCTION ingestion.note_new_public_orders();
CREATE TRIGGER ingestion_truncate BEFORE TRUNCATE ON public.orders FOR EACH STATEMENT EXECUTE FUNCTION ingestion.note_truncated_public_orders();
CREATE TRIGGER ingestion_update AFTER UPDATE ON public.orders FOR EACH ROW EXECUTE FUNCTION ingestion.note_new_public_orders();

CREATE TABLE source_identity (
  single boolean NOT NULL DEFAULT true, namespace uuid NOT NULL,
  CONSTRAINT source_identity_pkey PRIMARY KEY (single),
  CONSTRAINT source_identity_single_check CHECK (single)
);

CREATE TABLE store_format (
  single boolean NOT NULL DEFAULT true, format integer NOT NULL, opens_from integer NOT NULL, release text NOT NULL,
  CONSTRAINT store_format_pkey PRIMARY KEY (single),
  CONSTRAINT store_format_single_check CHECK (single)
);

CREATE TABLE public.migrations (id serial PRIMARY KEY, name varchar(255) NOT NULL, run_on timestamp NOT NULL);

ALTER TABLE public.migrations DISABLE TRIGGER USER;
INSERT INTO public.migrations OVERRIDING SYSTEM VALUE VALUES
('1', '0001_orders', '2026-12-31 01:27:12.278717'),
('2', '0002_format', '2026-12-31 01:27:12.305372'),
('3', '0003_imports', '2026-12-31 01:27:12.316209'),
('4', '0004_changes', '2026-12-31 01:27:12.323654');
ALTER TABLE public.migrations ENABLE TRIGGER USER;

ALTER TABLE orders DISABLE TRIGGER USER;
INSERT INTO orders OVERRIDING SYSTEM VALUE VALUES
('1', 'Café em grãos, 500 g', '39.90', 'true', '2026-01-16 17:51:41.887123+00'),
('2', '中文 "tea"', '12.50', 'true', '2026-01-16 18:51:41.887123+00'),
('3', 'Mug', '9.9', 'true', '2026-01-16 19:51:41.887123+00'),
('4', 'Teapot', '89', 'true', '2026-01-16 20:51:41.887123+00'),
('5', 'never passes its security check', '5.00', 'false', '2026-01-16 21:51:41.887123+00'),
('6', 'nor does this', '6.00', 'false', '2026-01-16 22:51:41.887123+00'),
('7', 'nor this', '7.00', 'false', '2026-01-16 23:51:41.887123+00'),
('8', 'free of charge', '0', 'true', '2026-01-17 00:51:41.887123+00'),
('9', 'priceless', '1000000000000', 'true', '2026-01-17 01:51:41.887123+00'),
('10', 'waits for a retry', '1.10', 'false', '2026-01-16 17:51:41.887123+00'),
('11', 'and so does this', '1.20', 'false', '2026-01-16 18:51:41.887123+00'),
('12', 'on its way, in a list', '2.10', 'true', '2026-01-16 17:51:41.887123+00'),
('13', 'on its way 2', '2.20', 'true', '2026-01-16 18:51:41.887123+00'),
('14', 'on its way 3', '2.30', 'true', '2026-01-16 19:51:41.887123+00'),
('15', 'on its way 4', '2.40', 'true', '2026-01-16 20:51:41.887123+00'),
('16', 'on its way by itself', '2.50', 'true', '2026-01-16 21:51:41.887123+00'),
('17', 'not published yet', '3.10', 'true', '2026-01-16 17:51:41.887123+00'),
('18', 'nor is this', '0', 'false', '2026-01-16 18:51:41.887123+00');
ALTER TABLE orders ENABLE TRIGGER USER;

ALTER TABLE source_identity DISABLE TRIGGER USER;
INSERT INTO source_identity OVERRIDING SYSTEM VALUE VALUES
('true', 'bf408dd0-e960-48a0-bee2-c03dec072d7c');
ALTER TABLE source_identity ENABLE TRIGGER USER;

ALTER TABLE store_format DISABLE TRIGGER USER;
INSERT INTO store_format OVERRIDING SYSTEM VALUE VALUES
('true', '4', '4', '1.2.0');
ALTER TABLE store_format ENABLE TRIGGER USER;

SELECT setval('public.migrations_id_seq', 4);
SELECT setval('public.orders_id_seq', 18);

ALTER TABLE orders ENABLE ALWAYS TRIGGER ingestion_delete;
ALTER TABLE orders ENABLE ALWAYS TRIGGER ingestion_insert;
ALTER TABLE orders ENABLE ALWAYS TRIGGER ingestion_truncate;
ALTER TABLE orders ENABLE ALWAYS TRIGGER ingestion_update;

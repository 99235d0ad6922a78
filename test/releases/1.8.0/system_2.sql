SET check_function_bodies = off;

CREATE SCHEMA ingestion;

CREATE SEQUENCE ingestion.versions INCREMENT 1 MINVALUE 1 MAXVALUE 9223372036854775807 START 1 CACHE 1;

CREATE OR REPLACE FUNCTION ingestion.adapt_list(of_stem text) RETURNS void LANGUAGE plpgsql SET search_path TO 'pg_catalog', 'pg_temp' SET "DateStyle" TO 'ISO' SET "IntervalStyle" TO 'postgres' SET "TimeZone" TO 'UTC' SET lc_monetary TO 'C' SET lock_timeout TO '200ms' SET row_security TO 'on'
AS $function$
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
$function$;

CREATE OR REPLACE FUNCTION ingestion.adapt_list_public_orders() RETURNS void LANGUAGE sql SECURITY DEFINER SET search_path TO 'pg_catalog', 'pg_temp'
AS $function$ select ingestion.mark_table('public_orders'); select ingestion.adapt_list('public_orders') $function$;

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
    if types[i] >= 16384 then types[i] := 'text'::regtype; end if;
  end loop;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.is_marked(of_table oid, mark oid[], list oid) RETURNS boolean LANGUAGE plpgsql STABLE SET search_path TO 'pg_catalog', 'pg_temp'
AS $function$
declare
  tables oid[] := array[of_table];
begin
  -- The database was restored.
  if mark[3] is distinct from list then return true; end if;
  if pg_partition_root(of_table) is not null then tables := array(select pg_partition_ancestors(of_table)); end if;
  foreach of_table in array tables loop
    if of_table = mark[1]
       or hashtext(array_to_string((pg_identify_object_as_address('pg_class'::regclass, of_table, 0)).object_names, '.'))::oid = mark[2] then
      return true;
    end if;
  end loop;
  return false;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.is_valid(value text, type regtype) RETURNS boolean LANGUAGE plpgsql STABLE
AS $function$
begin
  execute pg_catalog.format('select $1::%s', type) using value;
  return true;
exception when data_exception or integrity_constraint_violation or syntax_error or name_too_long or program_limit_exceeded then
  return false;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.key_text(value anyelement) RETURNS text LANGUAGE sql STABLE SET search_path TO 'pg_catalog', 'pg_temp' SET "DateStyle" TO 'ISO' SET "IntervalStyle" TO 'postgres' SET "TimeZone" TO 'UTC' SET extra_float_digits TO '1' SET lc_monetary TO 'C' SET bytea_output TO 'hex' SET quote_all_identifiers TO 'off'
AS $function$ select format('%s', value) $function$;

CREATE OR REPLACE FUNCTION ingestion.list_types(list regclass, names text[]) RETURNS oid[] LANGUAGE sql STABLE SET search_path TO 'pg_catalog', 'pg_temp'
AS $function$
  select array_agg(atttypid order by array_position(names, attname::text)) from pg_attribute
   where attrelid = list and attname = any (names::name[]) and atttypmod = -1
$function$;

CREATE OR REPLACE FUNCTION ingestion.mark_of_public_orders() RETURNS oid[] LANGUAGE sql IMMUTABLE
AS $function$select '{28794,1824430329,29003,1799215391}'::pg_catalog.oid[]$function$;

CREATE OR REPLACE FUNCTION ingestion.mark_table(of_stem text) RETURNS void LANGUAGE plpgsql SET search_path TO 'pg_catalog', 'pg_temp' SET lock_timeout TO '200ms'
AS $function$
declare
  list oid := format('ingestion.%I', 'changes_' || of_stem)::regclass;
  marker text := format('ingestion.%I()', 'mark_of_' || of_stem);
  noter oid := to_regprocedure(format('ingestion.%I()', 'note_new_' || of_stem));
  id oid := (select to_regclass(name) from ingestion.attached_tables where stem = of_stem);
  former oid[];
  mark oid[];
  notices oid[];
  is_incomplete boolean;
begin
  if to_regprocedure(marker) is not null then execute 'select ' || marker into former; end if;
  -- A migration has just taken the name from the table.
  if id is null or former is not null and not exists (select from pg_trigger where tgrelid = id and tgfoid = noter) then return; end if;
  select array[id, hashtext(nspname || '.' || relname)::oid, list, coalesce(former[4], date_part('epoch', now())::bigint::oid)] into mark
    from pg_class c join pg_namespace n on n.oid = relnamespace where c.oid = id;
  notices := array(select objoid from pg_description
                    where classoid = 'pg_largeobject'::regclass and description = format('ingestion.changes_%s lacks changes (%s)', of_stem, former[4]));
  if mark = former and notices = '{}' then return; end if;
  perform from ingestion.attached_tables where stem = of_stem for update;
  -- Without a valid mark, the list also gets the keys of clones.
  is_incomplete := mark[1] <> former[1]
    or former[3] is distinct from list and exists (select from pg_trigger where tgfoid = noter and tgparentid = 0 and tgrelid <> id);
  if notices <> '{}' and pg_try_advisory_xact_lock(hashtextextended('ingestion.changes_' || of_stem, 0)) then
    is_incomplete := true;
    begin
      perform lo_unlink(oid) from pg_largeobject_metadata where oid = any (notices);
    exception when insufficient_privilege then
      mark[4] := mark[4]::bigint + 1;
    end;
  end if;
  update ingestion.attached_tables set walk_requested = true where stem = of_stem and is_incomplete;
  if mark = former then return; end if;
  if not has_schema_privilege('ingestion', 'create') then
    raise exception 'the table was renamed, replaced or restored, and recording that needs: grant create on schema ingestion to %', quote_ident(current_user);
  end if;
  execute format('create or replace function %s returns oid[] language sql immutable as %L', marker, format('select %L::pg_catalog.oid[]', mark));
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
  old_key pg_catalog.record;
  fits boolean;
  place pg_catalog.tid;
begin
  -- Writes must not fail if a column of the key has been renamed, has another type than the list, or has lost its constraints.
  begin
    if not (pg_catalog.oideq(tg_relid, (ingestion.mark_of_public_orders())[1])
      or ingestion.is_marked(tg_relid, ingestion.mark_of_public_orders(), 'ingestion.changes_public_orders'::pg_catalog.regclass)) then return null; end if;
    old_key := row(null, null, null, null)::ingestion.changes_public_orders;
    if pg_catalog.oideq(pg_catalog.pg_typeof(coalesce(old.id, null)), pg_catalog.pg_typeof(old_key.k1))
      and pg_catalog.oideq(pg_catalog.pg_typeof(coalesce(old.created_at, null)), pg_catalog.pg_typeof(old_key.k2)) then
      -- Checks the schema, and keeps the list from getting another owner before the insert.
      lock table ingestion.changes_public_orders in row exclusive mode;
      if pg_catalog.has_table_privilege('ingestion.changes_public_orders'::pg_catalog.regclass, 'insert')
      and not pg_catalog.row_security_active('ingestion.changes_public_orders'::pg_catalog.regclass) then
        old_key.k1 := old.id; old_key.k2 := old.created_at;
        fits := old_key.k1 is not null and old_key.k2 is not null;
      end if;
    end if;
  exception when others then null;
  end;
  if fits then
    if pg_catalog.int4eq(pg_catalog.int4and(pg_catalog.hashfloat8(pg_catalog.date_part('epoch', pg_catalog.clock_timestamp())), 63), 0)
       and pg_catalog.has_table_privilege('ingestion.changes_public_orders'::pg_catalog.regclass, 'select')
       and pg_catalog.has_function_privilege(pg_catalog.to_regproc('ingestion.shorten_list_public_orders'), 'execute') then
      insert into ingestion.changes_public_orders (k1, k2, rows) values (old_key.k1, old_key.k2, -1) returning ctid into place;
      perform ingestion.shorten_list_public_orders(place);
    else
      insert into ingestion.changes_public_orders (k1, k2, rows) values (old_key.k1, old_key.k2, -1);
    end if;
  else
  declare
    is_permitted boolean; former_path pg_catalog.text; wording pg_catalog.text;
  begin
    begin
      is_permitted := pg_catalog.has_schema_privilege('ingestion', 'usage')
      and pg_catalog.has_table_privilege('ingestion.changes_public_orders'::pg_catalog.regclass, 'insert')
      and not pg_catalog.row_security_active('ingestion.changes_public_orders'::pg_catalog.regclass)
      and pg_catalog.has_table_privilege('ingestion.unlisted_changes'::pg_catalog.regclass, 'insert')
      and not pg_catalog.row_security_active('ingestion.unlisted_changes'::pg_catalog.regclass)
      and pg_catalog.has_table_privilege('ingestion.attached_tables'::pg_catalog.regclass, 'select')
      and not pg_catalog.row_security_active('ingestion.attached_tables'::pg_catalog.regclass)
      and pg_catalog.has_function_privilege('ingestion.note_slowly'::pg_catalog.regproc, 'execute')
      and pg_catalog.has_function_privilege('ingestion.find_key'::pg_catalog.regproc, 'execute')
      and pg_catalog.has_function_privilege('ingestion.list_types'::pg_catalog.regproc, 'execute')
      and pg_catalog.has_function_privilege('ingestion.key_text'::pg_catalog.regproc, 'execute')
      and pg_catalog.has_function_privilege('ingestion.is_marked'::pg_catalog.regproc, 'execute');
    exception when syntax_error_or_access_rule_violation or invalid_schema_name then null;
    end;
    if is_permitted is not true then
      former_path := pg_catalog.current_setting('search_path');
      perform pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
      -- Keeps the notice from being removed before this transaction ends.
      perform pg_advisory_xact_lock_shared(hashtextextended('ingestion.changes_public_orders', 0));
      wording := format('ingestion.changes_%s lacks changes (%s)', 'public_orders', ((select substring(prosrc from '[{][0-9,]+[}]')::oid[] from pg_proc
     where proname = ('mark_of_' || 'public_orders')::name and pronamespace = (select to_regnamespace('ingestion')::oid) and pronargs = 0))[4]);
      -- The search takes a while, so a transaction remembers that it is done.
      if current_setting('ingestion.notice_public_orders', true) is distinct from wording then
        if not exists (select from pg_description where classoid = 'pg_largeobject'::regclass and description = wording) then
          -- pg_dump fails on a large object that it may not read.
          execute format('comment on large object %s is %L; grant select on large object %1$s to public', lo_create(0), wording);
        end if;
        perform set_config('ingestion.notice_public_orders', wording, true);
      end if;
      perform set_config('search_path', former_path, true);
      return null;
    end if;
  end;
    perform ingestion.note_slowly('public_orders', tg_relid, array['id', 'created_at'], old, -1, null);
  end if;
  return null;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.note_new_public_orders() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER
AS $function$
declare
  new_key pg_catalog.record; old_key pg_catalog.record;
  is_same boolean; is_new boolean; is_moved boolean;
  place pg_catalog.tid;
begin
  -- Writes must not fail if a column of the key has been renamed, has another type than the list, or has lost its constraints.
  begin
    if not (pg_catalog.oideq(tg_relid, (ingestion.mark_of_public_orders())[1])
      or ingestion.is_marked(tg_relid, ingestion.mark_of_public_orders(), 'ingestion.changes_public_orders'::pg_catalog.regclass)) then return null; end if;
    new_key := row(null, null, null, null)::ingestion.changes_public_orders;
    if pg_catalog.oideq(pg_catalog.pg_typeof(coalesce(new.id, null)), pg_catalog.pg_typeof(new_key.k1))
      and pg_catalog.oideq(pg_catalog.pg_typeof(coalesce(new.created_at, null)), pg_catalog.pg_typeof(new_key.k2)) then
      -- Checks the schema, and keeps the list from getting another owner before the insert.
      lock table ingestion.changes_public_orders in row exclusive mode;
      if pg_catalog.has_table_privilege('ingestion.changes_public_orders'::pg_catalog.regclass, 'insert')
      and not pg_catalog.row_security_active('ingestion.changes_public_orders'::pg_catalog.regclass) then
        new_key.k1 := new.id; new_key.k2 := new.created_at;
        if pg_catalog.int8eq(new_key.k1, old.id) and pg_catalog.timestamptz_eq(new_key.k2, old.created_at) and new_key.k1 is not null and new_key.k2 is not null then is_same := true;
      elsif pg_catalog.texteq(tg_op, 'INSERT') then is_new := new_key.k1 is not null and new_key.k2 is not null;
      else old_key := row(null, null, null, null)::ingestion.changes_public_orders; old_key.k1 := old.id; old_key.k2 := old.created_at; is_moved := new_key.k1 is not null and new_key.k2 is not null and old_key.k1 is not null and old_key.k2 is not null;
      end if;
      end if;
    end if;
  exception when others then null;
  end;
  if is_same then
    if pg_catalog.int4eq(pg_catalog.int4and(pg_catalog.hashfloat8(pg_catalog.date_part('epoch', pg_catalog.clock_timestamp())), 63), 0)
       and pg_catalog.has_table_privilege('ingestion.changes_public_orders'::pg_catalog.regclass, 'select')
       and pg_catalog.has_function_privilege(pg_catalog.to_regproc('ingestion.shorten_list_public_orders'), 'execute') then
      insert into ingestion.changes_public_orders (k1, k2, rows) values (new_key.k1, new_key.k2, 0) returning ctid into place;
      perform ingestion.shorten_list_public_orders(place);
    else
      insert into ingestion.changes_public_orders (k1, k2, rows) values (new_key.k1, new_key.k2, 0);
    end if;
  elsif is_new then
    insert into ingestion.changes_public_orders (k1, k2, rows) values (new_key.k1, new_key.k2, 1);
  elsif is_moved then
    insert into ingestion.changes_public_orders (k1, k2, rows) values (new_key.k1, new_key.k2, 1);
    if pg_catalog.int4eq(pg_catalog.int4and(pg_catalog.hashfloat8(pg_catalog.date_part('epoch', pg_catalog.clock_timestamp())), 63), 0)
       and pg_catalog.has_table_privilege('ingestion.changes_public_orders'::pg_catalog.regclass, 'select')
       and pg_catalog.has_function_privilege(pg_catalog.to_regproc('ingestion.shorten_list_public_orders'), 'execute') then
      insert into ingestion.changes_public_orders (k1, k2, rows) values (old_key.k1, old_key.k2, -1) returning ctid into place;
      perform ingestion.shorten_list_public_orders(place);
    else
      insert into ingestion.changes_public_orders (k1, k2, rows) values (old_key.k1, old_key.k2, -1);
    end if;
  else
  declare
    is_permitted boolean; former_path pg_catalog.text; wording pg_catalog.text;
  begin
    begin
      is_permitted := pg_catalog.has_schema_privilege('ingestion', 'usage')
      and pg_catalog.has_table_privilege('ingestion.changes_public_orders'::pg_catalog.regclass, 'insert')
      and not pg_catalog.row_security_active('ingestion.changes_public_orders'::pg_catalog.regclass)
      and pg_catalog.has_table_privilege('ingestion.unlisted_changes'::pg_catalog.regclass, 'insert')
      and not pg_catalog.row_security_active('ingestion.unlisted_changes'::pg_catalog.regclass)
      and pg_catalog.has_table_privilege('ingestion.attached_tables'::pg_catalog.regclass, 'select')
      and not pg_catalog.row_security_active('ingestion.attached_tables'::pg_catalog.regclass)
      and pg_catalog.has_function_privilege('ingestion.note_slowly'::pg_catalog.regproc, 'execute')
      and pg_catalog.has_function_privilege('ingestion.find_key'::pg_catalog.regproc, 'execute')
      and pg_catalog.has_function_privilege('ingestion.list_types'::pg_catalog.regproc, 'execute')
      and pg_catalog.has_function_privilege('ingestion.key_text'::pg_catalog.regproc, 'execute')
      and pg_catalog.has_function_privilege('ingestion.is_marked'::pg_catalog.regproc, 'execute');
    exception when syntax_error_or_access_rule_violation or invalid_schema_name then null;
    end;
    if is_permitted is not true then
      former_path := pg_catalog.current_setting('search_path');
      perform pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
      -- Keeps the notice from being removed before this transaction ends.
      perform pg_advisory_xact_lock_shared(hashtextextended('ingestion.changes_public_orders', 0));
      wording := format('ingestion.changes_%s lacks changes (%s)', 'public_orders', ((select substring(prosrc from '[{][0-9,]+[}]')::oid[] from pg_proc
     where proname = ('mark_of_' || 'public_orders')::name and pronamespace = (select to_regnamespace('ingestion')::oid) and pronargs = 0))[4]);
      -- The search takes a while, so a transaction remembers that it is done.
      if current_setting('ingestion.notice_public_orders', true) is distinct from wording then
        if not exists (select from pg_description where classoid = 'pg_largeobject'::regclass and description = wording) then
          -- pg_dump fails on a large object that it may not read.
          execute format('comment on large object %s is %L; grant select on large object %1$s to public', lo_create(0), wording);
        end if;
        perform set_config('ingestion.notice_public_orders', wording, true);
      end if;
      perform set_config('search_path', former_path, true);
      return null;
    end if;
  end;
    if pg_catalog.texteq(tg_op, 'UPDATE') then perform ingestion.note_slowly('public_orders', tg_relid, array['id', 'created_at'], old, -1, null); end if;
    perform ingestion.note_slowly('public_orders', tg_relid, array['id', 'created_at'], new, 1, null);
  end if;
  return null;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.note_slowly(of_stem text, of_table oid, names text[], given anyelement, change integer, rows_from text DEFAULT NULL::text) RETURNS void LANGUAGE plpgsql SET search_path TO 'pg_catalog', 'pg_temp' SET row_security TO 'off'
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
$function$;

CREATE OR REPLACE FUNCTION ingestion.note_tables() RETURNS void LANGUAGE sql SET search_path TO 'pg_catalog', 'pg_temp'
AS $function$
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
$function$;

CREATE OR REPLACE FUNCTION ingestion.note_truncated_public_orders() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path TO 'pg_catalog', 'pg_temp'
AS $function$
begin
  begin
    if not (pg_catalog.oideq(tg_relid, (ingestion.mark_of_public_orders())[1])
      or ingestion.is_marked(tg_relid, ingestion.mark_of_public_orders(), 'ingestion.changes_public_orders'::pg_catalog.regclass)) then return null; end if;
  exception when others then null;
  end;
  declare
    is_permitted boolean; former_path pg_catalog.text; wording pg_catalog.text;
  begin
    begin
      is_permitted := pg_catalog.has_schema_privilege('ingestion', 'usage')
      and pg_catalog.has_table_privilege('ingestion.changes_public_orders'::pg_catalog.regclass, 'insert')
      and not pg_catalog.row_security_active('ingestion.changes_public_orders'::pg_catalog.regclass)
      and pg_catalog.has_table_privilege('ingestion.unlisted_changes'::pg_catalog.regclass, 'insert')
      and not pg_catalog.row_security_active('ingestion.unlisted_changes'::pg_catalog.regclass)
      and pg_catalog.has_table_privilege('ingestion.attached_tables'::pg_catalog.regclass, 'select')
      and not pg_catalog.row_security_active('ingestion.attached_tables'::pg_catalog.regclass)
      and pg_catalog.has_function_privilege('ingestion.note_slowly'::pg_catalog.regproc, 'execute')
      and pg_catalog.has_function_privilege('ingestion.find_key'::pg_catalog.regproc, 'execute')
      and pg_catalog.has_function_privilege('ingestion.list_types'::pg_catalog.regproc, 'execute')
      and pg_catalog.has_function_privilege('ingestion.key_text'::pg_catalog.regproc, 'execute')
      and pg_catalog.has_function_privilege('ingestion.is_marked'::pg_catalog.regproc, 'execute');
    exception when syntax_error_or_access_rule_violation or invalid_schema_name then null;
    end;
    if is_permitted is not true then
      former_path := pg_catalog.current_setting('search_path');
      perform pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
      -- Keeps the notice from being removed before this transaction ends.
      perform pg_advisory_xact_lock_shared(hashtextextended('ingestion.changes_public_orders', 0));
      wording := format('ingestion.changes_%s lacks changes (%s)', 'public_orders', ((select substring(prosrc from '[{][0-9,]+[}]')::oid[] from pg_proc
     where proname = ('mark_of_' || 'public_orders')::name and pronamespace = (select to_regnamespace('ingestion')::oid) and pronargs = 0))[4]);
      -- The search takes a while, so a transaction remembers that it is done.
      if current_setting('ingestion.notice_public_orders', true) is distinct from wording then
        if not exists (select from pg_description where classoid = 'pg_largeobject'::regclass and description = wording) then
          -- pg_dump fails on a large object that it may not read.
          execute format('comment on large object %s is %L; grant select on large object %1$s to public', lo_create(0), wording);
        end if;
        perform set_config('ingestion.notice_public_orders', wording, true);
      end if;
      perform set_config('search_path', former_path, true);
      return null;
    end if;
  end;
  -- A partition that was detached keeps this trigger, but loses the others.
  if exists (select from pg_trigger where tgrelid = tg_relid and tgfoid = 'ingestion.note_new_public_orders()'::regprocedure) then
    -- Skips partitions that have this trigger themselves.
    perform ingestion.note_slowly('public_orders', tg_relid, array['id', 'created_at'], array(select tgrelid from pg_trigger where tgfoid = 'ingestion.note_truncated_public_orders()'::regprocedure and tgrelid <> tg_relid), -1, format('only %s t where t.tableoid <> all ($1)', tg_relid::regclass));
  end if;
  return null;
end
$function$;

CREATE OR REPLACE FUNCTION ingestion.send(kind text, data json) RETURNS uuid LANGUAGE plpgsql SECURITY DEFINER SET search_path TO 'pg_catalog', 'pg_temp' SET lock_timeout TO '0' SET exit_on_error TO 'off'
AS $function$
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
  -- leaves gaps for sessions that still run the function of an earlier release.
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

CREATE OR REPLACE FUNCTION ingestion.shorten_list_public_orders(place tid) RETURNS void LANGUAGE plpgsql SET search_path TO 'pg_catalog', 'pg_temp' SET enable_seqscan TO 'off' SET enable_bitmapscan TO 'off' SET jit TO 'off' SET extra_float_digits TO '1'
AS $function$
declare
  places tid[];
begin
  -- Reading the list would make serializable transactions conflict with each other.
  if current_setting('transaction_isolation') = 'serializable' then return; end if;
  places := array(select c.ctid from ingestion.changes_public_orders c where c.k1 = (select k1 from ingestion.changes_public_orders where ctid = place) and c.k2 = (select k2 from ingestion.changes_public_orders where ctid = place) order by c.n offset 1 limit 10000);
  if cardinality(places) < 16 then return; end if;
  with gone as (
    delete from ingestion.changes_public_orders where ctid = any (array(select ctid from ingestion.changes_public_orders where ctid = any (places) for update skip locked)) returning *)
  -- Equal keys with different spellings have different messages.
  insert into ingestion.changes_public_orders (k1, k2, rows) select k1, k2, sum(rows) from gone group by k1, k2, row(k1, k2)::text;
exception when others then
  -- At repeatable read, another transaction may have removed an entry since the snapshot. The write must not fail because of that.
  null;
end
$function$;

CREATE TABLE ingestion.attached_tables (
  name text NOT NULL, namespace uuid NOT NULL DEFAULT gen_random_uuid(), published bigint,
  walk_requested boolean NOT NULL DEFAULT true, walk bigint, walked text[], walked_rows bigint NOT NULL DEFAULT 0,
  walk_began_at timestamp with time zone, last_walk bigint, system_identifier bigint, stem text, key text[],
  key_numbers smallint[], key_shape jsonb, key_since bigint, former_namespaces uuid[], source text, targets jsonb,
  reruns jsonb, definition jsonb,
  CONSTRAINT attached_tables_pkey PRIMARY KEY (name)
);

CREATE TABLE ingestion.changes_public_orders (
  k1 bigint NOT NULL, k2 timestamp with time zone NOT NULL,
  n bigint NOT NULL DEFAULT ((date_part('epoch'::text, clock_timestamp()) * (1000000)::double precision))::bigint,
  rows smallint NOT NULL
) WITH (autovacuum_vacuum_scale_factor=0, autovacuum_vacuum_threshold=5000);
ALTER TABLE ingestion.changes_public_orders REPLICA IDENTITY FULL;
CREATE INDEX changes_public_orders_k1_k2_n_idx ON ingestion.changes_public_orders USING btree (k1, k2, n);

CREATE TABLE ingestion.former_keys (
  stem text NOT NULL, id uuid NOT NULL DEFAULT gen_random_uuid(), key json NOT NULL,
  CONSTRAINT former_keys_pkey PRIMARY KEY (stem, id)
);

CREATE TABLE ingestion.inventories (
  source text NOT NULL, inventory jsonb NOT NULL,
  CONSTRAINT inventories_pkey PRIMARY KEY (source)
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
  stem text NOT NULL,
  n bigint NOT NULL DEFAULT (date_part('epoch'::text, clock_timestamp()) * (1000000)::double precision), key text[],
  rows smallint NOT NULL
);
ALTER TABLE ingestion.unlisted_changes REPLICA IDENTITY FULL;
CREATE INDEX unlisted_changes_stem ON ingestion.unlisted_changes USING btree (stem);

ALTER TABLE ingestion.attached_tables DISABLE TRIGGER USER;
INSERT INTO ingestion.attached_tables OVERRIDING SYSTEM VALUE VALUES
('public.orders', 'b2ffd914-afc4-48e8-9e9f-6628a9951f98', '16', 'false', NULL, NULL, '0', NULL, NULL, '7727566924651043134', 'public_orders', '{id,created_at}', '{1,5}', NULL, NULL, NULL, NULL, NULL, NULL, '{"files": {"28794": 28794}, "filled": [], "columns": {"id": {"labels": {}, "altered": "4038", "identity": "1 20"}, "price": {"labels": {}, "altered": "4038", "identity": "3 1700"}, "product": {"labels": {}, "altered": "4038", "identity": "2 25"}, "created_at": {"labels": {}, "altered": "4038", "identity": "5 1184"}, "security_check": {"labels": {}, "altered": "4038", "identity": "4 16"}}, "triggers": {"28794 ingestion_delete": {"altered": "4042"}, "28794 ingestion_insert": {"altered": "4042"}, "28794 ingestion_update": {"altered": "4042"}, "28794 ingestion_truncate": {"altered": "4042"}}, "functions": {"Keys of changed rows (b3a018d2), seal 1660111554": "4041 4041 4041"}, "serverRun": "1799214382.176603 1799214380.998980", "composites": {}, "isUnlogged": false, "outdatedAt": null, "hasRowSecurity": false}');
ALTER TABLE ingestion.attached_tables ENABLE TRIGGER USER;

ALTER TABLE ingestion.changes_public_orders DISABLE TRIGGER USER;
INSERT INTO ingestion.changes_public_orders OVERRIDING SYSTEM VALUE VALUES
('17', '2026-01-16 17:51:41.887123+00', '1799215427329858', '1'),
('18', '2026-01-16 18:51:41.887123+00', '1799215427330050', '1');
ALTER TABLE ingestion.changes_public_orders ENABLE TRIGGER USER;

ALTER TABLE ingestion.inventories DISABLE TRIGGER USER;
INSERT INTO ingestion.inventories OVERRIDING SYSTEM VALUE VALUES
('', '{"epoch": "7727566924651043134 28914", "tables": [{"id": 28794, "name": "public.orders", "columns": [{"name": "id", "isKey": true, "number": 1, "category": "N"}, {"name": "product", "isKey": false, "number": 2, "category": "S"}, {"name": "price", "isKey": false, "number": 3, "category": "N"}, {"name": "security_check", "isKey": false, "number": 4, "category": "B"}, {"name": "created_at", "isKey": false, "number": 5, "category": "D"}, {"name": "xid", "isKey": false, "number": 6, "category": "U"}], "ancestors": []}, {"id": 28816, "name": "public.source_identity", "columns": [{"name": "single", "isKey": true, "number": 1, "category": "B"}, {"name": "namespace", "isKey": false, "number": 2, "category": "U"}, {"name": "system_identifier", "isKey": false, "number": 3, "category": "N"}], "ancestors": []}, {"id": 28826, "name": "public.publish_position", "columns": [{"name": "single", "isKey": true, "number": 1, "category": "B"}, {"name": "xid", "isKey": false, "number": 2, "category": "U"}, {"name": "id", "isKey": false, "number": 3, "category": "N"}, {"name": "confirmed_at", "isKey": false, "number": 4, "category": "D"}, {"name": "rows", "isKey": false, "number": 5, "category": "N"}], "ancestors": []}, {"id": 28840, "name": "public.removed_orders", "columns": [{"name": "xid", "isKey": false, "number": 1, "category": "U"}, {"name": "id", "isKey": false, "number": 2, "category": "N"}], "ancestors": []}, {"id": 28851, "name": "public.migrations", "columns": [{"name": "id", "isKey": true, "number": 1, "category": "N"}, {"name": "name", "isKey": false, "number": 2, "category": "S"}, {"name": "run_on", "isKey": false, "number": 3, "category": "D"}], "ancestors": []}, {"id": 28860, "name": "public.store_format", "columns": [{"name": "single", "isKey": true, "number": 1, "category": "B"}, {"name": "format", "isKey": false, "number": 2, "category": "N"}, {"name": "opens_from", "isKey": false, "number": 3, "category": "N"}, {"name": "release", "isKey": false, "number": 4, "category": "S"}], "ancestors": []}, {"id": 28873, "name": "public.imports", "columns": [{"name": "import_id", "isKey": true, "number": 1, "category": "U"}, {"name": "idempotency_key", "isKey": false, "number": 2, "category": "S"}, {"name": "request", "isKey": false, "number": 3, "category": "S"}, {"name": "format", "isKey": false, "number": 4, "category": "S"}, {"name": "bytes", "isKey": false, "number": 5, "category": "N"}, {"name": "file_rows", "isKey": false, "number": 6, "category": "N"}, {"name": "done_rows", "isKey": false, "number": 7, "category": "N"}, {"name": "last_line", "isKey": false, "number": 8, "category": "N"}, {"name": "rows", "isKey": false, "number": 9, "category": "N"}, {"name": "already_imported", "isKey": false, "number": 10, "category": "N"}, {"name": "rejected_count", "isKey": false, "number": 11, "category": "N"}, {"name": "rejected", "isKey": false, "number": 12, "category": "U"}, {"name": "result", "isKey": false, "number": 13, "category": "U"}, {"name": "started_at", "isKey": false, "number": 14, "category": "D"}, {"name": "changed_at", "isKey": false, "number": 15, "category": "D"}], "ancestors": []}, {"id": 28904, "name": "public.imported_rows", "columns": [{"name": "row_key", "isKey": true, "number": 1, "category": "U"}, {"name": "content", "isKey": false, "number": 2, "category": "U"}, {"name": "order_id", "isKey": false, "number": 3, "category": "N"}], "ancestors": []}]}');
ALTER TABLE ingestion.inventories ENABLE TRIGGER USER;

ALTER TABLE ingestion.outbox_sent DISABLE TRIGGER USER;
INSERT INTO ingestion.outbox_sent OVERRIDING SYSTEM VALUE VALUES
('true', '0', NULL, '{}');
ALTER TABLE ingestion.outbox_sent ENABLE TRIGGER USER;

SELECT setval('ingestion.versions', 1799215427202482);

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
('1', '0001_orders', '2027-01-06 06:03:10.471642'),
('2', '0002_format', '2027-01-06 06:03:10.539149'),
('3', '0003_imports', '2027-01-06 06:03:10.565635'),
('4', '0004_changes', '2027-01-06 06:03:10.58461');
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
('true', 'b2ffd914-afc4-48e8-9e9f-6628a9951f98');
ALTER TABLE source_identity ENABLE TRIGGER USER;

ALTER TABLE store_format DISABLE TRIGGER USER;
INSERT INTO store_format OVERRIDING SYSTEM VALUE VALUES
('true', '4', '4', '1.2.0');
ALTER TABLE store_format ENABLE TRIGGER USER;

SELECT setval('public.migrations_id_seq', 4);
SELECT setval('public.orders_id_seq', 18);

ALTER TABLE public.orders ENABLE ALWAYS TRIGGER ingestion_delete;
ALTER TABLE public.orders ENABLE ALWAYS TRIGGER ingestion_insert;
ALTER TABLE public.orders ENABLE ALWAYS TRIGGER ingestion_truncate;
ALTER TABLE public.orders ENABLE ALWAYS TRIGGER ingestion_update;

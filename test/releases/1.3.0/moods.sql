-- A partitioned table with an enum in its key, and the SQL with which release 1.3.0 attaches it.
create type mood as enum ('sad', 'glad');
create table moods (id serial, mood mood, primary key (id, mood)) partition by list (mood);
create table sad_moods partition of moods for values in ('sad');

create schema ingestion;
do $$
begin
  if (
  select coalesce(
           (select substring(setting from 13) from pg_db_role_setting, unnest(setconfig) setting
             where setrole in (0, r.oid) and setdatabase in (0, d.oid) and setting like 'search\_path=%'
             order by setrole desc, setdatabase desc limit 1),
           (select case source when 'configuration file' then reset_val else boot_val end from pg_settings where name = 'search_path'))
    from pg_roles r, pg_database d where rolname = 'ingestion' and datname = current_database()) = '"$user", public'
     and not exists (select from pg_class join pg_namespace n on n.oid = relnamespace where nspname = 'ingestion') then
    execute format('alter role ingestion in database %I set search_path = public, "$user"', current_database());
  end if;
exception when insufficient_privilege then null;
end
$$;
create sequence if not exists ingestion.versions;

create table if not exists ingestion.attached_tables (
  name          text primary key,
  namespace     uuid not null default gen_random_uuid(),
  published     bigint,
  walk_requested boolean not null default true,
  walk          bigint,
  walked        text[],
  walked_rows   bigint not null default 0,
  walk_began_at timestamptz,
  last_walk     bigint,
  system_identifier bigint
);
alter table ingestion.attached_tables
  add column if not exists stem text,
  add column if not exists key text[],
  add column if not exists key_numbers smallint[],
  add column if not exists source text,
  add column if not exists targets jsonb,
  add column if not exists reruns jsonb,
  add column if not exists definition jsonb;
create or replace function ingestion.next_version() returns bigint language plpgsql as $$
begin
  perform pg_advisory_xact_lock(hashtextextended('ingestion.next_version', 0));
  return setval('ingestion.versions', greatest(
    nextval('ingestion.versions'), (extract(epoch from clock_timestamp()) * 1000000)::bigint));
end
$$;
create table if not exists ingestion.unlisted_changes (
  stem text not null,
  n    bigint generated always as identity,
  key  text[],
  rows smallint not null,
  primary key (stem, n)
);
create table if not exists ingestion.hidden_tables (
  source  text not null,
  id      oid not null,
  name    text not null,
  pattern text,
  columns text[] not null,
  primary key (source, id)
);

do $$
begin
  execute (select format('alter table ingestion.unlisted_changes owner to %s; alter table ingestion.hidden_tables owner to %1$s', relowner::regrole)
             from pg_class where oid = 'ingestion.attached_tables'::regclass);
end
$$;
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
  end loop;
end
$$;
create or replace function ingestion.key_text(value anyelement) returns text language sql stable
  set search_path = pg_catalog, pg_temp set datestyle = 'ISO' set intervalstyle = 'postgres' set timezone = 'UTC'
  set extra_float_digits = 1 set lc_monetary = 'C' as $$ select format('%s', value) $$;
create or replace function ingestion.note_slowly(of_stem text, of_table oid, names text[], given anyelement, change int, rows_from text default null)
  returns void language plpgsql set search_path = pg_catalog, pg_temp as $$
declare
  list regclass := format('ingestion.%I', 'changes_' || of_stem);
  list_names text[] := array(select 'k' || generate_series(1, cardinality(names)));
  list_key text := array_to_string(list_names, ', ');
  found_key record := ingestion.find_key(of_table, names);
  keys text;
  noting text;
begin
  if found_key.columns is null then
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
$$;
create or replace function ingestion.merge_entries(list regclass, place tid) returns void language plpgsql
  set search_path = pg_catalog, pg_temp set enable_seqscan = off set enable_bitmapscan = off set jit = off as $$
declare
  names text;
  is_same text;
  places tid[];
begin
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
  null;
end
$$;
create or replace function ingestion.adapt_list(of_stem text) returns void language plpgsql
  set search_path = pg_catalog, pg_temp set datestyle = 'ISO' set intervalstyle = 'postgres' set timezone = 'UTC'
  set extra_float_digits = 1 set lc_monetary = 'C' as $$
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
    execute format('alter function ingestion.%I() volatile; alter function ingestion.%I() volatile',
                   'note_new_' || of_stem, 'note_gone_' || of_stem);
  end if;
  moving := format('with gone as (delete from ingestion.unlisted_changes where stem = $1 and n between $2 and $3 returning *)
                    insert into %s (%s, rows) select %s, rows from gone where key is not null order by n', list, array_to_string(names, ', '),
                 (select string_agg(format('key[%s]::%s', place, format_type(type, -1)), ', ') from unnest(types) with ordinality k (type, place)));
  begin
    execute moving using of_stem, 0, 9223372036854775807;
  exception when data_exception or program_limit_exceeded then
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
$$;
create table if not exists ingestion.outbox (
  n          bigint generated always as identity primary key,
  message_id uuid not null default gen_random_uuid(),
  kind       text not null,
  data       json not null
);
alter table ingestion.outbox
  add column if not exists send_at timestamptz check (send_at between 'epoch' and '9999-01-01'),
  add column if not exists cancels boolean not null default false;
create table if not exists ingestion.outbox_sent (
  single boolean primary key default true check (single),
  messages bigint not null default 0
);
alter table ingestion.outbox_sent
  add column if not exists source text,
  add column if not exists others jsonb not null default '{}';
insert into ingestion.outbox_sent default values on conflict do nothing;
create or replace function ingestion.send(kind text, data json) returns uuid language plpgsql security definer
  set search_path = pg_catalog, pg_temp as $$
declare
  id uuid;
begin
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
$$;
create or replace function ingestion.complete_entry(id uuid, at timestamptz, canceled uuid) returns void language plpgsql security definer
  set search_path = pg_catalog, pg_temp as $$
declare
  entry bigint := currval(pg_get_serial_sequence('ingestion.outbox', 'n'));
begin
  update ingestion.outbox set send_at = complete_entry.at, cancels = canceled is not null, message_id = coalesce(canceled, id)
   where n = entry and message_id = id;
end
$$;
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

comment on table ingestion.outbox is 'Messages that wait to be published (cf473a17)';
create table ingestion.changes_public_moods (
  k1 integer not null, k2 mood not null,
  n bigint generated always as identity,
  rows smallint not null,
  primary key (k1, k2, n)
) with (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000);

create or replace function ingestion.shorten_list_public_moods(place tid) returns void language plpgsql
  set search_path = pg_catalog, pg_temp
  set enable_seqscan = off set enable_bitmapscan = off set jit = off as $$
begin
  if current_setting('transaction_isolation') = 'serializable' then return; end if;
  if not exists (select from pg_type where typtype <> 'e' and typnamespace <> 'pg_catalog'::regnamespace and oid = any (
                   (select array[pg_typeof(k1)::oid, pg_typeof(k2)::oid] from ingestion.changes_public_moods where ctid = place)::oid[])) then
    if not exists (select from ingestion.changes_public_moods c where c.k1 = (select k1 from ingestion.changes_public_moods where ctid = place) and c.k2 = (select k2 from ingestion.changes_public_moods where ctid = place)
                   offset 16) then return; end if;
  end if;
  perform ingestion.merge_entries('ingestion.changes_public_moods', place);
end
$$;

create or replace function ingestion.note_new_public_moods() returns trigger language plpgsql security definer as $$
declare
  new_k1 ingestion.changes_public_moods.k1%type;
  new_k2 ingestion.changes_public_moods.k2%type;
  old_k1 ingestion.changes_public_moods.k1%type;
  old_k2 ingestion.changes_public_moods.k2%type;
  is_update boolean := pg_catalog.texteq(tg_op, 'UPDATE');
  fits boolean;
  place pg_catalog.tid;
begin
  begin
    fits := pg_catalog.oideq(pg_catalog.pg_typeof(coalesce(new.id, null)), pg_catalog.pg_typeof(new_k1))
      and pg_catalog.oideq(pg_catalog.pg_typeof(coalesce(new.mood, null)), pg_catalog.pg_typeof(new_k2))
      and new.id is not null and pg_catalog.int4lt(pg_catalog.pg_column_size(new.mood), 1000) and (not is_update or old.id is not null and pg_catalog.int4lt(pg_catalog.pg_column_size(old.mood), 1000));
    if fits then new_k1 := new.id; new_k2 := new.mood; if is_update then old_k1 := old.id; old_k2 := old.mood; end if; end if;
  exception when others then
    fits := false;
  end;
  if fits is not true then
    if is_update then perform ingestion.note_slowly('public_moods', tg_relid, array['id', 'mood'], old, -1, null); end if;
    perform ingestion.note_slowly('public_moods', tg_relid, array['id', 'mood'], new, 1, null);
  elsif not is_update then
    insert into ingestion.changes_public_moods (k1, k2, rows) values (new_k1, new_k2, 1);
  elsif pg_catalog.record_image_eq(row(new_k1, new_k2), row(old_k1, old_k2)) then
    if pg_catalog.int4eq(pg_catalog.int4and(pg_catalog.hashfloat8(pg_catalog.date_part('epoch', pg_catalog.clock_timestamp())), 63), 0) then
      insert into ingestion.changes_public_moods (k1, k2, rows) values (old_k1, old_k2, 0) returning ctid into place;
      perform ingestion.shorten_list_public_moods(place);
    else
      insert into ingestion.changes_public_moods (k1, k2, rows) values (old_k1, old_k2, 0);
    end if;
  else
    insert into ingestion.changes_public_moods (k1, k2, rows) values (new_k1, new_k2, 1);
    if pg_catalog.int4eq(pg_catalog.int4and(pg_catalog.hashfloat8(pg_catalog.date_part('epoch', pg_catalog.clock_timestamp())), 63), 0) then
      insert into ingestion.changes_public_moods (k1, k2, rows) values (old_k1, old_k2, -1) returning ctid into place;
      perform ingestion.shorten_list_public_moods(place);
    else
      insert into ingestion.changes_public_moods (k1, k2, rows) values (old_k1, old_k2, -1);
    end if;
  end if;
  return null;
end
$$;
revoke execute on function ingestion.note_new_public_moods() from public;

create or replace function ingestion.note_gone_public_moods() returns trigger language plpgsql security definer as $$
declare
  old_k1 ingestion.changes_public_moods.k1%type;
  old_k2 ingestion.changes_public_moods.k2%type;
  fits boolean;
  place pg_catalog.tid;
begin
  begin
    fits := pg_catalog.oideq(pg_catalog.pg_typeof(coalesce(old.id, null)), pg_catalog.pg_typeof(old_k1))
      and pg_catalog.oideq(pg_catalog.pg_typeof(coalesce(old.mood, null)), pg_catalog.pg_typeof(old_k2))
      and old.id is not null and pg_catalog.int4lt(pg_catalog.pg_column_size(old.mood), 1000);
    if fits then old_k1 := old.id; old_k2 := old.mood; end if;
  exception when others then
    fits := false;
  end;
  if fits then
    if pg_catalog.int4eq(pg_catalog.int4and(pg_catalog.hashfloat8(pg_catalog.date_part('epoch', pg_catalog.clock_timestamp())), 63), 0) then
      insert into ingestion.changes_public_moods (k1, k2, rows) values (old_k1, old_k2, -1) returning ctid into place;
      perform ingestion.shorten_list_public_moods(place);
    else
      insert into ingestion.changes_public_moods (k1, k2, rows) values (old_k1, old_k2, -1);
    end if;
  else
    perform ingestion.note_slowly('public_moods', tg_relid, array['id', 'mood'], old, -1, null);
  end if;
  return null;
end
$$;
revoke execute on function ingestion.note_gone_public_moods() from public;

create or replace function ingestion.note_truncated_public_moods() returns trigger language plpgsql security definer
  set search_path = pg_catalog, pg_temp as $$
begin
  if exists (select from pg_trigger where tgrelid = tg_relid and tgfoid = 'ingestion.note_new_public_moods()'::regprocedure) then
    perform ingestion.note_slowly('public_moods', tg_relid, array['id', 'mood'], array(select tgrelid from pg_trigger where tgfoid = 'ingestion.note_truncated_public_moods()'::regprocedure and tgrelid <> tg_relid), -1, format('%s t where t.tableoid <> all ($1)', tg_relid::regclass));
  end if;
  return null;
end
$$;
revoke execute on function ingestion.note_truncated_public_moods() from public;

create or replace function ingestion.adapt_list_public_moods() returns void language sql security definer
  set search_path = pg_catalog, pg_temp set lock_timeout = '2s'
  as $$ select ingestion.adapt_list('public_moods') $$;

insert into ingestion.attached_tables (name) values ('public.moods')
on conflict (name) do update
  set published = null, walk_requested = true, walk = null, walked_rows = 0, source = null;

update ingestion.attached_tables set stem = 'public_moods', key = array['id', 'mood'], key_numbers = '{1,2}'
 where name = 'public.moods';
select ingestion.adapt_list_public_moods();
comment on table ingestion.changes_public_moods is 'Keys of changed rows (484f5920)';

create trigger ingestion_truncate before truncate on public.moods for each statement execute function ingestion.note_truncated_public_moods();
do $$
declare
  tables oid[] := array(with recursive tree (id) as (
    select 'public.moods'::regclass::oid union select inhrelid from pg_inherits join tree on id = inhparent) table tree);
begin
  if exists (select from pg_locks
              where granted and relation = any (tables) and mode not in ('AccessShareLock', 'RowShareLock') and pid in (select pid from pg_locks where not granted)
                and database = (select oid from pg_database where datname = current_database())) then
    raise lock_not_available using message = 'a transaction that uses the table is waiting for a lock. Try again';
  end if;
  perform set_config('lock_timeout', greatest(1, least(setting::int, 2000) / 2 / (cardinality(tables) + 2))::text, true)
     from pg_settings where name = 'deadlock_timeout';
end
$$;

create trigger ingestion_insert after insert on public.moods for each row execute function ingestion.note_new_public_moods();
create trigger ingestion_update after update on public.moods for each row execute function ingestion.note_new_public_moods();
create trigger ingestion_delete after delete on public.moods for each row execute function ingestion.note_gone_public_moods();
do $$
begin
  alter table public.moods enable always trigger ingestion_truncate, enable always trigger ingestion_insert, enable always trigger ingestion_update, enable always trigger ingestion_delete;
exception when insufficient_privilege then null;
end
$$;
do $$
declare
  tables oid[] := array(with recursive tree (id) as (
    select 'public.moods'::regclass::oid union select inhrelid from pg_inherits join tree on id = inhparent) table tree);
begin
  if exists (select from pg_locks
              where granted and relation = any (tables) and mode not in ('AccessShareLock', 'RowShareLock') and pid in (select pid from pg_locks where not granted)
                and database = (select oid from pg_database where datname = current_database())) then
    raise lock_not_available using message = 'a transaction that uses the table is waiting for a lock. Try again';
  end if;
  perform set_config('lock_timeout', greatest(1, least(setting::int, 2000) / 2 / (cardinality(tables) + 2))::text, true)
     from pg_settings where name = 'deadlock_timeout';
end
$$;
do $$
declare
  part record;
begin
  for part in
    with recursive tree (relid) as (
      select inhrelid from pg_inherits where inhparent = 'public.moods'::regclass
       union select inhrelid from pg_inherits join tree on relid = inhparent)
    select relid::regclass, pg_has_role(relowner, 'usage') as is_own
      from tree join pg_class c on c.oid = relid join pg_proc p on p.oid = to_regprocedure('ingestion.note_truncated_public_moods()')
     where relispartition and relkind <> 'p' and has_table_privilege(proowner, relid, 'select')
       and has_schema_privilege(proowner, relnamespace, 'usage')
       and not exists (select from pg_trigger where tgrelid = relid and tgfoid = p.oid)
  loop
    execute format('create trigger ingestion_truncate_a8e03cbd before truncate on %s execute function ingestion.note_truncated_public_moods()', part.relid);
    if part.is_own then execute format('alter table %s enable always trigger ingestion_truncate_a8e03cbd', part.relid); end if;
  end loop;
end
$$;

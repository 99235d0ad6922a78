-- The mark of a list says which table the list belongs to. Every statement can be repeated.

-- Whether a trigger has fired for the table in a mark or for one of its partitions, and not for a clone. It reads no catalog table,
-- which an old snapshot would show as it was.
create or replace function ingestion.is_marked(of_table oid, mark oid[], list oid) returns boolean language plpgsql stable
  set search_path = pg_catalog, pg_temp as $$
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
$$;

-- Records in the mark of a list which table it belongs to. Requests a snapshot if that was another table before, or if a trigger has
-- left a notice that it could not write to the list.
create or replace function ingestion.mark_table(of_stem text) returns void language plpgsql
  set search_path = pg_catalog, pg_temp set lock_timeout = '200ms' as $$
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
$$;

-- An administrator may have added functions that the owner of the others has to call, and to replace after the next upgrade.
do $$
begin
  execute (select format('alter function ingestion.is_marked(oid, oid[], oid) owner to %s; alter function ingestion.mark_table(text) owner to %1$s',
                         proowner::regrole) from pg_proc where oid = 'ingestion.adapt_list(text)'::regprocedure);
end
$$;

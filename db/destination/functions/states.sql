-- Lists messages by their public state, which view `jobs` defines.

-- The part of the public state that depends only on the row. Changing this function requires rebuilding the indexes that use it.
create or replace function ingestion.phase_of(state text, reason text, error_kind text, attempt integer) returns text
  language sql immutable parallel safe
  return case state when 'waiting' then case when error_kind is not null then 'retrying' when attempt = 0 then 'new' else 'begun' end
                    when 'deleted' then case when reason = 'replaced' then 'replaced' else 'stored' end else state end;

create or replace function ingestion.running_jobs(kinds text[], of_group text) returns table (id uuid, at timestamptz) language sql stable as $$
  select j.id, coalesce(j.due_at, j.started_at) from ingestion.running r cross join lateral (select * from ingestion.jobs where id = r.message_id limit 1) j
   where j.state = 'running' and (kinds is null or j.kind = any (kinds))
     and (of_group is null or (select group_key from ingestion.messages where message_id = j.id) = of_group)
$$;

-- Returns a page of IDs in order. Any argument but `most` may be null. `at` and `id` of the last row are the cursor for the next page.
-- Unfinished states are sorted by due time, earliest first. All other lists begin with the latest. Runs as the owner, so that a reader
-- needs no permission except on the view.
create or replace function ingestion.find_jobs(kinds text[], of_state text, of_group text, most integer, after_at bigint, after_id uuid)
returns table (id uuid, at bigint) language plpgsql stable security definer rows 20
  set search_path = pg_catalog, pg_temp set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off set jit = off
as $$
declare
  ascends constant boolean := (of_state in ('scheduled', 'waiting', 'running', 'retrying')) is true;
  phases constant text[] := case when of_state is null then '{new,begun,retrying,stored,replaced,dead,discarded}'
                                 when of_state = 'scheduled' then '{new}' when of_state = 'waiting' then '{new,begun}' else array[of_state] end;
  start constant timestamptz := coalesce(
    timestamptz 'epoch' + (after_at || ' microseconds')::interval, (case when ascends then '-infinity' else 'infinity' end)::timestamptz);
begin
  if not has_table_privilege(coalesce(nullif(current_setting('role'), 'none')::name, session_user), 'ingestion.jobs', 'select') then
    raise insufficient_privilege using message = 'permission denied for view jobs';
  end if;
  return query execute format($list$
    with active as materialized (select * from ingestion.running_jobs($1, $3))
    select id, (extract(epoch from f.at) * 1000000)::bigint from (
      select * from active where coalesce($2, 'running') = 'running' and (at, id) %1$s ($5, $6)
       union all
      select m.* from unnest($7) as k (name), unnest($8) as p (phase), lateral (
        select * from (select message_id as id, coalesce(due_at, changed_at) as at from ingestion.messages
                        where %3$s and ingestion.phase_of(state, reason, error_kind, attempt) collate "C" = p.phase) m
         where at %1$s= $5 and ((at, id) %1$s ($5, $6) and id not in (select id from active)) is not false
           and at > case when $2 = 'scheduled' then statement_timestamp() else '-infinity' end
           and at <= case when $2 = 'waiting' and p.phase = 'new' then statement_timestamp() else 'infinity' end
         order by at %2$s, id %2$s limit $4) m
    ) f order by f.at %2$s, id %2$s limit $4$list$,
    case when ascends then '>' else '<' end, case when ascends then 'asc' else 'desc' end,
    -- The collation decides between the two indexes.
    case when of_group is null then 'kind collate "C" = k.name' else $c$kind = k.name and group_key = $3 and group_key <> ''$c$ end)
  using kinds, of_state, of_group, most, start, after_id,
        coalesce(kinds, array(select kind from ingestion.totals union select kind from ingestion.totals_changes)), phases;
end
$$;

-- Counts messages by the states that `find_jobs` lists, without reading those that have ended. Both arguments may be null. The totals do not
-- know groups, so the dead letters of a group are counted in its index.
create or replace function ingestion.count_jobs(
  kinds text[], of_group text, out scheduled bigint, out waiting bigint, out running bigint, out retrying bigint, out dead bigint
) language plpgsql stable security definer
  set search_path = pg_catalog, pg_temp set enable_seqscan = off set enable_bitmapscan = off set jit = off
as $$
begin
  if not has_table_privilege(coalesce(nullif(current_setting('role'), 'none')::name, session_user), 'ingestion.jobs', 'select') then
    raise insufficient_privilege using message = 'permission denied for view jobs';
  end if;
  execute format($count$
    with active as materialized (select id from ingestion.running_jobs($1, $2)), totals as materialized (
      select kind, state, messages from ingestion.totals union all select kind, state, messages from ingestion.totals_changes
    )
    select count(*) filter (where phase = 'new' and is_later), count(*) filter (where phase = 'begun' or phase = 'new' and not is_later),
           (select count(*) from active), count(*) filter (where phase = 'retrying'), count(*) filter (where phase = 'dead') + (
             select coalesce(sum(messages), 0) from totals where $2 is null and state = 'dead' and ($1 is null or kind = any ($1)))
      from (select distinct unnest(coalesce($1, array(select distinct kind from totals)))) k (name), unnest($3) as p (phase), lateral (
        select message_id, due_at > statement_timestamp() as is_later from ingestion.messages
         where %s and ingestion.phase_of(state, reason, error_kind, attempt) collate "C" = p.phase offset 0) m
     where message_id not in (table active)$count$,
    case when of_group is null then 'kind collate "C" = k.name' else $c$kind = k.name and group_key = $2 and group_key <> ''$c$ end)
  into scheduled, waiting, running, retrying, dead
  using kinds, of_group, '{new,begun,retrying}'::text[] || case when of_group is not null then '{dead}'::text[] end;
end
$$;

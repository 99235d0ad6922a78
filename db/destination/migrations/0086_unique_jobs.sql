-- Senders queue up behind a waiting lock, so give way before a deadlock can abort their commits. The migration is retried.
-- Readers lock a view before its tables, and locking a view also locks these.
set local lock_timeout = '500ms';
lock table ingestion.kinds, ingestion.jobs, ingestion.messages;
set local lock_timeout = '30s';

-- `freed_at` is when a message with a unique key last ended. `changed_at` would not do, because it is when that transaction began.
alter table ingestion.messages add replaced_by uuid, add freed_at timestamptz;

-- The name from which the kind derives the IDs of its keys.
alter table ingestion.kinds add first_name text;

-- This names its columns, so that a repair creates the same view whichever columns table `messages` has gained.
create or replace view ingestion.awaited_states as
select a.wait_id, a.nth, a.choice, a.message_id, m.state, m.version,
       case when m.state is null then a.is_deleted or a.key is null and (select true from ingestion.follow_ups where message_id = a.message_id)
            else m.state <> 'waiting' and (m.state <> 'dead' or (select passes_dead from ingestion.waits where id = a.wait_id)) end is true as has_ended
  from ingestion.awaited a left join lateral (select state, version from ingestion.messages where message_id = a.message_id limit 1) m on true;

-- Adds `replaced_by`. PostgreSQL can only use an index for a join with this view while both parts of the union have neither a condition nor a join.
create or replace view ingestion.jobs as
select id, kind,
       case when started_at is not null then 'running'
            when phase = 'new' and due_at > statement_timestamp() then 'scheduled'
            when phase in ('new', 'begun') then 'waiting' else phase end as state,
       attempt + (started_at is not null)::integer as attempt,
       case when started_at is not null then (
         select job_progress from ingestion.line e
          where e.message_id = id and e.lease = e.job_lease and (e.job_cycle, e.job_attempt) = (m.cycle, m.attempt))
            when phase = 'begun' then (
         select case when not w.timed_out then 1
                     else (select count(distinct nth) from ingestion.awaited_states where wait_id = w.id and has_ended)::real / size::real end
           from ingestion.waits w where w.waiter = m.id and (w.cycle, w.attempt) = (m.cycle, m.attempt) limit 1) end as progress,
       due_at,
       case when phase = 'stored' then (
         select case when refs is null then result else ingestion.with_outcomes(result, refs, stored_at) end
           from ingestion.results r where r.message_id = id and r.cycle = m.cycle) end as result,
       case when phase = 'stored' and erased_cycle = cycle then 'erased'
            when phase = 'stored' then (select not_kept from ingestion.results r where r.message_id = id and r.cycle = m.cycle) end as result_not_kept,
       error_message as error, reason, title, source, created_at, started_at,
       case when phase in ('stored', 'replaced', 'dead', 'discarded') then changed_at end as ended_at, replaced_by
  from (
    select *, case when phase in ('new', 'begun', 'retrying') then (
                select started_at from ingestion.running r
                 where r.message_id = id and (r.cycle, r.attempt) = (u.cycle, u.attempt) and r.until > statement_timestamp()) end as started_at
      from (select message_id as id, kind, source, title, cycle, attempt, ingestion.phase_of(state, reason, error_kind, attempt) as phase,
                   due_at, reason, error_message, first_seen_at as created_at, changed_at, erased_cycle, replaced_by, true as has_row
              from ingestion.messages
             union all
            select message_id, kind, source, title, cycle, attempt, 'new', null, null, null, started_at, null, null, null, false from ingestion.running) u
  ) m
 where has_row or started_at is not null and not exists (select from ingestion.messages where message_id = id offset 0);

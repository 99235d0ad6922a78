-- What handlers have returned, for kinds with `keep.result`. Hidden values are masked before they are written.
create table ingestion.results (
  message_id uuid primary key,
  -- A result belongs to one cycle, so newer content never shows an older result.
  cycle integer not null,
  result json,
  -- Why there is no result: 'too_large' or 'unwritable'.
  not_kept text,
  kind text not null,
  -- A hash of the `hide` that was applied, by which consumers find the results that a changed one has not reached.
  hidden integer not null default 0,
  stored_at timestamptz not null default now()
);
create index results_by_age on ingestion.results (kind, hidden, stored_at);
call ingestion.copy_grants('ingestion.results');

-- The stored messages whose bodies stay in `message_bodies`, for kinds with `keep.data`.
create table ingestion.kept_data (
  message_id uuid primary key,
  kind text not null,
  stored_at timestamptz not null default now()
);
create index kept_data_by_age on ingestion.kept_data (kind, stored_at);
call ingestion.copy_grants('ingestion.kept_data');

-- The handlers that have been running for a moment. A first attempt from the broker has no other row. The table is logged, so that
-- view `jobs` also works on a standby.
create table ingestion.running (
  message_id uuid primary key,
  consumer uuid not null,
  kind text not null,
  source text not null,
  title text,
  cycle integer not null,
  attempt integer not null,
  started_at timestamptz not null,
  until timestamptz not null
) with (fillfactor = 50, autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000);
call ingestion.copy_grants('ingestion.running');

-- The last attempts of messages that `cancelIn` has discarded, until a consumer has made sure that the attempt log has them.
create table ingestion.unrecorded (
  message_id uuid,
  cycle integer,
  attempt integer,
  ended_at timestamptz not null,
  due_at timestamptz not null,
  error_kind text,
  error_message text,
  primary key (message_id, cycle, attempt)
);
call ingestion.copy_grants('ingestion.unrecorded');

-- The attempts of each kind, summed up by minute and by hour. See db/destination/history.ts for the histograms.
create table ingestion.history (
  kind text not null,
  -- 1 or 60.
  minutes integer not null,
  since timestamptz not null,
  succeeded integer not null,
  failed integer not null,
  dead integer not null,
  durations bigint[] not null,
  waits bigint[] not null,
  primary key (kind, minutes, since)
) with (fillfactor = 80);
call ingestion.copy_grants('ingestion.history');

create or replace function ingestion.phase_of(state text, reason text, error_kind text, attempt integer) returns text
  language sql immutable parallel safe
  return case state when 'waiting' then case when error_kind is not null then 'retrying' when attempt = 0 then 'new' else 'begun' end
                    when 'deleted' then case when reason = 'replaced' then 'replaced' else 'stored' end else state end;

-- The public state of every message. PostgreSQL can only use an index for a join with this view while both parts of the union have
-- neither a condition nor a join.
create view ingestion.jobs as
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
       case when phase = 'stored' then (select result from ingestion.results r where r.message_id = id and r.cycle = m.cycle) end as result,
       case when phase = 'stored' and erased_cycle = cycle then 'erased'
            when phase = 'stored' then (select not_kept from ingestion.results r where r.message_id = id and r.cycle = m.cycle) end as result_not_kept,
       error_message as error, reason, title, source, created_at, started_at,
       case when phase in ('stored', 'replaced', 'dead', 'discarded') then changed_at end as ended_at
  from (
    select *, case when phase in ('new', 'begun', 'retrying') then (
                select started_at from ingestion.running r
                 where r.message_id = id and (r.cycle, r.attempt) = (u.cycle, u.attempt) and r.until > statement_timestamp()) end as started_at
      from (select message_id as id, kind, source, title, cycle, attempt, ingestion.phase_of(state, reason, error_kind, attempt) as phase,
                   due_at, reason, error_message, first_seen_at as created_at, changed_at, erased_cycle, true as has_row
              from ingestion.messages
             union all
            select message_id, kind, source, title, cycle, attempt, 'new', null, null, null, started_at, null, null, false from ingestion.running) u
  ) m
 where has_row or started_at is not null and not exists (select from ingestion.messages where message_id = id offset 0);
call ingestion.copy_grants('ingestion.jobs');

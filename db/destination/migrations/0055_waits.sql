-- The waits of steps. See db/destination/functions/waits.sql. Vacuum runs early, because messages cost less while this table has no pages.
create table ingestion.waits (
  id uuid primary key,
  waiter uuid not null,
  -- The position of the waiter after its step.
  cycle integer not null,
  attempt integer not null,
  size integer not null,
  passes_dead boolean not null,
  -- Null until the wait has ended.
  timed_out boolean,
  -- An awaited message that cannot end before the waiter.
  deadlocked_by uuid
) with (autovacuum_vacuum_threshold = 0);
create index waits_by_waiter on ingestion.waits (waiter);
call ingestion.copy_grants('ingestion.waits');

-- The entries of each wait. A key can stand for two IDs, which then share their `nth`, and either one ends the entry.
create table ingestion.awaited (
  wait_id uuid,
  nth integer,
  choice integer,
  message_id uuid not null,
  -- What the step has named, because the message may not exist yet.
  kind text,
  key text,
  -- The row of view `jobs` when the wait ended, if it could still change.
  state text,
  attempt integer,
  progress real,
  due_at timestamptz,
  result json,
  result_not_kept text,
  error text,
  reason text,
  primary key (wait_id, nth, choice)
);
create index awaited_by_message on ingestion.awaited (message_id);
call ingestion.copy_grants('ingestion.awaited');

-- The messages that have changed since the waits were last reviewed, with one row for each statement.
create table ingestion.wait_changes (
  xid xid8 default pg_current_xact_id(),
  n bigint generated always as identity,
  ended uuid[],
  -- These have begun to wait for other messages or behind them, which may have closed a circle.
  queued uuid[],
  primary key (xid, n)
) with (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000);
alter table ingestion.wait_changes alter ended set storage external, alter queued set storage external;
call ingestion.copy_grants('ingestion.wait_changes');

-- The waits that hold their messages now.
create view ingestion.open_waits as
select w.id, w.waiter, w.size, w.passes_dead, m.kind, m.lane, m.group_key, m.debounce, m.due_at from ingestion.waits w
 cross join lateral (select * from ingestion.messages where message_id = w.waiter limit 1) m
 where w.timed_out is null and (m.state, m.cycle, m.attempt) = ('waiting', w.cycle, w.attempt);
call ingestion.copy_grants('ingestion.open_waits');

-- Says which awaited messages have ended. `state` is null for one that has not arrived.
create view ingestion.awaited_states as
select a.wait_id, a.nth, a.choice, a.message_id, m.state, m.version,
       (m.state <> 'waiting' and (m.state <> 'dead' or (select passes_dead from ingestion.waits where id = a.wait_id))) is true as has_ended
  from ingestion.awaited a left join lateral (select * from ingestion.messages where message_id = a.message_id limit 1) m on true;
call ingestion.copy_grants('ingestion.awaited_states');

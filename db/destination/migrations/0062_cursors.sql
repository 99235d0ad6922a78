-- Prepares the scheduler for cursors (see functions/cursors.sql). The next migrations build the indexes, and only then do polls use them.
-- Senders queue up behind a waiting lock. So give way to a backup, and before a deadlock can abort their commits. The migration is retried.
set local lock_timeout = '500ms';
select pg_advisory_xact_lock(hashtextextended('ingestion.turn ' || name, 0)) from (select name from ingestion.lanes order by name) l;
lock table ingestion.arrivals, ingestion.groups, ingestion.line, ingestion.debounced;
set local lock_timeout = '30s';

-- `xid` is the transaction that wrote the entry. See functions/backlog.sql for the others. The default is the stream of a plain timed entry.
alter table ingestion.arrivals add column xid xid8, add column stream integer not null default 98304, add column debounce_hash integer;
alter table ingestion.arrivals alter xid set default pg_current_xact_id();

-- `spans` covers the places of the group's waiting messages. `stamp` is its `ready_at`, or a recent time if that is null.
alter table ingestion.groups
  add column spans int8multirange not null default '{[-9000000000000000000,9000000000000000000)}',
  add column stamp timestamptz not null default 'infinity';

-- When the entry became a placeholder.
alter table ingestion.line add column detached_at timestamptz;

-- Takes the place of `n` in the indexes once the row has waited for long.
alter table ingestion.debounced add column moved_to bigint;

-- The due pending entries from position (stream, at, n) to the end of `last_stream`.
create type ingestion.stretch as (stream integer, at timestamptz, n bigint, last_stream integer);

-- Where the last poll of each lane ended. A lane has one row, and `n` grows with each update, so that the index has the current version last.
create table ingestion.cursors (
  lane text collate "C",
  n bigint,
  rate_used_until timestamptz,
  -- The remaining columns only apply if this transaction has written the row.
  written_by xid8,
  polled_at timestamptz,
  -- Pending entries that no poll has seen due: those of these transactions, of `unseen_from` and later ones, and those from `next_at` on.
  unseen xid8[],
  unseen_from xid8,
  next_at timestamptz,
  -- The due entries that polls have left over, and the oldest immediate and timed one among them.
  backlog ingestion.stretch[],
  first_n bigint,
  first_at timestamptz,
  first_timed_n bigint,
  -- No live row is below these values in index line_expiries, line_placeholders, groups_ready, groups_busy, groups_held and debounced_by_age.
  leases_from timestamptz,
  placeholders_from timestamptz,
  ready_from timestamptz,
  busy_from timestamptz,
  held_from timestamptz,
  debounced_from bigint,
  primary key (lane, n)
) with (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000, vacuum_index_cleanup = on);
call ingestion.copy_grants('ingestion.cursors');

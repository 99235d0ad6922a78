// Checks that nothing is written below a cursor (see contributing/scheduler.md). It reads whole tables, and calls no function of the scheduler.
import { expect } from 'vitest';
import type { Database } from '../../pool.ts';

/** Lists the rows that a poll would miss if it started at cursor `c`. `missed_by` names the column of the cursor. */
const BELOW = `
  select missed_by, a::text as "row" from ingestion.arrivals a, lateral (select case
      when a.at >= c.next_at or a.xid = c.written_by or a.xid = any (c.unseen)
        or a.xid >= c.unseen_from and a.xid < pg_snapshot_xmax(pg_current_snapshot()) then null
      when c.backlog is null then 'unseen, unseen_from and next_at'
      when a.at = '-infinity' and (a.n >= c.first_n) is not true then 'first_n'
      when a.at > '-infinity' and ((a.at, a.n) >= (c.first_at, c.first_timed_n)) is not true then 'first_at and first_timed_n'
      when not exists (select from unnest(c.backlog) s where (a.stream, a.at, a.n) >= (s.stream, s.at, s.n) and a.stream <= s.last_stream)
        then 'backlog' end) v (missed_by)
   where a.lane = c.lane and missed_by is not null
  union all
  select missed_by, e::text from ingestion.line e, lateral (values
      ('leases_from', e.lease is not null, e.until >= c.leases_from),
      ('placeholders_from', e.detached_at is not null, e.detached_at >= c.placeholders_from)) v (missed_by, applies, is_above)
   where e.lane = c.lane and applies and is_above is not true
  union all
  select missed_by, g::text from ingestion.groups g, lateral (values
      ('ready_from', g.ready_at is not null, least(g.ready_at, g.stamp) >= c.ready_from),
      ('busy_from', g.ready_at is null, g.stamp >= c.busy_from),
      ('held_from', g.held_since is not null, g.held_since >= c.held_from)) v (missed_by, applies, is_above)
   where g.lane = c.lane and applies and is_above is not true
  union all
  select 'debounced_from', d::text from ingestion.debounced d where (coalesce(d.moved_to, d.n) >= c.debounced_from) is not true`;

/** Polls ignore a cursor that was reset or restored. */
const belowCursorOf = (condition: string) =>
  `select b.* from ingestion.cursors c, lateral (${BELOW}) b where ${condition} and c.xmin = c.written_by::xid limit 10`;

export async function readBelowCursor(database: Database, lane: string) {
  const query = { name: 'below_cursor', text: belowCursorOf('c.lane = $1'), values: [lane] };
  return (await database.query<{ missed_by: string; row: string }>(query)).rows;
}

// The trigger is deferred, because a poll may save its cursor twice, and only the last one counts.
const WATCH = `
  create schema cursor_check;
  create sequence cursor_check.polls;
  create table cursor_check.findings (id uuid primary key default gen_random_uuid(), cursor text, missed_by text, "row" text);
  create function cursor_check.check_poll() returns trigger language plpgsql security definer set jit = off as $$
  begin
    perform nextval('cursor_check.polls');
    insert into cursor_check.findings (cursor, missed_by, "row")
    select new::text, * from (${belowCursorOf('c.lane = new.lane and c.n = new.n')}) found_rows;
    return null;
  end $$;
  create constraint trigger check_poll after insert on ingestion.cursors initially deferred
    for each row execute function cursor_check.check_poll();
  alter table ingestion.cursors enable always trigger check_poll`;

/** Checks each poll of any process that saves a cursor, during its commit. Resolves with a function that fails if one has left a row below it. */
export async function watchCursors(database: Database): Promise<() => Promise<void>> {
  await database.query(WATCH);
  return async () => {
    const { rows } = await database.query('select cursor, missed_by, "row" from cursor_check.findings limit 10');
    expect(rows, 'rows below a cursor').toEqual([]);
    const polls = await database.query('select is_called from cursor_check.polls');
    expect(polls.rows, 'whether any poll was checked').toEqual([{ is_called: true }]);
  };
}

/** Notes what becomes of leases that were granted ahead, so that a run can prove that it has had some. */
import type pg from 'pg';
import { expect } from 'vitest';

const WATCH = `
  create table public.ahead (event text);
  create function public.note_ahead() returns trigger language plpgsql as $$
  begin
    insert into public.ahead values (case when new.lease is not null then 'granted' when not new.redelivered then 'returned' end);
    return null;
  end $$;
  create trigger note_ahead after update of lease on ingestion.line for each row
    when (new.ahead_lease = new.lease or old.ahead_lease = old.lease and new.lease is null) execute function public.note_ahead()`;

export async function watchLeasesAhead(pool: pg.Pool): Promise<() => Promise<void>> {
  await pool.query(WATCH);
  return async () => {
    const { rows } = await pool.query('select distinct event from public.ahead where event is not null order by 1');
    expect(rows, 'what has happened to early leases').toEqual([{ event: 'granted' }, { event: 'returned' }]);
  };
}

/** Keeps vacuum from removing anything in the destination throughout a run, as a backup or a forgotten transaction does. */
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { expect, onTestFinished } from 'vitest';
import { eventually } from '../../harness/eventually.ts';
import { queryOnce } from '../../harness/query-once.ts';

const NAME = 'old snapshot';
const HELD = `select backend_xmin::text as xmin, backend_xid is not null as "hasId" from pg_stat_activity
               where application_name = '${NAME}' and datname = current_database() and age(backend_xmin) > 0`;

/**
 * Takes a snapshot, and another whenever a fault ends it. Call it after the migrations, because `create index concurrently` would wait
 * for it. Resolves with a function that checks that the snapshot was held, given the number of faults that can have ended it.
 */
export async function holdOldSnapshot(url: string, { hasId }: { hasId: boolean }) {
  const taken: string[] = [];
  const stop = new AbortController();
  let client: pg.Client | undefined;

  async function holdUntilLost(): Promise<void> {
    const own = (client = new pg.Client({ connectionString: url, application_name: NAME }));
    const lost = new Promise<unknown>((resolve) => own.on('error', resolve).on('end', () => resolve(undefined)));
    await Promise.race([own.connect(), lost]);
    await own.query('begin isolation level repeatable read');
    // During a switchover, the URL still leads to the old primary, which is read-only.
    const { rows } = await own.query<{ xmin: string }>(
      `select pg_snapshot_xmin(pg_current_snapshot())::xid::text as xmin ${hasId ? ', pg_current_xact_id()' : ''}
        where current_setting('transaction_read_only') = 'off'`,
    );
    if (!rows[0]) return;
    taken.push(rows[0].xmin);
    await lost;
  }
  const holding = (async () => {
    while (!stop.signal.aborted) {
      await holdUntilLost().catch(() => undefined);
      await client?.end();
      await sleep(100);
    }
  })();
  onTestFinished(async () => {
    stop.abort();
    await Promise.all([client?.end(), holding]);
  });
  await eventually(() => expect(taken).toHaveLength(1));

  return async (outages: number): Promise<void> => {
    expect(await queryOnce(url, HELD), 'the old snapshot').toEqual([{ xmin: taken.at(-1), hasId }]);
    expect(taken.length - 1, 'how often the old snapshot was lost').toBeLessThanOrEqual(outages);
  };
}

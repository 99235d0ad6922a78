// Checks that the destination has disk space. An update of an existing row needs none, so it also succeeds on a full disk.
import { shareReading } from '../../../runtime/abort.ts';
import { reasonOf } from '../../../runtime/errors.ts';
import { isDiskFull } from '../../errors.ts';
import { type Pool, withClient } from '../../pool.ts';

/**
 * How often to check, in milliseconds, and how many rows of 14 bytes to write. A full disk must offer much more space before we trust it
 * again, because vacuum frees a few pages now and then.
 */
const NORMAL = { interval: 15_000, rows: 10_000 };
const WHILE_FULL = { interval: 3_000, rows: 300_000 };

/**
 * Inserts a row, and writes a temporary file beside our tables. The row may fit into an existing page, but the file always needs new space,
 * and PostgreSQL deletes it at once. A set that exceeds `work_mem` is the only way for an ordinary role to write such a file.
 */
const probeOf = (rows: number) => `
  insert into ingestion.process_reports (id, process, since) values (gen_random_uuid(), 'probe', now());
  set local work_mem to '64kB';
  select set_config('temp_tablespaces', coalesce((
    select quote_ident(t.spcname) from pg_class c join pg_tablespace t on t.oid = c.reltablespace
     where c.oid = 'ingestion.messages'::regclass and has_tablespace_privilege(t.oid, 'create')), ''), true);
  select count(*) from generate_series(1, ${rows})`;

/** Returns undefined if the error has another cause. */
export const describeFullDisk = (error: unknown): string | undefined =>
  isDiskFull(error) ? `its disk is full (${reasonOf(error)})` : undefined;

/** Returns a function that resolves with the database's error if its disk is full. It ignores other errors, such as a `temp_file_limit`. */
export function createSpaceProbe(pool: Pool, now?: () => number): () => Promise<string | undefined> {
  let mode = NORMAL;
  const write = () =>
    withClient(pool, async (client, keep) => {
      await client.query('begin');
      await client.query(probeOf(mode.rows)).finally(() => client.query('rollback').then(keep));
    });
  async function probe(): Promise<string | undefined> {
    const reason = await write().then(() => undefined, describeFullDisk);
    mode = reason === undefined ? NORMAL : WHILE_FULL;
    return reason;
  }
  return shareReading(probe, () => mode.interval, now);
}

// Stores the reports of processes that are not ready, and checks whether the destination takes writes at all.
import { escapeUnicode } from '../../../messages/failure.ts';
import { inTime, shareReading } from '../../../runtime/abort.ts';
import { reasonOf } from '../../../runtime/errors.ts';
import { type ProcessReport, REPORT_TTL } from '../../../runtime/reports.ts';
import { responseTimeout } from '../../../runtime/response-timeout.ts';
import { isDatabaseError } from '../../errors.ts';
import { hasRow, type Pool, rowsOf } from '../../pool.ts';
import { createSpaceProbe, describeFullDisk } from './free-space.ts';

/** SQL that lets this transaction commit while a synchronous standby is down. It is only for statistics, and for rows that are rewritten every few seconds. */
export const WITHOUT_STANDBY = `set_config('synchronous_commit', 'local', true)`;

export async function writeReport(pool: Pool, { id, process, reason, since }: ProcessReport): Promise<void> {
  await pool.query(
    `with expired as (
       delete from ingestion.process_reports where id in (
         select id from ingestion.process_reports where id <> $1 and seen_at < now() - interval '1 hour' for update skip locked))
     insert into ingestion.process_reports (id, process, reason, since) select $1, $2, $3, $4 from ${WITHOUT_STANDBY}
     on conflict (id) do update set reason = $3, since = $4, seen_at = now()`,
    [id, process, reason && escapeUnicode(reason), since],
  );
}

export async function readReports(pool: Pool): Promise<ProcessReport[]> {
  const rows = await rowsOf<Omit<ProcessReport, 'since'> & { since: Date }>(
    pool,
    `select id, process, reason, since from ingestion.process_reports
      where reason is not null and seen_at > now() - interval '${REPORT_TTL} ms'`,
  );
  return rows.map((row) => ({ ...row, since: row.since.toISOString() }));
}

/** It has to change a row, because PostgreSQL does not wait for a standby otherwise. */
const PROBE = `insert into ingestion.process_reports (id, process, since) values ('00000000-0000-0000-0000-000000000000', 'probe', now())
               on conflict (id) do update set seen_at = now()`;
/** How long the probe may wait for a standby, and then for anything else, in milliseconds. */
const TIMEOUTS = { standby: 2_000, write: 4_000 };
const NO_STANDBY =
  'commits wait for a synchronous standby that does not respond. Start it, or remove it from synchronous_standby_names';

/** Returns a function that resolves with the reason why the destination takes no writes, if any. It rejects if reads fail, too. */
export function createWriteProbe(pool: Pool): () => Promise<string | undefined> {
  // An ordinary role cannot read the state of standbys, but it sees what its own sessions wait for.
  const waitsForStandby = () =>
    hasRow(
      pool,
      `select from pg_stat_activity where datname = current_database() and wait_event = 'SyncRep' and query = $1
          and query_start < now() - interval '${TIMEOUTS.standby / 2} ms'`,
      [PROBE],
    );
  const probeSpace = createSpaceProbe(pool);
  const write = shareReading(
    // The table is missing until the migrations have run.
    () =>
      pool.query(PROBE).then(
        async () => (await probeSpace()) ?? '',
        (error: unknown) =>
          isDatabaseError(error, 'undefined_table', 'invalid_schema_name')
            ? ''
            : (describeFullDisk(error) ?? reasonOf(error)),
      ),
    () => 0,
  );
  async function probe(): Promise<string | undefined> {
    // Such a commit keeps its session even after we disconnect, so don't start another one.
    if (await waitsForStandby()) return NO_STANDBY;
    const writing = write();
    if ((await inTime(writing, TIMEOUTS.standby)) === undefined && (await waitsForStandby())) return NO_STANDBY;
    return ((await inTime(writing, responseTimeout(TIMEOUTS.write))) ?? 'a write does not finish') || undefined;
  }
  // A full disk can also refuse new connections, which must not look like a database that is down.
  return () =>
    probe().catch((error: unknown) => {
      const reason = describeFullDisk(error);
      if (reason === undefined) throw error;
      return reason;
    });
}

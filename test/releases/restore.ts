import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { DATABASE_ID, RUNNING_DATABASE_ID } from '../../db/same-database.ts';
import { queryOnce } from '../harness/databases.ts';
import type { QueuedMessage } from './other-stores.ts';

const A_DAY = 24 * 3_600_000;

/** A dump lists the processes that were running. Without this, its migration would wait half a minute for them. */
const STOP_PROCESSES = `
  do $$ begin
    if to_regclass('ingestion.processes') is not null then update ingestion.processes set seen_at = seen_at - interval '1 min'; end if;
  end $$;`;

/**
 * Reads the dump of a release as if it had been made just now: times within a day of the dump move with it. Otherwise payments
 * would be overdue, and the attempt log would have expired.
 */
export function readDump(release: string) {
  const read = (name: string) => readFileSync(join(import.meta.dirname, release, name), 'utf8');
  const { made_at, users } = JSON.parse(read('about.json')) as {
    made_at: string;
    users: { name: string; password: string }[];
  };
  const age = Date.now() - Date.parse(made_at);
  const moveTimes = (text: string) =>
    text.replaceAll(/\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d+)?(Z|\+00)/g, (time) => {
      const then = Date.parse(time);
      return Math.abs(then - Date.parse(made_at)) < A_DAY ? new Date(then + age).toISOString() : time;
    });
  // Bodies are dumped in hex. Only their `send_at` and the `dueAt` of a retry move, because consumers compare those with the clock.
  const readNow = (name: string) =>
    moveTimes(read(name)).replaceAll(/(?<=\\x)(?:[\da-f]{2})+/g, (hex) => {
      const body = Buffer.from(hex, 'hex').toString('latin1');
      const moved = body
        .replace(/"send_at":"[^"]+"/, moveTimes)
        .replace(/(?<="dueAt":)\d+/, (time) => String(Number(time) + age));
      return Buffer.from(moved, 'latin1').toString('hex');
    });
  const linesOf = (name: string) =>
    readNow(name)
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line) as object);
  const queues = (name: string) => {
    const [definitions = {}, ...messages] = linesOf(`${name}.ndjson`);
    return { definitions, messages: messages as QueuedMessage[] };
  };
  return {
    users,
    sql: (database: string) => readNow(`${database}.sql`) + STOP_PROCESSES,
    redis: JSON.parse(readNow('redis.json')) as Record<string, string>,
    queues,
    /** Since release 1.8.0, letters only return to a virtual host with the same name. The claims among the definitions have it. */
    virtualHostOf: (name: string) => /"home":"([^"]+)"/.exec(read(`${name}.ndjson`))?.[1],
    lines: (name: string) => linesOf(`${name}.ndjson`),
    payments: read('payments.ndjson'),
    mongodb: readNow('attempt-log.mongodb.ndjson'),
  };
}

/** Makes a restored destination the same database as before. Since release 1.5.0, it would otherwise count as a copy, and be refused by its broker. */
export async function keepPairing(url: string): Promise<void> {
  if ((await queryOnce(url, `select where to_regclass('ingestion.pairing') is not null`)).length > 0)
    await queryOnce(
      url,
      `update ingestion.pairing set database_id = ${DATABASE_ID}, running_id = ${RUNNING_DATABASE_ID}`,
    );
}

/** Makes the restored dead-letter queues the same as before. A new broker would otherwise look like an outage, which ends all open sends. */
export async function keepWatermarks(url: string): Promise<void> {
  if ((await queryOnce(url, `select where to_regclass('ingestion.watermarks') is not null`)).length > 0)
    await queryOnce(url, 'update ingestion.watermarks set up_at = now(), delivered = null, fetched = null');
}

/** Since release 1.5.0, the mark of a change list has the object ID of its table. This updates it without requesting a snapshot. */
const KEEP_MARKS = `
  do $$ declare t record; begin
    if to_regproc('ingestion.mark_table') is null then return; end if;
    for t in table ingestion.attached_tables loop
      perform ingestion.mark_table(t.stem);
      update ingestion.attached_tables set walk_requested = t.walk_requested where stem = t.stem;
    end loop;
  end $$`;

/** Makes a restored source the same cluster as before, as if only the program had been upgraded. */
export async function keepCluster(url: string): Promise<void> {
  const cluster = '(select system_identifier from pg_control_system())';
  // Since release 1.2.0, orders are an attached table.
  if ((await queryOnce(url, `select where to_regclass('ingestion.attached_tables') is not null`)).length > 0) {
    await queryOnce(url, `update ingestion.attached_tables set system_identifier = ${cluster}`);
    // Since release 1.3.0, definitions are keyed by object IDs. A restored table that gets the same ID by chance would look rewritten.
    // Since 1.5.0, they also name the transactions that wrote the functions.
    const defined = await queryOnce(url, `select from ingestion.attached_tables t where to_jsonb(t) ? 'definition'`);
    if (defined.length > 0)
      await queryOnce(
        url,
        `update ingestion.attached_tables set definition = (definition - 'functions') || '{"files": {}, "triggers": {}}'`,
      );
    await queryOnce(url, KEEP_MARKS);
    return;
  }
  const [last] = await queryOnce<{ xid: string }>(url, 'select max(xid::text::bigint)::text as xid from orders');
  // Transaction IDs have to go on from those of the rows.
  await queryOnce(
    url,
    `do $$ begin
       while pg_current_xact_id()::text::bigint <= ${last?.xid ?? '0'} loop commit; end loop;
     end $$`,
  );
  await queryOnce(url, `update source_identity set system_identifier = ${cluster}`);
}

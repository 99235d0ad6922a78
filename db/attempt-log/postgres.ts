import { fileURLToPath } from 'node:url';
import type pg from 'pg';
import { soleShare } from '../budget.ts';
import { type AttemptRecord, instantOf } from '../../messages/attempt-record.ts';
import { isUuid } from '../../messages/body.ts';
import { escapeUnicode } from '../../messages/failure.ts';
import { reasonOf } from '../../runtime/errors.ts';
import { withoutPassword } from '../../runtime/url-login.ts';
import type { Logger } from '../../runtime/logger.ts';
import { isProgrammingError } from '../../runtime/programming-errors.ts';
import { inParts } from '../../runtime/parts.ts';
import { rememberingLast } from '../../runtime/remembering.ts';
import { createTasks, type Task } from '../../runtime/tasks.ts';
import { listRun, runSteps, type Steps, type Store, withMigrationClient } from '../migrate.ts';
import { findOwnSteps } from '../own-schema.ts';
import { refusalOf } from '../errors.ts';
import { bulkOf, mayCopy, needsInsert } from '../bulk.ts';
import {
  CONNECTIONS,
  createPool,
  inTransaction,
  isolateRefused,
  type Pool,
  rowsOf,
  takesLock,
  withClient,
} from '../pool.ts';
import type { OwnSchema } from '../schema/description.ts';
import { runTogether } from '../together.ts';
import { type AttemptLog, AttemptLogUnavailableError, type Entry, toEntries, withDates } from './attempt-log.ts';
import { readSince, REWRITTEN } from './follow.ts';

/** The attempt log has a separate schema, because it may share a database with the destination. */
export const LOG_SCHEMA: OwnSchema = {
  schema: 'ingestion_log',
  schemaFile: fileURLToPath(new URL('schema.sql', import.meta.url)),
  folder: fileURLToPath(new URL('migrations', import.meta.url)),
};

export const LOG_STORE: Store = { schemaFile: LOG_SCHEMA.schemaFile, findSteps };

async function findSteps(client: pg.Client): Promise<Steps> {
  const listed = await listRun(client, 'public');
  // If `public` lists migrations that are not the attempt log's, the database is shared, for example with the destination. In that case,
  // the migration `0002_format` and the table `store_format` do not belong to the attempt log either.
  const isShared = [...listed].some((name) => name !== '0001_attempts' && name !== '0002_format');
  const steps = await findOwnSteps(client, {
    ...LOG_SCHEMA,
    first: '0001_attempts',
    inPublic: {
      run: isShared ? new Set([...listed].filter((name) => name === '0001_attempts')) : listed,
      tables: isShared ? ['attempts'] : ['attempts', 'store_format'],
    },
  });
  return steps.length > 0 ? [steps] : [];
}

/** The PostgreSQL attempt log. Stores the same documents as the MongoDB version. A periodic sweep deletes expired records. */
export function createPostgresAttemptLog(
  url: string,
  ttl: number,
  logger: Logger,
  migrates = true,
  share = soleShare(CONNECTIONS),
): AttemptLog {
  const pool = createPool(url, { name: 'attempt-log', logger, share });
  const tasks = createTasks(logger);
  let isPrepared = false;

  const orUnavailable = async <T>(work: () => Promise<T>): Promise<T> => {
    try {
      return await work();
    } catch (error) {
      if (isProgrammingError(error)) throw error;
      const message = `the attempt log at ${withoutPassword(url)} is unavailable: ${reasonOf(error)}`;
      throw new AttemptLogUnavailableError(message, { cause: error });
    }
  };

  return {
    async check() {
      await withMigrationClient(url, { logger, share }, findSteps);
    },
    async prepare({ expires } = { expires: true }) {
      await orUnavailable(() => runSteps(url, LOG_STORE, { logger, migrates, share }));
      if (expires && !isPrepared) tasks.start(expiryTask(pool, ttl));
      isPrepared ||= expires;
    },
    write: (records, texts) =>
      orUnavailable(async () => {
        const { entries, refused } = toEntries(
          records,
          // Use the caller's JSON as is, if given. Only the consumer passes it, for records it has just created, whose dates are already valid ISO strings.
          (record, index) =>
            texts?.[index] ?? JSON.stringify(withDates(record, (date) => instantOf(date).toISOString())),
        );
        for (const part of partsOf(entries.sort(compareKeys))) {
          const isolated = await isolateRefused(part, (some) => insert(pool, some), refusalOfRecords);
          // The database encoding may not support some character, so retry with the equivalent JSON escapes.
          const escaped = isolated.map(({ item }) => ({ ...item, document: escapeUnicode(item.document) }));
          const left = await isolateRefused(escaped, (some) => insert(pool, some), refusalOfRecords);
          refused.push(...left.map(({ item, reason }) => ({ record: item.record, reason })));
        }
        return refused;
      }),
    async attemptsOf(messageId) {
      if (!isUuid(messageId)) return [];
      const text = 'select document from ingestion_log.attempts where message_id = $1 order by cycle, attempt';
      const rows = await orUnavailable(() => rowsOf<{ document: AttemptRecord }>(pool, text, [messageId]));
      return rows.map(({ document }) => document);
    },
    readSince: (cursor, limit) => orUnavailable(() => readSince(pool, cursor, limit)),
    rewrite: (messageIds, change) => orUnavailable(() => rewrite(pool, messageIds, change)),
    expire: () => tasks.catchUp('expired attempts'),
    async close() {
      await tasks.stop();
      await pool.end();
    },
  };
}

type Row = Entry<string>;

/** Orders rows by key, so that concurrent writers of the same records cannot deadlock. */
function compareKeys({ record: a }: Row, { record: b }: Row): number {
  if (a.message_id !== b.message_id) return a.message_id < b.message_id ? -1 : 1;
  return a.cycle - b.cycle || a.processing.processing_attempts - b.processing.processing_attempts;
}

/** Splits rows into batches of at most 1,000 rows and about 8 MiB, well under the protocol's 1 GiB statement limit. */
function* partsOf(rows: readonly Row[]): Generator<Row[]> {
  let part: Row[] = [];
  let size = 0;
  for (const row of rows) {
    if (part.length >= 1_000 || (part.length > 0 && size + row.document.length > 8 * 1024 * 1024)) {
      yield part;
      part = [];
      size = 0;
    }
    part.push(row);
    size += row.document.length;
  }
  if (part.length > 0) yield part;
}

const timeOf = rememberingLast(Date.parse);
const ATTEMPTS = bulkOf<Row>({
  message_id: ['uuid', ({ record }) => record.message_id],
  cycle: ['int4', ({ record }) => record.cycle],
  attempt: ['int4', ({ record }) => record.processing.processing_attempts],
  processed_at: ['timestamptz', ({ record }) => timeOf(record.processed_at)],
  document: ['json', ({ document }) => document],
});

/** If a write failed because of a bad attempt record, returns the reason. Our encoder throws a `RangeError` if a value does not fit its column. */
const refusalOfRecords = (error: unknown) => (error instanceof RangeError ? error.message : refusalOf(error));

async function insert(pool: Pool, rows: readonly Row[]): Promise<void> {
  // A record without a duration is usually a repeat of one that another process wrote. Avoid COPY, which fails on duplicates.
  if (!mayCopy(pool) || rows.some(({ record }) => record.duration_ms === undefined)) return insertMissing(pool, rows);
  const copies = inParts(rows, COPIED_AT_ONCE).map((some) => ATTEMPTS.copy('ingestion_log.attempts', some));
  const isDone = await withClient(pool, async (client) => {
    try {
      await runTogether(client, copies);
      return true;
    } catch (error) {
      if (needsInsert(pool, error)) return false;
      throw error;
    }
  });
  // Fall back to INSERT if some records already exist, for example because a consumer crashed after writing them.
  if (!isDone) await insertMissing(pool, rows);
}

/** Rows per COPY statement. Larger batches are slower: on PostgreSQL 18, 600 rows cost about 5% more per row than 200. */
const COPIED_AT_ONCE = 200;

async function insertMissing(pool: Pool, rows: readonly Row[]): Promise<void> {
  await pool.query({
    // Name the statement so that PostgreSQL can reuse its plan. Replanning it would parse all the values each time.
    name: 'insert_attempts',
    text: `insert into ingestion_log.attempts (${ATTEMPTS.names}) select * from ${ATTEMPTS.unnest()} on conflict do nothing`,
    values: ATTEMPTS.values(rows),
  });
}

async function rewrite(pool: Pool, ...[messageIds, change]: Parameters<AttemptLog['rewrite']>): Promise<void> {
  const text = 'select document from ingestion_log.attempts where message_id = any ($1::uuid[])';
  const rows = (await rowsOf<{ document: AttemptRecord }>(pool, text, [messageIds])).flatMap(({ document }) => {
    const record = change(document);
    return record === document ? [] : { record, document: REWRITTEN + escapeUnicode(JSON.stringify(record)) };
  });
  for (const part of partsOf(rows.sort(compareKeys)))
    await pool.query(
      `update ingestion_log.attempts a set document = i.document from ${ATTEMPTS.unnest()}
        where (a.message_id, a.cycle, a.attempt) = (i.message_id, i.cycle, i.attempt)`,
      ATTEMPTS.values(part),
    );
}

/** Rows deleted per transaction, capped to keep transactions short. */
const BATCH = 5_000;

/** Runs every minute, like MongoDB's TTL monitor, and more often for a short TTL. */
const expiryTask = (pool: Pool, ttl: number): Task => ({
  name: 'expired attempts',
  interval: Math.min(60_000, Math.max(1_000, ttl / 10)),
  warning: 'deleting expired attempts failed; the next sweep tries again',
  runOnce: async () => ((await deleteExpired(pool, ttl)) < BATCH ? undefined : { nextIn: 0 }),
});

/** Deletes one batch. Resolves with the number of rows deleted, or 0 if another process is already sweeping. */
const deleteExpired = (pool: Pool, ttl: number): Promise<number> =>
  inTransaction(pool, async (client) => {
    if (!(await takesLock(client, 'order-ingestion expired attempts'))) return 0;
    const deleted = await client.query(
      `delete from ingestion_log.attempts where ctid = any (array(
         select ctid from ingestion_log.attempts where processed_at < now() - $1 * interval '1 millisecond' limit $2))`,
      [ttl, BATCH],
    );
    return deleted.rowCount ?? 0;
  });

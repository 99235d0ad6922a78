import { randomUUID } from 'node:crypto';
import type { Pool } from '../../../db/pool.ts';
import {
  beginImport,
  findImport,
  findSameImport,
  finishImport,
  type ImportCounts,
  type ImportRecord,
  readImport,
  readRecentImports,
} from './records.ts';
import { ApiError } from '../../../apis/http/errors.ts';
import type { OrderMetrics } from '../source/metrics.ts';
import { describeUnderstood, type DryRun, type ImportProgress, type ImportResult } from './answers.ts';
import { uuidOf } from './check.ts';
import { receive } from './file.ts';
import { note } from './notes.ts';
import { createUploadSpace } from './space.ts';
import { storeOrders, tryOut } from './store.ts';
import type { Format } from './table.ts';
import { understand, type Understood, type FormatHints } from './understand.ts';
import { isError } from '../../../runtime/errors.ts';

export interface ImportRequest {
  source: AsyncIterable<Buffer>;
  hints: FormatHints;
  importTotals: boolean;
  bytesTotal: number | null;
  idempotencyKey: string | undefined;
  /** Called with the detected format, even if the file is later rejected. */
  describe: (understood: Understood) => void;
}

/** A running import. `done` may reject with an `ApiError` that reports how far the import got. */
interface StartedImport {
  importId: string;
  isReplayed: boolean;
  done: Promise<ImportResult>;
}

/** Another process's import is considered interrupted after this many seconds without progress. */
const MAX_IDLE_SECONDS = 5;
const RECENT = 20;

/** Manages this process's imports. Committing in small batches keeps memory constant and lets the source publish rows mid-import. */
export function createImports(options: {
  pool: Pool;
  metrics: OrderMetrics;
  /** How long to keep idempotency keys and results, in milliseconds. */
  keepKeys: number;
  /** The `UPLOAD_SPACE` setting. */
  uploadSpace: string;
}) {
  const { pool, metrics, keepKeys } = options;
  const newShare = createUploadSpace(options.uploadSpace);
  const receiving = new Set<ImportProgress>();
  const running = new Map<string, { progress: ImportProgress; done: Promise<ImportResult> }>();
  let isStopping = false;

  const newProgress = ({ hints, bytesTotal }: ImportRequest): ImportProgress => ({
    import_id: randomUUID(),
    state: 'receiving',
    format: hints.announced?.format ?? 'csv',
    started_at: new Date().toISOString(),
    seconds: 0,
    rows: 0,
    rejected_count: 0,
    already_imported: 0,
    last_line: 0,
    progress: 0,
    bytes: 0,
    bytes_total: bytesTotal,
  });

  /** Receives a file, detects its format and passes both to the callback. The callback must close the file, unless it throws. */
  async function withFile<T>(
    request: ImportRequest,
    use: (understood: Understood, file: Awaited<ReturnType<typeof receive>>, progress: ImportProgress) => Promise<T>,
  ): Promise<T> {
    const progress = newProgress(request);
    receiving.add(progress);
    try {
      const share = newShare();
      share.requireRoom(request.bytesTotal ?? 0);
      const arrived = (bytes: number) => {
        share.take(bytes);
        progress.bytes += bytes;
      };
      const stored = await receive(request.source, arrived).catch((error: unknown) => {
        share.release();
        throw receivingFailed(error);
      });
      const file = { ...stored, close: () => stored.close().finally(() => share.release()) };
      try {
        return await use(await understand(file, request.hints, request.describe), file, progress);
      } catch (error) {
        await file.close();
        throw error;
      }
    } finally {
      receiving.delete(progress);
    }
  }

  /** Warns if the same file was imported before. Without an idempotency key or key columns, its rows will be duplicated. */
  async function warnOfRepetition({ table, warnings }: Understood, fingerprint: string): Promise<void> {
    const before = table.columns.key.length === 0 ? await findSameImport(pool, fingerprint) : undefined;
    if (!before) return;
    const { started_at: at, rows } = before;
    const text = `The same file was imported before, at ${at}. Orders stored then: ${rows}.`;
    warnings.push({ text, note: note('same_file', { at, rows }) });
  }

  return {
    dryRun: (request: ImportRequest): Promise<DryRun> =>
      withFile(request, async (understood, file) => {
        await warnOfRepetition(understood, fingerprintOf(request, file.sha256));
        const tried = await tryOut(pool, understood, { importTotals: request.importTotals });
        await file.close();
        return { ...tried, ...findingsOf(understood) };
      }),

    /**
     * Resolves once the file is uploaded and its format detected. After that, the import continues even if the client disconnects. Rejects
     * with an `UnreadableFileError` if nothing can be imported, or an `ApiError` if the idempotency key belongs to another request.
     */
    start: (request: ImportRequest): Promise<StartedImport> =>
      withFile(request, async (understood, file, progress) => {
        const { idempotencyKey = null } = request;
        const fingerprint = fingerprintOf(request, file.sha256);
        const known = idempotencyKey === null ? undefined : await findImport(pool, idempotencyKey, keepKeys);
        if (known && known.request !== fingerprint) throw reusedKey();
        if (!known) await warnOfRepetition(understood, fingerprint);
        const started = {
          import_id: progress.import_id,
          idempotency_key: idempotencyKey,
          request: fingerprint,
          format: understood.table.format,
          bytes: file.bytes,
          file_rows: understood.rows,
        };
        const record = (known ?? (await beginImport(pool, started, keepKeys))) as ImportRecord<ImportResult>;
        if (record.request !== fingerprint) throw reusedKey();
        const importId = record.import_id;
        const isReplayed = importId !== progress.import_id;
        const inProgress = running.get(importId)?.done;
        if (record.result !== null || inProgress) {
          await file.close();
          return { importId, isReplayed, done: inProgress ?? Promise.resolve(record.result as ImportResult) };
        }
        Object.assign(progress, { import_id: importId, state: 'running', format: understood.table.format });
        const moved = ({ done_rows, last_line, rows, rejected_count, already_imported }: ImportCounts) => {
          const done = understood.rows === 0 ? 1 : done_rows / understood.rows;
          Object.assign(progress, { last_line, rows, rejected_count, already_imported, progress: done });
        };
        moved(record);
        const storing = { pool, metrics, moved, isStopping: () => isStopping, importTotals: request.importTotals };
        const done = storeOrders(understood, record, storing)
          .then(async ({ rows, rejected_count, rejected, already_imported }) => {
            const counts = { rows, rejected_count, rejected, already_imported };
            const result: ImportResult = { ...counts, ...findingsOf(understood), import_id: importId };
            await finishImport(pool, importId, result);
            return result;
          })
          .finally(async () => {
            running.delete(importId);
            await file.close();
          });
        running.set(importId, { progress, done });
        // Avoid an unhandled rejection if no client is waiting. The only sign of the error is then an interrupted import in GET /v0/process.
        done.catch(() => undefined);
        return { importId, isReplayed, done };
      }),

    /** Lists running and recently ended imports. */
    async list(): Promise<ImportProgress[]> {
      const own = [...receiving, ...[...running.values()].map(({ progress }) => progress)].map(withSeconds);
      const known = new Set(own.map((one) => one.import_id));
      const others = (await readRecentImports(pool, RECENT)).filter((one) => !known.has(one.import_id));
      return [...own, ...others.map((one) => toProgress(one, one.finished))];
    },
    /** Resolves with undefined if the import is unknown or has expired. */
    async find(importId: string): Promise<(ImportProgress & { result: ImportResult | null }) | undefined> {
      const own = running.get(importId);
      if (own) return { ...withSeconds(own.progress), result: null };
      const record = (await readImport(pool, importId)) as ImportRecord<ImportResult> | undefined;
      return record && { ...toProgress(record, record.result !== null), result: record.result };
    },
    /** Stops each import after its next commit. */
    async stop(): Promise<void> {
      isStopping = true;
      await Promise.allSettled([...running.values()].map(({ done }) => done));
    },
  };
}
export type Imports = ReturnType<typeof createImports>;

const findingsOf = (file: Understood) => ({
  warnings: file.warnings.map(({ text }) => text),
  notes: file.warnings.map((one) => one.note),
  understood: describeUnderstood(file),
});

/** Identifies a file together with its import parameters. */
const fingerprintOf = ({ hints, importTotals }: ImportRequest, sha256: string): string =>
  uuidOf(JSON.stringify([sha256, { ...hints, announced: undefined }, importTotals]));

const withSeconds = (one: ImportProgress): ImportProgress => ({
  ...one,
  seconds: Math.round((Date.now() - Date.parse(one.started_at)) / 100) / 10,
});

const toProgress = (record: Omit<ImportRecord, 'rejected' | 'result'>, isFinished: boolean): ImportProgress => ({
  import_id: record.import_id,
  state: isFinished ? 'finished' : record.idle_seconds > MAX_IDLE_SECONDS ? 'interrupted' : 'running',
  format: record.format as Format,
  started_at: record.started_at,
  seconds: Math.round(record.seconds * 10) / 10,
  rows: record.rows,
  rejected_count: record.rejected_count,
  already_imported: record.already_imported,
  last_line: record.last_line,
  progress: isFinished ? 1 : record.done_rows / Math.max(1, record.file_rows),
  bytes: record.bytes,
  bytes_total: record.bytes,
});

const reusedKey = () =>
  new ApiError(
    409,
    'IDEMPOTENCY_KEY_REUSED',
    'This Idempotency-Key belongs to an import of another file, or with other parameters. Use a new key for each import.',
  );

function receivingFailed(error: unknown): unknown {
  if (!isError(error) || !('code' in error)) return error;
  if (error.code === 'ECONNRESET')
    return new ApiError(400, 'UPLOAD_INCOMPLETE', 'The upload broke off. Nothing was imported: send the file again.', {
      cause: error,
    });
  if (error.code === 'ENOSPC' || error.code === 'EDQUOT' || error.code === 'EROFS' || error.code === 'EACCES')
    return new ApiError(
      503,
      'NO_SPACE',
      `The file cannot be stored in the temporary folder (${error.code}). Nothing was imported. Free some space, or set TMPDIR to another folder.`,
      { cause: error },
    );
  return error;
}

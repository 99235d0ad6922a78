import { refusalOf } from '../../../db/errors.ts';
import { isolateRefused, type Pool } from '../../../db/pool.ts';
import { SourceUnavailableError } from '../../../tables/capture/server.ts';
import {
  findRepeated,
  type ImportCounts,
  type ImportRecord,
  type KeyedOrder,
  readImport,
  saveImported,
} from './records.ts';
import { ROWS_PER_COMMIT } from '../source/table.ts';
import { ApiError } from '../../../apis/http/errors.ts';
import type { OrderMetrics } from '../source/metrics.ts';
import type { DryRun } from './answers.ts';
import { createRowCheck } from './check.ts';
import { note } from './notes.ts';
import type { RejectedRow, Row } from './rows.ts';
import { readRows, type Understood } from './understand.ts';

/** The maximum number of rejected rows listed in a response. */
export const LISTED_REJECTIONS = 1_000;
const PREVIEWED = 20;

interface StoreOptions {
  pool: Pool;
  metrics: OrderMetrics;
  importTotals: boolean;
  isStopping: () => boolean;
  moved: (counts: ImportCounts) => void;
}

function rejectChanged({ line, key }: KeyedOrder, { keyOf }: Understood): RejectedRow {
  const text = key?.text ?? 'the row';
  const advice =
    keyOf === 'row' ? 'If it is another line of that order, add key_of=order' : 'Correct that order in this source';
  return {
    line,
    reason: `${text} was imported before with other content. ${advice}`,
    note: note('changed', { key: text }),
  };
}

/**
 * Stores a file's orders and resolves with the totals for the whole import. An interrupted import resumes after its last committed row. If
 * the database becomes unavailable or `isStopping` returns true, rejects with an `ApiError` that reports the progress so far.
 */
export async function storeOrders(
  understood: Understood,
  record: ImportRecord,
  { pool, metrics, isStopping, moved, ...options }: StoreOptions,
): Promise<ImportCounts> {
  const importId = record.import_id;
  let counts: ImportCounts = record;
  let batch: KeyedOrder[] = [];
  /** Rejected rows that have not been saved yet, with their row numbers. */
  let rejected: (RejectedRow & { row: number })[] = [];

  /** Inserts the orders and saves the progress up to `row`, in one transaction. */
  async function save(orders: readonly KeyedOrder[], { row, line }: { row: number; line: number }): Promise<void> {
    while (counts.done_rows < row) {
      const from = counts.done_rows;
      const isNext = (one: { row: number }) => one.row > from && one.row <= row;
      let after = counts;
      const isSaved = await saveImported(pool, { importId, from }, orders.filter(isNext), (saved) => {
        const changed = saved.changed.map((order) => ({ row: order.row, ...rejectChanged(order, understood) }));
        const more = [...rejected.filter(isNext), ...changed].sort((one, other) => one.row - other.row);
        const listed = [
          ...counts.rejected,
          ...more.map(({ line, reason, note }) => ({ line, reason, ...(note && { note }) })),
        ];
        after = {
          done_rows: row,
          last_line: line,
          rows: counts.rows + saved.inserted,
          already_imported: counts.already_imported + saved.alreadyImported,
          rejected_count: counts.rejected_count + more.length,
          rejected: listed.slice(0, LISTED_REJECTIONS),
        };
        return after;
      });
      if (isSaved) {
        metrics.inserted.inc({ by: 'import' }, after.rows - counts.rows);
        metrics.rejected.inc(after.rejected_count - counts.rejected_count);
        counts = after;
      } else {
        // The client retried the request, and another process has already committed these rows.
        counts = (await readImport(pool, importId)) ?? counts;
        if (counts.done_rows === from)
          throw new ApiError(503, 'IMPORT_INTERRUPTED', 'The record of this import was deleted.');
      }
      moved(counts);
    }
    rejected = rejected.filter((one) => one.row > counts.done_rows);
  }

  /** Inserts orders. If the database refuses a single-order batch, records that order as rejected. */
  async function insert(orders: readonly KeyedOrder[]): Promise<void> {
    const last = orders.at(-1);
    if (last === undefined) return;
    try {
      await save(orders, last);
    } catch (error) {
      const reason = refusalOf(error);
      if (orders.length > 1 || reason === undefined) throw error;
      rejected.push({ row: last.row, line: last.line, reason: `the database refuses it: ${reason}` });
      await save([], last);
    }
  }

  async function commit(upTo: { row: number; line: number }): Promise<void> {
    try {
      await isolateRefused(batch, insert, refusalOf);
      batch = [];
      await save([], upTo);
    } catch (error) {
      throw error instanceof SourceUnavailableError ? interrupted(error.message) : error;
    }
    if (isStopping() && upTo.row < understood.rows) throw interrupted('the process is stopping');
  }

  const interrupted = (why: string) =>
    new ApiError(
      503,
      'IMPORT_INTERRUPTED',
      `The import was interrupted: ${why}. ${counts.rows} rows are in, up to line ${counts.last_line}. ` +
        (record.idempotency_key === null
          ? 'Send the rest of the file, with its header.'
          : 'Send the same file with the same Idempotency-Key to continue.'),
    );

  const check = createRowCheck(understood, options);
  let row = 0;
  for await (const rows of readRows(understood)) {
    for (const one of rows) {
      row += 1;
      const checked = check(one);
      if (row <= record.done_rows) continue;
      if ('reason' in checked) rejected.push({ ...checked, row });
      else batch.push(checked);
      if (batch.length === ROWS_PER_COMMIT || rejected.length === ROWS_PER_COMMIT)
        await commit({ row, line: one.line });
    }
  }
  await commit({ row, line: understood.lastLine });
  return counts;
}

/** A dry run of `storeOrders`: validates all rows, stores nothing, and returns a preview of the first few. */
export async function tryOut(pool: Pool, understood: Understood, options: Pick<StoreOptions, 'importTotals'>) {
  const result = { rows: 0, rejected_count: 0, rejected: [] as RejectedRow[], already_imported: 0 };
  const preview: DryRun['preview'] = [];
  const keys = new Map<string, string>();
  const check = createRowCheck(understood, options);
  const reject = (row: RejectedRow) => {
    result.rejected_count += 1;
    if (result.rejected.length < LISTED_REJECTIONS) result.rejected.push(row);
    // A repeated key is only found after its row was added to the preview.
    const previewed = preview.findLast(({ line, order }) => line === row.line && order !== null);
    if (previewed && row.note?.code === 'changed') Object.assign(previewed, row, { order: null });
  };
  const givenOf = (row: Row | RejectedRow) =>
    Object.fromEntries(
      Object.entries(understood.table.columns.positions).map(([role, index]) => [
        role,
        'cells' in row ? (row.cells[index] ?? null) : null,
      ]),
    );
  for await (const rows of readRows(understood)) {
    const orders: KeyedOrder[] = [];
    for (const row of rows) {
      const checked = check(row);
      const isRejected = 'reason' in checked;
      if (preview.length < PREVIEWED) {
        const order = isRejected
          ? null
          : {
              product: checked.product,
              price: checked.price,
              security_check: checked.securityCheck,
              created_at: checked.createdAt ?? null,
            };
        preview.push({ line: row.line, given: givenOf(row), order, reason: null, ...(isRejected && checked) });
      }
      if (isRejected) reject(checked);
      else orders.push(checked);
    }
    if (!orders[0]?.key) {
      result.rows += orders.length;
      continue;
    }
    // `keys` carries over between batches, because a file can contain the same row twice.
    const { fresh, alreadyImported, changed } = await findRepeated(pool, orders, keys);
    result.rows += fresh.length;
    result.already_imported += alreadyImported;
    for (const order of changed) reject(rejectChanged(order, understood));
  }
  return { ...result, preview };
}

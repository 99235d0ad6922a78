import type pg from 'pg';
import type { TableKind } from '../../messages/message-kind.ts';
import { isDatabaseError } from '../../db/errors.ts';
import { runTogether } from '../../db/together.ts';
import { copyRows, FEWEST_COPIED } from '../../db/destination/sinks/copy-rows.ts';
import { tableOf } from '../../db/destination/sinks/table.ts';
import { hasUniqueKey, isMoney, type Part, rowsIn } from './parts.ts';

/** How long to avoid COPY after it has hit an existing row, in milliseconds. The table is probably prefilled, and each failure costs a transaction. */
const PAUSE = 10_000;
const pausedUntil = new WeakMap<TableKind, number>();

/**
 * Inserts rows for new messages using COPY, which parses values the same way as our other statements. Rejects with a unique violation if a
 * row already exists. Resolves with false without writing if COPY cannot be used, e.g. because no unique key would catch duplicates.
 */
export async function copyNewRows(client: pg.ClientBase, part: Part): Promise<boolean> {
  const { kind, table, columns, put } = part;
  if (put.length < FEWEST_COPIED || put.some(({ message }) => message.cycle !== 0)) return false;
  if (!table.isPlain || !hasUniqueKey(part)) return false;
  // Money arrives as numbers, which need a conversion that COPY cannot do.
  if (columns.some(isMoney) || Date.now() < (pausedUntil.get(kind) ?? 0)) return false;
  const names = columns.flatMap(({ name, isGenerated }) => (isGenerated ? [] : name));
  const rows = rowsIn(part, put).map((row) => ({ messageId: undefined, row }));
  const copy = names.length > 0 ? copyRows({ table: tableOf(kind), columns: names, rows }, names) : undefined;
  if (!copy) return false;
  try {
    await runTogether(client, [copy]);
    return true;
  } catch (error) {
    if (isDatabaseError(error, 'unique_violation')) pausedUntil.set(kind, Date.now() + PAUSE);
    throw error;
  }
}

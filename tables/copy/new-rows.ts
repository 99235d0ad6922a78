import type pg from 'pg';
import type { TableKind } from '../../messages/message-kind.ts';
import { isDatabaseError } from '../../db/errors.ts';
import { runTogether } from '../../db/together.ts';
import { copyRows, FEWEST_COPIED } from '../../db/destination/sinks/copy-rows.ts';
import { tableOf } from '../../db/destination/sinks/table.ts';
import { hasUniqueKey, isMoney, type Part, rowsIn } from './parts.ts';

/** Milliseconds without COPY after it has hit an existing row. The table was probably filled before, and each try costs a transaction. */
const PAUSE = 10_000;
const pausedUntil = new WeakMap<TableKind, number>();

/**
 * Inserts the rows of new messages with COPY, which reads the source's texts with the same input functions as our other statements. Resolves
 * with false, and writes nothing, unless a row that exists would cause a unique violation, with which it then rejects.
 */
export async function copyNewRows(client: pg.ClientBase, part: Part): Promise<boolean> {
  const { kind, table, columns, put } = part;
  if (put.length < FEWEST_COPIED || put.some(({ message }) => message.cycle !== 0)) return false;
  if (!table.isPlain || !hasUniqueKey(part)) return false;
  // Amounts of money arrive as numbers, and have to be converted.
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

import type pg from 'pg';
import type { TableKind } from '../../messages/message-kind.ts';
import type { AttachedTable } from '../../messages/source-table.ts';
import { reasonOf } from '../../runtime/errors.ts';
import { isDatabaseError, isTemporary } from '../errors.ts';
import { grantFor } from '../grants.ts';
import type { Pool } from '../pool.ts';
import type { How } from './sinks/sink.ts';
import type { Sinks } from './sinks/sinks.ts';
import { tableOf } from './sinks/table.ts';
import { EMPTY_WRITES } from './messages/change.ts';

// PostgreSQL checks tables, columns, permissions and read-only mode even if a statement writes no row.

/** Rejects with the database's error if the destination does not accept writes to our own tables. Writes nothing. */
export async function probeDestination(database: Pool | pg.ClientBase): Promise<void> {
  await database.query(`
    with ${EMPTY_WRITES},
         b as (insert into ingestion.message_bodies select * from ingestion.message_bodies where false),
         p as (update ingestion.message_bodies set progress = progress where false)
    select pg_current_xact_id()`);
}

/** Lists the statements that a kind uses. The first applies to every message. The rest handle changed or deleted source rows. */
export function statementsOf(sinks: Sinks, kind: TableKind, attached: readonly AttachedTable[]): How[] {
  const tables = attached.filter((table) => table.kind.name === kind.name);
  // A kind with `identify` receives row changes even if no configured table refers to it.
  const changes = tables.length > 0 || kind.identify !== undefined;
  return sinks.of(kind).statements(kind, { changes, deletes: tables.some(({ deletes }) => deletes === 'follow') });
}

/** Describes a statement's purpose for error messages, as in "cannot store messages of kind reading". */
export const purposeOf = ({ name }: TableKind, how: How, isFirst: boolean): string =>
  `${isFirst ? 'store messages' : how === 'delete' ? 'delete rows' : 'update changed rows'} of kind ${name}`;

/**
 * Runs one of a kind's statements with zero rows. Resolves with the error and a suggested fix, or undefined on success. Rethrows temporary
 * errors, including lock timeouts.
 */
export async function probeTable(
  client: pg.ClientBase,
  sinks: Sinks,
  kind: TableKind,
  how: How,
): Promise<string | undefined> {
  try {
    // Statement-level triggers fire even with zero rows, so always roll back.
    await client.query(`begin; set local lock_timeout to '2s'`);
    try {
      await sinks.of(kind).probe(client, kind, how);
    } finally {
      await client.query('rollback');
    }
    return undefined;
  } catch (error) {
    if (!isDatabaseError(error) || isTemporary(error)) throw error;
    return explainTableError(client, kind, error);
  }
}

/** Formats an error as "(reason): suggested fix". */
export async function explainTableError(client: pg.ClientBase, kind: TableKind, error: unknown): Promise<string> {
  return `(${reasonOf(error)}): ${(await grantFor(error, client, tableOf(kind))) ?? remedyOf(error, kind)}`;
}

function remedyOf(error: unknown, kind: TableKind): string {
  if (!isDatabaseError(error) || error.where !== undefined)
    return `check the triggers and defaults of ${tableOf(kind)}`;
  if (isDatabaseError(error, 'undefined_table', 'invalid_schema_name'))
    return `create or restore ${tableOf(kind)}${kind.schema ? ', or run: order-ingestion migrate' : remedyOfCopy(kind)}`;
  if (isDatabaseError(error, 'undefined_column') && kind.copying?.hasAllColumns)
    return `add the column to ${tableOf(kind)}${remedyOfCopy(kind)}`;
  if (isDatabaseError(error, 'feature_not_supported', 'wrong_object_type', 'object_not_in_prerequisite_state'))
    return `name a table without rules instead of ${tableOf(kind)}, because MERGE needs one, or a view that PostgreSQL 17 or later can update`;
  if (isDatabaseError(error, 'undefined_column') && /\bmessage_id\b/.test(reasonOf(error)))
    return `add a column "message_id uuid" to ${tableOf(kind)}, or set hasNoMessageId: true in the kind`;
  const compare = 'compare its table with the columns that the kind names';
  return isDatabaseError(error, 'undefined_column') && kind.schema
    ? `${compare}. The file of schema only runs if the table is missing, so add the column with a file in the kind's migrations`
    : compare;
}

function remedyOfCopy({ copying }: TableKind): string {
  if (copying?.create) return ', or run order-ingestion migrate and then order-ingestion verify --repair';
  return copying?.hasAllColumns ? ', or set create: true in copyOf' : '';
}

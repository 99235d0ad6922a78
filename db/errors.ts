import pg from 'pg';
import { fieldsOf } from '../messages/body.ts';
import { isError, reasonOf } from '../runtime/errors.ts';
import { isProgrammingError } from '../runtime/programming-errors.ts';

/* oxlint-disable own/named-sqlstate -- This is the list of SQLSTATEs. */
/** Maps PostgreSQL condition names to SQLSTATEs (https://www.postgresql.org/docs/current/errcodes-appendix.html). */
const CODES = {
  active_sql_transaction: '25001',
  character_not_in_repertoire: '22021',
  data_exception: '22',
  dependent_objects_still_exist: '2BP01',
  disk_full: '53100',
  feature_not_supported: '0A000',
  exclusion_violation: '23P01',
  foreign_key_violation: '23503',
  deadlock_detected: '40P01',
  in_failed_sql_transaction: '25P02',
  insufficient_privilege: '42501',
  internal_error: 'XX000',
  invalid_function_definition: '42P13',
  invalid_schema_name: '3F000',
  lock_not_available: '55P03',
  no_active_sql_transaction: '25P01',
  object_not_in_prerequisite_state: '55000',
  query_canceled: '57014',
  read_only_sql_transaction: '25006',
  restrict_violation: '23001',
  serialization_failure: '40001',
  undefined_column: '42703',
  undefined_function: '42883',
  undefined_table: '42P01',
  unique_violation: '23505',
  untranslatable_character: '22P05',
  wrong_object_type: '42809',
};
/* oxlint-enable own/named-sqlstate */

/** Whether the error comes from PostgreSQL and, if `conditions` are given, matches one of them. */
export const isDatabaseError = (error: unknown, ...conditions: (keyof typeof CODES)[]): error is pg.DatabaseError =>
  error instanceof pg.DatabaseError &&
  (conditions.length === 0 || conditions.some((condition) => error.code?.startsWith(CODES[condition])));

/** On a full disk, a new connection can fail because it cannot write its cache file. PostgreSQL 15 reports that as an internal error. */
export const isDiskFull = (error: unknown): boolean =>
  isDatabaseError(error, 'disk_full') ||
  (isDatabaseError(error, 'internal_error') && error.message === 'could not write init file');

/** These two match on the SQLSTATE alone, because the tests of users may pass a client from another driver. */
export const isInFailedTransaction = (error: unknown): boolean =>
  fieldsOf(error).code === CODES.in_failed_sql_transaction;
export const isOutsideTransaction = (error: unknown): boolean =>
  fieldsOf(error).code === CODES.no_active_sql_transaction;

/** Thrown when a rule or trigger suppresses a row, or when a value does not fit its column. */
export class RowLeftOutError extends Error {
  readonly code = 'ROW_LEFT_OUT';
  override readonly name = 'RowLeftOutError';
}

/** Thrown by `blamingValues`. Usually, the value names an object that the database lacks. */
export class InvalidValueError extends RowLeftOutError {}

/** Thrown when a write would cascade through a foreign key and delete or update copied rows. */
export class StillReferencedError extends Error {
  readonly code = 'STILL_REFERENCED';
  override readonly name = 'StillReferencedError';
}

/** Thrown when a kind's table rejects all rows and an operator has to fix it. `cause` is the database error. */
export class TableError extends Error {
  readonly code = 'TABLE_BLOCKED';
  override readonly name = 'TableError';
}

/**
 * SQLSTATEs that indicate a rejected row: trigger failure, invalid value for a type, constraint violation, write to a generated column,
 * view check option violation, or a value that exceeds a limit.
 */
const REFUSED = /^(09|20|21|22|23|27|2F|38|39|428C9|44|54|P0)/;
/**
 * The PostgreSQL routines that reject a row for a trigger or for row-level security. The SQLSTATE cannot identify these errors: a trigger
 * can raise any code, and a row-level security violation looks like a missing privilege.
 */
const REFUSING_ROUTINES = ['exec_stmt_raise', 'ExecWithCheckOptions'];

const isRefusal = ({ code = '', routine = '' }: pg.DatabaseError): boolean =>
  REFUSED.test(code) || (REFUSING_ROUTINES.includes(routine) && !TEMPORARY.test(code));

/** SQLSTATEs that indicate an unusable table: an unsupported statement, a non-updatable view, or a missing schema, table, column or privilege. */
const TABLE_UNUSABLE = /^(0A|3F|42|55000)/;

/** Whether the error concerns a whole table, as opposed to a single row or the server. */
export const isTableError = (error: unknown): error is pg.DatabaseError =>
  isDatabaseError(error) && TABLE_UNUSABLE.test(error.code ?? '') && !isRefusal(error);

export function ignoreTableError(error: unknown): undefined {
  if (!isTableError(error)) throw error;
}

/**
 * Some types reject a value with the SQLSTATE of a table error, as `regclass` does for the name of a missing table. If `read` fails in this
 * way only when it gets its values, this rejects with an `InvalidValueError`. Each call of `read` needs its own transaction.
 */
export async function blamingValues<T>(read: (withValues: boolean) => Promise<T>): Promise<T> {
  try {
    return await read(true);
  } catch (error) {
    if (!isTableError(error)) throw error;
  }
  await read(false);
  // The table may have been repaired since the first call.
  return read(true).catch((cause: unknown) => {
    throw isTableError(cause) ? new InvalidValueError(`a value is invalid: ${cause.message}`, { cause }) : cause;
  });
}

/** Whether the error was caused by a character that the database encoding cannot represent. */
export const lacksCharacter = (error: unknown): boolean => isDatabaseError(error, 'untranslatable_character');

/**
 * `row_refused`: the database rejected a value, and retrying will not help. `conflict`: an immediate retry may succeed. `bug`: a
 * programming error. `outage`: anything else, such as a lost connection, a read-only server, a missing privilege or table, or a full disk.
 */
export function classifyDestinationError(error: unknown): 'row_refused' | 'conflict' | 'bug' | 'outage' {
  if (isProgrammingError(error)) return 'bug';
  if (error instanceof RowLeftOutError || error instanceof StillReferencedError) return 'row_refused';
  if (isDatabaseError(error, 'serialization_failure', 'deadlock_detected')) return 'conflict';
  return isDatabaseError(error) && isRefusal(error) ? 'row_refused' : 'outage';
}

/** Lists the dependent objects, such as views, that block altering a table. Returns undefined for any other error. */
export const dependentsOf = (error: unknown): string | undefined =>
  // When a view blocks a column type change, PostgreSQL reports it as an unsupported feature.
  isDatabaseError(error, 'dependent_objects_still_exist') ||
  (isDatabaseError(error, 'feature_not_supported') && /ColumnType|RememberAllDependent/.test(error.routine ?? ''))
    ? error.detail?.replaceAll('\n', '; ')
    : undefined;

/** Whether the database may accept the same row after other rows have been inserted or deleted. */
export const dependsOnOthers = (error: unknown): boolean =>
  error instanceof StillReferencedError ||
  isDatabaseError(error, 'foreign_key_violation', 'restrict_violation', 'unique_violation', 'exclusion_violation');

/** Returns the reason the database rejected a row, or undefined for any other error. */
export const refusalOf = (error: unknown): string | undefined =>
  classifyDestinationError(error) === 'row_refused' ? reasonOf(error) : undefined;

/**
 * The SQLSTATEs of temporary errors: connection failure, insufficient resources, shutdown or startup, I/O error, invalid authorization, missing
 * database, conflict with another transaction, read-only transaction, lock timeout.
 */
const TEMPORARY = /^(08|53|57|58|28|3D|40|25006|55P03)/;

const refusedConnections = new WeakSet<Error>();

/** Notes that an error has come instead of a connection, so that no statement can have caused it. */
export function noteRefusedConnection(error: unknown): void {
  if (isDatabaseError(error)) refusedConnections.add(error);
}

/** Supavisor and Neon's proxy report the loss of their server as an internal error. PostgreSQL's own errors always name a routine. */
const isOfPooler = (error: pg.DatabaseError): boolean => isDatabaseError(error, 'internal_error') && !error.routine;

/** Whether the error is transient, meaning a later retry may succeed with no change to the tables or values. */
export function isTemporary(error: unknown): boolean {
  if (isDatabaseError(error))
    return TEMPORARY.test(error.code ?? '') || refusedConnections.has(error) || isOfPooler(error);
  // node-postgres reports lost connections and timeouts as plain Errors. Our own errors have other names.
  return !isProgrammingError(error) && isError(error) && (error.name === 'Error' || error.name === 'AggregateError');
}

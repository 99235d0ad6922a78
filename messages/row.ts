import { types } from 'node:util';
import { DEEPEST_NESTING, fieldsOf } from './body.ts';
import { InvalidResultError, textOf } from './failure.ts';
import type { Row, TableKind } from './message-kind.ts';

/**
 * Validates a handler's return value, which could be anything in JavaScript. Reduces the row to primitives, dates, buffers, arrays and
 * plain objects, so that writing it runs no user code. Throws an `InvalidResultError` naming any invalid column.
 */
export function checkRow(result: unknown, { columns, table }: Pick<TableKind, 'columns' | 'table'>): Row {
  if (typeof result !== 'object' || result === null || Array.isArray(result))
    throw new InvalidResultError(`the handler returned no row: return an object with the columns of ${table}`);
  const given = result as Record<string, unknown>;
  const other = Object.keys(given).find((name) => !columns.includes(name));
  if (other !== undefined)
    throw new InvalidResultError(`the handler returned "${other}", which is not a column of ${table}`);
  let isReady = Object.getPrototypeOf(given) === Object.prototype;
  for (const name of columns) {
    const value = given[name];
    if (value === undefined)
      throw new InvalidResultError(`the handler returned an incomplete row: "${name}" is missing`);
    isReady &&= isPrimitive(value);
  }
  if (isReady) return given as Row;
  return Object.fromEntries(columns.map((name) => [name, valueOf(given[name], name)])) as Row;
}

const isPrimitive = (value: unknown): boolean =>
  typeof value === 'object' ? value === null : typeof value !== 'function' && typeof value !== 'symbol';

function valueOf(value: unknown, column: string): unknown {
  try {
    return plainOf(value, DEEPEST_NESTING, true);
  } catch (error) {
    throw new InvalidResultError(
      `the handler returned a value for "${column}" that cannot be stored: ${textOf(error)}`,
    );
  }
}

/** Like `pg`, calls `toPostgres` on top-level values and array elements, and `toJSON` at any depth. */
function plainOf(value: unknown, levels: number, isParameter: boolean): unknown {
  if (isPrimitive(value)) return value;
  if (levels === 0) throw new TypeError('it refers to itself or is nested too deeply');
  if (types.isDate(value)) {
    if (Number.isNaN(value.getTime())) throw new TypeError('it has an invalid date');
    return new Date(value.getTime());
  }
  if (ArrayBuffer.isView(value)) return Buffer.from(new Uint8Array(value.buffer, value.byteOffset, value.byteLength));
  if (Array.isArray(value)) return Array.from(value, (item) => plainOf(item, levels - 1, isParameter) ?? null);
  const { toPostgres, toJSON } = fieldsOf(value);
  if (isParameter && typeof toPostgres === 'function') return plainOf(toPostgres.call(value, String), levels - 1, true);
  if (typeof toJSON === 'function') return plainOf(toJSON.call(value), levels - 1, false);
  // JSON would turn a Map, a Set or a promise into an empty object.
  const type = Object.prototype.toString.call(value).slice('[object '.length, -1);
  if (type !== 'Object') throw new TypeError(`values of type ${type} are not supported`);
  const fields = Object.entries(fieldsOf(value)).map(([name, field]) => [name, plainOf(field, levels - 1, false)]);
  return Object.fromEntries(fields.filter(([, field]) => field !== undefined));
}

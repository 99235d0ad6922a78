// Applies a copy's `map` option. Error messages are sent to the broker, so they must never include row values.
import { fieldsOf } from '../../messages/body.ts';
import type { TextRow } from '../../messages/message-kind.ts';
import { isError } from '../../runtime/errors.ts';

/** Either the mapped row's JSON or an error text. The text begins with "map", and does not name the row. */
type Mapped = { json: string; fault?: undefined } | { json?: undefined; fault: string; hasThrown?: true };

/** Runs `map` on a row. `json` contains the published columns, and `key` contains the values for `keyNames`. Never throws. */
export function mapRow(
  map: (row: TextRow) => unknown,
  json: string,
  keyNames: readonly string[],
  key: readonly string[],
): Mapped {
  const data = JSON.parse(json) as Record<string, string | null>;
  // Pass a copy, so that `map` is free to mutate its argument.
  const given = { ...data };
  for (const [n, name] of keyNames.entries()) given[name] ??= key[n] ?? '';
  try {
    const result = map(given);
    if (result instanceof Promise) {
      result.catch(() => undefined);
      return refused('returned a promise. It must not be async');
    }
    if (typeof result !== 'object' || result === null || Array.isArray(result)) return refused('returned no row');
    const row = fieldsOf(result);
    for (const name in row)
      if (!Object.hasOwn(data, name) && !keyNames.includes(name))
        return refused(`returned a column that is not published. It gets only ${Object.keys(data).join(', ')}`);
    for (const [n, name] of keyNames.entries())
      if (asText(row[name]) !== (data[name] ?? key[n])) return refused(`changed or left out column ${name} of the key`);
    for (const name in data) {
      const value = asText(row[name]);
      if (value === undefined) return refused(`left out column ${name}. Return null for it, or name it in except`);
      if (typeof value === 'number')
        return refused(`returned NaN or an unsafe integer for column ${name}. Return a string or a bigint`);
      if (value !== null && typeof value !== 'string')
        return refused(
          `returned a value of type ${typeof value} for column ${name}. Return a string, a number, a boolean or null`,
        );
      data[name] = value;
    }
    return { json: JSON.stringify(data) };
  } catch (error) {
    const what = `threw ${describeThrown(error)}. The text of the error is not shown, because it may quote a value`;
    return { ...refused(what), hasThrown: true };
  }
}

/** Stringifies booleans, bigints and numbers. Returns anything else unchanged, including NaN and numbers that may have lost precision. */
export function asText(value: unknown): unknown {
  const isSafeNumber = typeof value === 'number' && Math.abs(value) <= Number.MAX_SAFE_INTEGER;
  return isSafeNumber || typeof value === 'boolean' || typeof value === 'bigint' ? String(value) : value;
}

const refused = (what: string) => ({ fault: `map ${what}` });

/** Returns the error's class name and the file and line of its top stack frame. */
function describeThrown(error: unknown): string {
  if (!isError(error)) return 'something that is not an Error';
  const [, frames = ''] = error.stack?.split(`${error.message}\n`, 2) ?? [];
  const place = /^ {4}at .*?([^/\\\n]+:\d+):\d+\)?$/m.exec(frames)?.[1];
  return `${error.constructor.name}${place === undefined ? '' : ` at ${place}`}`;
}
